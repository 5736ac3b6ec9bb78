#!/usr/bin/env bash
# Builds a managed server that supports one more feature level, from a patched copy of the sources, and prints its path.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT

cd "$repo"
git ls-files src '*.props' global.json LICENSE scripts/publish.sh | tar -c -T - | tar -x -C "$copy"
levels=src/PaxosStore.Kv/Machine/FeatureLevel.cs
sed -i -E 's/(const int Latest = [^;]+);/\1 + 1;/' "$copy/$levels"
if cmp --quiet $levels "$copy/$levels"; then
  echo "build-next.sh: $levels has no constant Latest; adapt this script" >&2
  exit 1
fi

server=$(PAXOSTEST_SERVER='' RunAnalyzers=false "$copy/scripts/publish.sh" --managed)
mkdir -p artifacts
rm -rf artifacts/next-level
mv "$(dirname "$server")" artifacts/next-level
echo "$repo/artifacts/next-level/$(basename "$server")"
