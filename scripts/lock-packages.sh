#!/usr/bin/env bash
# Records the version and the hash of each NuGet package in the two programs. Run it after a change of their packages.
#   scripts/lock-packages.sh [--locked-mode]     (with the option, it fails if a package differs from the record)
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The last three properties leave out what changes with each SDK or release: the SDK's own packages, and our version.
for program in Server Cli; do
  dotnet restore src/PaxosStore.$program --artifacts-path "$work" --verbosity quiet "$@" -p:LockPackages=true \
    -p:IsAotCompatible=false -p:RequiresAspNetWebAssets=false -p:Version=0.0.0
done
