#!/usr/bin/env bash
# Runs the commands of the guides for Kubernetes on a real one with a single node. See --help.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
parts=$repo/tests/System/kubernetes
# Outside the checkout, because tools that walk the tree would follow the links of the Debian root.
work=/var/cache/paxosstore-kubernetes
mapfile -t known < <(sed -n 's/^scenario_\(\w*\)() {$/\1/p' "$parts/scenarios.sh" | tr _ -)

usage() {
  cat <<TEXT
Runs the commands of docs/operate/containers.md on a real one-node Kubernetes, while a client writes. The scenario
"application" runs those of docs/use/dotnet/production.md.

  tests/System/kubernetes.sh [--archive FILE] [scenario...]

  --archive FILE  build the image from this release archive; the default is to run "dotnet cake --target=Release"

Alone, "application" needs no archive. It takes the native programs of scripts/publish.sh, or those that
PAXOSTEST_SERVER and PAXOSTEST_CTL name.

The default is all scenarios, which take about 30 minutes on two cores:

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

# is_built IMAGE DIGEST
is_built() { grep -qsxF "$2" "$work/images/$1.digest"; }

# export_image IMAGE:TAG DIGEST
export_image() {
  rm -f "$work/images/${1%:*}".{tar,digest}
  image_tool push "localhost/$1" "docker-archive:$work/images/${1%:*}.tar:localhost/$1"
  echo "$2" >"$work/images/${1%:*}.digest"
  image_tool rmi --prune
}

# No registry is needed: debootstrap makes the base image, which also holds the namespaces of each pod.
build_debian() {
  local container
  ! is_built debian trixie || return 0
  if [ ! -d "$work/debian" ]; then
    rm -rf "$work/debian.part"
    unshare --mount debootstrap --variant=minbase trixie "$work/debian.part"
    rm -rf "$work"/debian.part/var/cache/apt/archives/*.deb "$work"/debian.part/usr/share/{doc,locale,man}/*
    mv "$work/debian.part" "$work/debian"
  fi

  mkdir -p "$work/images"
  container=$(image_tool from scratch)
  image_tool add "$container" "$work/debian" /
  image_tool config --env PATH=/usr/local/bin:/usr/sbin:/usr/bin --cmd 'sleep infinity' "$container"
  image_tool commit --rm "$container" localhost/debian:13-slim
  export_image debian:13-slim trixie
}

build_paxosstore() {
  local digest context=$work/images/context
  digest=$(cat "$archive" "$repo/config/Dockerfile" | sha256sum)
  ! is_built paxosstore "$digest" || return 0
  rm -rf "$context"
  mkdir "$context"
  cp "$archive" "$context"
  image_tool build --isolation chroot --pull-never --file "$repo/config/Dockerfile" \
    --tag "localhost/paxosstore:$version" "$context"
  export_image "paxosstore:$version" "$digest"
}

# The runtime of this machine's SDK stands in for the published image of ASP.NET Core.
build_tally() {
  local digest container part dotnet context=$work/images/tally-build dockerfile=$repo/samples/Tally/Dockerfile
  dotnet publish "$repo/samples/Tally" --runtime "linux-$(dpkg --print-architecture | sed s/amd64/x64/)" \
    -p:PublishReadyToRun=true --output "$context" --disable-build-servers {lock}>&-
  install -D "$work/run/release/paxosctl" "$context/tools/paxosctl"
  digest=$(find "$context" "$dockerfile" -type f -exec sha256sum {} + | sort | sha256sum)
  ! is_built tally "$digest" || return 0

  dotnet=$(dirname "$(realpath "$(command -v dotnet)")")
  container=$(image_tool from --pull-never localhost/debian:13-slim)
  for part in dotnet host shared; do
    image_tool add "$container" "$dotnet/$part" "/usr/share/dotnet/$part"
  done
  # Seven instances share few cores, so they get the runtime settings of the other tests: see Directory.Build.targets.
  image_tool config --env PATH=/usr/share/dotnet:/usr/sbin:/usr/bin --cmd '' \
    --env=DOTNET_{EnableWriteXorExecute,ThreadPool_UnfairSemaphoreSpinLimit,TieredPGO}=0 \
    --env=DOTNET_TC_CallCountThreshold=0x800 "$container"
  image_tool commit --rm "$container" localhost/aspnet:10
  image_tool build --isolation chroot --pull-never --build-arg RUNTIME=localhost/aspnet:10 --file "$dockerfile" \
    --tag localhost/tally:1 "$context"
  export_image tally:1 "$digest"
}

# Provides the node's own store, and paxosctl.
install_programs() {
  local server ctl
  if [ -n "$archive" ]; then
    tar -xzf "$archive" --strip-components=1 -C "$work/run/release"
    return
  fi

  server=$("$repo/scripts/publish.sh" {lock}>&-)
  ctl=$("$repo/scripts/publish.sh" --ctl {lock}>&-)
  [[ $server != *.dll && $ctl != *.dll ]] || die "the node needs native programs; install gcc, or give --archive"
  cp "$server" "$work/run/release/paxosstore"
  cp "$ctl" "$work/run/release/paxosctl"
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
images=debian
[ "${scenarios[*]}" = application ] || images+=' paxosstore'
[[ " ${scenarios[*]} " != *" application "* ]] || images+=' tally'

check_machine
mkdir -p "$work"
exec {lock}>"$work/lock"
flock --nonblock $lock || die "another run uses $work; wait for it"
if [[ -z $archive && $images == *paxosstore* ]]; then
  (cd "$repo" && dotnet tool restore && dotnet cake --target=Release) {lock}>&-
  archive=$(echo "$repo"/artifacts/release/paxosstore-*-linux-*.tar.gz)
fi

source "$repo/tests/System/real-programs/lib/install.sh"
install_from_conda kubernetes-node kubernetes-{server,node,client}=1.34 kubernetes-helm=4 coredns
rm -rf "$work/run"
mkdir -p "$work"/run/{log,release}
install_programs
echo "building the images; the log is $work/image.log"
for image in $images; do "build_$image"; done >"$work/image.log" 2>&1

trap remove_cgroups EXIT
trap 'exit 130' INT TERM
create_cgroups

# The node builds a network of its own, inside the sandbox.
(
  for group in "${cgroups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
  exec env -i PATH="$tools/kubernetes-node/bin:/usr/sbin:/usr/bin" repo="$repo" work="$work" version="$version" \
    images="$images" setpriv --pdeathsig TERM "$repo/scripts/sandbox.sh" --write "$work/run" \
    unshare "${namespaces[@]}" bash "$parts/run.sh" "${scenarios[@]}" </dev/null
)
