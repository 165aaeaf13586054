//! The secret with which the user who runs a bot can test its alerts.

use std::path::PathBuf;

use canary_net::Token;

/// A secret that allows a test alert, and nothing else.
#[derive(Clone, Debug)]
pub struct TestKey {
    /// The secret.
    pub key: Token,
    /// Where the bot's user can read it.
    pub path: PathBuf,
}

impl TestKey {
    /// The name has the API port, so that a server on another port can't make a command send it the
    /// key.
    pub fn file_name(api_port: u16) -> String {
        format!("alert-test-key-{api_port}")
    }
}
