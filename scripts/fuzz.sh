#!/usr/bin/env bash
# Fuzzes a node with malformed requests. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
tests=$repo/tests/PaxosStore.Cluster.Tests
figures=$repo/artifacts/cluster-tests/figures.txt

usage() {
  cat <<TEXT
Sends randomly corrupted requests to a real server process, one API at a time, while a well-behaved client runs.

  scripts/fuzz.sh [grpc|protobuf|json|url|tls|consul|zookeeper|dns|all] [SECONDS]      (default: all, 600 seconds per API)

  grpc       HTTP/2 frames that are lost, repeated, swapped, altered or sent in floods
  protobuf   every method, with messages ranging from valid to random bytes
  json       every path of the JSON gateway, with bodies ranging from valid to random bytes
  url        HTTP/1.1 with unusual methods, paths, queries and headers
  tls        handshakes that are truncated, altered or fail late, on client and peer ports
  consul     Consul's HTTP API, with valid requests, extreme values and damaged bytes
  zookeeper  the same for ZooKeeper's protocol; a connection counts as one request
  dns        queries over UDP and TCP, against a catalog with extreme values

A run has three equal phases: authentication off, on without credentials, and on as root. Then the node writes a
snapshot, which must have the digest of the replayed log. The node restarts from it, and must have the same hash of its
keys' history.

For each API, the script prints the seed, the number of requests, the slowest response, the well-behaved client's
slowest call and the node's memory. It fails if the node crashes, logs an error, uses more than 600 MB or does not
release memory, or if a call takes longer than PAXOSSTORE_FUZZ_WAIT_MS (1000).
PAXOSSTORE_FUZZ_SEED sets the seed. PAXOSSTORE_SERVER_DLL overrides the server.
TEXT
}

APIs=(grpc protobuf json url tls consul zookeeper dns)
case "${1:-all}" in
  grpc | protobuf | json | url | tls | consul | zookeeper | dns) APIs=("$1") ;;
  all) ;;
  -h | --help | help) usage; exit 0 ;;
  *) usage >&2; echo "fuzz.sh: unknown API \"$1\"" >&2; exit 1 ;;
esac
seconds=${2:-600}
case "$seconds" in *[!0-9]* | '' | 0) echo "fuzz.sh: SECONDS must be a positive integer" >&2; exit 1 ;; esac

export PAXOSSTORE_FUZZ_SECONDS=$seconds PAXOSSTORE_FUZZ_WAIT_MS=${PAXOSSTORE_FUZZ_WAIT_MS:-1000} PAXOSSTORE_FUZZ_SEED=${PAXOSSTORE_FUZZ_SEED:-$RANDOM}
dotnet build -c Release "$tests" --nologo -v q -nodeReuse:false </dev/null
failed=()
for API in "${APIs[@]}"; do
  echo "== $API: $seconds s, seed $PAXOSSTORE_FUZZ_SEED"
  dotnet test -c Release "$tests" --no-build --nologo --logger "console;verbosity=minimal" --filter "FullyQualifiedName~FuzzTests&DisplayName~$API" </dev/null || failed+=("$API")
  grep -F ": fuzz $API: seed $PAXOSSTORE_FUZZ_SEED, $seconds s" "$figures" | tail -n 4 || failed+=("$API")
done
[ ${#failed[@]} -eq 0 ] || { echo "fuzz.sh: failed: ${failed[*]} (repeat with PAXOSSTORE_FUZZ_SEED=$PAXOSSTORE_FUZZ_SEED)" >&2; exit 1; }
echo "fuzz.sh: all passed: ${APIs[*]}"
