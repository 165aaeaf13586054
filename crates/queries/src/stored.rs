//! Reads the events and notes that the bots have stored. Their JSON is parsed here.

mod check_key;
pub mod check_labels;
pub mod coverage;
pub mod episodes;
pub mod events;
pub mod layout;
pub mod pulse;
pub mod silences;
