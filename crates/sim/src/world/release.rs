//! Simulates bots of a later release, as far as this release can notice the difference.
//!
//! The cores of all hosts are of this release. If a host has the next release, its own rows are
//! changed on their way. They get a section of an unknown kind, and cells with unknown kinds of
//! failures and unknown figures. Or they cannot be read at all.

use std::sync::Arc;

use canary_core::{Exchange, Frame, Instance, Patch};

/// The release of a host's bot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Release {
    /// This one.
    #[default]
    This,
    /// A release that adds data to rows.
    Next,
    /// A release whose rows this one cannot read at all.
    Unreadable,
}

/// A kind of section that this release reads, and one that it does not know.
const COLUMNS: u32 = 5;
pub(super) const FUTURE: u32 = 77;
/// The code of a failure in a tag, and a code that is unknown here.
const REFUSED: u8 = 3;
const FUTURE_FAILURE: u8 = 14;

impl Release {
    /// The exchange that arrives at `other`, if the host with `me` sends it.
    pub(super) fn translated(self, mut exchange: Exchange, me: Instance, other: Self) -> Exchange {
        match self {
            Self::This => {}
            Self::Next => {
                for news in exchange.rows.iter_mut().filter(|news| news.source == me) {
                    news.frame = news.frame.take().map(|(frame, age)| (next_frame(&frame), age));
                    news.patches = news.patches.iter().map(|patch| next_patch(patch)).collect();
                }
            }
            Self::Unreadable if other == self => {}
            Self::Unreadable => {
                let before = exchange.rows.len();
                exchange.rows.retain(|news| news.source != me);
                exchange.unread += (before - exchange.rows.len()) as u32;
            }
        }
        exchange
    }
}

fn next_frame(frame: &Frame) -> Arc<Frame> {
    let sections = next_sections(frame.sections());
    let sections = sections.iter().map(|(kind, packed)| (*kind, &**packed));
    let next = Frame::from_sections(frame.version(), frame.roster(), frame.wall(), sections);
    Arc::new(next.expect("a frame of the next release is read by this one"))
}

fn next_patch(patch: &Patch) -> Arc<Patch> {
    let sections = next_sections(patch.sections());
    let sections = sections.iter().map(|(kind, packed)| (*kind, &**packed));
    Arc::new(
        Patch::from_sections(patch.version(), patch.wall(), sections)
            .expect("a patch of the next release is read by this one"),
    )
}

fn next_sections<'a>(
    sections: impl Iterator<Item = (u32, std::borrow::Cow<'a, [u8]>)>,
) -> Vec<(u32, Vec<u8>)> {
    let next = |kind, packed: &[u8]| {
        if kind == COLUMNS { next_columns(packed.to_vec()) } else { packed.to_vec() }
    };
    let mut next: Vec<_> = sections.map(|(kind, packed)| (kind, next(kind, &packed))).collect();
    next.push((FUTURE, b"what the next release adds".to_vec()));
    next.sort_unstable();
    next
}

/// The same cells with one more figure, and with refusals of an unknown kind. This function follows
/// the protocol's description, not the code of the core.
fn next_columns(mut packed: Vec<u8>) -> Vec<u8> {
    let mut at = 0;
    let varint = |packed: &[u8], at: &mut usize| {
        let mut value = 0;
        for shift in (0..).step_by(7) {
            let byte = packed[*at];
            *at += 1;
            value |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                break;
            }
        }
        value
    };
    for _ in 0..varint(&packed, &mut at) {
        if packed[at] == REFUSED {
            packed[at] = FUTURE_FAILURE;
        }
        at += 1;
        varint(&packed, &mut at);
    }
    packed.push(42);
    packed
}
