#!/usr/bin/env bash
# Lists the files of this machine (Debian or Ubuntu) that the image needs, or the packages that they belong to.
#
#   system-files.sh PROGRAMS files|packages
set -euo pipefail
[ $# = 2 ] || { echo "usage: system-files.sh PROGRAMS files|packages" >&2; exit 2; }
programs=$1

files() {
  # The tools are for `kubectl cp` and for a restore. .NET loads OpenSSL by name, so ldd does not show it.
  local wanted=(/bin/{sh,cat,ls,mkdir,mv,rm,sleep,tar} "/lib/$(uname -m)-linux-gnu/libssl.so.3")
  printf '%s\n' "${wanted[@]}"
  ldd "$programs"/{kvstore,kvctl,*.so} "${wanted[@]}" | grep -oP '/\S+(?= \(0x)' | sort -u
}

packages() {
  local file
  echo ca-certificates
  # dpkg knows a file either with /usr or without it.
  files | xargs realpath | while read -r file; do dpkg-query --search "$file" 2>/dev/null || dpkg-query --search "${file#/usr}"; done |
    sed '/^diversion /d; s/: .*//' | sort -u
}

case $2 in
  files | packages) "$2" ;;
  *) echo "system-files.sh: give 'files' or 'packages', not '$2'" >&2; exit 2 ;;
esac
