#!/usr/bin/env bash
# Runs the two Akka samples in separate processes through 21 faults, and prints the takeover times. It takes about
# 15 minutes. It needs root, for a network namespace with packet filters.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

dotnet build -c Release tests/PaxosStore.Akka.Tests --nologo --verbosity quiet
export PAXOSTEST_OWN_NAMESPACES=1 PAXOSTEST_PROFILE=full
exec unshare --net --mount --pid --fork --kill-child --mount-proc sh -c 'ip link set lo up && exec "$@"' sh \
  dotnet test -c Release --no-build tests/PaxosStore.Akka.Tests --filter 'SampleTests.One_cluster_survives' \
  --logger 'console;verbosity=detailed'
