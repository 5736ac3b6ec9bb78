# Steps and their assertions. Bash suspends "set -e" inside a step, so a step must join its commands with &&.

fail() {
  echo "FAILED  $1; the logs are in $logs"
  exit 1
}

# check DESCRIPTION COMMAND...
# Ends the scenario if the command fails, because later steps build on it.
check() {
  local description=$1 started=$SECONDS
  shift
  echo "== $(date +%T) $description" >>"$logs/steps.log"
  if "$@" >>"$logs/steps.log" 2>&1; then
    echo "ok      $description ($((SECONDS - started)) s)"
  else
    tail -n 8 "$logs/steps.log" | cut -c -300 | note
    fail "$description"
  fi
}

# Prints its input between the steps.
note() {
  sed 's/^/        /'
}

# Prints the versions of the programs, and keeps them for the record of the run.
note_versions() {
  tee -a "$logs/versions" | note
}

# eventually COMMAND...
eventually() {
  local deadline=$((SECONDS + 120))
  until "$@"; do
    [ $SECONDS -lt $deadline ] || return 1
    sleep 1
  done
}

# throughout SECONDS COMMAND...
throughout() {
  local deadline=$((SECONDS + $1))
  shift
  while "$@"; do
    [ $SECONDS -lt $deadline ] || return 0
    sleep 1
  done
  return 1
}

# prints EXPECTED COMMAND...
prints() {
  local expected=$1 actual
  shift
  actual=$("$@") || return 1
  if [ "$actual" != "$expected" ]; then
    echo "$*: expected '$expected', got '$actual'"
    return 1
  fi
}

# lacks PATTERN FILE...
# Unlike "! grep", fails if a file is missing.
lacks() {
  local status=0
  grep -E "$@" || status=$?
  [ $status = 1 ]
}
