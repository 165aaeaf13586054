name: Set up Helm
description: Installs the Helm that tests and releases the chart. It's pinned so that both use the same one.
runs:
  using: composite
  steps:
    - uses: azure/setup-helm@v5
      with:
        version: v4.2.0
