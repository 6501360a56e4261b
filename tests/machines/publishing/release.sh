#!/usr/bin/env bash
# Makes release/ in the current folder: the images and NuGet packages of artifacts/, and a chart, under any version.
#
#   release.sh VERSION
#
# Compiling for arm64 takes many minutes. So the images for arm64 are stand-ins, which declare that processor but have
# no programs. Each run makes other stand-ins and another chart, as a new build would.
set -euo pipefail
shopt -s inherit_errexit
version=$1
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")

# Stores standard input as a blob in image/, and prints its descriptor. $1 = the end of its media type
blob() {
  local sum
  cat >blob
  sum=$(sha256sum blob | cut -d' ' -f1)
  jq -n --arg mediaType "application/vnd.docker.$1" --arg digest "sha256:$sum" --argjson size "$(stat -c %s blob)" \
    '{$mediaType, $digest, $size}'
  mv blob "image/blobs/sha256/$sum"
}

# $1 = the archive to write
make_stand_in() {
  mkdir -p image/blobs/sha256
  date +%s%N >built
  tar -cf layer.tar built
  gzip <layer.tar | blob image.rootfs.diff.tar.gzip >layer.json
  jq -n --arg layer "sha256:$(sha256sum layer.tar | cut -d' ' -f1)" \
    '{architecture: "arm64", os: "linux", rootfs: {type: "layers", diff_ids: [$layer]}}' |
    blob container.image.v1+json >config.json
  jq --slurp --arg mediaType application/vnd.docker.distribution.manifest.v2+json \
    '{schemaVersion: 2, $mediaType, config: .[0], layers: .[1:]}' config.json layer.json |
    blob distribution.manifest.v2+json >manifest.json
  jq '{schemaVersion: 2, manifests: [.]}' manifest.json >image/index.json
  tar -C image -cf "$1" index.json blobs
  rm -r image built layer.tar {layer,config,manifest}.json
}

rm -rf release
mkdir -p release/arm64
cp "$root"/artifacts/*.nupkg release/
"$root/deploy/package/make-chart.sh" - "$version" release >/dev/null
for name in kvstore kvstore-etcd; do
  ln -s "$root/artifacts/$name"-[0-9]*.oci.tar "release/$name-$version.oci.tar"
  make_stand_in "release/arm64/$name-$version-arm64.oci.tar"
done
for folder in release release/arm64; do
  (cd "$folder" && sha256sum -- *.* >SHA256SUMS)
done
