//! Converts errors of the operating system to failures of the network, or of this host.

use std::io;

use canary_core::Failure;
use canary_net::FirstError;

/// The cause of an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorSource {
    /// The network or the other host.
    Network(Failure),
    /// This host: it has no free descriptors, memory or ports. The error does not describe the
    /// network.
    ThisHost,
}

/// Like [`error_source`], for a failed `connect`. Firewalls and routing tables cause many error
/// codes, so an unknown code means that the host is unreachable.
pub(crate) fn connect_error_source(error: &io::Error) -> ErrorSource {
    match error_source(error) {
        ErrorSource::Network(Failure::Protocol) => ErrorSource::Network(Failure::Unreachable),
        error_source => error_source,
    }
}

/// Finds the cause of an error of a connection.
pub(crate) fn error_source(error: &io::Error) -> ErrorSource {
    use libc::{EADDRNOTAVAIL, EAGAIN, EMFILE, ENFILE, ENOBUFS, ENOMEM};
    if let Some(EMFILE | ENFILE | ENOBUFS | ENOMEM | EADDRNOTAVAIL | EAGAIN) = error.raw_os_error()
    {
        return ErrorSource::ThisHost;
    }
    if error.get_ref().is_some_and(<dyn std::error::Error + Send + Sync>::is::<rustls::Error>) {
        return ErrorSource::Network(Failure::Tls);
    }
    ErrorSource::Network(match error.kind() {
        io::ErrorKind::ConnectionRefused => Failure::Refused,
        io::ErrorKind::HostUnreachable
        | io::ErrorKind::NetworkUnreachable
        | io::ErrorKind::NetworkDown => Failure::Unreachable,
        // A firewall that rejects a packet as "prohibited" causes this error.
        io::ErrorKind::PermissionDenied => Failure::Unreachable,
        io::ErrorKind::TimedOut => Failure::Timeout,
        io::ErrorKind::ConnectionReset
        | io::ErrorKind::ConnectionAborted
        | io::ErrorKind::BrokenPipe
        | io::ErrorKind::UnexpectedEof
        | io::ErrorKind::NotConnected
        | io::ErrorKind::WriteZero => Failure::Reset,
        _ => match error.raw_os_error() {
            Some(libc::EHOSTDOWN | libc::EPROTO) => Failure::Unreachable,
            #[cfg(target_os = "linux")]
            Some(libc::ENONET) => Failure::Unreachable,
            _ => Failure::Protocol,
        },
    })
}

/// The failure that the first error of a connection shows. The errors of HTTP/2 describe only a
/// consequence of it.
pub(crate) fn first_failure(first: &FirstError) -> Option<Failure> {
    match error_source(first.get()?) {
        ErrorSource::Network(failure) => Some(failure),
        ErrorSource::ThisHost => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::AlertDescription;

    #[test]
    fn every_error_of_connect_has_its_meaning() {
        const NETWORK: fn(Failure) -> ErrorSource = ErrorSource::Network;
        // From connect(2), ip(7) and tcp(7), and errors that routes and firewalls cause.
        let table = [
            (libc::ECONNREFUSED, NETWORK(Failure::Refused)),
            (libc::ETIMEDOUT, NETWORK(Failure::Timeout)),
            (libc::ECONNRESET, NETWORK(Failure::Reset)),
            (libc::ECONNABORTED, NETWORK(Failure::Reset)),
            (libc::EPIPE, NETWORK(Failure::Reset)),
            (libc::ENOTCONN, NETWORK(Failure::Reset)),
            (libc::EHOSTUNREACH, NETWORK(Failure::Unreachable)),
            (libc::ENETUNREACH, NETWORK(Failure::Unreachable)),
            (libc::ENETDOWN, NETWORK(Failure::Unreachable)),
            (libc::EHOSTDOWN, NETWORK(Failure::Unreachable)),
            #[cfg(target_os = "linux")]
            (libc::ENONET, NETWORK(Failure::Unreachable)),
            (libc::EPROTO, NETWORK(Failure::Unreachable)),
            // iptables REJECT: admin-prohibited, net-prohibited, proto-unreachable.
            (libc::EACCES, NETWORK(Failure::Unreachable)),
            (libc::EPERM, NETWORK(Failure::Unreachable)),
            (libc::ENOPROTOOPT, NETWORK(Failure::Unreachable)),
            // A route of type blackhole.
            (libc::EINVAL, NETWORK(Failure::Unreachable)),
            (libc::EOPNOTSUPP, NETWORK(Failure::Unreachable)),
            // IPv6 is not compiled in, or switched off.
            (libc::EAFNOSUPPORT, NETWORK(Failure::Unreachable)),
            (libc::EPROTONOSUPPORT, NETWORK(Failure::Unreachable)),
            (libc::ENODEV, NETWORK(Failure::Unreachable)),
            (libc::EADDRINUSE, NETWORK(Failure::Unreachable)),
            (libc::EADDRNOTAVAIL, ErrorSource::ThisHost),
            (libc::EAGAIN, ErrorSource::ThisHost),
            (libc::EMFILE, ErrorSource::ThisHost),
            (libc::ENFILE, ErrorSource::ThisHost),
            (libc::ENOBUFS, ErrorSource::ThisHost),
            (libc::ENOMEM, ErrorSource::ThisHost),
        ];
        for (code, expected) in table {
            let error = io::Error::from_raw_os_error(code);
            assert_eq!(connect_error_source(&error), expected, "{error}");
        }
        // All other error codes describe the path to the target.
        for code in 1..134 {
            let error = io::Error::from_raw_os_error(code);
            assert_ne!(connect_error_source(&error), NETWORK(Failure::Protocol), "{error}");
        }
    }

    #[test]
    fn every_alert_is_a_failure_of_tls() {
        for code in 0..=u8::MAX {
            let alert = rustls::Error::AlertReceived(AlertDescription::from(code));
            let error = io::Error::new(io::ErrorKind::InvalidData, alert);
            assert_eq!(error_source(&error), ErrorSource::Network(Failure::Tls));
        }
    }
}
