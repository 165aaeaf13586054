//! Turns the ID of an alert or incident into the entries of its acknowledgement.

use std::collections::BTreeMap;

use canary_insight::Id;
use canary_insight::format::list;
use canary_insight::silences::victims::{Subject, Victims};
use canary_queries::json::{Silence, SilenceChoice};

use crate::Source;

/// One thing that an ID stands for.
#[derive(Debug)]
pub(crate) struct Meaning {
    /// The receivers that were told this. Empty for an incident without an alert.
    receivers: Vec<String>,
    pub(crate) covers: Vec<String>,
}

impl Meaning {
    pub(crate) fn choice(&self) -> SilenceChoice {
        SilenceChoice {
            receivers: self.receivers.clone(),
            subject: Silence::covering(&self.covers).subject(),
        }
    }
}

/// Everything that an ID stands for. It's empty unless an open alert or incident has that ID.
/// `labels` describes this bot's receivers, by number.
pub(crate) fn meanings(
    id: &str,
    bot: &dyn Source,
    labels: &BTreeMap<usize, String>,
) -> Vec<Meaning> {
    let Ok(id) = u64::from_str_radix(id, 16).map(Id) else { return Vec::new() };
    let (snapshot, report) = (bot.snapshot(), bot.report());
    let victims = Victims::new(&snapshot);
    let mut told: BTreeMap<_, Vec<_>> = BTreeMap::new();
    // An alert that has just recovered, or that only lingers, says nothing about the fault.
    for (number, named) in bot.alert_victims(id).into_iter().filter(|(_, of)| !of.is_empty()) {
        told.entry(victims.covers(named)).or_default().extend(short_name(number, labels));
    }
    if !told.is_empty() {
        return told.into_iter().map(|(covers, receivers)| Meaning { receivers, covers }).collect();
    }
    // The alert may be at a receiver that only other bots have.
    let notifications = bot.alert_overview().notifications;
    let latest = notifications.iter().rfind(|of| of.alert == id);
    let members = latest.filter(|of| of.effect.leaves_open()).map(|of| &of.incidents);
    let mut open = Vec::from_iter(&report.open);
    open.retain(|of| of.id == id || members.is_some_and(|members| members.contains(&of.id)));
    if open.is_empty() {
        return Vec::new();
    }
    let mut named = Vec::from_iter(open.iter().flat_map(|of| victims.of_incident(of)));
    for victim in &mut named {
        if let Subject::Node(_, network @ None) = &mut victim.subject {
            network.clone_from(&report.network);
        }
    }
    vec![Meaning { receivers: Vec::new(), covers: victims.covers(named) }]
}

/// The one meaning that a request is about, or else the question to ask.
pub(super) fn choose(
    id: &str,
    mut meanings: Vec<Meaning>,
    receiver: Option<&str>,
) -> Result<Vec<String>, String> {
    let choices = Vec::from_iter(
        meanings
            .iter()
            .map(Meaning::choice)
            .map(|choice| format!("{} heard about {}", list(&choice.receivers), choice.subject)),
    );
    if let Some(receiver) = receiver {
        meanings.retain(|meaning| meaning.receivers.iter().any(|name| name == receiver));
    }
    match &meanings[..] {
        [only] if only.covers.is_empty() => Err(format!(
            "incident {id} has no affected nodes or services of its own; list nodes or labels, or \
             use --all"
        )),
        [only] => Ok(only.covers.clone()),
        [] => Err(format!(
            "no receiver called {:?} has the alert {id}; see canary-bot alert list",
            receiver.unwrap_or_default()
        )),
        _ => Err(format!(
            "receivers were told different things under {id}: {}. Say which you mean with \
             --receiver NAME",
            choices.join("; ")
        )),
    }
}

/// A receiver's label without the address in brackets, unless only that tells it from another.
fn short_name(number: usize, labels: &BTreeMap<usize, String>) -> Option<String> {
    let label = labels.get(&number)?;
    let name = without_address(label);
    let is_unique = labels.values().filter(|other| without_address(other) == name).count() == 1;
    Some(if is_unique { name.to_owned() } else { label.clone() })
}

fn without_address(label: &str) -> &str {
    label.split_once(" (").map_or(label, |(name, _)| name)
}
