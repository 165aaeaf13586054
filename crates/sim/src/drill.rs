//! Tests the whole way from a fault to the pager. A drill breaks the network of a small company,
//! whose bots all send alerts, and judges the messages that each receiver gets.
//!
//! These invariants must hold:
//!
//! 1. A page names each host and check that is down and not silenced, within `wait` and 30 s. In a
//!    storm, the next batch does.
//! 2. Each opening gets one end, with the same id and labels.
//! 3. No end names a host or check that is down.
//! 4. Lasting impact that is not silenced has an open alert.
//! 5. Each bot lists every accepted message whose sender it has heard since, and no other.
//!
//! They hold once a receiver answers, and while some bot or file keeps the record. [`Kind`] lists
//! their violations, and the other mistakes that are counted.

mod alert;
mod company;
mod draw;
mod edits;
mod judge;
mod listing;
mod moves;
mod nights;
pub mod past;
mod play;
mod record;
#[cfg(test)]
mod regressions;
mod rollout;
mod step;
mod stories;
mod storm;
mod team;
#[cfg(test)]
mod tests;
mod victims;
mod violation;
mod wiring;

use fastrand::Rng;

use self::company::{Attachment, Company, Receiver, Team};
use self::record::Record;
use self::step::Step;
pub use self::stories::{STORIES, Story};
pub use self::violation::Kind;
use self::violation::Violation;
use crate::bots::Behaviour;
use crate::trial::{Detail, Form, Outcome, Score, Tally, Trial};

/// A company, and the things that happen to it. The same drill gives the same messages.
#[derive(Clone, Debug)]
pub struct Drill {
    origin: Origin,
    seed: u64,
    company: Company,
    steps: Vec<Step>,
    /// Whether the search of its bots returns nothing.
    is_undiagnosed: bool,
}

#[derive(Clone, Copy, Debug)]
enum Origin {
    Drawn,
    Edited,
    Story(&'static str),
}

/// The scores of drills. A fault, a victim or a mistake counts once for each receiver.
pub fn scores() -> Vec<Score> {
    let mut scores = vec![
        Score::new("named", Form::Share, "dead hosts and services paged in time").at_least(100.0),
        Score::new("named-after", Form::Seconds, "time to the page"),
        Score::new("right", Form::Share, "faults with none of the mistakes below").at_least(95.0),
        Score::new("alerts", Form::Mean, "alerts per fault"),
        Score::new("pages", Form::Count, "pages"),
        Score::new("too-many", Form::Count, "redundant pages"),
    ];
    scores.extend(violation::scores());
    scores
}

/// The scores that apply to a receiver with a filter.
pub fn filtered_scores() -> Vec<Score> {
    scores_of(&[
        Kind::Unnamed,
        Kind::NamedLate,
        Kind::NoEnd,
        Kind::ExtraEnd,
        Kind::OtherLabels,
        Kind::ResolvedWhileDown,
    ])
}

/// The mistakes that count in a drill with edits. An edit repeats open alerts on purpose.
const AFTER_EDITS: [Kind; 7] = [
    Kind::Unnamed,
    Kind::NamedLate,
    Kind::Untold,
    Kind::ResolvedWhileDown,
    Kind::EarlyEnd,
    Kind::NoEnd,
    Kind::IdLeftOpen,
];

/// The scores of drills with edits.
pub fn edited_scores() -> Vec<Score> {
    let mut scores = scores_of(&AFTER_EDITS);
    for (kind, text) in [
        (
            Kind::OldFormForgotten,
            "alerts left open at an old destination after every bot restarted",
        ),
        (
            Kind::OldFormUntold,
            "outages not sent to an old destination that only a smaller side has",
        ),
    ] {
        scores.push(Score::new(&kind.key(), Form::Count, text));
    }
    scores
}

/// The scores about pages, and those of these mistakes.
fn scores_of(kinds: &[Kind]) -> Vec<Score> {
    let mut scores = scores();
    scores.retain(|score| {
        ["named", "named-after", "pages"].contains(&&*score.key)
            || kinds.iter().any(|kind| kind.key() == score.key)
    });
    scores
}

impl Drill {
    /// Draws a drill: a healthy day with one or two faults, or a night with more trouble.
    pub fn draw(seed: u64) -> Self {
        use Behaviour::{Chat, CriticalOnly, Forgetful, IgnoresOpen};

        let rng = &mut Rng::with_seed(seed ^ 0x6e_6967_6874);
        let (mut company, steps) = if rng.bool() { nights::draw(rng) } else { draw::draw(seed) };
        for receiver in &mut company.receivers {
            receiver.behaviour =
                draw::pick(rng, &[Chat, CriticalOnly, CriticalOnly, Forgetful, IgnoresOpen]);
        }
        Self { origin: Origin::Drawn, seed, company, steps, is_undiagnosed: false }
    }

    /// Draws a drill in which an operator edits checks and receivers during the faults. Half of
    /// them have a receiver with a filter too.
    pub fn draw_edited(seed: u64) -> Self {
        let rng = &mut Rng::with_seed(seed ^ 0x65_6469_7473);
        let mut drill = Self { origin: Origin::Edited, ..Self::draw(seed) };
        edits::add_services(&mut drill.company, &mut drill.steps, rng);
        if rng.bool() {
            drill = drill.filtered();
        }
        edits::add(&mut drill.company, &mut drill.steps, rng);
        drill
    }

    /// The same drill with bots whose search returns nothing. Hosts and checks that are down must
    /// still page.
    #[must_use]
    pub fn undiagnosed(self) -> Self {
        Self { is_undiagnosed: true, ..self }
    }

    /// The same drill with one more receiver, which selects what it hears. Only that one is judged.
    #[must_use]
    pub fn filtered(mut self) -> Self {
        use Behaviour::{Chat, CriticalOnly, Forgetful, IgnoresOpen};

        let rng = &mut Rng::with_seed(self.seed ^ 0x7465_616d);
        let site = Attachment::Site(rng.usize(..self.company.sites.len()));
        let attachment = draw::pick(rng, &[Attachment::OutOfBand, site]);
        let behaviour = draw::pick(rng, &[Chat, CriticalOnly, Forgetful, IgnoresOpen]);
        self.company.receivers.push(Receiver { attachment, behaviour });
        self.company.team = Some(Team::draw(rng, &self.company));
        self
    }

    fn is_edited(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Edit(_)))
    }

    fn judge(&self, record: &Record) -> (Outcome, Vec<Violation>) {
        let mut outcome = Outcome { title: self.company.to_string(), ..Outcome::default() };
        let mut violations = Vec::new();
        let mut lines = record.steps.clone();
        for (receiver, messages) in record.messages.iter().enumerate() {
            if self.is_edited() || self.company.team == self.company.team_of(receiver) {
                violations.extend(self.judge_receiver(record, receiver, &mut outcome.tally));
            }
            for message in messages {
                let text = alert::describe(message, &self.company);
                lines.push((alert::second(message.arrived), format!("  #{receiver} {text}")));
            }
        }
        if self.is_edited() {
            violations.retain(|violation| AFTER_EDITS.contains(&violation.kind));
            let all = std::mem::take(&mut violations).into_iter();
            violations.extend(all.filter_map(|found| moves::review(found, &self.company, record)));
        }
        for violation in &violations {
            outcome.tally.count(&violation.kind.key(), 1);
            outcome.misses.push(format!("{:4} s {violation}", violation.at));
        }
        lines.sort_by_key(|(second, _)| *second);
        outcome.script =
            lines.iter().map(|(second, text)| format!("{second:4} s {text}")).collect();
        (outcome, violations)
    }

    fn judge_receiver(
        &self,
        record: &Record,
        receiver: usize,
        tally: &mut Tally,
    ) -> Vec<Violation> {
        let alerts = alert::read_alerts(&self.company, record, receiver);
        let naming = victims::judge(&self.company, record, receiver, &alerts);
        naming.in_time.iter().for_each(|is_in_time| tally.add("named", *is_in_time));
        naming.delays.iter().flatten().for_each(|delay| tally.add("named-after", *delay as u64));
        tally.count("pages", naming.pages);
        tally.count("too-many", naming.pages_too_many);

        let mut moved = Vec::new();
        for successor in moves::successors(record, receiver) {
            moved.extend(alert::read_alerts(&self.company, record, successor));
        }
        let judge::Judgement { mut violations, mut pages } =
            judge::judge(&self.company, record, receiver, &alerts, &moved);
        for fault in naming.violations.iter().filter_map(|violation| violation.fault) {
            pages.entry(fault).or_default();
        }
        // A victim that fails beside an open alert needs a page, although its incident has the old ones.
        violations.retain(|found| {
            found.kind != Kind::Duplicate || !naming.first_pages.contains(&found.at)
        });
        violations.extend(naming.violations);
        violations.extend(listing::judge(&self.company, record, receiver));
        for (fault, count) in pages {
            tally.add("right", violations.iter().all(|found| found.fault != Some(fault)));
            tally.add("alerts", count as u64);
        }
        violations
    }
}

impl Trial for Drill {
    fn replay(&self) -> String {
        let mut flag = if self.is_undiagnosed { " --undiagnosed" } else { "" }.to_owned();
        flag.extend(self.company.team.filter(|_| !self.is_edited()).map(|_| " --filtered"));
        match self.origin {
            Origin::Drawn => format!("--generate 1 --seed {} --pager{flag}", self.seed),
            Origin::Edited => format!("--generate 1 --seed {} --pager --edited{flag}", self.seed),
            Origin::Story(name) => format!("--story {name} --seed {}{flag}", self.seed),
        }
    }

    fn play(&self, detail: Detail) -> Outcome {
        self.judge(&play::play(self, detail)).0
    }
}
