//! The tests of the simulator. They are one program, so that they are linked only once.

#![allow(clippy::unwrap_used)]

mod alerts;
mod calm;
mod catalogue;
mod direction;
mod drills;
mod fabrics;
mod figures;
mod history;
mod impact;
mod insight;
mod loss;
mod mesh;
mod mesh_file;
mod mixed;
mod outages;
mod pager;
mod pulse;
mod reach;
mod restarts;
mod scenarios;
mod sequences;
mod service_check;
mod turns;
mod views;
