//! The tests of the program that end within a minute. `cargo test` runs them. They are one program,
//! so that they are linked only once and can run one after another.

#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod released;
mod support;

mod alerts {
    mod readiness;
}

mod api {
    mod endpoints;
}

mod commands {
    mod output;
    mod reach;
    mod terminal;
    mod usage;
}

mod configuration {
    mod setting_syntax;
}

mod deploy {
    mod chart;
}

mod security {
    mod exposure;
    mod fuzz_corpus;
    mod hostile_messages;
    mod invalid_secrets;
    mod shared_tls;
}
