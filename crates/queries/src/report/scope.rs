//! Works out which paths and services a report is about.

use std::collections::BTreeSet;

use canary_core::{NodeName, Snapshot};
use canary_history::{Quality, Selection, Spans, Times, cell};

use crate::error::QueryError;
use crate::nodes::unknown;
use crate::reading::Reading;
use crate::service_name::Service;
use crate::stored::check_labels::LabelHolders;
use crate::stored::layout::Layout;

/// The name of a side that has no limit.
pub(super) const ALL: &str = "all nodes";
/// The name of a side that stands for every service.
pub const ALL_SERVICES: &str = "all services";

/// Some nodes, each with the time in which it counts.
pub(super) struct Side {
    pub(super) name: String,
    pub(super) nodes: BTreeSet<NodeName>,
    pub(super) times: Times,
    is_label: bool,
}

impl Side {
    fn of(name: Option<&str>, layout: &Layout) -> Self {
        let (period, single) = (&layout.period, name.and_then(|name| name.parse().ok()));
        let is_node = single.as_ref().is_some_and(|node| layout.node(node, period.end).is_some());
        let label = name.and_then(|name| name.split_once('=')).filter(|_| !is_node);
        let times = match (name, label) {
            (None, _) => layout.members.clone(),
            (_, Some((key, value))) => {
                layout.passing(&layout.members, |node| node.labels.value(key) == Some(value))
            }
            _ => Times::from_iter(single.map(|node| {
                // The layout may lack a node of which there are records.
                let time = layout.members.get(&node).cloned();
                (node, time.unwrap_or_else(|| Spans::from_iter([period.clone()])))
            })),
        };
        let (name, nodes) = (name.unwrap_or(ALL).to_owned(), times.keys().cloned().collect());
        Self { name, nodes, times, is_label: label.is_some() }
    }

    /// Its node, if it was named by that.
    pub(super) fn host(&self) -> Option<&NodeName> {
        self.nodes.first().filter(|_| !self.is_label && self.name != ALL)
    }

    /// Refuses a side without nodes.
    async fn verify(&self, reading: &Reading, layout: &Layout) -> Result<(), QueryError> {
        let name = &self.name;
        match self.nodes.first() {
            None if self.is_label => Err(QueryError::NotFound(format!(
                "no node or check had the label {name:?} in this period; \
                 canary-bot nodes and canary-bot config show list the labels"
            ))),
            Some(node) if name == ALL || has_past(reading, node, layout).await => Ok(()),
            _ => Err(unknown(name)),
        }
    }
}

/// The services of a report.
pub(super) enum Services {
    None,
    /// The whole report is about this one.
    One(Service),
    /// A label, and the checks that had it.
    Labelled(String, LabelHolders),
    /// All that its nodes measured in the period.
    All,
}

/// What a report is about.
pub(super) struct Scope {
    /// The two ends of its paths between nodes, if it has any.
    pub(super) sides: Option<[Side; 2]>,
    pub(super) services: Services,
    /// The nodes from which the services are seen.
    pub(super) hosts: Side,
}

impl Scope {
    pub(super) fn of(
        names: &[Option<String>; 2],
        layout: &Layout,
        snapshot: &Snapshot,
    ) -> Result<Self, QueryError> {
        let [one, other] = names.each_ref().map(Option::as_deref);
        let sides = [one, other].map(|name| Side::of(name, layout));
        let period = canary_history::period(layout.period.start, layout.period.end);
        for (name, hosts, side) in [(other, one, 1), (one, other, 0)] {
            let (Some(name), hosts) = (name, Side::of(hosts, layout)) else { continue };
            if name == ALL_SERVICES {
                return Ok(Self { sides: None, services: Services::All, hosts });
            }
            if let Some(service) = Service::called(name, &hosts.nodes, snapshot)? {
                return Ok(Self { sides: None, services: Services::One(service), hosts });
            }
            let labelled = layout.check_labels.holders(name, &period);
            if !labelled.is_empty() {
                let has_nodes = !sides[side].nodes.is_empty();
                let services = Services::Labelled(name.to_owned(), labelled);
                return Ok(Self { sides: has_nodes.then_some(sides), services, hosts });
            }
        }
        let services = if one.and(other).is_some() { Services::None } else { Services::All };
        Ok(Self { sides: Some(sides), services, hosts: Side::of(one.or(other), layout) })
    }
}

pub(super) fn quality_of(sides: &[Side; 2], layout: &Layout) -> Quality {
    let times = sides.each_ref().map(|side| side.times.clone());
    Quality::new(times, layout.period.clone(), layout.needs())
}

/// Refuses names that select nothing in a layout.
pub async fn check(
    reading: &Reading,
    names: &[Option<String>; 2],
    layout: &Layout,
) -> Result<(), QueryError> {
    let Scope { sides, services, hosts } = Scope::of(names, layout, &reading.source.snapshot())?;
    let Some(sides) = sides.filter(|_| !matches!(services, Services::Labelled(..))) else {
        return hosts.verify(reading, layout).await;
    };
    let [one, other] = &sides;
    one.verify(reading, layout).await?;
    other.verify(reading, layout).await?;
    // A bot without peers still has services.
    if *names == [None, None] {
        return Ok(());
    }
    if one.nodes.union(&other.nodes).count() < 2 {
        return Err(QueryError::Invalid(
            "both sides are the same node, so there is no path to report on".to_owned(),
        ));
    }
    let quality = quality_of(&sides, layout);
    if !quality.is_required_from(0) && !quality.is_required_from(1) {
        let (one, other) = (&one.name, &other.name);
        return Err(QueryError::Invalid(format!(
            "the reachability rules require no path between {one} and {other}, so nothing was \
             measured; canary-bot reach shows the rules"
        )));
    }
    Ok(())
}

/// Whether a node is known, or this bot measured it in the period.
async fn has_past(reading: &Reading, node: &NodeName, layout: &Layout) -> bool {
    let selection = Selection::new(
        reading.source.snapshot().me.name.clone(),
        vec![node.to_string()],
        vec![cell(&layout.period)],
    );
    layout.node(node, layout.period.end).is_some()
        || !reading.summarize(selection).await.series.is_empty()
}
