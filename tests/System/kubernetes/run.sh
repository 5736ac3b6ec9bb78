#!/usr/bin/env bash
# The first process of the node: starts Kubernetes, and runs each scenario in a namespace of its own.
set -euo pipefail
source "$repo/tests/System/kubernetes/node.sh"
source "$repo/tests/System/kubernetes/scenarios.sh"

# A scenario reports on descriptor 3. All other output goes to its log.
exec 3>&1
ok() { echo "ok      $* ($((SECONDS - started)) s)" >&3; }

fail() {
  echo "FAILED  $*" >&3
  exit 1
}

eventually() {
  local end=$((SECONDS + 180))
  until "$@"; do
    [ $SECONDS -lt $end ] || fail "timed out: $*"
    sleep 1
  done
}

# enter NAMESPACE
# The chart must meet the strictest of the pod security standards.
enter() {
  kubectl create namespace "$1"
  kubectl label namespace "$1" pod-security.kubernetes.io/enforce=restricted scenario="$scenario"
  kubectl config set-context --current --namespace "$1"
  namespace=$1
}

run_scenario() {
  set -Eeuo pipefail
  trap 'fail "line $LINENO: $BASH_COMMAND"' ERR
  trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
  mkdir "$scenario"
  cd "$scenario"
  ln -s "$repo/config" config
  cp "$KUBECONFIG" kubeconfig
  KUBECONFIG=$PWD/kubeconfig
  add_volumes "$scenario" 16
  enter "$scenario"
  "scenario_${scenario//-/_}"
}

clean_up() {
  local namespace
  for namespace in $(kubectl get namespaces --selector scenario="$scenario" --output name); do
    namespace=${namespace#*/}
    kubectl --namespace "$namespace" get pods,events
    kubectl --namespace "$namespace" logs --selector app.kubernetes.io/instance --prefix --tail 60 --ignore-errors
    kubectl --namespace "$namespace" delete statefulsets,jobs --all --wait=false
    kubectl --namespace "$namespace" delete pods --all --grace-period 1 --wait=false
  done
}

cd "$work/run"
started=$SECONDS
trap 'echo "FAILED  the node did not start; see $work/run/log" >&3' EXIT
protect_machine
start_node >log/node.log 2>&1
trap - EXIT
ok "$(kubelet --version) runs, with Helm $(helm version --short)"

# Bash ignores "set -e" inside a condition, so a scenario can't be one.
set +e
failed=0
for scenario; do
  echo "== $scenario"
  started=$SECONDS
  (run_scenario) >"log/$scenario.log" 2>&1
  code=$?
  if [ $code != 0 ]; then
    failed=$((failed + 1))
    tail -n 10 "log/$scenario.log"
    echo "see $work/run/log/$scenario.log"
  fi
  clean_up >>"log/$scenario.log" 2>&1
done
echo "$(($# - failed)) passed, $failed failed"
[ $failed = 0 ]
