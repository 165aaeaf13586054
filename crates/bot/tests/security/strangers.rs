//! In a mesh without credentials, a stranger's bot gets members and measurements, and no more.

use crate::support::lab::Lab;
use crate::support::pki::Directory;
use crate::support::tools::said;
use crate::support::{assert_contains, beside_others, bot_command, eventually, secs, settle};

#[test]
fn a_stranger_can_neither_read_the_past_nor_silence_or_annotate_the_mesh() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(4) else { return };
    let directory = Directory::new();
    let operator = directory.write("operator", "the-strangers-own-operator-token\n");
    let restricted = ["--open-mesh=false".to_owned()];
    // host-3 trusts everyone, which shows that the stranger's attempts have had time to arrive.
    let bots = [
        lab.start_with(1, &restricted),
        lab.start_with(2, &restricted),
        lab.start(3),
        lab.start_with(4, &["--operator-token-file".to_owned(), operator.clone()]),
    ];
    settle(&bots);
    let [member, _, trusting, stranger] = &bots;

    assert!(member.ask(&["mark", "a private note"]).0);
    assert!(stranger.ask(&["mark", "a forged note"]).0);
    let silence = ["silence", "--all", "--for=7d", "a forged silence", "--token-file", &operator];
    let server = ["--server", &stranger.api().to_string()];
    let (is_set, text) = said(bot_command().args(silence).args(server));
    assert!(is_set, "{text}");
    eventually!(secs(30), || trusting.ask(&["silence", "list"]).1.contains("a forged silence"));
    eventually!(secs(30), || trusting.ask(&["events"]).1.contains("a forged note"));

    assert!(!member.ask(&["silence", "list"]).1.contains("forged"));
    let (_, events) = member.ask(&["events"]);
    assert!(events.contains("a private note") && !events.contains("a forged note"), "{events}");
    assert!(!stranger.ask(&["events", "--from", "-10m"]).1.contains("private"));
    let (_, route) = stranger.ask(&["route", "host-1", "host-2"]);
    assert_contains(&route, &["don't share routes"]);
    let (_, history) =
        stranger.ask(&["history", "host-1", "host-2", "--from", "-2h", "--to", "-1h"]);
    assert_contains(&history, &["host-1 doesn't share any history"]);
}
