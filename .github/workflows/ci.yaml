# Runs the short tier for every change. full.yaml calls the same jobs for the full tier.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      full:
        description: Run the full tier
        type: boolean
        default: false
permissions:
  contents: read
concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  check:
    name: ${{ matrix.job }}
    strategy:
      fail-fast: false
      matrix:
        job: [lint, test, simulator, system]
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.full && 120 || 45 }}
    env:
      TIER: ${{ inputs.full && 'full' || '' }}
      JOB: ${{ matrix.job }}
      # For network namespaces and firewall rules.
      NEEDS_ROOT: ${{ matrix.job == 'test' || matrix.job == 'system' }}
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade test builds the last release from its commit.
          fetch-depth: ${{ inputs.full && '0' || '1' }}
          persist-credentials: false
      - uses: ./.github/actions/rust
        with:
          cache-key: ${{ matrix.job }}
      # The chart supports two major versions of Helm, and .ci/tools finds both on the PATH.
      - if: matrix.job != 'simulator'
        uses: azure/setup-helm@v5
        with:
          version: v3.19.0
      - if: matrix.job != 'simulator'
        uses: ./.github/actions/helm
      - if: matrix.job != 'simulator'
        uses: actions/setup-node@v7
        with:
          node-version: 22
      - if: matrix.job != 'simulator'
        uses: taiki-e/install-action@v2
        with:
          tool: mdbook@0.5.2
      - if: env.NEEDS_ROOT != 'true'
        run: .ci/run ${TIER:+"$TIER"} "$JOB"
      - if: env.NEEDS_ROOT == 'true'
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run ${TIER:+"$TIER"} "$JOB"
      # These runners have every kernel feature that the tests need, so a skip is a mistake.
      - name: No test was skipped
        run: diff /dev/null target/skipped-tests.txt
      - if: always() && env.NEEDS_ROOT == 'true'
        name: Hand the build back, so that it can be cached
        run: sudo chown -R "$USER" . "$HOME/.cargo"
  oldest-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
        with:
          toolchain: 1.88.0
      - run: cargo check --workspace --all-targets --locked
      - run: cargo check --workspace --test '*' --locked
  macos:
    runs-on: macos-15
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - run: cargo test -p canary-core
      - run: cargo run -- demo --for 30s
