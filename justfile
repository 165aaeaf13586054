# The door to the project's commands; `cargo xtask` is behind it.

# List what there is.
default:
    @just --list

# A mesh of five bots on this host.
demo *ARGS:
    cargo run --release -- demo {{ARGS}}

# The tests that end within minutes.
test:
    cargo test

# The part that decides, in seconds.
quick:
    cargo test -p canary-core

# Format, lints and the project's own bans.
lint:
    cargo fmt --all --check
    cargo clippy --workspace --exclude xtask-messages --lib --bins --examples --benches --test '*' -- -D warnings
    cargo xtask tidy

# Build the manual as a website, and check its links.
docs:
    cargo xtask docs

# What CI runs. Add `full` for the full tier.
ci *ARGS:
    .ci/run {{ARGS}}
