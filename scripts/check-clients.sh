#!/usr/bin/env bash
# Compares what real client libraries see of one member's trouble, on PaxosStore and on etcd, ZooKeeper and Consul.
# Prints Markdown tables. Needs root. See --help.
set -euo pipefail
repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# Standard output carries only the report.
dotnet build -c Release "$repo/tests/PaxosStore.Tools" --nologo -v q -nodeReuse:false </dev/null >&2
program=(dotnet "$repo/tests/PaxosStore.Tools/bin/Release/net10.0/PaxosStore.Tools.dll" clients "$@")
[[ " $* " != *" --help "* && " $* " != *" -h "* ]] || exec "${program[@]}"
PAXOSTEST_SERVER=$("$repo/scripts/publish.sh")
export PAXOSTEST_SERVER
exec "$repo/scripts/sandbox.sh" "${program[@]}"
