# Builds the packages of a version tag, tries each wheel on its platform, and attaches everything to the GitHub
# release. Nothing is published to a registry. See docs/dev/RELEASING.md.
name: Release

on:
  push:
    tags: ["v*"]
  # A rehearsal: builds and tries the packages without releasing them.
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        include:
          # The container's glibc, not the runner's, decides on which Linux systems the programs run.
          - { runner: ubuntu-24.04, container: "rust:1.100-bookworm" }
          - { runner: ubuntu-24.04-arm, container: "rust:1.100-bookworm" }
          - { runner: macos-15 }
          # This runner ends in August 2027. docs/dev/RELEASING.md says what to do then.
          - { runner: macos-15-intel }
          - { runner: windows-2025 }
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 90
    env:
      # Otherwise the programs need the Visual C++ runtime.
      CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS: -Ctarget-feature=+crt-static
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Let git read the clone, whose commit is in the version text
        if: matrix.container
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Check that the tag is the version, and that the changelog has its date
        if: github.ref_type == 'tag'
        run: |
          grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
          grep -E "^## ${GITHUB_REF_NAME#v} \([0-9-]+\)" CHANGELOG.md
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/setup-python@v6
        if: ${{ !matrix.container }}
        with:
          python-version: "3.13"
      - name: Install the Rust of rust-toolchain.toml
        run: rustup toolchain install --no-self-update
      - run: cargo xtask package
      - name: Check that the oldest and the newest Node make the same Python bundle
        if: matrix.runner == 'ubuntu-24.04'
        run: |
          cargo xtask wasm --dev
          oldest=$(npx --yes node@26 --print process.execPath)
          newest=$(npx --yes node@latest --print process.execPath)
          OTHER_NODES="$oldest:$newest" node --test dev/e2e/python/builders.test.mjs
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: target/package
          if-no-files-found: error

  try:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    env:
      CLUSTER_LOCAL_ONLY: "1"
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          sparse-checkout: |
            clients/python
            dev/e2e/tests/package
      - uses: actions/download-artifact@v8
        with:
          name: ${{ matrix.runner }}
          path: packages
      - uses: actions/setup-python@v6
        with:
          # The tests compare `pathlib` here and on devices, which have this version.
          python-version: "3.14"
      - name: Install Chromium, as this runner has no Chrome
        if: matrix.runner == 'ubuntu-24.04-arm'
        # A snap starts only for a user with a session.
        run: |
          sudo snap install chromium
          sudo loginctl enable-linger "$USER"
          echo "XDG_RUNTIME_DIR=/run/user/$UID" >> "$GITHUB_ENV"
          echo "DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/$UID/bus" >> "$GITHUB_ENV"
      - run: python -m pip install --no-index --find-links packages "cluster-client[local]"
      - name: Check that both programs name their commit
        run: |
          cluster --version | grep -F "${GITHUB_SHA::8}"
          cluster-server --version | grep -F "${GITHUB_SHA::8}"
      - run: python dev/e2e/tests/package/first_result.py
        env:
          PYTHON_PACKAGES_URL: "off"
      - name: Run the Python client's short tests
        if: runner.os != 'Linux'
        # Windows has no time zone database, so `zoneinfo` needs tzdata.
        run: |
          python -m pip install pytest joblib tzdata
          python dev/e2e/tests/package/platform_tests.py
      - name: Run numpy and scikit-learn from the package CDN
        run: python dev/e2e/tests/package/scientific.py

  release:
    needs: try
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          path: built
      - name: Collect the packages
        # Every platform builds the two clients, under the same names.
        run: |
          mkdir packages
          for platform in built/*; do cp --update=none "$platform"/* packages; done
          cd packages
          rm SHA256SUMS
          sha256sum -- * > ../SHA256SUMS
      - name: Create the release
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md." packages/* SHA256SUMS
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
