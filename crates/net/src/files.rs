//! Reads whole files up to a size limit, and never blocks on a pipe or a device. Decodes text files
//! in UTF-8, or in UTF-16 with a byte-order mark.

use std::borrow::Cow;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use encoding_rs::UTF_8;

/// Starts the value of an option that has the contents of its file instead of a path.
const EMBEDDED: &str = "embedded:";

/// The variable that names the directory with the copies of files that a service may not read.
pub const COPIES: &str = "CANARY_COPIES";

/// The name of the copy of a file in the directory of [`COPIES`]. A file beside the configuration
/// keeps its name, like the files of tokens.
pub fn copy_name(path: &Path) -> String {
    let path = path.to_string_lossy();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    match path.strip_prefix("/etc/canary-bot/") {
        Some(name) if name.chars().all(is_plain) => name.to_owned(),
        _ => format!("file-{:016x}", canary_core::stable_hash(path.bytes())),
    }
}

/// Reads a regular file, or its copy if the file cannot be opened. If it is longer than `most`
/// bytes, the result is one byte longer than `most`. A pipe or a device is an error, because its
/// contents cannot be read again.
pub fn read(path: &Path, most: u64) -> io::Result<Vec<u8>> {
    // Opening a pipe without a writer would block forever.
    let nonblocking = rustix::fs::OFlags::NONBLOCK.bits() as i32;
    let opened = OpenOptions::new().read(true).custom_flags(nonblocking).open(path);
    let file = opened.or_else(|error| open_copy(path).ok_or(error))?;
    if !file.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut bytes = Vec::new();
    File::take(file, most + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The value for an option such as `token-file` that carries the file along. That's how secrets get
/// from the administrator's machine to the bots.
pub fn embed(contents: &[u8]) -> String {
    format!("{EMBEDDED}{}", URL_SAFE_NO_PAD.encode(contents))
}

/// Whether the value of such an option comes from [`embed`].
pub fn is_embedded(value: &str) -> bool {
    value.starts_with(EMBEDDED)
}

/// Like [`read`], for the value of such an option.
pub fn read_named(value: &str, most: u64) -> io::Result<Vec<u8>> {
    match value.strip_prefix(EMBEDDED) {
        Some(text) => URL_SAFE_NO_PAD.decode(text).map_err(|_| io::ErrorKind::InvalidData.into()),
        None => read(value.as_ref(), most),
    }
}

fn open_copy(path: &Path) -> Option<File> {
    let copy = File::open(Path::new(&std::env::var_os(COPIES)?).join(copy_name(path))).ok()?;
    // The copy of a missing file is a single line end.
    (copy.metadata().ok()?.len() > 1).then_some(copy)
}

/// Why bytes are not valid text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// The text has another encoding, or is damaged.
    #[error("line {line} is not valid UTF-8; save the file as UTF-8")]
    Malformed {
        /// The first line that cannot be decoded, counted from 1.
        line: usize,
    },
    /// UTF-16 without a byte-order mark can be valid UTF-8, but is full of zero bytes.
    #[error(
        "it contains zero bytes, so it's probably UTF-16 without a byte-order mark; save the file \
         as UTF-8"
    )]
    ZeroBytes,
    /// Such a text would be read as a single line, which may be a comment.
    #[error("its lines end with CR alone; save the file with LF or CRLF line endings")]
    CarriageReturns,
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark as Windows writes it, and removes the mark.
pub fn text(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);
    if text.contains('\0') {
        return Err(NotText::ZeroBytes);
    }
    if is_malformed {
        let valid = text.chars().take_while(|c| *c != char::REPLACEMENT_CHARACTER);
        return Err(NotText::Malformed { line: 1 + valid.filter(|c| *c == '\n').count() });
    }
    if !text.contains('\n') && text.trim().contains('\r') {
        return Err(NotText::CarriageReturns);
    }
    Ok(text)
}

/// Like [`text`], but replaces what it can't decode. Use it to search for ASCII data, which a
/// comment in another encoding must not hide.
pub fn lossy_text(bytes: &[u8]) -> Cow<'_, str> {
    UTF_8.decode(bytes).0
}

/// Describes the problem if other users of this host can change or read a secret file. `None` if
/// they cannot.
pub fn exposed(path: &Path) -> Option<&'static str> {
    let mode = path.metadata().ok()?.mode();
    if mode & 0o022 != 0 {
        return Some("other users on this host can change it; run chmod 600 on it");
    }
    (mode & 0o004 != 0).then_some("other users on this host can read it; run chmod 600 on it")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_text_is_the_same_however_an_editor_saved_it() {
        for plain in ["owl\nsüd\n🦉\n", "owl\r\nswan\r\n", "owl\r", ""] {
            let marked = format!("\u{feff}{plain}");
            for saved in [
                plain.as_bytes(),
                marked.as_bytes(),
                &utf16(&marked, u16::to_le_bytes),
                &utf16(&marked, u16::to_be_bytes),
            ] {
                assert_eq!(text(saved).as_deref(), Ok(plain), "{saved:?}");
            }
        }
    }

    #[test]
    fn a_text_that_could_be_misread_is_refused_with_the_cause() {
        for (saved, error) in [
            // Windows-1252, and UTF-16 that is cut off.
            (&b"owl\ns\xfcd\n"[..], NotText::Malformed { line: 2 }),
            (b"\xff\xfeo\0\n\0w", NotText::Malformed { line: 2 }),
            (&utf16("owl\n", u16::to_le_bytes), NotText::ZeroBytes),
            (&utf16("süd\n", u16::to_be_bytes), NotText::ZeroBytes),
            (b"# A comment\rowl\r", NotText::CarriageReturns),
        ] {
            assert_eq!(text(saved), Err(error), "{saved:?}");
        }
    }

    /// Installed systemd units contain these names.
    #[test]
    fn the_name_of_a_copy_never_changes() {
        assert_eq!(copy_name(Path::new("/etc/canary-bot/mesh-token")), "mesh-token");
        assert_eq!(copy_name(Path::new("/etc/ssl/bot.key")), "file-3896eb3a133161f1");
    }
}
