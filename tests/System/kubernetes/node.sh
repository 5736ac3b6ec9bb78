# shellcheck shell=bash
# Starts a Kubernetes node in the present namespaces and directory. PaxosStore is its own store too.

node_address=10.77.0.1
service_network=10.78.0.0/16
pod_network=10.79.0.0/16

# daemon PROGRAM ARGUMENT...
daemon() { "$@" >"log/node-${1##*/}.log" 2>&1 & }

# Everything but the run's directory, the node's control groups and its network settings becomes read-only.
protect_machine() {
  local directory setting hierarchy
  mount --bind "$PWD" "$PWD"
  mount --make-shared "$PWD"
  cd "$PWD"
  for directory in /run /var/lib /var/log; do
    mount --types tmpfs --make-shared tmpfs $directory
  done
  mount --options remount,bind,ro /
  ln -s null /dev/kmsg

  mount --types sysfs --read-only sysfs /sys
  mount --types tmpfs tmpfs /sys/fs/cgroup
  for hierarchy in $(cut -d : -f 2 /proc/self/cgroup); do
    # Only the groups that kubernetes.sh has created are ours.
    [[ $hierarchy =~ ^(blkio|cpu|devices|freezer|memory|pids|name=systemd) ]] || continue
    directory=/sys/fs/cgroup/${hierarchy#name=}
    mkdir "$directory"
    mount --types cgroup --options "${hierarchy/name=/none,name=}" cgroup "$directory"
  done

  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount --options remount,bind,ro /proc/sys

  # The kubelet refuses to start unless it reads these values, so it reads them from files.
  while read -r setting; do
    echo "${setting#* }" >/run/setting
    mount --bind /run/setting "/proc/sys/${setting% *}"
    rm /run/setting
  done <<SETTINGS
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
SETTINGS
}

create_network() {
  local name
  hostname node
  ip link set lo up
  ip link add name node up type veth peer name nowhere
  ip link set nowhere up
  ip address add $node_address/24 dev node
  ip route add $service_network dev node
  sysctl --quiet net.ipv4.ip_forward=1

  mkdir bin cni
  for name in ip{,6}tables{,-save,-restore}; do
    ln -s "$(command -v xtables-legacy-multi)" "bin/$name"
  done
  PATH=$PWD/bin:$PATH
  jq -n --arg subnet $pod_network '{cniVersion: "1.0.0", name: "pods", plugins: [
    {type: "ptp", ipam: {type: "host-local", subnet: $subnet, routes: [{dst: "0.0.0.0/0"}]}}]}' >cni/pods.conflist
}

start_control_plane() {
  local common=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port=0)
  local kubeadm=(--cert-dir "$PWD/pki" --apiserver-advertise-address "$node_address")
  kubeadm+=(--kubernetes-version "$(kubeadm version --output short)")
  kubeadm init phase certs all "${kubeadm[@]}" --service-cidr $service_network
  kubeadm init phase kubeconfig super-admin "${kubeadm[@]}" --kubeconfig-dir "$PWD"

  daemon release/paxosstore --data-dir store
  daemon kube-apiserver --etcd-servers=http://127.0.0.1:2379 --authorization-mode=RBAC \
    --advertise-address=$node_address --service-cluster-ip-range=$service_network \
    --client-ca-file=pki/ca.crt --tls-cert-file=pki/apiserver.crt --tls-private-key-file=pki/apiserver.key \
    --kubelet-client-{certificate=pki/apiserver-kubelet-client.crt,key=pki/apiserver-kubelet-client.key} \
    --kubelet-preferred-address-types=InternalIP \
    --service-account-{issuer=https://node,key-file=pki/sa.pub,signing-key-file=pki/sa.key}
  eventually kubectl get --raw /readyz
  daemon kube-scheduler "${common[@]}"
  daemon kube-controller-manager "${common[@]}" --root-ca-file=pki/ca.crt --flex-volume-plugin-dir=/run/flex \
    --service-account-private-key-file=pki/sa.key --kube-api-qps=100

  # As in kubeadm's configuration, the names of the cluster are not cached.
  printf '. {\n bind %s\n kubernetes cluster.local {\n  kubeconfig %s\n }\n}\n' $node_address "$KUBECONFIG" >Corefile
  daemon coredns
}

start_runtime() {
  local image
  cat >containerd.toml <<TOML
version = 2
root = "$PWD/containerd"

[plugins."io.containerd.internal.v1.opt"]
path = "/run/opt"

[plugins."io.containerd.grpc.v1.cri"]
disable_apparmor = true
restrict_oom_score_adj = true
sandbox_image = "localhost/debian:13-slim"

[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "$PWD/cni"
TOML
  daemon containerd --config containerd.toml
  eventually ctr version
  for image in $images; do
    ctr --namespace k8s.io images import "$work/images/$image.tar"
  done
  # A deploy needs another tag.
  [[ $images != *tally* ]] || ctr --namespace k8s.io images tag localhost/tally:{1,2,3}
}

start_kubelet() {
  # A full disk or a busy machine is no reason to evict the pods of a test.
  cat >kubelet.yaml <<YAML
kind: KubeletConfiguration
apiVersion: kubelet.config.k8s.io/v1beta1
authentication:
  webhook: { enabled: false }
  x509: { clientCAFile: pki/ca.crt }
authorization: { mode: AlwaysAllow }
cgroupsPerQOS: false
clusterDNS: [$node_address]
clusterDomain: cluster.local
enforceNodeAllocatable: []
evictionHard: { memory.available: "0%" }
failSwapOn: false
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
oomScoreAdj: 0
podLogsDir: $PWD/log/pods
protectKernelDefaults: true
resolvConf: ""
volumePluginDir: /run/flex
YAML
  daemon kubelet --kubeconfig "$KUBECONFIG" --config kubelet.yaml --node-ip $node_address --root-dir "$PWD/kubelet" \
    --cert-dir "$PWD/kubelet/pki"
  daemon kube-proxy --kubeconfig "$KUBECONFIG" --oom-score-adj=0 \
    --conntrack-{max-per-core,tcp-timeout-established,tcp-timeout-close-wait}=0
  eventually kubectl wait node/node --for condition=Ready --timeout 5s
}

# add_volumes PREFIX COUNT
# Offers empty directories to the next claims. None is used twice.
add_volumes() {
  local name
  for name in $(seq -f "$1-%g" "$2"); do
    mkdir -p "$work/run/volumes/$name"
    cat <<YAML
---
kind: PersistentVolume
apiVersion: v1
metadata: { name: $name }
spec:
  accessModes: [ReadWriteOnce]
  capacity: { storage: 1Ti }
  local: { path: $work/run/volumes/$name }
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [node] }]
YAML
  done | kubectl create --filename -
}

start_node() {
  export HOME=$PWD TMPDIR=$PWD/tmp KUBECONFIG=$PWD/super-admin.conf
  mkdir tmp
  create_network
  start_runtime
  start_control_plane
  start_kubelet
}
