//! Asks a server to switch a plain connection to TLS.

use std::io;

use canary_net::Stream;
use tokio::io::{
    AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader,
};

use super::handshake;
use super::problem::MeasureError;

/// All that a server may send before the handshake.
const BYTES_MAX: u64 = 16 * 1024;
/// An `ExtendedRequest` with the message ID 1 (RFC 4511 section 4.14.1).
const LDAP_REQUEST: &[u8] = b"\x30\x1d\x02\x01\x01\x77\x18\x80\x161.3.6.1.4.1.1466.20037";
const LDAP_UNBIND: &[u8] = b"\x30\x05\x02\x01\x02\x42\x00";
/// An `SSLRequest`: its length, and the code 80877103.
const POSTGRES_REQUEST: &[u8] = b"\0\0\0\x08\x04\xd2\x16\x2f";

#[derive(Clone, Copy, Debug)]
pub(super) enum StartTls {
    Smtp,
    Imap,
    Ldap,
    Postgres,
}

impl StartTls {
    pub(super) fn named(name: &str) -> Option<Self> {
        match name.to_ascii_lowercase().as_str() {
            "smtp" => Some(Self::Smtp),
            "imap" => Some(Self::Imap),
            "ldap" => Some(Self::Ldap),
            "postgres" | "postgresql" => Some(Self::Postgres),
            _ => None,
        }
    }

    pub(super) fn goodbye(self) -> &'static [u8] {
        match self {
            Self::Smtp => b"QUIT\r\n",
            Self::Imap => b"b LOGOUT\r\n",
            Self::Ldap => LDAP_UNBIND,
            Self::Postgres => b"",
        }
    }

    pub(super) async fn ask(self, stream: &mut impl Stream) -> Result<(), MeasureError> {
        let (reader, mut writer) = tokio::io::split(stream);
        // The server says nothing between its consent and the client's handshake, so no byte is lost.
        let reader = &mut BufReader::new(reader.take(BYTES_MAX));
        let talking = async {
            Ok(match self {
                Self::Smtp => {
                    for (command, expected) in [
                        ("", "220"),
                        ("EHLO canary-bot.invalid\r\n", "250"),
                        ("STARTTLS\r\n", "220"),
                    ] {
                        writer.write_all(command.as_bytes()).await?;
                        let last = read_line(reader, |line| line.get(3..4) != Some("-")).await?;
                        if !last.starts_with(expected) {
                            return Ok(Err(smtp_refusal(command, &last)));
                        }
                    }
                    Ok(())
                }
                Self::Imap => {
                    if !read_line(reader, |_| true).await?.starts_with("* OK") {
                        return Ok(Err("it doesn't greet like a working IMAP server".to_owned()));
                    }
                    writer.write_all(b"a STARTTLS\r\n").await?;
                    consent(
                        read_line(reader, |line| line.starts_with("a ")).await?.starts_with("a OK"),
                    )
                }
                Self::Ldap => {
                    writer.write_all(LDAP_REQUEST).await?;
                    consent(read_ldap_success(reader).await?)
                }
                Self::Postgres => {
                    writer.write_all(POSTGRES_REQUEST).await?;
                    consent(reader.read_u8().await? == b'S')
                }
            })
        };
        let answer = talking.await.map_err(|error: io::Error| handshake::problem(&error))?;
        answer.map_err(MeasureError::unexpected)
    }
}

fn consent(is_given: bool) -> Result<(), String> {
    if is_given { Ok(()) } else { Err("it responds, but refuses to start TLS".to_owned()) }
}

fn smtp_refusal(command: &str, reply: &str) -> String {
    match reply.get(..3).and_then(|code| code.parse::<u16>().ok()) {
        None => "it doesn't respond like an SMTP server".to_owned(),
        Some(code) if command.starts_with("STARTTLS") => {
            format!("it responds, but refuses to start TLS with code {code}")
        }
        Some(code) => format!("it responds, but refuses the connection with code {code}"),
    }
}

/// Skips lines until one `is_last`.
async fn read_line(
    reader: &mut (impl AsyncBufRead + Unpin),
    is_last: fn(&str) -> bool,
) -> io::Result<String> {
    loop {
        let mut line = Vec::new();
        if reader.read_until(b'\n', &mut line).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let line = String::from_utf8_lossy(&line).to_string();
        if is_last(&line) {
            return Ok(line);
        }
    }
}

/// Reads a whole message, and returns whether it's an `ExtendedResponse` with the result `success`.
async fn read_ldap_success(reader: &mut (impl AsyncBufRead + Unpin)) -> io::Result<bool> {
    let Some(message) = read_element(reader, 0x30).await? else { return Ok(false) };
    let mut message = &message[..];
    read_element(&mut message, 0x02).await?;
    let Some(response) = read_element(&mut message, 0x78).await? else { return Ok(false) };
    Ok(read_element(&mut &response[..], 0x0a).await? == Some(vec![0]))
}

/// The content of the next BER element, if it has this tag. Active Directory pads its lengths.
async fn read_element(
    reader: &mut (impl AsyncBufRead + Unpin),
    tag: u8,
) -> io::Result<Option<Vec<u8>>> {
    if reader.read_u8().await? != tag {
        return Ok(None);
    }
    let first = reader.read_u8().await?;
    let mut length = u64::from(first);
    if first >= 0x80 {
        length = 0;
        for _ in 0x80..first {
            length = length.saturating_mul(256).saturating_add(reader.read_u8().await?.into());
        }
    }
    let mut content = Vec::new();
    reader.take(length).read_to_end(&mut content).await?;
    Ok(Some(content))
}
