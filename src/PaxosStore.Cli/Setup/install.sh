#!/bin/sh
# Installs the member of this folder as the systemd service "paxosstore", or its agent as "paxosstore-agent", and starts
# it. Run it as root:
#
#   ./install.sh [--new-cluster] [--no-start] paxosstore-VERSION-RUNTIME.tar.gz
#
# --new-cluster  lets the member found a new, empty cluster, once. Use it on every host of the first installation, and
#                never for a host that replaces a lost one. Without it, a member without data only joins a cluster.
# --no-start     does not start the service, such as before a restore.
#
# Omit the archive if paxosstore and paxosctl are installed already, such as by the Debian package.
# "paxosctl init" writes the folder.
set -eu
folder=$(dirname "$0")
service=paxosstore settings="paxosstore.conf paxosctl.conf"
[ ! -e "$folder/agent.env" ] || service=paxosstore-agent settings="agent.env agent.token default.token"
config=/etc/$service packaged=/lib/systemd/system/$service.service

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

status() {
  systemctl show --property StatusText --value $service
}

# The unit stops Consul's agent. A host must not be left without either.
start_agent() {
  consul=$(systemctl is-active consul || true) seconds=0
  systemctl restart $service || seconds=20
  until status | grep -q ^serving; do
    if [ $((seconds += 1)) -gt 20 ]; then
      reason=$(status)
      systemctl disable --quiet --now $service
      [ "$consul" != active ] || systemctl start consul
      rm -rf $config.failed
      mv $config $config.failed
      fail "the agent does not work (${reason:-it did not start}), so it is off; see 'journalctl -u $service'"
    fi
    sleep 1
  done
  ! systemctl is-enabled --quiet consul 2>/dev/null || systemctl disable --quiet consul
}

starts=true founds=false archive=
for argument; do
  case $argument in
    --new-cluster) founds=true ;;
    --no-start) starts=false ;;
    -*) fail "unknown option $argument; the options are --new-cluster and --no-start" ;;
    *)
      [ -z "$archive" ] || fail "specify one archive, not both $archive and $argument"
      archive=$argument
      ;;
  esac
done

[ "$(id -u)" = 0 ] || fail "run this script as root"
[ -d /run/systemd/system ] || fail "systemd is not running; see docs/operate/install.md for other ways to run a member"
for name in $settings $(cd "$folder" && echo tls/*); do
  [ -f "$folder/$name" ] || fail "$folder/$name is missing; run the script in a complete folder of 'paxosctl init'"
  [ ! -e "$config/$name" ] || cmp -s "$folder/$name" "$config/$name" ||
    fail "$config/$name exists with another content, so nothing was changed. To keep $config, run" \
      "'systemctl enable --now $service'. To replace it, move it away, and use a new copy of the folder"
done

if [ $founds = true ]; then
  [ $service = paxosstore ] || fail "an agent founds no cluster; omit --new-cluster"

  # A member with data must not be stopped below.
  data=$(sed -n 's/^ *data-dir *= *"\(.*\)" *$/\1/p' "$folder/paxosstore.conf")
  [ ! -e "$data/identity" ] ||
    fail "the member in $data has a cluster already, so nothing was changed; omit --new-cluster"
fi

if [ -n "$archive" ]; then
  # The archive's programs would hide those of the package, and of all its upgrades.
  [ ! -e $packaged ] || fail "the Debian package is installed, so nothing was changed; omit the archive"

  # A directory of its own keeps a wrong archive from damaging an installed version.
  mkdir -p /opt
  unpacked=$(mktemp -d /opt/paxosstore.XXXXXX)
  trap 'rm -rf "$unpacked"' EXIT
  tar -xzf "$archive" --strip-components=1 -C "$unpacked" || fail "can't unpack $archive; specify the release archive"
  "$unpacked/paxosstore" --version >/dev/null || fail "$archive has no paxosstore that runs on this host"
  chmod 755 "$unpacked"
  rm -rf /opt/paxosstore
  mv "$unpacked" /opt/paxosstore
  ln -sf /opt/paxosstore/paxosstore /opt/paxosstore/paxosctl /usr/local/bin/
fi
command -v paxosstore >/dev/null || fail "paxosstore is not installed; specify the release archive"

id $service >/dev/null 2>&1 ||
  useradd --system --user-group --home-dir /var/lib/$service --shell /usr/sbin/nologin $service

# The service can read its configuration and its own key, and change neither. Only root can read root's key.
install -d -m 755 $config $config/tls
if [ $service = paxosstore ]; then
  install -d -o paxosstore -g paxosstore -m 700 /var/lib/paxosstore /var/backups/paxosstore
  install -m 644 "$folder/paxosctl.conf" $config
  install -m 640 -g paxosstore "$folder/paxosstore.conf" $config
  [ ! -e "$folder/paxosstore.env" ] || install -m 600 "$folder/paxosstore.env" $config
else
  for name in $settings; do install -m 640 -g $service "$folder/$name" $config; done

  # The agent reads the definitions of Consul's agent.
  mkdir -p /etc/consul.d
  ! getent group consul >/dev/null || usermod --append --groups consul $service
fi
for file in "$folder"/tls/*; do
  case $file in
    *.crt | *.crl) install -m 644 "$file" $config/tls ;;
    */root.key) install -m 600 "$file" $config/tls ;;
    *) install -m 640 -g $service "$file" $config/tls ;;
  esac
done

# The Debian package has its own unit, which its upgrades renew.
[ -e $packaged ] || install -m 644 "$folder/$service.service" /etc/systemd/system
systemctl daemon-reload
systemctl enable --quiet $service
if [ $founds = true ]; then
  # A member that was installed without the option is waiting.
  systemctl stop paxosstore
  paxosctl offline found --config-file $config/paxosstore.conf >/dev/null
fi
if [ $starts = false ]; then
  echo "$service is installed; start it with 'systemctl start $service'"
  exit
fi
if [ $service = paxosstore-agent ]; then
  start_agent
fi
systemctl start $service || fail "the service did not start; 'journalctl -u $service' shows why"
echo "$service is running: $(status)"
