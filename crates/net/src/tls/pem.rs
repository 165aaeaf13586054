//! Reads PEM text from files, environment variables and secret stores. All error messages are our
//! own, because the messages of a library may quote a key.

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::asn1_rs::{Any, Class, FromDer as _};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";
/// Longest label of a section in bytes. A longer text is not a label, and may be a secret.
const LABEL_BYTES_MAX: usize = 40;
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);
/// The extended key usages of a host's certificate, as object identifiers in DER: serverAuth, or
/// any.
const FOR_HOSTS: [&[u8]; 2] = [&[0x2b, 6, 1, 5, 5, 7, 3, 1], &[0x55, 0x1d, 0x25, 0]];

/// The certificates of a text.
#[derive(Debug, Default)]
pub(super) struct Certificates {
    /// The certificates in their order, or the reason why one cannot be read.
    pub(super) found: Vec<Result<CertificateDer<'static>, &'static str>>,
    /// The labels of all other sections, except keys and their parameters.
    pub(super) skipped: Vec<String>,
}

/// All certificates of a text.
pub(super) fn certificates(bytes: &[u8]) -> Certificates {
    let mut certificates = Certificates::default();
    for Section { label, der } in sections(bytes) {
        match label.as_str() {
            "CERTIFICATE" | "X509 CERTIFICATE" => {
                certificates.found.push(der.map(CertificateDer::from));
            }
            "TRUSTED CERTIFICATE" => match der.map(trusted) {
                Ok(Some(der)) => certificates.found.push(Ok(der.into())),
                Ok(None) => certificates.skipped.push(format!("{label} that is not for hosts")),
                Err(why) => certificates.found.push(Err(why)),
            },
            // The damaged label may be that of a certificate.
            "" => certificates.found.push(der.map(CertificateDer::from)),
            label if label.ends_with("PRIVATE KEY") || label.ends_with("PARAMETERS") => {}
            _ => certificates.skipped.push(label),
        }
    }
    // A certificate in DER begins with a sequence in a sequence, each with a length of two bytes.
    let binary = bytes.windows(6).filter(|head| matches!(head, [0x30, 0x82, _, _, 0x30, 0x82]));
    certificates.skipped.extend(binary.map(|_| "DER".to_owned()));
    certificates
}

/// The first usable private key of a text. `None` if there is none.
pub(super) fn key(bytes: &[u8]) -> Result<Option<PrivateKeyDer<'static>>, &'static str> {
    let mut keys = sections(bytes);
    keys.retain(|section| section.label.ends_with("PRIVATE KEY"));
    let is_usable = |section: &Section| {
        let kinds = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"];
        section.der.is_ok() && kinds.contains(&section.label.as_str())
    };
    let first = keys.iter().position(is_usable).unwrap_or(0);
    let Some(Section { label, der }) = keys.into_iter().nth(first) else {
        return Ok(None);
    };
    let der = der?;
    Ok(match label.as_str() {
        "PRIVATE KEY" => Some(PrivateKeyDer::Pkcs8(der.into())),
        "RSA PRIVATE KEY" => Some(PrivateKeyDer::Pkcs1(der.into())),
        "EC PRIVATE KEY" => Some(PrivateKeyDer::Sec1(der.into())),
        _ => None,
    })
}

/// The contents of a section.
struct Section {
    /// Empty if the label is damaged.
    label: String,
    der: Result<Vec<u8>, &'static str>,
}

/// Finds all sections, even if their markers are not at the start of a line. Environment variables,
/// secret stores and other files often lose line breaks, indent lines, or contain `\n` as text.
fn sections(bytes: &[u8]) -> Vec<Section> {
    // A comment in another encoding must not hide the certificates.
    let text =
        crate::files::text(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes)).into_owned();
    let text = text.replace("\\r", "").replace("\\n", "\n");
    let (mut sections, mut rest) = (Vec::new(), text.as_str());
    while let Some((_, begun)) = rest.split_once(BEGIN) {
        let is_label = |label: &str| {
            let is_known = |c: u8| c.is_ascii_uppercase() || c.is_ascii_digit() || c == b' ';
            label.len() <= LABEL_BYTES_MAX && label.bytes().all(is_known)
        };
        let Some((label, body)) =
            begun.split_once(DASHES).filter(|(label, _)| is_label(label) && !label.is_empty())
        else {
            let why = "a BEGIN line is malformed; it needs five dashes at each end";
            sections.push(Section { label: String::new(), der: Err(why) });
            rest = begun;
            continue;
        };
        let next = body.find(BEGIN).unwrap_or(body.len());
        let (der, after) = match body[..next].find(END) {
            Some(end) => (decode(label, &body[..end]), &body[end + END.len()..]),
            None => (
                Err("an END line is missing: the text is truncated, or has lost its line breaks"),
                &body[next..],
            ),
        };
        sections.push(Section { label: label.to_owned(), der });
        rest = after;
    }
    sections
}

fn decode(label: &str, body: &str) -> Result<Vec<u8>, &'static str> {
    if label.contains("ENCRYPTED") || body.contains("4,ENCRYPTED") {
        return Err(
            "the key is encrypted; remove the passphrase (openssl pkey -in FILE -out FILE)",
        );
    }
    // Headers as in RFC 1421 contain a colon, which base64 does not use.
    let lines = body.lines().filter(|line| !line.contains(':'));
    let body: String = lines.flat_map(str::chars).filter(|c| !c.is_whitespace()).collect();
    BASE64.decode(body).map_err(|_| "the text between BEGIN and END is not valid base64")
}

/// Returns the certificate without the data that OpenSSL appends to it (`X509_CERT_AUX`): the uses
/// for which it is trusted or rejected. `None` if these rule out certificates of hosts.
fn trusted(mut der: Vec<u8>) -> Option<Vec<u8>> {
    // Damaged data is reported when the certificate is parsed.
    let Ok((rest, _)) = Any::from_der(&der) else { return Some(der) };
    let length = der.len() - rest.len();
    let mut uses = Any::from_der(rest).map_or(&[][..], |(_, uses)| uses.data);
    while let Ok((more, part)) = Any::from_der(uses) {
        let is_for_hosts =
            || FOR_HOSTS.iter().any(|oid| part.data.windows(oid.len()).any(|found| found == *oid));
        match (part.header.class(), part.header.tag().0) {
            // The uses for which it is trusted.
            (Class::Universal, 16) if !is_for_hosts() => return None,
            // The uses for which it is rejected.
            (Class::ContextSpecific, 0) if is_for_hosts() => return None,
            _ => uses = more,
        }
    }
    der.truncate(length);
    Some(der)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Two elements of DER.
    const PEM: &str = "-----BEGIN CERTIFICATE-----\nMAMC\nAQE=\n-----END CERTIFICATE-----\n";
    const DER: [u8; 5] = [0x30, 3, 2, 1, 1];

    fn found(bytes: &[u8]) -> Vec<Result<Vec<u8>, &'static str>> {
        certificates(bytes).found.into_iter().map(|found| found.map(|der| der.to_vec())).collect()
    }

    #[test]
    fn certificates_are_found_however_the_text_was_handed_on() {
        for text in [
            PEM.to_owned(),
            PEM.replace('\n', ""),
            PEM.replace('\n', " "),
            PEM.replace('\n', "\\n"),
            PEM.replace('\n', "\\r\\n"),
            PEM.replace('\n', "\r\n"),
            PEM.replace('\n', "\n    "),
            format!("\u{feff}{PEM}"),
            format!("\"{PEM}\""),
            format!("subject=x{PEM}"),
            PEM.replace("CERTIFICATE", "X509 CERTIFICATE"),
            PEM.replace("CERTIFICATE", "TRUSTED CERTIFICATE"),
        ] {
            assert_eq!(found(format!("{text}{PEM}").as_bytes()), [Ok(DER.into()), Ok(DER.into())]);
            let wide: Vec<_> =
                format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
            assert_eq!(found(&wide), [Ok(DER.into())], "{text}");
        }
        let latin = [b"# Z\xfcrich".as_slice(), PEM.as_bytes()].concat();
        assert_eq!(found(&latin), [Ok(DER.into())]);
    }

    #[test]
    fn a_damaged_section_hides_no_other() {
        let cut = PEM.replace("-----END", "-----BAD");
        let said = found(format!("{cut}{PEM}{}{PEM}", PEM.replace("MAMC", "****")).as_bytes());
        assert!(
            matches!(&said[..], [Err(end), Ok(_), Err(base64), Ok(_)] if end.contains("END") && base64.contains("base64")),
            "{said:?}"
        );
    }

    #[test]
    fn sections_that_are_neither_certificates_nor_keys_are_reported() {
        let other = |label: &str| PEM.replace("CERTIFICATE", label);
        let text = [other("PKCS7"), other("PRIVATE KEY"), other("EC PARAMETERS"), PEM.to_owned()];
        let read = certificates(text.concat().as_bytes());
        assert_eq!((read.found.len(), read.skipped), (1, vec!["PKCS7".to_owned()]));
        assert!(key(text.concat().as_bytes()).unwrap().is_some());
        assert!(key(PEM.as_bytes()).unwrap().is_none());
        let other_first = [other("OPENSSH PRIVATE KEY"), other("EC PRIVATE KEY")].concat();
        assert!(key(other_first.as_bytes()).unwrap().is_some());
        assert!(key(other("ENCRYPTED PRIVATE KEY").as_bytes()).unwrap_err().contains("encrypted"));
    }

    #[test]
    fn an_authority_that_openssl_rejects_for_hosts_is_not_trusted() {
        let hosts = [&[6, 8][..], FOR_HOSTS[0]].concat();
        let mail = [&[6, 8][..], &[0x2b, 6, 1, 5, 5, 7, 3, 4]].concat();
        let list = |tag: u8, uses: &[u8]| [&[tag, uses.len() as u8][..], uses].concat();
        let read = |uses: &[Vec<u8>]| {
            let der = [&DER[..], &list(0x30, &uses.concat())].concat();
            trusted(der)
        };
        assert_eq!(read(&[]), Some(DER.into()));
        assert_eq!(read(&[list(0x30, &hosts), list(0xa0, &mail)]), Some(DER.into()));
        assert_eq!(read(&[list(0x30, &mail)]), None);
        assert_eq!(read(&[list(0xa0, &hosts)]), None);
    }
}
