# A tag such as v1.2.3 publishes that version's binaries, packages, image, chart and manual.
# deploy/release does most of the work, so that you can rehearse a release on any machine.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
env:
  CANARY_REGISTRY: ghcr.io/${{ github.repository_owner }}
jobs:
  # Nothing is built or published unless the tagged commit passes the full tier.
  full:
    uses: ./.github/workflows/full.yaml
  build:
    needs: full
    permissions:
      contents: read
      packages: write
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, arch: amd64 }
          - { runner: ubuntu-24.04-arm, arch: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/rust
        with: { cache: "false" }
      - uses: ./.github/actions/helm
      - run: cargo install --locked cargo-deb@3.8.0 cargo-generate-rpm@0.21.1 cargo-cyclonedx@0.5.9
      - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends lintian rpm
      - run: deploy/release
      # The packages to upgrade from. The first release has none.
      - run: |
          mkdir target/earlier
          latest=$(gh release list --exclude-drafts --limit 1 --json tagName --jq '.[].tagName')
          [ -z "$latest" ] || gh release download "$latest" --dir target/earlier
        env: { GH_TOKEN: "${{ secrets.GITHUB_TOKEN }}" }
      - run: sudo deploy/packages/check target/earlier
      - run: podman login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env: { TOKEN: "${{ secrets.GITHUB_TOKEN }}" }
      - run: deploy/release push
      # The chart and the checksums are made once, for all architectures.
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          path: |
            target/release-files/*${{ matrix.arch }}*
            target/release-files/*.rpm
          if-no-files-found: error
  publish:
    needs: build
    permissions:
      contents: write
      packages: write
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/helm
      - uses: actions/download-artifact@v8
        with: { path: target/release-files, merge-multiple: true }
      - run: |
          podman login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env: { TOKEN: "${{ secrets.GITHUB_TOKEN }}" }
      - run: deploy/release publish amd64 arm64
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes target/release-files/*
        env: { GH_TOKEN: "${{ secrets.GITHUB_TOKEN }}" }
  # In the repository's settings, Pages must use GitHub Actions as its source, and the github-pages
  # environment must allow deployments from v* tags.
  manual:
    needs: publish
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 22 }
      - uses: taiki-e/install-action@v2
        with: { tool: mdbook@0.5.2 }
      # The lint job has already checked this commit's links.
      - run: mdbook build
        env: { MDBOOK_PREPROCESSOR__REPOSITORY__REVISION: "${{ github.ref_name }}" }
      - uses: actions/upload-pages-artifact@v5
        with: { path: target/docs }
      - id: deploy
        uses: actions/deploy-pages@v5
