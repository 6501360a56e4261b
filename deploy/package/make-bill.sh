#!/usr/bin/env bash
# Makes FOLDER/kvstore-VERSION.cdx.json, the bill of materials (CycloneDX) of the two programs and the image. Build the programs first.
#
#   make-bill.sh PROGRAMS VERSION FOLDER
set -euo pipefail
[ $# = 3 ] || { echo "usage: make-bill.sh PROGRAMS VERSION FOLDER" >&2; exit 2; }
programs=$(realpath "$1") version=$2 folder=$(realpath "$3")
cd "$(dirname "${BASH_SOURCE[0]}")"
. ./target.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

{
  dotnet tool restore &&
    dotnet CycloneDX ../../src/Apps/Programs.slnf --disable-package-restore --output "$work" --output-format Json --spec-version 1.6 \
      --set-name kvstore --set-version "$version"
} >"$work/log" 2>&1 || { cat "$work/log" >&2; exit 1; }

# The tool sees NuGet packages only. The programs also contain .NET, and the image has files of the system.
dotnet msbuild ../../src/Apps/KvStore.Server -t:FindEmbeddedRuntime -getProperty:EmbeddedRuntime | jq -R '
  ("Microsoft.NETCore.App", "Microsoft.AspNetCore.App") as $name
  | {type: "framework", $name, version: ., purl: "pkg:nuget/\($name)@\(.)", licenses: [{license: {id: "MIT"}}]}' >"$work/more"
jq '.libraries[] | del(.licence) + {type: "library", description: "Inside librocksdb.", licenses: [{license: {id: .licence}}],
  purl: "pkg:generic/\([.name, .version // empty] | join("@"))"}' inside-rocksdb.json >>"$work/more"
if [ -e /etc/debian_version ]; then
  ./system-files.sh "$programs" packages | while read -r package; do query_packages --show "$package"; done |
    jq -R --arg system "$(sed -n 's/^ID=//p' /etc/os-release)" '
    split("\t") | {type: "library", name: (.[0] | sub(":.*"; "")), version: .[1], description: "Only in the image."}
    | .purl = "pkg:deb/\($system)/\(.name)@\(.version | @uri)"' >>"$work/more"
fi
jq --slurpfile more "$work/more" '.components += $more' "$work/bom.json" >"$folder/kvstore-$version$suffix.cdx.json"
