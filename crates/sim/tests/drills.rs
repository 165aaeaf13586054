//! Plays the fixed stories with whole bots, and judges what their pager gets.

use canary_sim::drill::STORIES;

/// The stories whose messages are still wrong. Remove a story once the bots get it right.
const KNOWN_FAILURES: &[&str] = &[
    "hubs-cut",
    "switch-dies",
    "switch-returns",
    "loss-then-outage",
    "heals-partly",
    "flapping-uplink",
];

#[test]
fn the_pager_is_right_in_all_stories_but_the_known_failures() {
    for story in STORIES {
        let drill = story.drill(1);
        let outcome = drill.play();
        let is_right = outcome.violations.is_empty() && outcome.faults_right.of > 0;
        let script = outcome.script.join("\n");
        let is_known = KNOWN_FAILURES.contains(&story.name);
        assert_eq!(is_right, !is_known, "replay: {}\n{script}", drill.replay());
    }
}
