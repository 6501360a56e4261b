#!/usr/bin/env bash
# Makes FOLDER/kvstore-VERSION-linux-ARCHITECTURE.tar.gz. Its programs run where it is unpacked; its service expects them in /usr/local.
#
#   make-archive.sh PROGRAMS VERSION FOLDER
set -euo pipefail
[ $# = 3 ] || { echo "usage: make-archive.sh PROGRAMS VERSION FOLDER" >&2; exit 2; }
programs=$1 version=$2 folder=$3
here=$(dirname "${BASH_SOURCE[0]}")
. "$here/target.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

name="kvstore-$version-linux-$(sed 's/x86_64/x64/; s/aarch64/arm64/' <<<"$processor")"
"$here/make-tree.sh" "$programs" "$version" "$work/$name" /usr/local
tar -C "$work" --sort=name --owner=0 --group=0 -czf "$folder/$name.tar.gz" "$name"
