//! Feeds arbitrary responses to the parsers that checks have of their own.

use std::time::{Duration, SystemTime};

use futures_util::FutureExt as _;

use super::starttls::StartTls;
use super::{grpc, mysql, ntp};

pub(crate) fn response(bytes: &[u8]) {
    for protocol in [StartTls::Smtp, StartTls::Imap, StartTls::Ldap, StartTls::Postgres] {
        let mut stream = tokio::io::join(bytes, tokio::io::sink());
        assert!(protocol.ask(&mut stream).now_or_never().is_some());
    }
    assert!(mysql::log_in(&mut tokio::io::join(bytes, tokio::io::sink())).now_or_never().is_some());
    if let Some((code, frame)) = bytes.split_first() {
        let _ = grpc::verdict(Some(*code), frame, "");
    }
    if let Some(packet) = bytes.first_chunk() {
        let reply =
            ntp::Reply { packet: *packet, sent_at: SystemTime::UNIX_EPOCH, took: Duration::ZERO };
        assert!(reply.offset().unwrap_or_default().is_finite());
    }
}
