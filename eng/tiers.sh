# shellcheck shell=bash
# Part of build.sh: runs the tiers `test` and `e2e`. A class names its tier with a trait (docs/internals/TESTING.md).

# All that the tests of the tier e2e start, but our own programs.
need_peers() {
  need_program openssl "for the certificates"
  need_program jq "for the commands of the manual"
  command -v strace >/dev/null || install_packages "to kill commands halfway" strace || say "the tests that need strace are skipped"
  need_linker
  need_minio
  need_helm || say "the tests of the Helm chart are skipped: install helm or micromamba"
  need_etcd
  need_etcd34
  need_clients
  need_promtool
  [ -z "${KVSTORE_KUBERNETES:-}" ] || need_kubernetes
  export KVSTORE_ETCD_DIR="$CACHE/etcd/usr/bin" KVSTORE_ETCD_OLD_DIR="$CACHE/etcd-old/usr/bin" KVSTORE_PROMTOOL_DIR="$CACHE/prometheus/usr/bin"
}

# $1 = a test project that is built
has_e2e_tests() { [[ "$("tests/$1/bin/$CONFIGURATION/net10.0/$1" -noLogo -list traits)" = *e2e* ]]; }

# The test projects, except those whose Tier.cs puts all their tests into the tier e2e.
first_tier_projects() {
  local folder
  for folder in tests/*.Tests; do
    [ -e "$folder/Tier.cs" ] || basename "$folder"
  done
}

# Builds the named test projects in one run of the SDK, and no other test project or tool.
build_test_projects() {
  local filter="$CACHE/tests.slnf" project paths=''
  for project in "$@"; do paths+="${paths:+, }\"tests/$project/$project.csproj\""; done
  mkdir -p "$CACHE"
  printf '{"solution": {"path": "../KvStore.sln", "projects": [%s]}}\n' "$paths" >"$filter"
  build_for_tests "$filter"
}

# $1 = test or e2e, then --times or nothing, then a part of the names of test projects, or nothing for all
run_tests() {
  local tier=$1 options=() projects=() project
  shift
  if [ "${1:-}" = --times ]; then options=(--times); shift; fi
  [ $# -le 1 ] || die "give one name at most, after --times; not '$*'"
  if [ -n "${1:-}" ]; then
    mapfile -t projects < <(find tests -maxdepth 1 -iname "*$1*.Tests" -printf '%f\n' | sort)
    [ "${#projects[@]}" != 0 ] || die "no test project has '$1' in its name; there are: $(cd tests && echo *.Tests)"
  fi
  local has_e2e=''
  [ -z "${1:-}" ] || build_test_projects "${projects[@]}"
  for project in "${projects[@]}"; do
    if has_e2e_tests "$project"; then has_e2e=yes; fi
  done
  if [[ " ${projects[*]} " = *" KvStore.Faults.Tests "* ]] || { [ "$tier" = e2e ] && [ -z "${1:-}" ]; }; then need_fault_tools; fi
  if [ "$tier" = e2e ]; then
    [ -z "${1:-}" ] || [ -n "$has_e2e" ] || die "there is no test of this tier in ${projects[*]}; run './build.sh test $1'"
    need_peers
    build_for_tests
    both_fast
  elif [ -z "${1:-}" ]; then
    mapfile -t projects < <(first_tier_projects)
    build_test_projects "${projects[@]}"
  else
    tier=all
    # In these two projects, the tests of the tier e2e only take long, and start no program.
    [ -z "$has_e2e" ] || [[ "${projects[*]}" =~ ^KvStore\.(Node|Integrations)\.Tests$ ]] || need_peers
    # One of its tests looks at the kvctl that is handed out, of whichever build.
    [[ " ${projects[*]} " != *" KvStore.Ctl.Tests "* ]] || [ -f "$CACHE/kvctl.made" ] || fast_ctl
  fi
  exec "$TESTS" "${options[@]}" "$tier" tests "${projects[@]}" </dev/null
}
