# A rolling upgrade from each released version to this one, and back. It builds a program for each, so it does not run for every change.
name: upgrade
on:
  workflow_call:
  workflow_dispatch:
  schedule:
    - cron: "0 3 * * 1"
permissions:
  contents: read
jobs:
  upgrade:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        # With all commits: the released versions are older ones.
        with: { fetch-depth: 0 }
      - uses: ./.github/actions/rust
      - run: cargo xtask upgrade
