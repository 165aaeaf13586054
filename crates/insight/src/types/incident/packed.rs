//! Writes the parts of an incident as bytes, for a row or a file, and reads them again.
//!
//! A reader returns `None` if the bytes are malformed.

mod state;

use std::time::Duration;

use canary_core::{NodeName, Reader, Wall, put_varint};

pub(crate) use self::state::{put_state, read_state, shifted};
use super::{Culprit, Group, Kind, Severity};

/// Writes bytes after their length.
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend(bytes);
}

/// Reads what [`put_bytes`] wrote.
pub fn read_bytes<'a>(reader: &mut Reader<'a>) -> Option<&'a [u8]> {
    let length = reader.varint().ok()?.try_into().ok()?;
    reader.take(length).ok()
}

/// Writes a text after its length.
pub fn put_text(out: &mut Vec<u8>, text: &str) {
    put_bytes(out, text.as_bytes());
}

/// Refuses invisible characters, because the text may reach a terminal.
pub fn read_text<'a>(reader: &mut Reader<'a>) -> Option<&'a str> {
    let text = std::str::from_utf8(read_bytes(reader)?).ok()?;
    (!text.contains(canary_core::is_invisible)).then_some(text)
}

/// Reads a text that is empty if it is absent.
pub fn read_optional_text(reader: &mut Reader<'_>) -> Option<Option<String>> {
    let text = read_text(reader)?;
    Some((!text.is_empty()).then(|| text.to_owned()))
}

/// Reads a byte that is 0 or 1.
pub fn read_flag(reader: &mut Reader<'_>) -> Option<bool> {
    Some(reader.byte().ok()? != 0)
}

/// A time travels as its age, so wrong clocks do not matter.
pub fn put_age(out: &mut Vec<u8>, time: Wall, now: Wall) {
    put_varint(out, now.since(time).as_millis() as u64);
}

/// Reads what [`put_age`] wrote.
pub fn read_age(reader: &mut Reader<'_>, packed_at: Wall) -> Option<Wall> {
    Some(packed_at.back(Duration::from_millis(reader.varint().ok()?)))
}

pub(crate) fn put_names(out: &mut Vec<u8>, names: &[NodeName]) {
    put_varint(out, names.len() as u64);
    for name in names {
        put_text(out, name.as_str());
    }
}

/// Returns the names sorted.
pub(crate) fn read_names(reader: &mut Reader<'_>) -> Option<Vec<NodeName>> {
    let mut names = Vec::new();
    for _ in 0..reader.varint().ok()? {
        names.push(read_name(reader)?);
    }
    names.sort_unstable();
    Some(names)
}

fn read_name(reader: &mut Reader<'_>) -> Option<NodeName> {
    read_text(reader)?.parse().ok()
}

/// Writes a severity as one byte.
pub fn put_severity(out: &mut Vec<u8>, severity: Severity) {
    out.push((severity == Severity::Critical).into());
}

/// Reads what [`put_severity`] wrote.
pub fn read_severity(reader: &mut Reader<'_>) -> Option<Severity> {
    Some(if read_flag(reader)? { Severity::Critical } else { Severity::Warning })
}

/// Writes a kind as two names: one that every release knows, and its own if that is another.
pub fn put_kind(out: &mut Vec<u8>, kind: Kind) {
    put_text(out, kind.packed_kind().as_str());
    put_text(out, kind.detail().unwrap_or_default());
}

/// Reads what [`put_kind`] wrote. The kind of a later release becomes the one of its first name.
pub fn read_kind(reader: &mut Reader<'_>) -> Option<Kind> {
    Kind::from_names(read_text(reader)?, read_text(reader)?)
}

/// Writes at most `names_max` names of each group.
pub fn put_culprit(out: &mut Vec<u8>, culprit: &Culprit, names_max: usize) {
    match culprit {
        Culprit::Node(node) => {
            out.push(0);
            put_text(out, node.as_str());
        }
        Culprit::Nodes(group) => {
            out.push(1);
            put_group(out, group, names_max);
        }
        Culprit::Path { source, target, both_ways } => {
            out.push(2);
            put_text(out, source.as_str());
            put_text(out, target.as_str());
            out.push((*both_ways).into());
        }
        Culprit::Groups { from, to, both_ways } => {
            out.push(3);
            put_group(out, from, names_max);
            put_group(out, to, names_max);
            out.push((*both_ways).into());
        }
        Culprit::Target(target) => {
            out.push(4);
            put_text(out, target);
        }
    }
}

/// Reads what [`put_culprit`] wrote.
pub fn read_culprit(reader: &mut Reader<'_>) -> Option<Culprit> {
    Some(match reader.byte().ok()? {
        0 => Culprit::Node(read_name(reader)?),
        1 => Culprit::Nodes(read_group(reader)?),
        2 => Culprit::Path {
            source: read_name(reader)?,
            target: read_name(reader)?,
            both_ways: read_flag(reader)?,
        },
        3 => Culprit::Groups {
            from: read_group(reader)?,
            to: read_group(reader)?,
            both_ways: read_flag(reader)?,
        },
        4 => Culprit::Target(read_text(reader)?.to_owned()),
        _ => return None,
    })
}

fn put_group(out: &mut Vec<u8>, group: &Group, names_max: usize) {
    put_text(out, group.label.as_deref().unwrap_or_default());
    out.push(group.is_rest.into());
    put_names(out, &group.nodes[..group.nodes.len().min(names_max)]);
}

fn read_group(reader: &mut Reader<'_>) -> Option<Group> {
    Some(Group {
        label: read_optional_text(reader)?,
        is_rest: read_flag(reader)?,
        nodes: read_names(reader)?,
    })
}
