# shellcheck shell=bash
# Part of build.sh: fuzzes the parsers with afl++ (docs/internals/TESTING.md).

# Prints a line for each target: its name, its test project and its class.
fuzz_targets() {
  local file class
  for file in tests/*.Tests/Fuzz/*Target.cs; do
    class=$(basename "$file" .cs)
    echo "$(sed -E 's/Target$//; s/(.)([A-Z])/\1-\2/g' <<<"$class" | tr '[:upper:]' '[:lower:]') $(cut -d/ -f2 <<<"$file") $class"
  done
}

# The arguments are names of targets, or none for all, and --minutes N for each. As many run at once as there are cores.
fuzz() {
  local minutes=1 chosen='' line name project class failed
  [ "$*" != list ] || { fuzz_targets | sort; return; }
  while [ $# != 0 ]; do
    case $1 in
      --minutes) minutes=${2:-}; shift $(($# > 1)) ;;
      --minutes=*) minutes=${1#*=} ;;
      *)
        line=$(fuzz_targets | awk -v name="$1" '$1 == name')
        [ -n "$line" ] || die "there is no target '$1'; there are: $(fuzz_targets | cut -d' ' -f1 | sort | xargs)"
        chosen+="$line"$'\n' ;;
    esac
    shift
  done
  [[ "$minutes" =~ ^[0-9]{1,5}(\.[0-9]+)?$ && "$minutes" =~ [1-9] ]] || die "--minutes needs a number above 0, not '$minutes'"
  chosen=$(sort -u <<<"${chosen:-$(fuzz_targets)}" | grep .)

  command -v afl-fuzz >/dev/null || install_packages "to fuzz" afl++ || die "install afl++, then run this command again"
  if [ "$(wc -l <<<"$chosen")" = 1 ]; then build "tests/$(cut -d' ' -f2 <<<"$chosen")"; build tools/KvStore.Fuzzer; else build; fi
  say "fuzzing for $minutes min each: $(cut -d' ' -f1 <<<"$chosen" | xargs)"
  while read -r name project class; do
    rm -rf "$CACHE/fuzz/$name"
    printf '%s\0' "$PWD/tests/$project/bin/$CONFIGURATION/net11.0/$project.dll" "$class" "$CACHE/fuzz/$name" "$minutes"
  done <<<"$chosen" | { xargs -0 -n 4 -P "$(nproc)" "tools/KvStore.Fuzzer/bin/$CONFIGURATION/net11.0/kvstore-fuzz" || true; } | tee "$CACHE/fuzz.log"
  # A target that has printed nothing has failed, too.
  failed=$(($(wc -l <<<"$chosen") - $(grep -c ', findings: 0$' "$CACHE/fuzz.log" || true)))
  echo "$(($(wc -l <<<"$chosen") - failed)) passed, $failed failed, 0 skipped"
  [ "$failed" = 0 ]
}
