# shellcheck shell=bash
# Part of build.sh: compiles the projects with the SDK.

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

# $1 = as in build
fresh_server() {
  build_for_tests "${1:-}"
  ahead_of_time KvStore.Server kvstore "$CACHE/publish" || die "publishing failed"
}
