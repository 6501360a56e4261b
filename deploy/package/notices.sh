#!/usr/bin/env bash
# Prints the notices of all that the two programs embed, from their restored packages. Fails at a licence whose text is not in licences/.
set -euo pipefail
shopt -s nullglob nocaseglob
cd "$(dirname "${BASH_SOURCE[0]}")"
assets=(../../src/Apps/KvStore.{Server,Ctl}/obj/project.assets.json)
packages=$(jq -r .project.restore.packagesPath "${assets[0]}")

die() { echo "notices.sh: $*" >&2; exit 1; }
heading() { printf '\n======== %s ========\n\n' "$1"; }

# $1 = a name, $2 = its licence, $3 = its copyright
entry() {
  [ "$2" = Apache-2.0 ] || [ -f "licences/$2.txt" ] || die "$1 has the licence '$2'; if that is acceptable, put its text into deploy/package/licences"
  heading "$1"
  printf '%s\nLicence: %s\n' "$3" "$2"
}

# Prints the notices in the folder $1. Many packages have the same long file, which is printed once.
printed=''
own_files() {
  local file sum
  for file in "$1"/{licen[cs]e*,*notice*}; do
    sum="[$(cksum <"$file")]"
    [[ "$printed" = *"$sum"* ]] || { echo; tr -d '\r' <"$file"; }
    printed+=$sum
  done
}

# $1 = a package as NAME/VERSION, $2 = an element of its description
element() { sed -nE "s|.*<$2( [^>]*)?>([^<]*)</$2>.*|\2|p" "$packages/$1/${1%/*}.nuspec"; }

package() {
  local licence copyright
  licence=$(element "$1" license) copyright=$(element "$1" copyright)
  # This package has only a link to its licence.
  [ "${1%/*}" != hdrhistogram ] || licence=BSD-2-Clause copyright='Copyright (c) 2012-2014 Gil Tene, 2014 Michael Barker, 2016 Lee Campbell'
  entry "$1" "$licence" "${copyright:-Copyright $(element "$1" authors)}"
  own_files "$packages/$1"
  # Some packages leave out notices that their sources have. Look for a NOTICE file in the repository of each new package.
  [ ! -f "attributions/${1%/*}.txt" ] || { echo; cat "attributions/${1%/*}.txt"; }
}

nuget_packages() {
  local names name
  names=$(jq -r '.targets[] | to_entries[] | select(.value.type == "package" and (.value.runtime // {} | keys | any(endswith(".dll"))))
    | .key | ascii_downcase' "${assets[@]}" | sort -u)
  for name in $names; do package "$name"; done
}

# The package does not say what its native library contains.
rocksdb() {
  local version name licence copyright
  version=$(jq -r .package inside-rocksdb.json)
  grep -qF "\"RocksDB\" Version=\"$version\"" ../../Directory.Packages.props ||
    die "RocksDB has changed; compare deploy/package/inside-rocksdb.json with the strings of the new librocksdb.so"
  package "rocksdb/$version"
  jq -r '.libraries[] | "\(.name) \(.licence) \(.copyright)"' inside-rocksdb.json |
    while read -r name licence copyright; do entry "$name, inside librocksdb" "$licence" "$copyright"; done
}

# A distribution's SDK has the runtime itself, and downloads no package of it.
runtime() {
  local version folder sdk
  version=$(dotnet msbuild ../../src/Apps/KvStore.Server -t:FindEmbeddedRuntime -getProperty:EmbeddedRuntime)
  sdk=$(dirname "$(realpath "$(command -v dotnet)")")
  entry ".NET and ASP.NET Core $version" MIT 'Copyright (c) .NET Foundation and Contributors'
  for folder in "$sdk" "$packages"/microsoft.{netcore,aspnetcore}.app.runtime.*/"$version"; do own_files "$folder"; done
}

echo 'KvStore contains the following works of others. The texts of their licences are at the end.'
nuget_packages
rocksdb
entry "The definitions of etcd's API, and its names and messages" Apache-2.0 'Copyright The etcd Authors'
entry "The fields of Kubernetes' API" Apache-2.0 'Copyright The Kubernetes Authors'
runtime
heading Apache-2.0
cat ../../LICENSE
for text in licences/*.txt; do
  heading "$(basename "$text" .txt)"
  cat "$text"
done
