//! Words a notification about one or more incidents.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use canary_core::{CheckKind, CheckTarget, NodeName, ServiceCheck, Wall};
use canary_insight::format::{
    capitalized, clock, count, inflect, lasted_in_words, list, list_up_to, rounded_latency,
};
use canary_insight::impact::Activity;
use canary_insight::limits::{CHECKS_LISTED, NAMES_LISTED};
use canary_insight::{
    Confidence, Course, Culprit, Delay, FailingService, IncidentState, IncidentText, Kind,
    PathSymptom, ServiceSymptom, Tense, on_network,
};

use super::{Length, Notification};
use crate::types::component::Component;

/// With longer lists, chat tools would cut off the rest of a notification.
const FULL_LIST_MAX: usize = 20;
/// Chat tools get 1,300 bytes of a summary, and a reminder must still say how much it leaves out.
const REMINDER_BYTES_MAX: usize = 1_200;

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
        let mut others = Vec::from_iter(others);
        let headline = match self.lost_hosts(tense) {
            Some(headline) => {
                others.retain(|other| !other.checks.is_empty());
                headline
            }
            None if is_in_doubt(first) => hedged_headline(first, tense),
            None => first.headline(tense),
        };
        match others[..] {
            [] => headline,
            [other] if is_brief(first) && is_brief(other) => {
                format!("{headline} and {}", other.clause(tense))
            }
            _ => format!("{headline}, plus {}", count(others.len(), "other problem")),
        }
    }

    /// The headline for several hosts that were lost together.
    fn lost_hosts(self, tense: Tense) -> Option<String> {
        let first = &self.members[0];
        let Culprit::Nodes(group) = self.culprit else { return None };
        let of_paths = self.members.iter().filter(|member| member.checks.is_empty());
        let mut kinds = of_paths.map(|member| member.kind);
        let names = list(&group.nodes);
        let on = first.network.as_deref().map(on_network).unwrap_or_default();
        let are = tense.verb("are", "were");
        if *self.culprit == first.culprit {
            None
        } else if kinds.clone().all(|kind| kind == Kind::BotDown) {
            Some(format!("The bots on {names} {are} down"))
        } else {
            let is_lost = kinds.all(|kind| kind.is_down() || kind == Kind::Partition);
            is_lost.then(|| format!("{names} {are} unreachable{on}"))
        }
    }

    /// The sentences about all incidents after the first, if there are any. Faults share an alert
    /// because they started together, which doesn't show a common cause.
    fn others(self) -> Option<String> {
        let others = self.members.get(1..).filter(|others| !others.is_empty())?;
        let mut text = "Also:".to_owned();
        for other in others.iter().take(NAMES_LISTED) {
            text += &match other.text.parts.lead.as_str() {
                "" => format!(" {}.", other.headline(Tense::Present)),
                lead => format!(" {lead}"),
            };
        }
        let more = others.len().saturating_sub(NAMES_LISTED);
        if more > 0 {
            text += &format!(" There {} {more} more.", inflect(more, "is", "are"));
        }
        Some(text)
    }

    /// The first incident's text, extended to mention the other members.
    pub(crate) fn text(self) -> IncidentText {
        let first = &self.members[0];
        let others = &self.members[1..];
        let mut text = first.text.clone();
        if is_in_doubt(first) {
            let pairs = &first.pairs;
            let nodes: BTreeSet<_> = pairs.sources.iter().chain(&pairs.targets).collect();
            let nodes = count(nodes.len(), "node");
            text.add_note(format!("This affects {nodes}, and the cause isn't confirmed yet."));
        }
        if let Some(note) = self.others() {
            text.add_note(note);
        }
        for other in others.iter().take(CHECKS_LISTED) {
            text.evidence.push(format!("other incident {}: {}", other.id, other.text.summary));
        }
        text
    }
}

/// The text below an incident's headline: its times, other facts, and what to do.
pub(crate) fn details(notification: &Notification, now: Wall) -> String {
    let Notification { incident, headline, length, .. } = notification;
    let IncidentText { summary, parts, .. } = &incident.text;
    let Some(closed) = incident.closed.filter(|closed| *closed > incident.since) else {
        return summary.clone();
    };
    let subject = if is_outage(incident) { "The outage" } else { "It" };
    let lasted = lasted_in_words(incident.since, closed);
    let since = clock(incident.since, now);
    let since = since.trim_end_matches(" UTC");
    let period = format!("{lasted} ({since} to {})", clock(closed, now));
    let mut sentences = vec![match length {
        Length::Measured => format!("{subject} lasted {period}."),
        Length::WithGap => {
            format!("{subject} lasted up to {period}, which includes time with no data.")
        }
        Length::Unfinished => format!("The fault had gone on for {period} when its alert ended."),
    }];
    if !incident.checks.iter().all(|check| names_check(headline, check)) {
        let checks = list(incident.checks.iter().map(ServiceCheck::title));
        sentences.push(format!(
            "Affected {}: {checks}.",
            inflect(incident.checks.len(), "check", "checks")
        ));
    }
    sentences.extend(parts.found.iter().map(|found| format!("Diagnosis at the time: {found}.")));
    sentences.extend_from_slice(&parts.notes);
    sentences.join(" ")
}

/// Whether an incident's headline is short and certain enough to share a sentence with another.
fn is_brief(incident: &IncidentState) -> bool {
    let parts = &incident.text.parts;
    let has_number = parts.loss.is_some() || parts.latency.is_some();
    !has_number && !parts.side_may_be_down && !is_in_doubt(incident)
}

/// A port that's open by mistake follows the course of an outage, but isn't one.
fn is_outage(incident: &IncidentState) -> bool {
    let is_open_port = incident.checks.iter().any(|check| check.kind() == CheckKind::Closed);
    // A sender that didn't see the incident, such as the host that was down, only knows its kind.
    (incident.course == Course::Outage || incident.kind.is_down()) && !is_open_port
}

fn has_word(headline: &str, name: &str) -> bool {
    headline.split(' ').any(|word| word.trim_matches([',', ':', '(', ')']) == name)
}

fn names_component(headline: &str, component: &Component) -> bool {
    match component {
        Component::Host { name, .. } => has_word(headline, name.as_str()),
        Component::Check { check, .. } => names_check(headline, check),
        Component::Paths(_) => true,
    }
}

fn names_check(headline: &str, check: &ServiceCheck) -> bool {
    has_word(headline, check.title()) || has_word(headline, check.service())
}

/// Says that an alert resolves because these hosts no longer belong to the mesh.
pub(crate) fn add_removed(incident: &mut IncidentState, hosts: &BTreeSet<&NodeName>) {
    let were = inflect(hosts.len(), "was", "were");
    incident
        .text
        .add_note(format!("{} {were} removed from the mesh while still down.", list(hosts)));
}

/// Says that an alert resolves because nobody runs these checks any more.
pub(crate) fn add_removed_checks(incident: &mut IncidentState, checks: &BTreeSet<&ServiceCheck>) {
    let (noun, were) =
        (inflect(checks.len(), "check", "checks"), inflect(checks.len(), "was", "were"));
    let titles = list(checks.iter().map(|check| check.title()));
    incident
        .text
        .add_note(format!("The {noun} {titles} {were} removed before a recovery was confirmed."));
}

/// Says the same without their names.
pub(crate) fn add_no_check_left(incident: &mut IncidentState) {
    let why = "No bot runs this alert's checks any more. The problem may still be there.";
    incident.text.add_note(why.to_owned());
}

/// Says that an alert resolves because no bot notifies its receiver any more.
pub(crate) fn add_removed_receiver(incident: &mut IncidentState) {
    let why = "This receiver was removed, so it won't hear any more about this. The problem may \
     not be fixed.";
    incident.text.add_note(why.to_owned());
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

/// A headline that leads with the measured symptom, and gives the diagnosis as its likely cause.
fn hedged_headline(incident: &IncidentState, tense: Tense) -> String {
    let symptom = match incident.kind.symptom() {
        PathSymptom::Slow(_) => "slow",
        _ if incident.course == Course::Outage => "failing",
        _ if incident.text.parts.loss.is_some() => "stalling",
        _ => "stalling or failing",
    };
    let are = tense.verb("are", "were");
    let probably = if incident.confidence == Confidence::Low { "possibly" } else { "probably" };
    format!("Connections {are} {symptom}, {probably} {}", incident.as_reason(tense))
}

/// The headline for hosts and checks that work again. `None` if there are none, or if "back up"
/// would be the wrong thing to say about one of them.
pub(crate) fn recovery_headline(components: &[&Component]) -> Option<String> {
    let mut hosts = BTreeSet::new();
    let mut checks = BTreeSet::new();
    for component in components {
        match component {
            Component::Host { name, network: None } => hosts.insert(name.as_str()),
            Component::Check { check, .. } if is_of_service(check) => checks.insert(check.clone()),
            _ => return None,
        };
    }
    let are = inflect(hosts.len() + checks.len(), "is", "are");
    match (hosts.is_empty(), checks.is_empty()) {
        (true, true) => None,
        (false, true) => Some(format!("{} {are} reachable again", list(hosts))),
        (true, false) => {
            let name = FailingService::new(&Vec::from_iter(checks), ServiceSymptom::Down).name;
            let name = if name.starts_with("the ") { capitalized(name) } else { name };
            Some(format!("{name} {are} back up"))
        }
        (false, false) => {
            let names = hosts.into_iter().chain(checks.iter().map(ServiceCheck::title));
            Some(format!("{} {are} back", list(names)))
        }
    }
}

/// Whether a check is about something that can be up or down.
fn is_of_service(check: &ServiceCheck) -> bool {
    !matches!(check.kind().target(), CheckTarget::Firewall | CheckTarget::Name)
}

/// Describes dead hosts that no incident explains.
pub(crate) fn describe_lost_hosts(incident: &mut IncidentState, now: Wall) {
    let hosts = incident.culprit.nodes();
    let have = inflect(hosts.len(), "has", "have");
    let on = incident.network.as_deref().map(on_network).unwrap_or_default();
    let since = clock(incident.since, now);
    incident.text.summary = format!("{} {have} been unreachable{on} since {since}.", list(hosts));
    incident.text.parts.lead.clone_from(&incident.text.summary);
}

/// Says that a check has started failing with a fault that the receiver doesn't hear about.
pub(crate) fn add_filtered_cause(incident: &mut IncidentState, cause: &IncidentState) {
    let clause = cause.clause(Tense::Present);
    incident.text.add_note(format!("It started when another fault did: {clause}."));
}

/// Describes failing checks that have no incident of their own. `how` has the nodes and their error.
pub(crate) fn describe_failing_checks(incident: &mut IncidentState, how: &str, now: Wall) {
    let have = inflect(incident.checks.len(), "has", "have");
    let since = clock(incident.since, now);
    incident.text.summary = format!("{} {have} been failing since {since}{how}.", incident.culprit);
    incident.text.parts.lead.clone_from(&incident.text.summary);
    let service = FailingService::new(&incident.checks, ServiceSymptom::Failing);
    incident.text.parts.service = Some(service);
}

/// Names a `part` of an incident's checks with the symptom of the `whole`.
pub(crate) fn keep_symptom(part: &mut IncidentState, whole: &IncidentState) {
    let symptom =
        whole.text.parts.service.as_ref().map_or(ServiceSymptom::Failing, |of| of.symptom);
    part.text.parts.service = Some(FailingService::new(&part.checks, symptom));
}

/// The latency and the baseline that people were told.
pub(crate) fn reported_delay(incident: &IncidentState) -> Option<Delay> {
    incident.text.parts.delay
}

pub(crate) fn add_no_cause(incident: &mut IncidentState) {
    incident.text.add_note("The cause hasn't been identified.".to_owned());
}

/// The headline from a bot that has lost most nodes. The bot can't tell whether its own `side` is
/// cut off or the others are dead.
pub(crate) fn partition_headline(side: &[NodeName], lost: &[NodeName], tense: Tense) -> String {
    let lost_contact = tense.verb(
        inflect(side.len(), "has lost", "have lost"),
        inflect(side.len(), "was out of", "were out of"),
    );
    let others = match lost {
        [_] | [_, _] => list(lost),
        _ => format!("all {} other nodes", lost.len()),
    };
    format!("{} {lost_contact} contact with {others}", list(side))
}

/// Lists every host and check that an operator will have to look at, as far as they fit.
fn full_list(names: &BTreeSet<String>) -> String {
    list_up_to(FULL_LIST_MAX, names)
}

/// Lists the `faults` that a reminder is about, and returns its headline.
pub(crate) fn describe_reminder(
    incident: &mut IncidentState,
    faults: &[Arc<IncidentState>],
    now: Wall,
) -> String {
    let mut sentences: Vec<String> = Vec::new();
    for fault in faults {
        let (since, lasted) = (clock(fault.since, now), lasted_in_words(fault.since, now));
        let mut subject = fault.headline(Tense::Present);
        let checks = fault.checks.iter().map(|check| check.title().to_owned());
        let mut names: BTreeSet<_> = checks.collect();
        if names.is_empty() && fault.course == Course::Outage {
            names.extend(fault.culprit.nodes().iter().map(ToString::to_string));
        }
        if names.len() > 1 && !names.iter().all(|name| subject.contains(name)) {
            subject = format!("{subject}: {}", full_list(&names));
        }
        let severity = fault.severity.as_str();
        let sentence = format!("{subject} ({severity}, for {lasted}, since {since}).");
        let bytes: usize = sentences.iter().chain([&sentence]).map(|one| one.len() + 1).sum();
        if !sentences.is_empty() && bytes > REMINDER_BYTES_MAX {
            break;
        }
        sentences.push(sentence);
    }
    if faults.len() > sentences.len() {
        let more = faults.len() - sentences.len();
        sentences.push(format!("Run `canary-bot alert list` to see {more} more."));
    }
    incident.text = IncidentText { summary: sentences.join(" "), ..IncidentText::default() };
    match faults {
        [only] => only.headline(Tense::Present),
        _ => format!("{} problems are still open", faults.len()),
    }
}

/// Says why a page is late, and lists the hosts and checks that are `down`.
pub(crate) fn add_batch(incident: &mut IncidentState, down: &BTreeSet<String>) {
    let why = "These failures were batched because three recent critical alerts were still open";
    incident.text.add_note(match down.len() {
        0 | 1 => format!("{why}."),
        _ => format!("{why}: {}.", full_list(down)),
    });
}

/// Lists the failures that were over before a page about them could go out.
pub(crate) fn add_missed(incident: &mut IncidentState, names: &BTreeSet<String>) {
    if !names.is_empty() {
        incident.text.add_note(format!("Also failed, but since recovered: {}.", full_list(names)));
    }
}

/// Lists the hosts and checks of a fault that is over, unless its `headline` names them all.
pub(crate) fn add_recovered(incident: &mut IncidentState, headline: &str, all: &[&Component]) {
    if !all.iter().all(|component| names_component(headline, component)) {
        let down = all.iter().filter(|component| !matches!(component, Component::Paths(_)));
        let names = down.map(|component| in_words(component)).collect();
        incident.text.add_note(format!("Working again: {}.", full_list(&names)));
    }
}

/// Such as `a1`, `shop` or `the DNS server 10.0.0.2`.
pub(crate) fn in_words(component: &Component) -> String {
    match component {
        Component::Check { check, .. } => check_in_words(check),
        other => other.to_string(),
    }
}

pub(crate) fn check_in_words(check: &ServiceCheck) -> String {
    FailingService::new(std::slice::from_ref(check), ServiceSymptom::Down).name
}

/// Gives each host and check of an alert its own length.
pub(crate) fn add_lengths(incident: &mut IncidentState, outages: &BTreeMap<String, Range<Wall>>) {
    let mut each = Vec::new();
    for (name, outage) in outages.iter().take(FULL_LIST_MAX) {
        each.push(format!("{name} for {}", lasted_in_words(outage.start, outage.end)));
    }
    let more = if outages.len() > FULL_LIST_MAX { ", among others" } else { "" };
    incident.text.add_note(format!("Not all were down that long: {}{more}.", each.join(", ")));
}

/// Says that the alert stayed open for something else after the end that its resolution gives.
pub(crate) fn add_milder(incident: &mut IncidentState, milder: Range<Wall>, now: Wall) {
    let [from, to] = [milder.start, milder.end].map(|at| clock(at, now));
    let from = from.trim_end_matches(" UTC");
    incident.text.add_note(format!("The alert also covered a milder problem from {from} to {to}."));
}

/// Says that latency hasn't come down, and returns the headline.
pub(crate) fn describe_new_baseline(incident: &mut IncidentState, delay: Delay) -> String {
    let [took, baseline] = [delay.took, delay.baseline].map(rounded_latency);
    incident.text.add_note(format!(
        "Nothing was repaired: latency is still about {took} instead of {baseline}. It has been \
         high for so long that it's now the baseline, so it won't alert again."
    ));
    format!("Latency is still high, and is now the baseline ({})", incident.culprit)
}

/// Keeps a resolution from reading as an all-clear. The note mustn't name what's still down.
pub(crate) fn add_still_down(incident: &mut IncidentState) {
    incident.text.add_note(
        "Part of this outage is still ongoing. Run `canary-bot alert list` to see it.".to_owned(),
    );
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
        "Newly failing since {}: {}.",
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
    let headline = "An earlier outage has ended".to_owned();
    incident.checks.clear();
    incident.text = IncidentText { summary: format!("{headline}."), ..IncidentText::default() };
    headline
}

/// Says why an alert resolves even though no bot has seen a repair.
pub(crate) fn add_unknown_end(incident: &mut IncidentState) {
    let why = "No bot reports this any more: either it recovered, or its check or reachability rule was removed.";
    incident.text.add_note(why.to_owned());
}

/// Says that an incident is one of several short outages.
pub(crate) fn add_flapping(incident: &mut IncidentState, flapping: Activity) {
    let lead = match incident.is_open() {
        true => "It's flapping",
        false => "It was flapping rather than down the whole time",
    };
    incident.text.add_note(format!(
        "{lead}: {} outages in {}, with {} of measured downtime.",
        flapping.episodes,
        count(flapping.span.as_secs().div_ceil(60) as usize, "minute"),
        count(flapping.active.as_secs() as usize, "second")
    ));
}

/// Says why an incident is only being reported now that it's over.
pub(crate) fn add_late(incident: &mut IncidentState) {
    incident.text.add_note(
        "It has already recovered, but no bot could send a notification at the time.".to_owned(),
    );
}

/// Names the parts of a fault that outlast its alert, so that the resolution isn't a false all-clear.
pub(crate) fn add_rest(headline: &mut String, rest: &[Arc<IncidentState>]) {
    if !rest.is_empty() {
        let parts = list(rest.iter().map(|part| part.clause(Tense::Present)));
        *headline += &format!(", but {parts}");
    }
}
