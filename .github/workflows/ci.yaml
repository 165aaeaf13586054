name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true
jobs:
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      # The same command as everywhere: it installs what the tests need.
      - run: sudo -E env "PATH=$PATH" "HOME=$HOME" bash .ci/run
  oldest:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install 1.88.0 --profile minimal && cargo +1.88.0 check --workspace --all-targets --locked && cargo +1.88.0 check --workspace --test '*' --locked
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: cargo test -p canary-core
      - run: cargo run -- demo --for 30s
  deny:
    uses: ./.github/workflows/deny.yaml
