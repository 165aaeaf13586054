//! The tests of the program that end within a minute. `cargo test` runs them. They are one program,
//! so that they are linked only once and can run one after another.

#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod api;
mod chart;
mod cli;
mod corpus;
mod exposure;
mod hostile;
mod reach;
mod released;
mod screens;
mod secrets;
mod setup;
mod shared;
mod support;
mod terminal;
mod values;
