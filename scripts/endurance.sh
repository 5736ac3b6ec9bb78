#!/usr/bin/env bash
# Runs the long tests with real processes, which take minutes to hours. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
tests=$repo/tests/PaxosStore.Cluster.Tests

usage() {
  cat <<TEXT
Runs the scenarios of tests/PaxosStore.Cluster.Tests at full size, and appends figures to
artifacts/cluster-tests/figures.txt.

  scripts/endurance.sh log        5 million puts over 10,000 keys: disk, memory and restart time stay bounded
  scripts/endurance.sh state      1 million keys of 256 bytes: snapshots under load, a replaced member, a restart
  scripts/endurance.sh members    members join and leave under load; writes wait at most three election timeouts
  scripts/endurance.sh rolling    ten rolling restarts under load
  scripts/endurance.sh kills      kill -9 at each of the first 300 calls that write or flush;
                                  then repeated kills of the leader and of all nodes
  scripts/endurance.sh checks     etcdctl check perf (small and medium load) and check datascale on three nodes;
                                  the largest load is compared with a real etcd
  scripts/endurance.sh all        all of these, one after the other

Environment variables set the sizes: PAXOSSTORE_BOUNDED_PUTS, PAXOSSTORE_BIG_KEYS, PAXOSSTORE_BIG_SECONDS,
PAXOSSTORE_BIG_SNAPSHOT_COUNT, PAXOSSTORE_READY_MS, PAXOSSTORE_SILENCE_MS, PAXOSSTORE_ROLLING_ROUNDS,
PAXOSSTORE_KILL_SWEEP, PAXOSSTORE_KILLS, PAXOSSTORE_CLUSTER_KILLS, PAXOSSTORE_ZOOKEEPER_KILLS.
The script tests the published server, compiled ahead of time; PAXOSSTORE_SERVER_DLL overrides it.
It needs about 2 GB of memory and 5 GB of disk below TMPDIR (${TMPDIR:-/tmp}).
TEXT
}

run() {
  echo "== $1"
  dotnet test -c Release "$tests" --no-build --nologo --logger "console;verbosity=normal" --filter "$2"
}

log() {
  export PAXOSSTORE_BOUNDED_PUTS=${PAXOSSTORE_BOUNDED_PUTS:-5000000}
  PAXOSSTORE_READY_MS=${PAXOSSTORE_READY_MS:-5000} run "$PAXOSSTORE_BOUNDED_PUTS puts" "FullyQualifiedName~BoundedLogTests"
}

state() {
  export PAXOSSTORE_BIG_KEYS=${PAXOSSTORE_BIG_KEYS:-1000000} PAXOSSTORE_BIG_SECONDS=${PAXOSSTORE_BIG_SECONDS:-60}
  export PAXOSSTORE_BIG_SNAPSHOT_COUNT=${PAXOSSTORE_BIG_SNAPSHOT_COUNT:-2000}
  PAXOSSTORE_READY_MS=${PAXOSSTORE_READY_MS:-20000} run "$PAXOSSTORE_BIG_KEYS keys" "FullyQualifiedName~BigStateTests"
}

members() {
  export PAXOSSTORE_SILENCE_MS=${PAXOSSTORE_SILENCE_MS:-1800}
  run "members join and leave, at most $PAXOSSTORE_SILENCE_MS ms without a write" "FullyQualifiedName~MembershipTests"
}

rolling() {
  export PAXOSSTORE_ROLLING_ROUNDS=${PAXOSSTORE_ROLLING_ROUNDS:-10}
  run "$PAXOSSTORE_ROLLING_ROUNDS rolling restarts" "FullyQualifiedName~RollingRestartTests"
}

kills() {
  export PAXOSSTORE_KILL_SWEEP=${PAXOSSTORE_KILL_SWEEP:-300} PAXOSSTORE_KILLS=${PAXOSSTORE_KILLS:-100} PAXOSSTORE_CLUSTER_KILLS=${PAXOSSTORE_CLUSTER_KILLS:-30}
  export PAXOSSTORE_ZOOKEEPER_KILLS=${PAXOSSTORE_ZOOKEEPER_KILLS:-10}
  run "kills" "FullyQualifiedName~KillSweepTests|FullyQualifiedName~LeaderKillTests|FullyQualifiedName~ZooKeeperTests.Pipelined"
}

checks() {
  PAXOSSTORE_ETCDCTL_CHECKS=1 run "etcdctl's checks" "FullyQualifiedName~EtcdctlTests.Checks"
}

command=${1:---help}
case "$command" in
  log | state | members | rolling | kills | checks) parts=("$command") ;;
  all) parts=(log state members rolling kills checks) ;;
  -h | --help | help) usage; exit 0 ;;
  *) usage >&2; echo "endurance.sh: unknown command \"$command\"" >&2; exit 1 ;;
esac

dotnet build -c Release "$tests" --nologo -v q -nodeReuse:false </dev/null
PAXOSSTORE_SERVER_DLL=$("$repo/scripts/publish.sh")
export PAXOSSTORE_SERVER_DLL
failed=()
for part in "${parts[@]}"; do "$part" || failed+=("$part"); done
[ ${#failed[@]} -eq 0 ] || { echo "endurance.sh: failed: ${failed[*]}" >&2; exit 1; }
echo "endurance.sh: all passed: ${parts[*]}"
