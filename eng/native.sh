# shellcheck shell=bash
# Part of build.sh: compiles kvstore and kvctl ahead of time (ADR 0021).

# Prints whether the project $1 is compiled with symbols. A release has those of the server, whose crash reports need them.
has_symbols() { if [ "$1" = KvStore.Server ] && [ -n "${is_release:-}" ]; then echo true; else echo "$SYMBOLS"; fi; }

# Makes the native programs embed the patch of .NET that a release has (AheadOfTime.props).
use_release_runtime() { export KVSTORE_CURRENT_RUNTIME=${KVSTORE_CURRENT_RUNTIME:-true}; }

# A build must have made the libraries.
# $1 = project, $2 = Native or ReadyToRun, $3 = folder, the rest = further options
compile_ahead() {
  # The native compiler keeps most of what it allocates, so collecting often gains nothing.
  young_bytes=0x20000000 sdk publish "src/Apps/$1" "-p:HandOut=$2" "-p:NativeDebugSymbols=$(has_symbols "$1")" -p:BuildProjectReferences=false \
    -p:RunAnalyzers=false -o "$3" "${@:4}"
}

# Publishes a program compiled ahead of time, if the folder does not hold this build of it: FOLDER.made has the checksum of all that it was made of
# and with, and is younger than they are. Native code where there are a linker and the compiler's package; else what .NET's own runtime completes,
# which starts in three times the time. Symbols for a debugger take a quarter more: `SYMBOLS=true ./build.sh publish` makes them, too, as FOLDER.dbg.
# $1 = project, $2 = its name, $3 = folder
ahead_of_time() {
  local built="src/Apps/$1/bin/$CONFIGURATION/net11.0" sum way log
  need_linker
  sum=$({
    echo "$(has_symbols "$1")${KVSTORE_CURRENT_RUNTIME:-}"
    cat "$built"/*.dll "$built"/*.so "$built"/*.json src/Apps/AheadOfTime.props "src/Apps/$1/$1.csproj" eng/hot-functions.txt
    find "src/Apps/$1" -name '*.c' -exec cat {} +
    command -v clang gcc
  } | sha256sum)
  if [ -x "$3/$2" ] && [ "$(cat "$3.made" 2>/dev/null)" = "$sum" ]; then touch "$3.made"; return; fi
  for way in Native ReadyToRun; do
    rm -rf "$3" "$3.made" "$3.dbg"
    log="$3.$way.log"
    if compile_ahead "$1" "$way" "$3" >"$log" 2>&1; then
      [ "$way-$(has_symbols "$1")" != Native-true ] || cp "$built/$(dotnet_platform)/native/$2.dbg" "$3.dbg" || return
      printf '%s\n' "$sum" >"$3.made"
      return
    fi
    # What the compiler finds wrong with the code is no reason for another way.
    ! grep -E 'error (IL|CS)[0-9]+' "$log" | sort -u >&2 || die "$2 cannot be made a native program"
    say "$2 could not be made by $way; $log says why"
    [ "$way" != Native ] || say "$2 will need .NET; if it finds none, set DOTNET_ROOT=$DOTNET_ROOT"
  done
  return 1
}

# Stops if a program was made in the way that needs .NET's runtime. $1 = what needs it, $2 = its path in the cache
need_native() {
  [ -e "$CACHE/$2.dll" ] || return 0
  say "$1 needs native programs; .cache/*.Native.log say why there are none"
  die "if your feed lacks the newest patch of .NET, KVSTORE_CURRENT_RUNTIME=false embeds that of your SDK"
}

# Prints the name under which the SDK builds for this machine, such as linux-x64.
dotnet_platform() { dotnet msbuild src/Apps/KvStore.Server -p:HandOut=Native -getProperty:RuntimeIdentifier; }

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
