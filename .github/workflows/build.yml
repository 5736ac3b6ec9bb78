name: build

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/shards.yml
    with:
      shards: ci

  other-systems:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - uses: actions/setup-dotnet@67a3573c9a986a3f9c594539f4ab511d57bb3ce9 # v4.3.1
        with:
          global-json-file: global.json
      - run: dotnet build -c Release -p:WarningsNotAsErrors=
      # Nobody has seen the tests pass on Windows or macOS yet. Once they do, remove continue-on-error.
      - run: dotnet test -c Release --no-build --blame-hang-timeout 10m --blame-hang-dump-type none
        timeout-minutes: 30
        continue-on-error: true
