#!/usr/bin/env bash
# Adds a package's new public members to its PublicAPI.Unshipped.txt. A release moves those lines to
# PublicAPI.Shipped.txt, whose members must stay (docs/reference/stability.md). Delete the line of a removed unshipped
# member by hand.
#   scripts/public-api.sh src/PaxosStore.Client
set -euo pipefail
project=${1:?Name a project directory, such as src/PaxosStore.Client.}

for file in "$project"/PublicAPI.{Shipped,Unshipped}.txt; do
  [ -f "$file" ] || echo '#nullable enable' >"$file"
done

# The build fails with one error RS0016 for each missing line.
if log=$(DOTNET_CLI_UI_LANGUAGE=en dotnet build "$project" -c Release -f net10.0 --nologo --verbosity quiet); then
  echo "$file is up to date."
  exit
fi

missing=$(sed -n "s/.*RS0016: Symbol '\(.*\)' is not part of.*$(basename "$project")\.csproj.*/\1/p" <<<"$log")
if [ -z "$missing" ]; then
  echo "$log" >&2
  exit 1
fi

LC_ALL=C sort --unique --output "$file" "$file" - <<<"$missing"
echo "Updated $file. Review the difference."
