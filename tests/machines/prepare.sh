#!/usr/bin/env bash
# Installs podman and makes the images that the tests' machines start from. Run it as root on Debian; what is there already stays.
#
#   prepare.sh [SUITE [MIRROR]]     SUITE is bookworm unless given; MIRROR is the one that this machine's apt uses
#
#   localhost/kvstore-base:SUITE     the smallest system that debootstrap makes
#   localhost/kvstore-machine:SUITE  the same with systemd, ssh, cron, curl and openssl (Containerfile)
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

suite=${1:-bookworm}
base=localhost/kvstore-base:$suite
machine=localhost/kvstore-machine:$suite

say() { printf 'prepare.sh: %s\n' "$*" >&2; }
quietly() { "$@" >"$work/log" 2>&1 || { tail -30 "$work/log" >&2; say "failed: $*"; exit 1; }; }

[[ "$suite" =~ ^[a-z]+$ ]] || { say "invalid suite '$suite'; give a name such as bookworm"; exit 2; }
[ "$(id -u)" = 0 ] || { say "containers with systemd need root; run the command again with sudo"; exit 1; }
work=$(mktemp -d -p /var/tmp)
trap 'rm -rf --one-file-system "$work"' EXIT

if ! hash podman buildah runc iptables ip debootstrap 2>/dev/null; then
  packages=(podman buildah runc uidmap iptables iproute2 debootstrap)
  say "installing ${packages[*]}"
  quietly apt-get update
  DEBIAN_FRONTEND=noninteractive quietly apt-get install -y --no-install-recommends "${packages[@]}"
fi

if ! podman image exists "$base"; then
  say "making $base"
  mirror=${2:-$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' | sed -n 1p)}
  quietly debootstrap --variant=minbase "$suite" "$work/root" ${mirror:+"$mirror"}
  tar -C "$work/root" --exclude='./var/cache/apt/archives/*.deb' -c . | quietly podman import - "$base"
fi

recipe=$(sha256sum <Containerfile | cut -c1-16)
if [ "$(podman image inspect --format '{{.Labels.recipe}}' "$machine" 2>/dev/null)" != "$recipe" ]; then
  say "making $machine"
  quietly buildah build --pull-never --isolation chroot --network host --build-arg "BASE=$base" --label "recipe=$recipe" -t "$machine" -f "$PWD/Containerfile" "$(mktemp -d -p "$work")"
fi
