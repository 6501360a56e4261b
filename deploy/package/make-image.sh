#!/usr/bin/env bash
# Makes two images in FOLDER, each with the tags VERSION and latest. Needs no container engine and no root.
#
#   make-image.sh PROGRAMS VERSION FOLDER
#
#   kvstore-VERSION.oci.tar       localhost/kvstore, with the settings in image.json
#   kvstore-etcd-VERSION.oci.tar  localhost/kvstore-etcd, laid out as etcd's own images, with the settings in etcd-image.json
#
# Each has one layer: the programs, and the libraries of the system that they are for (target.sh).
set -euo pipefail
shopt -s inherit_errexit
[ $# = 3 ] || { echo "usage: make-image.sh PROGRAMS VERSION FOLDER" >&2; exit 2; }
programs=$1 version=$2 folder=$3
here=$(dirname "${BASH_SOURCE[0]}")
. "$here/target.sh"
readonly USER_ID=10379
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root image=$work/image

add_system() {
  local package
  mkdir -p "$root"/{etc/ssl/certs,usr/lib/ssl,var/lib/dpkg/status.d,tmp}
  "$here/system-files.sh" "$programs" files | xargs -I {} install -D "$system{}" "$root{}"
  # Scanners for vulnerabilities read os-release and status.d.
  cp -L /etc/os-release "$root/etc/"
  "$here/system-files.sh" "$programs" packages | while read -r package; do
    query_packages --status "$package" >"$root/var/lib/dpkg/status.d/${package%:*}"
    install -D -m 644 {"$system","$root"}"/usr/share/doc/${package%:*}/copyright"
  done
  # The copyright files only refer to the texts of licences such as the GPL.
  cp -r /usr/share/common-licenses "$root/usr/share/"
  # Only the public CAs: this machine's own bundle may have private ones.
  awk 1 "$system"/usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
  ln -s /etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"
  ln -s /etc/ssl/certs "$root/usr/lib/ssl/certs"
  # For times such as '10:01 Europe/Berlin' in `kvctl archive`. The other two folders repeat all zones, and localtime is this machine's.
  tar -C "$system/" --exclude=zoneinfo/{posix,right,localtime} -cf - usr/share/zoneinfo | tar -C "$root" -xf -
  echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
  chmod 1777 "$root/tmp"
}

add_programs() {
  install -D -t "$root/opt/kvstore" "$programs"/{kvstore,kvctl,*.so}
  install -D -m 644 "$here/../../LICENSE" "$root/usr/share/doc/kvstore/copyright"
  "$here/notices.sh" >"$root/usr/share/doc/kvstore/THIRD-PARTY-NOTICES"
  mkdir -p "$root/usr/local/bin"
  ln -s /opt/kvstore/{kvstore,kvctl} "$root/usr/local/bin/"
}

pack_root() { tar -C "$root" --sort=name --numeric-owner --owner=0 --group=0 -cf "$work/layer" .; }

# A new volume gets the owner of the folder that it covers, so that one folder belongs to the user.
write_own_layer() {
  printf '%s\n' root:x:0:0::/:/bin/sh "kvstore:x:$USER_ID:$USER_ID::/var/lib/kvstore:/bin/sh" >"$root/etc/passwd"
  printf '%s\n' root:x:0: "kvstore:x:$USER_ID:" >"$root/etc/group"
  pack_root
  mkdir -m 700 "$root/var/lib/kvstore"
  tar -C "$root" --numeric-owner --owner=$USER_ID --group=$USER_ID -rf "$work/layer" ./var/lib/kvstore
  rmdir "$root/var/lib/kvstore"
}

# The users and folders are those of etcd's image, because manifests and compose files name them.
write_etcd_layer() {
  printf '%s\n' root:x:0:0::/:/bin/sh nonroot:x:65532:65532::/:/bin/sh nobody:x:65534:65534::/:/bin/sh >"$root/etc/passwd"
  printf '%s\n' root:x:0: nonroot:x:65532: nobody:x:65534: >"$root/etc/group"
  mkdir "$root"/var/{etcd,lib/etcd}
  ln -s /opt/kvstore/kvstore "$root/usr/local/bin/etcd"
  ln -s /opt/kvstore/kvctl "$root/usr/local/bin/etcdctl"
  ln -s /opt/kvstore/kvctl "$root/usr/local/bin/etcdutl"
  pack_root
}

digest() { sha256sum "$1" | cut -d' ' -f1; }

# Stores standard input as a blob of the media type $1, and prints its descriptor.
blob() {
  local sum
  cat >"$work/blob"
  sum=$(digest "$work/blob")
  jq -nc --arg type "$1" --arg sum "$sum" --argjson size "$(stat -c %s "$work/blob")" '{mediaType: $type, digest: "sha256:\($sum)", $size}'
  mv "$work/blob" "$image/blobs/sha256/$sum"
}

# An OCI layout with Docker's media types, because OCI's have no health check. Engines that do not accept this read manifest.json.
# $1 = the name of the image, $2 = the file with its settings
write_image() {
  local name=$1 settings=$2 layer config manifest type=application/vnd.docker.distribution.manifest.v2+json
  rm -rf "$image"
  mkdir -p "$image/blobs/sha256"
  layer=$(gzip -n <"$work/layer" | blob application/vnd.docker.image.rootfs.diff.tar.gzip)
  config=$(jq -c --arg version "$version" --arg architecture "$(debian_architecture)" --arg layer "$(digest "$work/layer")" '
    (now | todate) as $created
    | {$created, $architecture, os: "linux", config: (.Labels["org.opencontainers.image.version"] = $version),
       rootfs: {type: "layers", diff_ids: ["sha256:\($layer)"]}, history: [{$created, created_by: "make-image.sh"}]}' "$here/$settings" |
    blob application/vnd.docker.container.image.v1+json)
  manifest=$(jq -sc --arg type $type '{schemaVersion: 2, mediaType: $type, config: .[0], layers: .[1:]}' <<<"$config $layer" | blob $type)

  echo '{"imageLayoutVersion":"1.0.0"}' >"$image/oci-layout"
  jq -c --arg image "$name" --arg version "$version" '{schemaVersion: 2, manifests: ["localhost/\($image):\($version, "latest")" as $name
    | .annotations = {"io.containerd.image.name": $name, "org.opencontainers.image.ref.name": $name}]}' <<<"$manifest" >"$image/index.json"
  jq -sc --arg image "$name" --arg version "$version" 'map("blobs/" + (.digest | sub(":"; "/")))
    | [{Config: .[0], Layers: .[1:], RepoTags: ["localhost/\($image):\($version, "latest")"]}]' <<<"$config $layer" >"$image/manifest.json"
  tar -C "$image" --owner=0 --group=0 -cf "$folder/$name-$version$suffix.oci.tar" oci-layout index.json manifest.json blobs
}

add_system
add_programs
write_own_layer
write_image kvstore image.json
write_etcd_layer
write_image kvstore-etcd etcd-image.json
