//! Reads certificates and keys from PEM text. All error messages are our own, because the library's
//! may quote a key.

use rustls::pki_types::pem::{Error, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::TlsError;

const BEGIN: &str = "-----BEGIN ";
/// Longest label of a section in bytes. A longer text is not a label, and may be a secret.
const LABEL_BYTES_MAX: usize = 40;

/// Why a text, or one of its sections, can't be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Problem {
    Binary,
    Layout,
    OpensslLabel,
    Encrypted,
    Truncated,
    Base64,
}

impl Problem {
    pub(super) fn in_file(self, file: &impl ToString) -> TlsError {
        let why = match self {
            Self::Binary => {
                "it's binary, such as DER or UTF-16 without a byte-order mark; save it as PEM text \
                 in UTF-8"
            }
            Self::Layout => {
                "a BEGIN or END line is malformed; put each on a line of its own, with five dashes \
                 at each end, no indentation, and real line breaks instead of spaces or \\n"
            }
            Self::OpensslLabel => {
                "it has a TRUSTED CERTIFICATE or X509 CERTIFICATE section; convert each one to a \
                 plain CERTIFICATE with openssl x509 -in FILE, which only reads the first, so split \
                 a bundle before that"
            }
            Self::Encrypted => {
                "the key is encrypted; remove the passphrase (openssl pkey -in FILE -out FILE)"
            }
            Self::Truncated => {
                "an END line is missing or commented out; restore or delete that section"
            }
            Self::Base64 => "the text between BEGIN and END is not valid base64; copy it again",
        };
        TlsError::Pem { file: file.to_string(), why }
    }
}

/// The certificates of a text.
#[derive(Debug, Default)]
pub(super) struct Certificates {
    /// The certificates in their order, or the reason why one is damaged.
    pub(super) found: Vec<Result<CertificateDer<'static>, Problem>>,
    /// The labels of all other sections, except keys and their parameters.
    pub(super) skipped: Vec<String>,
}

/// All certificates of a text. An intact certificate in a form that we can't read fails the whole
/// text, because a bot that ran without it would refuse peers that its operator trusts.
pub(super) fn certificates(bytes: &[u8]) -> Result<Certificates, Problem> {
    let text = crate::files::lossy_text(bytes);
    let mut certificates = Certificates::default();
    for section in sections(&text)? {
        match section.label() {
            Some("TRUSTED CERTIFICATE" | "X509 CERTIFICATE") => return Err(Problem::OpensslLabel),
            Some("CERTIFICATE") => match section.parse() {
                Err(Problem::Layout) => return Err(Problem::Layout),
                parsed => certificates.found.push(parsed),
            },
            Some(label) if label.ends_with("PRIVATE KEY") || label.ends_with("PARAMETERS") => {}
            Some(label) => certificates.skipped.push(label.to_owned()),
            None => certificates.found.push(Err(Problem::Layout)),
        }
    }
    if is_binary(&text) {
        certificates.skipped.push("DER or UTF-16".to_owned());
    }
    Ok(certificates)
}

/// The first usable private key of a text. `None` if there is none.
pub(super) fn key(bytes: &[u8]) -> Result<Option<PrivateKeyDer<'static>>, Problem> {
    let text = crate::files::lossy_text(bytes);
    let mut problem = None;
    for section in sections(&text)? {
        let parsed = match section.label() {
            Some("ENCRYPTED PRIVATE KEY") => Err(Problem::Encrypted),
            Some("PRIVATE KEY" | "RSA PRIVATE KEY" | "EC PRIVATE KEY") => section.parse(),
            Some(_) => continue,
            None => Err(Problem::Layout),
        };
        match parsed {
            Ok(key) => return Ok(Some(key)),
            Err(why) => problem = problem.or(Some(why)),
        }
    }
    problem.map_or(Ok(None), Err)
}

/// The library skips whatever it doesn't recognise, without saying so. It therefore gets one
/// section at a time, so that each one is either read or reported.
fn sections(text: &str) -> Result<impl Iterator<Item = Section<'_>>, Problem> {
    if is_binary(text) && !text.contains(BEGIN) {
        return Err(Problem::Binary);
    }
    let parts = text.split(BEGIN);
    Ok(parts.clone().zip(parts.skip(1)).map(|(before, text)| {
        let line = before.rsplit(['\n', '\r']).next().unwrap_or_default();
        Section { text, is_comment: line.trim_start().starts_with('#') }
    }))
}

/// Some programs end a text with a zero byte.
fn is_binary(text: &str) -> bool {
    text.trim_end_matches('\0').contains('\0')
}

/// The text between one [`BEGIN`] and the next.
struct Section<'a> {
    text: &'a str,
    /// Whether its BEGIN is on a line that starts with `#`.
    is_comment: bool,
}

impl Section<'_> {
    /// `None` if the label is damaged.
    fn label(&self) -> Option<&str> {
        let (label, _) = self.text.split_once("-----")?;
        let is_known = |c: u8| c.is_ascii_uppercase() || c.is_ascii_digit() || c == b' ';
        let is_label = (1..=LABEL_BYTES_MAX).contains(&label.len()) && label.bytes().all(is_known);
        is_label.then_some(label)
    }

    fn parse<T: PemObject>(&self) -> Result<T, Problem> {
        if self.is_comment {
            return Err(Problem::Truncated);
        }
        // Text from a web page or a spreadsheet has tabs or no-break spaces at the ends of its lines.
        let lines: Vec<_> = self.text.split(['\n', '\r']).map(str::trim_end).collect();
        let parsed = T::from_pem_slice(format!("{BEGIN}{}", lines.join("\n")).as_bytes());
        let has_end =
            self.text.split_once("-----END ").is_some_and(|(body, _)| !body.contains('#'));
        parsed.map_err(|error| match error {
            _ if self.text.contains("4,ENCRYPTED") => Problem::Encrypted,
            Error::Base64Decode(_) => Problem::Base64,
            _ if has_end => Problem::Layout,
            _ => Problem::Truncated,
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Two elements of DER.
    const PEM: &str = "-----BEGIN CERTIFICATE-----\nMAMC\nAQE=\n-----END CERTIFICATE-----\n";
    const DER: [u8; 5] = [0x30, 3, 2, 1, 1];

    fn found(bytes: &[u8]) -> Vec<Result<Vec<u8>, Problem>> {
        let found = certificates(bytes).unwrap().found;
        found.into_iter().map(|found| found.map(|der| der.to_vec())).collect()
    }

    fn labelled(label: &str) -> String {
        PEM.replace("CERTIFICATE", label)
    }

    fn utf16(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    #[test]
    fn certificates_are_found_however_an_editor_saved_them() {
        for text in [
            PEM.to_owned(),
            PEM.trim_end().to_owned(),
            PEM.replace('\n', "\r\n"),
            PEM.replace('\n', "\r"),
            PEM.replace('\n', " \n\n"),
            PEM.replace('\n', "\t\n"),
            PEM.replace('\n', "\u{a0}\r\n"),
            format!("\u{feff}{PEM}"),
            format!("\"{PEM}\""),
            format!("subject=x\n{PEM}# The next one is new.\n"),
        ] {
            let both = [Ok(DER.into()), Ok(DER.into())];
            assert_eq!(found(text.repeat(2).as_bytes()), both, "{text}");
            assert_eq!(found(&utf16(&format!("\u{feff}{text}{text}"))), both, "{text}");
        }
        let latin = [b"# Z\xfcrich\n".as_slice(), PEM.as_bytes()].concat();
        assert_eq!(found(&latin), [Ok(DER.into())]);
    }

    #[test]
    fn text_that_lost_its_layout_is_refused_wherever_it_is_in_a_bundle() {
        for line_break in ["", " ", "\\n", "\\r\\n", "\n    "] {
            let bad = PEM.replace('\n', line_break);
            for text in [bad.clone(), format!("{PEM}{bad}"), format!("{bad}\n# Next\n{PEM}")] {
                assert_eq!(certificates(text.as_bytes()).unwrap_err(), Problem::Layout, "{text}");
            }
            let text = labelled("PRIVATE KEY").replace('\n', line_break);
            assert_eq!(key(text.as_bytes()), Err(Problem::Layout), "{text}");
        }
    }

    #[test]
    fn other_formats_are_refused_by_name() {
        for (bytes, why) in [
            (
                format!("{PEM}{}", labelled("TRUSTED CERTIFICATE")).into_bytes(),
                Problem::OpensslLabel,
            ),
            (format!("{}{PEM}", labelled("X509 CERTIFICATE")).into_bytes(), Problem::OpensslLabel),
            (utf16(PEM), Problem::Binary),
            (vec![0x30, 4, 3, 2, 0, 1], Problem::Binary),
        ] {
            assert_eq!(certificates(&bytes).unwrap_err(), why, "{bytes:?}");
        }
    }

    #[test]
    fn a_damaged_section_is_reported_and_hides_no_other() {
        for (damaged, why) in [
            (PEM.replace("-----END", "-----BAD"), Problem::Truncated),
            (PEM.lines().flat_map(|line| ["# ", line, "\n"]).collect(), Problem::Truncated),
            (format!("# {}\n", PEM.replace('\n', " ")), Problem::Truncated),
            (PEM.replace("MAMC", "****"), Problem::Base64),
            (PEM.replacen("-----\n", "----\n", 1), Problem::Layout),
        ] {
            let read = found(format!("{damaged}{PEM}").as_bytes());
            assert_eq!(read, [Err(why), Ok(DER.into())], "{damaged}");
        }
    }

    #[test]
    fn sections_that_are_neither_certificates_nor_keys_are_reported() {
        for (other, skipped) in [
            (labelled("PKCS7").into_bytes(), &["PKCS7"][..]),
            (labelled("X509 CRL").into_bytes(), &["X509 CRL"]),
            (utf16(&format!("\u{feff}{PEM}")), &["DER or UTF-16"]),
            (labelled("PRIVATE KEY").into_bytes(), &[]),
            (labelled("EC PARAMETERS").into_bytes(), &[]),
            (vec![0], &[]),
        ] {
            let read = certificates(&[PEM.as_bytes(), &other].concat()).unwrap();
            assert_eq!(read.found.len(), 1, "{other:?}");
            assert_eq!(read.skipped, skipped, "{other:?}");
        }
    }

    #[test]
    fn the_first_usable_key_is_read() {
        let ec_key = labelled("EC PRIVATE KEY");
        let headers = "-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n";
        for (text, expected) in [
            (format!("{PEM}{}", labelled("PRIVATE KEY")), Ok(true)),
            (format!("\u{feff}{}", labelled("RSA PRIVATE KEY")), Ok(true)),
            (labelled("OPENSSH PRIVATE KEY") + &ec_key, Ok(true)),
            (labelled("ENCRYPTED PRIVATE KEY") + &ec_key, Ok(true)),
            (PEM.to_owned(), Ok(false)),
            (labelled("ENCRYPTED PRIVATE KEY"), Err(Problem::Encrypted)),
            (ec_key.replacen("-----\n", headers, 1), Err(Problem::Encrypted)),
        ] {
            assert_eq!(key(text.as_bytes()).map(|key| key.is_some()), expected, "{text}");
        }
    }
}
