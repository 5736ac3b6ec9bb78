#!/usr/bin/env bash
# Builds the programs and enters the sandbox for the campaigns of tests/PaxosStore.Tools, or starts
# that of tests/System/life. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
program=$repo/tests/PaxosStore.Tools/bin/Release/net10.0/PaxosStore.Tools.dll

build() { dotnet build -c Release "$repo/tests/$1" --nologo -v q -nodeReuse:false </dev/null; }

publish() {
  PAXOSTEST_SERVER=$("$repo/scripts/publish.sh")
  export PAXOSTEST_SERVER
}

# Without root there is no sandbox, and the campaign leaves out the faults that need one.
isolated() {
  [ "$(id -u)" != 0 ] || exec "$repo/scripts/sandbox.sh" "$@"
  exec "$@"
}

main() {
  [ "${1:-}" != life ] || exec "$repo/tests/System/life/life.sh" "${@:2}"
  build PaxosStore.Tools
  [ $# -gt 0 ] || set -- --help
  case " $* " in
    *" --help "* | *" -h "*) ;;
    " sim "*) build PaxosStore.Simulator ;;
    " blackbox "*) publish; isolated dotnet "$program" campaign "$@" ;;
    " akka "* | " formation "* | " broken "*) isolated dotnet "$program" campaign "$@" ;;
    " nightly "*) build PaxosStore.Simulator; publish; isolated dotnet "$program" campaign "$@" ;;
  esac
  exec dotnet "$program" campaign "$@"
}

# Everything runs in one process group, which ends with the script. Results recorded so far are kept.
set -m
main "$@" </dev/null &
group=$!
set +m
trap 'kill -KILL -- "-$group" 2>/dev/null; exit 143' TERM
trap 'kill -KILL -- "-$group" 2>/dev/null; exit 130' INT HUP
wait "$group"
