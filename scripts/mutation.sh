#!/usr/bin/env bash
# Runs mutation tests on the protocol and the state machine. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

usage() {
  cat <<TEXT
Mutates the protocol or the state machine with dotnet-stryker, and prints the share of mutants that unit tests detect.

  scripts/mutation.sh consensus [GLOB]    src/PaxosStore.Consensus with PaxosStore.Consensus.Tests
  scripts/mutation.sh kv [GLOB]           src/PaxosStore.Kv with PaxosStore.Kv.Tests
  scripts/mutation.sh all                 both

GLOB selects files, as in: scripts/mutation.sh consensus '**/Acceptor.cs'. The report goes to
artifacts/mutation/<which>/reports, as HTML and JSON.
tests/PaxosStore.<which>.Tests/stryker-config.json selects the mutations. Strings and ToString are excluded, so that
tests need not pin wording. The simulator detects more mutants, but is too slow to run for each. On two cores at the
lowest priority, the protocol takes about an hour and the state machine several hours.
TEXT
}

case "${1:-}" in
  consensus) projects=(Consensus) ;;
  kv) projects=(Kv) ;;
  all) projects=(Consensus Kv) ;;
  -h | --help | help) usage; exit 0 ;;
  *) usage >&2; echo "mutation.sh: specify consensus, kv or all" >&2; exit 1 ;;
esac
only=()
[ -z "${2:-}" ] || only=(--mutate "$2")

cd "$repo"
dotnet tool restore
for project in "${projects[@]}"; do
  # Stryker changes the build in place, so it works on a copy.
  copy=$(mktemp -d)
  trap 'rm -rf "$copy"' EXIT
  git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents -t "$copy" 2>/dev/null || true
  echo "== $project"
  (cd "$copy/tests/PaxosStore.$project.Tests" && dotnet tool restore >/dev/null \
    && PAXOSTEST_PROFILE=ci nice -n 19 dotnet stryker -f stryker-config.json -O "$repo/artifacts/mutation/${project,,}" "${only[@]}" </dev/null)
  rm -rf "$copy"
done
