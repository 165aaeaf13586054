//! The key with which the user who runs a bot can test its alerts without an operator token.
//!
//! The key lives as long as the run, in a file that only that user can read.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{self, Path};

use canary_api::TestKey;
use canary_net::Token;

/// Returns `None` if the key can't be stored. The history already warns about such a directory.
pub(crate) fn create(directory: &Path, api_port: u16) -> Option<TestKey> {
    let created = write(directory, api_port);
    created
        .inspect_err(|error| tracing::debug!(%error, "cannot store the key for alert tests"))
        .ok()
}

fn write(directory: &Path, api_port: u16) -> io::Result<TestKey> {
    let key = Token::generate().map_err(io::Error::other)?;
    let path = path::absolute(directory)?.join(TestKey::file_name(api_port));
    fs::create_dir_all(directory)?;
    // An existing file would keep its mode and owner. If it can't be removed, the next step fails.
    let _ = fs::remove_file(&path);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path)?;
    writeln!(file, "{}", key.reveal())?;
    Ok(TestKey { key, path })
}
