#!/usr/bin/env bash
# Compares PaxosStore with etcd or ZooKeeper on this machine; prints a table of ratios. See --help.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

case " $* " in
  *" --help "*) ;;
  *" zookeeper "*) [ -e /usr/share/java/zookeeper.jar ] ;;
  *) command -v etcd >/dev/null ;;
esac || { echo "bench.sh: the server to compare with is not installed; run scripts/install-test-tools.sh" >&2; exit 1; }
exec dotnet run -c Release --project tests/PaxosStore.Tools -v q -- bench "$@"
