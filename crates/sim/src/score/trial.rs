//! One fault of the table as a trial.

use super::{Fault, Scorer};
use crate::trial::{Detail, Form, Outcome, Score, Trial};

/// A fault of the table in a mesh of one size.
#[derive(Clone, Copy, Debug)]
pub struct NamedFault {
    /// It must make sense in a mesh of this size.
    pub fault: &'static Fault,
    /// The number of hosts.
    pub nodes: usize,
    /// The seed of all random numbers.
    pub seed: u64,
    /// Whether each node has a label with its zone.
    pub labelled: bool,
}

/// The scores of all these faults together, and the time to name each of them.
pub fn scores(faults: &[&Fault]) -> Vec<Score> {
    let mut scores = vec![
        Score::new("right", Form::Share, "faults that every bot diagnoses correctly in time")
            .at_least(100.0),
        Score::new("misled", Form::Count, "wrong culprits with high confidence").at_most(0.0),
        Score::new("two-ids", Form::Count, "faults with two ids"),
        Score::new("closed-after", Form::Seconds, "time from repair until the incident resolves"),
    ];
    for fault in faults {
        let text = format!("time to diagnose \"{}\"", fault.name);
        scores.push(Score::new(&time_key(fault), Form::Seconds, &text));
    }
    scores
}

fn time_key(fault: &Fault) -> String {
    fault.name.replace(|letter: char| !letter.is_alphanumeric(), "-") + ".after"
}

impl Trial for NamedFault {
    fn replay(&self) -> String {
        let Self { fault, nodes, seed, labelled } = self;
        let labels = if *labelled { "" } else { " --unlabelled" };
        format!("--insight --scenario \"{}\" --nodes {nodes} --seed {seed}{labels}", fault.name)
    }

    fn play(&self, _: Detail) -> Outcome {
        let title = format!("{} among {} hosts", self.fault.name, self.nodes);
        let mut outcome = Outcome { title, ..Outcome::default() };
        let Some(found) = Scorer::new(self.nodes, self.seed, self.labelled).play(self.fault) else {
            return outcome;
        };
        let Outcome { tally, misses, .. } = &mut outcome;
        tally.add("right", found.is_right());
        tally.count("misled", found.is_misleading().into());
        tally.count("two-ids", found.disagree.into());
        found.closed.iter().for_each(|taken| tally.add_time("closed-after", *taken));
        found.named.iter().for_each(|taken| tally.add_time(&time_key(self.fault), *taken));
        if !found.is_right() {
            let in_time = found.named.iter().filter(|taken| **taken <= found.bound).count();
            let open = found.left_open;
            misses.push(format!("{in_time} of {} named in time, {open} left open", found.expected));
        }
        for (what, bots, confidence) in &found.wrong {
            misses.push(format!("{what} (by {bots} bots, {})", confidence.as_str()));
        }
        outcome.script = found.log;
        outcome
    }
}
