//! Reads the credentials that a user gives to a command.

use std::fs::File;
use std::io::Read as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_config::tokens::{NO_TOKEN, TOKEN_FILE_BYTES_MAX, TokenSource, token_lines};
use canary_net::Token;
use http::HeaderValue;

use super::error::AskError;

/// Reads the first token of a file, or of the pipe that a shell creates for `<(COMMAND)`.
pub fn read_token(path: &str) -> Result<Token, AskError> {
    let token = match std::fs::metadata(path) {
        Ok(found) if !found.is_file() => read_pipe(path).map_err(|why| format!("{path}: {why}")),
        _ => TokenSource::first(path.as_ref()),
    };
    token.map_err(AskError::Token)
}

fn read_pipe(path: &str) -> Result<Token, Box<dyn std::error::Error>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(TOKEN_FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    let text = canary_net::files::text(&bytes)?;
    let (line, _) = token_lines(&text).next().ok_or(NO_TOKEN)?;
    Ok(Token::new(line)?)
}

/// User and password of a URL, encoded for HTTP Basic authentication (RFC 7617).
pub(super) fn basic_auth(login: &str) -> HeaderValue {
    let mut login: Vec<u8> = percent_encoding::percent_decode_str(login).collect();
    if !login.contains(&b':') {
        login.push(b':');
    }
    let text = format!("Basic {}", STANDARD.encode(login));
    let mut value =
        HeaderValue::from_str(&text).expect("base64 has only signs that a header may have");
    value.set_sensitive(true);
    value
}
