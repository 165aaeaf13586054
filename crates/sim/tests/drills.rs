//! Plays the fixed stories with whole bots, and judges what their pager gets.

use canary_sim::drill::{Drill, STORIES};

#[test]
fn the_pager_is_right_in_all_stories() {
    for story in STORIES {
        let drill = story.drill(1);
        let outcome = drill.play();
        let is_right = outcome.violations.is_empty() && outcome.faults_right.of > 0;
        assert!(is_right, "replay: {}\n{}", drill.replay(), outcome.script.join("\n"));
    }
}

#[test]
fn drills_that_once_broke_a_promise_keep_it() {
    // A silenced tier hides the one behind it. A cut seems to explain a check that failed before it.
    // A receiver is slow to answer several ends. A part of a cut is reported late.
    for seed in [1011, 13, 500_007, 500_056] {
        let drill = Drill::draw(seed);
        let outcome = drill.play();
        assert!(outcome.violations.is_empty(), "{}\n{}", drill.replay(), outcome.script.join("\n"));
    }
}
