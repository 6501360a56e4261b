#!/usr/bin/env bash
# Pushes the NuGet packages of the release in FOLDER to the feed NUGET_SOURCE, with the key NUGET_API_KEY.
#
#   push-packages.sh FOLDER
#
# After a failure, run the script again. It skips the packages that the feed has.
set -euo pipefail
[ $# = 1 ] || { echo "usage: push-packages.sh FOLDER" >&2; exit 2; }
folder=$(realpath "$1")

die() { echo "push-packages.sh: $*" >&2; exit 1; }

[ -n "${NUGET_SOURCE:-}" ] && [ -n "${NUGET_API_KEY:-}" ] || die "set NUGET_SOURCE and NUGET_API_KEY"
(cd "$folder" && sha256sum --check --quiet SHA256SUMS >&2) || die "the files in $folder do not match their checksums"
dotnet nuget push "$folder/*.nupkg" --source "$NUGET_SOURCE" --api-key "$NUGET_API_KEY" --skip-duplicate
