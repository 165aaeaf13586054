//! Answers queries from the coarsest files that can.

use super::day_file::{Blocks, Index, Targets, unpack_events};
use super::days::Kind;
use super::summarising::hour_of_day;
use super::{ReadError, RecentFiles, Store, Tier, Unread};
use crate::minute::{Cell, DAY, HOUR, Minute, clipped, divided};
use crate::pack::Malformed;
use crate::segment::{self, Checksums, Ran, Record, Visitor, Wanted};
use crate::summary::{Selection, Series, Summary, Tally, Timeline};

/// A summary in the making.
struct Query<'a> {
    store: &'a Store,
    selection: &'a Selection,
    /// A segment with the records that aren't written yet, and the first minute that it may have.
    unwritten: (&'a [u8], Minute),
    targets: Targets<'a>,
    recent: &'a mut RecentFiles,
    summary: Summary,
    unread: Unread,
}

/// What one file has about the source.
struct Stored<'a> {
    index: Index<'a>,
    blocks: Blocks,
}

impl Store {
    /// Sums up measurements. `unwritten` is a segment with the latest records, and the first minute
    /// that it may have.
    pub fn summary(
        &self,
        selection: &Selection,
        unwritten: (&[u8], Minute),
        recent: &mut RecentFiles,
    ) -> (Summary, Unread) {
        let summary = Summary { pools_latencies: selection.pools_latencies, ..Summary::default() };
        let unread = Vec::new();
        let targets = Targets::new(selection);
        let mut query =
            Query { store: self, selection, unwritten, targets, recent, summary, unread };
        if let Some((first, last)) = selection.cells.first().zip(selection.cells.last()) {
            for part in divided(&(first.start..last.end), DAY) {
                query.add_day(part.start.cell(DAY));
            }
        }
        (query.summary, query.unread)
    }
}

impl Query<'_> {
    fn add_day(&mut self, day: Cell) {
        let cells = clipped(&self.selection.cells, &day);
        if cells.is_empty() {
            return;
        }
        if self.selection.is_of_sources() {
            let name = Kind::Day.file_name(day.start);
            let failed = self.add_sources(&name, day).err();
            return self.unread.extend(failed.map(|why| (name, why)));
        }
        let needs_hours = cells != [day.clone()] || self.has_news(&day);
        let has_hours = needs_hours && self.with_file(Kind::Hours, &day, &cells);
        if !has_hours && !self.with_file(Kind::Day, &day, &cells) {
            self.add_stored(None, &day, &cells, Kind::Day).expect("nothing is unpacked");
        }
    }

    fn add_sources(&mut self, name: &str, day: Cell) -> Result<(), ReadError> {
        let (tier, cells) = (self.store.lasting(), &self.selection.cells);
        if !tier.has_day_file(Kind::Day, day.start) {
            return Ok(());
        }
        let (bytes, timeline) = (Index::read(&*tier.files, name)?, Timeline::whole(&day));
        for source in Index::of(&bytes)?.sources() {
            self.summary.add_ran(cells, &timeline);
            if let Some(source) = source.parse().ok().filter(|_| self.selection.includes(source)) {
                let series = Series { timeline: timeline.clone(), cells: Vec::new() };
                self.summary.add_series(cells, &source, &series, &[]);
            }
        }
        Ok(())
    }

    /// Adds a day from a file, and from minutes where needed. Returns false if the file has nothing
    /// about the source.
    fn with_file(&mut self, kind: Kind, day: &Cell, cells: &[Cell]) -> bool {
        let (tier, name) = (self.store.lasting(), kind.file_name(day.start));
        if !tier.has_day_file(kind, day.start) {
            return false;
        }
        let added = Index::read(&*tier.files, &name).and_then(|bytes| {
            let index = Index::of(&bytes)?;
            let Some(blocks) = index.select(self.selection, &*tier.files, &name)? else {
                return Ok(false);
            };
            self.add_stored(Some(&Stored { index, blocks }), day, cells, kind)?;
            Ok(true)
        });
        added.map_err(|error| self.unread.push((name, error))).unwrap_or(false)
    }

    fn add_stored(
        &mut self,
        stored: Option<&Stored<'_>>,
        day: &Cell,
        cells: &[Cell],
        kind: Kind,
    ) -> Result<(), Malformed> {
        let all = &self.selection.cells;
        let has_news = self.has_news(day);
        if kind == Kind::Day && cells == [day.clone()] && !has_news {
            return self.unpack_into_summary(stored, day);
        }
        let mut rest = Vec::new();
        for hour in divided(day, HOUR) {
            let parts = clipped(cells, &hour);
            let is_whole = parts == [hour.clone()];
            let is_new = has_news && self.has_news(&hour);
            // Without a file, the source has no minutes either, unless they are new.
            let needs_minutes = is_new || stored.is_some() && (!is_whole || kind == Kind::Day);
            let of_minutes = (needs_minutes && !parts.is_empty()).then(|| self.tally(&parts));
            let piece = if kind == Kind::Day { day } else { &hour };
            if let Some(of_minutes) = of_minutes.filter(|summary| !summary.ran.is_empty()) {
                let (own, other) = (of_minutes.rank(), self.unpack(stored, piece, &parts)?.rank());
                // Only minutes can divide an hour exactly, which is worth a few seconds.
                if own >= other || !(is_whole && kind == Kind::Hours) && own >= other * 9 / 10 {
                    self.summary.add(all, of_minutes, &parts);
                    continue;
                }
            }
            match kind {
                Kind::Day => rest.extend(parts),
                _ if parts.is_empty() => {}
                _ => self.unpack_into_summary(stored, &hour)?,
            }
        }
        rest.dedup_by(|next, part| {
            let is_joined =
                part.end == next.start && !cells.iter().any(|of| of.start == next.start);
            part.end = if is_joined { next.end } else { part.end };
            is_joined
        });
        if !rest.is_empty() {
            let of_day = self.unpack(stored, day, &rest)?;
            self.summary.add(all, of_day, &rest);
        }
        Ok(())
    }

    fn unpack_into_summary(
        &mut self,
        stored: Option<&Stored<'_>>,
        piece: &Cell,
    ) -> Result<(), Malformed> {
        let sum = (&mut self.summary, self.selection.cells.as_slice());
        stored.map_or(Ok(()), |stored| stored.add(piece, &mut self.targets, sum))
    }

    /// The share of some `cells` in a stored hour or day.
    fn unpack(
        &mut self,
        stored: Option<&Stored<'_>>,
        piece: &Cell,
        cells: &[Cell],
    ) -> Result<Summary, Malformed> {
        let mut summary = Summary::default();
        if let Some(stored) = stored {
            stored.add(piece, &mut self.targets, (&mut summary, cells))?;
        }
        Ok(summary)
    }

    /// Whether some minutes may have records that aren't summarised.
    fn has_news(&self, minutes: &Cell) -> bool {
        let mut tiers = self.store.disk.iter().chain([&self.store.memory]);
        minutes.end > self.unwritten.1
            || tiers.any(|tier| tier.of_minutes(minutes).any(|name| !tier.is_summarised(name)))
    }

    fn tally(&mut self, cells: &[Cell]) -> Summary {
        let selection = self.selection.with_cells(cells.to_vec());
        let wanted = selection.wanted();
        let mut tally = Tally::new(selection);
        self.unread.extend(self.store.visit(&wanted, &mut tally, Some(self.recent)));
        let (unwritten, first) = self.unwritten;
        if *wanted.minutes.end() >= first {
            let _ = segment::read_up_to_damage(unwritten, Checksums::Skip, &wanted, &mut tally);
        }
        tally.finish()
    }
}

impl Stored<'_> {
    fn add(
        &self,
        piece: &Cell,
        targets: &mut Targets<'_>,
        sum: (&mut Summary, &[Cell]),
    ) -> Result<(), Malformed> {
        let block = self.blocks.get(hour_of_day(piece.start));
        block.map_or(Ok(()), |block| self.index.add(block, piece, targets, sum))
    }
}

impl Tier {
    /// Visits the events of summarised files and, if those are wanted, the times in which the
    /// source measured.
    pub(super) fn visit_days(
        &self,
        wanted: &Wanted,
        visitor: &mut dyn Visitor,
        unread: &mut Unread,
    ) {
        let Some(days) = &self.days else { return };
        let minutes = *wanted.minutes.start()..wanted.minutes.end().plus(1);
        // An earlier list of the nodes may still be valid.
        let lead = if wanted.nodes { -i64::from(HOUR) } else { 0 };
        for day in days.within(Kind::Events, &(minutes.start.plus(lead)..minutes.end)) {
            let name = Kind::Events.file_name(day);
            unread.extend(self.visit_events(&name, wanted, visitor).err().map(|why| (name, why)));
        }
        let Some(source) = wanted.source.as_ref().filter(|_| wanted.is_of_minutes()) else {
            return;
        };
        let selection = Selection::new(source.clone(), Vec::new(), vec![minutes]);
        let mut summary = Summary::default();
        for day in days.within(Kind::Day, &selection.cells[0]) {
            let name = Kind::Day.file_name(day);
            let added = self.add_whole_day(&name, day, &selection, &mut summary);
            unread.extend(added.err().map(|why| (name, why)));
        }
        for time in summary.ran.measured().periods() {
            visitor.record(Record::Ran(Ran { source: source.clone(), time }));
        }
    }

    fn visit_events(
        &self,
        name: &str,
        wanted: &Wanted,
        visitor: &mut dyn Visitor,
    ) -> Result<(), ReadError> {
        let events = unpack_events(&self.files.read(name)?)?;
        segment::read_up_to_damage(&events, Checksums::Skip, wanted, visitor)?;
        Ok(())
    }

    fn add_whole_day(
        &self,
        name: &str,
        day: Minute,
        selection: &Selection,
        summary: &mut Summary,
    ) -> Result<(), ReadError> {
        let bytes = Index::read(&*self.files, name)?;
        let index = Index::of(&bytes)?;
        if let Some(blocks) = index.select(selection, &*self.files, name)? {
            let sum = (summary, selection.cells.as_slice());
            Stored { index, blocks }.add(&day.cell(DAY), &mut Targets::new(selection), sum)?;
        }
        Ok(())
    }
}
