//! The commands that people run, each in a file of its name. `error`, `inspect` and `required` are
//! shared. The bot itself is in `daemon`.

pub(crate) mod acceptance;
pub(crate) mod admin_key;
pub(crate) mod apply;
pub(crate) mod assets;
pub(crate) mod config;
pub(crate) mod credentials;
pub(crate) mod demo;
pub(crate) mod doctor;
pub(crate) mod error;
pub(crate) mod history;
pub(crate) mod incidents;
pub(crate) mod inspect;
pub(crate) mod list;
pub(crate) mod probe;
pub(crate) mod reach;
pub(crate) mod report;
mod required;
pub(crate) mod route;
pub(crate) mod setup;
pub(crate) mod status;
pub(crate) mod top;
pub(crate) mod trial;
