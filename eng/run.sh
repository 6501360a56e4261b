# shellcheck shell=bash
# Part of build.sh: starts one member or a cluster on this machine.

run() {
  programs
  local arguments=("$@")
  case " $* " in
    *" --data-dir"* | *" -data-dir"*) ;;
    *) [ -n "${ETCD_DATA_DIR:-}" ] || arguments+=(--data-dir "$PWD/default.kvstore") ;;
  esac
  cat >&2 <<TXT

Talk to it from another terminal:
  $CTL put greeting hello
  $CTL get greeting
  $CTL watch greeting
  etcdctl --endpoints 127.0.0.1:2379 get greeting     # or another etcd v3 client
Ctrl-C stops it.

TXT
  exec "$SERVER" --log-format console "${arguments[@]}"
}

cluster() {
  local members=${1:-3}
  [[ "$members" =~ ^[1-9]$ ]] || die "the number of members is 1 to 9, not '$members'"
  command -v openssl >/dev/null 2>&1 || die "install openssl (for the certificates), then run this command again"
  programs
  exec deploy/certs/local-cluster.sh "$members" "$SERVER" "$PWD/$CTL" "$PWD/.kvstore-cluster"
}
