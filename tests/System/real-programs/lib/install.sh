# Installs programs in artifacts/tools, without changing the system's packages.

tools=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../../.." && pwd)/artifacts/tools

# install_programs_of SCENARIO...
install_programs_of() {
  local scenario
  for scenario; do
    (
      source "$(dirname "${BASH_SOURCE[0]}")/../$scenario.sh"
      install_program
    )
  done
}

# install_from_conda NAME PACKAGE...
install_from_conda() {
  local directory=$tools/$1
  shift
  if grep -qsxF "$*" "$directory/installed"; then
    return
  fi
  if ! command -v micromamba >/dev/null; then
    echo "micromamba is not in the PATH; install it to get $* from conda-forge" >&2
    return 1
  fi

  rm -rf "$directory"
  micromamba create --quiet --yes --prefix "$directory" --override-channels --channel conda-forge "$@"
  echo "$*" >"$directory/installed"
}

# install_from_debian PACKAGE
# Unpacks the package and those of its dependencies that the system lacks.
install_from_debian() {
  unpack_packages "$1" '' install --yes --download-only --reinstall --no-install-recommends "$1"
}

# install_from_sid PACKAGE VERSION
# Unpacks one package of Debian unstable, without its dependencies.
install_from_sid() {
  unpack_packages "$1" '/^Suites:.*security/a Enabled: no
    s/^Suites: .*/Suites: sid/' download "$1=$2"
}

# unpack_packages NAME SED_SCRIPT APT_ARGUMENT...
# Runs apt-get with private package lists. The sed script edits a copy of the system's sources.
unpack_packages() (
  directory=$tools/$1
  edit=$2
  shift 2
  if grep -qsxF "$*" "$directory/installed"; then
    return
  fi

  apt=$directory/apt
  options=(
    -q -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts="$apt/sources" -o Dir::State::lists="$apt/lists"
    -o Dir::Cache="$apt" -o APT::Sandbox::User=root -o Debug::NoLocking=1
  )
  rm -rf "$directory"
  mkdir -p "$apt"/{sources,lists/partial,archives/partial}
  sed "$edit" /etc/apt/sources.list.d/debian.sources >"$apt/sources/debian.sources"
  cd "$apt/archives"
  apt-get "${options[@]}" update
  apt-get "${options[@]}" "$@"
  for package in *.deb; do
    dpkg -x "$package" "$directory"
  done
  rm -rf "$apt"
  echo "$*" >"$directory/installed"
)
