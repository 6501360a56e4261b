#!/usr/bin/env bash
# The one way to build, run and test KvStore. `./build.sh help` lists the commands.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

readonly CACHE="$PWD/.cache"
readonly CONFIGURATION=Release
readonly SYMBOLS=${SYMBOLS:-false}
readonly CTL=".cache/kvctl/kvctl"
readonly QUICK="$CACHE/programs/bin"
readonly SERVER="$QUICK/KvStore.Server/release/kvstore"
readonly SIMULATOR="tests/KvStore.Simulation/bin/$CONFIGURATION/net10.0/KvStore.Simulation"
readonly TESTS="tools/KvStore.TestRunner/bin/$CONFIGURATION/net10.0/kvstore-tests"
readonly MUTATOR="tools/KvStore.Mutator/bin/$CONFIGURATION/net10.0/kvstore-mutate"
readonly BENCHMARKS="tools/KvStore.Benchmarks/bin/$CONFIGURATION/net10.0/kvstore-benchmarks"

export DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1

say() { printf '%s\n' "$*" >&2; }
die() { say "build.sh: $*"; exit 1; }

# Prints the help of the command $1, or the overview. Each section of eng/help.txt begins with its line of usage.
show_help() {
  local section
  section=$(awk -v name="${1:-COMMAND}" '$1 == "Usage:" { is_wanted = ($3 == name) } is_wanted' eng/help.txt)
  [ -n "$section" ] || unknown_command "$1"
  printf '%s\n' "$section"
}

unknown_command() {
  say "build.sh: there is no command '$1'; './build.sh help' lists the commands"
  exit 2
}

. eng/prerequisites.sh
. eng/native.sh
. eng/release.sh
. eng/tiers.sh
. eng/soak.sh
. eng/wine.sh
. eng/fuzz.sh
. eng/docs.sh
. eng/format.sh

# Without profiles of its own code, without write protection for that code, and with fewer collections, the compiler takes half the CPU time.
sdk() {
  DOTNET_TieredPGO=0 DOTNET_EnableWriteXorExecute=0 DOTNET_gcServer=0 DOTNET_gcConcurrent=0 DOTNET_GCgen0size=${young_bytes:-0x8000000} \
    dotnet "$@" -c "$CONFIGURATION" -nologo -v quiet
}

# $1 = a project, or nothing for all; the rest = options for the SDK
build() {
  need_dotnet
  local log="$CACHE/build.log"
  mkdir -p "$CACHE"
  say "building ($CONFIGURATION)"
  if ! sdk build "${1:-KvStore.sln}" "${@:2}" >"$log" 2>&1; then
    grep -E 'error|warning' "$log" | sort -u >&2 || cat "$log" >&2
    die "the build failed; the whole output is in .cache/build.log"
  fi
}

# The analyzers take half of a build's time, so the tests leave them to `lint` and `build`.
# $1 = as in build
build_for_tests() { build "${1:-}" -p:RunAnalyzers=false; }

# Builds the two programs alone, without looking for faults in the code, and only if a file that they are made of has changed. They lie in a folder
# of their own: the next whole build looks at the code again.
programs() {
  local log="$CACHE/programs.log" ctl="${CTL%/*}"
  need_dotnet
  if [ ! -x "$SERVER" ] || [ -n "$(changed_since "$QUICK.made")" ]; then
    mkdir -p "$QUICK"
    say "building kvstore and kvctl: about half a minute at the first time, and a download of packages"
    touch "$QUICK.making"
    if ! sdk build src/Apps/Programs.slnf --artifacts-path "$CACHE/programs" -p:RunAnalyzers=false -p:GenerateDocumentationFile=false >"$log" 2>&1; then
      grep -E 'error|warning' "$log" | sort -u >&2 || cat "$log" >&2
      die "the build failed; the whole output is in .cache/programs.log"
    fi
    mv "$QUICK.making" "$QUICK.made"
  fi
  # The native kvctl of an earlier build stays if it is of this code.
  if [ ! -f "$ctl.made" ] || [ -e "$CTL.dll" ] || [ -n "$(changed_since "$ctl.made")" ]; then
    rm -rf "$ctl" "$ctl.made"
    write_ctl_launcher
  fi
}

# Another terminal lacks our DOTNET_ROOT, so this kvctl is a script that names .NET itself. The script passes on the
# name by which it was called, because a link named etcdctl behaves as that tool.
write_ctl_launcher() {
  mkdir "${CTL%/*}"
  printf '#!/usr/bin/env bash\nexec -a "$0" %q %q "$@"\n' "$DOTNET_ROOT/dotnet" "$QUICK/KvStore.Ctl/release/kvctl.dll" >"$CTL"
  chmod +x "$CTL"
}

# The first file or folder of the programs' code that is newer than $1, or that there is no $1.
changed_since() {
  [ -e "$1" ] || { echo "$1"; return; }
  find src protos ./Directory.*.props global.json \( -name obj -o -name bin \) -prune -o -newer "$1" -print -quit
}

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

# The clients come over the network while the compiler works. Others that install packages must be done before.
fetch_peers() {
  need_linker
  { need_clients && need_promtool; } &
  fetching=$!
}

simulate() { build_for_tests tests/KvStore.Simulation; exec "$SIMULATOR" "$@"; }

# $1 = as in build
fresh_server() {
  build_for_tests "${1:-}"
  ahead_of_time KvStore.Server kvstore "$CACHE/publish" || die "publishing failed"
}

# $1 = a part of the names of test classes, or nothing for all
test_machines() {
  local classes project suite failed=0
  classes=$(find tests/machines -name '*Tests.cs' -iname "*${1:-}*")
  [ -n "$classes" ] || die "no test class has '$1' in its name; there are: $(find tests/machines -name '*Tests.cs' -printf '%f ' | sed 's/\.cs//g')"
  need_debian
  export KVSTORE_SUITES=${KVSTORE_SUITES:-bookworm trixie} KVSTORE_ETCD_DIR="$CACHE/etcd/usr/bin"
  for suite in bookworm $KVSTORE_SUITES; do tests/machines/prepare.sh "$suite"; done
  need_etcd
  need_program strace "to kill commands halfway"
  [[ "$classes" != *Kubernetes* ]] || need_kubernetes
  [[ "$classes" != *Kubeadm* ]] || { need_kubernetes && need_linker && tests/machines/kubeadm/nodes.sh prepare; } || say "the tests of kubeadm will fail"
  [[ "$classes" != *Helm* ]] || { need_helm && need_coredns; } || say "the test of the Helm chart will fail"
  [[ "$classes" != *ImageTests* && "$classes" != *Compose* ]] || { command -v podman-compose >/dev/null && [ -e /usr/lib/cni/dnsname ]; } ||
    install_packages "to test the Compose file" podman-compose golang-github-containernetworking-plugin-dnsname aardvark-dns || say "the test of Compose will fail"
  [[ "$classes" != *Publishing* ]] || need_publishing_tools
  package
  # shellcheck disable=SC2013 # names of projects have no spaces
  for project in $(cut -d/ -f3 <<<"$classes" | sort -u); do
    build "tests/machines/$project"
    "tests/machines/$project/bin/$CONFIGURATION/net10.0/$project" ${1:+-class "*$1*"} </dev/null || failed=1
  done
  return $failed
}

# $1 = a part of the names of test files, or nothing for all
test_console() {
  local files=(tests/console/*"${1:-}"*.test.js)
  [ -e "${files[0]}" ] || die "no test file has '$1' in its name; there are: $(cd tests/console && echo *.test.js)"
  need_etcd
  need_program npm "to run the browser tests"
  need_program chromium "to run the browser tests"
  need_program openssl "for the certificates"
  npm --prefix tests/console ci --engine-strict --no-audit --no-fund || die "the test packages could not be installed; they need Node.js 20.19, or 22.12 or later"
  npm --prefix tests/console run --silent check
  build_for_tests src/Apps/Programs.slnf
  say "screenshots go to .cache/console-screenshots"
  local report="$CACHE/console.tap" status=0
  node --test --test-concurrency=1 --test-reporter=spec --test-reporter-destination=stdout \
    --test-reporter=tap --test-reporter-destination="$report" "${files[@]}" || status=$?
  awk '/^# [a-z]+ [0-9]+$/ { n[$2] = $3 }
    END { printf "%d passed, %d failed, %d skipped\n", n["pass"], n["fail"] + n["cancelled"], n["skipped"] + n["todo"] }' "$report"
  return $status
}

test_net8() {
  local projects
  need_program openssl "for the certificates"
  mapfile -t projects < <(grep -l Net8.props src/*/*/*.csproj)
  build_for_tests src/Apps/KvStore.Server
  pack_projects "$CACHE/net8-packages" "${projects[@]}"
  tests/net8/run.sh "$CACHE/net8-packages" "$(version)" "src/Apps/KvStore.Server/bin/$CONFIGURATION/net10.0/kvstore"
}

# Every file that begins as a shell script does, also those that git does not have yet.
lint() {
  local scripts
  lint_format
  # A restore that has nothing to do would not ask for new advisories.
  build KvStore.sln --force
  ! grep -E 'warning NU190[1-4]' "$CACHE/build.log" | sort -u >&2 || die "update the packages above, which have known vulnerabilities"
  say "the analyzers found no fault in the C#"
  need_debian
  need_program jq "to gather the notices"
  deploy/package/notices.sh >/dev/null || die "a release would lack the notices of a dependency"
  say "each dependency of the programs has its notice"
  need_program shellcheck "to check the shell scripts"
  mapfile -t scripts < <(git grep --untracked -InE '^(#!.*[/ ](ba)?sh|# shellcheck shell=bash)$' | sed -n 's/:1:.*//p')
  [ "${#scripts[@]}" != 0 ] || die "no scripts were found; 'lint' needs a git clone"
  shellcheck "${scripts[@]}" || die "shellcheck found the faults above"
  say "shellcheck found no fault in ${#scripts[@]} scripts"
  hash ansible-lint flake8 mypy 2>/dev/null || install_packages "to check the Ansible collection" ansible-lint flake8 mypy ||
    die "install ansible-lint, flake8 and mypy, then run this command again"
  mapfile -t scripts < <(git ls-files --cached --others --exclude-standard 'tests/*.py' 'tools/*.py')
  flake8 --max-line-length=160 "${scripts[@]}" && mypy --strict --no-error-summary --cache-dir=/dev/null "${scripts[@]}" ||
    die "the Python of the tests has the faults above"
  need_go
  go_tool gofmt -d . && go_tool go vet . || die "the Go of the tests has the faults above"
  say "the Python and the Go of the tests have passed their checks"
  eng/lint-ansible.sh || die "the Ansible collection has the faults above"
  say "the Ansible collection has passed its checks"
  lint_chart
  need_actionlint || { say "the workflows were not checked: install actionlint or micromamba"; return; }
  actionlint .github/workflows/*.yml || die "actionlint found the faults above"
  say "actionlint found no fault in the workflows"
}

# With the defaults, and with every part switched on.
lint_chart() {
  local everything=tests/KvStore.Server.Tests/Deployment/helm-values.yaml
  need_helm || die "install helm or micromamba, then run this command again"
  helm lint --quiet --strict deploy/helm/kvstore && helm lint --quiet --strict deploy/helm/kvstore --values "$everything" ||
    die "helm found the faults above"
  deploy/helm/make-manifests.sh --check
  say "helm found no fault in the chart"
}

# The second build puts the new table into the decoder.
kubernetes_table() {
  local project=tests/KvStore.Decoding.Tests
  local tests="$project/bin/$CONFIGURATION/net10.0/KvStore.Decoding.Tests"
  fetch_kubernetes_sources
  export KVSTORE_KUBERNETES_SOURCES="$CACHE/kubernetes-sources"
  build "$project"
  KVSTORE_REWRITE=1 "$tests" -method '*.Table_IsMadeFromKubernetesDefinitions'
  build "$project"
  "$tests"
}

bench() {
  local project=tools/KvStore.Benchmarks
  need_etcd
  case " $* " in " disk "* | *" --volume"*) need_volume_tools ;; esac
  local fetching
  fetch_peers
  use_release_runtime
  fresh_server "$project"
  wait "$fetching" || exit 1
  case "${1:-compare}" in compare | --*) need_kubernetes; [ "$(id -u)" != 0 ] || need_volume_tools ;; esac
  export KVSTORE_ETCD_DIR="$CACHE/etcd/usr/bin" KVSTORE_H2LOAD_DIR="$CACHE/h2load"
  exec "$BENCHMARKS" --server "$CACHE/publish/kvstore" "$@"
}

case "${1:-help}" in
  help | -h | --help) [ "${2:-}" != help ] || shift; show_help "${2:-}"; exit ;;
esac
# `run` passes all its arguments to the server, which has a help of its own.
if [ "$1" != run ] && [[ " $* " = *" --help "* || " $* " = *" -h "* ]]; then show_help "$1"; exit; fi
[[ "$1" = format || "$1" = version ]] || need_linux

case "$1" in
  run) shift; run "$@" ;;
  cluster) shift; cluster "$@" ;;
  test) shift; run_tests test "$@" ;;
  test-e2e) shift; run_tests e2e "$@" ;;
  soak) shift; soak "$@" ;;
  fuzz) shift; fuzz "$@" ;;
  mutate) shift; build tools/KvStore.Mutator; "$MUTATOR" --check-arguments "$@"; build; exec "$MUTATOR" "$@" </dev/null ;;
  test-machines) shift; test_machines "$@" ;;
  test-console) shift; test_console "$@" ;;
  test-net8) test_net8 ;;
  test-arm64) need_debian; need_program openssl "for the certificates"; package_arm64; exec tests/machines/arm64.sh artifacts/arm64 ;;
  format) shift; format "$@" ;;
  lint) lint ;;
  simulate) shift; simulate "$@" ;;
  bench) shift; bench "$@" ;;
  build) build; fast_ctl ;;
  publish) publish ;;
  pack) pack ;;
  package)
    case "${*:2}" in
      '') package ;;
      arm64) package_arm64 ;;
      *) die "give 'package' or 'package arm64', not 'package ${*:2}'" ;;
    esac ;;
  kubernetes-table) kubernetes_table ;;
  docs) shift; docs "$@" ;;
  version) version ;;
  *) unknown_command "$1" ;;
esac
