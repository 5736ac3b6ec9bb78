# The environment in which tests run the commands of docs/operations.md and docs/tls.md. Services are processes, machines are ports of this one, paths are below $WORLD.
# The tests set WORLD, TARGET (paxosstore or etcd), SERVER and PAXOSCTL.

sleep() { command sleep 0.2; }

systemctl() {
  local verb=$1 name=${2#paxosstore@}
  case "$verb" in
    start) start_service "$name" ;;
    stop) stop_service "$name" ;;
    restart) stop_service "$name" && start_service "$name" ;;
    *) echo "systemctl $verb?" >&2; return 1 ;;
  esac
}

# Like systemd, start returns as soon as the process runs, and stop sends SIGTERM and waits.
start_service() {
  local -a flags=(--config-file "$WORLD/etc/$1.conf")
  [ "$TARGET" != etcd ] || { etcd_restore "$1"; mapfile -t flags < <(etcd_flags "$1"); }
  # shellcheck disable=SC2086
  setsid $SERVER "${flags[@]}" >>"$WORLD/$1.log" 2>&1 </dev/null &
  echo $! >"$WORLD/$1.pid"
}

stop_service() {
  local pid
  pid=$(cat "$WORLD/$1.pid" 2>/dev/null) || return 0
  kill "$pid" 2>/dev/null || return 0
  while [ -e "/proc/$pid" ] && ! grep -q '^State:\s*Z' "/proc/$pid/status" 2>/dev/null; do command sleep 0.02; done
}

paxosctl() {
  # shellcheck disable=SC2086
  if [ "$TARGET" = etcd ] && [ "$1" != tls ]; then etcd_paxosctl "$@"; else $PAXOSCTL "$@"; fi
}

# --- With a real etcd in the store's place the test checks itself. The keys of the configuration become etcd's flags. ---

etcd_flags() {
  # Without etcd's check that all members have been connected for five seconds, because the tests are faster than operators.
  echo --strict-reconfig-check=false
  local conf=$WORLD/etc/$1.conf
  sed -nE 's/^ *([a-z-]+) = "(.*)"$/--\1=\2/p' "$conf"
  sed -nE 's/^ *listen-client-urls = "(.*)"$/--advertise-client-urls=\1/p' "$conf"
  sed -nE 's/^ *listen-peer-urls = "(.*)"$/--initial-advertise-peer-urls=\1/p' "$conf"
  grep -q 'initial-cluster =' "$conf" || sed -nE 's/^ *listen-peer-urls = "(.*)"$/--initial-cluster='"$1"'=\1/p' "$conf"
  [ ! -e "$WORLD/$1.recover" ] || { rm "$WORLD/$1.recover"; echo --force-new-cluster; }
}

etcd_restore() {
  [ -e "$WORLD/$1.restore" ] || return 0
  local -a flags
  mapfile -t flags < <(etcd_flags "$1" | grep -E '^--(name|data-dir|initial-cluster|initial-cluster-token|initial-advertise-peer-urls)=')
  etcdctl snapshot restore "$(cat "$WORLD/$1.restore")" "${flags[@]}" >/dev/null
  rm "$WORLD/$1.restore"
}

etcd_paxosctl() {
  local ETCDCTL_API=3 endpoints=$PAXOSCTL_ENDPOINTS
  export ETCDCTL_API
  [ "$1" != --endpoints ] || { endpoints=$2; shift 2; }
  local -a ctl=(env -u ETCDCTL_ENDPOINTS etcdctl "--endpoints=$endpoints")
  local -a one=(env -u ETCDCTL_ENDPOINTS etcdctl "--endpoints=${endpoints%%,*}")
  case "$1 ${2:-}" in
    "snapshot save") "${one[@]}" "$@" ;;
    "snapshot status") "${one[@]}" "$@" ;;
    "snapshot restore") echo "$3" >"$WORLD/$(basename "$5").restore" ;;
    "recover --data-dir") touch "$WORLD/$(basename "$3").recover" ;;
    put* | "alarm disarm") "${ctl[@]}" "$@" ;;
    "status ") "${ctl[@]}" endpoint health >/dev/null 2>&1 && echo header && "${one[@]}" endpoint status -w json | sed -E 's/.*"revision":([0-9]+).*/- - - - - - \1/' ;;
    compact*) "${ctl[@]}" compaction "$2" ;;
    "defrag ") "${ctl[@]}" defrag ;;
    *) echo "paxosctl $*?" >&2; return 1 ;;
  esac
}
