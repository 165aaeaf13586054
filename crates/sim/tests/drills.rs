//! Plays the fixed stories with whole bots, and judges what their pager gets.

use canary_sim::drill::STORIES;

#[test]
fn the_pager_is_right_in_all_stories() {
    for story in STORIES {
        let drill = story.drill(1);
        let outcome = drill.play();
        let is_right = outcome.violations.is_empty() && outcome.faults_right.of > 0;
        assert!(is_right, "replay: {}\n{}", drill.replay(), outcome.script.join("\n"));
    }
}
