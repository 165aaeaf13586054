//! What a bot publishes about the mesh file. The file itself has secrets, and never travels in a
//! row.

use canary_core::{Reader, Row, RowEntry, Time, Topic, Wall, put_varint};

use crate::packed;

/// The most entries that a row names for one problem.
pub const NAMED_MAX: usize = 3;

/// The first bytes of an administrator's public key. It tells keys apart, but proves nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyId(pub u32);

/// Identifies one revision of the mesh file. Of two with the same signer, the greater one wins: the
/// higher number, and then the later signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stamp {
    /// The number that people see.
    pub number: u32,
    /// By the administrator's clock.
    pub signed_at: Wall,
    /// The first bytes of the signature.
    pub digest: u32,
    /// The key that signed it.
    pub signer: KeyId,
}

impl Stamp {
    /// Appends its packed form.
    pub fn pack(self, out: &mut Vec<u8>) {
        put_varint(out, self.number.into());
        put_varint(out, self.signed_at.unix_millis());
        out.extend(self.digest.to_le_bytes());
        out.extend(self.signer.0.to_le_bytes());
    }

    /// `None` if it's malformed.
    pub fn read(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            number: reader.varint().ok()?.try_into().ok()?,
            signed_at: Wall::from_unix_millis(reader.varint().ok()?),
            digest: read_u32(reader)?,
            signer: KeyId(read_u32(reader)?),
        })
    }
}

fn read_u32(reader: &mut Reader<'_>) -> Option<u32> {
    Some(u32::from_le_bytes(reader.take(4).ok()?.try_into().ok()?))
}

/// The revision that a bot runs, and what keeps it from running all of the newest one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RevisionEntry {
    /// The key whose revisions it accepts.
    pub key: Option<KeyId>,
    /// The revision that it runs.
    pub stamp: Option<Stamp>,
    /// Whether its mesh port is too insecure for the file's secrets.
    pub lacks_tls: bool,
    /// Whether it has refused a newer revision with a valid signature. Only 0.6.0 does that.
    pub has_refused: bool,
    /// Whether its revision isn't on its disk.
    pub is_unstored: bool,
    /// Whether it can't run all of its checks, receivers or rules.
    pub is_incomplete: bool,
    /// Some entries of the file that its local settings override, such as `check shop`.
    pub overridden: Vec<String>,
    /// Some checks of the file whose `from` matches no node. Only one bot reports them.
    pub unmatched: Vec<String>,
}

impl RevisionEntry {
    /// Its revision, unless that was signed with a key that has since been replaced.
    pub fn trusted_stamp(&self) -> Option<Stamp> {
        self.stamp.filter(|stamp| Some(stamp.signer) == self.key)
    }

    /// The form for a row. It's empty for a bot that has nothing to do with a mesh file.
    pub fn pack(&self) -> Option<RowEntry> {
        let mut out = Vec::new();
        if *self == Self::default() {
            return RowEntry::new(Topic::Revision, out);
        }
        let is_trusted = self.trusted_stamp().is_some();
        let other_key = self.key.filter(|_| !is_trusted);
        let flags = [
            self.stamp.is_some(),
            is_trusted,
            other_key.is_some(),
            self.lacks_tls,
            self.has_refused,
            self.is_unstored,
            self.is_incomplete,
        ];
        out.push(flags.iter().zip(0..).map(|(is_set, bit)| u8::from(*is_set) << bit).sum());
        if let Some(stamp) = self.stamp {
            stamp.pack(&mut out);
        }
        out.extend(other_key.iter().flat_map(|key| key.0.to_le_bytes()));
        for names in [&self.overridden, &self.unmatched] {
            out.push(names.len().min(NAMED_MAX) as u8);
            for name in names.iter().take(NAMED_MAX) {
                packed::put_text(&mut out, name);
            }
        }
        RowEntry::new(Topic::Revision, out)
    }

    /// Reads the entry from a row. `None` if it's absent or malformed.
    pub fn of(row: &Row) -> Option<Self> {
        let mut reader = Reader(row.entry(Topic::Revision, Time::ZERO)?.0);
        let flags = reader.byte().ok()?;
        let [
            has_stamp,
            is_trusted,
            has_other_key,
            lacks_tls,
            has_refused,
            is_unstored,
            is_incomplete,
        ] = std::array::from_fn(|bit| flags >> bit & 1 == 1);
        let stamp = if has_stamp { Some(Stamp::read(&mut reader)?) } else { None };
        let key = match has_other_key {
            true => Some(KeyId(read_u32(&mut reader)?)),
            false => stamp.filter(|_| is_trusted).map(|stamp| stamp.signer),
        };
        let overridden = read_names(&mut reader)?;
        let unmatched = read_names(&mut reader)?;
        Some(Self {
            key,
            stamp,
            lacks_tls,
            has_refused,
            is_unstored,
            is_incomplete,
            overridden,
            unmatched,
        })
    }
}

fn read_names(reader: &mut Reader<'_>) -> Option<Vec<String>> {
    let count = reader.byte().ok().filter(|count| usize::from(*count) <= NAMED_MAX)?;
    (0..count).map(|_| Some(packed::read_text(reader)?.to_owned())).collect()
}
