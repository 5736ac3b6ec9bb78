#!/usr/bin/env bash
# Runs the commands of docs/operate/containers.md on a real one-node Kubernetes. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
parts=$repo/tests/System/kubernetes
# Outside the checkout, because tools that walk the tree would follow the links of the Debian root.
work=/var/cache/paxosstore-kubernetes
mapfile -t known < <(sed -n 's/^scenario_\(\w*\)() {$/\1/p' "$parts/scenarios.sh" | tr _ -)

usage() {
  cat <<TEXT
Runs the commands of docs/operate/containers.md on a real one-node Kubernetes, while a client writes.

  tests/System/kubernetes.sh [--archive FILE] [scenario...]

  --archive FILE  build the image from this release archive; the default is to run "dotnet cake --target=Release"

The default is all scenarios, which take about 20 minutes on two cores:

$(printf '  %s\n' "${known[@]}")

The node runs in scripts/sandbox.sh, with control groups of its own. It changes no setting of the machine, and has no
link to the outside. The script needs root on Debian 12, micromamba, the SeaweedFS of scripts/install-test-tools.sh, and
these packages:

  buildah containerd containernetworking-plugins debootstrap iproute2 iptables jq python3 runc

It skips on a kernel that can't run the node, such as one without cgroup v1.
Logs stay in $work/run/log.
TEXT
}

die() {
  echo "kubernetes.sh: $*" >&2
  exit 1
}

skip() {
  echo "kubernetes.sh: skipped, because $*"
  echo "0 passed, 0 failed, ${#scenarios[@]} skipped"
  exit 0
}

check_machine() {
  local program controller
  [ "$(id -u)" = 0 ] || die "creating namespaces needs root; run this script with sudo"
  for controller in "${controllers[@]}"; do
    [ -w "/sys/fs/cgroup/$controller/cgroup.procs" ] || skip "the node needs the cgroup v1 hierarchy '$controller'"
  done
  for program in buildah containerd /usr/lib/cni/ptp debootstrap ip iptables-legacy jq python3 runc; do
    command -v $program >/dev/null || die "$program is missing; --help lists the packages to install"
  done
  unshare "${namespaces[@]}" sh -c 'ip link add type veth && iptables-legacy --table nat --list' >/dev/null ||
    skip "the kernel lacks namespaces, veth or NAT"
  grep -qw overlay /proc/filesystems || skip "the kernel lacks overlayfs"
}

# A mount namespace takes the mounts of a failed build with it.
image_tool() {
  unshare --mount buildah --root "$work/images/store" --runroot "$work/images/state" --storage-driver overlay "$@"
}

# No registry is needed: debootstrap makes the base image, which also holds the namespaces of each pod.
build_images() {
  local digest container image
  digest=$(cat "$archive" "$repo/config/Dockerfile" | sha256sum)
  ! grep -qsxF "$digest" "$work/images/digest" || return 0
  if [ ! -d "$work/debian" ]; then
    rm -rf "$work/debian.part"
    unshare --mount debootstrap --variant=minbase trixie "$work/debian.part"
    rm -rf "$work"/debian.part/var/cache/apt/archives/*.deb "$work"/debian.part/usr/share/{doc,locale,man}/*
    mv "$work/debian.part" "$work/debian"
  fi

  rm -rf "$work/images"
  mkdir -p "$work/images/context"
  cp "$archive" "$work/images/context"
  container=$(image_tool from scratch)
  image_tool add "$container" "$work/debian" /
  image_tool config --env PATH=/usr/local/bin:/usr/sbin:/usr/bin --cmd 'sleep infinity' "$container"
  image_tool commit --rm "$container" localhost/debian:13-slim
  image_tool build --isolation chroot --pull-never --file "$repo/config/Dockerfile" --tag "localhost/paxosstore:$version" \
    "$work/images/context"
  for image in debian:13-slim "paxosstore:$version"; do
    image_tool push "localhost/$image" "docker-archive:$work/images/${image%:*}.tar:localhost/$image"
  done
  echo "$digest" >"$work/images/digest"
}

# The groups are children of this script's, so its limits hold for the node too.
create_cgroups() {
  local controller parent group
  for controller in "${controllers[@]}"; do
    parent=/sys/fs/cgroup/$controller$(sed -nE "s/^[0-9]+:(.*[,=])?$controller(,.*)?://p" /proc/self/cgroup)
    group=$(realpath "$parent")/paxosstore-kubernetes-$$
    [ ! -d "$group" ] || continue
    mkdir "$group"
    cgroups+=("$group")
    if [ "$controller" = cpuset ]; then
      cp "$parent"/cpuset.{cpus,mems} "$group"
    elif [ "$controller" = cpu ]; then
      # By default, all processes of the node together would weigh as much as one other process.
      echo 4096 >"$group/cpu.shares"
    fi
  done
}

remove_cgroups() {
  local end=$((SECONDS + 30)) group
  for group in "${cgroups[@]}"; do
    until find "$group" -depth -type d -delete 2>/dev/null; do
      [ $SECONDS -lt $end ] || die "processes are left in $group"
      sleep 0.5
    done
  done
}

controllers=(blkio cpu cpuacct cpuset devices freezer memory pids systemd)
namespaces=(--cgroup --ipc --mount --net --pid --uts --mount-proc --kill-child)
version=$(sed -n 's/^appVersion: //p' "$repo/config/helm/paxosstore/Chart.yaml")
archive='' scenarios=() cgroups=()
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help)
      usage
      exit
      ;;
    --archive)
      [[ -f ${2:-} && $2 == *paxosstore-*-linux-*.tar.gz ]] || die "--archive needs a file paxosstore-*-linux-*.tar.gz"
      archive=$(realpath "$2")
      shift
      ;;
    *)
      [[ " ${known[*]} " == *" $1 "* ]] || die "unknown scenario '$1'; --help lists them"
      scenarios+=("$1")
      ;;
  esac
  shift
done
[ ${#scenarios[@]} -gt 0 ] || scenarios=("${known[@]}")

check_machine
mkdir -p "$work"
exec {lock}>"$work/lock"
flock --nonblock $lock || die "another run uses $work; wait for it"
if [ -z "$archive" ]; then
  (cd "$repo" && dotnet tool restore && dotnet cake --target=Release) {lock}>&-
  archive=$(echo "$repo"/artifacts/release/paxosstore-*-linux-*.tar.gz)
fi

source "$repo/tests/System/real-programs/lib/install.sh"
install_from_conda kubernetes-node kubernetes-{server,node,client}=1.34 kubernetes-helm=4 coredns
echo "building the image; the log is $work/image.log"
build_images >"$work/image.log" 2>&1

rm -rf "$work/run"
mkdir -p "$work"/run/{log,release}
tar -xzf "$archive" --strip-components=1 -C "$work/run/release"
trap remove_cgroups EXIT
trap 'exit 130' INT TERM
create_cgroups

# The node builds a network of its own, inside the sandbox.
(
  for group in "${cgroups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
  exec env -i PATH="$tools/kubernetes-node/bin:/usr/sbin:/usr/bin" repo="$repo" work="$work" version="$version" \
    setpriv --pdeathsig TERM "$repo/scripts/sandbox.sh" --write "$work/run" \
    unshare "${namespaces[@]}" bash "$parts/run.sh" "${scenarios[@]}" </dev/null
)
