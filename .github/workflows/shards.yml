# Runs shards of build.cake exactly as .ci/run does on our own machines: as root on Debian 12, with the real programs.
# A missing program or a skipped test fails the job.
name: shards

on:
  workflow_call:
    inputs:
      shards:
        description: The names of shards, separated by commas, or "all".
        type: string
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: debian:12
      # The sandbox of the tests creates namespaces, loop devices and control groups.
      options: --privileged --cgroupns=host --init
    steps:
      - name: Install what the checkout and the SDK need
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates curl git libicu72
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - uses: actions/setup-dotnet@67a3573c9a986a3f9c594539f4ab511d57bb3ce9 # v4.3.1
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: scripts/lock-packages.sh --locked-mode
      - run: .ci/run "$SHARDS"
        env:
          SHARDS: ${{ inputs.shards }}
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: failure()
        with:
          name: test-results
          path: |
            artifacts/test-results
            artifacts/cluster-tests
