#!/usr/bin/env bash
# Runs the two Akka samples in separate processes through 21 faults, and prints the takeover times. It takes about
# 15 minutes. It needs root, for packet filters in the sandbox.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

dotnet build -c Release tests/PaxosStore.Akka.Tests --nologo --verbosity quiet
PAXOSTEST_PROFILE=full exec scripts/sandbox.sh \
  dotnet test -c Release --no-build tests/PaxosStore.Akka.Tests --filter 'SampleTests.One_cluster_survives' \
  --logger 'console;verbosity=detailed'
