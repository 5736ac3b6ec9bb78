# shellcheck shell=bash
# The scenarios of kubernetes.sh. Each starts in an empty namespace, and in an empty directory with a link to config/.

chart=config/helm/paxosstore
guide=docs/operate/containers.md

# page PROCEDURE [SED-SCRIPT]
# Runs a marked block of the guide.
page() {
  local commands
  commands=$(sed -n "/^<!-- procedure: $1 -->/,/^\`\`\`$/p" "$repo/$guide" |
    sed "1,2d; \$d; s/REGISTRY/localhost/; ${2:-}")
  [ -n "$commands" ] || fail "the page has no procedure '$1'"
  timeout 400 bash -euxo pipefail -c "$commands"
}

install() { page install "s/^helm install.*/& ${1:+--set $1}/"; }
upgrade() { helm upgrade paxosstore $chart --reuse-values --set "$1"; }
render() { helm template paxosstore $chart --set "image.repository=localhost/paxosstore,$1"; }
ctl() { kubectl exec "paxosstore-$1" -- paxosctl "${@:2}"; }
pod_field() { kubectl get pod "paxosstore-$1" --output jsonpath="{$2}"; }
pod_ids() { kubectl get pods "${@/#/paxosstore-}" --output custom-columns=:.metadata.uid; }
member_id() { ctl 0 member list | awk -v name="paxosstore-$1" '$2 == name { print $1 }'; }
service_address() { kubectl get service paxosstore --output jsonpath='{.spec.clusterIP}'; }
logs_contain() { grep "$2" <(kubectl logs "$1"); }
is_ready() { [ "$(pod_field "$1" '.status.containerStatuses[0].ready')" = true ]; }
is_unready() { [ "$(pod_field "$1" '.status.containerStatuses[0].ready')" = false ]; }
has_restarted() { [ "$(pod_field "$1" '.status.containerStatuses[0].restartCount')" -gt 0 ]; }
has_quota() { [ "$(ctl 0 status --write-out json | jq '.[0].quota')" = "$1" ]; }
has_backup() { compgen -G "$(volume_of "backups-paxosstore-$1")/*.snapshot"; }

volume_of() {
  echo "$work/run/volumes/$(kubectl get pvc "$1" --output jsonpath='{.spec.volumeName}')"
}

# expect DESCRIPTION ACTUAL EXPECTED
expect() { [ "$2" = "$3" ] || fail "$1: '$2' instead of '$3'"; }

# refused MESSAGE COMMAND...
refused() {
  local output
  ! output=$("${@:2}" 2>&1) || fail "this should have failed: ${*:2}"
  echo "$output"
  [[ $output == *"$1"* ]] || fail "'$1' is not in the output of: ${*:2}"
}

# The cluster has exactly this many members, all of them vote, and there are as many pods, all ready.
has_size() {
  [ "$(kubectl get pods --selector app.kubernetes.io/name=paxosstore --no-headers | awk '{ print $2, $3 }' | uniq -c |
    xargs)" = "$1 1/1 Running" ] &&
    [ "$(ctl 0 member list --write-out json | jq -c 'map(.votes) | [length, all]')" = "[$1,true]" ]
}

kill_member() {
  local container
  container=$(pod_field "$1" '.status.containerStatuses[0].containerID')
  ctr --namespace k8s.io tasks kill --signal KILL "${container#*//}"
}

# lose_volumes ORDINAL...
lose_volumes() {
  kubectl delete pvc "${@/#/data-paxosstore-}" --wait=false
  # One kubectl can wait forever for several pods of a StatefulSet (kubernetes/kubernetes#135562).
  printf 'paxosstore-%s\n' "$@" | xargs --max-args 1 --max-procs 0 kubectl delete pod
}

# waits_empty ORDINAL...
# A member reports this after five seconds, and would have bootstrapped a cluster after one.
waits_empty() {
  local ordinal
  for ordinal; do
    eventually logs_contain "paxosstore-$ordinal" 'not ready yet'
    is_unready "$ordinal"
    [ ! -e "$(volume_of "data-paxosstore-$ordinal")/data/identity" ] || fail "pod $ordinal has a cluster"
  done
}

# start_writer [MAX-GAP-SECONDS]
start_writer() {
  page credentials
  rm -f writing
  python3 "$repo/tests/System/kubernetes/writer.py" "$(service_address)" "paxosstore.$namespace.svc" ca.crt \
    "$(<password)" "${1:-10}" >writer.out &
  writer=$!
  eventually test -e writing
}

# stop_writer DESCRIPTION
stop_writer() {
  kill $writer
  wait $writer || fail "$1: $(<writer.out)"
  ok "$1: $(<writer.out)"
}

scenario_install() {
  local options=consul.enabled=true,zookeeper.enabled=true,ui.enabled=true,service.type=NodePort
  helm lint --strict $chart --set "image.repository=x,$options,monitoring.podMonitor=true,monitoring.alertRules=true"
  refused "'member' not allowed" render member=5
  refused /members render members=2

  install
  has_size 3
  refused 'authentication is enabled' kubectl exec paxosstore-0 -- env -u PAXOSCTL_USER paxosctl get /key
  for ordinal in 0 1 2; do eventually has_backup $ordinal; done
  eventually page doctor
  kubectl exec paxosstore-0 -- curl --fail --silent 'http://[::1]:2381/readyz'
  ok "one command gives TLS, users and backups; doctor finds no problem; IPv6 answers"

  start_writer
  leader=$(ctl 0 status --cluster --write-out json | jq -r '.[] | select(.role == "leader") | .name')
  kill_member "${leader##*-}"
  eventually has_restarted "${leader##*-}"
  eventually has_size 3
  stop_writer "a killed leader"

  # Pod 0 is the one that a chart would most likely let bootstrap a cluster.
  start_writer
  before=$(member_id 0)
  page replace-volume 's/paxosstore-2/paxosstore-0/'
  eventually has_size 3
  [ "$(member_id 0)" != "$before" ] || fail "the member has kept its ID"
  stop_writer "a lost volume"

  start_writer
  before=$(pod_ids 0)
  page upgrade "s/image.tag=TAG/$options/"
  [ "$(pod_ids 0)" != "$before" ] || fail "the upgrade has restarted no pod"
  stop_writer "an upgrade"
  for url in https://paxosstore:{2379/ui/,8500/v1/status/leader}; do
    curl --fail --no-progress-meter --cacert ca.crt --connect-to "::$(service_address):" --output /dev/null "$url"
  done
}

scenario_upgrade_with_a_pod_down() {
  install
  start_writer
  data=$(volume_of data-paxosstore-0)/data
  chmod 0 "$data"
  kill_member 0
  eventually has_restarted 0
  before=$(pod_ids 1 2)
  refused 'a pod that the quorum needs' upgrade resources.limits.memory=2Gi
  refused 'must be ready before others leave' upgrade members=1
  expect "the healthy pods" "$(pod_ids 1 2)" "$before"

  chmod 700 "$data"
  page upgrade-on-delete
  expect "the memory" "$(pod_field 1 '.spec.containers[0].resources.limits.memory')" 2Gi
  stop_writer "the upgrade is refused, and works with OnDelete"

  start_writer
  refused "can't change the volumes" upgrade size=512Mi
  page resize
  expect "the memory" "$(pod_field 0 '.spec.containers[0].resources.limits.memory')" 3200Mi
  eventually has_quota $((512 << 20))
  stop_writer "a larger size"
}

scenario_scale() {
  install members=1
  first=$(pod_ids 0)
  for members in 3 5 3 5 1; do
    start_writer
    page scale "s/members=5/members=$members/"
    eventually has_size $members
    stop_writer "helm upgrade to $members members"
  done
  expect "the first pod" "$(pod_ids 0)" "$first"
}

scenario_template() {
  render members=1 | kubectl apply --filename -
  eventually has_size 1
  eventually kubectl wait jobs --all --for condition=Complete --timeout 5s
  secrets=$(kubectl get secrets --output json | jq '.items[].data')

  # The new pods start while the only member is away.
  start_writer 180
  data=$(volume_of data-paxosstore-0)/data
  chmod 0 "$data"
  kill_member 0
  render members=3 | kubectl apply --filename -
  for ordinal in 1 2; do eventually logs_contain paxosstore-$ordinal 'has an empty directory too'; done
  is_unready 1
  chmod 700 "$data"
  kubectl delete pod paxosstore-0
  eventually has_size 3
  stop_writer "1 to 3 members while the first is down"

  start_writer 180
  before=$(member_id 2)
  kubectl scale statefulset paxosstore --replicas 5
  eventually logs_contain paxosstore-4 'is not one of them'
  kubectl scale statefulset paxosstore --replicas 1
  kubectl wait pod/paxosstore-{1,2} --for delete --timeout 2m
  kubectl scale statefulset paxosstore --replicas 3
  eventually has_size 3
  expect "the third member" "$(member_id 2)" "$before"
  stop_writer "kubectl scale to 5, 1 and 3"

  start_writer
  render members=1 | kubectl apply --filename -
  eventually has_size 1
  stop_writer "3 to 1 members"
  expect "the Secrets" "$(kubectl get secrets --output json | jq '.items[].data')" "$secrets"
}

scenario_bootstrap_once() {
  install members=1,backups.enabled=false
  lose_volumes 0
  waits_empty 0
  helm upgrade paxosstore $chart --reuse-values --set ui.enabled=true --no-hooks
  helm rollback paxosstore 1 --no-hooks
  kubectl delete pod paxosstore-0
  waits_empty 0
  ok "a sole pod without its volume bootstraps nothing, also after an upgrade and a rollback"

  page bootstrap-again
  eventually ctl 0 put /key value
  page scale s/members=5/members=3/
  page replace-volume 's/paxosstore-2/paxosstore-0/'
  eventually has_size 3
  expect "the key" "$(ctl 0 get /key)" value
  ok "it bootstraps again on request, grows, and replaces itself"

  lose_volumes 0 1 2
  waits_empty 0 1 2
  helm uninstall paxosstore --wait
  kubectl wait pod/paxosstore-{0,1,2} --for delete --timeout 2m
  render backups.enabled=false | kubectl apply --filename -
  waits_empty 0 1 2
  page bootstrap-again
  eventually has_size 3
  ok "three pods without their volumes bootstrap nothing, also in a new installation"
}

scenario_lost_majority() {
  install
  refused 'has a quorum' kubectl exec paxosstore-2 -- /chart/member recover

  # This request is left over from an outage that has ended.
  before=$(member_id 2)
  touch "$(volume_of data-paxosstore-2)/recover.request"
  kill_member 2
  eventually logs_contain paxosstore-2 'drops its request'
  eventually has_size 3
  expect "the third member" "$(member_id 2)" "$before"

  start_writer 300
  lose_volumes 0 1
  for ordinal in 0 1; do eventually logs_contain paxosstore-$ordinal 'has no leader'; done
  refused 'has no data' kubectl exec paxosstore-0 -- /chart/member recover
  page lost-majority
  eventually has_size 3
  compgen -G "$(volume_of data-paxosstore-2)/data.before-recovery-*/identity"
  stop_writer "recovered from the survivor"
}

scenario_lost_password() {
  page own-password
  install auth.existingSecret=paxosstore-root
  ctl 0 put /key value
  kubectl exec paxosstore-0 -- env PAXOSCTL_NEW_PASSWORD=forgotten paxosctl user passwd root
  refused 'password' ctl 0 get /key
  page reset-password
  expect "the key" "$(ctl 0 get /key)" value
  refused 'authentication is enabled' kubectl exec paxosstore-0 -- env -u PAXOSCTL_USER paxosctl get /key
  ok "root has the password of the Secret again"
}

scenario_rotated_password() {
  install members=1
  volume=$(volume_of data-paxosstore-0)
  eventually test -e "$volume/root-password.encrypted"
  page rotate-password s/second-secret/interim-secret/
  kubectl delete pod paxosstore-0
  eventually ctl 0 --user root:interim-secret user list
  ok "a rotated Secret is applied although the only pod restarts at once"

  page credentials
  first=$(pod_ids 0)
  page rotate-password
  page scale s/members=5/members=3/
  eventually has_size 3
  ctl 0 --user root:second-secret user list
  refused "can't sign in" ctl 0 --user "root:$(<password)" doctor
  expect "the first pod" "$(pod_ids 0)" "$first"
  expect "the files with a password" "$(grep -rlE '(interim|second)-secret' "$volume" || true)" ''
  ok "a rotated Secret is applied without a restart, and new pods join meanwhile"
}

scenario_restore() {
  local count='get /full/ --prefix --count-only'
  install size=64Mi
  kubectl exec paxosstore-0 -- bash -ec \
    'for key in $(seq 58); do head -c 786000 /dev/urandom | base64 -w 0 | paxosctl put /full/$key; done'
  percent=$(ctl 0 status --write-out json | jq '.[0] | 100 * .size / .quota | floor')
  [ "$percent" -ge 90 ] || fail "the store is only $percent % full"
  page save
  ctl 0 del /full/1
  page restore
  expect "the keys" "$(ctl 1 $count)" 58
  expect "the restarts" "$(pod_field 0 '.status.containerStatuses[0].restartCount')" 0
  ok "a restore into the running cluster at $percent % of the quota"

  lose_volumes 0 1 2
  waits_empty 0 1 2
  refused 'backup' kubectl exec -i paxosstore-0 -- /chart/member restore <<<'no backup'
  page bootstrap
  expect "the keys" "$(ctl 1 $count)" 58
  start_writer
  stop_writer "all data volumes lost: no empty cluster, and a new one from the backup"

  helm uninstall paxosstore
  enter restore-new
  kubectl create secret generic paxosstore-root --from-file password
  page install-from-backup 's/^helm install.*/& --set size=64Mi/'
  waits_empty 0 1 2
  page bootstrap
  expect "the keys" "$(ctl 1 $count)" 58
  ok "a new installation from the backup"
}

scenario_bucket() {
  local bucket="s3://backups/production?endpoint=http://$node_address:8333"
  export PATH=$work/run/release:$PATH AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=secret
  mkdir s3
  echo '{"identities": [{"name": "admin", "credentials": [{"accessKey": "admin", "secretKey": "secret"}],
    "actions": ["Admin"]}]}' >s3.json

  # SeaweedFS puts its sockets into /tmp, which the node can't write.
  unshare --mount sh -c 'mount --types tmpfs tmpfs /tmp && exec "$@"' sh \
    /opt/seaweedfs/bin/weed server -dir=s3 -ip="$node_address" -s3 -s3.config=s3.json -s3.port.iceberg=0 \
    -volume.port=8334 -volume.preStopSeconds=0 -master.volumeSizeLimitMB=64 -volume.max=30 >s3.log 2>&1 &
  eventually curl --fail --aws-sigv4 aws:amz:us-east-1:s3 --user admin:secret --request PUT \
    --header x-amz-content-sha256:UNSIGNED-PAYLOAD "http://$node_address:8333/backups"

  install
  page credentials
  ctl 0 put /key value
  page bucket "s|s3://backups/production|'$bucket'|"
  eventually paxosctl snapshot status "$bucket" --identity backup.key
  eventually page doctor
  {
    helm get all paxosstore
    kubectl get pods,configmaps --output yaml
    kubectl logs paxosstore-0
    kubectl exec paxosstore-0 -- sh -c 'paxosctl doctor --bundle /tmp/bundle; cat /tmp/bundle /proc/1/cmdline'
  } >visible
  ! grep -aF PAXOSSTORE-SIGNING-KEY-1 visible || fail "the signing key is visible outside its Secret"
  ok "the pods upload an encrypted backup, and only a Secret has the signing key"

  helm uninstall paxosstore
  enter bucket-new
  kubectl create secret generic paxosstore-root --from-file password
  page install-from-backup
  waits_empty 0 1 2
  paxosctl snapshot fetch "$bucket" today.snapshot --identity backup.key
  page bootstrap
  expect "the key" "$(ctl 1 get /key)" value
  ok "a new installation from the bucket and the key"
}

# The node enforces no NetworkPolicy, so the certificates alone must keep these pods out.
scenario_strangers() {
  install
  start_writer
  ctl 0 put /secret value
  members=$(ctl 0 member list)
  kubectl create namespace hostile
  kubectl label namespace hostile scenario="$scenario"
  eventually kubectl --namespace hostile run intruder --image "localhost/paxosstore:$version" --restart Never -- \
    --name intruder --listen-peer-urls https://0.0.0.0:2380 --peer-auto-tls \
    --join "https://paxosstore-0.paxosstore-members.$namespace.svc.cluster.local:2380"
  eventually logs_contain paxosstore-0 'not issued by a CA in the trusted CA file'
  refused 'user name is empty' kubectl --namespace hostile exec intruder -- curl --fail-with-body --silent --insecure \
    "https://paxosstore.$namespace.svc:2379/v3/kv/range" --data "{\"key\": \"$(printf /secret | base64)\"}"
  expect "the members" "$(ctl 0 member list)" "$members"
  kubectl --namespace hostile delete pod intruder
  stop_writer "a hostile pod neither joins nor reads"

  # The copy gets the objects and the volumes, as from a tool that backs up namespaces.
  start_writer
  kubectl get serviceaccount/paxosstore {role,rolebinding,configmap,service,statefulset}/paxosstore \
    service/paxosstore-members secret/paxosstore-{root,tls,peer-tls} pvc/data-paxosstore-{0,1,2} --output json |
    jq '.items[] | .metadata |= {name} | del(.status, .spec.volumeName, .spec.clusterIPs) |
      del(.spec.clusterIP | select(. != "None"))' >objects.json
  for ordinal in 0 1 2; do volumes[ordinal]=$(volume_of data-paxosstore-$ordinal); done
  enter copy
  jq 'select(.kind == "PersistentVolumeClaim")' objects.json | kubectl create --filename -
  kubectl wait pvc --all --for jsonpath='{.status.phase}'=Bound --timeout 1m
  for ordinal in 0 1 2; do eventually cp -a "${volumes[ordinal]}/data" "$(volume_of data-paxosstore-$ordinal)"; done
  jq 'select(.kind != "PersistentVolumeClaim")' objects.json | kubectl create --filename -
  for ordinal in 0 1 2; do eventually logs_contain paxosstore-$ordinal 'belongs to member'; done
  kubectl config set-context --current --namespace strangers
  expect "the members" "$(ctl 0 member list)" "$members"
  for ordinal in 0 1 2; do
    ! logs_contain paxosstore-$ordinal 'claims\? to be' || fail "a copy has called the original"
  done
  stop_writer "the copies in another namespace refuse to start"
}

# --- The application of docs/use/dotnet/production.md

tally() { kubectl exec tally-0 -- paxosctl "$@"; }
tally_address() { kubectl get service tally-web --output jsonpath='{.spec.clusterIP}'; }
tally_images() { kubectl get pods --output json | jq -r '[.items[].spec.containers[].image] | unique[]'; }
tally_member_ids() { tally member list --write-out json | jq -c 'map(.id) | sort'; }
add_to_counter() { curl --fail --silent --max-time 10 --request POST "http://$(tally_address)/counters/$1?add=$2"; }
has_total() { [ "$(add_to_counter "$1" 0 | jq .total)" = "$2" ]; }

# There are this many pods, all ready and never restarted, and as many nodes in the Akka cluster.
has_instances() {
  [ "$(kubectl get pods --no-headers | awk '{ print $2, $3, $4 }' | uniq -c | xargs)" = "$1 1/1 Running 0" ] &&
    tally akka --write-out json | jq -e --argjson count "$1" '.[0].nodes | map(.state) == [range($count) | "running"]'
}

has_shards_on() { tally akka --write-out json | jq -e --argjson count "$1" '.[0].shards | length >= $count'; }

# The kubelet deletes the log of a pod with the pod.
keep_logs() {
  mkdir pods
  while sleep 1; do cp --archive --link --no-clobber "$work/run/log/pods/${namespace}_"* pods 2>/dev/null || true; done
}

start_counters() {
  rm -f writing
  python3 "$repo/tests/System/kubernetes/counters.py" "$(tally_address)" 30 >writer.out &
  writer=$!
  eventually test -e writing
}

# stop_counters DESCRIPTION
stop_counters() {
  eventually has_instances 3
  eventually curl --fail --silent --max-time 10 "http://$(tally_address)/"
  # Akka logs this text for each node that is downed, whoever has decided that.
  ! grep -rF 'as [Down]' pods || fail "$1: a node was downed"
  expect "the last downing" "$(tally akka --write-out json | jq -c '.[0].last_downing')" null
  expect "the clusters that were started" "$(grep -r 'Starting a new cluster as' pods | wc -l)" 1
  stop_writer "$1"
}

scenario_application() {
  # All pods share one disk with whatever else runs on this machine.
  local doctor='doctor --skip flush'
  guide=docs/use/dotnet/production.md
  export PATH=$work/run/release:$PATH
  mkdir Tally
  cd Tally
  keep_logs &
  sed s/REGISTRY/localhost/ "$repo/samples/Tally/tally.yaml" >tally.yaml
  page certificates
  page install
  eventually has_instances 3
  ok "three pods form one cluster"

  start_counters
  page users
  eventually tally $doctor
  stop_counters "authentication is enabled"
  members=$(tally_member_ids)

  start_counters
  page deploy "s/doctor/$doctor/"
  stop_counters "a rolling deploy"
  expect "the images" "$(tally_images)" localhost/tally:2

  start_counters
  page surge "s/doctor/$doctor/"
  stop_counters "a rolling deploy with a surge of two clients"
  expect "the images" "$(tally_images)" localhost/tally:3

  start_counters
  page scale
  eventually has_instances 7
  eventually has_shards_on 5
  page scale 's/replicas 7/replicas 3/'
  stop_counters "3 to 7 to 3 instances"
  expect "the members" "$(tally_member_ids)" "$members"

  # While the next pod restarts, the store works only with the new member's vote.
  start_counters
  page replace-volume
  kubectl delete pod tally-1
  stop_counters "a pod with an empty disk"
  [ "$(tally_member_ids)" != "$members" ] || fail "the member has kept its ID"

  add_to_counter saved 5
  page save
  add_to_counter saved 1
  page restore
  eventually has_total saved 5
  ok "a restore into the running application"

  page start-empty
  eventually has_total saved 0
  page restore
  eventually has_total saved 5
  eventually has_instances 3
  eventually tally $doctor
  ok "a restore after the loss of all disks"
}
