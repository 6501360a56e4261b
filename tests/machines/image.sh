#!/usr/bin/env bash
# Makes a podman image without a registry. It has these programs in /usr/local/bin and this machine's C library, and runs the first program.
#
#   image.sh TAG PROGRAM...
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: image.sh TAG PROGRAM..." >&2; exit 2; }
tag=$1; shift
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT

chmod 755 "$root"
install -D -t "$root/usr/local/bin" "$@"
# ldd fails for a static program, and shows no loader for one that needs nothing else. So it is asked about sh, too.
{ ldd /bin/sh "$@" 2>/dev/null || true; } | sed -n 's|^\t[^/]*\(/[^ ]*\) (0x.*|\1|p' | sort -u | xargs -I {} install -D {} "$root{}"
tar -C "$root" -c . | podman import --quiet --change 'ENV PATH=/usr/local/bin' --change "CMD [\"${1##*/}\"]" - "$tag" >/dev/null
