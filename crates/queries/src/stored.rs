//! Reads the events and notes that the bots have stored. Their JSON is parsed here.

pub mod episodes;
pub mod events;
pub mod layout;
pub mod pulse;
pub mod silences;
