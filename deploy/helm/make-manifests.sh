#!/usr/bin/env bash
# Writes the plain manifests of deploy/kubernetes from the chart's templates. Needs helm.
#
#   make-manifests.sh            writes them
#   make-manifests.sh --check    changes nothing, and fails if they differ
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
[[ "$*" =~ ^(--check)?$ ]] || { echo "usage: make-manifests.sh [--check]" >&2; exit 2; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

helm template kvstore kvstore --output-dir "$work" --no-hooks --set plainManifests=true \
  --set tls.source=secret,tls.serverSecret=kvstore-server,tls.clientSecret=kvstore-client >"$work/log" 2>&1 || { cat "$work/log" >&2; exit 1; }
for file in "$work"/kvstore/templates/*.yaml; do
  {
    echo "# Made from deploy/helm by make-manifests.sh. Edit your own copy as you like; for the project, change the chart."
    sed '1d; /^# Source: /d; s/ *$//; /^$/d' "$file"
  } >"$work/made"
  if [ $# = 0 ]; then cp "$work/made" "../kubernetes/${file##*/}"
  else diff -u "../kubernetes/${file##*/}" "$work/made" || { echo "make-manifests.sh: deploy/kubernetes differs from the chart; run deploy/helm/make-manifests.sh" >&2; exit 1; }
  fi
done
