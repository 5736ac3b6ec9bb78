#!/bin/sh
# Installs the member of this folder as the systemd service "paxosstore", and starts it. Run it as root:
#
#   ./install.sh paxosstore-VERSION-RUNTIME.tar.gz
#
# Before a restore, put --no-start first: members that start without data found a new, empty cluster.
# Omit the archive if paxosstore and paxosctl are installed already. "paxosctl init" writes the folder.
set -eu
folder=$(dirname "$0")
config=/etc/paxosstore

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

starts=true
if [ "${1:-}" = --no-start ]; then
  starts=false
  shift
fi

[ "$(id -u)" = 0 ] || fail "run this script as root"
[ $# -le 1 ] || fail "specify one archive, not $#"
[ -d /run/systemd/system ] || fail "systemd is not running; see docs/operate/install.md for other ways to run a member"
for file in "$folder"/paxosstore.conf "$folder"/paxosctl.conf "$folder"/tls/*; do
  [ -f "$file" ] || fail "$file is missing; run the script in a complete folder of 'paxosctl init'"
  installed=$config/${file#"$folder"/}
  [ ! -e "$installed" ] || cmp -s "$file" "$installed" ||
    fail "$installed exists with another content, so nothing was changed; move $config away to replace it"
done

if [ $# = 1 ]; then
  # A directory of its own keeps a wrong archive from damaging an installed version.
  mkdir -p /opt
  unpacked=$(mktemp -d /opt/paxosstore.XXXXXX)
  trap 'rm -rf "$unpacked"' EXIT
  tar -xzf "$1" --strip-components=1 -C "$unpacked" || fail "can't unpack $1; specify the release archive"
  "$unpacked/paxosstore" --version >/dev/null || fail "$1 has no paxosstore that runs on this host"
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
for file in "$folder"/tls/*; do
  case $file in
    *.crt) install -m 644 "$file" $config/tls ;;
    */root.key) install -m 600 "$file" $config/tls ;;
    *) install -m 640 -g paxosstore "$file" $config/tls ;;
  esac
done

install -m 644 "$folder/paxosstore.service" /etc/systemd/system
systemctl daemon-reload
systemctl enable --quiet paxosstore
if [ $starts = false ]; then
  echo "paxosstore is installed; start it with 'systemctl start paxosstore'"
  exit
fi
systemctl start paxosstore || fail "the service did not start; 'journalctl -u paxosstore' shows why"
echo "paxosstore is running: $(systemctl show --property StatusText --value paxosstore)"
