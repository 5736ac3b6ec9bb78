# kubeadm's preflight check and kube-apiserver on the etcd API
#
#: kubeadm, kube-apiserver | etcd | the preflight check of an external etcd; a watch misses nothing when a member is
#: killed; a revert; a restore

install_program() {
  install_from_conda kubernetes kubernetes-server=1.34 kubernetes-client=1.34
}

create_credentials() {
  cat >kubeadm.yaml <<YAML
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version -o short)
certificatesDir: $PWD/pki
etcd:
  external:
    endpoints: [$(member_urls 2379 | sed -E 's/[^,]+/"&"/g')]
YAML
  on a kubeadm init phase certs all --config kubeadm.yaml &&
    on a kubeadm init phase kubeconfig super-admin --config kubeadm.yaml --kubeconfig-dir "$PWD"
}

# The host has no container runtime, so kubeadm reports all errors as warnings, and only those about etcd count.
preflight() {
  KUBEADM_INIT_DRYRUN_DIR=$PWD on a kubeadm init phase preflight --config kubeadm.yaml --dry-run \
    --ignore-preflight-errors all -v 1 >"$logs/kubeadm.log" 2>&1 &&
    grep 'validating the external etcd version' "$logs/kubeadm.log" &&
    lacks ExternalEtcd "$logs/kubeadm.log"
}

# start_api_server [FLAG...]
# At -v 1, kube-apiserver logs it when it closes the watch of a slow client.
start_api_server() {
  start kube-apiserver a kube-apiserver -v 1 --etcd-servers "${etcd_urls:-$(member_urls 2379)}" "$@" \
    --tls-cert-file pki/apiserver.crt --tls-private-key-file pki/apiserver.key --client-ca-file pki/ca.crt \
    --service-account-key-file pki/sa.pub --service-account-signing-key-file pki/sa.key \
    --service-account-issuer https://kubernetes.default.svc --service-cluster-ip-range 10.96.0.0/16
  eventually on b kubectl get --raw /readyz
}

# Sets the same value in 200 objects. Repeating it changes nothing, so a retry causes no extra events.
apply() {
  seq 200 | jq --arg value "$1" '{apiVersion: "v1", kind: "ConfigMap", metadata: {name: "o\(.)"}, data: {$value}}' |
    on b kubectl apply --server-side --validate=false -f -
}

count_objects() {
  on b kubectl get configmaps --chunk-size 30 -o json | jq "[.items[] | select(.data.value == \"$1\")] | length"
}

# Reads from kube-apiserver's cache, which only its watch keeps up to date.
count_cached_objects() {
  on b kubectl get --raw "$configmaps?resourceVersion=0" | jq "[.items[] | select(.data.value == \"$1\")] | length"
}

start_watch() {
  local version
  version=$(on c kubectl get --raw "$configmaps" | jq -r .metadata.resourceVersion)
  start watch c kubectl get --raw "$configmaps?watch=1&resourceVersion=$version"
}

watch_is_complete() {
  jq --slurp --exit-status '
    (map(.object.metadata.resourceVersion | tonumber) | . == unique) and
    (group_by(.object.metadata.name) | length == 200 and all(map(.type) == ["ADDED", "MODIFIED", "DELETED"]))
  ' "$logs/watch-c.log"
}

is_compacted() {
  local reply
  reply=$(ctl --endpoints "$(member_urls 2379)" get /registry/ --rev "$1" 2>&1) || true
  grep compact <<<"$reply"
}

run_scenario() {
  export KUBECONFIG=$PWD/super-admin.conf
  configmaps=/api/v1/namespaces/default/configmaps
  kube-apiserver --version | note_versions
  check "kubeadm creates the certificates" create_credentials
  check "kubeadm's preflight accepts the members as an external etcd" preflight
  check "kube-apiserver is ready" start_api_server
  start_watch
  check "kubectl creates 200 objects" apply old

  kill_member_used_by a
  check "kubectl changes all objects" eventually apply new
  check "a paged list shows all changes" prints 200 count_objects new
  local revision
  revision=$(on c kubectl get --raw "$configmaps" | jq -r .metadata.resourceVersion)
  check "kubectl deletes all objects" on b kubectl delete --raw "$configmaps"
  check "one watch delivered all 600 events, once and in order" eventually watch_is_complete
  check "kube-apiserver is still ready" on b kubectl get --raw /readyz

  kill_host a
  check "kube-apiserver restarts, and compacts often" start_api_server --etcd-compaction-interval 2s
  check "it has compacted the deletion" eventually is_compacted "$((revision + 200))"
  check "kubectl shows no objects" prints 0 count_objects new
  check "paxosctl reverts the namespace" ctl --endpoints "$(member_urls 2379)" \
    revert /registry/configmaps/default/ --to "$revision" --yes
  check "kubectl shows all objects again" eventually prints 200 count_objects new

  check "paxosctl saves a backup" save_backup
  check "kubectl changes all objects" apply discarded
  check "paxosctl restores the backup" restore_backup
  check "kube-apiserver's cache has the objects of the backup" eventually prints 200 count_cached_objects new
  check "kubectl changes them again" eventually apply restored
  check "the cache follows" eventually prints 200 count_cached_objects restored
}
