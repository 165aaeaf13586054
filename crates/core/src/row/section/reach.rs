//! The outcome of the rules of a source, and which of its pairs have worked.

use crate::identity::NodeName;
use crate::limits::{BREACHES_MAX, ROSTER_NAMES_MAX, RULES_MAX};
use crate::reach::RuleId;
use crate::row::cell::{PackError, Reader, put_varint};
use crate::row::section::kind;
use crate::row::{Frame, Row};
use crate::util::time::Time;

/// The outcome of the rules of one bot. Every bot that knows rules publishes one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReachOutcome {
    /// The [digest](crate::reach::Rules::digest) of its rules.
    pub digest: u32,
    /// The positions in its roster of the pairs that have worked, and do not work now. Ascending.
    pub worked: Vec<u32>,
    /// The tests of each never rule that starts at it.
    pub never: Vec<NeverOutcome>,
}

/// The tests of one never rule from one source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NeverOutcome {
    /// The rule.
    pub rule: RuleId,
    /// The port that it names.
    pub port: Option<u16>,
    /// How many living targets did not accept a connection at their latest test.
    pub closed: u32,
    /// How many targets cannot be tested, because other hosts may have the same address.
    pub ambiguous: u32,
    /// How many targets accepted a connection at their latest test.
    pub open: u32,
    /// The first of these targets.
    pub breaches: Vec<Breach>,
}

/// A target that accepts a connection, and must not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    /// Its name.
    pub target: NodeName,
    /// When it first accepted one.
    pub since: Time,
}

impl Frame {
    /// Adds the outcome of the rules. The frame is published at `now`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_reach(self, outcome: &ReachOutcome, now: Time) -> Self {
        let mut packed = Vec::new();
        put_varint(&mut packed, outcome.digest.into());
        put_varint(&mut packed, outcome.worked.len() as u64);
        let mut next = 0;
        for position in &outcome.worked {
            put_varint(&mut packed, (position - next).into());
            next = position + 1;
        }
        put_varint(&mut packed, outcome.never.len() as u64);
        for never in &outcome.never {
            never.pack(now, &mut packed);
        }
        self.and(Some((kind::REACH, packed.into())))
    }
}

impl Row {
    /// The outcome of the rules of its source. `None` if its release has no rules.
    #[doc(hidden)]
    pub fn reach(&self) -> Option<ReachOutcome> {
        ReachOutcome::unpack(self.frame.carried.get(kind::REACH)?, self.framed_at).ok()
    }
}

impl ReachOutcome {
    /// Later releases may append to the packed form.
    fn unpack(packed: &[u8], published: Time) -> Result<Self, PackError> {
        let reader = &mut Reader(packed);
        let mut outcome = Self { digest: number(reader)?, ..Self::default() };
        let mut next = 0;
        for _ in 0..count(reader, ROSTER_NAMES_MAX)? {
            let position = next + count(reader, ROSTER_NAMES_MAX)? as u32;
            outcome.worked.push(position);
            next = position + 1;
        }
        for _ in 0..count(reader, RULES_MAX)? {
            outcome.never.push(NeverOutcome::unpack(reader, published)?);
        }
        Ok(outcome)
    }
}

impl NeverOutcome {
    fn pack(&self, now: Time, packed: &mut Vec<u8>) {
        let port = self.port.unwrap_or(0).into();
        let listed = self.breaches.len() as u32;
        for number in [self.rule.0, port, self.closed, self.ambiguous, self.open, listed] {
            put_varint(packed, number.into());
        }
        for Breach { target, since } in &self.breaches {
            put_varint(packed, now.since(*since).as_secs());
            put_varint(packed, target.as_str().len() as u64);
            packed.extend(target.as_str().bytes());
        }
    }

    fn unpack(reader: &mut Reader<'_>, published: Time) -> Result<Self, PackError> {
        let mut outcome = Self {
            rule: RuleId(number(reader)?),
            port: Some(count(reader, u16::MAX.into())? as u16).filter(|port| *port > 0),
            closed: number(reader)?,
            ambiguous: number(reader)?,
            open: number(reader)?,
            breaches: Vec::new(),
        };
        for _ in 0..count(reader, BREACHES_MAX)? {
            let since = published.back(std::time::Duration::from_secs(number(reader)?.into()));
            let length = number(reader)? as usize;
            let name = std::str::from_utf8(reader.take(length)?).ok();
            let target = name.and_then(|name| name.parse().ok()).ok_or(PackError::Range)?;
            outcome.breaches.push(Breach { target, since });
        }
        Ok(outcome)
    }
}

fn number(reader: &mut Reader<'_>) -> Result<u32, PackError> {
    u32::try_from(reader.varint()?).map_err(|_| PackError::Range)
}

fn count(reader: &mut Reader<'_>, most: usize) -> Result<usize, PackError> {
    let count = number(reader)? as usize;
    if count <= most { Ok(count) } else { Err(PackError::Count) }
}
