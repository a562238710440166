# Runs .ci/run on every pull request and push to main: the lints and all tiers, with real peers.
# Once a week it runs the long tests instead. It also builds and runs the binary on macOS.
name: CI

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "43 1 * * 6"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The tests need root, and tests/peers/install needs Debian: Ubuntu's chromium is a snap, and its containerd conflicts with
    # the runner's Docker. The version of Rust is fixed, because a new lint of clippy would fail every pull request.
    container:
      image: rust:1.100-bookworm
      # The tier `node` runs a kubelet and containerd in namespaces of its own.
      options: --privileged --cgroupns=host --init
      volumes:
        # containerd cannot mount its overlays on the overlay of this container.
        - /tmp
        # The modules of the runner's kernel, for modprobe.
        - /lib/modules:/lib/modules:ro
        - /usr/local/lib/android:/unused/android
        - /usr/local/.ghcup:/unused/ghcup
        - /usr/share/dotnet:/unused/dotnet
    steps:
      # A runner promises 14 GB, which is too little for the builds, the peers and the data of the tests.
      - name: Free disk space
        run: |
          find /unused -mindepth 2 -delete
          df --human-readable . /tmp

      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          environment-name: tools
          create-args: python=3.14
          condarc: "channels: [conda-forge]"

      - name: Install the lints of Rust, and find Python
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends procps
          echo "$MAMBA_ROOT_PREFIX/envs/tools/bin" >>"$GITHUB_PATH"
          rustup component add clippy rustfmt
          # The checkout belongs to the runner's user.
          git config --global --add safe.directory "$GITHUB_WORKSPACE"

      # In the tier `node`, pods share a bridge. Without this module, their packets to each other bypass the rules of
      # Services and NetworkPolicies.
      - name: Load br_netfilter
        run: |
          apt-get install --yes --no-install-recommends kmod
          modprobe br_netfilter

      - name: Test
        run: ${{ github.event_name == 'schedule' && 'tests/run --long' || '.ci/run' }}

  # The other tests use /proc and namespaces. `tests/run --long` runs them on Linux with the portable forms.
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - name: Test what differs from Linux
        run: cargo test --locked --package tidemark-platform

      - name: Build, and run the demonstration
        run: cargo run --locked -- demo
