//! A web server whose answers have a status that the test chooses.

use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

/// Serves HTTP with this status.
pub fn serve(address: SocketAddr, tls: Option<Arc<rustls::ServerConfig>>, status: &Arc<AtomicU16>) {
    let (listener, status) = (TcpListener::bind(address).unwrap(), Arc::clone(status));
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let (tls, status) = (tls.clone(), status.load(Ordering::Relaxed));
            // A client that only connects sends no request.
            std::thread::spawn(move || match tls {
                None => respond(stream, status),
                Some(config) => {
                    let session = rustls::ServerConnection::new(config).unwrap();
                    respond(rustls::StreamOwned::new(session, stream), status)
                }
            });
        }
    });
}

fn respond(stream: impl Read + Write, status: u16) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    while line != "\r\n" {
        line.clear();
        reader.read_line(&mut line).ok().filter(|read| *read > 0)?;
    }
    let head = format!("HTTP/1.1 {status} Test\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    reader.get_mut().write_all(head.as_bytes()).ok()?;
    reader.get_mut().flush().ok()
}

/// The settings of a server that presents this certificate, and uses HTTP/1.
pub fn secured(own: &(String, String)) -> Arc<rustls::ServerConfig> {
    let mut tls = (*super::tls_server(own)).clone();
    tls.alpn_protocols.clear();
    tls.into()
}
