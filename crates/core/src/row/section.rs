//! The sections of frames and patches. Each section has a kind.

pub(crate) mod alerts;
pub(crate) mod attempts;
pub(crate) mod failure_detail;
pub(crate) mod kind;
pub(crate) mod lost;
pub(crate) mod pending_joins;
pub(crate) mod reach;
pub(crate) mod refused_hosts;
pub(crate) mod release;
pub(crate) mod removal;
pub(crate) mod slower;
pub(crate) mod tls;

use std::borrow::Cow;

use crate::limits::{FRAME_BYTES_MAX, SECTIONS_CARRIED_MAX};
use crate::row::cell::{PackError, Reader, put_varint};
use crate::row::section::failure_detail::FailureDetail;
use crate::row::section::lost::Lost;
use crate::row::section::pending_joins::PendingJoin;
use crate::row::section::release::Release;

/// Sections that are stored and passed on unchanged: those that are only decoded on request, and
/// those that this release does not know. So a later release can add data and kinds, and older bots
/// pass them on completely.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Carried {
    sections: Box<[(u32, Box<[u8]>)]>,
    /// The [`bit`] of each section, and of each entry of the extension. Readers mostly ask for data
    /// that a row does not have.
    kinds: u128,
}

/// Several kinds may share a bit. With this divisor, the known ones do not.
fn bit(kind: u64) -> u128 {
    1 << (kind % 113)
}

impl Carried {
    fn new(sections: Vec<(u32, Box<[u8]>)>) -> Self {
        let mut carried = Self { sections: sections.into(), kinds: 0 };
        let own = carried.sections.iter().map(|(kind, _)| u64::from(*kind));
        let kinds = own.chain(carried.entries().map(|(kind, _)| kind));
        carried.kinds = kinds.fold(0, |bits, kind| bits | bit(kind));
        carried
    }

    pub(crate) fn len(&self) -> usize {
        self.sections.iter().map(|(_, packed)| packed.len() + 8).sum()
    }

    pub(crate) fn sections(&self) -> impl Iterator<Item = (u32, Cow<'_, [u8]>)> {
        self.sections.iter().map(|(kind, packed)| (*kind, Cow::Borrowed(&**packed)))
    }

    fn section(&self, kind: u32) -> Option<&[u8]> {
        self.sections.iter().find(|(held, _)| *held == kind).map(|(_, packed)| &**packed)
    }

    /// The entries of the extension with their kinds, up to the first malformed one.
    fn entries(&self) -> impl Iterator<Item = (u64, &[u8])> {
        let mut reader = Reader(self.section(kind::EXTENSION).unwrap_or_default());
        std::iter::from_fn(move || {
            let kind = reader.varint().ok()?;
            let length = usize::try_from(reader.varint().ok()?).ok()?;
            Some((kind, reader.take(length).ok()?))
        })
    }

    /// The section of this kind, or else such an entry of the extension.
    pub(crate) fn get(&self, kind: u32) -> Option<&[u8]> {
        if self.kinds & bit(kind.into()) == 0 {
            return None;
        }
        self.section(kind).or_else(|| {
            self.entries().find(|(held, _)| *held == u64::from(kind)).map(|(_, packed)| packed)
        })
    }

    /// Adds data as a section of its own if 0.5.0 reads it and accepts one more beside the
    /// extension, and otherwise as an entry of the extension. So nothing is ever left out.
    pub(crate) fn and(self, more: Option<(u32, Box<[u8]>)>) -> Self {
        let Some((kind, packed)) = more else { return self };
        let mut extension = self.section(kind::EXTENSION).unwrap_or_default().to_vec();
        let mut sections = self.sections.into_vec();
        sections.retain(|(held, _)| *held != kind::EXTENSION);
        if kind < kind::EXTENSION && sections.len() + 1 < SECTIONS_CARRIED_MAX {
            sections.push((kind, packed));
        } else {
            put_varint(&mut extension, kind.into());
            put_varint(&mut extension, packed.len() as u64);
            extension.extend(packed);
        }
        sections.extend((!extension.is_empty()).then(|| (kind::EXTENSION, extension.into())));
        Self::new(sections)
    }

    /// Details of failures, in ascending order of the places of their cells.
    pub(crate) fn details(&self) -> impl Iterator<Item = (usize, FailureDetail)> + '_ {
        failure_detail::unpack(self.get(kind::FAILURE_DETAILS).unwrap_or_default())
    }

    /// Lost packets whose direction is known, in ascending order of the places of their cells.
    pub(crate) fn lost(&self) -> impl Iterator<Item = (usize, Lost)> + '_ {
        lost::unpack(self.get(kind::LOST).unwrap_or_default())
    }
}

/// All sections in ascending order of their kinds, both decoded and unchanged ones.
pub(crate) fn in_order<'a>(
    read: impl Iterator<Item = (u32, Cow<'a, [u8]>)>,
    carried: &'a Carried,
) -> impl Iterator<Item = (u32, Cow<'a, [u8]>)> {
    let mut all: Vec<_> = read.chain(carried.sections()).collect();
    all.sort_unstable_by_key(|(kind, _)| *kind);
    all.into_iter()
}

/// The received sections of a frame or a patch, split into those that this release decodes and
/// those that it passes on unchanged.
pub(crate) struct Sections<'a> {
    pub(crate) cells: Option<&'a [u8]>,
    pub(crate) is_urgent: bool,
    pub(crate) release: Option<Release>,
    pub(crate) pending: Vec<PendingJoin>,
    pub(crate) carried: Carried,
}

impl<'a> Sections<'a> {
    pub(crate) fn read(
        sections: impl IntoIterator<Item = (u32, &'a [u8])>,
        in_frame: bool,
    ) -> Result<Self, PackError> {
        let mut read = Self {
            cells: None,
            is_urgent: false,
            release: None,
            pending: Vec::new(),
            carried: Carried::default(),
        };
        let (mut carried, mut bytes, mut last) = (Vec::new(), 0, 0);
        for (kind, packed) in sections {
            if kind <= last {
                return Err(PackError::Order);
            }
            last = kind;
            bytes += packed.len();
            if bytes > FRAME_BYTES_MAX {
                return Err(PackError::Long);
            }
            // A section with an unknown format is passed on unchanged.
            let is_read = match kind {
                kind::RELEASE if in_frame => {
                    read.release = Release::unpack(packed);
                    read.release.is_some()
                }
                kind::PENDING if in_frame => {
                    read.pending = PendingJoin::unpack(packed).unwrap_or_default();
                    !read.pending.is_empty()
                }
                _ => false,
            };
            match kind {
                _ if is_read => {}
                kind::COLUMNS => read.cells = Some(packed),
                kind::URGENT if !in_frame && packed.is_empty() => read.is_urgent = true,
                _ if carried.len() < SECTIONS_CARRIED_MAX => carried.push((kind, packed.into())),
                _ => return Err(PackError::Count),
            }
        }
        read.carried = Carried::new(carried);
        Ok(read)
    }
}
