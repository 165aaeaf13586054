//! Rows: immutable frames, patches that extend them, and the view that a reader gets.

pub mod addresses;
mod alerts;
pub(crate) mod cell;
pub(crate) mod check_kind;
pub mod check_path;
pub(crate) mod columns;
pub(crate) mod entries;
pub(crate) mod latency_code;
pub(crate) mod notes;
pub mod ping_loss;
pub(crate) mod roster;
pub(crate) mod route;
pub(crate) mod section;
pub(crate) mod service_check;
pub(crate) mod site;

use std::borrow::Cow;
use std::iter;
use std::sync::Arc;
use std::time::Duration;

use crate::identity::{Instance, NodeName};
use crate::limits::{CELLS_BYTES_MAX, MISSING_MAX, PATCHES_MAX, ROSTER_NAMES_MAX};
use crate::row::cell::{Cell, PackError, Reader, put_varint};
use crate::row::columns::{Cells, put_cells};
use crate::row::roster::{Roster, RosterId};
use crate::row::section::failure_detail::{self, FailureDetail};
use crate::row::section::lost::{self, Lost};
use crate::row::section::pending_joins::PendingJoin;
use crate::row::section::refused_hosts::RefusedHost;
use crate::row::section::release::Release;
use crate::row::section::removal::End;
use crate::row::section::slower::Slower;
use crate::row::section::tls::Secured;
use crate::row::section::{Carried, Sections, in_order, kind};
use crate::util::time::{Now, Time, Wall};

/// Orders the changes of a row within one incarnation of its source. The first version is 1.
pub type Version = u64;

/// One immutable version of a whole row: a cell for every name of its roster, and additional data
/// of the source.
#[derive(Debug, PartialEq, Eq)]
pub struct Frame {
    version: Version,
    roster: RosterId,
    wall: Wall,
    /// The number of cells. `None` if the source only sent cells in a format of a later release.
    count: Option<u32>,
    packed: Box<[u8]>,
    release: Option<Release>,
    pending: Box<[PendingJoin]>,
    carried: Carried,
}

impl Frame {
    /// Packs `cells`, one for every name of the roster, in the same order.
    pub fn new(version: Version, roster: RosterId, wall: Wall, cells: &[Cell]) -> Self {
        let (count, packed) = (Some(cells.len() as u32), pack_all(cells));
        let carried = Carried::default();
        Self {
            version,
            roster,
            wall,
            count,
            packed,
            release: None,
            pending: Box::default(),
            carried,
        }
    }

    /// Creates a frame from its sections on the wire. It decodes all parts that this release knows
    /// once, to validate them. The sections must be in ascending order of their kinds.
    pub fn from_sections<'a>(
        version: Version,
        roster: RosterId,
        wall: Wall,
        sections: impl IntoIterator<Item = (u32, &'a [u8])>,
    ) -> Result<Self, PackError> {
        let Sections { cells, release, pending, carried, .. } = Sections::read(sections, true)?;
        let count = cells.map(count_cells).transpose()?;
        let (packed, pending) = (cells.unwrap_or_default().into(), pending.into());
        Ok(Self { version, roster, wall, count, packed, release, pending, carried })
    }

    /// The sections for the wire, in ascending order of their kinds.
    pub fn sections(&self) -> impl Iterator<Item = (u32, Cow<'_, [u8]>)> {
        let cells = self.count.map(|_| (kind::COLUMNS, Cow::Borrowed(&*self.packed)));
        let release = self
            .release
            .as_ref()
            .map(|release| (kind::RELEASE, Cow::Borrowed(release.as_str().as_bytes())));
        let pending = (!self.pending.is_empty())
            .then(|| (kind::PENDING, Cow::Owned(PendingJoin::pack(&self.pending))));
        let read = cells.into_iter().chain(release).chain(pending);
        in_order(read, &self.carried)
    }

    fn and(self, section: Option<(u32, Box<[u8]>)>) -> Self {
        Self { carried: self.carried.and(section), ..self }
    }

    /// Adds the release that the source runs.
    #[must_use]
    pub fn with_release(self, release: Option<Release>) -> Self {
        Self { release, ..self }
    }

    /// Adds the addresses at which the source waits to be admitted.
    #[must_use]
    pub fn with_pending(self, pending: Vec<PendingJoin>) -> Self {
        Self { pending: pending.into(), ..self }
    }

    /// Adds how the connections of the source are secured.
    #[must_use]
    pub fn with_secured(self, secured: Option<Secured>) -> Self {
        let packed = secured.map(|secured| (kind::SECURED, secured.pack().into()));
        self.and(packed)
    }

    /// Adds the dead nodes that the source removed from the mesh.
    #[must_use]
    pub fn with_ends(self, ends: &[End]) -> Self {
        let packed = (!ends.is_empty()).then(|| (kind::ENDS, End::pack(ends).into()));
        self.and(packed)
    }

    /// Dead nodes that the source removed from the mesh recently, and why.
    pub fn ends(&self) -> Vec<End> {
        self.carried.get(kind::ENDS).map(End::unpack).unwrap_or_default()
    }

    /// Adds the dead nodes that are no longer listed by the DNS names that define the members of
    /// the mesh. `None` if the source resolves no such name.
    #[must_use]
    pub fn with_unlisted(self, unlisted: Option<&[Instance]>) -> Self {
        let pack = |unlisted: &[Instance]| {
            let some = unlisted.iter().take(MISSING_MAX);
            some.flat_map(|instance| instance.0.to_le_bytes()).collect()
        };
        let packed = unlisted.map(|unlisted| (kind::UNLISTED, pack(unlisted)));
        self.and(packed)
    }

    /// Dead nodes that are no longer listed by the DNS names that define the members of the mesh.
    /// `None` if the source resolves no such name.
    pub fn unlisted(&self) -> Option<Vec<Instance>> {
        let packed = self.carried.get(kind::UNLISTED)?;
        let instances = packed.chunks_exact(8).take(MISSING_MAX);
        let read = |bytes: &[u8]| Some(Instance(u64::from_le_bytes(bytes.try_into().ok()?)));
        Some(instances.filter_map(read).collect())
    }

    /// Adds the hosts that the source refuses. The frame is published at `now`.
    #[must_use]
    pub fn with_refused(self, refused: &[RefusedHost], now: Time) -> Self {
        let packed =
            (!refused.is_empty()).then(|| (kind::REFUSED, RefusedHost::pack(refused, now).into()));
        self.and(packed)
    }

    /// Adds packed service checks.
    pub(crate) fn with_packed_checks(self, packed: Vec<u8>) -> Self {
        let packed = (!packed.is_empty()).then(|| (kind::SERVICE_CHECKS, packed.into()));
        self.and(packed)
    }

    /// Adds for how long the source has used old addresses because host names could not be
    /// resolved.
    #[must_use]
    pub fn with_unresolved(self, unresolved: Option<Duration>) -> Self {
        let pack = |lasting: Duration| {
            let mut packed = Vec::new();
            put_varint(&mut packed, lasting.as_secs());
            (kind::UNRESOLVED, packed.into())
        };
        self.and(unresolved.map(pack))
    }

    /// Adds all pairs that may be slower than usual, in the order of their indices. `None` while
    /// the source does not know the baseline latencies.
    #[must_use]
    pub fn with_slower(self, slower: Option<&[Slower]>) -> Self {
        let packed = slower.map(|pairs| (kind::SLOWER, Slower::pack(pairs)));
        self.and(packed)
    }

    /// Pairs that may be slower than usual. `None` if the source does not know the baseline latencies,
    /// or does not publish this.
    pub fn slower(&self) -> Option<Vec<Slower>> {
        Slower::unpack(self.carried.get(kind::SLOWER)?, self.cells_len()).ok()
    }

    /// Adds details of failures, in ascending order of the indices of their cells.
    #[must_use]
    pub fn with_notes(self, details: impl IntoIterator<Item = (u32, FailureDetail)>) -> Self {
        let packed = failure_detail::pack(details).map(|packed| (kind::FAILURE_DETAILS, packed));
        self.and(packed)
    }

    /// Adds lost packets whose direction is known, in ascending order of the indices of their
    /// cells.
    #[must_use]
    pub fn with_lost(self, lost: impl IntoIterator<Item = (u32, Lost)>) -> Self {
        let packed = lost::pack(lost).map(|packed| (kind::LOST, packed));
        self.and(packed)
    }

    /// How the connections of the source are secured. `None` if they are not, or if the format is
    /// of a later release.
    pub fn secured(&self) -> Option<Secured> {
        Secured::unpack(self.carried.get(kind::SECURED)?).ok()
    }

    /// For how long the source has used old addresses because host names could not be resolved.
    /// `None` if they are resolved.
    pub fn unresolved(&self) -> Option<Duration> {
        let seconds = Reader(self.carried.get(kind::UNRESOLVED)?).varint().ok()?;
        Some(Duration::from_secs(seconds))
    }

    /// The release that the source runs. `None` if the source does not publish it.
    pub fn release(&self) -> Option<&Release> {
        self.release.as_ref()
    }

    /// Addresses at which the source waits to be admitted.
    pub fn pending(&self) -> &[PendingJoin] {
        &self.pending
    }

    /// The version of the row that it creates.
    pub fn version(&self) -> Version {
        self.version
    }

    /// The roster that defines the order of the cells.
    pub fn roster(&self) -> RosterId {
        self.roster
    }

    /// When the source published it, by its own clock.
    pub fn wall(&self) -> Wall {
        self.wall
    }

    fn cells(&self) -> impl Iterator<Item = Cell> + '_ {
        // These bytes are valid: `from_sections` has decoded them once, and `new` has encoded them.
        let read = "a frame's bytes were read when it was made";
        let cells = self.count.map(|_| Cells::of(&self.packed).expect(read));
        cells.into_iter().flatten().map(move |cell| cell.expect(read).1)
    }

    /// The number of cells.
    pub fn cells_len(&self) -> usize {
        self.count.unwrap_or(0) as usize
    }

    pub(crate) fn packed_len(&self) -> usize {
        self.packed.len()
            + 44
            + self.release.as_ref().map_or(0, |release| release.as_str().len() + 16)
            + self.pending.iter().map(|pending| pending.target.host().len() + 16).sum::<usize>()
            + self.carried.len()
    }
}

fn pack_all(cells: &[Cell]) -> Box<[u8]> {
    let mut packed = Vec::new();
    put_cells(&mut packed, cells.iter().map(|cell| (0, cell)));
    packed.into()
}

fn count_cells(packed: &[u8]) -> Result<u32, PackError> {
    Cells::of(packed)?.try_fold(0, |count, cell| match cell? {
        (0, _) => Ok(count + 1),
        _ => Err(PackError::Order),
    })
}

/// The cells that changed since the previous version.
#[derive(Debug, PartialEq, Eq)]
pub struct Patch {
    version: Version,
    wall: Wall,
    count: usize,
    packed: Box<[u8]>,
    is_urgent: bool,
    carried: Carried,
}

impl Patch {
    /// Packs `changes`: positions in the roster in ascending order, with their new cells.
    pub fn new(version: Version, wall: Wall, changes: &[(u32, Cell)]) -> Self {
        let mut packed = Vec::new();
        if !changes.is_empty() {
            let nexts = iter::once(0).chain(changes.iter().map(|(position, _)| position + 1));
            let cells = changes.iter().zip(nexts);
            put_cells(&mut packed, cells.map(|((position, cell), next)| (position - next, cell)));
        }
        let (count, packed) = (changes.len(), packed.into());
        Self { version, wall, count, packed, is_urgent: false, carried: Carried::default() }
    }

    /// Sets whether the patch is urgent. Every bot that receives an urgent patch for the first time
    /// pushes it on at once.
    #[must_use]
    pub fn with_urgency(self, is_urgent: bool) -> Self {
        Self { is_urgent, ..self }
    }

    /// Adds details of failures, in ascending order of the indices of their cells.
    #[must_use]
    pub fn with_notes(self, details: impl IntoIterator<Item = (u32, FailureDetail)>) -> Self {
        let packed = failure_detail::pack(details).map(|packed| (kind::FAILURE_DETAILS, packed));
        Self { carried: self.carried.and(packed), ..self }
    }

    /// Whether it reports a pair on which large packets are lost.
    pub(crate) fn tells_of_large_lost(&self) -> bool {
        self.carried.details().any(|(_, detail)| detail.is_large_lost())
    }

    /// Whether a pair changed its state: it failed, recovered, now fails in another way, or was
    /// answered for the first time in a small mesh.
    pub fn is_urgent(&self) -> bool {
        self.is_urgent
    }

    /// Creates a patch from its sections on the wire, and validates them like
    /// [`Frame::from_sections`].
    pub fn from_sections<'a>(
        version: Version,
        wall: Wall,
        sections: impl IntoIterator<Item = (u32, &'a [u8])>,
    ) -> Result<Self, PackError> {
        let Sections { cells, is_urgent, carried, .. } = Sections::read(sections, false)?;
        let (mut next, mut count) = (0_u64, 0);
        for cell in cells.map(Cells::of).transpose()?.into_iter().flatten() {
            next += u64::from(cell?.0) + 1;
            count += 1;
            if next > ROSTER_NAMES_MAX as u64 {
                return Err(PackError::Range);
            }
        }
        let packed = cells.unwrap_or_default().into();
        Ok(Self { version, wall, count, packed, is_urgent, carried })
    }

    /// The sections for the wire, in ascending order of their kinds.
    pub fn sections(&self) -> impl Iterator<Item = (u32, Cow<'_, [u8]>)> {
        let cells =
            (!self.packed.is_empty()).then_some((kind::COLUMNS, Cow::Borrowed(&*self.packed)));
        let urgent = self.is_urgent.then_some((kind::URGENT, Cow::Borrowed(&[][..])));
        in_order(cells.into_iter().chain(urgent), &self.carried)
    }

    /// The version of the row that it creates.
    pub fn version(&self) -> Version {
        self.version
    }

    /// When the source published it, by its own clock.
    pub fn wall(&self) -> Wall {
        self.wall
    }

    /// The number of cells.
    pub fn cells_len(&self) -> usize {
        self.count
    }

    fn changes(&self) -> impl Iterator<Item = (usize, Cell)> + '_ {
        // These bytes are valid: `from_sections` has decoded them once, and `new` has encoded them.
        let read = "a patch's bytes were read when it was made";
        let cells = (self.count > 0).then(|| Cells::of(&self.packed).expect(read));
        cells.into_iter().flatten().scan(0, move |next, cell| {
            let (skipped, cell) = cell.expect(read);
            let position = *next + skipped as usize;
            *next = position + 1;
            Some((position, cell))
        })
    }

    pub(crate) fn packed_len(&self) -> usize {
        self.packed.len() + 28 + self.carried.len()
    }
}

/// A row as it is stored and read: a frame, and the patches that extend it.
#[derive(Clone, Debug)]
pub struct Row {
    frame: Arc<Frame>,
    patches: Vec<Arc<Patch>>,
    /// The latest version. It is cached because every digest reads it for every node.
    version: Version,
    /// Packed bytes and cells of all patches. They are cached because every update reads them.
    patched_bytes: usize,
    patched_cells: usize,
    /// `None` until a peer sends it. Until then the cells cannot be read.
    roster: Option<Arc<Roster>>,
    /// When the frame was published, on our clock.
    framed_at: Time,
    /// When the latest version was published, on our clock.
    changed_at: Time,
}

/// The result of merging a patch into a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Merge {
    /// The patch was new and was added.
    Taken,
    /// The row already has this version or a newer one.
    Known,
    /// The patch extends a version that is missing here.
    Gap,
}

/// One cell as a reader sees it.
#[derive(Clone, Debug)]
pub struct CellView<'a> {
    /// The target node of the pair.
    pub target: &'a NodeName,
    /// The published state of the pair.
    pub cell: Cell,
    /// The detail of its failure.
    pub note: Option<FailureDetail>,
    /// When the latest attempt was made, by the source's clock. Meaningless if the state is
    /// unknown.
    pub wall: Wall,
    /// Packets that were lost in the time of the latest frame, as far as their direction is known.
    pub lost: Lost,
}

/// A cell that is new since an earlier version of its row.
#[derive(Clone, Copy, Debug)]
pub struct CellNews {
    /// Its position in the roster.
    pub place: usize,
    /// The cell.
    pub cell: Cell,
    /// The detail of its failure.
    pub note: Option<FailureDetail>,
    /// When its latest attempt began, on our clock. It is exact to an eighth of a second, plus the
    /// error of the row's age.
    pub attempted: Time,
    /// Whether it arrived in a patch, which means that it changed. Otherwise the whole row was
    /// published.
    pub is_patch: bool,
    /// Packets that were lost since the previous frame, as far as their direction is known. A patch
    /// does not contain them.
    pub lost: Lost,
}

impl Row {
    /// Creates a row from one frame, which was published `age` ago.
    pub fn new(frame: Arc<Frame>, roster: Option<Arc<Roster>>, age: Duration, now: Time) -> Self {
        let at = now.back(age);
        Self {
            version: frame.version,
            frame,
            patches: Vec::new(),
            patched_bytes: 0,
            patched_cells: 0,
            roster,
            framed_at: at,
            changed_at: at,
        }
    }

    /// The latest version.
    pub fn version(&self) -> Version {
        self.version
    }

    /// Time since the latest version was published.
    pub fn age(&self, now: Time) -> Duration {
        now.since(self.changed_at)
    }

    /// Time since the frame was published.
    pub fn frame_age(&self, now: Time) -> Duration {
        now.since(self.framed_at)
    }

    /// Milliseconds by which the source's clock is ahead of ours. It is computed from the time at
    /// which the source published the frame, by its own clock, and the age of the frame.
    pub fn clock_offset_millis(&self, now: Now) -> i64 {
        let expected = now.wall.back(self.frame_age(now.time)).unix_millis();
        let millis = |wall: u64| i64::try_from(wall).unwrap_or(i64::MAX);
        millis(self.frame.wall.unix_millis()).saturating_sub(millis(expected))
    }

    pub(crate) fn changed_at(&self) -> Time {
        self.changed_at
    }

    /// Hosts that its source refused when it published the frame.
    pub fn refused(&self) -> Vec<RefusedHost> {
        let packed = self.frame.carried.get(kind::REFUSED);
        packed.map_or_else(Vec::new, |packed| RefusedHost::unpack(packed, self.framed_at))
    }

    /// The packed service checks of its source, and when they were published.
    pub(crate) fn packed_checks(&self) -> Option<(&[u8], Time)> {
        Some((self.frame.carried.get(kind::SERVICE_CHECKS)?, self.framed_at))
    }

    /// The frame.
    pub fn frame(&self) -> &Arc<Frame> {
        &self.frame
    }

    /// The patches, oldest first.
    pub fn patches(&self) -> &[Arc<Patch>] {
        &self.patches
    }

    /// The patches after a version. Their versions have no gaps.
    pub(crate) fn patches_since(&self, version: Version) -> &[Arc<Patch>] {
        let known = version.saturating_sub(self.frame.version) as usize;
        self.patches.get(known..).unwrap_or_default()
    }

    /// The roster, once it has arrived.
    pub fn roster(&self) -> Option<&Arc<Roster>> {
        self.roster.as_ref()
    }

    /// Size of its frame and patches on the wire, in bytes.
    pub(crate) fn packed_len(&self) -> usize {
        self.frame.packed_len() + self.patched_bytes
    }

    /// Approximate memory that it uses without its roster, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.packed_len() + 128 + 64 * self.patches.len()
    }

    /// Sets the roster of the row. Fails if the number of cells does not match.
    pub fn supply(&mut self, roster: &Arc<Roster>) -> Result<(), PackError> {
        if self.frame.count.is_some_and(|count| count as usize != roster.names().len()) {
            return Err(PackError::Count);
        }
        self.roster = Some(Arc::clone(roster));
        Ok(())
    }

    /// Extends the row by a patch that was published `age` ago. If all patches together would
    /// exceed the limits for one frame, in bytes or in cells, the result is [`Merge::Gap`], and a
    /// new frame has to follow.
    pub fn extend(&mut self, patch: &Arc<Patch>, age: Duration, now: Time) -> Merge {
        if patch.version <= self.version() {
            return Merge::Known;
        }
        let bytes = self.patched_bytes + patch.packed_len();
        let cells = self.patched_cells + patch.cells_len();
        let full = self.patches.len() >= PATCHES_MAX
            || bytes > CELLS_BYTES_MAX
            || cells > ROSTER_NAMES_MAX;
        if self.version().checked_add(1) != Some(patch.version) || full {
            return Merge::Gap;
        }
        self.patches.push(Arc::clone(patch));
        self.version = patch.version;
        (self.patched_bytes, self.patched_cells) = (bytes, cells);
        self.changed_at = self.changed_at.max(now.back(age));
        Merge::Taken
    }

    /// The latest cell of one target. `None` if the row has no such cell or cannot be read yet. The
    /// cost is linear in the size of the row. It allocates nothing.
    pub fn cell_of(&self, target: &NodeName) -> Option<Cell> {
        Some(self.view_of(target)?.cell)
    }

    /// The same, with the target and the time of the attempt.
    pub fn view_of(&self, target: &NodeName) -> Option<CellView<'_>> {
        let roster = self.roster.as_ref()?;
        let position = roster.position(target)?;
        let patched = self.patches.iter().rev().find_map(|patch| {
            let (_, cell) = patch.changes().find(|(at, _)| *at == position)?;
            Some((patch.wall, cell, &patch.carried))
        });
        let whole =
            || Some((self.frame.wall, self.frame.cells().nth(position)?, &self.frame.carried));
        let (label, cell, carried) = patched.or_else(whole)?;
        let detail = failure_detail::of(&mut carried.details().peekable(), position);
        let lost = failure_detail::of(&mut self.frame.carried.lost().peekable(), position);
        let (target, wall) = (roster.names().get(position)?, label.back(cell.age()));
        Some(CellView { target, cell, note: detail, wall, lost: lost.unwrap_or_default() })
    }

    /// The cells of the frame and the patches that are newer than version `since`, oldest first.
    /// One position may occur several times.
    pub fn news(&self, since: Version) -> impl Iterator<Item = CellNews> + '_ {
        let frame = (self.frame.version > since).then(|| {
            let mut details = self.frame.carried.details().peekable();
            let mut lost = self.frame.carried.lost().peekable();
            self.frame.cells().enumerate().map(move |(index, cell)| CellNews {
                place: index,
                cell,
                note: failure_detail::of(&mut details, index),
                attempted: self.framed_at.back(cell.age()),
                is_patch: false,
                lost: failure_detail::of(&mut lost, index).unwrap_or_default(),
            })
        });
        let patches = self.patches.iter().filter(move |patch| patch.version > since);
        let patches = patches.flat_map(|patch| {
            let after = patch.wall.unix_millis().saturating_sub(self.frame.wall.unix_millis());
            // The clock of the source may have stepped between frame and patch, so the result is
            // limited.
            let at = (self.framed_at + Duration::from_millis(after)).min(self.changed_at);
            let mut details = patch.carried.details().peekable();
            patch.changes().map(move |(index, cell)| CellNews {
                place: index,
                cell,
                note: failure_detail::of(&mut details, index),
                attempted: at.back(cell.age()),
                is_patch: true,
                lost: Lost::default(),
            })
        });
        frame.into_iter().flatten().chain(patches)
    }

    /// All cells with their targets, with patches applied. Empty until the roster has arrived. It
    /// decodes the whole row, so its cost is linear in the size of the row.
    pub fn cells(&self) -> Vec<CellView<'_>> {
        let Some(roster) = &self.roster else {
            return Vec::new();
        };
        let label = |wall: Wall, cell: Cell| wall.back(cell.age());
        let mut details = self.frame.carried.details().peekable();
        let mut lost = self.frame.carried.lost().peekable();
        let mut cells: Vec<_> = roster
            .names()
            .iter()
            .zip(self.frame.cells())
            .enumerate()
            .map(|(index, (target, cell))| {
                let (detail, wall) =
                    (failure_detail::of(&mut details, index), label(self.frame.wall, cell));
                let lost = failure_detail::of(&mut lost, index).unwrap_or_default();
                CellView { target, cell, note: detail, wall, lost }
            })
            .collect();
        for patch in &self.patches {
            let mut details = patch.carried.details().peekable();
            for (position, cell) in patch.changes() {
                // An honest source never sends a position beyond the roster. There is no name for
                // it, so it is ignored.
                if let Some(view) = cells.get_mut(position) {
                    view.cell = cell;
                    view.note = failure_detail::of(&mut details, position);
                    view.wall = label(patch.wall, cell);
                }
            }
        }
        cells
    }
}
