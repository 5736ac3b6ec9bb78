#!/usr/bin/env bash
# Checks the output of "dotnet cake --target=Release" and the compose file, without a container engine.
#   sudo tests/System/check-release.sh [archive] [alone] [hosts] [package] [tools] [compose]     (default: all)
# Network namespaces stand in for containers, and /etc/hosts for their DNS. The script runs in the sandbox, so
# it uses no port of the machine and leaves no process behind.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
release=$root/artifacts/release
[ $# -gt 0 ] || set -- archive alone hosts package tools compose

die() { echo "check-release.sh: $*" >&2; exit 1; }

if [ $$ != 1 ]; then
  [ "$(id -u)" = 0 ] || die "run this script as root, because it creates namespaces"
  [ -f "$release/SHA256SUMS" ] || die "there is no release; run 'dotnet cake --target=Release' first"
  programs=(dotnet ip unshare setpriv openssl curl)
  [[ " $* " != *" hosts "* ]] || programs+=(systemctl ssh /usr/sbin/sshd)
  [[ " $* " != *" package "* ]] || programs+=(systemctl ssh /usr/sbin/sshd sudo lintian)
  [[ " $* " != *" compose "* ]] || programs+=(docker-compose jq)
  for program in "${programs[@]}"; do
    command -v "$program" >/dev/null || die "$program is not on the PATH; install it"
  done
  if [[ " $* " == *" compose "* && $(docker-compose version --short) == 1.* ]]; then
    die "docker-compose 1 cannot print JSON; put version 2 or later on the PATH, for example conda-forge's"
  fi
  exec "$root/scripts/sandbox.sh" unshare --net --mount --pid --fork --kill-child --mount-proc bash "$0" "$@"
fi

work=$(mktemp -d --tmpdir paxosstore-release-XXXXXX)
dotnet_root=$(dirname "$(readlink -f "$(command -v dotnet)")")
user=$(sed -n 's/^USER \([0-9]*\).*/\1/p' "$root/config/Dockerfile")
mapfile -t image_environment < <(sed -n 's/^ENV //p' "$root/config/Dockerfile")
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
check=none pids=() hosts=() addresses=() credentials=()

finish() {
  if [ $? = 0 ]; then
    rm -rf "$work"
  else
    tail -n 10 "$work/$check"*.log "$work/last-command.log" >&2 || true
    echo "FAILED; logs and data are in $work" >&2
  fi
}
trap finish EXIT

# eventually <description> <command>...
eventually() {
  local description=$1 start=$SECONDS
  shift
  until "$@" >"$work/last-command.log" 2>&1; do
    [ $((SECONDS - start)) -lt 90 ] || die "timed out: $description"
    sleep 0.5
  done
  echo "ok: $description ($((SECONDS - start)) s)"
}

hide_dotnet() { mount -t tmpfs tmpfs "$dotnet_root"; }
show_dotnet() { umount "$dotnet_root"; }
paxosctl() { env -i "$work/install/paxosctl" "$@"; }
stop_all() { kill "${pids[@]}"; wait "${pids[@]}"; pids=(); }

# round_trip <writer's URL> <reader's URL>
round_trip() {
  local value
  value=$(openssl rand -base64 12)
  post() { curl -fsS --max-time 10 "${credentials[@]}" -d "$2" "$1"; }
  post "$1/v3/kv/put" "{\"key\":\"aw==\",\"value\":\"$value\"}" && post "$2/v3/kv/range" '{"key":"aw=="}' | grep -F "$value"
}

check_archive() {
  hide_dotnet
  for n in 1 2 3; do
    (cd "$work" && exec env -i install/paxosstore --config-file install/config/three-nodes/n$n.conf) 2>"$work/archive-$n.log" &
    pids[n]=$!
  done
  eventually "three members run without .NET" round_trip http://127.0.0.1:2379 http://127.0.0.1:32379
  eventually "the dashboard answers" curl -fsS http://127.0.0.1:2379/ui/
  eventually "paxosctl finds them healthy" paxosctl --endpoints 127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379 status
  cat "$work/last-command.log"
  mkdir "$work/control"
  tar -xzf "$release"/paxosctl-*-"$runtime".tar.gz --strip-components=1 -C "$work/control"
  eventually "the paxosctl archive works alone" env -i "$work/control/paxosctl" status
  eventually "the server answers as etcd" sh -c "env -i '$work/install/lib/etcd' --version | grep '^etcd Version'"
  stop_all
  show_dotnet
}

# Each executable works without the rest of the archive.
check_alone() {
  local n tls=$work/alone/tls members=n1=https://127.0.0.1:12380,n2=https://127.0.0.1:22380,n3=https://127.0.0.1:32380
  local credentials=(--cacert "$tls/ca.crt")
  hide_dotnet
  install -D "$work/install/paxosstore" "$work/alone/server/paxosstore"
  install -D "$work/install/paxosctl" "$work/alone/client/paxosctl"
  alone() { env -i -C "$work/alone" PAXOSCTL_ENDPOINTS=https://127.0.0.1:12379 PAXOSCTL_CACERT="$tls/ca.crt" client/paxosctl "$@"; }
  alone init n1=127.0.0.1 n2=127.0.0.2 n3=127.0.0.3 >/dev/null

  # The members start from flags, so the description would name another cluster.
  rm "$work/alone/cluster.conf"
  for n in 1 2 3; do
    env -i -C "$work/alone" server/paxosstore --name n$n --listen-client-urls https://127.0.0.1:${n}2379 \
      --initial-cluster $members --cert-file tls/n$n.crt --key-file tls/n$n.key --peer-cert-file tls/n$n.crt \
      --peer-key-file tls/n$n.key --peer-trusted-ca-file tls/ca.crt 2>"$work/alone-$n.log" &
    pids[n]=$!
  done
  eventually "three members serve with TLS" round_trip https://127.0.0.1:12379 https://127.0.0.1:32379
  eventually "the dashboard answers" curl -fsS "${credentials[@]}" https://127.0.0.1:22379/ui/
  eventually "paxosctl saves a backup" alone snapshot save first.snapshot
  eventually "the backup is intact" alone snapshot status first.snapshot
  stop_all
  show_dotnet
}

# Installs three hosts from the archive, as docs/operate/install.md says for a cluster without a bucket.
check_hosts() (
  . "$root/tests/System/machines.sh"
  create_network
  trap 'print_journals >"$work/hosts.log"; destroy_all' EXIT
  boot 10.0.0.1 10.0.0.2 10.0.0.3
  mkdir "$work/operator"
  cd "$work/operator"
  cp "$release"/paxosstore-*-"$runtime".tar.gz .
  unset -f paxosctl
  eval "$(sed -n '/<!-- procedure: unpack -->/,/^```$/p' "$root/docs/operate/install.md" | sed '1,2d; $d')"
  paxosctl init n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3 >/dev/null
  paxosctl deploy --yes
  paxosctl doctor
  echo "ok: three hosts run as docs/operate/install.md says"
)

# Installs three hosts from the Debian package. Then one upgrades it, removes it and installs it again.
check_package() {
  lintian --allow-root --fail-on error "$release"/paxosstore_*.deb
  echo "ok: lintian finds no error"
  timeout 300 unshare --net --mount \
    bash -euo pipefail -c "$(declare -f use_package); $(declare -p root release work); use_package"
}

use_package() {
  . "$root/tests/System/machines.sh"
  mount -t tmpfs tmpfs /run
  create_network
  trap 'print_journals >"$work/package.log"; destroy_all' EXIT
  boot 10.0.0.1 10.0.0.2 10.0.0.3
  mkdir "$work/package"
  cd "$work/package"
  cp "$release"/paxosstore_*.deb .
  export PATH=$work/install:$PATH PAXOSCTL_CONFIG_FILE=$PWD/paxosctl.conf
  paxosctl init n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3 >/dev/null
  for host in 10.0.0.{1,2,3}; do
    on "$host" sh -ec 'useradd --create-home --password "*" deployer
      echo "deployer ALL = NOPASSWD: ALL" >/etc/sudoers.d/deployer
      echo "127.0.1.1 $(hostname)" >>/etc/hosts'
  done
  echo 'ssh-user = deployer' >>cluster.conf
  paxosctl deploy --yes
  [ "$(paxosctl deploy)" = "nothing differs" ]
  paxosctl put kept 1
  scp paxosstore_*.deb root@10.0.0.1:
  echo "ok: three hosts run from the package, which a user with sudo has deployed"

  # shellcheck disable=SC2016
  on 10.0.0.1 bash -euo pipefail -c '
    show() { systemctl show --value --property "$1" paxosstore; }

    # The machine may have a policy from this one that lets no package stop a service.
    rm -f /usr/sbin/policy-rc.d
    members=$(paxosctl member list) process=$(show MainPID)
    [[ $(show FragmentPath) == */lib/systemd/system/paxosstore.service ]]

    dpkg-deb --raw-extract paxosstore_*.deb next
    sed -i "s/^Version: .*/Version: 99/" next/DEBIAN/control
    dpkg-deb -Znone --build next next.deb
    dpkg --install next.deb | grep "still runs the former version"
    [ "$(show MainPID)" = "$process" ]
    systemctl restart paxosstore

    dpkg --purge paxosstore
    [ "$(show MainPID)" = 0 ]
    [ ! -e /usr/bin/paxosstore ]
    dpkg --install paxosstore_*.deb
    systemctl enable --now paxosstore
    until [ "$(paxosctl --endpoints 10.0.0.1:2379 get kept)" = 1 ]; do sleep 1; done

    # A member that had lost its data would have a new ID.
    [ "$(paxosctl member list)" = "$members" ]
  '
  echo "ok: an upgrade restarts nothing, and a purge keeps the member's data"
}

check_tools() {
  for package in PaxosStore.Server PaxosStore.Cli; do
    (cd "$work" && dotnet tool install $package --tool-path tools --source "$release/packages" --prerelease)
  done
  DOTNET_ROOT=$dotnet_root "$work/tools/paxosstore" --data-dir "$work/tool-data" 2>"$work/tools.log" &
  pids=($!)
  eventually "the paxosstore tool serves" round_trip http://127.0.0.1:2379 http://127.0.0.1:2379
  eventually "its dashboard answers" curl -fsS http://127.0.0.1:2379/ui/
  eventually "the paxosctl tool reaches it" env DOTNET_ROOT="$dotnet_root" "$work/tools/paxosctl" status
  stop_all
}

# Resolves the name of each member to its current address.
publish_names() {
  local i lines='127.0.0.1 localhost'
  for i in "${!addresses[@]}"; do lines+=$'\n'"10.77.0.${addresses[i]} ${hosts[i]}"; done
  echo "$lines" >"$work/hosts"
}

# start_member <index> <last byte of its address>
start_member() {
  local i=$1 command
  addresses[i]=$2
  ip netns add "m$i"
  ip link add "v$i" type veth peer name eth0 netns "m$i"
  ip link set "v$i" master br0 up
  ip -n "m$i" address add "10.77.0.$2/24" dev eth0
  ip -n "m$i" link set eth0 up
  ip -n "m$i" link set lo up
  mapfile -t command <"$deployment/$i.command"
  # shellcheck disable=SC2016
  ip netns exec "m$i" bash -ec '
    mount -t tmpfs tmpfs /var
    while read -r source target; do
      mkdir -p "$source" "$target"
      chown -R "$1:$1" "$source"
      mount --bind "$source" "$target"
    done <"$0"
    exec setpriv --reuid "$1" --regid "$1" --clear-groups env -i -C /var/lib/paxosstore "${@:2}"
  ' "$deployment/$i.mounts" "$user" PATH="$work/install" "${image_environment[@]}" "${command[@]}" 2>>"$deployment-$i.log" &
  pids[i]=$!
}

# The link goes first, so the other members see neither FIN nor RST, as when a machine fails.
lose_member() {
  ip link delete "v$1"
  kill -KILL "${pids[$1]}"
  wait "${pids[$1]}" 2>/dev/null || true
  ip netns delete "m$1"
}

wipe_member() {
  local source target
  while read -r source target; do
    [[ $target != /var/lib/paxosstore* ]] || rm -rf "$source"
  done <"$deployment/$1.mounts"
}

probe() { curl -fsS --max-time 10 "http://10.77.0.${addresses[$1]}:2379$2"; }
all_ready() { probe 0 /readyz && probe 1 /readyz && probe 2 /readyz; }
all_connected() {
  local i
  for i in 0 1 2; do [ "$(probe $i /metrics | grep -c '^etcd_network_active_peers{.*} 1$')" = 2 ] || return 1; done
}
member_round_trip() { round_trip "http://${hosts[$1]}:2379" "http://${hosts[$2]}:2379"; }
all_have_backups() { [ "$(find "$deployment" -path '*backups*' -name '*.snapshot' | wc -l)" = 3 ]; }

# Writes the members' names to "hosts". Member i gets "i.command" with its variables, program and arguments, and
# "i.mounts" with a source and a target directory on each line.
read_compose_file() {
  local i services
  mkdir "$deployment"
  services=$(docker-compose -f "$root/config/compose.yaml" config --format json | jq '.services | to_entries')
  jq -r '.[].key' <<<"$services" >"$deployment/hosts"
  for i in 0 1 2; do
    jq -r ".[$i].value"' | (.environment | to_entries[] | "\(.key)=\(.value)"), "paxosstore", .command[]' \
      <<<"$services" >"$deployment/$i.command"
    jq -r --arg base "$deployment" ".[$i].value"' | .volumes[] | "\($base)/\(.source) \(.target)"' \
      <<<"$services" >"$deployment/$i.mounts"
  done
}

check_compose() {
  local i deployment=$work/compose
  read_compose_file
  echo "ok: docker-compose config"
  mapfile -t hosts <"$deployment/hosts"
  addresses=()
  publish_names
  hide_dotnet
  for i in 0 1 2; do start_member $i $((10 + i)); done
  for i in 0 1 2; do
    eventually "${hosts[i]} waits for names that do not resolve yet" grep 'name does not resolve' "$deployment-$i.log"
    eventually "its liveness probe passes" probe $i /livez
  done
  ! probe 0 /readyz >/dev/null 2>&1 || die "a member without peers is ready"
  publish_names
  eventually "the members form a cluster by name" all_ready
  eventually "one reads what another wrote" member_round_trip 0 2
  eventually "each has a backup" all_have_backups
  eventually "the dashboard answers" curl -fsS -H 'Host: localhost' "http://${hosts[0]}:2379/ui/"

  lose_member 2
  eventually "two members serve" member_round_trip 0 1
  start_member 2 22
  publish_names
  eventually "the third rejoins from another address" all_ready
  lose_member 0
  eventually "it forms a majority with the second" member_round_trip 2 1

  # For a while, the name of a member leads to another member, as with a stale DNS cache.
  lose_member 1
  start_member 0 11
  eventually "the first runs at the second's old address" probe 0 /livez
  sleep 15
  start_member 1 10
  publish_names
  eventually "two members that swapped addresses rejoin" all_ready
  eventually "all members reach each other" all_connected
  lose_member 0
  eventually "the second and the third form a majority" member_round_trip 1 2

  wipe_member 0
  start_member 0 30
  publish_names
  eventually "the first replaces itself after it has lost its volume" all_ready
  eventually "it reads what another wrote" member_round_trip 1 0
  lose_member 0

  lose_member 1
  lose_member 2
  pids=()
  show_dotnet
}

chmod 755 "$work"
touch "$work/hosts"
mount --bind "$work/hosts" /etc/hosts
mount -t tmpfs tmpfs /run
# That has hidden the home directory of the sandbox, which "dotnet tool" needs.
mkdir -p "$HOME"
publish_names
ip link set lo up
ip link add br0 type bridge
ip address add 10.77.0.1/24 dev br0
ip link set br0 up

(cd "$release" && sha256sum --check --quiet SHA256SUMS)
runtime=linux-$(uname -m | sed 's/x86_64/x64/; s/aarch64/arm64/')
mkdir "$work/install"
tar -xzf "$release"/paxosstore-*-"$runtime".tar.gz --strip-components=1 -C "$work/install"
echo "ok: checksums; $(env -i "$work/install/paxosstore" --version | sed -n 1p)"

for check; do
  echo "== $check"
  case $check in
    archive | alone | hosts | package | tools | compose) "check_$check" ;;
    *) die "unknown check '$check'; choose from archive, alone, hosts, package, tools and compose" ;;
  esac
done
echo "All checks passed."
