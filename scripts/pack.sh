#!/usr/bin/env bash
# Builds the NuGet packages into a local feed.
#   scripts/pack.sh [directory, default artifacts/packages]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
feed=${1:-$root/artifacts/packages}

dotnet pack "$root/PaxosStore.sln" --configuration Release --output "$feed" --nologo --verbosity quiet
ls "$feed"/*.nupkg
