#!/usr/bin/env bash
# Measures the seconds from `git clone` of this commit to the first answer of `./build.sh run`, with an empty NuGet cache, and then five
# further starts. The goals, on two idle cores, are 60 s and 2 s.
#
#   tools/first-start.sh [PORT]     the member listens on PORT (23790) and the next one
set -euo pipefail
export LC_NUMERIC=C
port=${1:-23790}
[[ "$port" =~ ^[1-9][0-9]{3,4}$ ]] || { echo "usage: first-start.sh [PORT]" >&2; exit 2; }
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
work=$(mktemp -d)
member=
trap 'stop; rm -rf "$work"' EXIT

export NUGET_PACKAGES=$work/packages NUGET_HTTP_CACHE_PATH=$work/http
# A new machine has no warm compiler, so do not use the one of an earlier build.
export MSBUILDDISABLENODEREUSE=1 SharedCompilationId=first-start-$$

stop() {
  [ -n "$member" ] || return 0
  kill -- "-$member" 2>/dev/null || true
  wait "$member" || true
  member=
}

# Starts the member, and prints the time from $2 until kvctl has put a key. $1 = the name of the figure
measure() {
  : >"$work/log"
  setsid ./build.sh run --listen-client-urls "http://127.0.0.1:$port" --advertise-client-urls "http://127.0.0.1:$port" \
    --listen-peer-urls "http://127.0.0.1:$((port + 1))" >"$work/log" 2>&1 </dev/null &
  member=$!
  until grep -q 'ready to serve client requests' "$work/log"; do
    kill -0 $member 2>/dev/null || { cat "$work/log" >&2; exit 1; }
    sleep 0.05
  done
  .cache/kvctl/kvctl --endpoints "127.0.0.1:$port" put greeting hello >/dev/null
  awk -v name="$1" -v from="$2" -v to="$EPOCHREALTIME" 'BEGIN { printf "%-24s %6.1f s\n", name, to - from }'
  stop
}

echo "$(nproc) cores, load $(cut -d' ' -f1 /proc/loadavg)"
begin=$EPOCHREALTIME
git clone --quiet "file://$root" "$work/clone"
cd "$work/clone"
measure "clone to first answer" "$begin"
for n in 1 2 3 4 5; do measure "further start $n" "$EPOCHREALTIME"; done
