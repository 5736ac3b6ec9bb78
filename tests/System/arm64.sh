#!/usr/bin/env bash
# Cross-compiles both executables for linux-arm64 on Debian (x86-64), and runs three members under qemu-user, with TLS,
# users, a killed leader, a wiped member and a restore. The emulator keeps the memory order of x86-64, so it can't show
# a missing memory barrier.
#   apt-get install clang gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user
#   tests/System/arm64.sh
# It uses ports 2379 and 2380 of 127.0.0.1 to 127.0.0.3. Delete artifacts/arm64 to compile again.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=$root/artifacts/arm64
declare -A pid

fail() { echo "$*" >&2; exit 1; }
step() { echo "== $*"; }

# The emulator is slow with the pointer authentication of newer processors, and with a large reservation for the heap.
emulate=(
  qemu-aarch64 -cpu cortex-a72 -L /usr/aarch64-linux-gnu -E DOTNET_GCHeapHardLimit=20000000
  -E "LD_LIBRARY_PATH=$build/openssl/usr/lib/aarch64-linux-gnu"
)
paxosctl() { "${emulate[@]}" "$build/paxosctl/paxosctl" "$@" --timeout 60; }

finish() {
  local code=$?
  kill -KILL "${pid[@]}" 2>/dev/null || true
  wait 2>/dev/null
  if [ $code -ne 0 ]; then
    tail -n 15 "$work"/*.log >&2 || true
    echo "FAILED" >&2
  fi
  rm -rf "$work"
}

# compile <project> <executable>
compile() {
  [ -e "$build/$2" ] ||
    dotnet publish "$root/src/$1" --configuration Release --runtime linux-arm64 --output "$build/${2%/*}" \
      --artifacts-path "$build/work" -p:Native=true -p:ObjCopyName=aarch64-linux-gnu-objcopy --nologo --verbosity quiet
}

# Private package lists leave the system's architectures alone.
fetch_openssl() (
  [ ! -e "$build/openssl" ] || return 0
  mkdir -p "$work"/apt/{lists,archives}/partial
  cd "$work/apt"
  options=(
    -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State::lists="$PWD/lists" -o Dir::Cache="$PWD"
    -o Dir::State::status=/dev/null -o APT::Sandbox::User=root
  )
  apt-get "${options[@]}" update
  apt-get "${options[@]}" download libssl3
  dpkg -x libssl3_*.deb "$build/openssl"
)

# await <what> <command>...
await() {
  local deadline=$((SECONDS + 180))
  until "${@:2}" >last-command.log 2>&1; do
    ((SECONDS < deadline)) || fail "Waited in vain until $1."
    sleep 1
  done
}

start() {
  "${emulate[@]}" "$build/paxosstore/PaxosStore.Server" --config-file "hosts/$1/paxosstore.conf" >>"$1.log" 2>&1 &
  pid[$1]=$!
}

crash() {
  kill -KILL "${pid[$1]}"
  wait "${pid[$1]}" 2>/dev/null || true
}

call() { curl -fsS --max-time 30 --cacert tls/ca.crt --cert tls/root.crt --key tls/root.key "${@:3}" "$(url "$1")$2"; }
url() { echo "https://127.0.0.${1#n}:2379"; }
has() { [ "$(call "$1" "/kv/$2")" = "$3" ]; }
leads() { call "$1" /metrics | grep -x 'etcd_server_is_leader 1' >/dev/null; }

await_all() {
  local member
  for member in n1 n2 n3; do
    await "$member is ready" call $member /readyz
    await "$member has $1 = $2" has $member "$1" "$2"
  done
}

for program in dotnet clang aarch64-linux-gnu-gcc qemu-aarch64 curl; do
  command -v $program >/dev/null || fail "$program is missing. The top of this script lists the packages."
done
work=$(mktemp -d)
trap finish EXIT
unset "${!PAXOSSTORE_@}" "${!PAXOSCTL_@}"

step "compile"
compile PaxosStore.Server paxosstore/PaxosStore.Server
compile PaxosStore.Cli paxosctl/paxosctl
fetch_openssl
cd "$work"
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY

step "three members with TLS"
"${emulate[@]}" "$build/paxosctl/paxosctl" init n1=127.0.0.1 n2=127.0.0.2 n3=127.0.0.3 >/dev/null
sed -i -E "s#/etc/paxosstore#$PWD#; s#/var/(lib|backups)/paxosstore#$PWD/\1/{name}#" cluster.conf
echo 'paxosstore.election-timeout = 5000' >>cluster.conf
"${emulate[@]}" "$build/paxosctl/paxosctl" render hosts >/dev/null
for member in n1 n2 n3; do
  "${emulate[@]}" "$build/paxosctl/paxosctl" offline bootstrap --config-file hosts/$member/paxosstore.conf >/dev/null
  start $member
done
await "the cluster takes a write" paxosctl put first 1
await_all first 1

step "users"
echo secret | paxosctl user add root
paxosctl auth enable --allow-lockout
paxosctl --user root:secret put second 2
! paxosctl --user root:wrong get second 2>/dev/null || fail "A wrong password signs in."

step "300 writes from 8 connections"
call n1 '/kv/many/[1-300]' --no-progress-meter --parallel --parallel-max 8 -X PUT -d value >/dev/null
[ "$(paxosctl get many/ --prefix --keys-only | wc -l)" = 300 ] || fail "Keys are missing."

step "the leader is killed, and returns"
leader=$(for member in n1 n2 n3; do ! leads $member || echo $member; done)
crash "$leader"
await "two members take a write" paxosctl put third 3
start "$leader"
await_all third 3

step "a member loses its data, and replaces itself"
crash n3
rm -r lib/n3
start n3
await_all many/300 value

step "a backup and a restore"
paxosctl snapshot save backup.snapshot
paxosctl put first changed
paxosctl restore backup.snapshot --yes
await_all first 1

step "every member stops cleanly"
paxosctl status
for member in n1 n2 n3; do
  kill "${pid[$member]}"
  wait "${pid[$member]}" || fail "$member has exit code $?."
done
echo "All checks passed."
