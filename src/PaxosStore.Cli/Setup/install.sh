#!/bin/sh
# Installs the member of this folder as the systemd service "paxosstore", and starts it. Run it as root:
#
#   ./install.sh [--new-cluster] [--no-start] paxosstore-VERSION-RUNTIME.tar.gz
#
# --new-cluster  lets the member found a new, empty cluster, once. Use it on every host of the first installation, and
#                never for a host that replaces a lost one. Without it, a member without data only joins a cluster.
# --no-start     does not start the service, such as before a restore.
#
# Omit the archive if paxosstore and paxosctl are installed already. "paxosctl init" writes the folder.
set -eu
folder=$(dirname "$0")
config=/etc/paxosstore

fail() {
  echo "install.sh: $*" >&2
  exit 1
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
for file in "$folder"/paxosstore.conf "$folder"/paxosctl.conf "$folder"/tls/*; do
  [ -f "$file" ] || fail "$file is missing; run the script in a complete folder of 'paxosctl init'"
  installed=$config/${file#"$folder"/}
  [ ! -e "$installed" ] || cmp -s "$file" "$installed" ||
    fail "$installed exists with another content, so nothing was changed; move $config away to replace it"
done

# A member with data must not be stopped below.
data=$(sed -n 's/^ *data-dir *= *"\(.*\)" *$/\1/p' "$folder/paxosstore.conf")
[ $founds = false ] || [ ! -e "$data/identity" ] ||
  fail "the member in $data has a cluster already, so nothing was changed; omit --new-cluster"

if [ -n "$archive" ]; then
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

id paxosstore >/dev/null 2>&1 ||
  useradd --system --user-group --home-dir /var/lib/paxosstore --shell /usr/sbin/nologin paxosstore
install -d -o paxosstore -g paxosstore -m 700 /var/lib/paxosstore /var/backups/paxosstore

# The service can read its configuration and its own key, and change neither. Only root can read root's key.
install -d -m 755 $config $config/tls
install -m 644 "$folder/paxosctl.conf" $config
install -m 640 -g paxosstore "$folder/paxosstore.conf" $config
[ ! -e "$folder/paxosstore.env" ] || install -m 600 "$folder/paxosstore.env" $config
for file in "$folder"/tls/*; do
  case $file in
    *.crt | *.crl) install -m 644 "$file" $config/tls ;;
    */root.key) install -m 600 "$file" $config/tls ;;
    *) install -m 640 -g paxosstore "$file" $config/tls ;;
  esac
done

install -m 644 "$folder/paxosstore.service" /etc/systemd/system
systemctl daemon-reload
systemctl enable --quiet paxosstore
if [ $founds = true ]; then
  # A member that was installed without the option is waiting.
  systemctl stop paxosstore
  paxosctl offline found --config-file $config/paxosstore.conf >/dev/null
fi
if [ $starts = false ]; then
  echo "paxosstore is installed; start it with 'systemctl start paxosstore'"
  exit
fi
systemctl start paxosstore || fail "the service did not start; 'journalctl -u paxosstore' shows why"
echo "paxosstore is running: $(systemctl show --property StatusText --value paxosstore)"
