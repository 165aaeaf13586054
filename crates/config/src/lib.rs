#![doc = include_str!("../README.md")]
#![allow(missing_docs, reason = "only this workspace uses it, and many names say enough")]

pub mod certificate_expiry;
pub mod changes;
pub mod entries;
pub mod flags;
pub mod identity;
pub mod last_release;
pub mod local;
pub mod merge;
pub mod mesh_file;
pub mod named_files;
pub mod own_address;
mod parse;
pub mod review;
pub mod risks;
mod settings;
mod shown;
pub mod sources;
mod subject;
pub mod tables;
pub mod text;
pub mod tokens;
mod variables;
mod windows;
pub mod write;

pub use parse::{check, check_host, shown, target, time};
pub use settings::{
    Destination, Join, LogSettings, Rejection, Settings, api_address, exposure, networks,
};
pub use subject::Subject;
pub use variables::Variables;
