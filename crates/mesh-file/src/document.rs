//! The contents of the mesh file, with its variables and secret files filled in.
//!
//! This crate doesn't know what the options mean. `canary-config` builds checks and receivers from
//! the entries.

use std::collections::BTreeMap;

use canary_core::{Reader, Secret, put_varint};
use canary_insight::packed::{put_text, read_bytes};

/// Everything that one file configures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Document {
    /// The service checks.
    pub checks: Vec<Entry>,
    /// The receivers of alerts.
    pub receivers: Vec<Entry>,
    /// The dead man's switch.
    pub watchdog: Option<Entry>,
    /// The reachability rules about paths that must work.
    pub reach: Vec<String>,
    /// Those about paths that must be blocked.
    pub never: Vec<String>,
    /// The recurring maintenance windows.
    pub windows: Vec<Entry>,
}

/// One check, receiver, watchdog or maintenance window.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// Its name, or else its address without any secrets.
    pub title: String,
    /// A check's target, a URL, or a window's schedule, without options.
    pub address: Value,
    /// The values of each option.
    pub options: BTreeMap<String, Vec<Value>>,
}

/// A value that may be a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Value {
    /// What the bots use.
    pub text: Secret,
    /// What people see: the value as it was written, such as `${TOKEN}` or the path of a file. It's
    /// empty for an option that was part of a variable.
    pub shown: String,
}

impl Value {
    /// A value that is no secret.
    pub fn public(text: &str) -> Self {
        Self { text: text.into(), shown: text.to_owned() }
    }

    fn pack(&self, out: &mut Vec<u8>) {
        put_text(out, self.text.reveal());
        put_text(out, &self.shown);
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self { text: read_text(reader)?.into(), shown: read_text(reader)? })
    }
}

impl Entry {
    /// The values of an option.
    pub fn option(&self, name: &str) -> impl Iterator<Item = &str> {
        self.options.get(name).into_iter().flatten().map(|value| value.text.reveal())
    }

    fn pack(&self, out: &mut Vec<u8>) {
        put_text(out, &self.title);
        self.address.pack(out);
        put_list(out, self.options.iter(), |(name, values), out| {
            put_text(out, name);
            put_list(out, values.iter(), Value::pack);
        });
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let (title, address) = (read_text(reader)?, Value::read(reader)?);
        let options = read_list(reader, |reader| {
            Some((read_text(reader)?, read_list(reader, Value::read)?))
        })?;
        Some(Self { title, address, options: options.into_iter().collect() })
    }
}

impl Document {
    /// Whether it configures nothing.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        put_list(out, self.checks.iter(), Entry::pack);
        put_list(out, self.receivers.iter(), Entry::pack);
        put_list(out, self.watchdog.iter(), Entry::pack);
        for rules in [&self.reach, &self.never] {
            put_list(out, rules.iter(), |rule, out| put_text(out, rule));
        }
        if !self.windows.is_empty() {
            put_list(out, self.windows.iter(), Entry::pack);
        }
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            checks: read_list(reader, Entry::read)?,
            receivers: read_list(reader, Entry::read)?,
            watchdog: read_list(reader, Entry::read)?.pop(),
            reach: read_list(reader, read_text)?,
            never: read_list(reader, read_text)?,
            windows: if reader.0.is_empty() { Vec::new() } else { read_list(reader, Entry::read)? },
        })
    }
}

fn put_list<T>(
    out: &mut Vec<u8>,
    items: impl ExactSizeIterator<Item = T>,
    pack: impl Fn(T, &mut Vec<u8>),
) {
    put_varint(out, items.len() as u64);
    for item in items {
        pack(item, out);
    }
}

fn read_list<T>(
    reader: &mut Reader<'_>,
    read: impl Fn(&mut Reader<'_>) -> Option<T>,
) -> Option<Vec<T>> {
    (0..reader.varint().ok()?).map(|_| read(reader)).collect()
}

/// Any character is allowed, because a check may look for a line break.
pub(crate) fn read_text(reader: &mut Reader<'_>) -> Option<String> {
    Some(str::from_utf8(read_bytes(reader)?).ok()?.to_owned())
}
