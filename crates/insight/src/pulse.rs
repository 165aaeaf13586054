//! The evidence of the pulse: short breaks, cut connections, low loss and failing bursts.
//!
//! Each held connection is a sample of the paths. Whatever goes wrong, [`locate`] asks the question
//! of the whole diagnosis: which cause has the most evidence beyond its price? A time is judged
//! once, when the entries of all bots about it have arrived. Probes see every pair, so their
//! incidents take precedence.

mod breaks;
mod facts;
mod findings;
mod graph;
mod idle;
mod lasting;
mod locate;
mod sources;
mod view;
mod words;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Snapshot, Time};

use self::breaks::Breaks;
use self::findings::Explanations;
use self::graph::ConnectionGraph;
use self::lasting::LastingFault;
use self::locate::Locator;
use self::sources::PulseSources;
pub use self::view::{Break, BreakKind, Fact, FactKind, Location, View};
pub use self::words::{hindrance_text, idle_text};
use crate::incident::finding::{Finding, wall};
use crate::incident::{Id, Incident};

/// The pause between two judgements grows with the mesh, so that their cost does not.
const PAUSE_PER_NODE: Duration = Duration::from_millis(10);

/// The state that one observation of the pulse passes on to the next.
#[derive(Debug, Default)]
pub(crate) struct Pulses {
    sources: PulseSources,
    breaks: Breaks,
    lasting: Vec<LastingFault>,
    explanations: Explanations,
    /// All earlier times are judged.
    judged: Option<Time>,
    due: Time,
    findings: Vec<Finding>,
    view: Arc<View>,
}

impl Pulses {
    pub(crate) fn view(&self) -> Arc<View> {
        Arc::clone(&self.view)
    }

    /// Adds the findings of the pulse, and the counters of hosts to all findings.
    pub(crate) fn explain(
        &mut self,
        snapshot: &Snapshot,
        open: &[Arc<Incident>],
        all: &mut Vec<Finding>,
    ) {
        let now = snapshot.now;
        self.sources.read(snapshot);
        self.explanations.update(open, now);
        let until = self.sources.reported_until(snapshot).back(breaks::AT_ONCE);
        let since = *self.judged.get_or_insert(until);
        if until > since && now.time >= self.due {
            self.due = now.time + PAUSE_PER_NODE * snapshot.members.len() as u32;
            self.judged = Some(until);
            self.judge(since..until, snapshot);
        }
        for own in &mut self.findings {
            own.is_due |= open.iter().any(|incident| incident.id == Id::of(&own.key));
            findings::add(own, all);
        }
        all.iter_mut().for_each(|finding| findings::add_counters(finding, &self.sources, now));
    }

    /// Whether an incident of the probes has taken over from this finding of the pulse.
    pub(crate) fn is_replaced(&self, finding: &Finding) -> bool {
        self.explanations.replace(finding)
    }

    /// Finds the breaks, faults and facts of a period about which all bots have reported.
    fn judge(&mut self, period: Range<Time>, snapshot: &Snapshot) {
        let now = snapshot.now;
        let graph = ConnectionGraph::new(&self.sources);
        let locator = Locator::new(&graph);
        let watched = self.breaks.find(&locator, &period, now);
        self.lasting = lasting::find(&locator, &self.explanations, &self.lasting, snapshot);
        self.findings =
            findings::of_repeats(self.breaks.recent(), &self.explanations, period.end, snapshot);
        self.findings.extend(self.lasting.iter().filter_map(|fault| fault.finding(snapshot)));

        let wall_period = wall(period.start, now)..wall(period.end, now);
        self.view = Arc::new(View {
            facts: facts::list(&graph, &watched, &self.lasting, &self.view.facts, wall_period),
            breaks: self.breaks.recent().cloned().collect(),
            own_breaks: self.breaks.own_counts(&snapshot.me.name),
        });
    }
}
