//! Tests the diagnosis with faults that it was not tuned for: draws cases, plays them, and compares
//! the incidents with the planted faults.

pub mod brief;
mod case;
pub mod fabric;
mod harm;
mod lines;
pub mod messages;
mod past;
mod play;
mod script;
mod shape;
mod transcript;
mod truth;

use std::collections::BTreeSet;
use std::fmt;
use std::io::{self, Write};
use std::time::Duration;

use canary_history::Answer;
use canary_insight::{Confidence, Incident};

pub use self::case::Case;
use self::case::Pattern;
use self::past::Past;
pub use self::play::Detail;
use self::play::{Life, Observer};
use self::shape::Shape;
use self::truth::{Expected, Truth};
use crate::parallel::for_each_played;

/// An incident that opens later than this after the repair is not merely late: all results of the
/// fault have arrived by then.
const AFTER_REPAIR: Duration = Duration::from_secs(30);

/// How many of some cases have a property.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    /// The cases with the property.
    pub part: usize,
    /// All cases.
    pub of: usize,
}

impl Share {
    pub(crate) fn add(&mut self, has: bool) {
        self.part += usize::from(has);
        self.of += 1;
    }

    /// From 0 to 100.
    pub fn percent(self) -> f64 {
        100.0 * self.part as f64 / self.of.max(1) as f64
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:5.1} %  {} of {}", self.percent(), self.part, self.of)
    }
}

/// The scores of many cases.
#[derive(Clone, Debug, Default)]
pub struct Scores {
    /// Faults that are too faint for the number of probes.
    pub faint: Share,
    /// Of the other faults, those whose culprit an incident names in the end.
    pub right: Share,
    /// Those that have exactly one incident. One that a better one replaced does not count, and
    /// one that comes back is the same.
    pub single: Share,
    /// Those whose incident has the same id on both observers.
    pub same_id: Share,
    /// Right incidents that get high confidence.
    pub sure: Share,
    /// Incidents with high confidence that were wrong at such a time.
    pub misleading: Share,
    /// Incidents that a better one replaced.
    pub replaced: Share,
    /// Incidents that were closed, and came back.
    pub reopened: Share,
    /// Incidents that opened after the repair.
    pub after_repair: usize,
    /// Incidents that were still open ten minutes after the repair.
    pub left_open: usize,
    /// Incidents in cases without a fault, and how long these cases lasted.
    pub in_health: (usize, Duration),
    /// How long it took to name each fault that broke all connections for good.
    pub hard_named: Vec<Duration>,
    /// Faults that an answer about the past calls noticeable, and yet acquits.
    pub acquitted: Share,
    /// Answers about cases without a fault that blame the network.
    pub blamed: Share,
}

/// All that the bots of one case have reported and recorded.
struct Played {
    observers: Vec<Observer>,
    watched: Duration,
    past: Past,
}

impl Played {
    fn play(case: &Case, detail: Detail) -> Self {
        let mut past = Past::new(case);
        let (observers, watched) = play::play(case, &Truth::of(case).heard, &mut past, detail);
        Self { observers, watched, past }
    }
}

impl Scores {
    /// Plays a case and adds its scores. Returns what was missed, and all incidents as text.
    pub fn add(&mut self, case: &Case) -> (BTreeSet<&'static str>, Vec<String>) {
        self.add_played(case, Played::play(case, Detail::Script))
    }

    fn add_played(&mut self, case: &Case, played: Played) -> (BTreeSet<&'static str>, Vec<String>) {
        let (Played { observers, watched, past }, truth) = (played, Truth::of(case));
        let lives = &observers[0].lives;
        let mut missed = BTreeSet::new();
        let mut count = |is_miss: bool, what| {
            missed.extend(is_miss.then_some(what));
            usize::from(is_miss)
        };
        let subject = |life: &Life| truth.subject_of(last(life).into());
        for life in lives {
            let sure =
                || life.states.iter().filter(|(_, state)| state.confidence == Confidence::High);
            if sure().next().is_some() {
                let is_wrong =
                    sure().any(|(_, state)| truth.named_by((&**state).into()).is_empty());
                self.misleading.add(count(is_wrong, "wrong with high confidence") > 0);
            }
            if !truth.named_by(last(life).into()).is_empty() {
                self.sure.add(sure().next().is_some());
            }
            self.replaced.add(is_replaced(life));
            self.reopened.add(last(life).reopened > 0);
            let repaired = truth.repaired(last(life).into()).map(|at| at + AFTER_REPAIR);
            self.after_repair +=
                count(repaired.is_some_and(|at| life.opened > at), "opened after the repair");
            self.left_open += count(life.closed.is_none(), "left open");
            self.in_health.0 += count(case.faults.is_empty(), "incident without a fault");
        }
        self.in_health.1 += if case.faults.is_empty() { watched } else { Duration::ZERO };
        for (number, fault) in case.faults.iter().enumerate() {
            if !harm::needs_incident(case, fault) {
                continue;
            }
            if truth.expected[number] != Expected::Hidden {
                self.faint.add(truth.expected[number] == Expected::Faint);
            }
            if truth.expected[number] != Expected::Named {
                continue;
            }
            let names = |incident: &Incident| truth.named_by(incident.into()).contains(&number);
            let is_right = |life: &&Life| names(last(life));
            let right = lives.iter().find(is_right);
            self.right.add(count(right.is_none(), "culprit not named") == 0);
            let own =
                lives.iter().filter(|life| subject(life) == Some(number) && !is_replaced(life));
            let incidents = own
                .map(|life| last(life).id)
                .collect::<BTreeSet<_>>()
                .len()
                .max(usize::from(right.is_some()));
            self.single.add(incidents == 1);
            count(incidents > 1, "several incidents");
            let Some(right) = right else { continue };
            if let Some(other) =
                observers.get(1).and_then(|other| other.lives.iter().find(is_right))
            {
                self.same_id.add(count(last(other).id != last(right).id, "two ids") == 0);
            }
            if case.is_total(fault) && !matches!(fault.pattern, Pattern::Periodic(..)) {
                let named = right.states.iter().find(|(_, state)| names(state));
                self.hard_named.extend(named.map(|(at, _)| at.saturating_sub(fault.begins)));
            }
        }
        let ended =
            lives.iter().map(|life| life.closed.as_ref().map_or(last(life), |(_, end)| end));
        let answers = past.ask(case, &ended.collect::<Vec<_>>());
        for asked in &answers {
            if asked.is_noticeable {
                self.acquitted.add(count(asked.is(Answer::NotNetwork), "acquitted") > 0);
            } else if case.faults.is_empty() {
                self.blamed.add(count(asked.is(Answer::Network), "blamed in the past") > 0);
            }
        }
        let answers =
            answers.into_iter().map(|asked| format!("history: {}", asked.finding.sentence));
        let mut lines: Vec<_> = lives.iter().flat_map(|life| script(life, &truth)).collect();
        lines.extend(answers);
        for transcript in observers.into_iter().filter_map(|observer| observer.transcript) {
            lines.extend(transcript.lines);
        }
        (missed, lines)
    }

    /// Whether all scores reach their goals.
    pub fn are_good(&self) -> bool {
        self.faint.percent() <= 15.0
            && (self.right.of == 0 || self.right.percent().min(self.single.percent()) >= 95.0)
            && (self.sure.of == 0 || self.sure.percent() >= 70.0)
            && self.misleading.percent() <= 1.0
            && self.after_repair + self.left_open + self.in_health.0 == 0
            && self.acquitted.part + self.blamed.part == 0
    }
}

fn last(life: &Life) -> &Incident {
    &life.states[life.states.len() - 1].1
}

fn is_replaced(life: &Life) -> bool {
    life.closed.as_ref().is_some_and(|(_, incident)| incident.is_replaced)
}

/// One line for each state of an incident.
fn script(life: &Life, truth: &Truth<'_>) -> Vec<String> {
    let line = |(at, state): &(Duration, std::sync::Arc<Incident>)| {
        let is = if truth.named_by((&**state).into()).is_empty() { "WRONG" } else { "right" };
        let (kind, confidence) = (state.kind_name(), state.confidence.as_str());
        format!(
            "{:4} s {is} {confidence} {kind} {}: {}",
            at.as_secs(),
            state.culprit,
            state.summary
        )
    };
    let how = if is_replaced(life) { "replaced" } else { "closed" };
    let closed = life.closed.iter().map(|(at, _)| format!("{:4} s {how}", at.as_secs()));
    life.states.iter().map(line).chain(closed).collect()
}

impl fmt::Display for Scores {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut named = self.hard_named.clone();
        named.sort_unstable();
        let after =
            |tenths: usize| named.get(named.len() * tenths / 10).map_or(0, Duration::as_secs);
        let (in_health, hours) = (self.in_health.0, self.in_health.1.as_secs_f64() / 3600.0);
        writeln!(f, "faults too faint (at most 15 %)              {}", self.faint)?;
        writeln!(f, "right culprit (95 %)                         {}", self.right)?;
        writeln!(f, "exactly one incident (95 %)                  {}", self.single)?;
        writeln!(f, "one id on two bots                           {}", self.same_id)?;
        writeln!(f, "right incidents with high confidence (70 %)  {}", self.sure)?;
        writeln!(f, "high confidence and wrong (at most 1 %)      {}", self.misleading)?;
        writeln!(f, "incidents replaced by a better one           {}", self.replaced)?;
        writeln!(f, "incidents that had been closed before        {}", self.reopened)?;
        writeln!(f, "opened after the repair (none)               {}", self.after_repair)?;
        writeln!(f, "left open (none)                             {}", self.left_open)?;
        writeln!(
            f,
            "incidents without a fault (none)             {in_health} in {hours:.1} hours"
        )?;
        writeln!(f, "noticeable faults acquitted (none)           {}", self.acquitted)?;
        writeln!(f, "healthy pasts blamed (none)                  {}", self.blamed)?;
        writeln!(
            f,
            "hard faults named after                      {} s, nine of ten after {} s",
            after(5),
            after(9)
        )
    }
}

/// Plays these cases on all cores. Prints each miss with the command that replays it, in the order
/// of the cases, and then the scores.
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
    detail: Detail,
    out: &mut impl Write,
) -> io::Result<Scores> {
    let mut scores = Scores::default();
    for_each_played(
        cases,
        |case| Played::play(case, detail),
        |case, played| {
            let (missed, lines) = scores.add_played(case, played);
            let script = (detail != Detail::Misses).then_some(lines);
            out.write_all(describe(case, missed, script).as_bytes())
        },
    )?;
    write!(out, "{scores}")?;
    Ok(scores)
}

/// The lines about a case. There are none without a miss or a script.
fn describe(case: &Case, missed: BTreeSet<&str>, script: Option<Vec<String>>) -> String {
    let missed = match (missed.is_empty(), &script) {
        (true, None) => return String::new(),
        (true, Some(_)) => "nothing".to_owned(),
        (false, _) => Vec::from_iter(missed).join(", "),
    };
    let healthy = if case.faults.is_empty() { " --healthy" } else { "" };
    let shapes = if case.shape == Shape::Flat { "" } else { " --shapes" };
    let services = if case.has_impaired_services { " --services" } else { "" };
    let options = format!("{healthy}{shapes}{services}");
    let replay = format!("replay: canary-sim --generate 1 --seed {}{options} --script", case.seed);
    let mut lines = vec![format!("missed: {missed}"), case.to_string(), replay];
    lines.extend(script.unwrap_or_default());
    lines.join("\n  ") + "\n"
}
