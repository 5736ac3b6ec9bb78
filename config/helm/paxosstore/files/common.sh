#!/bin/bash
# The start of member.sh and of prepare.sh. The CHART_ variables come from "paxosstore.env" in _helpers.tpl.
set -euo pipefail

say() { echo "chart: $*" >&2; }

fail() {
  say "$@"
  exit 1
}

# retry SECONDS COMMAND...
# Repeats the command until it succeeds. Shows only the output of the last attempt.
retry() {
  local end=$((SECONDS + $1)) output
  shift
  until output=$("$@" 2>&1); do
    if [ $SECONDS -ge $end ]; then
      say "$output"
      return 1
    fi
    sleep 1
  done
  [ -z "$output" ] || say "$output"
}

# passes ORDINAL livez|readyz
passes() { curl --fail --silent --max-time 3 --output /dev/null "http://$CHART_NAME-$1.$CHART_DOMAIN:2381/$2"; }

# kubernetes GROUP RESOURCE [CURL-ARGUMENT...]
# Calls the API server. Prints the HTTP status, and leaves the body in /tmp/answer.
kubernetes() {
  local account=/var/run/secrets/kubernetes.io/serviceaccount host=$KUBERNETES_SERVICE_HOST
  [[ $host != *:* ]] || host=[$host]
  curl --silent --show-error --max-time 5 --retry 2 --cacert $account/ca.crt --oauth2-bearer "$(<$account/token)" \
    --output /tmp/answer --write-out '%{http_code}' "${@:3}" \
    "https://$host:$KUBERNETES_SERVICE_PORT/$1/namespaces/$CHART_NAMESPACE/$2"
}

# read_string GROUP RESOURCE KEY
# Prints a string of an object, or nothing if the object does not exist.
read_string() {
  case $(kubernetes "$1" "$2") in
    200) sed -n "s|.*\"$3\": *\"\([^\"]*\)\".*|\1|p" /tmp/answer ;;
    404) ;;
    *) fail "can't read $2 from Kubernetes: check the chart's Role, and that pods may reach the API server" ;;
  esac
}
