#!/usr/bin/env bash
# A PaxosStore cluster of real processes on this machine. See --help.
# It must also run on macOS, which has bash 3.2 and neither /proc nor setsid.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
dir=${PAXOSSTORE_DIR:-$repo/.data/cluster}
max_nodes=5
log_limit=$((64 * 1024 * 1024))
ready_seconds=${PAXOSSTORE_READY_SECONDS:-60}

# The server would warn about this script's own variables.
export -n PAXOSSTORE_DIR PAXOSSTORE_FLAGS PAXOSSTORE_CONSUL PAXOSSTORE_ZOOKEEPER PAXOSSTORE_READY_SECONDS

usage() {
  cat <<TEXT
Runs a PaxosStore cluster on this machine, for experiments.

  scripts/cluster.sh up [n]      build and start n members (1 to $max_nodes, default 3), and wait until they are ready
  scripts/cluster.sh status      show which members run, on which ports, and whether they serve
  scripts/cluster.sh kill i      kill member i (kill -9)
  scripts/cluster.sh start i     start member i again, on its old data
  scripts/cluster.sh pause i     pause member i (SIGSTOP)
  scripts/cluster.sh resume i    resume member i (SIGCONT)
  scripts/cluster.sh logs i      print the log of member i (add -f to follow)
  scripts/cluster.sh down        stop all members and remove their data

Member i listens for clients on 2379, 22379, 32379, ... and for its peers on 2380, 22380, 32380, ...
With PAXOSSTORE_CONSUL=1 it serves Consul's API on 8500, 28500, 38500, ... and its DNS on 8600, 28600, 38600, ...
With PAXOSSTORE_ZOOKEEPER=1 it serves ZooKeeper's protocol on 2181, 22181, 32181, ...

Environment:
  PAXOSSTORE_DIR            data, logs and process ids   ($dir)
  PAXOSSTORE_FLAGS          more flags for every member, such as "--heartbeat-interval 50"
  PAXOSSTORE_CONSUL         1 enables the Consul API
  PAXOSSTORE_ZOOKEEPER      1 enables the ZooKeeper API
  PAXOSSTORE_SERVER_DLL     run this executable or assembly instead of a Debug build;
                            scripts/publish.sh builds the native one, and prints its path
  PAXOSSTORE_READY_SECONDS  how long "up" and "start" wait   ($ready_seconds)
TEXT
}

die() { echo "cluster.sh: $*" >&2; exit 1; }

# Member 1 has etcd's ports; the others follow in steps of 10000 from 22379.
base() { if [ "$1" = 1 ]; then echo 2370; else echo $((2370 + 10000 * $1)); fi; }
client_port() { echo $(($(base "$1") + 9)); }
peer_port() { echo $(($(base "$1") + 10)); }
consul_port() { if [ "$1" = 1 ]; then echo 8500; else echo $((8500 + 10000 * $1)); fi; }
zookeeper_port() { echo $(($(base "$1") - 2370 + 2181)); }
client_endpoints() { local i; for ((i = 1; i <= $1; i++)); do printf '%s127.0.0.1:%s' "$([ "$i" = 1 ] || echo ,)" "$(client_port "$i")"; done; }

size() { cat "$dir/size" 2>/dev/null || echo 0; }

# Prints the process ID of member i if it is running. Checks the command line, because IDs can be reused.
pid_of() {
  local pid
  pid=$(cat "$dir/n$1.pid" 2>/dev/null) || return 1
  [[ $(ps -ww -o args= -p "$pid") == *"--data-dir $dir/n$1.data"* ]] && echo "$pid"
}

any_runs() { local i; for ((i = 1; i <= $(size); i++)); do pid_of "$i" >/dev/null && return; done; return 1; }

require_node() {
  case "${1:-}" in *[!0-9]* | '') die "specify a member number from 1 to $(size)" ;; esac
  [ "$1" -ge 1 ] && [ "$1" -le "$(size)" ] || die "there is no member $1; the cluster has $(size) member(s)"
}

server() { echo "${PAXOSSTORE_SERVER_DLL:-$(cat "$dir/server" 2>/dev/null)}"; }
is_managed() { [[ $(server) == *.dll ]]; }

build() {
  [ -n "${PAXOSSTORE_SERVER_DLL:-}" ] && return
  mkdir -p "$dir"
  echo "building the server ..."
  # The members run a copy, which other builds leave alone.
  dotnet build "$repo/src/PaxosStore.Server" --output "$repo/artifacts/cluster" </dev/null >"$dir/build.log" 2>&1 ||
    { cat "$dir/build.log" >&2; die "the build failed"; }
  echo "$repo/artifacts/cluster/PaxosStore.Server.dll" >"$dir/server"
}

# /health performs a linearizable read.
serves() { curl -fs --noproxy '*' --max-time 2 "http://127.0.0.1:$(client_port "$1")/health" >/dev/null </dev/null; }

wait_serving() {
  local i=$1 deadline=$((SECONDS + ready_seconds))
  until serves "$i"; do
    pid_of "$i" >/dev/null || { tail -n 20 "$dir/n$i.log" >&2; die "member $i exited before it was ready; see $dir/n$i.log"; }
    [ $SECONDS -lt $deadline ] || { tail -n 20 "$dir/n$i.log" >&2; die "member $i is not ready after $ready_seconds s; see $dir/n$i.log"; }
    sleep 0.1
  done
}

port_taken() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

start_node() {
  local i=$1 n members='' j port ports apis=()
  n=$(size)
  for ((j = 1; j <= n; j++)); do members+="${members:+,}n$j=http://127.0.0.1:$(peer_port "$j")"; done
  ports=("$(client_port "$i")" "$(peer_port "$i")")
  if [ "${PAXOSSTORE_CONSUL:-}" = 1 ]; then
    port=$(consul_port "$i")
    ports+=("$port" $((port + 100)))
    apis+=(--consul-listen-urls "http://127.0.0.1:$port" --consul-dns-port $((port + 100)))
  fi
  if [ "${PAXOSSTORE_ZOOKEEPER:-}" = 1 ]; then
    ports+=("$(zookeeper_port "$i")")
    apis+=(--zookeeper-listen-urls "tcp://127.0.0.1:$(zookeeper_port "$i")")
  fi
  for port in "${ports[@]}"; do
    ! port_taken "$port" || die "port $port is taken, so member $i can't start; stop the process that listens there"
  done
  rotate "$dir/n$i.log"
  # The member must not hold the caller's files open: a pipe that reads this script's output would never end.
  # shellcheck disable=SC2046,SC2086
  "$(command -v setsid || echo nohup)" $(is_managed && echo dotnet) "$(server)" --name "n$i" --data-dir "$dir/n$i.data" \
    --listen-client-urls "http://127.0.0.1:$(client_port "$i")" --advertise-client-urls "http://127.0.0.1:$(client_port "$i")" \
    --listen-peer-urls "http://127.0.0.1:$(peer_port "$i")" --initial-advertise-peer-urls "http://127.0.0.1:$(peer_port "$i")" \
    --initial-cluster "$members" --initial-cluster-token cluster.sh \
    ${apis[@]+"${apis[@]}"} ${PAXOSSTORE_FLAGS:-} >>"$dir/n$i.log" 2>&1 </dev/null 3>&- 4>&- &
  echo $! >"$dir/n$i.pid"
  disown
  for ((j = 0; j < 50; j++)); do pid_of "$i" >/dev/null && break || sleep 0.02; done
}

# Truncates a large log at each start, keeping the end.
rotate() {
  [ -f "$1" ] && [ $(($(wc -c <"$1"))) -gt "$log_limit" ] || return 0
  tail -c $((log_limit / 4)) "$1" >"$1.old" && : >"$1"
}

up() {
  local n=${1:-3} i started=0
  case "$n" in *[!0-9]* | '') die "the member count must be from 1 to $max_nodes" ;; esac
  [ "$n" -ge 1 ] && [ "$n" -le "$max_nodes" ] || die "the member count must be from 1 to $max_nodes"
  [ "$(size)" = 0 ] || [ "$(size)" = "$n" ] || die "a cluster of $(size) exists already; run scripts/cluster.sh down first"
  # A build would replace files that running members use.
  any_runs || build
  [ -f "$(server)" ] || die "there is no server at $(server); check PAXOSSTORE_SERVER_DLL"
  mkdir -p "$dir"
  echo "$n" >"$dir/size"
  for ((i = 1; i <= n; i++)); do
    pid_of "$i" >/dev/null || { start_node "$i"; started=$((started + 1)); }
  done
  for ((i = 1; i <= n; i++)); do wait_serving "$i"; done
  [ "$started" -gt 0 ] && echo "started $started of $n member(s), all are ready" || echo "all $n member(s) are already running"
  is_managed && echo "  build: managed, $(server)" || echo "  build: native, $(server)"
  echo "  paxosctl --endpoints $(client_endpoints "$n") status"
  [ "${PAXOSSTORE_CONSUL:-}" != 1 ] || echo "  consul catalog nodes   (CONSUL_HTTP_ADDR is 127.0.0.1:8500 by default)"
  [ "${PAXOSSTORE_ZOOKEEPER:-}" != 1 ] || echo "  zkCli.sh -server 127.0.0.1:2181 ls /"
}

down() {
  local i pid n deadline
  n=$(size)
  [ "$n" -gt 0 ] || { echo "nothing to stop"; return; }
  for ((i = 1; i <= n; i++)); do
    if pid=$(pid_of "$i"); then kill -CONT "$pid" 2>/dev/null || true; kill -TERM "$pid" 2>/dev/null || true; fi
  done
  deadline=$((SECONDS + 10))
  for ((i = 1; i <= n; i++)); do
    while pid=$(pid_of "$i"); do
      [ $SECONDS -lt $deadline ] || { echo "member $i ignores SIGTERM; killing it"; kill -KILL "$pid" 2>/dev/null || true; }
      sleep 0.05
    done
  done
  for ((i = 1; i <= n; i++)); do rm -rf "$dir/n$i.data" "$dir/n$i.log" "$dir/n$i.log.old" "$dir/n$i.pid"; done
  rm -f "$dir/size" "$dir/server" "$dir/build.log"
  rmdir "$dir" 2>/dev/null || true
  echo "stopped $n member(s) and removed their data"
}

status() {
  local i n pid state
  n=$(size)
  [ "$n" -gt 0 ] || { echo "there is no cluster; start one with scripts/cluster.sh up"; return; }
  printf '%-6s %-8s %-10s %-7s %-7s %s\n' member pid state client peer data
  for ((i = 1; i <= n; i++)); do
    if ! pid=$(pid_of "$i"); then pid=- state=down
    elif [[ $(ps -o state= -p "$pid") == T* ]]; then state=paused
    elif serves "$i"; then state=serving
    else state=waiting; fi
    printf '%-6s %-8s %-10s %-7s %-7s %s\n' "n$i" "$pid" "$state" "$(client_port "$i")" "$(peer_port "$i")" "$dir/n$i.data"
  done
}

signal_node() {
  local pid
  require_node "${2:-}"
  pid=$(pid_of "$2") || { echo "member $2 is not running"; return; }
  kill "-$1" "$pid"
  [ "$1" = KILL ] && while pid_of "$2" >/dev/null; do sleep 0.02; done
  echo "member $2: $3"
}

start() {
  require_node "${1:-}"
  if pid_of "$1" >/dev/null; then echo "member $1 is already running"; return; fi
  [ -f "$(server)" ] || build
  start_node "$1"
  wait_serving "$1"
  echo "member $1 is ready"
}

logs() {
  require_node "${1:-}"
  [ -f "$dir/n$1.log" ] || die "member $1 has no log yet"
  if [ "${2:-}" = -f ]; then exec tail -n 100 -f "$dir/n$1.log"; else cat "$dir/n$1.log"; fi
}

for program in curl ps; do
  command -v $program >/dev/null || die "$program is not on the PATH; install it"
done

command=${1:---help}
[ $# -eq 0 ] || shift
case "$command" in
  up) up "$@" ;;
  down) down ;;
  status) status ;;
  kill) signal_node KILL "${1:-}" killed ;;
  pause) signal_node STOP "${1:-}" paused ;;
  resume) signal_node CONT "${1:-}" resumed ;;
  start) start "$@" ;;
  logs) logs "$@" ;;
  -h | --help | help) usage ;;
  *) usage >&2; die "unknown command \"$command\"" ;;
esac
