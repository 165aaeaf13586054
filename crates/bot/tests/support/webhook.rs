//! A receiver of alerts.

use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;

use super::own_address;

/// The answer to every request.
#[derive(Clone, Copy)]
pub struct Answer {
    pub delay: Duration,
    pub status: &'static str,
    pub body: &'static str,
}

impl Answer {
    pub const OK: Self = Self { delay: Duration::ZERO, status: "200 OK", body: "ok" };
}

/// A webhook that stores what it gets.
pub struct Webhook {
    pub address: SocketAddr,
    pub got: Arc<Mutex<Vec<Value>>>,
}

impl Webhook {
    pub fn start() -> Self {
        Self::start_at(own_address(), None)
    }

    pub fn start_at(address: IpAddr, tls: Option<Arc<rustls::ServerConfig>>) -> Self {
        Self::listen(SocketAddr::new(address, 0), tls)
    }

    pub fn listen(address: SocketAddr, tls: Option<Arc<rustls::ServerConfig>>) -> Self {
        Self::answering(address, tls, Answer::OK)
    }

    pub fn answering(
        address: SocketAddr,
        tls: Option<Arc<rustls::ServerConfig>>,
        answer: Answer,
    ) -> Self {
        let listener = TcpListener::bind(address).unwrap();
        let address = listener.local_addr().unwrap();
        let got = Arc::<Mutex<Vec<Value>>>::default();
        let store = Arc::clone(&got);
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map_while(Result::ok) {
                let (store, tls) = (Arc::clone(&store), tls.clone());
                std::thread::spawn(move || match tls {
                    None => while receive(&mut stream, &store, answer).is_some() {},
                    Some(config) => {
                        let session = rustls::ServerConnection::new(config).unwrap();
                        let mut stream = rustls::StreamOwned::new(session, stream);
                        while receive(&mut stream, &store, answer).is_some() {}
                    }
                });
            }
        });
        Self { address, got }
    }

    pub fn texts(&self) -> Vec<String> {
        let got = self.got.lock().unwrap();
        got.iter().map(|message| message["text"].as_str().unwrap_or_default().to_owned()).collect()
    }
}

/// Reads one request and answers it. Its credentials are stored with it. Returns `None` at the end
/// of the connection.
fn receive(
    stream: &mut (impl Read + Write),
    store: &Mutex<Vec<Value>>,
    answer: Answer,
) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let (mut length, mut credentials, mut first) = (0, None, String::new());
    reader.read_line(&mut first).ok()?;
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line).ok()? == 0 {
            return None;
        }
        if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().ok()?;
        }
        if let Some(value) = line.to_lowercase().strip_prefix("authorization:") {
            credentials = Some(value.trim().to_owned());
        }
        if line.trim().is_empty() {
            break;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    let mut message: Value =
        serde_json::from_slice(if length == 0 { b"{}" } else { &body }).ok()?;
    if message.is_object() {
        message["credentials"] = credentials.into();
        message["request"] = first.trim().into();
    }
    store.lock().unwrap().push(message);
    let Answer { delay, status, body } = answer;
    #[expect(clippy::disallowed_methods, reason = "this receiver is slow on purpose")]
    std::thread::sleep(delay);
    let response = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    reader.get_mut().write_all(response.as_bytes()).ok()
}
