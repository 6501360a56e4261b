#!/usr/bin/env bash
# Installs podman and makes the images that the tests' machines start from. Run it as root on Debian; what is there already stays.
#
#   prepare.sh [SUITE [MIRROR]]     SUITE is bookworm unless given; MIRROR is the one that this machine's apt uses
#
#   localhost/kvstore-base:SUITE     the smallest system that debootstrap makes
#   localhost/kvstore-machine:SUITE  the same with systemd, ssh, curl and openssl (Containerfile)
#   localhost/kvstore-machine:SUITE-ansible  the same with ansible-core and sudo (ansible/Containerfile)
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

# $1 = the image, $2 = the image that it builds on, $3 = its Containerfile
make_image() {
  local recipe
  recipe=$(sha256sum <"$3" | cut -c1-16)
  [ "$(podman image inspect --format '{{.Labels.recipe}}' "$1" 2>/dev/null)" != "$recipe" ] || return 0
  say "making $1"
  quietly buildah build --pull-never --isolation chroot --network host --build-arg "BASE=$2" --label "recipe=$recipe" -t "$1" -f "$PWD/$3" "$(mktemp -d -p "$work")"
}

make_image "$machine" "$base" Containerfile
make_image "$machine-ansible" "$machine" ansible/Containerfile
