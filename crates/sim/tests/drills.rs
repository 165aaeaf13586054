//! Plays the fixed stories without a diagnosis. The tests in `figures` play them with one.

use canary_sim::drill::{Kind, STORIES};
use canary_sim::trial::{Detail, Outcome, Trial};

#[test]
fn hosts_and_checks_that_are_down_page_if_the_search_returns_nothing() {
    for story in STORIES {
        let drill = story.drill(1).undiagnosed();
        let Outcome { tally, misses, script, .. } = drill.play(Detail::Script);
        let unnamed = tally.sum(&Kind::Unnamed.key());
        assert_eq!(unnamed, 0, "canary-sim {}\n{}\n{misses:#?}", drill.replay(), script.join("\n"));
    }
}
