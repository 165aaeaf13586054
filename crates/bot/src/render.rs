//! Text for terminals that several commands share.

pub(crate) mod degraded;
pub(crate) mod matrix;
pub(crate) mod packets;
pub(crate) mod service_check;
pub(crate) mod short_names;
