#!/usr/bin/env bash
# Installs the packages in artifacts/release into new console projects outside the repository, and runs the first
# example of each guide. The client's examples run on PaxosStore and on etcd, which must be on the PATH.
#   tests/System/check-packages.sh [first of five free ports, default 23790]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
port=${1:-23790}
command -v etcd >/dev/null || { echo "Install etcd first (Debian: apt-get install etcd-server)." >&2; exit 1; }
[ -d "$root/artifacts/release/packages" ] || { echo "Run 'dotnet cake --target=Pack' first." >&2; exit 1; }

work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
url() { echo "http://127.0.0.1:$((port + $1))"; }

# pinned <package>: the version that the repository builds with.
pinned() { sed -n "s|.*\"$1\" Version=\"\(.*\)\".*|\1|p" "$root/Directory.Packages.props"; }

# example <guide>: its first C# block. The guide of the extensions is a section of the client's page.
example() {
  case $1 in
    extensions) sed -n '/^## PaxosStore.Extensions$/,$p' "$root/docs/use/dotnet/client.md" ;;
    *) cat "$root/docs/use/dotnet/$1.md" ;;
  esac | awk '/^```/ { inside = /^```csharp/ && !seen++; next } inside'
}

# create <guide> <package>...
create() {
  local guide=$1 package version
  shift
  dotnet new console --output "$guide" --no-restore >/dev/null
  example "$guide" | sed 's|"http://localhost:2379"|args[0]|' >"$guide/Program.cs"
  for package; do
    case $package in
      PaxosStore.*) version=(--prerelease) ;;
      *) version=(--version "$(pinned "$package")") ;;
    esac
    dotnet add "$guide" package "$package" "${version[@]}" >add.log || { cat add.log; exit 1; }
  done
  dotnet build "$guide" --output "$guide/out" --nologo --verbosity quiet -clp:ErrorsOnly
}

# run <guide> <store> <argument>: the output must equal the example's "prints:" comments.
run() {
  echo "== $1 on $2"
  Logging__LogLevel__Default=Error dotnet "$1/out/$1.dll" "$3" | tee output.txt
  sed -n 's|.*// prints: ||p' "$1/Program.cs" | diff - output.txt
}

cp -r "$root/artifacts/release/packages" "$work/feed"
dotnet build "$root/src/PaxosStore.Server" --configuration Release --nologo --verbosity quiet
cd "$work"

dotnet "$root/src/PaxosStore.Server/bin/Release/net10.0/PaxosStore.Server.dll" --listen-client-urls "$(url 0)" \
  --listen-peer-urls "$(url 1)" --data-dir server --log-level error &
# Beside etcd's default directory, the embedded member would take etcd for its predecessor, and bootstrap nothing.
etcd --listen-client-urls "$(url 2)" --advertise-client-urls "$(url 2)" --listen-peer-urls "$(url 3)" \
  --data-dir peer --logger zap --log-level error &

# A separate package cache keeps an earlier build of the same version from being used.
export NUGET_PACKAGES=$work/cache
echo '<configuration><packageSources><add key="paxosstore" value="feed" /></packageSources></configuration>' \
  >nuget.config
create client PaxosStore.Client
create extensions PaxosStore.Extensions Microsoft.Extensions.Hosting
create embedded PaxosStore.Embedded

# Each restored package is a line "path": "name/version". Only our own packages may be prereleases.
restored=$(sed -n 's|^ *"path": "\(.*\)",*$|\1|p' embedded/obj/project.assets.json)
grep -q '^akka/' <<<"$restored" || { echo "Found no packages in project.assets.json." >&2; exit 1; }
if grep -E 'consul|zookeeper|yarp|arsoft|dns|aws' <<<"$restored" ||
  grep -v '^paxosstore\.' <<<"$restored" | grep '/.*-'; then
  echo "PaxosStore.Embedded must not bring the packages above into an application." >&2
  exit 1
fi

# An application with both packages must be able to name the types of dotnet-etcd.
cp -r embedded beside
echo 'class Etcd { public Etcdserverpb.RangeRequest Request = new(); }' >beside/Etcd.cs
dotnet add beside package dotnet-etcd >add.log || { cat add.log; exit 1; }
dotnet build beside --nologo --verbosity quiet -clp:ErrorsOnly

for guide in client extensions; do
  run $guide PaxosStore "$(url 0)"
  run $guide etcd "$(url 2)"
done
run embedded "its own member" "PaxosStore:ListenPeerUrl=$(url 4)"

# The scenario of the test kit's guide must pass, and must find the split brain when the mailer does not stop.
create testkit PaxosStore.TestKit Akka.Cluster.Hosting xunit xunit.runner.visualstudio Microsoft.NET.Test.Sdk
dotnet test testkit --nologo
sed -i '/override void PostStop/d' testkit/Program.cs
if dotnet test testkit --nologo >output.txt || ! grep 'it is not true that one node sends mail' output.txt; then
  cat output.txt
  echo "The scenario of testkit.md did not find the split brain." >&2
  exit 1
fi

echo "All examples printed what their guides say."
