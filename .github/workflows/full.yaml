# The full tier, and the checks that need the network or take longest. It runs every night, and
# before a release.
name: full
on:
  workflow_call:
  workflow_dispatch:
  schedule:
    - cron: "17 2 * * *"
permissions:
  contents: read
jobs:
  ci:
    uses: ./.github/workflows/ci.yaml
    with:
      full: true
  cluster:
    uses: ./.github/workflows/cluster.yaml
  figures:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - run: cargo xtask figures
      - name: Every simulated case has its committed outcome
        run: git diff --exit-code
  # A vulnerability can be published without any change on our side.
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - run: cargo install --locked cargo-deny@0.20.2
      - run: cargo deny check
