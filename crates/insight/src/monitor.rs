//! Drives all steps for the networks of one bot.

pub mod networks;
