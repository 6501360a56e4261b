# A tag vVERSION publishes that commit as release VERSION. `./build.sh version` prints the number to use.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      # The tests then run the same .NET as the release.
      KVSTORE_CURRENT_RUNTIME: "true"
    container:
      image: node:22-bookworm
      # The tests with real faults make namespaces and mounts.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: mamba-org/setup-micromamba@v2
      - run: test "v$(./build.sh version)" = "$GITHUB_REF_NAME"
      - run: ./build.sh lint
      - run: ./build.sh test
      - run: ./build.sh test-e2e
      - run: ./build.sh package
      - run: ./build.sh test-arm64
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: artifacts

  # Only this job may write, and it runs no code of the repository.
  publish:
    needs: package
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - name: Put the files of both processors side by side
        run: cat arm64/SHA256SUMS >>SHA256SUMS && mv arm64/kvstore* . && rm -r arm64 && sha256sum --check SHA256SUMS
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes ./*
        env:
          GH_TOKEN: ${{ github.token }}
