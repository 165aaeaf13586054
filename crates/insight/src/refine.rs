//! Step 3: adds holds and remarks that concern the findings of all sources.

pub(crate) mod agreement;
pub(crate) mod departures;
pub(crate) mod living_hosts;
