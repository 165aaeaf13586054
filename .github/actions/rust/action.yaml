name: Set up Rust
description: Installs the pinned toolchain and restores the job's build cache.
inputs:
  toolchain:
    description: The Rust version. It's pinned because a new Clippy can fail code that hasn't changed.
    default: 1.95.0
  cache:
    description: Whether to cache compiled dependencies.
    default: "true"
  cache-key:
    description: Keeps apart the caches of one job's matrix entries.
    default: ""
runs:
  using: composite
  steps:
    - shell: bash
      env:
        TOOLCHAIN: ${{ inputs.toolchain }}
      run: |
        rustup toolchain install "$TOOLCHAIN" --profile minimal --component clippy,rustfmt --no-self-update
        echo "RUSTUP_TOOLCHAIN=$TOOLCHAIN" >> "$GITHUB_ENV"
        echo "CARGO_INCREMENTAL=0" >> "$GITHUB_ENV"
    - if: inputs.cache == 'true'
      uses: Swatinem/rust-cache@v2
      with:
        key: ${{ inputs.cache-key }}
        # Pull requests read the cache of main, and don't push it out with their own.
        save-if: ${{ github.ref == 'refs/heads/main' }}
