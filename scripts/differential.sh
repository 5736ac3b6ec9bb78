#!/usr/bin/env bash
# Compares PaxosStore with a real etcd on seeded random requests. See --help.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

exec dotnet run -c Release --project tests/PaxosStore.Tools -v q -- differential "$@"
