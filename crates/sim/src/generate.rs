//! Tests whole bots with faults that they were not tuned for: draws cases, plays them, and compares
//! the incidents and the messages with the planted faults.

pub mod brief;
mod case;
pub mod fabric;
mod impact;
mod incidents;
mod lines;
mod messages;
mod observer;
mod past;
mod play;
mod script;
mod shape;
pub mod target;
mod transcript;
mod truth;

pub use self::case::Case;
use self::play::Played;
use self::shape::Shape;
use crate::trial::{Detail, Form, Outcome, Score, Trial};

/// The scores of cases: those of their incidents, and those of their messages.
pub fn scores() -> Vec<Score> {
    let mut scores = incidents::scores();
    scores.extend(messages::scores());
    scores.push(Score::new("healthy", Form::Hours, "time simulated in healthy meshes"));
    scores
}

impl Case {
    /// The cases from a seed on that have at most so many hosts.
    pub fn draw_from(seed: u64, hosts_max: usize) -> impl Iterator<Item = Self> {
        let cases = (0..).map(move |number| Self::draw(seed.wrapping_add(number)));
        cases.filter(move |case| case.hosts() <= hosts_max)
    }
}

impl Trial for Case {
    fn replay(&self) -> String {
        let flags = [
            self.faults.is_empty().then_some("--healthy"),
            (self.shape != Shape::Flat).then_some("--shapes"),
            self.fault_flag,
            (!self.lines.uplinks.is_empty()).then_some("--messages"),
        ];
        let mut arguments = format!("--generate 1 --seed {}", self.seed);
        for flag in flags.into_iter().flatten() {
            arguments += &format!(" {flag}");
        }
        arguments
    }

    fn play(&self, detail: Detail) -> Outcome {
        let played = Played::play(self, detail);
        let mut outcome = Outcome { title: self.to_string(), ..Outcome::default() };
        if self.faults.is_empty() {
            outcome.tally.add_time("healthy", played.watched);
        }
        incidents::score(self, &played, &mut outcome);
        messages::score(self, &played, &mut outcome);
        for observer in played.observers {
            outcome.script.extend(observer.transcript.into_iter().flat_map(|of| of.lines));
        }
        outcome
    }
}
