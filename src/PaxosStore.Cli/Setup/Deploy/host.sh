# shellcheck shell=sh
# The part of "paxosctl deploy" that runs as root on a host: host.sh SERVICE ACTION [ARGUMENT...]
# Every action can be repeated after an interruption, and none deletes data.
set -eu
umask 022

# The secure_path of Red Hat's sudo lacks the directory of the programs.
PATH=/usr/local/bin:$PATH
service=$1
shift
config=/etc/$service
packaged=/lib/systemd/system/$service.service

# Has the release, the digest of each file as it was written, and the mark "restart" until the service uses them.
# The file "deploy" identifies the last deploy that has changed this host, and "mount" names the data's mount point.
record=$config/.deployed

fail() {
  echo "$*" >&2
  exit 1
}

show() { systemctl show --value --property "$1" "$service"; }
is_running() { [ "$(show MainPID)" != 0 ]; }
digest() { sha256sum <"$1" | cut -d ' ' -f 1; }

path_of() {
  case $1 in
    *.service | *.service.d/*) echo "/etc/systemd/system/$1" ;;
    *) echo "$config/$1" ;;
  esac
}

# describe_data DIRECTORY
describe_data() {
  if [ -e "$1/fenced" ]; then
    echo fenced
  elif [ -e "$1/identity" ]; then
    echo present
  elif [ -e "$1/restore.json" ] && ls -d "$1".before-recovery-* >/dev/null 2>&1; then
    # "offline recover" has prepared the survivor's data, which is newer than any backup.
    echo present
  elif [ -e "$1/bootstrap.json" ] || [ -e "$1/restore.json" ]; then
    echo prepared
  else
    echo empty
  fi
}

# find_mount PATH, which need not exist
find_mount() {
  path=$1
  until [ -e "$path" ]; do path=$(dirname "$path"); done
  findmnt --noheadings --output TARGET --target "$path" | tail -n 1
}

# The data on an unmounted disk is not lost. A cluster that was restored beneath the mount point would vanish as soon as
# somebody mounts the disk, and the old cluster would serve again without meeting its successor.
require_disk() {
  [ -n "$data" ] && [ -s "$record/mount" ] || return 0
  before=$(cat "$record/mount") now=$(find_mount "$data")
  [ "$now" = "$before" ] ||
    fail "the data was on the disk at $before, but $data is now empty and on the disk at $now: correct the mounts." \
      "If the data is lost for good, delete $record/mount"
}

# Somebody may have installed another version since the last deploy.
describe_program() { program=$(command -v paxosstore) && stat --dereference --format '%s %Y' "$program"; }
has_release() { [ -s "$record/release" ] && [ "$(describe_program)" = "$(cat "$record/program")" ]; }

# inspect DATA-DIRECTORY FILE...
inspect() {
  if [ -n "$data" ] && [ ! -e "$data/identity" ] && [ -e "$1/identity" ]; then
    echo moved
    data=$1
  fi
  state=$(describe_data "${data:-$1}")
  [ "$state" != empty ] || require_disk
  echo "data $state"
  shift
  ! is_running || echo running
  [ ! -e "$record/restart" ] && { ! is_running || systemctl is-enabled --quiet "$service"; } || echo restart
  [ ! -s "$record/deploy" ] || echo "deploy $(cat "$record/deploy")"
  ! has_release || echo "release $(cat "$record/release")"
  [ ! -e "$config/paxosstore.conf" ] || echo "options $(base64 -w 0 "$config/paxosstore.conf")"
  [ ! -s "$config/tls/ca.crt" ] || echo "authorities $(base64 -w 0 "$config/tls/ca.crt")"
  for name; do
    [ -e "$(path_of "$name")" ] || continue
    sum=$(digest "$(path_of "$name")")
    echo "file $name $sum"
    grep -qsx "$sum" "$record/files/$name" || echo "edited $name"
  done
}

mark_for_restart() {
  mkdir -p "$config"
  install -d -m 700 "$record"
  touch "$record/restart"
  sync "$record"
}

record_deploy() {
  echo "$1" >"$record/deploy"
  sync "$record/deploy"
}

# release DIGEST NAME DEPLOY, with the file on standard input
release() {
  mkdir -p /opt
  stage=$(mktemp -d /opt/paxosstore.XXXXXX)
  cat >"$stage/$2"
  [ "$(digest "$stage/$2")" = "$1" ] || fail "$2 has not arrived completely"
  case $2 in
    *.deb)
      forget_release
      dpkg --install "$stage/$2"
      ;;
    *) unpack "$stage/$2" ;;
  esac
  record_deploy "$3"
  describe_program >"$record/program"
  echo "$1 $2" >"$record/release"
}

forget_release() {
  mark_for_restart
  rm -f "$record/release"
}

unpack() {
  # The archive's programs would hide those of the package.
  [ ! -e "$packaged" ] || fail "the Debian package is installed: deploy a package, or remove it first"
  mkdir "$stage/new"
  tar -xzf "$1" --no-same-owner --strip-components=1 -C "$stage/new"
  "$stage/new/paxosstore" --version || fail "the archive has no paxosstore that runs on this host"
  forget_release

  # The directory may also hold the operator's files, even the member's data.
  mkdir -p /opt/paxosstore
  mv -f "$stage/new/paxosstore" "$stage/new/paxosctl" /opt/paxosstore
  ln -sf /opt/paxosstore/paxosstore /opt/paxosstore/paxosctl /usr/local/bin/
  sync --file-system /opt/paxosstore
}

# files restart|reload DEPLOY, with lines "NAME BASE64" and a last line "." on standard input
files() {
  id "$service" >/dev/null 2>&1 ||
    useradd --system --user-group --home-dir "/var/lib/$service" --shell /usr/sbin/nologin "$service"
  mkdir -p "$config"
  install -d -m 700 "$record"
  stage=$(mktemp -d "$record/new.XXXXXX")
  names=
  while read -r name content && [ "$name" != . ]; do
    # The service can read its configuration and its own key, and change neither.
    case $name in
      *.crt | *.crl | *.service | *.service.d/* | paxosctl.conf) mode=644 ;;
      tls/root.key | paxosstore.env | cluster.conf) mode=600 ;;
      *) mode=640 ;;
    esac
    echo "$content" | base64 -d >"$stage/.part"
    install -D -m $mode -g "$service" "$stage/.part" "$stage/$name"
    mkdir -p "$(dirname "$(path_of "$name")")" "$(dirname "$record/files/$name")"

    # Until the file is replaced, both its old and its new content are ours.
    digest "$stage/$name" >>"$record/files/$name"
    sync "$stage/$name" "$record/files/$name"
    names="$names $name"
  done

  # A certificate without its key would keep the member from starting.
  [ "$name" = . ] || fail "the files have not arrived completely"
  [ "$1" = reload ] || mark_for_restart
  [ -z "$2" ] || record_deploy "$2"
  for name in $names; do mv "$stage/$name" "$(path_of "$name")"; done
  for name in $names; do sed -i '$!d' "$record/files/$name"; done
}

# option NAME
option() {
  [ ! -e "$config/paxosstore.conf" ] || sed -n "s/^ *$1 *= *\"\(.*\)\" *\$/\1/p" "$config/paxosstore.conf"
}

# A directory with content keeps its owner and its mode, because other programs may use it too.
create_directories() {
  for directory in /var/lib/paxosstore /var/backups/paxosstore; do
    [ -L $directory ] || install -d -o paxosstore -g paxosstore -m 700 $directory
  done
  for directory in "$data" "$(option backup-dir)" "$(dirname "$(option audit-log)")"; do
    [ -z "$(find -H "$directory" -mindepth 1 -maxdepth 1 ! -name lost+found 2>/dev/null)" ] || continue
    case $directory in
      # The member creates these itself. Its user could put a link there, which root must not follow.
      /var/lib/paxosstore/* | /var/backups/paxosstore/* | /var/log/paxosstore/*)
        [ ! -d "$directory" ] || chown --no-dereference paxosstore: "$directory"
        ;;
      # A member serves without its backups, and doctor reports them.
      /*) install -d -o paxosstore -g paxosstore -m 700 "$directory" || [ "$directory" = "$(option backup-dir)" ] ;;
    esac
  done
}

# offline ARGUMENT...
# A member without data may be running, and waiting for a cluster.
offline() {
  [ ! -e "$data/identity" ] || fail "$data has a member's data"
  ! is_running || systemctl stop "$service"

  # An interrupted run may have prepared another backup.
  [ ! -e "$data/restore.snapshot" ] || mv -T --backup=numbered "$data" "$data.unfinished"
  create_directories
  TMPDIR=/var/lib/paxosstore paxosctl offline "$@" --config-file "$config/paxosstore.conf"
}

restart_member() {
  create_directories
  find_mount "$data" >"$record/mount"
  systemctl restart "$service" ||
    fail "the service did not start: $(journalctl --unit "$service" --lines 8 --output cat)"
}

# A restart stops the running agent first, and after an upgrade there is no Consul to fall back on.
validate_agent() {
  mkdir -p /etc/consul.d
  ! getent group consul >/dev/null || usermod --append --groups consul "$service"

  # A rollback may install a release without this flag.
  paxosstore agent --help | grep -q -e --validate || return 0

  # Like systemd, xargs splits the flags at their quotes, and expands nothing.
  user=$(show User)
  # shellcheck source=/dev/null
  reason=$(cd / && . "$config/agent.env" && printf %s "$AGENT_FLAGS" |
    xargs env -i PATH="$PATH" setpriv --reuid "${user:-$service}" --regid "$service" --init-groups \
      paxosstore agent --validate --data-dir "/var/lib/$service" 2>&1) ||
    fail "nothing was stopped, because the new agent would not start: ${reason#error: }"
}

# The unit stops Consul's agent. A host must not be left without either.
restart_agent() {
  consul=$(systemctl is-active consul || true) seconds=0 started=true

  # After a failed restart, the status may still be that of the old process.
  systemctl restart "$service" || started=false seconds=20
  until $started && show StatusText | grep -q ^serving; do
    if [ $((seconds += 1)) -gt 20 ]; then
      reason=$(show StatusText)
      if [ "$consul" = active ]; then
        systemctl disable --quiet --now "$service"
        systemctl start consul
      fi
      fail "the agent does not work (${reason:-it did not start}); see 'journalctl -u $service'"
    fi
    sleep 1
  done
  ! systemctl is-enabled --quiet consul 2>/dev/null || systemctl disable --quiet consul
}

restart() {
  [ "$service" = paxosstore ] || validate_agent
  systemctl enable --quiet --no-reload "$service"
  systemctl daemon-reload
  if [ "$service" = paxosstore ]; then restart_member; else restart_agent; fi
  rm -f "$record/restart"
}

[ -d /run/systemd/system ] || fail "systemd is not running; see docs/operate/install.md for other ways to run a member"
stage=
trap '[ -z "$stage" ] || rm -rf "$stage"' EXIT

# The ssh of a killed paxosctl goes on. Its restart must not coincide with that of another member by the next run. So
# the next run waits here for an action that has begun, and an action begins only on the word of a living paxosctl.
exec 9>/run/paxosstore-deploy.lock
flock --wait 300 9 || fail "an earlier deploy still works on this host"
data=$(option data-dir)

# The user's shell may have printed text without a newline.
echo
if is_running && { [ -z "$data" ] || [ -e "$data/identity" ]; }; then
  echo "paxosctl: may vote"
else
  echo "paxosctl: idle"
fi
read -r _
"$@"
