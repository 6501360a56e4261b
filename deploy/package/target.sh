# shellcheck shell=bash disable=SC2034
# Sourced by the scripts beside it: the system that the files are for. That is this machine, unless ARM64_SYSTEM names a folder with
# Debian's packages for arm64 (need_arm64_system in eng/prerequisites.sh).
#
#   system     put before a path of that system
#   processor  as `uname -m` names it
#   emulator   put before a command that runs one of its programs
#   suffix     for files whose name has no processor otherwise
if [ -n "${ARM64_SYSTEM:-}" ]; then
  system=$(realpath "$ARM64_SYSTEM") processor=aarch64 suffix=-arm64
  # qemu keeps a table of all reserved pages, and .NET reserves 256 GB unless its heap has a limit. The limit is hexadecimal,
  # and a native program ignores it if it begins with 0x.
  emulator=(env DOTNET_GCHeapHardLimit=10000000 qemu-aarch64 -L "$system")
else
  system='' processor=$(uname -m) suffix=''
  emulator=()
fi

debian_architecture() { if [ -n "$system" ]; then echo arm64; else dpkg --print-architecture; fi; }

query_packages() { dpkg-query --admindir="$system/var/lib/dpkg" "$@"; }
