//! Facts about certificates and checks for which a result has no field on the wire.

use std::net::IpAddr;
use std::time::Duration;

use super::Row;
use super::cell::{Reader, put_varint};
use super::entries::{RowEntry, Topic};
use crate::identity::is_invisible;
use crate::row::service_check::ServiceCheck;
use crate::util::time::Time;

/// The longest reason in bytes. It becomes a part of a sentence.
const REASON_BYTES_MAX: usize = 120;

/// More about the latest measurement of a check.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckNote {
    /// The whole validity of the certificate that expires first.
    pub lifetime: Option<Duration>,
    /// Why the measurement failed or had no result.
    pub reason: Option<String>,
    /// The lowest address of the service. Several names may belong to one server.
    pub address: Option<IpAddr>,
}

impl RowEntry {
    /// The notes about the checks of a bot.
    pub fn of_checks<'a>(
        notes: impl IntoIterator<Item = (&'a ServiceCheck, &'a CheckNote)>,
    ) -> Option<Self> {
        let mut packed = Vec::new();
        for (check, note) in notes.into_iter().filter(|(_, note)| **note != CheckNote::default()) {
            let mut reason = note.reason.clone().unwrap_or_default();
            while reason.len() > REASON_BYTES_MAX {
                reason.pop();
            }
            packed.extend(check.id().to_bytes());
            put_varint(&mut packed, note.lifetime.unwrap_or_default().as_secs());
            let address = note.address.map(|address| address.to_string()).unwrap_or_default();
            for text in [reason, address] {
                put_varint(&mut packed, text.len() as u64);
                packed.extend(text.bytes());
            }
        }
        Self::new(Topic::Checks, packed)
    }

    /// The whole validity of the certificate of a bot.
    pub fn of_certificate(lifetime: Duration) -> Option<Self> {
        let mut packed = Vec::new();
        put_varint(&mut packed, lifetime.as_secs());
        Self::new(Topic::Certificate, packed)
    }
}

impl Row {
    /// The note of its source about a check.
    #[doc(hidden)]
    pub fn check_note(&self, check: &ServiceCheck) -> Option<CheckNote> {
        self.check_notes(check).next()
    }

    /// The note about a check, and additional ones that have only another address of its service.
    pub(super) fn check_notes(&self, check: &ServiceCheck) -> impl Iterator<Item = CheckNote> {
        let mut reader = Reader(self.entry(Topic::Checks, Time::ZERO).unwrap_or_default().0);
        let wanted = check.id().to_bytes();
        std::iter::from_fn(move || {
            loop {
                let (id, seconds) = (reader.take(4).ok()?, reader.varint().ok()?);
                let length = usize::try_from(reader.varint().ok()?).ok()?;
                let reason = std::str::from_utf8(reader.take(length).ok()?).ok()?;
                let length = usize::try_from(reader.varint().ok()?).ok()?;
                let address = std::str::from_utf8(reader.take(length).ok()?).ok()?;
                if id == wanted {
                    let is_text = (1..=REASON_BYTES_MAX).contains(&reason.len())
                        && !reason.contains(is_invisible);
                    let lifetime = (seconds > 0).then(|| Duration::from_secs(seconds));
                    return Some(CheckNote {
                        lifetime,
                        reason: is_text.then(|| reason.to_owned()),
                        address: address.parse().ok(),
                    });
                }
            }
        })
    }

    /// The whole validity of the certificate of its source, if it has one and tells.
    #[doc(hidden)]
    pub fn certificate_lifetime(&self) -> Option<Duration> {
        let (packed, _) = self.entry(Topic::Certificate, Time::ZERO)?;
        Reader(packed).varint().ok().map(Duration::from_secs)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::{Frame, Roster, Wall};

    #[test]
    fn a_note_arrives_with_its_check_and_only_a_short_line_is_a_reason() {
        let note = |reason: Option<&str>| CheckNote {
            lifetime: Some(Duration::from_secs(86_400)),
            reason: reason.map(str::to_owned),
            address: "fd00::80".parse().ok(),
        };
        let checks = ["https://a/", "https://b/", "https://c/"].map(|text| text.parse().unwrap());
        let notes = [note(Some("two\nlines")), note(Some("a certificate has expired"))];
        let entry = RowEntry::of_checks(checks.iter().zip(&notes)).unwrap();
        let frame = Frame::new(1, Roster::new([]).id(), Wall::default(), &[]).with_entry(entry);
        let row = Row::new(frame.into(), None, Duration::ZERO, Time::ZERO);
        let read = checks.each_ref().map(|check| row.check_note(check));
        assert_eq!(read, [Some(note(None)), Some(notes[1].clone()), None]);
    }
}
