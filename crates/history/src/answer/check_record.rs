//! The record of the path from a node to a service. Former addresses of the service, and other nodes
//! that have measured it, fill its gaps.
//!
//! Another node fills a gap only while this one reached it, without an incident between them. A failure
//! counts until the next regular measurement that works. Its repeat counts as a request, and takes time.
//! If both take longer than the interval, errors weigh more in the availability.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use canary_core::check_path::{look_up_name, round_trips, server_name, target_name};
use canary_core::{Kept, NodeName, ServiceCheck, Wall};

use super::breaks::{self, PAUSE_MARGIN};
use super::counts::Noticeable;
use super::record::History;
use crate::seconds::minutes;
use crate::segment::Record;
use crate::spans::{Spans, Times};

/// Everything that one node has recorded about one service.
#[derive(Clone, Debug)]
pub struct CheckHistory {
    /// The node that measured.
    pub source: NodeName,
    /// The check.
    pub check: ServiceCheck,
    /// Its failures and losses, and the round trips of the network if they can be told apart.
    pub network: History,
    /// The rest of the time until the answer. Its `losses` are the answers whose large packets came
    /// late or out of order.
    pub server: History,
    /// The times of its look-ups. Its `losses` are the measurements that gave up an address.
    pub look_up: History,
    /// The checks of the same name that have filled its gaps.
    pub former: Vec<ServiceCheck>,
    /// The nodes that have filled its gaps, in the order of their turns.
    pub stand_ins: Vec<NodeName>,
    /// Whether these have measured all that it has of the period.
    is_borrowed: bool,
}

impl CheckHistory {
    /// Selects the records of one path.
    pub fn of(records: &[Record], source: &NodeName, check: &ServiceCheck) -> Self {
        Self {
            source: source.clone(),
            check: check.clone(),
            network: History::of(records, source, &target_name(check)),
            server: History::of(records, source, &server_name(check)),
            look_up: look_up_name(check)
                .map(|name| History::of(records, source, &name))
                .unwrap_or_default(),
            former: Vec::new(),
            stand_ins: Vec::new(),
            is_borrowed: false,
        }
    }

    /// The parts of a period without a record.
    pub fn gaps(&self, period: &Range<Wall>) -> Spans {
        Spans::from_iter(self.network.gaps(period))
    }

    /// How long the path was measured in a period.
    pub fn measured(&self, period: &Range<Wall>) -> Duration {
        period.end.since(period.start).saturating_sub(self.gaps(period).length())
    }

    /// The smallest fault that its measurements of a period would show.
    pub fn noticeable(&self, period: &Range<Wall>) -> Option<Noticeable> {
        Noticeable::of(&minutes(period), &self.network, round_trips(&self.check).into())
    }

    /// Its source, or the first stand-in if the source has measured nothing.
    pub fn measurer(&self) -> &NodeName {
        self.stand_ins.first().filter(|_| self.is_borrowed).unwrap_or(&self.source)
    }

    /// Fills its gaps from the record of a former check of the same name.
    pub fn add_former(&mut self, former: &Self) {
        self.fill(former, &Spans::default());
        self.former.push(former.check.clone());
    }

    /// Fills its gaps from the records of other nodes, except while one was `apart` from the
    /// source. The one with the median trouble comes first, because each may have had a fault of its own.
    pub fn add_stand_ins(&mut self, mut others: Vec<Self>, period: &Range<Wall>, apart: &Times) {
        self.is_borrowed = self.measured(period).is_zero();
        others.sort_by_cached_key(|other| (other.failing(period).length(), other.losses(period)));
        while !others.is_empty() {
            let other = others.remove(others.len() / 2);
            let filled = self.fill(&other, &other.own_time(apart, period));
            if filled.during(period).is_some() {
                self.stand_ins.push(other.source);
                self.former.extend(other.former);
            }
        }
    }

    /// The time in which its node was `apart`, and its outages that began then. A failure holds until the
    /// next measurement.
    fn own_time(&self, apart: &Times, period: &Range<Wall>) -> Spans {
        let Some(apart) = apart.get(&self.source) else { return Spans::default() };
        let around = Spans::new(apart.periods(), PAUSE_MARGIN);
        let failing = self.failing(period);
        let own = failing.periods().filter(|outage| around.cover(&(outage.start..outage.start)));
        apart.periods().chain(own).collect()
    }

    fn fill(&mut self, other: &Self, except: &Spans) -> Spans {
        let filled = self.network.fill(&other.network, except);
        self.server.fill(&other.server, except);
        self.look_up.fill(&other.look_up, except);
        filled
    }

    pub(super) fn failing(&self, period: &Range<Wall>) -> Spans {
        breaks::failing(period, &self.network)
    }

    /// The packets that answered measurements have lost in the minutes of a period.
    pub(super) fn losses(&self, period: &Range<Wall>) -> u64 {
        self.network.samples.range(minutes(period)).map(|(_, of)| u64::from(of.losses)).sum()
    }

    /// The sentences that say whose measurements it has besides its own.
    pub fn origins(&self) -> Vec<String> {
        let Self { source, check, former, stand_ins, .. } = self;
        let mut sentences = Vec::new();
        if let [first, rest @ ..] = &stand_ins[..] {
            let others = if rest.is_empty() { "" } else { " and others" };
            let time = if self.is_borrowed { "" } else { " for that time" };
            let at_times = if self.is_borrowed { "" } else { " sometimes" };
            sentences.push(format!(
                "{source}{at_times} left this check to other nodes, so{time} the data comes from {first}{others} in its zone. A fault that only affected {source} may be missing."
            ));
        }
        sentences
            .extend(BTreeSet::from_iter(former).into_iter().map(|of| former_address(check, of)));
        sentences
    }
}

/// Says that the record of a check includes that of a `former` one.
pub fn former_address(check: &ServiceCheck, former: &ServiceCheck) -> String {
    if Kept::between(former, check) == Some(Kept::Target) {
        let (title, former) = (check.title(), former.title());
        return format!("This includes the time when {title} was called {former}.");
    }
    format!("This includes the time when {} pointed to {}.", check.title(), former.without_name())
}
