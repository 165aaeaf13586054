//! The stored copies of one member's row.

use std::sync::Arc;
use std::time::Duration;

use crate::row::roster::{Roster, RosterId};
use crate::row::{Merge, Patch, Row, Version};
use crate::util::time::Time;

/// The latest rows of one member.
#[derive(Debug, Default)]
pub(super) struct Copies {
    readable: Option<Arc<Row>>,
    /// A newer row whose roster has not arrived.
    unread: Option<Arc<Row>>,
    /// The version of the newer row, and when it was published. It is cached because every digest
    /// reads it for all members.
    newest: (Version, Time),
    /// The rosters to which both rows refer. They are cached because they are read for all members
    /// every second.
    rosters: [Option<RosterId>; 2],
    /// Memory that both rows use, in bytes.
    bytes: usize,
    /// A version that was requested, and when.
    requested: Option<(Version, Time)>,
    /// The version when the member was last found alive after it was lost.
    at_return: Option<Version>,
}

impl Copies {
    /// The latest readable row.
    pub(super) fn readable(&self) -> Option<&Arc<Row>> {
        self.readable.as_ref()
    }

    /// The latest version, readable or not; 0 if there is none.
    pub(super) fn version(&self) -> Version {
        self.newest.0
    }

    /// When the latest version was published.
    pub(super) fn version_at(&self) -> Time {
        self.newest.1
    }

    /// The version of the latest frame.
    pub(super) fn frame_version(&self) -> Version {
        self.unread.as_ref().or(self.readable.as_ref()).map_or(0, |row| row.frame().version())
    }

    /// Memory that the rows use, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The rosters that the rows refer to.
    pub(super) fn rosters(&self) -> impl Iterator<Item = RosterId> {
        self.rosters.into_iter().flatten()
    }

    /// Whether a row cannot be read before this roster arrives.
    pub(super) fn waits_for(&self, roster: RosterId) -> bool {
        self.rosters[1] == Some(roster)
    }

    fn hold(&mut self, readable: Option<Arc<Row>>, unread: Option<Arc<Row>>) {
        self.readable = readable;
        self.unread = unread;
        let newest = self.unread.iter().chain(&self.readable).max_by_key(|row| row.version());
        self.newest = newest.map_or((0, Time::ZERO), |row| (row.version(), row.changed_at()));
        self.rosters =
            [&self.readable, &self.unread].map(|row| row.as_ref().map(|row| row.frame().roster()));
        self.bytes = self.readable.iter().chain(&self.unread).map(|row| row.bytes()).sum();
    }

    /// Stores a readable row, which replaces all others.
    pub(super) fn replace(&mut self, row: Arc<Row>) {
        self.hold(Some(row), None);
    }

    /// Call this when the member is back after it was lost.
    pub(super) fn came_back(&mut self) {
        self.at_return = Some(self.newest.0);
    }

    /// Whether no newer row has arrived since the member came back.
    pub(super) fn is_of_before(&self) -> bool {
        self.at_return == Some(self.newest.0)
    }

    /// Stores a row whose roster has not arrived. Returns the roster for which the replaced unread
    /// row was waiting.
    pub(super) fn replace_unread(&mut self, row: Row) -> Option<RosterId> {
        let [_, waited_for] = self.rosters;
        let readable = self.readable.take();
        self.hold(readable, Some(Arc::new(row)));
        waited_for
    }

    /// Drops the row that cannot be read.
    pub(super) fn drop_unread(&mut self) {
        let readable = self.readable.take();
        self.hold(readable, None);
    }

    /// Handles the arrival of the roster. If the waiting row does not match it, the row is dropped.
    /// Returns whether it matched.
    pub(super) fn supply(&mut self, roster: &Arc<Roster>) -> bool {
        let Some(mut row) = self.unread.take() else { return true };
        let fits = Arc::make_mut(&mut row).supply(roster).is_ok();
        let readable = if fits { Some(row) } else { self.readable.take() };
        self.hold(readable, None);
        fits
    }

    /// Extends the latest row by a patch that was published `age` ago.
    pub(super) fn extend(&mut self, patch: &Arc<Patch>, age: Duration, now: Time) -> Merge {
        if patch.version() <= self.newest.0 {
            return Merge::Known;
        }
        let Some(row) = self.unread.as_mut().or(self.readable.as_mut()) else {
            return Merge::Gap;
        };
        let before = row.bytes();
        let merge = Arc::make_mut(row).extend(patch, age, now);
        self.bytes = self.bytes + row.bytes() - before;
        self.newest = (row.version(), row.changed_at());
        merge
    }

    /// Drops rows that are older than `age_max`.
    pub(super) fn expire(&mut self, age_max: Duration, now: Time) {
        let is_old =
            |row: &Option<Arc<Row>>| row.as_ref().is_some_and(|row| row.age(now) > age_max);
        if is_old(&self.readable) || is_old(&self.unread) {
            let [readable, unread] = [&mut self.readable, &mut self.unread]
                .map(|row| row.take().filter(|row| row.age(now) <= age_max));
            self.hold(readable, unread);
        }
    }

    /// The requested version. 0 if there is none, or if it was requested longer than `timeout`
    /// ago.
    pub(super) fn requested(&self, now: Time, timeout: Duration) -> Version {
        let recent = self.requested.filter(|(_, at)| now.since(*at) < timeout);
        recent.map_or(0, |(version, _)| version)
    }

    /// Records that a version was requested.
    pub(super) fn request(&mut self, version: Version, now: Time) {
        self.requested = Some((version, now));
    }

    /// Ends the request if its version has arrived.
    pub(super) fn end_request(&mut self) {
        self.requested = self.requested.filter(|(version, _)| self.newest.0 < *version);
    }
}
