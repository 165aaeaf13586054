//! Scores what people get: the messages that the bots would send about generated faults.
//!
//! People act on the first message about a fault. It is right if it names the culprit, no wrong
//! direction and the right severity, and if its alert is not taken back for another one. Each side of
//! a cut sends its own messages, so each side is scored.

mod sides;

use std::time::Duration;

use canary_alerts::MessageKind;
use canary_insight::{Culprit, Cut, IncidentState, Kind, PathSymptom, Severity, Way};

use self::sides::{SentMessage, SideMessages};
use super::case::{Case, Location, Planted};
use super::impact::{Need, RightReaction};
use super::play::Played;
use super::truth::{Expected, Truth, host};
use crate::trial::Form::{Count, Mean, Seconds, Share};
use crate::trial::{Outcome, Score, Tally};
use crate::world::Effect;

/// A message that comes later than this after the repair is not about that fault.
const LATE_MAX: Duration = Duration::from_secs(60);

/// Why a message is wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Miss {
    /// It names another culprit than that of its fault.
    Culprit,
    /// It names a direction that the fault does not have.
    Direction,
    /// It is critical for a mild fault, or a warning for a severe one.
    Severity,
    /// Another incident replaced its own, and its alert ended before the fault.
    Replaced,
    /// Its fault has no impact.
    LowImpact,
    /// No fault was planted there at that time.
    NoFault,
}

/// A fault counts once for each side that can see it.
pub(super) fn scores() -> Vec<Score> {
    vec![
        Score::new("first-right", Share, "serious faults with a correct first notification")
            .at_least(90.0),
        Score::new("first-strict", Share, "the same, counting replaced incidents as wrong"),
        Score::new("no-message", Share, "serious faults with no notification").at_most(0.0),
        Score::new("harm-faint", Share, "serious faults too faint to score"),
        Score::new("first-after", Seconds, "time to a correct first notification"),
        Score::new("end-after", Seconds, "time from repair to resolution"),
        Score::new("messages", Mean, "notifications per serious fault").at_most(1.1),
        Score::new("critical-wrong", Share, "critical alerts that are wrong").at_most(2.0),
        Score::new("critical-strict", Share, "the same, counting replaced incidents as wrong"),
        Score::new("harmless", Share, "harmless faults with a notification"),
        Score::new("other-message", Count, "other notifications during faults"),
        Score::new("false-message", Count, "notifications in healthy meshes").at_most(0.0),
    ]
}

/// A message, and what is wrong with it.
#[derive(Clone, Copy)]
struct ScoredMessage<'a> {
    message: &'a SentMessage,
    /// The number of the fault that it is about.
    fault: Option<usize>,
    miss: Option<Miss>,
}

impl ScoredMessage<'_> {
    fn is_strictly_right(&self) -> bool {
        self.miss.is_none() && !self.message.was_replaced
    }
}

pub(super) fn score(case: &Case, played: &Played, outcome: &mut Outcome) {
    for side in played.sides(case) {
        score_side(case, &side, outcome);
    }
    let mut last_end = None;
    for message in &played.messages {
        let at = message.arrived.saturating_sub(played.warm_up);
        outcome.script.push(format!("{:4} s {}", at.as_secs(), message.describe()));
        last_end = (message.alert.kind == MessageKind::Ended).then_some(at).or(last_end);
    }
    if let Some(last_end) = last_end
        && let Some(repaired) = case.faults.iter().map(|fault| fault.ends).max()
    {
        outcome.tally.add_time("end-after", last_end.saturating_sub(repaired));
    }
}

fn score_side(case: &Case, side: &SideMessages, outcome: &mut Outcome) {
    let Outcome { tally, misses, .. } = outcome;
    let truth = Truth::seen_by(case, &side.hosts);
    let mut scored = Vec::new();
    for message in &side.sent {
        let (whole, for_faults) = score_with_members(message, case, &truth);
        scored.extend(for_faults);
        let IncidentState { severity, text, .. } = &*message.incident;
        if *severity == Severity::Critical {
            tally.add("critical-wrong", whole.miss.is_some());
            tally.add("critical-strict", !whole.is_strictly_right());
        }
        let Some(miss) = whole.miss else { continue };
        if miss == Miss::NoFault {
            tally.count(if case.faults.is_empty() { "false-message" } else { "other-message" }, 1);
        }
        let second = message.at.as_secs();
        misses.push(format!("messages: {miss:?} at {second} s: {severity:?}: {}", text.summary));
    }
    for (number, fault) in case.faults.iter().enumerate() {
        let own: Vec<_> = scored.iter().filter(|one| one.fault == Some(number)).collect();
        match (RightReaction::new(case, fault).need, truth.expected[number]) {
            (_, Expected::Hidden) | (Need::Optional, _) => {}
            (Need::Nothing, _) => {
                tally.add("harmless", own.iter().any(|one| one.miss == Some(Miss::LowImpact)));
            }
            (Need::Message, Expected::Faint) => tally.add("harm-faint", true),
            (Need::Message, Expected::Named) => {
                score_high_impact(fault, &own, tally);
                if own.len() != 1 {
                    misses.push(format!("messages: {} about {fault}", own.len()));
                }
            }
        }
    }
}

fn score_high_impact(fault: &Planted, messages: &[&ScoredMessage<'_>], tally: &mut Tally) {
    let right = messages.first().filter(|first| first.miss.is_none());
    tally.add("harm-faint", false);
    tally.add("messages", messages.len() as u64);
    tally.add("no-message", messages.is_empty());
    tally.add("first-right", right.is_some());
    tally.add("first-strict", right.is_some_and(|first| first.is_strictly_right()));
    if let Some(first) = right {
        tally.add_time("first-after", first.message.at.saturating_sub(fault.begins));
    }
}

/// Scores a message as a whole, and once for each fault that it counts for. It is right if its own
/// culprit is, or if those of all its members are.
fn score_with_members<'a>(
    message: &'a SentMessage,
    case: &Case,
    truth: &Truth<'_>,
) -> (ScoredMessage<'a>, Vec<ScoredMessage<'a>>) {
    let own = score_incident(message, &message.incident, case, truth);
    if message.members.len() < 2 {
        return (own, vec![own]);
    }
    let members: Vec<_> =
        message.members.iter().map(|member| score_incident(message, member, case, truth)).collect();
    let whole = if members.iter().all(|member| member.miss.is_none()) { members[0] } else { own };
    let mut for_faults = vec![whole];
    for member in members {
        let names_fault = !matches!(member.miss, Some(Miss::NoFault | Miss::Culprit));
        if names_fault && for_faults.iter().all(|counted| counted.fault != member.fault) {
            for_faults.push(member);
        }
    }
    (whole, for_faults)
}

/// Scores one incident of a message.
fn score_incident<'a>(
    message: &'a SentMessage,
    incident: &IncidentState,
    case: &Case,
    truth: &Truth<'_>,
) -> ScoredMessage<'a> {
    let fault = truth.subject_of(incident).filter(|number| {
        let Planted { begins, ends, .. } = case.faults[*number];
        truth.is_about(incident, *number) && (begins..ends + LATE_MAX).contains(&message.at)
    });
    let Some(number) = fault else {
        return ScoredMessage { message, fault, miss: Some(Miss::NoFault) };
    };
    let impact = RightReaction::new(case, &case.faults[number]);
    let miss = if !truth.named_by(incident).contains(&number) {
        Some(Miss::Culprit)
    } else if impact.need == Need::Nothing {
        Some(Miss::LowImpact)
    } else if !fits_direction(incident, &case.faults[number]) {
        Some(Miss::Direction)
    } else if impact.severity.is_some_and(|severity| severity != incident.severity) {
        Some(Miss::Severity)
    } else if message.was_replaced && message.ended.is_some_and(|at| at < case.faults[number].ends)
    {
        Some(Miss::Replaced)
    } else {
        None
    };
    ScoredMessage { message, fault, miss }
}

/// An incident need not know the direction of lost or late packets, but must not name a wrong one.
fn fits_direction(incident: &IncidentState, fault: &Planted) -> bool {
    let is_blocked = matches!(fault.effect, Some(Effect::Block(_)));
    let (host, way) = match fault.location {
        Location::FromHost(host) => (host, Way::From),
        Location::ToHost(host) => (host, Way::To),
        _ => return direction(incident).is_none(),
    };
    match direction(incident) {
        Some(named) if is_first(incident, host) => named == way,
        Some(named) => named != way,
        None => !is_blocked,
    }
}

/// The direction that an incident names, seen from the first node or group of its culprit.
fn direction(incident: &IncidentState) -> Option<Way> {
    let PathSymptom::Failing(cut) = incident.kind.symptom() else { return incident.way };
    match (cut, &incident.culprit) {
        _ if incident.kind == Kind::NoNewConnections => None,
        (Cut::Inbound, _) if incident.pairs.both_ways => None,
        (Cut::Inbound, _) => Some(Way::To),
        (Cut::Outbound | Cut::OneWay, _) => Some(Way::From),
        (Cut::Path, Culprit::Path { both_ways: false, .. }) => Some(Way::From),
        _ => incident.way,
    }
}

/// Whether a host is the first node of a culprit, or in its first group.
fn is_first(incident: &IncidentState, wanted: usize) -> bool {
    let first = match &incident.culprit {
        Culprit::Node(node) | Culprit::Path { source: node, .. } => std::slice::from_ref(node),
        Culprit::Nodes(group) | Culprit::Groups { from: group, .. } => &group.nodes,
        Culprit::Target(_) => &[],
    };
    first.iter().any(|name| host(name) == Some(wanted))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::Arc;

    use super::*;
    use crate::generate::case::Pattern;
    use crate::generate::truth::name;
    use crate::trial::Detail;

    type Change = fn(&mut SentMessage);

    /// Six hosts in one data centre. A firewall drops all connections to host 4.
    fn blocked_host() -> Case {
        let fault = Planted {
            location: Location::ToHost(4),
            effect: Some(Effect::Block(canary_core::Failure::Timeout)),
            pattern: Pattern::Steady,
            begins: Duration::from_secs(5),
            ends: Duration::from_secs(100),
        };
        Case { faults: vec![fault], ..Case::draw(1).resized(6) }
    }

    fn play(case: &Case) -> Vec<SideMessages> {
        Played::play(case, Detail::Misses).sides(case)
    }

    fn outcome(case: &Case, sides: &[SideMessages]) -> Outcome {
        let mut outcome = Outcome::default();
        sides.iter().for_each(|side| score_side(case, side, &mut outcome));
        outcome
    }

    fn is_good(tally: &Tally) -> bool {
        scores().iter().all(|score| score.is_reached(tally))
    }

    fn blame(message: &mut SentMessage, host: usize) {
        Arc::make_mut(&mut message.incident).culprit = Culprit::Node(name(host).parse().unwrap());
    }

    #[test]
    fn a_first_message_is_right_only_with_its_culprit_direction_and_severity() {
        let case = blocked_host();
        let played = play(&case);
        let honest = outcome(&case, &played).tally;
        assert!(is_good(&honest) && honest.numbers("first-right") == [1], "{honest}");

        let changes: [(Miss, Change); 5] = [
            (Miss::Culprit, |message| blame(message, 2)),
            (Miss::Direction, |one| Arc::make_mut(&mut one.incident).kind = Kind::OutboundBroken),
            (Miss::Severity, |one| Arc::make_mut(&mut one.incident).severity = Severity::Warning),
            (Miss::Replaced, |message| {
                message.was_replaced = true;
                message.ended = Some(message.at);
            }),
            (Miss::NoFault, |message| message.at = Duration::ZERO),
        ];
        for (miss, change) in changes {
            let mut changed = played.clone();
            change(&mut changed[0].sent[0]);
            let Outcome { tally, misses, .. } = outcome(&case, &changed);
            assert!(misses[0].starts_with(&format!("messages: {miss:?} ")), "{misses:?}");
            assert_eq!(tally.numbers("first-right"), [0]);
            assert_eq!(tally.sum("no-message") == 1, miss == Miss::NoFault);
        }
    }

    #[test]
    fn a_replaced_incident_whose_alert_goes_on_is_wrong_only_in_the_strict_score() {
        let case = blocked_host();
        let mut played = play(&case);
        played[0].sent[0].was_replaced = true;
        let tally = outcome(&case, &played).tally;
        assert_eq!(tally.numbers("critical-wrong"), [0]);
        assert_eq!(tally.numbers("critical-strict"), [1]);
    }

    #[test]
    fn a_message_counts_for_each_fault_that_a_member_names_and_is_wrong_with_a_wrong_member() {
        let mut case = blocked_host();
        let mut played = play(&case);
        case.faults.push(Planted { location: Location::ToHost(2), ..case.faults[0] });
        for (second_member, wrong) in [(2, 0), (3, 1)] {
            let message = &mut played[0].sent[0];
            blame(message, second_member);
            message.members.truncate(1);
            message.members.push(Arc::clone(&message.incident));
            let tally = outcome(&case, &played).tally;
            assert_eq!(tally.numbers("critical-wrong"), [wrong]);
            assert_eq!(tally.sum("first-right") == 2, wrong == 0, "{tally}");
        }
    }

    #[test]
    fn a_diagnosis_that_names_every_candidate_scores_badly() {
        let case = blocked_host();
        let mut played = play(&case);
        let sent = &mut played[0].sent;
        // It is even lucky, and names the right host first. Later it takes back all others.
        for host in [0, 1, 2, 3, 5] {
            let mut guess = SentMessage { was_replaced: true, ..sent[0].clone() };
            blame(&mut guess, host);
            sent.push(guess);
        }
        let tally = outcome(&case, &played).tally;
        assert_eq!(tally.numbers("critical-wrong"), [0, 1, 1, 1, 1, 1]);
        assert!(tally.sum("messages") > 5 && !is_good(&tally), "{tally}");
    }

    #[test]
    fn both_sides_of_a_cut_are_scored() {
        let mut case = blocked_host();
        case.faults[0].location = Location::Uplink(0);
        let played = play(&case);
        assert_eq!(played.len(), 2);
        assert_eq!(outcome(&case, &played).tally.numbers("first-right"), [1, 1]);
    }
}
