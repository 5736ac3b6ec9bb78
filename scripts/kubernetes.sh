#!/usr/bin/env bash
# Tests a real kube-apiserver on three nodes. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
tests=$repo/tests/PaxosStore.Cluster.Tests
work=$repo/artifacts/kubernetes
server=$work/kube-apiserver

usage() {
  cat <<TEXT
Runs a real kube-apiserver (1.20) on three PaxosStore nodes. Clients create, patch, list, watch and delete 10,000
objects while the leader is killed twice. The test fails if the watch misses a change or delivers it out of order.

  scripts/kubernetes.sh            on PaxosStore
  scripts/kubernetes.sh etcd       the same on a real etcd, to compare

The first run builds kube-apiserver from Debian's source package. That takes about four minutes and needs Debian or
Ubuntu, root, and 3 GB of disk.
PAXOSSTORE_KUBE_APISERVER names another kube-apiserver, such as a newer one.
TEXT
}

case "${1:-}" in
  '') target=paxosstore ;;
  etcd) target=etcd ;;
  -h | --help | help) usage; exit 0 ;;
  *) usage >&2; echo "kubernetes.sh: unknown argument '$1'; give 'etcd' or nothing" >&2; exit 1 ;;
esac

# Many systems have no source package lists, so create private ones.
source_package() {
  local sources=$work/apt/sources lists=$work/apt/lists
  mkdir -p "$sources" "$lists/partial"
  sed 's/^Types: .*/Types: deb-src/' /etc/apt/sources.list.d/{debian,ubuntu}.sources 2>/dev/null >"$sources/source.sources" || true
  sed -n 's/^deb /deb-src /p' /etc/apt/sources.list 2>/dev/null >"$sources/source.list" || true
  local options=(-o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts="$sources" -o Dir::State::lists="$lists" -o APT::Sandbox::User=root)
  apt-get -q "${options[@]}" update
  apt-get -q "${options[@]}" source --download-only kubernetes
}

build() {
  echo "kubernetes.sh: building kube-apiserver, about four minutes" >&2
  mkdir -p "$work"
  cd "$work"
  apt-get update -q
  DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends golang-go dpkg-dev make rsync
  source_package
  rm -rf source
  dpkg-source --no-check -x kubernetes_*.dsc source
  export CGO_ENABLED=0 GOFLAGS=-mod=vendor KUBE_GIT_VERSION=v1.20.2 KUBE_GIT_COMMIT=debian KUBE_GIT_TREE_STATE=clean
  make -C source WHAT=cmd/kube-apiserver
  cp "$(find source/_output -name kube-apiserver -type f | head -n 1)" "$server"
  rm -rf source
}

if [ -z "${PAXOSSTORE_KUBE_APISERVER:-}" ]; then
  [ -x "$server" ] || (build)
  export PAXOSSTORE_KUBE_APISERVER=$server
fi

export PAXOSSTORE_TEST_TARGET=$target
dotnet build -c Release "$tests" --nologo -v q -nodeReuse:false </dev/null
dotnet test -c Release "$tests" --no-build --nologo -v q --logger 'console;verbosity=normal' --filter "FullyQualifiedName~KubernetesTests" </dev/null
