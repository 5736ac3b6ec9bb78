
# Runs before each installation and upgrade. It asks Kubernetes for what "helm template" can't look up.

# create_secret NAME DIRECTORY
# Each file becomes a key. An existing Secret stays as it is.
create_secret() {
  local file data=
  for file in "$2"/*; do
    data+=${data:+,}\"${file##*/}\":\"$(base64 --wrap 0 "$file")\"
  done
  echo "{\"metadata\": {\"name\": \"$1\"}, \"data\": {$data}}" >/tmp/secret.json
  case $(kubernetes api/v1 secrets --header 'Content-Type: application/json' --data @/tmp/secret.json) in
    201) say "created the Secret $1" ;;
    409) ;;
    *) fail "can't create the Secret $1: $(cat /tmp/answer)" ;;
  esac
}

create_password() {
  mkdir /tmp/password
  openssl rand -hex 16 | tr -d '\n' >/tmp/password/password
  create_secret "$1" /tmp/password
}

# create_certificate SECRET USAGES NAMES
# Each certificate has a CA of its own, whose key is not kept.
create_certificate() {
  local request=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650) directory=/tmp/$1
  mkdir "$directory"
  retry 0 "${request[@]}" -subj "/CN=$1 CA" -keyout /tmp/ca.key -out "$directory/ca.crt" \
    -addext keyUsage=critical,keyCertSign
  retry 0 "${request[@]}" -subj "/CN=$1" -keyout "$directory/tls.key" -out "$directory/tls.crt" \
    -CA "$directory/ca.crt" -CAkey /tmp/ca.key -addext basicConstraints=critical,CA:FALSE \
    -addext "extendedKeyUsage=$2" -addext "subjectAltName=$3"
  create_secret "$1" "$directory"
}

check_volumes() {
  local present
  present=$(read_string apis/apps/v1 "statefulsets/$CHART_NAME" paxosstore/volumes)
  [ "${present:-$CHART_VOLUMES}" = "$CHART_VOLUMES" ] ||
    fail "Kubernetes can't change the volumes of a StatefulSet from '$present' to '$CHART_VOLUMES'. Keep them with" \
      "persistence.size and backups.size, or see 'Change the size' in docs/operate/containers.md"
}

check_quorum() {
  local present staying ordinal down=() missing=0
  present=$(read_string api/v1 "configmaps/$CHART_NAME" members)
  staying=$((${present:-0} < CHART_MEMBERS ? ${present:-0} : CHART_MEMBERS))

  # A rollout goes from the last pod to the first, and waits for each. So when it stops a ready pod, only the pods
  # before that one can be missing.
  for ((ordinal = 0; ordinal < staying; ordinal++)); do
    if passes $ordinal readyz; then
      missing=${#down[@]}
    else
      down+=("$CHART_NAME-$ordinal")
    fi
  done

  if [ "${present:-0}" -gt "$CHART_MEMBERS" ] && [ ${#down[@]} -gt 0 ]; then
    fail "not ready: ${down[*]}. The pods that stay must be ready before others leave: repair them first"
  fi
  if [ "$CHART_UPDATE_STRATEGY" = RollingUpdate ] && [ $missing -gt 0 ] && [ $missing -ge $((staying / 2)) ]; then
    fail "not ready: ${down[*]}. A rollout would stop a pod that the quorum needs: repair them first, or upgrade" \
      "with updateStrategy=OnDelete and delete these pods before the others"
  fi
}

check_volumes
check_quorum
[ -z "$CHART_NEW_PASSWORD_SECRET" ] || create_password "$CHART_NEW_PASSWORD_SECRET"
[ -z "$CHART_NEW_PEER_SECRET" ] ||
  create_certificate "$CHART_NEW_PEER_SECRET" serverAuth,clientAuth "DNS:*.$CHART_DOMAIN"
if [ -n "$CHART_NEW_CLIENT_SECRET" ]; then
  names="DNS:*.$CHART_DOMAIN,DNS:localhost,IP:127.0.0.1$CHART_EXTRA_NAMES"
  for suffix in "" ".$CHART_NAMESPACE" ".$CHART_NAMESPACE.svc" ".${CHART_DOMAIN#*.}"; do
    names+=,DNS:$CHART_NAME$suffix
  done
  create_certificate "$CHART_NEW_CLIENT_SECRET" serverAuth "$names"
fi
