# Tests the chart on kind, because `cargo xtask cluster` needs cgroup v1 and GitHub's runners have v2.
name: cluster
on:
  workflow_call:
  workflow_dispatch:
permissions:
  contents: read
jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
      - uses: ./.github/actions/helm
      - run: xtask/cluster/kind
