#!/usr/bin/env bash
# Publishes the server to artifacts/publish, compiled ahead of time for this machine, and prints its path.
# If PAXOSSTORE_SERVER_DLL is set, the script builds nothing and prints that path.
set -euo pipefail

if [ -z "${PAXOSSTORE_SERVER_DLL:-}" ]; then
  repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
  runtime=$(dotnet --info | awk '/ RID:/ { print $2; exit }')
  # A distribution's SDK may report a distribution-specific runtime ID, for which no packages exist.
  case "$runtime" in linux-* | osx-* | win-*) ;; *) runtime=linux-${runtime##*-} ;; esac
  dotnet publish -c Release -r "$runtime" --self-contained false "$repo/src/PaxosStore.Server" -o "$repo/artifacts/publish" --nologo -v q -nodeReuse:false </dev/null >&2
  PAXOSSTORE_SERVER_DLL=$repo/artifacts/publish/PaxosStore.Server.dll
fi
echo "$PAXOSSTORE_SERVER_DLL"
