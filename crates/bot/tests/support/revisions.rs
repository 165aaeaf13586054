//! Signs any contents as a mesh file, and submits any bytes as one.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::{MeshName, Wall};
use canary_mesh_file::{AdminKey, Document, Entry, Header, Revision};

use super::{Bot, TOKEN, status_of};

/// Submits any bytes, without waiting for the response.
pub fn send(bot: &Bot, file: &[u8]) -> TcpStream {
    let body = format!(r#"{{"file":"{}"}}"#, STANDARD.encode(file));
    let mut stream = TcpStream::connect(bot.api()).unwrap();
    let head = format!(
        "POST /api/v2/config HTTP/1.0\r\nAuthorization: Bearer {TOKEN}\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all((head + &body).as_bytes()).unwrap();
    stream
}

/// The same, and returns the status of the response.
pub fn submit(bot: &Bot, file: &[u8]) -> u16 {
    let mut response = [0; 12];
    send(bot, file).read_exact(&mut response).unwrap();
    status_of(&String::from_utf8_lossy(&response)).unwrap()
}

pub fn sign(number: u32, mesh: MeshName, checks: Vec<Entry>, key: &AdminKey) -> Vec<u8> {
    let header =
        Header { mesh, number, signed_at: Wall::from_unix_millis(1), author: "a test".into() };
    let document = Document { checks, ..Document::default() };
    Revision::sign(header, document, key).unwrap().reveal().to_vec()
}
