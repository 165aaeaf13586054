//! Tests a monitor whose observer is busy with a search.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_alerts::{AlertFilter, MessageKind, Monitor, Receiver, ReceiverKind, Request};
use canary_core::{Failure, Status};
use canary_insight::silences::Silence;
use canary_insight::{Observer, Output};

use crate::support::Lab;

/// A monitor that has begun an observation, and never gets its result.
fn searching(lab: &mut Lab) -> Monitor {
    let receiver = Receiver::new(1, ReceiverKind::Chat, AlertFilter::default());
    let mut monitor = Monitor::new(&[receiver]);
    let mut observer = Observer::new(Vec::new());
    for _ in 0..30 {
        monitor.observe(&mut observer, &lab.second(), &BTreeMap::new());
    }
    let main = lab.second();
    monitor.begin_observation(&main);
    monitor.take_outputs(main.now);
    monitor
}

#[test]
fn a_host_that_dies_during_a_search_pages() {
    let mut lab = Lab::new(6, 0);
    let mut monitor = searching(&mut lab);
    lab.lose(3, Failure::Timeout);
    let mut pages = 0;
    for _ in 0..60 {
        let main = lab.second();
        while let Some(request) = monitor.next_request(0, &main, &BTreeMap::new()) {
            pages += usize::from(matches!(request, Request::Send(_)));
            monitor.answer(0, Ok(()), main.now.time);
        }
    }
    assert_eq!(pages, 1);
}

#[test]
fn a_silence_is_published_and_stored_during_a_search() {
    let mut lab = Lab::new(6, 0);
    let mut monitor = searching(&mut lab);
    let from = lab.second().now.time;
    monitor.add_silence(Silence {
        id: 7,
        covers: Vec::new(),
        reason: "new switches".to_owned(),
        by: "operator".to_owned(),
        from,
        until: from + Duration::from_secs(3600),
        ended: None,
        every: None,
    });
    let main = lab.second();
    assert_eq!(monitor.current_silences(&main).len(), 1);
    let outputs = monitor.take_outputs(main.now);
    let [Output::Entry { is_urgent: true, .. }, Output::File { name, text }] = &outputs[..] else {
        panic!("{outputs:?}");
    };
    let mut restarted = Monitor::new(&[]);
    restarted.restore(name, text, main.now);
    assert_eq!(restarted.silences()[0].reason, "new switches");
}

#[test]
fn the_last_incident_of_a_diagnosis_that_hangs_keeps_no_alert_open() {
    let mut lab = Lab::new(6, 0);
    let mut monitor = searching(&mut lab);
    let mut observer = Observer::new(Vec::new());
    let mut kinds = Vec::new();
    lab.lose(3, Failure::Timeout);
    for second in 0..600 {
        let main = lab.second();
        if second < 60 {
            monitor.observe(&mut observer, &main, &BTreeMap::new());
        } else if second == 60 {
            lab.failing.clear();
            lab.status[3] = Status::Alive;
            lab.changed[3] = Some(lab.seconds + 1);
        }
        while let Some(request) = monitor.next_request(0, &main, &BTreeMap::new()) {
            if let Request::Send(message) = request {
                kinds.push(message.kind);
            }
            monitor.answer(0, Ok(()), main.now.time);
        }
    }
    assert_eq!(kinds, [MessageKind::Opened, MessageKind::Ended]);
}
