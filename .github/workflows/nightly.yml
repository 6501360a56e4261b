name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    # All runs together would take longer than a job may.
    strategy:
      fail-fast: false
      matrix:
        runs: [faults, "$(./build.sh soak list | cut -d' ' -f1 | grep -vx faults)"]
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    container:
      image: node:22-bookworm
      # The run `memory` makes control groups.
      options: --init --privileged --cgroupns host
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: mamba-org/setup-micromamba@v3
      - run: ./build.sh soak ${{ matrix.runs }}

  fuzz-and-mutate:
    strategy:
      fail-fast: false
      matrix:
        command: [fuzz --minutes 10, mutate]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: node:22-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: ./build.sh ${{ matrix.command }}

  arm64:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: node:22-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: ./build.sh test-arm64

  machines:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: node:22-bookworm
      options: --init --privileged
      # podman's overlay file system cannot lie on that of the job's container.
      volumes:
        - /var/lib/containers
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: mamba-org/setup-micromamba@v3
      - run: ./build.sh test-machines
