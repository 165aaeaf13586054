//! Plays the fixed stories with whole bots, and judges what their pager gets.

use canary_sim::drill::Kind::{self, NamedLate, Unnamed, Untold};
use canary_sim::drill::STORIES;
use canary_sim::trial::{Detail, Outcome, Trial};

/// The stories in which bots lose a page or send it late, with their violations. Delete a line when
/// its fault is fixed.
const KNOWN_FAULTS: [(&str, &[Kind]); 14] = [
    // While a site is down, failing checks are hidden.
    ("site-down-then-database", &[Unnamed, Untold]),
    ("maintenance-then-database", &[Unnamed, Untold]),
    // An open alert swallows new victims.
    ("database-dies-again", &[Unnamed]),
    ("printer-holds-the-alert", &[Unnamed]),
    ("last-host-of-a-zone", &[Unnamed, Untold]),
    ("second-port", &[Unnamed, Untold]),
    ("one-bot-second-check", &[Unnamed, Untold]),
    ("lone-bot-holds-the-id", &[Unnamed]),
    ("host-outlasts-cut", &[NamedLate]),
    // The larger the fault, the later the page.
    ("collapse", &[Unnamed, Untold]),
    ("larger-site-dies", &[Unnamed]),
    ("only-hub-dies", &[NamedLate]),
    // With one witness, a dead service is only a warning.
    ("one-bot-database", &[Unnamed, Untold]),
    ("survivor-database", &[Unnamed, Untold]),
];

#[test]
fn the_pager_is_right_in_all_stories_but_those_with_a_known_fault() {
    for story in STORIES {
        let drill = story.drill(1);
        let Outcome { tally, misses, script, .. } = drill.play(Detail::Script);
        let known = KNOWN_FAULTS.iter().find(|(name, _)| *name == story.name);
        let counts = known.iter().flat_map(|(_, kinds)| *kinds).map(|kind| tally.sum(&kind.key()));
        let counts: Vec<_> = counts.collect();
        let is_as_expected = !counts.contains(&0)
            && counts.iter().sum::<u64>() == misses.len() as u64
            && !tally.numbers("right").is_empty();
        let script = script.join("\n");
        assert!(is_as_expected, "canary-sim {}\n{script}\n{misses:#?}", drill.replay());
    }
}
