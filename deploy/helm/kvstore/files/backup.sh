#!/bin/sh
# The chart's CronJob runs this in the server's image, which lacks the programs that deploy/backup/backup.sh uses.
#
#   backup.sh NAME KEEP    saves /backups/NAME/POD.db, verifies it, and keeps the newest ones. If it fails, it deletes no old backup.
set -eu
mkdir -p "/backups/$1"
cd "/backups/$1"
# Left by jobs that were killed.
rm -f ./*.part
trap 'rm -f ./*.part' EXIT

others=$KVCTL_ENDPOINTS,
# A linearizable read fails on a member that is cut off or corrupt.
until KVCTL_ENDPOINTS=${others%%,*} && kvctl get health --keys-only >/dev/null && kvctl snapshot save "$POD.part" >/dev/null; do
  others=${others#*,}
  [ -n "$others" ] || { echo "backup.sh: no member gave a snapshot" >&2; exit 1; }
done
status=$(kvctl snapshot status "$POD.part" --verify -w json)
mv "$POD.part" "$POD.db"
echo "$POD.db from $KVCTL_ENDPOINTS: $status"

left=$2
# shellcheck disable=SC2045 # the names are those of pods, and the image has no other way to sort by time
for file in $(ls -t ./*.db); do [ $((left -= 1)) -ge 0 ] || rm "$file"; done
