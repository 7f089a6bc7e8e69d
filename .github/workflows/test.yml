# Runs .ci/run for each push and pull request. Once a week it runs every test, and the README's commands with the newest
# tools. See docs/dev/TESTING.md.
name: Test

on:
  push:
    branches: ["**"]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # The tests install Debian's packages. Those that mount disks or boot machines need a privileged container, and
    # those that count processes need an init process that reaps orphans.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --shm-size=2g
      volumes:
        - /usr/local/lib/android:/runner/android
        - /usr/share/dotnet:/runner/dotnet
    env:
      EVERY_TEST: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
      CLUSTER_CI_CACHE: /var/cache/cluster-ci
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup toolchain install --no-self-update
      - name: Install micromamba, which fetches the versions of Python that the client is tested on
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: actions/cache@v5
        if: env.EVERY_TEST == 'false'
        with:
          path: |
            ${{ env.CLUSTER_CI_CACHE }}
            /usr/local/cargo/registry
          key: ci-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'clients/python/pyproject.toml', '**/package-lock.json') }}
          restore-keys: ci-
      - run: bash .ci/run
        if: env.EVERY_TEST == 'false'
      - name: Delete the runner's unused SDKs, since every test together needs nearly all of its free disk space
        if: env.EVERY_TEST == 'true'
        run: find /runner/android /runner/dotnet -mindepth 1 -delete
      - run: cargo xtask test --all
        if: env.EVERY_TEST == 'true'

  newest-tools:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      # This takes precedence over rust-toolchain.toml, which `cargo install` ignores too.
      RUSTUP_TOOLCHAIN: stable
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: rustup toolchain install stable --profile minimal --no-self-update
      - uses: actions/setup-node@v6
        with:
          node-version: latest
          check-latest: true
          package-manager-cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.x"
          check-latest: true
      - run: rustc --version && node --version && python3 --version
      - run: cargo xtask demo --once
      - run: cargo xtask test
