#!/usr/bin/env bash
# Tests a real kube-apiserver on three nodes. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
tests=$repo/tests/PaxosStore.Cluster.Tests

usage() {
  cat <<TEXT
Runs a real kube-apiserver (1.34) on three PaxosStore nodes. Clients create, patch, list, watch and delete 10,000
objects while the leader is killed twice. The test fails if the watch misses a change or delivers it out of order.

  scripts/kubernetes.sh            on PaxosStore
  scripts/kubernetes.sh etcd       the same on a real etcd, to compare

The first run installs kube-apiserver from conda-forge in artifacts/tools, and needs micromamba.
PAXOSSTORE_KUBE_APISERVER names another kube-apiserver, such as a newer one.
TEXT
}

case "${1:-}" in
  '') target=paxosstore ;;
  etcd) target=etcd ;;
  -h | --help | help) usage; exit 0 ;;
  *) usage >&2; echo "kubernetes.sh: unknown argument '$1'; give 'etcd' or nothing" >&2; exit 1 ;;
esac

if [ -z "${PAXOSSTORE_KUBE_APISERVER:-}" ]; then
  source "$repo/scripts/real-programs/lib/install.sh"
  source "$repo/scripts/real-programs/kubernetes.sh"
  install_program
  export PAXOSSTORE_KUBE_APISERVER=$tools/kubernetes/bin/kube-apiserver
fi

export PAXOSSTORE_TEST_TARGET=$target
dotnet build -c Release "$tests" --nologo -v q -nodeReuse:false </dev/null
dotnet test -c Release "$tests" --no-build --nologo -v q --logger 'console;verbosity=normal' --filter "FullyQualifiedName~KubernetesTests" </dev/null
