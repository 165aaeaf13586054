//! Tests which stopped bots the mesh misses.

use canary_core::{RowEntry, Status, Topic};
use canary_insight::restarts::{Goodbye, KNOCK_INTERVAL, Restarts, Stops};
use canary_insight::{Assessment, Insight, Kind};

use crate::support::{Lab, name};

struct Bot {
    lab: Lab,
    insight: Insight,
    stops: Stops,
    restarts: Restarts,
}

impl Bot {
    /// A bot that has just heard these hosts say goodbye.
    fn after(goodbye: Option<Goodbye>, hosts: &[usize]) -> Self {
        let (insight, stops, restarts) = Default::default();
        let mut bot = Self { lab: Lab::new(5, 0), insight, stops, restarts };
        for host in hosts {
            bot.lab.entries.extend(goodbye.and_then(Goodbye::entry).map(|entry| (*host, entry)));
            bot.pass(10, true);
            (bot.lab.status[*host], bot.lab.changed[*host]) = (Status::Left, Some(bot.lab.seconds));
        }
        bot
    }

    fn pass(&mut self, seconds: u64, is_refused: bool) -> Assessment {
        let mut report = None;
        for _ in 0..seconds {
            let snapshot = self.lab.second();
            if self.lab.seconds.is_multiple_of(KNOCK_INTERVAL.as_secs()) {
                for (run, _) in self.stops.targets() {
                    self.stops.record_knock(run, is_refused);
                }
            }
            self.stops.observe(&snapshot, &mut self.restarts);
            self.restarts.observe(&snapshot);
            let entry = RowEntry::new(Topic::Restarts, self.restarts.pack(snapshot.now.time));
            self.lab.entries.insert(0, entry.unwrap());
            report = Some(self.insight.assess(&snapshot));
        }
        report.unwrap()
    }
}

#[test]
fn stopped_bots_are_one_warning_after_15_minutes_until_they_are_forgotten() {
    let mut bot = Bot::after(Some(Goodbye::Stop), &[2, 3]);
    assert_eq!(bot.pass(870, true).open, []);
    let report = bot.pass(60, true);
    let [incident] = &report.open[..] else { panic!("{:#?}", report.open) };
    assert_eq!(incident.kind, Kind::NodeNotBack);
    let summary = &incident.text.summary;
    assert!(summary.contains("`canary-bot forget host-0002 host-0003`"), "{summary}");
    assert!(bot.restarts.forget(&name(2)) && bot.restarts.forget(&name(3)));
    assert_eq!(bot.pass(120, true).open, []);
}

#[test]
fn a_stopped_bot_is_only_missed_if_its_host_keeps_refusing_connections() {
    // The goodbye, and for how many seconds the host doesn't respond after two minutes.
    for (goodbye, silent_for, is_missed) in [
        (Some(Goodbye::Stop), 30, true),
        (Some(Goodbye::Stop), 120, false),
        (Some(Goodbye::Stop), 900, false),
        (None, 1, false),
    ] {
        let mut bot = Bot::after(goodbye, &[2]);
        bot.pass(120, true);
        bot.pass(silent_for, false);
        assert_eq!(
            bot.pass(900, true).open.len(),
            usize::from(is_missed),
            "{goodbye:?} {silent_for}"
        );
    }
}

#[test]
fn the_watch_outlasts_a_restart_of_the_watcher_but_not_a_forget() {
    for is_forgotten in [false, true] {
        let mut bot = Bot::after(Some(Goodbye::Stop), &[2]);
        bot.pass(300, true);
        let now = bot.lab.now().time;
        let stored = std::mem::take(&mut bot.stops).pack(now);
        bot.stops.restore(&stored, now);
        if is_forgotten {
            assert!(bot.stops.forget(&name(2), &mut bot.restarts));
        }
        assert_eq!(bot.pass(630, true).open.is_empty(), is_forgotten);
    }
}
