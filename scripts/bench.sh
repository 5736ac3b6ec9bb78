#!/usr/bin/env bash
# Compares PaxosStore with etcd, Consul, ZooKeeper or DotNext on this machine; prints Markdown tables. See --help.
set -euo pipefail
repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# Standard output carries only the report.
build() { dotnet build -c Release "$repo/tests/$1" --nologo -v q -nodeReuse:false </dev/null >&2; }

# This profile is a program of its own, because its processes embed the members. It needs no server.
if [[ " $* " =~ \ --profile[\ =]embedded\  ]]; then
  build PaxosStore.Embedded.Benchmark
  exec dotnet "$repo/tests/PaxosStore.Embedded.Benchmark/bin/Release/net10.0/PaxosStore.Embedded.Benchmark.dll" "$@"
fi

build PaxosStore.Tools
case " $* " in
  *" --help "* | *" -h "*) ;;
  *)
    PAXOSTEST_SERVER=$("$repo/scripts/publish.sh")
    export PAXOSTEST_SERVER
    ;;
esac
case " $* " in
  *" --profile survey "* | *" --profile=survey "*)
    PAXOSTEST_CTL=$("$repo/scripts/publish.sh" --ctl)
    export PAXOSTEST_CTL
    ;;
esac

# This profile creates hosts and drops their packets.
sandbox=()
if [[ " $* " =~ \ --profile[\ =]downing\  ]]; then sandbox=("$repo/scripts/sandbox.sh"); fi
exec "${sandbox[@]}" dotnet "$repo/tests/PaxosStore.Tools/bin/Release/net10.0/PaxosStore.Tools.dll" bench "$@"
