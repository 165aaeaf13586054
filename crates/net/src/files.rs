//! Reads whole files up to a size limit, and never blocks on a pipe or a device. Decodes text files
//! independently of the editor that saved them.

use std::borrow::Cow;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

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

fn open_copy(path: &Path) -> Option<File> {
    let copy = File::open(Path::new(&std::env::var_os(COPIES)?).join(copy_name(path))).ok()?;
    // The copy of a missing file is a single line end.
    (copy.metadata().ok()?.len() > 1).then_some(copy)
}

/// Why bytes are not valid text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not valid UTF-8; save the file as UTF-8")]
pub struct NotText {
    /// The first line that cannot be decoded, counted from 1.
    pub line: usize,
}

/// Decodes text in UTF-8 or UTF-16, and removes the byte-order mark. Editors and shells of Windows
/// write both encodings. If a text has carriage returns and no line feeds, as old editors write it,
/// they become line feeds.
pub fn text(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let text = decoded(bytes)?;
    let has_lines = text.contains('\n') || !text.contains('\r');
    Ok(if has_lines { text } else { Cow::Owned(text.replace('\r', "\n")) })
}

fn decoded(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    // Text without a byte-order mark begins with an ASCII character, so a zero byte there means
    // UTF-16.
    let units = match bytes {
        [0xff, 0xfe, rest @ ..] => Some((rest, u16::from_le_bytes as fn([u8; 2]) -> u16)),
        [0xfe, 0xff, rest @ ..] => Some((rest, u16::from_be_bytes as fn([u8; 2]) -> u16)),
        [1..=0x7f, 0, ..] => Some((bytes, u16::from_le_bytes as fn([u8; 2]) -> u16)),
        [0, 1..=0x7f, ..] => Some((bytes, u16::from_be_bytes as fn([u8; 2]) -> u16)),
        _ => None,
    };
    let lines = |before: &[u8]| 1 + before.iter().filter(|byte| **byte == b'\n').count();
    let Some((bytes, unit)) = units else {
        let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
        return std::str::from_utf8(bytes)
            .map(Cow::Borrowed)
            .map_err(|error| NotText { line: lines(&bytes[..error.valid_up_to()]) });
    };
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(pairs.len());
    for decoded in char::decode_utf16(pairs.iter().map(|pair| unit(*pair))) {
        text.push(decoded.map_err(|_| NotText { line: lines(text.as_bytes()) })?);
    }
    if rest.is_empty() {
        Ok(Cow::Owned(text))
    } else {
        Err(NotText { line: lines(text.as_bytes()) })
    }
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

    #[test]
    fn a_text_is_the_same_however_an_editor_saved_it() {
        let plain = "owl\nsüd\n🦉\n";
        let wide = |mark: &str, bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
            format!("{mark}{plain}").encode_utf16().flat_map(bytes).collect()
        };
        for saved in [
            plain.as_bytes().to_vec(),
            plain.replace('\n', "\r").into_bytes(),
            format!("\u{feff}{plain}").into_bytes(),
            wide("\u{feff}", u16::to_le_bytes),
            wide("\u{feff}", u16::to_be_bytes),
            wide("", u16::to_le_bytes),
            wide("", u16::to_be_bytes),
        ] {
            assert_eq!(text(&saved).as_deref(), Ok(plain), "{saved:?}");
        }
        assert_eq!(text(b""), Ok("".into()));
        // Windows-1252, and UTF-16 that is cut off.
        assert_eq!(text(b"owl\ns\xfcd\n"), Err(NotText { line: 2 }));
        assert_eq!(text(b"\xff\xfeo\0\n\0w"), Err(NotText { line: 2 }));
    }

    /// Installed systemd units contain these names.
    #[test]
    fn the_name_of_a_copy_never_changes() {
        assert_eq!(copy_name(Path::new("/etc/canary-bot/mesh-token")), "mesh-token");
        assert_eq!(copy_name(Path::new("/etc/ssl/bot.key")), "file-3896eb3a133161f1");
    }
}
