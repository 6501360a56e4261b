#!/usr/bin/env bash
# Packs the Helm chart as FOLDER/kvstore-VERSION.tgz, with the files that it links to. It runs the image of that version. Needs helm.
#
#   make-chart.sh PROGRAMS VERSION FOLDER
set -euo pipefail
[ $# = 3 ] || { echo "usage: make-chart.sh PROGRAMS VERSION FOLDER" >&2; exit 2; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
here=$(dirname "${BASH_SOURCE[0]}")

cp -rL "$here/../helm/kvstore" "$work/"
cp "$here/../../LICENSE" "$work/kvstore/"
helm package "$work/kvstore" --version "$2" --app-version "$2" --destination "$3"
