#!/usr/bin/env bash
# Rewrites eng/hot-functions.txt, the functions that the native compiler places next to each other (ADR 0027).
# Names that no longer exist are ignored, so an old list only loses its effect. Run this after an update of .NET or Grpc.AspNetCore.
#
#   hot-functions.sh DIR [PORT]   DIR has kvctl, and kvstore with its symbols (docs/internals/PERFORMANCE.md). Uses six ports from PORT on. Needs perf and ss.
set -euo pipefail
unset "${!ETCD_@}" "${!ETCDCTL_@}"

readonly PROGRAMS=${1:?the directory with kvstore and kvctl is missing} PORT=${2:-24610}
# A function with fewer samples was hit by chance.
readonly SAMPLES_MIN=3
LIST=$(dirname "$0")/hot-functions.txt
WORK=$(mktemp -d)
readonly LIST WORK
members=()
trap 'kill "${members[@]}" 2>/dev/null || true; wait; rm -rf "$WORK"' EXIT

kvctl() { "$PROGRAMS/kvctl" --endpoints "${endpoints#,}" "${client_tls[@]}" "$@" >/dev/null; }

# One member runs without TLS, three with mutual TLS.
start() {
  local count=$1 cluster="" scheme=http tls=() i
  endpoints="" client_tls=()
  if [ "$count" -gt 1 ]; then
    scheme=https
    client_tls=(--cacert "$WORK/ca.crt" --cert "$WORK/all.crt" --key "$WORK/all.key")
    for i in "" peer-; do tls+=("--${i}trusted-ca-file=$WORK/ca.crt" "--${i}cert-file=$WORK/all.crt" "--${i}key-file=$WORK/all.key"); done
  fi
  for ((i = 0; i < count; i++)); do cluster+=",m$i=$scheme://127.0.0.1:$((PORT + 3 + i))"; done
  for ((i = 0; i < count; i++)); do
    local client=$scheme://127.0.0.1:$((PORT + i)) peer=$scheme://127.0.0.1:$((PORT + 3 + i))
    endpoints+=",$client"
    "$PROGRAMS/kvstore" --name "m$i" --data-dir "$WORK/$count-$i" --initial-cluster "${cluster#,}" --log-level error "${tls[@]}" \
      --listen-client-urls "$client" --advertise-client-urls "$client" --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" &
    members+=("$!")
  done
  kvctl --dial-timeout 20s --command-timeout 20s put ready yes
}

# Prints the function of each sample in kvstore's own code.
sample() {
  local load clients
  perf record --quiet --freq 2000 --output "$WORK/samples" --pid "$(IFS=,; echo "${members[*]}")" &
  local recording=$!
  for load in put range txn lease-keepalive watch; do
    for clients in 1 200; do kvctl bench "$load" --clients "$clients" --conns $((1 + clients / 10)) --warm-up 0s --duration 2s; done
  done
  kill "$recording"
  wait "$recording" || true
  perf script --input "$WORK/samples" --fields ip,sym,dso | awk 'NF == 3 && $3 ~ /\/kvstore\)$/ && $2 !~ /::|unknown/ { print $2 }'
}

perf record --quiet --output "$WORK/samples" true
# The loads must not reach a server that runs already.
if ss --listening --tcp --no-header "sport >= :$PORT and sport <= :$((PORT + 5))" | grep .; then
  echo "these ports are in use; name another first port" >&2
  exit 1
fi

"$(dirname "$0")/../deploy/certs/make-certs.sh" "$WORK" ca >/dev/null
"$(dirname "$0")/../deploy/certs/make-certs.sh" "$WORK" member all localhost,127.0.0.1 >/dev/null
for count in 1 3; do
  start "$count"
  sample >>"$WORK/functions"
  kill "${members[@]}"
  wait
  members=()
done
[ -s "$WORK/functions" ] || { echo "no function has a name: kvstore needs its symbols" >&2; exit 1; }
LC_ALL=C sort "$WORK/functions" | uniq -c | awk -v min="$SAMPLES_MIN" '$1 >= min { print $2 }' >"$LIST"
echo "$(wc -l <"$LIST") functions"
