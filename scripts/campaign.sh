#!/usr/bin/env bash
# Runs long fault-injection campaigns on real clusters and in the simulator. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
artifacts=$repo/artifacts/campaign
program=$repo/tests/PaxosStore.Tools/bin/Release/net10.0/PaxosStore.Tools.dll
simulator=$repo/tests/PaxosStore.Simulator/bin/Release/net10.0/PaxosStore.Simulator.dll

usage() {
  cat <<TEXT
Searches for violations, prints a summary, and appends the results to campaigns.jsonl.
Write durations as 90s, 30m or 1h.

  scripts/campaign.sh blackbox 1h                 run real processes under faults for the given duration
  scripts/campaign.sh blackbox --runs N           do N runs
  scripts/campaign.sh blackbox --seed N [--runs M]   run M seeds, starting at N
  scripts/campaign.sh blackbox --plan FILE        run a saved plan, such as that of a failed run
  scripts/campaign.sh sim 1h [--jobs J]           run the simulator on seeds not yet in campaigns.jsonl
  scripts/campaign.sh nightly [8h]                sim and blackbox for half the time each, then the report
  scripts/campaign.sh broken [NAME] [--runs N]    run servers with injected bugs until each bug is detected
  scripts/campaign.sh judge DIRECTORY             check the saved history of a run again
  scripts/campaign.sh plan --seed N               print the plan of a seed
  scripts/campaign.sh report                      write the figures into docs/correctness.md

Options of blackbox and broken:
  --keep           keep the files of runs that passed

A failed run saves its plan, history, logs, data and timeline.html in artifacts/campaign/failures. A run takes 20 to 40
s. "sim" spends half of its time on the whole store (--whole).

If permitted, black-box nodes run in separate network and mount namespaces, which packet loss and full-disk faults
require. The script lists and skips faults that this machine does not support (see scripts/install-test-tools.sh). It
tests the published server, unless PAXOSTEST_SERVER is set.

Exit status: 0 no violation; 1 a violation or no valid run; 2 usage error.
TEXT
}

seconds() {
  case "$1" in
    *[!0-9]*[smh] | [smh]) ;;
    *s) echo "${1%s}"; return ;;
    *m) echo $((${1%m} * 60)); return ;;
    *h) echo $((${1%h} * 3600)); return ;;
  esac
  echo "campaign.sh: \"$1\" is not a duration; use 90s, 30m or 1h" >&2
  exit 2
}

build() { dotnet build -c Release "$repo/tests/$1" --nologo -v q -nodeReuse:false </dev/null; }

publish() {
  PAXOSTEST_SERVER=$("$repo/scripts/publish.sh" "$@")
  export PAXOSTEST_SERVER
}

# The namespaces isolate network and mount changes, and ensure that all nodes stop when the run exits.
isolated() {
  local inside=(unshare --net --mount --pid --fork --kill-child --mount-proc)
  if [ -z "${PAXOSTEST_OWN_NAMESPACES:-}" ] && "${inside[@]}" sh -c 'ip link set lo up' 2>/dev/null; then
    PAXOSTEST_OWN_NAMESPACES=1 exec "${inside[@]}" sh -c 'ip link set lo up && exec "$@"' sh "$@"
  fi
  exec "$@"
}

blackbox() {
  build PaxosStore.Tools
  publish
  (isolated dotnet "$program" campaign blackbox "$@")
}

# Runs chunks of seeds until the deadline. Records each chunk immediately, so that no campaign repeats its seeds.
simulate() {
  local kind=$1 chunk=$2 time=$3 jobs=$4 from begin=$SECONDS begun bad done=0 failed=0
  shift 4
  from=$(dotnet "$program" campaign next-seed "$kind")
  while [ $((SECONDS - begin)) -lt "$time" ] && [ $failed -eq 0 ]; do
    begun=$SECONDS
    # A larger young generation: all objects of a run die together at its end.
    DOTNET_GCgen0size=0x10000000 dotnet "$simulator" "$@" --seeds "$chunk" --from "$from" --jobs "$jobs" > "$artifacts/sim-$kind.log" || failed=1
    # A chunk ends at its first failing seed.
    bad=$(sed -n 's/^FAILED seed \([0-9]*\):.*/\1/p' "$artifacts/sim-$kind.log" | head -1)
    [ -z "$bad" ] || chunk=$((bad - from + 1))
    dotnet "$program" campaign note-sim "$kind" --from "$from" --seeds "$chunk" --seconds $((SECONDS - begun)) --violations "$failed"
    from=$((from + chunk)) done=$((done + chunk))
    echo "simulator, $kind: $done seeds, $((SECONDS - begin)) s, $([ $failed -eq 0 ] && echo "no violation" || echo "FAILED")"
  done
  [ $failed -eq 0 ] || { cat "$artifacts/sim-$kind.log"; return 1; }
}

sim() {
  local time jobs=1 failed=0
  time=$(seconds "${1:?campaign.sh: sim needs a time, such as 1h}")
  [ "${2:-}" != --jobs ] || jobs=$3
  build PaxosStore.Tools
  build PaxosStore.Simulator
  mkdir -p "$artifacts"
  if dotnet "$simulator" --help | grep -q -- '--whole'; then
    # Large chunks, because each starts a process whose first seconds are spent on JIT compilation.
    simulate whole-stack 10000 $((time / 2)) "$jobs" --whole || failed=1
    time=$((time / 2))
  fi
  simulate protocol 200000 "$time" "$jobs" || failed=1
  return $failed
}

nightly() {
  local half failed=0
  half=$(($(seconds "${1:-8h}") / 2))s
  sim "$half" || failed=1
  blackbox "$half" || failed=1
  dotnet "$program" campaign report
  return $failed
}

main() {
  local command=${1:---help}
  [ $# -eq 0 ] || shift
  case "$command" in
    blackbox | sim | nightly) "$command" "$@" ;;
    broken) build PaxosStore.Tools; publish --managed; (isolated dotnet "$program" campaign broken "$@") ;;
    judge | plan | report) build PaxosStore.Tools; dotnet "$program" campaign "$command" "$@" ;;
    -h | --help | help) usage ;;
    *) usage >&2; echo "campaign.sh: unknown command \"$command\"" >&2; exit 2 ;;
  esac
}

# Everything runs in one process group, which ends with the script. Results recorded so far are kept.
set -m
main "$@" </dev/null &
group=$!
set +m
trap 'kill -KILL -- "-$group" 2>/dev/null; exit 143' TERM
trap 'kill -KILL -- "-$group" 2>/dev/null; exit 130' INT HUP
wait "$group"
