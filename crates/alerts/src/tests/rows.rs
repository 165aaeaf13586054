//! Tests how a row entry carries an alert's components.

use canary_core::limits::ENTRY_BYTES_MAX;
use canary_insight::Output;

use super::*;
use crate::delivery::outbox::Receiver;
use crate::ledger::cover::Listing;
use crate::ledger::peers::read_alerts;
use crate::receivers::Alerts;
use crate::types::component::ComponentId;

const RECEIVERS: u8 = 4;

/// An alert about this many hosts, every third of which has recovered.
fn outage(hosts: usize, now: Now) -> Alert {
    let mut alert = Alert::new(Id(0x700), now.wall);
    Notification::new(Arc::new(IncidentState::unknown(alert.id, now.wall)), Opened)
        .describe(&mut alert);
    alert.cover.is_complete = true;
    for host in 0..hosts {
        let listing = if host % 3 > 0 { Listing::Covered } else { Listing::Named };
        alert.cover.components.insert(ComponentId::of_host(&name(host), None), listing);
    }
    alert
}

/// The copy of an alert that another bot reads for each receiver.
fn published(alert: &Alert, now: Now) -> Vec<Alert> {
    let receivers = (0..RECEIVERS.into())
        .map(|id| Receiver::new(id, ReceiverKind::Pager, AlertFilter::default()));
    let mut alerts = Alerts::new(&Vec::from_iter(receivers));
    for outbox in &mut alerts.outboxes {
        outbox.scheduler.now = now;
        outbox.scheduler.ledger.record(alert.clone());
    }
    let Some(Output::Entry { entry, .. }) = alerts.ledger_entry(now.time) else {
        panic!("no entry")
    };
    let frame = Frame::new(1, Roster::new([]).id(), now.wall, &[]).with_entry(entry);
    let row = Row::new(Arc::new(frame), None, Duration::ZERO, now.time);
    let (bytes, _) = row.entry(Topic::Alerts, now.time).unwrap();
    assert!(bytes.len() <= ENTRY_BYTES_MAX);
    (0..RECEIVERS).map(|position| read_alerts(bytes, position, now.wall).remove(0).1).collect()
}

#[test]
fn a_row_tells_each_receiver_which_of_1600_components_are_still_covered() {
    let now = Play::new(1, false).now();
    let alert = outage(1_600, now);
    for copy in published(&alert, now) {
        assert_eq!(copy.cover, alert.cover);
    }
}

#[test]
fn an_alert_whose_components_do_not_fit_is_published_without_them() {
    let now = Play::new(1, false).now();
    let alert = outage(5_000, now);
    for copy in published(&alert, now) {
        assert!(copy.is_open && !copy.cover.is_complete && copy.cover.components.is_empty());
    }
}

#[test]
fn an_alert_of_unknown_severity_keeps_its_subject() {
    let now = Play::new(1, false).now();
    let alert = Alert { severity: None, ..outage(1, now) };
    for copy in published(&alert, now) {
        assert_eq!((copy.severity, &copy.summary), (None, &alert.summary));
    }
}
