//! The tests of the program that wait for real time, load the machine, or need third-party
//! programs. `cargo xtask test` runs them. They are one program, so that they are linked only once
//! and can run one after another.

mod alerts;
mod checks;
mod clients;
mod edges;
mod expected;
mod flood;
mod found;
mod guide;
mod logs;
mod mixed;
mod neighbours;
mod old_bots;
mod outsiders;
mod packets;
mod page;
mod past;
mod places;
mod push;
mod refused;
mod routes;
mod ship;
mod siege;
mod stories;
mod support;
mod tls;
