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
readonly TESTS="tests/KvStore.TestRunner/bin/$CONFIGURATION/net10.0/kvstore-tests"
readonly BENCHMARKS="tests/KvStore.Benchmarks/bin/$CONFIGURATION/net10.0/kvstore-benchmarks"

export DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1

usage() {
  cat <<'TXT'
./build.sh run [server flags]   build, then start one member on 127.0.0.1:2379 with its data in ./default.kvstore
./build.sh cluster [N]          build, then start N (3) members on this machine over mutual TLS; Ctrl-C stops them
./build.sh test [--times] [NAME]
                                build, then run every test, or only the test projects with NAME in their name;
                                --times shows where the time goes
./build.sh test-machines [NAME] make the release, then test it and the guides in containers, or run only the test classes with NAME
                                in their name; needs root on Debian, and installs podman
./build.sh test-console [NAME]  check the page of `kvctl console` and drive it in a browser, or run only logic, tasks or million;
                                needs Node.js, and installs chromium
./build.sh simulate [args]      run the simulator, e.g. --seeds 1..5000, or --swarm SECONDS
./build.sh bench [args]         run the benchmarks beside etcd and write docs/BENCHMARKS.md
                                `bench large` measures a store of 50 GB and writes docs/BENCHMARKS-LARGE.md; `bench inner` measures pieces alone;
                                `bench limits` shows what a tenant that runs into its limit costs the others;
                                `bench breakdown` shows where the time of a put and of a range goes; `bench client` compares the .NET clients
                                `bench top` measures what the recording for `kvctl top` costs
./build.sh build                build everything, and kvctl as a native program into .cache/kvctl
./build.sh package              make a release in artifacts/: archive, Debian package, image, NuGet packages, bill of materials
./build.sh publish              make only kvstore and kvctl as native programs, in .cache/publish
./build.sh pack                 make only the NuGet packages, in .cache/packages
./build.sh version              print the version of this commit
TXT
}

say() { printf '%s\n' "$*" >&2; }
die() { say "build.sh: $*"; exit 1; }

# ---- what the machine must have -------------------------------------------------------------------------------------

need_dotnet() {
  command -v dotnet >/dev/null 2>&1 ||
    die "the .NET 10 SDK is not installed. Install it (package dotnet-sdk-10.0, or the installer of your platform) and put 'dotnet' on PATH."
  dotnet --list-sdks | grep -q '^10\.' ||
    die "the .NET 10 SDK is needed; this machine has: $(dotnet --list-sdks | cut -d' ' -f1 | tr '\n' ' ')"
}

as_root() {
  if [ "$(id -u)" = 0 ]; then "$@"
  elif command -v sudo >/dev/null 2>&1; then sudo "$@"
  else die "installing a package needs root: run '$*' as root, then this command again"
  fi
}

# Asks first if there is a terminal. `run` and `cluster` never install anything.
# $1 = the purpose, the rest = package names
install_packages() {
  local purpose=$1 answer; shift
  if [ -t 0 ]; then
    read -rp "Install $* ($purpose)? [y/N] " answer
    [[ "$answer" = [yY]* ]] || return 1
  fi
  say "installing $* ($purpose)"
  if command -v apt-get >/dev/null 2>&1; then as_root apt-get update -qq && as_root apt-get install -y -qq --no-install-recommends "$@" >/dev/null
  elif command -v dnf >/dev/null 2>&1; then as_root dnf install -y -q "$@"
  elif command -v brew >/dev/null 2>&1; then brew install "$@"
  else return 1
  fi
}

# $1 = a program whose package has the same name, $2 = the purpose
need_program() {
  command -v "$1" >/dev/null 2>&1 || install_packages "$2" "$1" || die "install $1, then run this command again"
}

# Native programs are linked by the platform's own tools.
need_linker() {
  command -v clang >/dev/null 2>&1 || command -v gcc >/dev/null 2>&1 && return
  command -v apt-get >/dev/null 2>&1 && [ -z "${linker_refused:-}" ] || return 0
  (install_packages "to link native programs" gcc libc6-dev) || { linker_refused=true; say "gcc was not installed"; }
}

# Downloads packages without installing them (a package of a server would start a service) and unpacks them.
# $1 = folder, $2 = apt options (words), the rest = package names
unpack_debian() {
  local folder=$1 options=$2; shift 2
  local work; work=$(mktemp -d)
  # shellcheck disable=SC2086
  (cd "$work" && apt-get -qq $options download "$@" 2>/dev/null) || { rm -rf "$work"; return 1; }
  mkdir -p "$folder"
  local package
  for package in "$work"/*.deb; do dpkg -x "$package" "$folder"; done
  rm -rf "$work"
}

# etcd 3.5 lives in Debian's unstable suite: a private source list and state folder reach it and leave the machine's own
# package lists alone.
need_etcd() {
  [ -x "$CACHE/etcd/usr/bin/etcd" ] && return
  command -v apt-get >/dev/null 2>&1 || die "the tests that compare with etcd need its binaries: put etcd and etcdctl 3.5 into $CACHE/etcd/usr/bin"
  say "fetching etcd for the comparison tests"
  local state="$CACHE/apt" uri
  [ -n "$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 2>/dev/null | head -1)" ] || as_root apt-get update -qq
  uri=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' | head -1)
  mkdir -p "$state/state/lists/partial" "$state/cache/archives/partial"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $uri sid main" > "$state/sid.list"
  local options="-o Dir::Etc::sourcelist=$state/sid.list -o Dir::Etc::sourceparts=- -o Dir::State=$state/state -o Dir::Cache=$state/cache -o Dir::State::status=/var/lib/dpkg/status -o APT::Sandbox::User=root"
  # shellcheck disable=SC2086
  apt-get -qq $options update
  unpack_debian "$CACHE/etcd" "$options" etcd-server etcd-client || die "etcd-server and etcd-client could not be downloaded"
  rm -rf "$state"
}

# The distribution's own, older etcdctl is one more client that must work; h2load is the cheap load generator.
need_clients() {
  command -v apt-get >/dev/null 2>&1 || return 0
  [ -x "$CACHE/etcd-old/usr/bin/etcdctl" ] && [ -x "$CACHE/h2load/usr/bin/h2load" ] && return
  ls /var/lib/apt/lists/*Packages* >/dev/null 2>&1 || (as_root apt-get update -qq) || say "the lists of packages could not be updated"
  if [ ! -x "$CACHE/etcd-old/usr/bin/etcdctl" ]; then
    unpack_debian "$CACHE/etcd-old" "-o APT::Sandbox::User=root" etcd-client || say "the distribution's etcd-client could not be downloaded"
  fi
  if [ ! -x "$CACHE/h2load/usr/bin/h2load" ]; then
    local packages
    packages="nghttp2-client $(apt-cache depends --recurse --no-recommends --no-suggests --no-conflicts --no-breaks --no-replaces --no-enhances nghttp2-client 2>/dev/null |
      grep -E '^(libnghttp2|libev|libc-ares|libjansson|libjemalloc|libevent|libxml2|libngtcp2)' | sort -u | tr '\n' ' ')"
    # shellcheck disable=SC2086
    unpack_debian "$CACHE/h2load" "-o APT::Sandbox::User=root" $packages || say "h2load could not be downloaded"
  fi
}

# Checks the alert rules, which are written in its language. Of the package of Prometheus (19 MB) only this program stays.
need_promtool() {
  local folder="$CACHE/prometheus"
  command -v apt-get >/dev/null 2>&1 && [ ! -x "$folder/usr/bin/promtool" ] || return 0
  unpack_debian "$folder.new" "-o APT::Sandbox::User=root" prometheus || { say "promtool could not be downloaded"; return 0; }
  mkdir -p "$folder/usr/bin"
  mv "$folder.new/usr/bin/promtool" "$folder/usr/bin/"
  rm -rf "$folder.new"
}

# Debian has no package of Kubernetes' servers; conda-forge has.
need_kubernetes() {
  [ ! -x "$CACHE/kubernetes/bin/kube-apiserver" ] || return 0
  say "fetching Kubernetes for the tests of its manifests"
  micromamba create -y -q -p "$CACHE/kubernetes" -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34 >/dev/null ||
    say "those tests will fail: install micromamba, or put kubectl, kube-apiserver, kube-controller-manager and kube-scheduler into .cache/kubernetes/bin"
}

# Without profiles of its own code and with fewer collections, the compiler takes half the processor time.
sdk() { DOTNET_TieredPGO=0 DOTNET_gcServer=0 DOTNET_gcConcurrent=0 DOTNET_GCgen0size=${young_bytes:-0x8000000} dotnet "$@" -c "$CONFIGURATION" -nologo -v quiet; }

# ---- commands ---------------------------------------------------------------------------------------------------------

# $1 = a project, or nothing for all
build() {
  need_dotnet
  local log="$CACHE/build.log"
  mkdir -p "$CACHE"
  say "building ($CONFIGURATION)"
  if ! sdk build "${1:-KvStore.sln}" >"$log" 2>&1; then
    grep -E 'error|warning' "$log" | sort -u >&2 || cat "$log" >&2
    die "the build failed; the whole output is in .cache/build.log"
  fi
}

# Publishes a program compiled ahead of time, if the folder does not hold this build of it: FOLDER.made has the checksum of all that it was made of
# and with, and is younger than they are. Native code where there are a linker and the compiler's package; else what .NET's own runtime completes,
# which starts in three times the time. Symbols for a debugger take a quarter more: `SYMBOLS=true ./build.sh publish` makes them, too.
# $1 = project, $2 = its name, $3 = folder
ahead_of_time() {
  local built="src/Apps/$1/bin/$CONFIGURATION/net10.0" sum way log
  # The native compiler keeps most of what it allocates, so collecting often gains nothing.
  local young_bytes=0x20000000
  need_linker
  sum=$({ echo "$SYMBOLS"; cat "$built"/*.dll "$built"/*.so "$built"/*.json src/Apps/AheadOfTime.props "src/Apps/$1/$1.csproj"; cat eng/hot-functions.txt; command -v clang gcc; } | sha256sum)
  if [ -x "$3/$2" ] && [ "$(cat "$3.made" 2>/dev/null)" = "$sum" ]; then touch "$3.made"; return; fi
  for way in Native ReadyToRun; do
    rm -rf "$3" "$3.made"
    log="$3.$way.log"
    # The build before it has made the libraries and had the analyzers look at the code.
    if sdk publish "src/Apps/$1" "-p:HandOut=$way" "-p:NativeDebugSymbols=$SYMBOLS" -p:BuildProjectReferences=false -p:RunAnalyzers=false -o "$3" >"$log" 2>&1; then
      printf '%s\n' "$sum" >"$3.made"
      return
    fi
    # What the compiler finds wrong with the code is no reason for another way.
    ! grep -E 'error (IL|CS)[0-9]+' "$log" | sort -u >&2 || die "$2 cannot be made a native program"
    say "$2 could not be made by $way; $log says why"
  done
  return 1
}

# Where nothing can be compiled ahead of time, the folder gets the same program without it.
fast_ctl() {
  ahead_of_time KvStore.Ctl kvctl "$CACHE/kvctl" && return
  say "kvctl works as well, and starts slower"
  dotnet publish src/Apps/KvStore.Ctl -c "$CONFIGURATION" -o "$CACHE/kvctl" -nologo -v quiet >"$CACHE/kvctl.log" 2>&1 || die "kvctl could not be published; .cache/kvctl.log says why"
}

# The tests start members by the hundred, and use these where they are there.
fast_server() {
  ahead_of_time KvStore.Server kvstore "$CACHE/publish" || say "the tests take longer"
}

# At once: each of them leaves a processor idle at times.
both_fast() {
  local server
  fast_server & server=$!
  fast_ctl
  wait "$server"
}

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
  etcdctl --endpoints 127.0.0.1:2379 get greeting     # any etcd v3 client works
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

# $1 = --times or nothing, then a part of the names of test projects, or nothing for all
run_tests() {
  local options=() projects=() fetching
  if [ "${1:-}" = --times ]; then options=(--times); shift; fi
  need_program openssl "for the certificates"
  need_program jq "for the commands of the manual"
  export KVSTORE_ETCD_DIR="$CACHE/etcd/usr/bin" KVSTORE_ETCD_OLD_DIR="$CACHE/etcd-old/usr/bin" KVSTORE_PROMTOOL_DIR="$CACHE/prometheus/usr/bin"
  if [ -n "${1:-}" ]; then
    mapfile -t projects < <(find tests -maxdepth 1 -iname "*$1*.Tests" -printf '%f\n' | sort)
    [ "${#projects[@]}" != 0 ] || die "no test project has '$1' in its name; there are: $(cd tests && echo *.Tests)"
    ! grep -rqE 'Checkout\.(Old)?Etcd' --include='*.cs' "${projects[@]/#/tests/}" || { need_etcd && need_clients; }
    ! grep -rq 'Checkout\.Promtool' --include='*.cs' "${projects[@]/#/tests/}" || need_promtool
    local project
    for project in "${projects[@]}"; do build "tests/$project"; done
    exec "$TESTS" "${options[@]}" tests "${projects[@]}" </dev/null
  fi
  fetch_peers
  build
  wait "$fetching" || exit 1
  # The programs are compiled while the tests run that do not start them; the end of standard input says that they are there,
  # and words in it that they could not be made, which fails the run.
  exec "$TESTS" "${options[@]}" tests < <( (both_fast) >&2 || echo "a program could not be compiled")
}

simulate() { build tests/KvStore.Simulation; exec "$SIMULATOR" "$@"; }

# $1 = as in build
fresh_server() {
  build "${1:-}"
  ahead_of_time KvStore.Server kvstore "$CACHE/publish" || die "publishing failed"
}

# What is deployed: both programs in one folder.
publish() {
  build src/Apps/Programs.slnf
  say "compiling kvstore and kvctl ahead of time: a few minutes if they have changed"
  ahead_of_time KvStore.Server kvstore "$CACHE/publish" || die "publishing failed"
  fast_ctl
  cp -r "$CACHE/kvctl/." "$CACHE/publish"
  [ ! -e "$CACHE/publish/kvstore.dll" ] || say "without a linker and the native compiler's package: these programs need .NET's runtime (aspnetcore-runtime-10.0)"
  say "the programs are in $CACHE/publish"
}

version() {
  need_dotnet
  dotnet msbuild src/Apps/KvStore.Ctl -t:FindReleaseVersion -getProperty:PackageVersion
}

# The projects that say IsPackable, and kvctl. They are built in a folder of their own, because only packages contain their commit.
# The symbols are inside the assemblies: a debugger then needs no symbol server.
pack() {
  local solution="$CACHE/pack/Packages.slnx" release
  release=$(version)
  say "making the NuGet packages of $release"
  rm -rf "$CACHE/packages" "$CACHE/pack/publish"
  mkdir -p "$CACHE/pack"
  { echo '<Solution>'; printf '<Project Path="../../%s" />\n' src/*/*/*.csproj deploy/package/tool/*.csproj; echo '</Solution>'; } >"$solution"
  KVSTORE_VERSION=$release sdk pack "$solution" --artifacts-path "$CACHE/pack" -p:Packaging=true -p:RunAnalyzers=false -p:UseAppHost=false \
    -p:DebugType=embedded -p:ContinuousIntegrationBuild=true -p:WarnOnPackingNonPackableProject=false >&2 || die "packing failed"
  ls "$CACHE/packages"
}

# artifacts/ is replaced only when all of the release is made.
package() {
  local folder="$CACHE/artifacts" kinds=(archive bill) kind release
  [ "$(uname)" = Linux ] || die "a release is made on Linux; './build.sh pack' makes the NuGet packages on any system"
  if [ -e /etc/debian_version ]; then kinds+=(deb image); else say "leaving out the .deb and the image: make them on Debian or Ubuntu"; fi
  need_program jq "to write the image and the bill of materials"
  release=$(version)
  # A commit during the build must not give the files different versions.
  local -x KVSTORE_VERSION=$release
  [ -z "$(git status --porcelain 2>/dev/null)" ] || say "the checkout has uncommitted changes, which the version $release does not show"
  publish
  [ ! -e "$CACHE/publish/kvstore.dll" ] && [ ! -e "$CACHE/publish/kvctl.dll" ] || die "a release needs native programs; .cache/*.Native.log say why there are none"
  pack >/dev/null
  rm -rf "$folder"
  cp -r "$CACHE/packages" "$folder"
  for kind in "${kinds[@]}"; do
    say "running deploy/package/make-$kind.sh"
    "deploy/package/make-$kind.sh" "$CACHE/publish" "$release" "$folder" >/dev/null
  done
  (cd "$folder" && sha256sum -- * >SHA256SUMS)
  rm -rf artifacts
  mv "$folder" artifacts
  du --si --apparent-size artifacts/*
}

# $1 = a part of the names of test classes, or nothing for all
test_machines() {
  local classes project suite failed=0
  classes=$(find tests/machines -name '*Tests.cs' -iname "*${1:-}*")
  [ -n "$classes" ] || die "no test class has '$1' in its name; there are: $(find tests/machines -name '*Tests.cs' -printf '%f ' | sed 's/\.cs//g')"
  export KVSTORE_SUITES=${KVSTORE_SUITES:-bookworm trixie} KVSTORE_ETCD_DIR="$CACHE/etcd/usr/bin"
  for suite in bookworm $KVSTORE_SUITES; do tests/machines/prepare.sh "$suite"; done
  need_etcd
  [[ "$classes" != *Kubernetes* ]] || need_kubernetes
  [[ "$classes" != *ImageTests* ]] || { command -v podman-compose >/dev/null && [ -e /usr/lib/cni/dnsname ]; } ||
    install_packages "to test the Compose file" podman-compose golang-github-containernetworking-plugin-dnsname aardvark-dns || say "the test of Compose will fail"
  package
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
  build src/Apps/Programs.slnf
  say "screenshots go to .cache/console-screenshots"
  exec node --test --test-concurrency=1 --test-reporter=spec "${files[@]}"
}

bench() {
  local project=tests/KvStore.Benchmarks
  if [ "${1:-}" = inner ]; then build "$project"; exec "$BENCHMARKS" "$@"; fi
  local fetching
  fetch_peers
  fresh_server "$project"
  wait "$fetching" || exit 1
  export KVSTORE_ETCD_DIR="$CACHE/etcd/usr/bin" KVSTORE_H2LOAD_DIR="$CACHE/h2load"
  exec "$BENCHMARKS" --server "$CACHE/publish/kvstore" "$@"
}

case "${1:-help}" in
  run) shift; run "$@" ;;
  cluster) shift; cluster "$@" ;;
  test) shift; run_tests "$@" ;;
  test-machines) shift; test_machines "$@" ;;
  test-console) shift; test_console "$@" ;;
  simulate) shift; simulate "$@" ;;
  bench) shift; bench "$@" ;;
  build) build; fast_ctl ;;
  publish) publish ;;
  pack) pack ;;
  package) package ;;
  version) version ;;
  help | -h | --help) usage ;;
  *) usage >&2; exit 2 ;;
esac
