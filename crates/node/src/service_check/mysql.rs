//! Ends a connection to MySQL or MariaDB in a way that doesn't get the host blocked.
//!
//! These servers block a host after `max_connect_errors` handshakes that break off. A refused login is
//! a complete handshake, so the check logs in as `canary-bot`, without a password.

use std::io;
use std::time::Duration;

use canary_net::Stream;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::TIMEOUT;

/// No packet of a handshake is this long, and other protocols mostly start with a larger "length".
const PACKET_BYTES_MAX: u32 = 1024;
const PROTOCOL_VERSION: u8 = 10;
const ERROR: u8 = 0xff;
const OK: u8 = 0;
const HOST_IS_BLOCKED: [u8; 2] = 1129_u16.to_le_bytes();
const QUIT: u8 = 1;
/// `CLIENT_LONG_PASSWORD`, `CLIENT_PROTOCOL_41`, `CLIENT_SECURE_CONNECTION` and `CLIENT_PLUGIN_AUTH`.
const CAPABILITIES: u32 = 0x0008_8201;
const UTF8: u8 = 33;
/// A server may switch the authentication method, and that method may ask for more.
const ROUNDS_MAX: usize = 3;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Server {
    Other,
    Mysql,
    /// It has already blocked this host, and with it the host's applications.
    Blocking,
}

/// Waits this long for a greeting, and completes the handshake if there is one.
pub(super) async fn take_leave(stream: &mut impl Stream, wait: Duration) -> Server {
    match timeout(wait, read_packet(stream)).await {
        Ok(Ok((0, greeting))) if greeting.first() == Some(&PROTOCOL_VERSION) => {
            // The port has accepted the connection, whatever becomes of the login.
            let _ = timeout(TIMEOUT, log_in(stream)).await;
            Server::Mysql
        }
        Ok(Ok((0, packet))) if packet.strip_prefix(&[ERROR]).is_some_and(is_block) => {
            Server::Blocking
        }
        _ => Server::Other,
    }
}

fn is_block(error: &[u8]) -> bool {
    error.starts_with(&HOST_IS_BLOCKED)
}

pub(super) async fn log_in(stream: &mut impl Stream) -> io::Result<()> {
    let mut login = CAPABILITIES.to_le_bytes().to_vec();
    login.extend(PACKET_BYTES_MAX.to_le_bytes());
    login.push(UTF8);
    login.extend([0; 23]);
    login.extend(b"canary-bot\0\0mysql_native_password\0");
    write_packet(stream, 1, &login).await?;
    for _ in 0..ROUNDS_MAX {
        let (number, response) = read_packet(stream).await?;
        match response.first() {
            Some(&ERROR) => break,
            Some(&OK) => return write_packet(stream, 0, &[QUIT]).await,
            _ => write_packet(stream, number.wrapping_add(1), &[]).await?,
        }
    }
    Ok(())
}

/// Returns its sequence number and its payload.
async fn read_packet(stream: &mut impl Stream) -> io::Result<(u8, Vec<u8>)> {
    let head = stream.read_u32_le().await?;
    let length = head & 0x00ff_ffff;
    if length > PACKET_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut payload = vec![0; length as usize];
    stream.read_exact(&mut payload).await?;
    Ok(((head >> 24) as u8, payload))
}

async fn write_packet(stream: &mut impl Stream, number: u8, payload: &[u8]) -> io::Result<()> {
    let head = payload.len() as u32 | u32::from(number) << 24;
    stream.write_all(&[&head.to_le_bytes(), payload].concat()).await
}
