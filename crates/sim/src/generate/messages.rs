//! Scores what people get: the messages that the bots would send about generated faults.
//!
//! People act on the first message about a fault. It is right if it names the culprit, no wrong
//! direction and the right severity, and if its alert is not taken back for another one. Each side of
//! a cut sends its own messages, so each side is scored.

mod play;

use std::fmt;
use std::io::{self, Write};
use std::time::Duration;

use canary_insight::{Culprit, IncidentState, Kind, Severity, Subkind, Way};

use self::play::{CaseMessages, SentMessage, SideMessages};
use super::Share;
use super::case::{Case, Location, Planted};
use super::harm::{Harm, Need};
use super::truth::{Blame, Expected, Truth, host};
use crate::parallel::for_each_played;
use crate::world::Effect;

/// A message that comes later than this after the repair is not about that fault.
const LATE_MAX: Duration = Duration::from_secs(60);

/// Why a message is wrong, or missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Miss {
    /// A fault that does harm got no message.
    NoMessage,
    /// It names another culprit than that of its fault.
    Culprit,
    /// It names a direction that the fault does not have.
    Direction,
    /// It is critical for a mild fault, or a warning for a severe one.
    Severity,
    /// Another incident replaced its own, and its alert ended before the fault.
    Replaced,
    /// Its fault does no harm.
    Harmless,
    /// No fault was planted there at that time.
    NoFault,
}

/// The scores of many cases. A fault counts once for each side that can see it.
#[derive(Clone, Debug, Default)]
pub struct MessageScores {
    /// Of the faults that do harm, those that are too faint for the number of probes.
    pub faint: Share,
    /// Of the other faults that do harm, those whose first message is right.
    pub first_right: Share,
    /// The same if a message is wrong whenever its incident is replaced, even if its alert goes on.
    pub first_right_strictly: Share,
    /// Why the others are missed.
    pub first_misses: Vec<Miss>,
    /// How late each right first message was.
    pub delays: Vec<Duration>,
    /// All messages about these faults.
    pub messages: usize,
    /// Of all critical messages, those that are wrong.
    pub critical_wrong: Share,
    /// The same if a message is wrong whenever its incident is replaced.
    pub critical_wrong_strictly: Share,
    /// Why these messages are wrong.
    pub critical_misses: Vec<Miss>,
    /// Of the faults that do no harm, those with a message.
    pub harmless_told: Share,
    /// Messages that belong to no fault, in cases with faults.
    pub without_fault: usize,
    /// Messages in cases without a fault.
    pub in_health: usize,
    /// How long these cases lasted.
    pub healthy_for: Duration,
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

impl MessageScores {
    /// Adds the scores of a case. Returns a line for each miss.
    fn add(&mut self, case: &Case, played: &CaseMessages) -> Vec<String> {
        if case.faults.is_empty() {
            self.healthy_for += played.watched;
        }
        played.sides.iter().flat_map(|side| self.add_side(case, side)).collect()
    }

    fn add_side(&mut self, case: &Case, side: &SideMessages) -> Vec<String> {
        let truth = Truth::seen_by(case, side.hosts.clone());
        let mut scored = Vec::new();
        let mut lines = Vec::new();
        for message in &side.sent {
            let (whole, for_faults) = score_with_members(message, case, &truth);
            scored.extend(for_faults);
            let incident = &message.incident;
            let miss = whole.miss;
            if incident.severity == Severity::Critical {
                self.critical_wrong.add(miss.is_some());
                self.critical_wrong_strictly.add(!whole.is_strictly_right());
                self.critical_misses.extend(miss);
            }
            match miss {
                Some(Miss::NoFault) if case.faults.is_empty() => self.in_health += 1,
                Some(Miss::NoFault) => self.without_fault += 1,
                _ => {}
            }
            if let Some(miss) = miss {
                let severity = incident.severity.as_str();
                let seconds = message.at.as_secs();
                lines
                    .push(format!("{seconds:4} s {miss:?}: {severity}: {}", incident.text.summary));
            }
        }
        for (number, fault) in case.faults.iter().enumerate() {
            let own: Vec<_> = scored.iter().filter(|one| one.fault == Some(number)).collect();
            match (Harm::new(case, fault).need, truth.expected[number]) {
                (_, Expected::Hidden) | (Need::Optional, _) => {}
                (Need::Nothing, _) => {
                    self.harmless_told.add(own.iter().any(|one| one.miss == Some(Miss::Harmless)));
                }
                (Need::Message, Expected::Faint) => self.faint.add(true),
                (Need::Message, Expected::Named) => {
                    self.add_harmful(fault, &own);
                    if own.len() != 1 {
                        lines.push(format!("{} messages about {fault}", own.len()));
                    }
                }
            }
        }
        lines
    }

    fn add_harmful(&mut self, fault: &Planted, messages: &[&ScoredMessage<'_>]) {
        self.faint.add(false);
        self.messages += messages.len();
        let miss = messages.first().map_or(Some(Miss::NoMessage), |first| first.miss);
        self.first_right.add(miss.is_none());
        self.first_right_strictly.add(messages.first().is_some_and(|one| one.is_strictly_right()));
        match miss {
            Some(miss) => self.first_misses.push(miss),
            None => self.delays.push(messages[0].message.at.saturating_sub(fault.begins)),
        }
    }

    /// The average number of messages about a fault that does harm.
    pub fn messages_per_fault(&self) -> f64 {
        self.messages as f64 / self.first_right.of.max(1) as f64
    }

    /// Whether all scores reach their goals.
    pub fn are_good(&self) -> bool {
        (self.first_right.of == 0 || self.first_right.percent() >= 90.0)
            && self.critical_wrong.percent() <= 2.0
            && self.messages_per_fault() <= 1.1
            && self.in_health == 0
    }
}

/// Scores a message as a whole, and once for each fault that it counts for. It is right if its own
/// culprit is, or if those of all its members are.
fn score_with_members<'a>(
    message: &'a SentMessage,
    case: &Case,
    truth: &Truth<'_>,
) -> (ScoredMessage<'a>, Vec<ScoredMessage<'a>>) {
    let own = score(message, &message.incident, case, truth);
    if message.members.len() < 2 {
        return (own, vec![own]);
    }
    let members: Vec<_> =
        message.members.iter().map(|member| score(message, member, case, truth)).collect();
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
fn score<'a>(
    message: &'a SentMessage,
    incident: &IncidentState,
    case: &Case,
    truth: &Truth<'_>,
) -> ScoredMessage<'a> {
    let blame = Blame::from(incident);
    let fault = truth.subject_of(blame).filter(|number| {
        let Planted { begins, ends, .. } = case.faults[*number];
        truth.is_about(blame, *number) && (begins..ends + LATE_MAX).contains(&message.at)
    });
    let Some(number) = fault else {
        return ScoredMessage { message, fault, miss: Some(Miss::NoFault) };
    };
    let harm = Harm::new(case, &case.faults[number]);
    let miss = if !truth.named_by(blame).contains(&number) {
        Some(Miss::Culprit)
    } else if harm.need == Need::Nothing {
        Some(Miss::Harmless)
    } else if !fits_direction(incident, &case.faults[number]) {
        Some(Miss::Direction)
    } else if harm.severity.is_some_and(|severity| severity != incident.severity) {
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
    match (incident.kind, &incident.culprit) {
        _ if incident.subkind == Some(Subkind::NoNewConnections) => None,
        (Kind::InboundBroken, _) if incident.pairs.both_ways => None,
        (Kind::InboundBroken, _) => Some(Way::To),
        (Kind::OutboundBroken | Kind::OneWay, _) => Some(Way::From),
        (Kind::PathFailing, Culprit::Path { both_ways: false, .. }) => Some(Way::From),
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

/// One line for each kind, with its count.
fn write_misses(f: &mut fmt::Formatter<'_>, misses: &[Miss]) -> fmt::Result {
    let mut misses = misses.to_vec();
    misses.sort_unstable();
    for same in misses.chunk_by(PartialEq::eq) {
        writeln!(f, "  missed: {:<34} {}", format!("{:?}", same[0]), same.len())?;
    }
    Ok(())
}

impl fmt::Display for MessageScores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "harmful faults that are too faint            {}", self.faint)?;
        writeln!(f, "first message right (90 %)                   {}", self.first_right)?;
        write_misses(f, &self.first_misses)?;
        writeln!(f, "  if each replaced incident is wrong         {}", self.first_right_strictly)?;
        let mut delays = self.delays.clone();
        delays.sort_unstable();
        let [half, most] = [5, 9]
            .map(|tenths| delays.get(delays.len() * tenths / 10).map_or(0, Duration::as_secs));
        writeln!(
            f,
            "right first message after                    {half} s, nine of ten after {most} s"
        )?;
        writeln!(
            f,
            "messages for each fault (at most 1.1)        {:.2}",
            self.messages_per_fault()
        )?;
        writeln!(f, "critical messages that are wrong (2 %)       {}", self.critical_wrong)?;
        write_misses(f, &self.critical_misses)?;
        writeln!(
            f,
            "  if each replaced incident is wrong         {}",
            self.critical_wrong_strictly
        )?;
        writeln!(f, "harmless faults with a message               {}", self.harmless_told)?;
        writeln!(f, "other messages beside faults                 {}", self.without_fault)?;
        let hours = self.healthy_for.as_secs_f64() / 3600.0;
        writeln!(
            f,
            "messages without a fault (none)              {} in {hours:.1} hours",
            self.in_health
        )
    }
}

/// Plays these cases on all cores. Prints the misses of each with the command that replays it, and
/// then the scores.
///
/// # Errors
///
/// If `out` cannot be written.
///
/// # Panics
///
/// If a simulation panics.
pub fn run(
    cases: impl Iterator<Item = Case> + Send,
    out: &mut impl Write,
) -> io::Result<MessageScores> {
    let mut scores = MessageScores::default();
    for_each_played(cases, play::play, |case, played| {
        let misses = scores.add(case, &played);
        if misses.is_empty() {
            return Ok(());
        }
        let healthy = if case.faults.is_empty() { " --healthy" } else { "" };
        writeln!(out, "{case}")?;
        writeln!(
            out,
            "  replay: canary-sim --generate 1 --seed {} --messages{healthy}",
            case.seed
        )?;
        misses.iter().try_for_each(|line| writeln!(out, "  {line}"))
    })?;
    write!(out, "{scores}")?;
    Ok(scores)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::Arc;

    use super::*;
    use crate::generate::case::Pattern;
    use crate::generate::truth::name;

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

    fn scores(case: &Case, played: &CaseMessages) -> MessageScores {
        let mut scores = MessageScores::default();
        scores.add(case, played);
        scores
    }

    fn blame(message: &mut SentMessage, host: usize) {
        Arc::make_mut(&mut message.incident).culprit = Culprit::Node(name(host).parse().unwrap());
    }

    #[test]
    fn a_first_message_is_right_only_with_its_culprit_direction_and_severity() {
        let case = blocked_host();
        let played = play::play(&case);
        let honest = scores(&case, &played);
        assert!(honest.are_good() && honest.first_right.part == 1, "{honest}");

        let changes: [(Miss, Change); 5] = [
            (Miss::Culprit, |message| blame(message, 2)),
            (Miss::Direction, |one| Arc::make_mut(&mut one.incident).kind = Kind::OutboundBroken),
            (Miss::Severity, |one| Arc::make_mut(&mut one.incident).severity = Severity::Warning),
            (Miss::Replaced, |message| {
                message.was_replaced = true;
                message.ended = Some(message.at);
            }),
            (Miss::NoMessage, |message| message.at = Duration::ZERO),
        ];
        for (miss, change) in changes {
            let mut changed = played.clone();
            change(&mut changed.sides[0].sent[0]);
            assert_eq!(scores(&case, &changed).first_misses, [miss]);
        }
    }

    #[test]
    fn a_replaced_incident_whose_alert_goes_on_is_wrong_only_in_the_strict_score() {
        let case = blocked_host();
        let mut played = play::play(&case);
        played.sides[0].sent[0].was_replaced = true;
        let scores = scores(&case, &played);
        assert_eq!(scores.critical_wrong, Share { part: 0, of: 1 });
        assert_eq!(scores.critical_wrong_strictly, Share { part: 1, of: 1 });
    }

    #[test]
    fn a_message_counts_for_each_fault_that_a_member_names_and_is_wrong_with_a_wrong_member() {
        let mut case = blocked_host();
        let mut played = play::play(&case);
        case.faults.push(Planted { location: Location::ToHost(2), ..case.faults[0] });
        for (second_member, wrong) in [(2, 0), (3, 1)] {
            let message = &mut played.sides[0].sent[0];
            blame(message, second_member);
            message.members.truncate(1);
            message.members.push(Arc::clone(&message.incident));
            let scores = scores(&case, &played);
            assert_eq!(scores.critical_wrong, Share { part: wrong, of: 1 });
            assert_eq!(scores.first_right.part == 2, wrong == 0, "{scores}");
        }
    }

    #[test]
    fn a_diagnosis_that_names_every_candidate_scores_badly() {
        let case = blocked_host();
        let mut played = play::play(&case);
        let sent = &mut played.sides[0].sent;
        // It is even lucky, and names the right host first. Later it takes back all others.
        for host in [0, 1, 2, 3, 5] {
            let mut guess = SentMessage { was_replaced: true, ..sent[0].clone() };
            blame(&mut guess, host);
            sent.push(guess);
        }
        let scores = scores(&case, &played);
        assert_eq!(scores.critical_wrong, Share { part: 5, of: 6 });
        assert!(scores.messages_per_fault() > 5.0 && !scores.are_good(), "{scores}");
    }

    #[test]
    fn both_sides_of_a_cut_are_scored() {
        let mut case = blocked_host();
        case.faults[0].location = Location::Uplink(0);
        let played = play::play(&case);
        assert_eq!(played.sides.len(), 2);
        assert_eq!(scores(&case, &played).first_right, Share { part: 2, of: 2 });
    }
}
