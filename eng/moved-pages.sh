#!/usr/bin/env bash
# moved-pages.sh FOLDER: adds the pages of moved-pages.txt to a copy of docs/, so that paths that releases have printed still lead somewhere.
set -euo pipefail
folder=${1:?usage: $0 FOLDER}

grep -v '^#' "$(dirname "$0")/moved-pages.txt" | sed 's/ *| */|/g' | while IFS='|' read -r page heading target; do
  mkdir -p "$folder/$(dirname "$page")"
  link="[$target]($(realpath -m --relative-to="$folder/$(dirname "$page")" "$folder/$target"))"
  if [ -z "$heading" ]; then
    printf '# Moved\n\nSee %s.\n' "$link" >"$folder/$page"
  else
    printf '\n## %s\n\n%s\n' "$heading" "$link" >>"$folder/$page"
  fi
done
