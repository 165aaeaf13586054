# shellcheck shell=bash
# For the scripts that build and pack the program: the target of Rust, and how to run its programs.
target=${CANARY_TARGET:-$(uname -m)-unknown-linux-gnu}
cpu=${target%%-*}

is_foreign() { [ "$cpu" != "$(uname -m)" ]; }
emulator() { command -v "qemu-$cpu" || command -v "qemu-$cpu-static"; }
can_run() { ! is_foreign || emulator >/dev/null; }
run() { if is_foreign; then "$(emulator)" "$@"; else "$@"; fi; }
