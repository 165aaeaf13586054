//! Asks the bots of a drill about random pairs, checks and periods, and compares their answers with the
//! planted faults. All times are in seconds.

#[cfg(test)]
mod regressions;

use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use canary_core::limits::{CHECK_INTERVAL, DEAD_DIAL_INTERVAL};
use canary_core::{NodeName, Wall};
use canary_history::{Answer, when};
use canary_queries::HistorySource;
use canary_queries::json::{NetworkReport, NoticeableFault, PairHistory};
use canary_queries::pair::PairQuery;
use canary_queries::reading::Reading;
use fastrand::Rng;

use super::Drill;
use super::company::{Company, Service};
use super::draw::pick;
use super::play::{Recorded, play_with_history};
use super::record::Record;
use super::step::Part;
use super::wiring::Path;
use crate::trial::{Detail, Form, Outcome, Score, Trial};

/// The questions after each drill.
const QUESTIONS: usize = 50;
/// No question is about the time in which the mesh forms, or about the last results.
const SKIPPED: usize = 30;
/// The shortest period.
const PERIOD_MIN: usize = 20;
/// A break of this length is an outage, whatever an answer calls noticeable.
const OUTAGE_MIN: usize = 30;
/// Losses are recorded by the minute. So a path is healthy only this far from any of its faults.
const HEALTHY_AFTER: usize = 60;

/// A bot that restarts measures again within this time.
const RESTART: usize = 5;

/// A drill, and the questions about its past.
#[derive(Clone, Debug)]
pub struct Questions(Drill);

/// The scores of the answers.
pub fn scores() -> Vec<Score> {
    vec![
        Score::new("queries", Form::Count, "queries"),
        Score::new("referred", Form::Count, "queries referred to a bot on the right network"),
        Score::new("outage", Form::Share, "outages reported as \"Not the network\"").at_most(0.0),
        Score::new("twice", Form::Share, "the same, for faults over twice the detection limit")
            .at_most(0.0),
        Score::new("once", Form::Share, "the same, for faults up to twice the detection limit")
            .at_most(5.0),
        Score::new("blamed", Form::Share, "healthy paths blamed").at_most(0.1),
        Score::new("unknown", Form::Share, "healthy paths reported as \"Unknown\"").at_most(5.0),
        Score::new("restarted", Form::Share, "the same, after one of their bots restarted"),
        Score::new("borrowed", Form::Share, "the same, for a check that the node left to others"),
        Score::new("downtime", Form::Share, "downtimes off by more than two probe intervals")
            .at_most(0.0),
    ]
}

impl Questions {
    /// Draws a drill whose hosts have data directories.
    pub fn draw(seed: u64) -> Self {
        let mut drill = Drill::draw(seed);
        drill.company.has_data_directories = true;
        Self(drill)
    }
}

impl Trial for Questions {
    fn replay(&self) -> String {
        format!("--generate 1 --seed {} --past", self.0.seed)
    }

    fn play(&self, detail: Detail) -> Outcome {
        let Drill { company, seed, .. } = &self.0;
        let played = play_with_history(&self.0, Detail::Misses);
        let mut outcome = Outcome { title: company.to_string(), ..Outcome::default() };
        for (second, text) in played.record.steps.iter().filter(|_| detail != Detail::Misses) {
            outcome.script.push(format!("{} {text}", when::clock(played.wall(*second), true)));
        }
        let rng = &mut Rng::with_seed(seed ^ 0x7061_7374);
        for _ in 0..QUESTIONS {
            if let Some(question) = Question::draw(company, &played, rng) {
                question.ask(company, &played, &mut outcome);
            }
        }
        outcome
    }
}

impl Recorded {
    fn wall(&self, second: usize) -> Wall {
        Wall::from_unix_millis(self.began.unix_millis() + 1_000 * second as u64)
    }
}

struct Question {
    /// The host whose bot is asked.
    asked: usize,
    path: Path,
    period: Range<usize>,
}

impl Question {
    /// `None` if the company has no path.
    fn draw(company: &Company, played: &Recorded, rng: &mut Rng) -> Option<Self> {
        let mut paths = Vec::from_iter(Path::all(company));
        // The world has one way to all devices, so the faults of a gateway are not known exactly.
        paths.retain(|path| {
            !matches!(path, Path::Storage(..) | Path::Check(_, Service::Gateway(_)))
        });
        let path = rng.choice(paths)?;
        let last = played.record.moments.len() - SKIPPED;
        let start = rng.usize(SKIPPED..last - PERIOD_MIN);
        let longest = pick(rng, &[60, 180, last]);
        let end = rng.usize(start + PERIOD_MIN..=last.min(start + longest));
        Some(Self { asked: rng.usize(..played.bots.len()), path, period: start..end })
    }

    fn names(&self, company: &Company) -> [NodeName; 2] {
        let names = match self.path {
            Path::Main(one, other) | Path::Storage(one, other) => {
                [company.name(one), company.name(other)]
            }
            Path::Check(host, service) => [company.name(host), service.check().to_string()],
        };
        names.map(|name| name.parse().expect("the names are valid"))
    }

    fn ask(&self, company: &Company, played: &Recorded, outcome: &mut Outcome) {
        let names = self.names(company);
        let period = played.wall(self.period.start)..played.wall(self.period.end);
        let [from, to] = [period.start, period.end].map(|at| when::clock(at, true));
        let title =
            format!("{} about {} {}, {from} to {to}", company.name(self.asked), names[0], names[1]);
        let bot = &played.bots[self.asked];
        let answer = history(Arc::clone(bot), names.clone(), &period);
        let mut answer = answer.unwrap_or_default();
        // A bot outside a network of the pair must name another one, which people then ask.
        if let Path::Main(host, _) = self.path
            && answer.cause == Answer::Unknown.as_str()
            && answer.networks.iter().any(|network| network.measured.is_none())
        {
            outcome.tally.count("referred", 1);
            let inside = Arc::clone(&played.bots[host]);
            answer = history(inside, names.clone(), &period).unwrap_or_default();
        }
        outcome.tally.count("queries", 1);
        for (key, is_wrong) in self.judge(&answer, &played.record) {
            outcome.tally.add(key, is_wrong);
            let is_miss = is_wrong && key != "borrowed";
            outcome.misses.extend(is_miss.then(|| format!("{key}: {title}: {}", answer.answer)));
        }
        let truth = Truth::of(self.path, self.period.clone(), &played.record);
        if !truth.breaks.is_empty() && !truth.is_partial {
            let report = report(Arc::clone(bot), names, &period);
            let interval =
                if self.path.is_check() { CHECK_INTERVAL } else { bot.snapshot().planned_interval };
            let error = truth.error_of(&report, self.period.len());
            // One interval passes before the begin is measured, and one before the end.
            let tolerance = interval + interval.max(DEAD_DIAL_INTERVAL);
            let is_wrong = error.abs() > tolerance.as_secs_f64() * truth.breaks.len() as f64;
            outcome.tally.add("downtime", is_wrong);
            outcome.misses.extend(
                is_wrong.then(|| format!("downtime: {title}: {error:+.0} s of {:?}", truth.breaks)),
            );
        }
    }

    /// Whether a bot of the path was restarted in the period. A time without a record must not be acquitted.
    fn has_restart(&self, record: &Record) -> bool {
        let hosts = match self.path {
            Path::Main(one, other) | Path::Storage(one, other) => [one, other],
            Path::Check(host, _) => [host; 2],
        };
        let time = self.period.start.saturating_sub(RESTART)..self.period.end;
        record.stops.iter().any(|stop| hosts.contains(&stop.host) && time.contains(&stop.at))
    }

    /// The scores that apply to an answer, each with whether it is wrong.
    fn judge(&self, answer: &PairHistory, record: &Record) -> Vec<(&'static str, bool)> {
        let mut paths = vec![self.path];
        if let Path::Main(one, other) = self.path {
            paths.push(Path::Storage(one, other));
        }
        let is_acquitted = answer.cause == Answer::NotNetwork.as_str();
        let is_blamed = answer.cause == Answer::Network.as_str();
        let around =
            self.period.start.saturating_sub(HEALTHY_AFTER)..self.period.end + HEALTHY_AFTER;
        if paths.iter().all(|path| Truth::of(*path, around.clone(), record).is_healthy()) {
            // Other nodes' results must not clear a node, so "Unknown" is the right answer then.
            let key = match self.has_restart(record) {
                true => "restarted",
                false if answer.answer.contains("left this check to other nodes") => "borrowed",
                false => "unknown",
            };
            return vec![("blamed", is_blamed), (key, !is_blamed && !is_acquitted)];
        }
        let truths: Vec<_> =
            paths.iter().map(|path| Truth::of(*path, self.period.clone(), record)).collect();
        let sizes = truths.iter().filter_map(|truth| Some(truth.size(answer.noticeable.as_ref()?)));
        let key = match sizes.fold(0.0, f64::max) {
            _ if truths.iter().any(|truth| truth.longest() >= OUTAGE_MIN) => "outage",
            2.0.. => "twice",
            1.0.. => "once",
            _ => return Vec::new(),
        };
        vec![(key, is_acquitted)]
    }
}

/// The planted faults of one path in a period.
#[derive(Default)]
struct Truth {
    /// The length of each time in which all packets were lost.
    breaks: Vec<usize>,
    /// The mean share of the packets that were lost outside these.
    loss: f64,
    /// Whether it lost only some packets at any time, or a bot was paused or starved.
    is_partial: bool,
}

impl Truth {
    fn of(path: Path, period: Range<usize>, record: &Record) -> Self {
        let mut truth = Self::default();
        let mut losses = Vec::new();
        for second in period {
            let mut loss: f64 = 0.0;
            for impact in record.moment(second).impacts.iter().filter(|of| of.paths.contains(&path))
            {
                match record.faults[impact.fault].part {
                    Part::Process(_) => truth.is_partial = true,
                    _ => loss = loss.max(impact.damage.loss()),
                }
            }
            losses.push(loss);
        }
        let breaks = losses.split(|loss| *loss < 1.0).map(<[f64]>::len);
        truth.breaks = breaks.filter(|length| *length > 0).collect();
        truth.loss = losses.iter().filter(|loss| **loss < 1.0).sum::<f64>() / losses.len() as f64;
        truth.is_partial |= truth.loss > 0.0;
        truth
    }

    fn is_healthy(&self) -> bool {
        self.breaks.is_empty() && !self.is_partial
    }

    fn longest(&self) -> usize {
        self.breaks.iter().copied().max().unwrap_or_default()
    }

    /// Its largest fault, as a multiple of the smallest one that is noticeable.
    fn size(&self, noticeable: &NoticeableFault) -> f64 {
        (self.longest() as f64 / noticeable.break_seconds).max(self.loss / noticeable.loss_ratio)
    }

    /// The downtime that a report has too much, or too little. It need not have a time that it calls
    /// not measured.
    fn error_of(&self, report: &NetworkReport, length: usize) -> f64 {
        let planted = self.breaks.iter().sum::<usize>() as f64;
        let excess = report.down_seconds + report.planned_down_seconds - planted;
        let unmeasured = (1.0 - report.measured_ratio) * length as f64;
        if excess > 0.0 { excess } else { (excess + unmeasured).min(0.0) }
    }
}

/// The response of `/api/v2/history`. `None` if the query is refused.
fn history(
    bot: Arc<dyn HistorySource>,
    [source, target]: [NodeName; 2],
    period: &Range<Wall>,
) -> Option<PairHistory> {
    let period = (period.start, period.end);
    let asked = PairQuery { source, target, period, step: None, is_whole: true };
    ready(asked.answer_for_all(&Reading::alone(bot))).ok()
}

/// The response of `/api/v2/report`.
fn report(
    bot: Arc<dyn HistorySource>,
    sides: [NodeName; 2],
    period: &Range<Wall>,
) -> NetworkReport {
    let names = sides.map(|name| Some(name.to_string()));
    ready(canary_queries::report::make(
        &Reading::alone(bot),
        &canary_queries::report::Request::new(names, (period.start, period.end)),
        &drop,
    ))
}

/// The result of a question. Simulated records are there at once.
fn ready<T>(question: impl Future<Output = T>) -> T {
    let mut question = pin!(question);
    loop {
        if let Poll::Ready(answer) = question.as_mut().poll(&mut Context::from_waker(Waker::noop()))
        {
            return answer;
        }
    }
}
