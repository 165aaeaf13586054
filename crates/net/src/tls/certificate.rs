//! The contents of a certificate, for reports and for checking the identity of a peer.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::asn1_rs::{Any, Class};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::FromDer as _;
use x509_parser::time::ASN1Time;

/// Most names of one certificate that are read: far more than any host has.
const NAMES_MAX: usize = 256;

/// The data of a certificate that is reported or checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    /// The owner of the certificate.
    pub subject: String,
    /// The authority that signed it.
    pub issuer: String,
    /// When it begins to be valid.
    pub not_before: SystemTime,
    /// When it ceases to be valid.
    pub not_after: SystemTime,
    /// The same two dates as text, in UTC.
    pub dates: (String, String),
    /// The hosts for which it is valid.
    pub names: PeerNames,
    /// Whether it may sign other certificates.
    pub is_authority: bool,
    /// Whether a server may use it, and whether a client may.
    pub purposes: (bool, bool),
}

/// The hosts for which the certificate of a peer is valid. They are in the extensions of every
/// request of a peer that presented a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerNames(Arc<[String]>);

impl PeerNames {
    /// Whether these names contain a host or node. A wildcard stands for one label (RFC 6125
    /// section 6.4.3). A dot at the end of a host name only marks the name as complete.
    pub fn cover(&self, name: &str) -> bool {
        let bare = name.trim_matches(['[', ']']);
        let bare = bare.strip_suffix('.').unwrap_or(bare);
        self.0.iter().any(|known| {
            let known = known.strip_suffix('.').unwrap_or(known);
            known.eq_ignore_ascii_case(bare)
                || known.strip_prefix("*.").is_some_and(|parent| {
                    bare.parse::<IpAddr>().is_err()
                        && bare.split_once('.').is_some_and(|(label, rest)| {
                            !label.is_empty() && rest.eq_ignore_ascii_case(parent)
                        })
                })
        })
    }

    /// All names.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }
}

impl Facts {
    /// The whole time for which it is valid.
    pub fn lifetime(&self) -> Duration {
        self.not_after.duration_since(self.not_before).unwrap_or_default()
    }

    /// Parses a certificate. Returns the reason if that fails.
    pub fn of(der: &CertificateDer<'_>) -> Result<Self, String> {
        let (_, certificate) = X509Certificate::from_der(der).map_err(|error| error.to_string())?;
        let validity = certificate.validity();
        Ok(Self {
            subject: certificate.subject().to_string(),
            issuer: certificate.issuer().to_string(),
            not_before: moment(validity.not_before),
            not_after: moment(validity.not_after),
            dates: (validity.not_before.to_string(), validity.not_after.to_string()),
            names: names(&certificate),
            is_authority: is_authority(&certificate),
            purposes: purposes(&certificate),
        })
    }

    /// When it expires, in Unix seconds. 0 if that was before 1970.
    pub fn expires_unix(&self) -> u64 {
        self.validity().expires_unix()
    }

    /// Checks that the certificate is valid at this time.
    pub fn valid_at(&self, now: UnixTime) -> Result<(), rustls::CertificateError> {
        self.validity().check(now)
    }

    fn validity(&self) -> Validity {
        Validity { not_before: self.not_before, not_after: self.not_after }
    }
}

/// Only the dates of a certificate. Every probe reads them, and all [`Facts`] would cost much more.
#[derive(Clone, Copy, Debug)]
pub struct Validity {
    not_before: SystemTime,
    not_after: SystemTime,
}

impl Validity {
    /// Reads the dates. `None` if the certificate is damaged up to them.
    pub fn of(der: &CertificateDer<'_>) -> Option<Self> {
        let (_, certificate) = Any::from_der(der).ok()?;
        let (_, signed) = Any::from_der(certificate.data).ok()?;
        // The version may be missing. The serial number, the algorithm and the issuer follow it.
        let (_, first) = Any::from_der(signed.data).ok()?;
        let has_version = first.class() == Class::ContextSpecific;
        let mut rest = signed.data;
        for _ in 0..3 + usize::from(has_version) {
            (rest, _) = Any::from_der(rest).ok()?;
        }
        let (_, dates) = x509_parser::certificate::Validity::from_der(rest).ok()?;
        Some(Self { not_before: moment(dates.not_before), not_after: moment(dates.not_after) })
    }

    /// When it expires, in Unix seconds. 0 if that was before 1970.
    pub fn expires_unix(&self) -> u64 {
        self.not_after.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
    }

    pub(super) fn check(&self, now: UnixTime) -> Result<(), rustls::CertificateError> {
        let at = UNIX_EPOCH + Duration::from_secs(now.as_secs());
        if at < self.not_before {
            return Err(rustls::CertificateError::NotValidYet);
        }
        if at > self.not_after {
            let not_after = UnixTime::since_unix_epoch(Duration::from_secs(self.expires_unix()));
            return Err(rustls::CertificateError::ExpiredContext { time: now, not_after });
        }
        Ok(())
    }
}

fn moment(time: ASN1Time) -> SystemTime {
    let seconds = time.timestamp();
    let distance = Duration::from_secs(seconds.unsigned_abs());
    if seconds < 0 { UNIX_EPOCH - distance } else { UNIX_EPOCH + distance }
}

/// Whether a certificate may sign others (RFC 5280 sections 4.2.1.3 and 4.2.1.9). A missing
/// keyUsage allows it. A missing basicConstraints does not, and neither does an extension that
/// cannot be parsed.
fn is_authority(certificate: &X509Certificate<'_>) -> bool {
    let signs = certificate
        .key_usage()
        .is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()));
    signs
        && certificate
            .basic_constraints()
            .is_ok_and(|constraints| constraints.is_some_and(|constraints| constraints.value.ca))
}

/// Whether a server may use a certificate, and whether a client may (RFC 5280 section 4.2.1.12).
/// Without the extension, both may. If it cannot be parsed, neither may.
fn purposes(certificate: &X509Certificate<'_>) -> (bool, bool) {
    match certificate.extended_key_usage() {
        Ok(None) => (true, true),
        Ok(Some(usage)) => {
            (usage.value.any || usage.value.server_auth, usage.value.any || usage.value.client_auth)
        }
        Err(_) => (false, false),
    }
}

fn names(certificate: &X509Certificate<'_>) -> PeerNames {
    // A certificate with two such extensions, or with one that cannot be parsed, is valid for no
    // name.
    let Ok(Some(extension)) = certificate.subject_alternative_name() else {
        return PeerNames::default();
    };
    let name = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => match <[u8; 4]>::try_from(*bytes) {
            Ok(v4) => Some(IpAddr::from(v4).to_string()),
            Err(_) => Some(IpAddr::from(<[u8; 16]>::try_from(*bytes).ok()?).to_string()),
        },
        _ => None,
    };
    PeerNames(extension.value.general_names.iter().filter_map(name).take(NAMES_MAX).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_covers_one_label() {
        let names = PeerNames(
            ["*.example.net", "swan", "192.0.2.7", "2001:db8::1", "duck.example.org."]
                .map(str::to_owned)
                .into(),
        );
        for covered in [
            "a.example.net",
            "A.Example.NET",
            "a.example.net.",
            "SWAN",
            "swan.",
            "duck.example.org",
            "192.0.2.7",
            "[2001:db8::1]",
        ] {
            assert!(names.cover(covered), "{covered}");
        }
        for foreign in [
            "example.net",
            "a.b.example.net",
            ".example.net",
            "swan.example.org",
            "a.example.net..",
            ".",
            "192.0.2.8",
            "",
            "goose",
        ] {
            assert!(!names.cover(foreign), "{foreign}");
        }
    }
}
