# Builds, signs and publishes the release of a tag such as v0.1.0. The repository needs:
#
#   variables  REGISTRY (the host of an OCI registry), REGISTRY_PATH, NUGET_SOURCE
#   secrets    REGISTRY_USER, REGISTRY_PASSWORD, NUGET_API_KEY
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/shards.yml
    with:
      shards: all

  build:
    strategy:
      matrix:
        # The programs need the glibc of the machine that builds them, and these have an older one than Debian 12.
        runner: [ubuntu-22.04, ubuntu-22.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - uses: actions/setup-dotnet@67a3573c9a986a3f9c594539f4ab511d57bb3ce9 # v4.3.1
        with:
          global-json-file: global.json
      - run: dotnet tool restore
      # The build then takes the verified packages from the cache.
      - run: scripts/lock-packages.sh --locked-mode
      - run: dotnet test
      - run: dotnet cake --target=Release --release-version="${GITHUB_REF_NAME#v}"
      - run: sudo --preserve-env=PATH tests/System/check-release.sh archive alone tools
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: ${{ matrix.runner }}
          path: artifacts/release

  publish:
    needs: [checks, build]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      # The signatures name this workflow and its tag, so there is no key to lose.
      id-token: write
    env:
      TARGET: ${{ vars.REGISTRY }}/${{ vars.REGISTRY_PATH }}
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - uses: actions/setup-dotnet@67a3573c9a986a3f9c594539f4ab511d57bb3ce9 # v4.3.1
        with:
          global-json-file: global.json
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          path: builds
          pattern: ubuntu-*
      - uses: sigstore/cosign-installer@dc72c7d5c4d10cd6bcb8cf6e3fd625a9e5e537da # v3.7.0
      - uses: azure/setup-helm@b9e51907a09c216f16ebe8536097933489208112 # v4.3.0
      - uses: docker/setup-qemu-action@29109295f81e9208d7d86ff1c6c12d2833863392 # v3.6.0
      - uses: docker/setup-buildx-action@e468171a9de216ec08956ac3ada2f0791b6bd435 # v3.11.1
      - uses: docker/login-action@74a5d142397b4f367a81961eba4e8cd7edddf772 # v3.4.0
        with:
          registry: ${{ vars.REGISTRY }}
          username: ${{ secrets.REGISTRY_USER }}
          password: ${{ secrets.REGISTRY_PASSWORD }}

      - name: Collect and sign the files
        run: |
          version=${GITHUB_REF_NAME#v}
          echo "VERSION=$version" >>"$GITHUB_ENV"
          mkdir release
          cp builds/*/*.{tar.gz,deb,cdx.json} builds/ubuntu-22.04/packages/*.nupkg release
          sed -i "s#^  repository: \"\"#  repository: $TARGET/paxosstore#" config/helm/paxosstore/values.yaml
          helm package config/helm/paxosstore --version "$version" --app-version "$version" --destination release
          cd release
          sums=$(sha256sum -- *)
          echo "$sums" >SHA256SUMS
          cosign sign-blob --yes --bundle SHA256SUMS.sigstore.json SHA256SUMS

      - name: Push the image
        id: image
        uses: docker/build-push-action@263435318d21b8e681c14492fe198d362a7d2c83 # v6.18.0
        with:
          context: release
          file: config/Dockerfile
          platforms: linux/amd64,linux/arm64
          tags: ${{ env.TARGET }}/paxosstore:${{ env.VERSION }}
          push: true

      - name: Push the chart, and sign both
        env:
          DIGEST: ${{ steps.image.outputs.digest }}
        run: |
          cosign sign --yes "$TARGET/paxosstore@$DIGEST"
          helm push "release/paxosstore-$VERSION.tgz" "oci://$TARGET/charts"
          cosign sign --yes "$TARGET/charts/paxosstore:$VERSION"

      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file CHANGELOG.md release/*

      # A package can't be replaced, so it goes last.
      - name: Push the .NET packages
        env:
          SOURCE: ${{ vars.NUGET_SOURCE }}
          KEY: ${{ secrets.NUGET_API_KEY }}
        run: dotnet nuget push 'release/*.nupkg' --source "$SOURCE" --api-key "$KEY" --skip-duplicate
