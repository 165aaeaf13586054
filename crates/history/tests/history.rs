//! The tests of this crate, except `cost.rs`. They are one program, so that they are linked only
//! once.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod answers;
mod disk;
mod quality;
mod recorder;
#[path = "../../bot/tests/support/skip.rs"]
mod skip;
mod store;
mod summaries;
#[path = "../../insight/tests/support/mod.rs"]
mod support;
mod when;
