#!/usr/bin/env bash
# Measures how many watchers, leases and connections one node serves, and the effect of read replicas. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
tests=$repo/tests/PaxosStore.Cluster.Tests
figures=$repo/artifacts/cluster-tests/figures.txt

usage() {
  cat <<TEXT
Starts a new node for each load, and prints a table with the figures and the node's resident memory before and after.

  scripts/scale.sh [PERCENT]       (default 100)

The loads at 100 percent: 100,000 watchers on different keys; 10,000 watchers on one key; 100,000 leases kept alive;
10,000 connections; 100 MB of events for a watcher that does not read.

A second table shows the CPU per write of three voters with 10,000 watchers, on the voters and on two read replicas,
and the writes' errors while both replicas are killed. PAXOSSTORE_SCALE_KEYS (1 to 100, default 100) sets the number
of keys that these watchers share.

The clients run on the same machine. 10,000 connections need ulimit -Hn 11000. PAXOSSTORE_SERVER_DLL names another
server.
TEXT
}

percent=${1:-100}
case "$percent" in
  -h | --help | help) usage; exit 0 ;;
  *[!0-9]* | '' | 0) usage >&2; echo "scale.sh: PERCENT must be a positive integer" >&2; exit 1 ;;
esac
files=$(ulimit -Hn)
if [ "$files" != unlimited ] && [ "$files" -le $((percent * 100 + 1000)) ]; then
  echo "scale.sh: $((percent * 100)) connections need $((percent * 100 + 1001)) open files, but the limit is $files; raise it (ulimit -Hn $((percent * 100 + 1001)), as root)" >&2
  exit 1
fi

export PAXOSSTORE_SCALE_PERCENT=$percent
dotnet build -c Release "$tests" --nologo -v q -nodeReuse:false </dev/null
before=$([ -f "$figures" ] && wc -l <"$figures" || echo 0)
result=0
dotnet test -c Release "$tests" --no-build --nologo -v q --filter "FullyQualifiedName~ScaleTests" </dev/null || result=1
echo
echo "| one node, $percent % | figures | RSS before | RSS |"
echo "|---|---|---|---|"
tail -n +$((before + 1)) "$figures" | sed -n 's/^[a-z]*: scale //p'
echo
echo "| three voters, $percent % | leader's CPU per write | all voters' | both replicas' | failed writes | longest gap |"
echo "|---|---|---|---|---|---|"
tail -n +$((before + 1)) "$figures" | sed -n 's/^[a-z]*: replicas //p'
[ $result -eq 0 ] || { echo "scale.sh: failed" >&2; exit 1; }
