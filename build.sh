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

usage() {
  cat <<'TXT'
Usage: ./build.sh COMMAND [ARGUMENTS]

Try it
  run [server flags]         build, then start one member on 127.0.0.1:2379 with its data in ./default.kvstore
  cluster [N]                build, then start N (3) members on this machine over mutual TLS; Ctrl-C stops them

Develop
  build                      build everything, and kvctl as a native program into .cache/kvctl
  format [PATH...]           format all C#, or these files and folders, with CSharpier
  lint                       check the C# with its formatter and analyzers, and the scripts, the Go, the Ansible
                             collection, the Helm chart, the notices of licences and the workflows; installs the checkers
  docs [serve]               make the site of the manual in .cache/site, and fail on a broken link; `serve` then shows
                             it at 127.0.0.1:8080
  kubernetes-table           make the decoder's table of Kubernetes' fields from Debian's newest packages, and check it
                             with their samples

Test
  test [--times] [NAME]      build, then run the quick tests that need only the SDK; with NAME, all tests of the projects
                             with NAME in their name; --times shows where the time goes
  test-e2e [--times] [NAME]  compile the native programs, then run the tests that start them, etcd or MinIO, and
                             the slow ones; fetches what they need
  test-console [NAME]        check the page of `kvctl console` and drive it in a browser, or run only logic, tasks or
                             million; needs Node.js, and installs chromium
  test-net8                  pack the client, then build and run an application for .NET 8 with it
  test-machines [NAME]       make the release, then test it and the guides in containers, or run only the test classes
                             with NAME in their name; needs root on Debian, and installs podman
  test-arm64                 make the files for arm64, then run the programs of each under qemu-user

Search for faults
  simulate [args]            run the simulator, e.g. --seeds 1..5000, or --swarm SECONDS
    --overload               offer more writes than the members can do; give this before the seeds
    --directories            roll back, wipe, swap and clone data directories; give this before the seeds
    --procedures [--archive] recover, restore and replace members, too; give this before the seeds
  soak [NAME...]             the long runs with new seeds, or those with these names; `soak list` shows them; some need
                             root
  fuzz [NAME...]             fuzz all parsers, or those with these names; `fuzz list` shows them; installs afl++
    --minutes N              fuzz each for N (1) minutes
  mutate [PROJECT...]        make small mistakes in Raft, Wal, Mvcc and StateMachine; show those that no test notices
    --mutants N, --seed N    make N (100) mistakes in each project; choose them with this seed
    --own-tests              leave out the simulator and Node's tests
    --survivors              try only what the last run has not killed

Measure
  bench [args]               run the benchmarks beside etcd, and write docs/reference/benchmarks.md
    --etcd PATH              compare with this etcd; also for large, disk, kubernetes and overload
    --volume ext4|xfs        in any benchmark of members, give each a modelled cloud volume, and print the bytes
                             written; needs root, and installs gcc, libfuse3-dev and xfsprogs
    --volume-mbps N, --volume-iops N, --volume-micros N, --volume-gigabytes N
                             a volume has N (125) MB/s, N (3000) IOPS, a latency of N (500) microseconds, and N (4) GiB,
                             which it keeps in memory
  bench release --earlier PATH
                             compare with an earlier kvstore
  bench large                a store of 50 GB; writes .cache/benchmarks-large.md
  bench disk                 puts of 10 kB on such volumes: the best rate, the bytes written, and the latency at half
                             of that rate; takes a minute for each server
    --members N, --seconds S, --rounds N, --rate N
                             N (1) members, S (24) seconds for each step, N (1) rounds, N puts a second in place of half
    --store-megabytes N      overwrite a store of N (100) MB; the volumes grow by twice as much
    --earlier PATH, --alone  compare with an earlier kvstore, beside any --etcd, or with nothing
  bench kubernetes           the most nodes that KvStore and etcd carry in three trials of three; takes over an hour
    --period S               compact every S (60) seconds; a trial takes three periods
    --from N, --etcd-from N, --earlier-from N
                             the first size (1000) for all servers, or for one
    --growth P, --steps N    raise the size by P (100) percent until it fails, then halve the gap N (2) times
    --rounds N               compare the costs in N (3) trials at the smallest result; with 0, each at its own
    --lists stream, --earlier PATH, --alone
                             list with RangeStream; the others as for disk
  bench syncs                whether this machine's disk stalls without a server
    --megabytes N, --seconds S
                             write N (1000) MB, observe for S (45) seconds, then delete
  bench overload             what KvStore and etcd do at up to four times their limit, and what a quiet client sees
                             meanwhile; takes about three minutes
    --members N, --seconds S, --value-bytes N, --tls
                             N (3) members, S (10) seconds for each step, values of N (10000) bytes, mutual TLS
    --crowd N, --crowd-only  N (4000) callers that await their answers; leave out the steps on a fixed schedule
    --rounds N, --earlier PATH, --alone
                             as for disk
  bench tails                the slowest calls in ten minutes
  bench breakdown            where the time of a put and of a range goes
  bench inner                pieces alone
  bench index                the key index at a million keys
  bench client               the .NET clients side by side
  bench limits               what a tenant that runs into its limit costs the others
  bench archive              what the archive costs, and a restore of 10 GB, which needs 25 GB of disk
  bench replicas             what read replicas cost the voters
  bench top                  what the recording for `kvctl top` costs

Release
  package                    make a release in artifacts/: archive, Debian package, image, Helm chart, NuGet packages,
                             bill of materials
  package arm64              on x64 Debian, make the archive, Debian package and image for arm64 in artifacts/arm64;
                             installs a cross compiler and qemu-user
  publish                    make only kvstore and kvctl as native programs, in .cache/publish
  pack                       make only the NuGet packages, in .cache/packages
  version                    print the version of this commit
TXT
}

say() { printf '%s\n' "$*" >&2; }
die() { say "build.sh: $*"; exit 1; }

. eng/prerequisites.sh
. eng/native.sh
. eng/release.sh
. eng/tiers.sh
. eng/soak.sh
. eng/wine.sh
. eng/fuzz.sh
. eng/docs.sh
. eng/format.sh

# Without profiles of its own code, without write protection for that code, and with fewer collections, the compiler takes half the processor time.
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
  if [ ! -x "$SERVER" ] || [ -n "$(changed_since "$QUICK.made")" ]; then
    need_dotnet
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
  if [ ! -f "$ctl.made" ] || [ -n "$(changed_since "$ctl.made")" ]; then
    rm -rf "$ctl" "$ctl.made"
    ln -s "$QUICK/KvStore.Ctl/release" "$ctl"
  fi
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

# etcd and the clients come over the network while the compiler works. Others that install packages must be done before.
fetch_peers() {
  need_linker
  { need_etcd && need_clients && need_promtool; } &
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
  need_program npm "to run the browser tests"
  need_program chromium "to run the browser tests"
  need_program openssl "for the certificates"
  npm --prefix tests/console ci --engine-strict --no-audit --no-fund || die "the test packages could not be installed; they need Node.js 20.19, or 22.12 or later"
  npm --prefix tests/console run --silent check
  need_etcd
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
  case "${1:-}" in inner | index | syncs) build "$project"; exec "$BENCHMARKS" "$@" ;; esac
  case " $* " in " disk "* | *" --volume"*) need_volume_tools ;; esac
  local fetching
  fetch_peers
  fresh_server "$project"
  wait "$fetching" || exit 1
  case "${1:-compare}" in compare | --*) need_kubernetes ;; esac
  [ "${1:-}" != archive ] || { build src/Apps/KvStore.Ctl; fast_ctl; }
  export KVSTORE_ETCD_DIR="$CACHE/etcd/usr/bin" KVSTORE_H2LOAD_DIR="$CACHE/h2load"
  exec "$BENCHMARKS" --server "$CACHE/publish/kvstore" "$@"
}

case "${1:-help}" in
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
  test-arm64) need_program openssl "for the certificates"; package_arm64; exec tests/machines/arm64.sh artifacts/arm64 ;;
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
  help | -h | --help) usage ;;
  *) usage >&2; exit 2 ;;
esac
