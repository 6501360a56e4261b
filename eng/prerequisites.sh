# shellcheck shell=bash
# Part of build.sh: finds, installs or downloads the programs that its commands need.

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
  if command -v apt-get >/dev/null 2>&1; then
    as_root apt-get update -qq && as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@" >/dev/null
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

# Debian has no package of it; conda-forge has. Fails if it cannot be had.
need_actionlint() {
  PATH=$PATH:$CACHE/actionlint/bin
  command -v actionlint >/dev/null 2>&1 && return
  command -v micromamba >/dev/null 2>&1 && micromamba create -y -q -p "$CACHE/actionlint" -c conda-forge actionlint >/dev/null
}
