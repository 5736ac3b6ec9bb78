# LuaJIT and cjson, which follow a key of each API as APISIX does, also through an offline restore
#
#: LuaJIT with cjson, sending lua-resty-etcd's requests | etcd, Consul | a watch and a blocking query follow a key;
#: member killed; a restore; an offline restore

# No package has lua-resty-etcd, APISIX's client. lua-follow.lua sends the same requests with the same JSON library.
install_program() {
  install_from_debian luajit
  install_from_debian lua-cjson
}

libraries=usr/lib/$(uname -m)-linux-gnu
luajit=(
  env "LD_LIBRARY_PATH=$tools/luajit/$libraries" "LUA_CPATH=$tools/lua-cjson/$libraries/lua/5.1/?.so"
  "$tools/luajit/usr/bin/luajit"
)

# start_follower API
start_follower() {
  start "$1" a "${luajit[@]}" "$lib/../lua-follow.lua" "$1" m1 m2 m3
}

set_color() {
  ctl --endpoints "$(member_urls 2379)" put consul/color "$1"
}

# both_show HOW COLOR
both_show() {
  prints "$1 $2" tail -n 1 "$logs/etcd-a.log" && prints "$2" tail -n 1 "$logs/consul-a.log"
}

# A query that does not block prints a line each time.
both_wait() {
  local before
  before=$(cat "$logs"/{etcd,consul}-a.log | wc -l) && sleep 3 &&
    [ "$(cat "$logs"/{etcd,consul}-a.log | wc -l)" = "$before" ]
}

restore_offline() {
  local member
  for member in "${members[@]}"; do
    kill_host "$member" && rm -r "$member.data" || return 1
  done

  # A restore refuses to replace a cluster that still has a leader, so all members must be gone before the first one.
  for member in "${members[@]}"; do
    ctl offline restore backup.snapshot --replace --data-dir "$member.data" --allow-open-access || return 1
  done
}

follow_the_restore() {
  check "both read the value of the backup" eventually both_show read green
  check "both wait for a change" eventually both_wait
  check "the key changes" eventually set_color "$1"
  check "the watch and the blocking query deliver the change" eventually both_show event "$1"
}

run_scenario() {
  "${luajit[@]}" -e 'print(jit.version .. ", cjson " .. require("cjson")._VERSION)' | note_versions
  check "the key is set" set_color blue
  start_follower etcd
  start_follower consul
  check "both read it" eventually both_show read blue

  kill_member_used_by a
  check "both wait for a change" eventually both_wait
  check "the key changes" eventually set_color green
  check "the watch and the blocking query deliver the change" eventually both_show event green

  check "paxosctl saves a backup" save_backup
  check "the key changes" set_color red
  check "both follow" eventually both_show event red
  check "paxosctl restores the backup" restore_backup
  follow_the_restore yellow

  check "all members are lost, and get the backup" restore_offline
  start_store
  follow_the_restore white
}
