name: build

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - uses: actions/setup-dotnet@67a3573c9a986a3f9c594539f4ab511d57bb3ce9 # v4.3.1
        with:
          global-json-file: global.json
      - run: dotnet tool restore
      - run: scripts/lock-packages.sh --locked-mode
        if: runner.os == 'Linux'
      - run: dotnet csharpier check .
      - run: dotnet build -c Release -p:WarningsNotAsErrors=
      - run: dotnet cake --target=Test
        if: runner.os == 'Linux'
      # Nobody has seen the tests pass on Windows or macOS yet. Once they do, remove continue-on-error.
      - run: dotnet test -c Release --no-build --blame-hang-timeout 10m --blame-hang-dump-type none
        if: runner.os != 'Linux'
        timeout-minutes: 30
        continue-on-error: true
