#!/usr/bin/env bash
# Builds the server for this machine and prints its path: the native executable if there is a linker, or else an
# assembly for "dotnet". --managed always builds the assembly. With PAXOSTEST_SERVER set, it prints that path.
set -euo pipefail

case "$*" in
  "" | --managed) ;;
  *)
    sed -n '2,3s/^# //p' "${BASH_SOURCE[0]}" >&2
    [ "$*" = --help ] && exit || exit 2
    ;;
esac

if [ -n "${PAXOSTEST_SERVER:-}" ]; then
  echo "$PAXOSTEST_SERVER"
  exit
fi

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
runtime=$(dotnet --info | awk '/ RID:/ { print $2; exit }')
# A distribution's SDK may report a distribution-specific runtime ID, for which no packages exist.
case "$runtime" in linux-* | osx-* | win-*) ;; *) runtime=linux-${runtime##*-} ;; esac

publish() { dotnet publish -c Release -r "$runtime" "$repo/src/PaxosStore.Server" --nologo -v q -nodeReuse:false "$@" </dev/null >&2; }

if [ "${1:-}" != --managed ] && { command -v clang || command -v gcc; } >/dev/null; then
  publish -p:Native=true -o "$repo/artifacts/native-build"
  mkdir -p "$repo/artifacts/publish"
  cp -f "$repo/artifacts/native-build/PaxosStore.Server" "$repo/artifacts/publish/paxosstore"
  echo "$repo/artifacts/publish/paxosstore"
else
  publish -o "$repo/artifacts/managed"
  echo "$repo/artifacts/managed/PaxosStore.Server.dll"
fi
