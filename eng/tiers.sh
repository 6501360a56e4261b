# shellcheck shell=bash
# Part of build.sh: runs the tiers `test` and `e2e`. A class names its tier with a trait (docs/internals/TESTING.md).

# All that the tests of the tier e2e start, but our own programs.
need_peers() {
  need_etcd
  need_program openssl "for the certificates"
  need_program jq "for the commands of the manual"
  command -v strace >/dev/null || install_packages "to kill commands halfway" strace || say "the tests that need strace are skipped"
  need_linker
  need_minio
  need_helm || say "the tests of the Helm chart are skipped: install helm or micromamba"
  need_etcd34
  need_clients
  need_promtool
  [ -z "${KVSTORE_KUBERNETES:-}" ] || need_kubernetes
  export KVSTORE_ETCD_DIR="$CACHE/etcd/usr/bin" KVSTORE_ETCD_OLD_DIR="$CACHE/etcd-old/usr/bin" KVSTORE_PROMTOOL_DIR="$CACHE/prometheus/usr/bin"
}

# Builds the named test projects in one run of the SDK, and no other test project or tool.
build_test_projects() {
  local filter="$CACHE/tests.slnf" project paths=''
  for project in "$@"; do paths+="${paths:+, }\"tests/$project/$project.csproj\""; done
  mkdir -p "$CACHE"
  printf '{"solution": {"path": "../KvStore.sln", "projects": [%s]}}\n' "$paths" >"$filter"
  build_for_tests "$filter"
}

# Prints the test projects that have $1 in their name.
projects_named() { find tests -maxdepth 1 -iname "*$1*.Tests" -printf '%f\n' | sort; }

# $1 = a test project that is built
has_e2e_tests() { [[ "$("tests/$1/bin/$CONFIGURATION/net11.0/$1" -noLogo -list traits)" = *e2e* ]]; }

# $1 = a part of the names of test projects, or empty for all; the rest = options for the test runner
run_first_tier() {
  local projects=() project
  for project in $(projects_named "$1"); do
    # A Tier.cs puts all tests of its project into the tier e2e.
    [ -e "tests/$project/Tier.cs" ] || projects+=("$project")
  done
  [ "${#projects[@]}" != 0 ] || die "all tests of '$1' are in the second tier; run './build.sh test-e2e $1'"
  build_test_projects "${projects[@]}"
  exec "$TESTS" "${@:2}" test tests "${projects[@]}" </dev/null
}

# The arguments are those of run_first_tier.
run_e2e_tier() {
  local projects project has_e2e=''
  mapfile -t projects < <(projects_named "$1")
  [[ " ${projects[*]} " != *" KvStore.Faults.Tests "* ]] || need_fault_tools
  need_peers
  build_for_tests
  for project in "${projects[@]}"; do
    if has_e2e_tests "$project"; then has_e2e=yes; break; fi
  done
  [ -n "$has_e2e" ] || die "all tests of '$1' are in the first tier; run './build.sh test $1'"
  both_fast
  exec "$TESTS" "${@:2}" e2e tests "${projects[@]}" </dev/null
}

# $1 = test or e2e, then --times or nothing, then a part of the names of test projects, or nothing for all
run_tests() {
  local tier=$1 options=() name
  shift
  if [ "${1:-}" = --times ]; then options=(--times); shift; fi
  [ $# -le 1 ] || die "give one name at most, after --times; not '$*'"
  name=${1:-}
  [ -n "$(projects_named "$name")" ] || die "no test project has '$name' in its name; there are: $(cd tests && echo *.Tests)"
  if [ "$tier" = e2e ]; then run_e2e_tier "$name" "${options[@]}"; else run_first_tier "$name" "${options[@]}"; fi
}
