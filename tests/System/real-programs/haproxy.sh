# HAProxy, which finds 30 instances of a service in Consul DNS
#
#: HAProxy | Consul DNS | `server-template` with 30 instances; member killed; an instance fails and returns; a restore

install_program() {
  install_from_debian haproxy
}

# The instances are one HAProxy on host b that answers with the address that was called.
start_instances() {
  local i
  mkdir -p b/consul.d
  for i in {101..130}; do
    ip -n b address add "10.0.0.$i/24" dev eth0
    cat >"b/consul.d/web-$i.hcl" <<HCL
service {
  id      = "web-$i"
  name    = "web"
  address = "10.0.0.$i"
  port    = 9000
  check {
    http     = "http://10.0.0.$i:9000/"
    interval = "5s"
  }
}
HCL
  done

  start_haproxy b <<'CONFIG'
frontend instances
  bind :9000
  http-request return status 200 content-type text/plain lf-string "%[dst]\n"
CONFIG
}

start_balancer() {
  start_haproxy a <<'CONFIG'
resolvers large
  nameserver agent 127.0.0.1:8600
  accepted_payload_size 8192
resolvers standard
  nameserver agent 127.0.0.1:8600
listen by-srv
  bind :80
  server-template web 30 _web._tcp.service.consul resolvers large init-addr none
listen by-address
  bind :81
  server-template web 30 web.service.consul:9000 resolvers standard resolve-prefer ipv4 init-addr none
CONFIG
}

# start_haproxy HOST <CONFIG
start_haproxy() {
  cat >"$1/haproxy.cfg" <<CONFIG
global
  maxconn 200
defaults
  mode http
  balance roundrobin
  timeout connect 2s
  timeout client 10s
  timeout server 10s
$(cat)
CONFIG
  start haproxy "$1" "${haproxy[@]}" -f "$1/haproxy.cfg"
}

instances_reached() {
  http c --fail-early 'a:80/[1-60]' | sort -u | wc -l
}

run_scenario() {
  haproxy=(env "LD_LIBRARY_PATH=$tools/haproxy/usr/lib/$(uname -m)-linux-gnu" "$tools/haproxy/usr/sbin/haproxy")
  "${haproxy[@]}" -v | sed -n '1s/ - .*//p' | note_versions
  start_instances
  start_agents a b
  check "30 instances from consul.d are healthy" eventually prints 30 consul_get a 'health/service/web?passing' length
  start_balancer
  check "requests reach all 30 through SRV records" eventually prints 30 instances_reached
  check "A records work with the default DNS buffer" eventually http c a:81

  kill_member_used_by a
  # HAProxy keeps its servers for 30 seconds after the last DNS answer.
  check "requests still reach all 30, and none fails" throughout 35 prints 30 instances_reached
  check "A records still work" http c a:81

  check "paxosctl saves a backup" save_backup
  check "paxosctl restores it" restore_backup
  check "requests still reach all 30, and none fails" throughout 35 prints 30 instances_reached
  check "one instance loses its address" ip -n b address delete 10.0.0.130/24 dev eth0
  check "its check fails, and HAProxy removes it" eventually prints 29 instances_reached
  check "the instance returns" ip -n b address add 10.0.0.130/24 dev eth0
  check "requests reach all 30 again" eventually prints 30 instances_reached
}
