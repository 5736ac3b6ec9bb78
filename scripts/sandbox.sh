#!/usr/bin/env bash
# Runs a command where it can't harm this machine. Every suite that needs root runs in here. See --help.
set -euo pipefail

script=$(realpath "${BASH_SOURCE[0]}")
repo=$(dirname "$(dirname "$script")")

usage() {
  cat <<'TEXT'
Runs a command as root in a sandbox. Build first, because the sandbox has no network:

  dotnet build && sudo scripts/sandbox.sh dotnet test --no-build tests/PaxosStore.Cluster.Tests --filter PowerCutTests

  scripts/sandbox.sh [--write DIRECTORY]... COMMAND...

The command gets
  * its own network, mounts and processes. It fails if it tries to reach a name server or an IPv4 address outside;
  * this machine's files read-only, except for the checkout, each --write, and a new $TMPDIR that a failure keeps;
  * an empty /tmp, /run and $HOME, and no device of the machine but free loop devices;
  * half of the machine's memory, if the kernel offers a limit.

However the command or this script ends, no process, mount, frozen disk or control group is left.
TEXT
}

die() {
  echo "sandbox.sh: $*" >&2
  exit 2
}

warn() { echo "sandbox.sh: $*" >&2; }

# --- Limits

# own_group CONTROLLER
# Prints the directory of this process's control group. An empty controller means cgroup v2.
own_group() {
  local mount
  if [ -n "$1" ]; then
    mount=$(findmnt --noheadings --first-only --types cgroup --options "$1" --output TARGET) || return
  else
    mount=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || return
  fi
  realpath -e "$mount$(sed -n "s/^[0-9]*:$1://p" /proc/self/cgroup)" 2>/dev/null
}

# Prints the directories for the sandbox's control groups. It gets one of cgroup v2 even if the limits are those of
# v1, because the groups of tests/System/machines.sh must end with the sandbox.
choose_groups() {
  local controller own parent
  for controller in memory pids; do
    if own=$(own_group $controller) && [ -w "$own" ]; then echo "$own/$name"; fi
  done

  own=$(own_group '') || return 0

  # A group of v2 that has processes can't give limits to its children, so an ancestor does.
  parent=$own
  while [ -e "$parent/cgroup.procs" ] && ! grep -qw memory "$parent/cgroup.subtree_control"; do
    parent=$(dirname "$parent")
  done
  [ -w "$parent/cgroup.procs" ] || parent=$own
  [ ! -w "$parent" ] || echo "$parent/$name"
}

create_groups() {
  local group file bytes has_limit=''
  bytes=$(($(awk '/^MemTotal:/ { print $2 }' /proc/meminfo) * 1024 / 2))
  for group in "${groups[@]}"; do
    mkdir "$group"
    [ ! -e "$group/pids.max" ] || echo 16384 >"$group/pids.max"
    for file in memory.max memory.limit_in_bytes; do
      [ -e "$group/$file" ] || continue
      echo $bytes >"$group/$file"
      has_limit=1
    done
  done
  [ -n "$has_limit" ] || warn "this kernel offers no limit on memory, so the command has none"
}

# --- Inside

# The command may create control groups below the sandbox's, but change no others.
list_own_groups() {
  local controller
  for controller in memory pids ''; do own_group "$controller" | grep "/$name\$" || true; done
}

protect_files() {
  local target descriptor
  local -A descriptors
  for target in "$repo" "$directory" "${writable[@]}" $(list_own_groups); do
    exec {descriptor}<"$target"
    descriptors[$target]=$descriptor
  done

  findmnt --list --noheadings --output TARGET | grep -vE '^/(dev|proc|run|tmp)(/|$)' | while IFS= read -r target; do
    # Another mount may hide this one.
    if mountpoint --quiet "$target"; then mount -o remount,bind,ro "$target"; fi
  done
  for target in /run /tmp /var/tmp; do mount -t tmpfs tmpfs $target; done
  chmod 755 /run

  # A descriptor reaches its directory even below the old /tmp.
  for target in "${!descriptors[@]}"; do
    descriptor=${descriptors[$target]}
    mkdir -p "$target"
    mount --no-canonicalize --bind "/proc/self/fd/$descriptor" "$target"
    mount -o remount,bind,rw "$target"
    exec {descriptor}<&-
  done

  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  [ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null /proc/sysrq-trigger
}

# Patroni, for one, arms /dev/watchdog if it can open it, and its kill -9 then resets the machine.
replace_devices() {
  local new=/run/dev number mounted
  mkdir $new
  mount -t tmpfs -o mode=755 tmpfs $new
  mkdir $new/{shm,pts}
  cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} $new
  mount -t tmpfs tmpfs $new/shm
  mount -t devpts -o newinstance,ptmxmode=666 devpts $new/pts
  ln -s pts/ptmx $new/ptmx
  if [ -e /dev/loop-control ]; then
    cp -a /dev/loop-control $new
    mounted=$(</proc/self/mounts)
    for number in {0..63}; do
      [[ $mounted == *"/dev/loop$number "* ]] || mknod -m 600 "$new/loop$number" b 7 "$number"
    done
  fi
  mount --no-mtab --move $new /dev
}

# The default route ends at a bridge without ports. It exists only so that the firewall sees and lists each attempt.
create_network() {
  local resolver
  ip link set lo up
  ip link add name outside up type bridge
  ip address add 192.0.2.254/32 dev outside
  ip route add default dev outside
  iptables -A OUTPUT -o outside -p igmp -j DROP
  iptables -A OUTPUT -o outside -m recent --name outside --rdest --set -j REJECT --reject-with icmp-net-unreachable

  # A name server on loopback would hide the lookups. The file may be a link into /run.
  resolver=$(realpath -m /etc/resolv.conf)
  echo 'nameserver 192.0.2.53' >/run/resolver
  [[ $resolver != /run/* ]] || install -D /run/resolver "$resolver"
  [ ! -e "$resolver" ] || mount --bind /run/resolver "$resolver"
}

# This shell is the first process of the namespaces. When it ends, the kernel ends all others.
run_inside() {
  local code=0 outside
  protect_files
  replace_devices
  create_network
  cd "$PWD" || die "the sandbox hides $PWD; start in the checkout"
  mkdir /run/home
  export NUGET_PACKAGES=${NUGET_PACKAGES:-${HOME:-/root}/.nuget/packages}
  export HOME=/run/home TMPDIR=$directory PAXOSTEST_SANDBOX=$name

  # In a new home directory, the .NET SDK would greet its user, make a certificate and call home.
  export DOTNET_NOLOGO=1 DOTNET_GENERATE_ASPNET_CERTIFICATE=false DOTNET_CLI_TELEMETRY_OPTOUT=1
  export DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=true DOTNET_SKIP_WORKLOAD_INTEGRITY_CHECK=true
  setpriv --bounding-set -sys_boot,-sys_module,-sys_time,-sys_rawio "$@" || code=$?

  kill -KILL -1 2>/dev/null || true
  thaw_disks || true
  outside=$(sed 's/^src=\([^ ]*\).*/\1/' /proc/net/xt_recent/outside | paste -sd ' ')
  outside=${outside/192.0.2.53/a name server}
  [ -z "$outside" ] || die "the command tried to reach $outside; tests may reach only loopback"
  exit $code
}

# --- Cleanup

# Thaws the disks that carry the sandbox's name as their label. Fails if there is none.
# No signal ends a process that waits for a frozen disk, and a frozen disk outlives its last mount.
thaw_disks() {
  local file device code=1
  for file in /sys/block/loop*/loop; do
    device=/dev/$(basename "${file%/loop}")

    # While the device is open, the kernel can't give it to somebody else.
    if thaw_if_ours "$device" 2>/dev/null <"$device"; then code=0; fi
  done
  return $code
}

thaw_if_ours() {
  [ "$(blkid --probe --output value --match-tag LABEL "$1")" = "$name" ] || return 1

  # fsfreeze fails for a disk that is not frozen.
  unshare --mount sh -c 'mount "$0" /tmp && fsfreeze --unfreeze /tmp' "$1" || true
}

# The sandbox's processes have been killed, but may not have ended yet.
clean_up() {
  local group end=$((SECONDS + 60))
  while thaw_disks; do
    [ $SECONDS -lt $end ] || die "a disk with the label $name is still in use; see losetup --list"
    sleep 0.2
  done
  for group in "${groups[@]}"; do
    until [ ! -d "$group" ] || find "$group" -depth -type d -delete 2>/dev/null; do
      [ $SECONDS -lt $end ] || die "processes are left in $group"
      sleep 0.1
    done
  done
}

# --- Outside

# interrupt PROCESS EXIT_CODE
interrupt() {
  { kill -KILL "$1" && wait "$1"; } 2>/dev/null || true
  exit "$2"
}

run_outside() {
  local program lifeline first code=0
  [ "$(id -u)" = 0 ] || die "creating namespaces needs root; run this script with sudo"
  for program in unshare setpriv findmnt blkid fsfreeze ip iptables; do
    command -v $program >/dev/null || die "$program is not in the PATH; scripts/install-test-tools.sh installs it"
  done

  # The name is also a label of ext4, which has at most 16 characters.
  directory=$(realpath "$(mktemp -d --tmpdir sandbox-XXXXXX)")
  name=$(basename "$directory")
  chmod 1777 "$directory"
  mapfile -t groups < <(choose_groups)

  # A timeout may end this script with SIGKILL, and its whole process tree or group with it. So a process outside of
  # both waits for the end of a pipe that only this script holds, and then cleans up.
  exec {lifeline}> >(exec setsid --fork "$script" --clean-up "$name" "${groups[@]}" >/dev/null)
  trap clean_up EXIT

  # cgroup v1 refuses a memory limit while a signal is pending, and this shell gets SIGCHLD when the pipe's setsid
  # ends. A subshell does not get that signal.
  (create_groups)

  # A shell starts a background job without input, and lets it ignore SIGINT and SIGQUIT. The command needs all three.
  (
    for group in "${groups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
    exec setpriv --pdeathsig KILL env --default-signal=INT,QUIT \
      unshare --net --mount --ipc --uts --pid --mount-proc --kill-child \
      "$script" "${options[@]}" --inside "$directory" "$@"
  ) <&0 {lifeline}>&- &
  first=$!
  trap 'interrupt $first 130' INT HUP
  trap 'interrupt $first 143' TERM
  wait $first || code=$?
  if [ $code = 0 ]; then
    rm -rf --one-file-system "$directory"
  elif ! rmdir "$directory" 2>/dev/null; then
    warn "the command has failed; its temporary files stay in $directory"
  fi
  exit $code
}

writable=() options=()
while [ "${1:-}" = --write ]; do
  [ -d "${2:-}" ] || die "--write needs a directory that exists"
  writable+=("$(realpath "$2")")
  options+=(--write "$(realpath "$2")")
  shift 2
done

case ${1:---help} in
  -h | --help) usage ;;
  --inside)
    [ $$ = 1 ] || die "--inside is for this script's own use"
    directory=$2 name=$(basename "$2")
    run_inside "${@:3}"
    ;;
  --clean-up)
    name=$2 groups=("${@:3}")
    cat
    clean_up
    ;;
  -*) die "there is no option $1; see --help" ;;
  *) run_outside "$@" ;;
esac
