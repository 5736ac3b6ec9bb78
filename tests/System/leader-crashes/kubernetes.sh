# The scenario of leader-crashes.sh: first on the three members, then on three members of etcd.

source "$(dirname "${BASH_SOURCE[0]}")/../real-programs/kubernetes.sh"

# start_etcd HOST
start_etcd() {
  local client=http://${address[$1]}:2379 peer=http://${address[$1]}:2380
  start etcd "$1" etcd --name "$1" --data-dir "$1.etcd" --initial-cluster "$(initial_cluster)" \
    --listen-client-urls "$client" --advertise-client-urls "$client" \
    --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer"
}

are_healthy() {
  http c --fail-early 'm[1-3]:2379/health'
}

find_leader() {
  local member
  for member in "${members[@]}"; do
    if http c "$member:2379/v3/maintenance/status" -d '{}' | jq -e '.leader == .header.member_id' >/dev/null; then
      echo "$member"
      return
    fi
  done
  return 1
}

# Prints how often the caches have listed their resources.
count_initializations() {
  on b kubectl get --raw /metrics |
    awk '/^apiserver_watch_cache_initializations_total/ { sum += $NF } END { if (!sum) exit 1; print sum }'
}

# A write reaches the cache only through a watch that works.
is_cached() {
  on b kubectl get --raw "/api/v1/namespaces/default/configmaps?resourceVersion=0" | grep -q "\"crash-$1\""
}

write_marker() {
  jq -n --arg name "crash-$1" '{apiVersion: "v1", kind: "ConfigMap", metadata: {$name}}' |
    on b kubectl apply --server-side --validate=false -f -
}

# crash_leader START_COMMAND NUMBER
crash_leader() {
  local leader
  leader=$(eventually find_leader) && kill_host "$leader" &&
    eventually write_marker "$2" && eventually is_cached "$2" &&
    "$1" "$leader" && eventually are_healthy || return 1

  # kube-apiserver must reconnect, so that the next leader has some of its watches.
  sleep 4
}

# count_drops STORE START_COMMAND
# Sets "drops".
count_drops() {
  local before crash
  check "$1: kube-apiserver is ready" start_api_server
  check "$1: its caches are filled" wait_for_caches
  before=$(count_initializations)
  for crash in $(seq "$CRASHES"); do
    check "$1: crash $crash of the leader" crash_leader "$2" "$crash"
  done
  drops=$(($(count_initializations) - before))
  kill_host a
}

wait_for_caches() {
  eventually write_marker 0 && eventually is_cached 0 && sleep 5
}

run_scenario() {
  local member ours
  export KUBECONFIG=$PWD/super-admin.conf
  check "kubeadm creates the certificates" create_credentials
  count_drops PaxosStore start_member
  ours=$drops

  for member in "${members[@]}"; do
    kill_host "$member"
  done
  for member in "${members[@]}"; do
    start_etcd "$member"
  done
  check "three members of etcd are ready" eventually are_healthy
  count_drops etcd start_etcd

  check "in $CRASHES crashes, caches dropped their watchers $ours times, and $drops times on etcd" \
    test "$ours" -le "$drops"
}
