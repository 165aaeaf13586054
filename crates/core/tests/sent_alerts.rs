//! Tests that a bot publishes in its row which alerts a receiver has.

use crate::support::{at, run, well, with_members};
use canary_core::{Core, Row, SentAlert, SentAlerts};

#[test]
fn sent_alerts_are_published_at_once_and_again_only_when_they_change() {
    let (mut core, _) = with_members(["owl"]);
    run(&mut core, 20, 20_000, |output, _| well(output));
    let row = |core: &Core, now| -> std::sync::Arc<Row> { core.snapshot(at(now)).own_row.unwrap() };
    assert_eq!(row(&core, 20_000).sent_alerts(), None, "this bot sends no alerts");
    let sent = |millis| {
        let at = at(millis).time;
        let alert = SentAlert { incident: 7, at, is_open: true, is_seen: true };
        SentAlerts { receiver: 3, alerts: vec![alert] }
    };
    core.handle_sent_alerts(sent(10_000), at(20_000));
    run(&mut core, 20_020, 22_000, |output, _| well(output));
    let published = row(&core, 22_000);
    let read = published.sent_alerts().unwrap();
    let late = read.alerts[0].at.since(at(10_000).time);
    assert!(late.as_secs() < 1 && read.alerts[0].is_open && read.receiver == 3, "{read:?}");
    // Another estimate of the same time is no news.
    core.handle_sent_alerts(sent(10_500), at(22_000));
    run(&mut core, 22_020, 23_000, |output, _| well(output));
    assert_eq!(row(&core, 23_000).frame().version(), published.frame().version());
}
