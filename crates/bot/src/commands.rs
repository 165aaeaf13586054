//! The commands that people run.

pub(crate) mod alert;
pub(crate) mod assets;
pub(crate) mod completion;
pub(crate) mod config;
pub(crate) mod demo;
pub(crate) mod doctor;
pub(crate) mod history;
pub(crate) mod incidents;
pub(crate) mod man;
pub(crate) mod probe;
pub(crate) mod pulse;
pub(crate) mod reach;
pub(crate) mod report;
pub(crate) mod route;
pub(crate) mod run;
pub(crate) mod silence;
pub(crate) mod status;
pub(crate) mod token;
pub(crate) mod top;
