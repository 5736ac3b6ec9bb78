#!/usr/bin/env bash
# Counts how often kube-apiserver's caches drop their watchers when the leader crashes, beside etcd. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
source "$repo/tests/System/real-programs/lib/launch.sh"

if [[ $# -gt 1 || ! ${1:-20} =~ ^[1-9][0-9]*$ ]]; then
  cat <<TEXT
Counts how often kube-apiserver's caches drop their watchers when the leader crashes, beside etcd.

  tests/System/leader-crashes.sh [crashes]      the default is 20 crashes of each store

A cache drops its watchers when it has lost its own watch and lists its resource again. The exit code is 1 if that
happens more often than on etcd. The script needs what real-programs.sh needs, and reads the same variables. Logs stay
in artifacts/leader-crashes. Twenty crashes take about six minutes.
TEXT
  [[ $1 == -h || $1 == --help ]]
  exit
fi

export CRASHES=${1:-20}
scenario=$repo/tests/System/leader-crashes/kubernetes.sh
prepare etcd
install_scenario "$scenario" "$repo/artifacts/leader-crashes"
launch_scenario "$scenario" "$repo/artifacts/leader-crashes"
