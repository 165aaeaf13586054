//! Addresses at which a node waits to be admitted by a bot that answers only one request at a time.
//! The node publishes them with its row, so that other nodes do not ask there as well.

use crate::identity::Target;
use crate::limits::{HOST_BYTES_MAX, PENDING_JOINS_MAX};
use crate::row::cell::{Reader, put_varint};

/// An address at which a request to join has not been answered yet. Each such request may use up
/// resources there for good, so only one node asks at a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingJoin {
    /// The address.
    pub target: Target,
    /// How many join requests in a row timed out although other requests were answered there. 0
    /// while the first one is in flight.
    pub unanswered: u32,
}

impl PendingJoin {
    /// Whether the bot there is stuck: it answered other requests while a join request timed out.
    pub fn is_stuck(&self) -> bool {
        self.unanswered > 0
    }

    /// The packed form. Each entry has the length of its target as text, that text, and the count.
    /// Entries beyond [`PENDING_JOINS_MAX`] are left out.
    pub(crate) fn pack(all: &[Self]) -> Vec<u8> {
        let mut out = Vec::new();
        for Self { target, unanswered } in all.iter().take(PENDING_JOINS_MAX) {
            let text = target.to_string();
            put_varint(&mut out, text.len() as u64);
            out.extend(text.as_bytes());
            put_varint(&mut out, u64::from(*unanswered));
        }
        out
    }

    /// Reads the packed form. `None` if it is malformed or has the format of a later release.
    pub(crate) fn unpack(bytes: &[u8]) -> Option<Vec<Self>> {
        let mut reader = Reader(bytes);
        let mut all = Vec::new();
        while !reader.0.is_empty() {
            // The extra bytes are for the port, and for brackets around an IPv6 address.
            let len = usize::try_from(reader.varint().ok()?)
                .ok()
                .filter(|len| *len <= HOST_BYTES_MAX + 8)?;
            let (text, rest) = reader.0.split_at_checked(len)?;
            reader.0 = rest;
            let target = std::str::from_utf8(text).ok()?.parse().ok()?;
            let unanswered = u32::try_from(reader.varint().ok()?).ok()?;
            if all.len() >= PENDING_JOINS_MAX {
                return None;
            }
            all.push(Self { target, unanswered });
        }
        Some(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_joins_are_unpacked_and_malformed_bytes_refused() {
        let at = |host: &str, unanswered| PendingJoin {
            target: Target::new(host, 8081).unwrap(),
            unanswered,
        };
        let all = vec![at("old-1.example", 0), at("fd00::1", 3), at("10.0.0.1", u32::MAX)];
        let packed = PendingJoin::pack(&all);
        assert_eq!(PendingJoin::unpack(&packed), Some(all));
        assert_eq!(PendingJoin::unpack(&[]), Some(Vec::new()));
        let last = packed.len() - 5;
        assert!(
            (1..last).filter(|end| PendingJoin::unpack(&packed[..*end]).is_some()).count() <= 2,
            "only whole entries are read"
        );
        let many = vec![at("old", 1); PENDING_JOINS_MAX + 1];
        assert_eq!(
            PendingJoin::unpack(&PendingJoin::pack(&many)).map(|read| read.len()),
            Some(PENDING_JOINS_MAX)
        );
        assert_eq!(
            PendingJoin::unpack(&[PendingJoin::pack(&many), packed].concat()),
            None,
            "too many"
        );
    }
}
