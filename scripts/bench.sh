#!/usr/bin/env bash
# Compares PaxosStore with etcd, Consul or ZooKeeper on this machine; prints Markdown tables. See --help.
set -euo pipefail
repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# Standard output carries only the report.
dotnet build -c Release "$repo/tests/PaxosStore.Tools" --nologo -v q -nodeReuse:false </dev/null >&2
case " $* " in
  *" --help "* | *" -h "*) ;;
  *)
    PAXOSTEST_SERVER=$("$repo/scripts/publish.sh")
    export PAXOSTEST_SERVER
    ;;
esac
exec dotnet "$repo/tests/PaxosStore.Tools/bin/Release/net10.0/PaxosStore.Tools.dll" bench "$@"
