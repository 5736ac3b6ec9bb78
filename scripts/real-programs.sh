#!/usr/bin/env bash
# Runs real programs against three members, kills the member that a client uses, and restores a backup. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
scenarios=$repo/scripts/real-programs

usage() {
  cat <<TEXT
Runs real programs against three members, kills the member that a client uses, and restores a backup.

  scripts/real-programs.sh [program...]      the default is all programs, one after the other

TEXT
  for file in "$scenarios"/*.sh; do
    printf '  %-12s%s\n' "$(basename "$file" .sh)" "$(sed -n '1s/^# //p' "$file")"
  done
  cat <<TEXT

Each member and each client host has a network namespace of its own, and no traffic leaves the run. Consul's clients
connect through the agent. Each step prints "ok" or "FAILED"; the exit code is 1 if a program failed.

The script needs root on Debian 12, micromamba, jq and what scripts/install-test-tools.sh installs. It puts the programs
into artifacts/tools, from conda-forge and Debian. Logs stay in artifacts/real-programs. Each program takes one or two
minutes.

Environment:
  PAXOSTEST_SERVER  run this server instead of building one
  PAXOSTEST_CTL     run this paxosctl instead of building one
TEXT
}

die() {
  echo "real-programs.sh: $*" >&2
  exit 1
}

run_program() {
  local scenario=$scenarios/$1.sh logs=$repo/artifacts/real-programs/$1
  rm -rf "$logs"
  mkdir -p "$logs"

  # A separate shell keeps "set -e" in force, which bash suspends inside a condition.
  if ! bash -euo pipefail -c 'source "$1"; source "$2"; install_program' install \
    "$scenarios/lib/install.sh" "$scenario" >"$logs/install.log" 2>&1; then
    tail -n 3 "$logs/install.log"
    echo "FAILED  the installation; see $logs/install.log"
    return 1
  fi

  # When the first process of these namespaces ends, the kernel removes all their processes, links and mounts.
  setpriv --pdeathsig KILL unshare --net --mount --ipc --pid --mount-proc --kill-child \
    bash "$scenarios/lib/run.sh" "$scenario" "$logs" </dev/null
}

programs=()
for argument in "$@"; do
  case "$argument" in
    -h | --help | help)
      usage
      exit 0
      ;;
    *)
      [[ $argument != */* && -f $scenarios/$argument.sh ]] || die "unknown program '$argument'; --help lists them"
      programs+=("$argument")
      ;;
  esac
done
[ $# -gt 0 ] || mapfile -t programs < <(basename -s .sh "$scenarios"/*.sh)

[ "$(id -u)" = 0 ] || die "creating namespaces needs root; run this script with sudo"
for tool in dotnet ip ss unshare nsenter setpriv curl jq; do
  command -v "$tool" >/dev/null || die "$tool is not in the PATH; install it"
done

PAXOSTEST_SERVER=$("$repo/scripts/publish.sh") || die "the build failed"
[ -f "$PAXOSTEST_SERVER" ] || die "there is no server at $PAXOSTEST_SERVER; check PAXOSTEST_SERVER"
PAXOSTEST_SERVER=$(realpath "$PAXOSTEST_SERVER")
if [ -z "${PAXOSTEST_CTL:-}" ]; then
  dotnet build "$repo/src/PaxosStore.Cli" -c Release -o "$repo/artifacts/tools/paxosctl" --nologo -v q \
    -nodeReuse:false </dev/null >&2 || die "the build of paxosctl failed"
  PAXOSTEST_CTL=$repo/artifacts/tools/paxosctl/paxosctl.dll
fi
[ -f "$PAXOSTEST_CTL" ] || die "there is no paxosctl at $PAXOSTEST_CTL; check PAXOSTEST_CTL"
PAXOSTEST_CTL=$(realpath "$PAXOSTEST_CTL")
export PAXOSTEST_SERVER PAXOSTEST_CTL

trap 'exit 130' INT
failed=()
for program in "${programs[@]}"; do
  echo "== $program"
  run_program "$program" || failed+=("$program")
done

[ ${#failed[@]} -eq 0 ] || die "FAILED: ${failed[*]}"
echo "real-programs.sh: all passed in $SECONDS s: ${programs[*]}"
