//! Words a notification about one or more incidents.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{CheckKind, NodeName, Wall};
use canary_insight::format::{
    capitalized, clock, count, inflect, list, list_up_to, rounded_length,
};
use canary_insight::harm::Activity;
use canary_insight::limits::{CHECKS_LISTED, NAMES_LISTED};
use canary_insight::{
    Confidence, Course, Culprit, Impairment, IncidentState, IncidentText, Kind, Tense, blame,
    on_network,
};

/// With longer lists, chat tools would cut off the rest of a notification.
const FULL_LIST_MAX: usize = 20;

/// The incidents of one alert.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fault<'a> {
    /// Most important first, and never empty.
    pub(crate) members: &'a [Arc<IncidentState>],
    /// The combined culprit of all members.
    pub(crate) culprit: &'a Culprit,
}

impl Fault<'_> {
    /// The fault in about ten words, which stay true even if the diagnosis is wrong.
    pub(crate) fn headline(self, tense: Tense) -> String {
        let first = &self.members[0];
        let others = self.members[1..].iter().filter(|other| other.culprit != first.culprit);
        let checks = others.clone().filter(|other| !other.checks.is_empty()).count();
        let (mut headline, more) = match self.lost_hosts(tense) {
            Some(headline) => (headline, checks),
            None if is_in_doubt(first) => (impact_and_guess(first, tense), others.count()),
            None => (first.headline(tense), others.count()),
        };
        if more > 0 {
            headline += &format!(", and {}", count(more, "related problem"));
        }
        headline
    }

    /// The headline for several hosts that were lost together.
    fn lost_hosts(self, tense: Tense) -> Option<String> {
        let first = &self.members[0];
        let Culprit::Nodes(group) = self.culprit else { return None };
        let of_paths = self.members.iter().filter(|member| member.checks.is_empty());
        let mut kinds = of_paths.map(|member| member.subkind.is_none().then_some(member.kind));
        let names = match &group.nodes[..] {
            [one, other] => format!("{one} and {other}"),
            nodes => list(nodes),
        };
        let on = first.network.as_deref().map(on_network).unwrap_or_default();
        let are = tense.verb("are", "were");
        if *self.culprit == first.culprit {
            None
        } else if kinds.clone().all(|kind| kind == Some(Kind::BotDown)) {
            Some(format!("{names}: the bots {are} down"))
        } else {
            let is_lost = kinds.all(|kind| {
                kind.is_some_and(|of| blame::is_node_down(of) || of == Kind::Partition)
            });
            is_lost.then(|| format!("{names} {are} unreachable{on}"))
        }
    }

    /// The sentence about all incidents after the first, if there are any.
    fn others(self) -> Option<String> {
        let others = self.members.get(1..).filter(|others| !others.is_empty())?;
        let named = others.iter().take(NAMES_LISTED).map(|other| other.headline(Tense::Present));
        let named = Vec::from_iter(named).join("; ");
        Some(match others.len().saturating_sub(NAMES_LISTED) {
            0 => format!("At the same time: {named}."),
            more => format!("At the same time: {named}; and {more} more."),
        })
    }

    /// The first incident's text, extended to mention the other members.
    pub(crate) fn text(self) -> IncidentText {
        let first = &self.members[0];
        let others = &self.members[1..];
        let mut text = first.text.clone();
        if is_in_doubt(first) {
            text.summary =
                format!("{}. The best guess: {}", impact(first, Tense::Present), text.summary);
        }
        if let Some(note) = self.others() {
            text.add_note(note);
        }
        for other in others.iter().take(CHECKS_LISTED) {
            text.evidence.push(format!("also incident {}: {}", other.id, other.text.summary));
        }
        text
    }
}

/// The text below an incident's headline: its times, other facts, and what to do.
pub(crate) fn details(incident: &IncidentState, has_own_headline: bool, now: Wall) -> String {
    let IncidentText { summary, advice, parts, .. } = &incident.text;
    let since = clock(incident.since, now);
    let mut sentences = Vec::new();
    if let Some(closed) = incident.closed.filter(|closed| *closed > incident.since) {
        // Round first, so that the duration matches the times shown.
        let seconds = closed.unix_millis() / 1000 - incident.since.unix_millis() / 1000;
        let lasted = rounded_length(Duration::from_secs(seconds));
        sentences.push(format!("It lasted {lasted}, from {since} to {}.", clock(closed, now)));
        if !incident.checks.is_empty() && !names_its_check(incident) {
            sentences.push(format!("Checks: {}.", list(&incident.checks)));
        }
        sentences.extend(parts.found.iter().map(|found| capitalized(format!("{found}."))));
    } else if has_own_headline && has_full_headline(incident) {
        let mut start = format!("It began at {since}");
        if !incident.check_hosts.is_empty() && parts.loss.is_none() {
            start += &format!(" for {}", list(&incident.check_hosts));
        }
        if !parts.detail.is_empty() {
            start += &format!(" ({})", parts.detail);
        }
        if !advice.is_empty() {
            start += &format!("; {advice}");
        }
        sentences.push(start + ".");
    } else {
        return summary.clone();
    }
    sentences.extend_from_slice(&parts.notes);
    sentences.join(" ")
}

/// Whether the headline has every name and number that the start of the summary has.
fn has_full_headline(incident: &IncidentState) -> bool {
    let parts = &incident.text.parts;
    let has_figure = parts.loss.is_some() || parts.latency.is_some();
    if let Culprit::Groups { from, to, .. } = &incident.culprit
        && parts.sides.is_none()
        && [from, to]
            .iter()
            .any(|side| side.label.is_none() && !side.is_rest && side.nodes.len() > 2)
    {
        // The headline only counts the nodes on such a side, without naming them.
        return false;
    }
    if incident.checks.is_empty() {
        return has_figure || incident.course == Course::Outage && incident.subkind.is_none();
    }
    let is_plain = !matches!(parts.impairment, Some(Impairment::Errors | Impairment::DeadAddress));
    is_plain && names_its_check(incident)
}

/// Whether the incident is about a single user-configured check, and blames that check's service.
fn names_its_check(incident: &IncidentState) -> bool {
    let ([check], Culprit::Target(_)) = (&incident.checks[..], &incident.culprit) else {
        return false;
    };
    matches!(check.kind(), CheckKind::Http | CheckKind::Tcp | CheckKind::Ping | CheckKind::Dns)
}

/// Says that an alert resolves because these hosts no longer belong to the mesh.
pub(crate) fn add_removed(incident: &mut IncidentState, hosts: &BTreeSet<&NodeName>) {
    let were = inflect(hosts.len(), "was", "were");
    incident
        .text
        .add_note(format!("{} {were} removed from the mesh, and not repaired.", list(hosts)));
}

/// Whether a different culprit might explain an incident's paths. An outage needs less confidence,
/// because its culprit is also its impact.
fn is_in_doubt(incident: &IncidentState) -> bool {
    let confidence_min = match incident.course {
        Course::Setup => Confidence::Low,
        Course::Outage => Confidence::Medium,
        Course::Impairment => Confidence::High,
    };
    incident.confidence < confidence_min && incident.pairs.explained > 0
}

fn impact_and_guess(incident: &IncidentState, tense: Tense) -> String {
    format!("{} (best guess: {})", impact(incident, tense), incident.headline(tense))
}

/// The measured effect of an incident, without its culprit.
fn impact(incident: &IncidentState, tense: Tense) -> String {
    let pairs = &incident.pairs;
    let nodes: BTreeSet<_> = pairs.sources.iter().chain(&pairs.targets).collect();
    let effect = match incident.kind {
        Kind::NodeSlow | Kind::GroupSlow | Kind::PathSlow => tense.verb("are slow", "were slow"),
        _ if incident.course == Course::Outage => tense.verb("fail", "failed"),
        _ => tense.verb("stall or fail", "stalled or failed"),
    };
    let on = incident.network.as_deref().map(on_network).unwrap_or_default();
    format!("Some connections among {} {effect}{on}", count(nodes.len(), "node"))
}

/// Describes dead hosts that no incident explains.
pub(crate) fn describe_lost_hosts(incident: &mut IncidentState, now: Wall) {
    let hosts = blame::nodes(&incident.culprit);
    let have = inflect(hosts.len(), "has", "have");
    let on = incident.network.as_deref().map(on_network).unwrap_or_default();
    let since = clock(incident.since, now);
    incident.text.summary = format!("{} {have} been unreachable{on} since {since}.", list(hosts));
}

/// Describes failing checks that have no incident of their own.
pub(crate) fn describe_failing_checks(incident: &mut IncidentState, now: Wall) {
    let have = inflect(incident.checks.len(), "has", "have");
    let since = clock(incident.since, now);
    incident.text.summary = format!("{} {have} failed since {since}.", incident.culprit);
}

pub(crate) fn add_no_cause(incident: &mut IncidentState) {
    incident.text.add_note("No separate cause is known.".to_owned());
}

/// The headline from a bot that has lost most nodes. The bot can't tell whether its own `side` is
/// cut off or the others are dead.
pub(crate) fn partition_headline(side: &[NodeName], lost: &[NodeName], tense: Tense) -> String {
    let reach = tense.verb(inflect(side.len(), "reaches", "reach"), "reached");
    let others = count(lost.len(), "node");
    format!("{} {reach} none of the other {others} ({})", list(side), list(lost))
}

/// Lists every host and check that an operator will have to look at, as far as they fit.
fn full_list(names: &BTreeSet<String>) -> String {
    list_up_to(FULL_LIST_MAX, names)
}

/// Says why a page is late, and lists the hosts and checks that are `down`.
pub(crate) fn add_batch(incident: &mut IncidentState, down: &BTreeSet<String>) {
    let why = "Batched because three recent critical alerts were still open";
    incident.text.add_note(match down.len() {
        0 | 1 => format!("{why}."),
        _ => format!("{why}: {}.", full_list(down)),
    });
}

/// Lists the failures that were over before a page about them could go out.
pub(crate) fn add_missed(incident: &mut IncidentState, names: &BTreeSet<String>) {
    if !names.is_empty() {
        incident.text.add_note(format!("Also failed, and recovered since: {}.", full_list(names)));
    }
}

/// Lists the hosts and checks of a fault that is over, unless its `headline` names them all.
pub(crate) fn add_recovered(
    incident: &mut IncidentState,
    headline: &str,
    names: &BTreeSet<String>,
) {
    let words = Vec::from_iter(headline.split(' ').map(|word| word.trim_end_matches([',', ':'])));
    if names.iter().any(|name| !words.contains(&name.as_str())) {
        incident.text.add_note(format!("This covers {}.", full_list(names)));
    }
}

/// Keeps a resolution from reading as an all-clear. The note mustn't name what's still down.
pub(crate) fn add_still_down(incident: &mut IncidentState) {
    incident.text.add_note("Part of this outage goes on; see `canary-bot alert list`.".to_owned());
}

/// Names the new components when others in the same incident already have an alert or a silence.
pub(crate) fn add_new(
    headline: &mut String,
    incident: &mut IncidentState,
    new: &BTreeSet<String>,
    now: Wall,
) {
    *headline += &format!(" (new: {})", list(new));
    incident.text.add_note(format!(
        "New since {}: {}.",
        clock(incident.since, now),
        full_list(new)
    ));
}

/// Describes a fault that this bot hasn't seen, and returns the headline.
pub(crate) fn describe_unseen(recorded: Option<&str>, incident: &mut IncidentState) -> String {
    let headline = recorded.map_or_else(|| format!("Incident {}", incident.id), str::to_owned);
    incident.text.summary = format!("{headline}.");
    headline
}

/// Removes a page's notes, which may be out of date by the time it resolves.
pub(crate) fn clear_notes(incident: &mut IncidentState) {
    incident.text.parts.notes.clear();
}

/// Describes an outage whose resolution can't name any of its hosts and checks, because they're all
/// down. Returns the headline.
pub(crate) fn describe_earlier_outage(incident: &mut IncidentState) -> String {
    let headline = "An earlier outage ended".to_owned();
    incident.checks.clear();
    incident.text = IncidentText { summary: format!("{headline}."), ..IncidentText::default() };
    headline
}

/// Says why an alert resolves even though no bot has seen a repair.
pub(crate) fn add_unknown_end(incident: &mut IncidentState) {
    let why = "No bot reports it now: it is over, or its check or rule was removed.";
    incident.text.add_note(why.to_owned());
}

/// Says that an incident is one of several short outages.
pub(crate) fn add_flapping(incident: &mut IncidentState, flapping: Activity) {
    incident.text.add_note(format!(
        "It flaps: {} outages in {} took {} s in total.",
        flapping.episodes,
        count(flapping.span.as_secs().div_ceil(60) as usize, "minute"),
        flapping.active.as_secs()
    ));
}

/// Says why an incident is only being reported now that it's over.
pub(crate) fn add_late(incident: &mut IncidentState) {
    incident.text.add_note("It is over; no bot could report it while it lasted.".to_owned());
}

/// Names the parts of a fault that outlast its alert, so that the resolution isn't a false all-clear.
pub(crate) fn add_rest(headline: &mut String, rest: &[Arc<IncidentState>]) {
    if !rest.is_empty() {
        let parts = list(rest.iter().map(|part| part.headline(Tense::Present)));
        *headline += &format!(" (not over: {parts})");
    }
}
