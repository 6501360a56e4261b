#!/usr/bin/env bash
# run.sh PACKAGES VERSION SERVER DOTNET: builds Program.cs for that version of .NET in a new folder with the packages, and runs it against a member with mutual TLS.
# The program is self-contained, so its runtime comes from NuGet. `./build.sh test-lts` calls this.
set -euo pipefail
packages=$(readlink -f "$1") version=$2 server=$3 dotnet=$4 here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d) member=
trap '[ -z "$member" ] || { kill -9 "$member"; wait "$member" || true; } 2>/dev/null; rm -rf "$work"' EXIT

mkdir "$work/app"
cp "$here/Program.cs" "$work/app"
cat >"$work/app/app.csproj" <<XML
<Project Sdk="Microsoft.NET.Sdk.Web">
  <PropertyGroup>
    <TargetFramework>net$dotnet</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>enable</Nullable>
    <InvariantGlobalization>true</InvariantGlobalization>
    <TreatWarningsAsErrors>true</TreatWarningsAsErrors>
    <NuGetAudit>false</NuGetAudit>
    <RestoreAdditionalProjectSources>$packages</RestoreAdditionalProjectSources>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="KvStore.Client.DataProtection" Version="$version" />
  </ItemGroup>
</Project>
XML
# NuGet would prefer its copies of an earlier run with this version. The other packages are kept, because they are large.
export NUGET_PACKAGES=$packages/../lts-nuget
rm -rf "$NUGET_PACKAGES"/kvstore.*
dotnet build "$work/app" --use-current-runtime --self-contained -o "$work/out" -nologo -v quiet

for words in ca 'client client' 'member m1 127.0.0.1'; do
  # shellcheck disable=SC2086 # the words are arguments
  "$here/../../deploy/certs/make-certs.sh" "$work/certs" $words >/dev/null
done
until port=$((20000 + RANDOM % 10000)) && ! (: <"/dev/tcp/127.0.0.1/$port" || : <"/dev/tcp/127.0.0.1/$((port + 1))") 2>/dev/null; do :; done
url=https://127.0.0.1:$port peer=http://127.0.0.1:$((port + 1))
# The caller's own endpoints and proxies must not lead the programs to another host.
plainly=(env -i "PATH=$PATH" "HOME=$work" ${DOTNET_ROOT:+"DOTNET_ROOT=$DOTNET_ROOT"})
"${plainly[@]}" "$server" --data-dir "$work/data" --listen-client-urls "$url" --advertise-client-urls "$url" --listen-peer-urls "$peer" \
  --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer" \
  --cert-file "$work/certs/m1.crt" --key-file "$work/certs/m1.key" --trusted-ca-file "$work/certs/ca.crt" >"$work/log" 2>&1 &
member=$!

timeout 300 "${plainly[@]}" "$work/out/app" "$url" "$work/certs" "$member" "$dotnet" || { cat "$work/log" >&2; exit 1; }
