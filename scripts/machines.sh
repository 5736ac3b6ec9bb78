# shellcheck shell=bash
# Simulates machines for the procedures in docs/. Each runs a real systemd, in namespaces of its own and on a private
# copy-on-write view of this machine's root. Only ssh and scp are imitations.
# Source this file as root, in new network, mount and PID namespaces whose /run is a tmpfs.

machines=/run/machines

create_network() {
  local own
  own=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)
  mkdir $machines
  ln -s "$(mktemp -d "$own/machines-XXXXXX")" $machines/cgroup
  ip link set lo up
  ip link add name switch up type bridge
  ip address add 10.0.0.254/24 dev switch
}

# boot ADDRESS...
# Starts new machines, or those that power_off has ended.
boot() {
  local address
  for address; do
    local directory=$machines/$address link=host${address##*.}
    mkdir -p "$directory"/{upper,work,root} "$machines/cgroup/$address"
    ip netns add "$address"
    ip link add name "$link" up master switch type veth peer name eth0 netns "$address"

    # A machine that replaces another has its hardware address, so that no neighbor cache is stale.
    ip -n "$address" link set eth0 address "$(printf '02:00:00:00:00:%02x' "${address##*.}")" up
    ip -n "$address" link set lo up
    ip -n "$address" address add "$address/24" dev eth0
    (
      echo $BASHPID >"$machines/cgroup/$address/cgroup.procs"
      exec nsenter --net="/run/netns/$address" unshare --mount --pid --uts --ipc --cgroup --fork \
        bash -euc "$(declare -f start_systemd); start_systemd $directory $link"
    ) </dev/null >"$directory/boot.log" 2>&1 &
    echo $! >"$directory/parent"
    disown
  done

  for address; do
    until [ -S "/proc/$(init_of "$address")/root/run/systemd/private" ]; do
      kill -0 "$(cat "$machines/$address/parent")" || { cat "$machines/$address/boot.log" >&2; return 1; }
      sleep 0.05
    done
    on "$address" systemctl start multi-user.target
  done
}

# start_systemd DIRECTORY HOST_NAME
start_systemd() {
  local node units=/lib/systemd/system
  mount -t overlay overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$1/root"
  cd "$1/root"
  mount -t proc proc proc
  mount --bind -o ro proc/sys proc/sys
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=755 tmpfs run
  mount -t tmpfs tmpfs tmp
  mount -t tmpfs -o mode=755 tmpfs dev
  for node in null zero full random urandom tty; do cp -a /dev/$node dev/; done
  ln -s /proc/self/fd dev/fd
  ln -s pts/ptmx dev/ptmx
  pivot_root . mnt
  umount --lazy /mnt

  # The machine starts only the journal, and lacks what this one may have of an installation.
  if [ "$(cat /etc/hostname)" != "$2" ]; then
    rm -rf /etc/systemd/system/* $units/*.wants $units-generators /{etc,opt,var/lib,var/backups}/paxosstore
    mkdir $units/sysinit.target.wants
    ln -s ../systemd-journald.service $units/sysinit.target.wants/
    cat /proc/sys/kernel/random/uuid | tr -d - >/etc/machine-id
    echo "$2" >/etc/hostname
  fi
  exec env -i container=other setpriv --bounding-set -sys_module,-sys_time,-sys_rawio \
    /lib/systemd/systemd --unit=multi-user.target
}

init_of() { pgrep --parent "$(cat "$machines/$1/parent")"; }

# on ADDRESS COMMAND...
on() {
  nsenter --target "$(init_of "$1")" --mount --pid --net --uts --ipc \
    env -i -C /root HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "${@:2}"
}

# Ends a machine at once, and keeps its disk.
power_off() {
  ip link delete "host${1##*.}"
  kill -KILL "$(init_of "$1")"
  until grep --quiet 'populated 0' "$machines/cgroup/$1/cgroup.events"; do sleep 0.05; done
  ip netns delete "$1"
  find "$machines/cgroup/$1" -depth -type d -delete
  rm "$machines/$1/parent"
}

# Ends a machine at once, and loses its disk.
destroy() {
  power_off "$1"
  rm -rf "${machines:?}/$1"
}

# Control groups would outlive the namespaces.
destroy_all() {
  local address
  for address in $(list_machines); do destroy "$address"; done
  rmdir "$(readlink $machines/cgroup)"
}

list_machines() { find $machines -mindepth 2 -maxdepth 2 -name parent -printf '%P\n' | cut -d/ -f1 | sort; }

print_journals() {
  local address
  for address in $(list_machines); do
    echo "--- $address"
    on "$address" journalctl --unit "paxosstore*" --unit patroni --output cat "$@"
  done
}

# ssh root@ADDRESS COMMAND...
ssh() { on "${1#root@}" sh -c "${*:2}"; }

# scp [OPTION...] FILE... root@ADDRESS:[DIRECTORY]
# As with the real program, a file that exists keeps its owner and its mode.
scp() {
  local file name target=${*: -1}
  local host=${target%%:*} directory=${target#*:}
  while [[ $1 == -* ]]; do shift; done
  for file in "${@:1:$#-1}"; do
    name=$(basename "$file")
    if [ -f "$file" ] && on "${host#root@}" test -f "${directory:-.}/$name"; then
      on "${host#root@}" dd status=none of="${directory:-.}/$name" <"$file" || return
    else
      tar -c -C "$(dirname "$file")" "$name" | on "${host#root@}" tar -x --overwrite -C "${directory:-.}" || return
    fi
  done
}
