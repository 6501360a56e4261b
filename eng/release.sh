# shellcheck shell=bash
# Part of build.sh: makes the files of a release, with the scripts in deploy/package (ADR 0028).

# What is deployed: both programs in one folder.
publish() {
  build src/Apps/Programs.slnf
  say "compiling kvstore and kvctl ahead of time: a few minutes if they have changed"
  ahead_of_time KvStore.Server kvstore "$CACHE/publish" || die "publishing failed"
  fast_ctl
  cp -r "$CACHE/kvctl/." "$CACHE/publish"
  [ ! -e "$CACHE/publish/kvstore.dll" ] || say "without a linker and the native compiler's package: these programs need .NET's runtime (aspnetcore-runtime-11.0)"
  say "the programs are in $CACHE/publish"
}

version() {
  need_dotnet
  dotnet msbuild src/Apps/KvStore.Ctl -t:FindReleaseVersion -getProperty:PackageVersion
}

# The projects that say IsPackable, and kvctl. They are built in a folder of their own, because only packages contain their commit.
# The symbols are inside the assemblies: a debugger then needs no symbol server.
pack() {
  need_dotnet
  need_program jq "to gather the notices"
  mkdir -p "$CACHE"
  dotnet restore src/Apps/Programs.slnf -v quiet >&2
  deploy/package/notices.sh >"$CACHE/THIRD-PARTY-NOTICES"
  pack_projects "$CACHE/packages" src/*/*/*.csproj deploy/package/tool/*.csproj
  ls "$CACHE/packages"
}

# $1 = the folder for the packages, then projects
pack_projects() {
  local solution="$CACHE/pack/Packages.slnx" release
  release=$(version)
  say "making the NuGet packages of $release"
  rm -rf "$1" "$CACHE/pack/publish"
  mkdir -p "$CACHE/pack"
  { echo '<Solution>'; printf '<Project Path="../../%s" />\n' "${@:2}"; echo '</Solution>'; } >"$solution"
  KVSTORE_VERSION=$release sdk pack "$solution" --artifacts-path "$CACHE/pack" -p:Packaging=true -p:RunAnalyzers=false -p:UseAppHost=false \
    -p:DebugType=embedded -p:ContinuousIntegrationBuild=true -p:WarnOnPackingNonPackableProject=false -p:PackageOutputPath="$1" >&2 ||
    die "packing failed"
}

# artifacts/ is replaced only when all of the release is made.
package() {
  local folder="$CACHE/artifacts" kinds=(archive bill collection)
  [ "$(uname)" = Linux ] || die "a release is made on Linux; './build.sh pack' makes the NuGet packages on any system"
  if [ -e /etc/debian_version ]; then kinds+=(deb image); else say "leaving out the .deb and the images: make them on Debian or Ubuntu"; fi
  if need_helm; then kinds+=(chart); else say "leaving out the Helm chart: install helm or micromamba"; fi
  local -x KVSTORE_VERSION=${KVSTORE_VERSION:-}
  begin_release
  publish
  need_native "a release" publish/kvstore
  need_native "a release" publish/kvctl
  pack >/dev/null
  rm -rf "$folder"
  cp -r "$CACHE/packages" "$folder"
  add_symbols "$CACHE/publish.dbg" "$(uname -m | sed 's/x86_64/x64/; s/aarch64/arm64/')" "$folder"
  make_files "$CACHE/publish" "$folder" artifacts "${kinds[@]}"
}

# The files for arm64 have a folder of their own, so that a pattern such as kvstore_*.deb finds one file in each.
package_arm64() {
  local work="$CACHE/arm64" project
  need_debian
  [ "$(uname -m)" = x86_64 ] ||
    die "'package arm64' needs Debian on x64; on an arm64 machine, run './build.sh package'"
  local -x KVSTORE_VERSION=${KVSTORE_VERSION:-}
  begin_release
  need_arm64_tools
  need_arm64_system "$work/system"
  build src/Apps/Programs.slnf
  say "compiling kvstore and kvctl for arm64: a few minutes if they have changed"
  rm -rf "$work"/{programs,artifacts}
  for project in KvStore.Server KvStore.Ctl; do
    compile_ahead "$project" Native "$work/programs" -p:HandOutFor=linux-arm64 >&2 || die "$project could not be compiled for arm64"
  done
  mkdir -p "$work/artifacts" artifacts
  add_symbols "src/Apps/KvStore.Server/bin/$CONFIGURATION/net11.0/linux-arm64/native/kvstore.dbg" arm64 "$work/artifacts"
  ARM64_SYSTEM="$work/system" make_files "$work/programs" "$work/artifacts" artifacts/arm64 archive bill deb image
}

# Sets the caller's KVSTORE_VERSION: a commit during the build must not give the files different versions.
begin_release() {
  need_program jq "to write the image and the bill of materials"
  KVSTORE_VERSION=$(version)
  # shellcheck disable=SC2034 # native.sh reads it
  is_release=true
  use_release_runtime
  [ -z "$(git status --porcelain 2>/dev/null)" ] || say "the checkout has uncommitted changes, which the version $KVSTORE_VERSION does not show"
}

# The symbols turn the addresses of a crash report into names. They are a file of their own, because they are larger than the server.
# $1 = the server's symbols, $2 = its processor, $3 = the folder of the release
add_symbols() { gzip -n <"$1" >"$3/kvstore-$KVSTORE_VERSION-linux-$2.dbg.gz"; }

# $1 = the folder with the programs, $2 = a folder to write into, $3 = its name when it is complete, the rest = kinds of files
make_files() {
  local programs=$1 folder=$2 result=$3 kind; shift 3
  for kind in "$@"; do
    say "running deploy/package/make-$kind.sh"
    "deploy/package/make-$kind.sh" "$programs" "$KVSTORE_VERSION" "$folder" >/dev/null
  done
  (cd "$folder" && sha256sum -- * >SHA256SUMS)
  rm -rf "$result"
  mv "$folder" "$result"
  du --si --apparent-size "$result"/*
}
