# Builds the programs, and starts a scenario in the sandbox. The caller sets "repo".

die() {
  echo "$(basename "$0"): $*" >&2
  exit 1
}

# Exports PAXOSTEST_SERVER and PAXOSTEST_CTL, and sets "commit", with a plus if the sources differ from it.
prepare() {
  local tool
  [ "$(id -u)" = 0 ] || die "creating namespaces needs root; run this script with sudo"
  for tool in dotnet git ip ss unshare nsenter setpriv curl jq "$@"; do
    command -v "$tool" >/dev/null || die "$tool is not in the PATH; install it"
  done

  commit=$(git -C "$repo" rev-parse --short HEAD)
  [ -z "$(git -C "$repo" status --porcelain --untracked-files=no -- src)" ] || commit+=+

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
}

# install_scenario SCENARIO LOGS
# Empties the directory of the logs, and installs the scenario's programs.
install_scenario() {
  rm -rf "$2"
  mkdir -p "$2"

  # A separate shell keeps "set -e" in force, which bash suspends inside a condition.
  if ! bash -euo pipefail -c 'source "$1"; source "$2"; install_program' install \
    "$repo/tests/System/real-programs/lib/install.sh" "$1" >"$2/install.log" 2>&1; then
    tail -n 3 "$2/install.log"
    echo "FAILED  the installation; see $2/install.log"
    return 1
  fi
}

# launch_scenario SCENARIO LOGS
# The scenario builds a network of its own, inside the sandbox.
launch_scenario() {
  "$repo/scripts/sandbox.sh" unshare --net --mount --pid --mount-proc --kill-child \
    bash "$repo/tests/System/real-programs/lib/run.sh" "$1" "$2" </dev/null
}
