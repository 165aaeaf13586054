//! Drills that once exposed a bug in alerting.
//!
//! The generator found them, but their steps are written out here, so they keep testing the same
//! situation when the generator changes. The seed only sets the bots' timing and which packets are
//! lost.

use canary_insight::Severity;

use super::company::Attachment::{OutOfBand, Site as InSite};
use super::company::Service::{Database, Printer};
use super::company::{self, Attachment, Company, Design, Labelling};
use super::step::Damage::{Loss, Pause, Ports, Total};
use super::step::Part::{Cable, Device, Host, Switch, Uplink};
use super::step::Step::{
    self, Break, Receiver, Repair, RestartTogether, RollingRestart, Settle, Silence, Wait,
};
use super::{Drill, Kind, Origin, play};
use crate::bots::Behaviour::{self, Chat, CriticalOnly, Forgetful, IgnoresOpen};
use crate::bots::Condition::{Down, Slow, Working};
use crate::trial::Detail;

pub(super) fn stored(seed: u64, company: Company, steps: Vec<Step>) -> Drill {
    Drill { origin: Origin::Drawn, seed, company, steps, is_undiagnosed: false }
}

pub(super) fn receiver(attachment: Attachment, behaviour: Behaviour) -> company::Receiver {
    company::Receiver { attachment, behaviour }
}

/// Returns the script, which has the steps and the notifications.
#[track_caller]
fn assert_no_violation(drill: &Drill) -> String {
    let (outcome, violations) = drill.judge(&play::play(drill, Detail::Script));
    let script = outcome.script.join("\n");
    assert!(violations.is_empty(), "{script}\n{violations:#?}");
    script
}

#[track_caller]
fn assert_none_of(drill: &Drill, kinds: &[Kind]) {
    let (outcome, mut violations) = drill.judge(&play::play(drill, Detail::Script));
    violations.retain(|violation| kinds.contains(&violation.kind));
    assert!(violations.is_empty(), "{}\n{violations:#?}", outcome.script.join("\n"));
}

/// The second host measures the service some seconds after the first, which is the sender.
#[test]
fn the_wait_for_a_check_begins_with_the_first_host_that_finds_it_down() {
    let company = Company {
        hubs: 1,
        labelling: Labelling::Zones,
        uplink_millis: 10,
        devices: Some(0),
        receivers: vec![receiver(OutOfBand, Forgetful)],
        ..Company::new(&[1, 1])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Device(Printer), Total), Break(Device(Database), Total), Wait(80),
        Repair(Device(Database)), Wait(240),
        Break(Device(Database), Total), Wait(123),
        Repair(Device(Database)), Repair(Device(Printer)),
    ];
    assert_no_violation(&stored(1_798_687_992, company, steps));
}

/// The only host needs two timeouts to find a database down, while another check fails.
#[test]
fn the_wait_for_a_check_includes_the_attempts_that_confirm_its_failure() {
    let company = Company {
        hubs: 1,
        labelling: Labelling::Nothing,
        uplink_millis: 10,
        devices: Some(0),
        has_exporter: true,
        receivers: vec![receiver(OutOfBand, Forgetful)],
        ..Company::new(&[1])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Device(Printer), Total), Break(Device(Database), Total), Wait(80),
        Repair(Device(Database)), Wait(70),
        Break(Device(Database), Total), Wait(75),
        Repair(Device(Database)), Repair(Device(Printer)),
    ];
    assert_no_violation(&stored(1_798_850_484, company, steps));
}

/// The first two senders are behind the cut, and return just before the page is due.
#[test]
fn a_host_that_dies_during_a_cut_pages_in_time_and_resolves_only_after_its_repair() {
    let company = Company {
        design: Design::Hubs,
        labelling: Labelling::SomeZones,
        uplink_millis: 20,
        devices: Some(0),
        checks_gateways: true,
        receivers: vec![receiver(OutOfBand, Forgetful), receiver(OutOfBand, IgnoresOpen)],
        ..Company::new(&[4, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Switch(1), Total), Wait(65),
        Break(Host(3), Total), Wait(33),
        Repair(Switch(1)), Wait(135),
        Receiver(1, Slow(2)), Repair(Host(3)), Wait(69),
        Receiver(1, Working),
    ];
    let script = assert_no_violation(&stored(1_798_776_731, company, steps));
    let (before, after) = script.split_once("repair host a4").expect("the drill has this step");
    let ends = ["a4 is reachable again", "a4 was unreachable"];
    let has_end = |part: &str| ends.iter().any(|end| part.contains(end));
    assert!(!has_end(before) && has_end(after), "{script}");
}

/// No bot reaches the receiver during a cut, and a host stays dead after it.
#[test]
fn the_pause_after_a_cut_counts_from_its_repair_also_beside_a_dead_host() {
    let company = Company {
        design: Design::Nat,
        labelling: Labelling::Nothing,
        uplink_millis: 1,
        checks_gateways: true,
        receivers: vec![receiver(InSite(1), Forgetful)],
        ..Company::new(&[2, 2, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Uplink(0), Total), Receiver(0, Down), Wait(65),
        RollingRestart, Wait(95),
        Break(Cable(5), Total), Wait(42),
        Receiver(0, Working), Repair(Uplink(0)), Wait(135),
        Repair(Cable(5)),
    ];
    assert_no_violation(&stored(1_798_861_140, company, steps));
}

/// The uplink of the hubs flaps. Minutes later it is silenced, and cut for the repair.
#[test]
fn a_silenced_outage_of_the_hubs_gives_the_spokes_no_series_to_report() {
    let company = Company {
        design: Design::Nat,
        uplink_millis: 5,
        checks_gateways: true,
        has_data_directories: false,
        receivers: vec![receiver(InSite(0), IgnoresOpen), receiver(InSite(0), CriticalOnly)],
        ..Company::new(&[4, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Wait(0),
        Break(Uplink(0), Total), Wait(10),
        Break(Uplink(0), Pause), Wait(16),
        Break(Uplink(0), Total), Wait(10),
        Break(Uplink(0), Pause), Wait(16),
        Break(Uplink(0), Total), Wait(10),
        Break(Uplink(0), Pause), Wait(16),
        Break(Uplink(0), Total), Wait(10),
        Repair(Uplink(0)), Settle(15),
        Silence(Uplink(0), 100), Wait(10),
        Break(Uplink(0), Total), Wait(60),
        Repair(Uplink(0)),
    ];
    assert_none_of(&stored(1_798_860_260, company, steps), &[Kind::PageInSilence]);
}

/// A spoke has two pairs, so the diagnosis needs more than 30 s for its loss.
#[test]
fn the_alert_of_a_host_stays_open_if_it_returns_with_a_heavy_loss() {
    let company = Company {
        design: Design::Nat,
        uplink_millis: 20,
        devices: Some(0),
        receivers: vec![receiver(InSite(2), IgnoresOpen)],
        ..Company::new(&[2, 2, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Uplink(1), Total), Wait(67),
        RollingRestart, Wait(11),
        Repair(Uplink(1)), Settle(15),
        Break(Cable(3), Total), Wait(65),
        RestartTogether, Wait(20),
        Break(Cable(3), Loss(20)), Wait(87),
        Repair(Cable(3)),
    ];
    assert_no_violation(&stored(1_798_832_287, company, steps));
}

/// A silenced cut takes a service along. Soon after its repair, another zone loses packets.
#[test]
fn the_last_failures_of_a_cut_do_not_make_a_check_flaky() {
    let company = Company {
        uplink_millis: 1,
        devices: Some(2),
        checks_gateways: true,
        receivers: vec![receiver(OutOfBand, IgnoresOpen)],
        ..Company::new(&[3, 2, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Silence(Uplink(2), 100), Wait(10),
        Break(Uplink(2), Total), Wait(60),
        Repair(Uplink(2)), Settle(15),
        Break(Uplink(1), Loss(40)), Wait(105),
        Break(Uplink(1), Total), Wait(65),
        Receiver(0, Down), Repair(Uplink(1)), Wait(25),
        Receiver(0, Working),
    ];
    assert_none_of(&stored(1_798_798_208, company, steps), &[Kind::PageInSilence]);
}

/// A spoke that is cut off reports a device which it cannot reach. Then the device dies.
#[test]
fn a_bot_that_is_cut_off_leaves_the_id_of_a_check_to_the_larger_side() {
    let company = Company {
        design: Design::Nat,
        labelling: Labelling::Nothing,
        uplink_millis: 10,
        devices: Some(0),
        checks_gateways: true,
        receivers: vec![receiver(OutOfBand, Forgetful), receiver(InSite(0), IgnoresOpen)],
        ..Company::new(&[2, 2, 4])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Uplink(1), Total), Wait(65),
        RestartTogether, Wait(61),
        Break(Device(Printer), Total), Wait(63),
        Repair(Uplink(1)), Wait(135),
        Repair(Device(Printer)), Settle(15),
        Break(Host(0), Total), Wait(127),
        Receiver(1, Down), Repair(Host(0)), Wait(66),
        Receiver(1, Working),
    ];
    assert_none_of(&stored(1_798_873_281, company, steps).undiagnosed(), &[Kind::Unnamed]);
}

/// Spokes that are cut off name both hubs. One hub dies, and the spokes return just before its page.
#[test]
fn the_alert_of_lost_spokes_does_not_cover_a_hub_that_dies_later() {
    let company = Company {
        design: Design::Hubs,
        labelling: Labelling::Zones,
        uplink_millis: 10,
        receivers: vec![receiver(OutOfBand, CriticalOnly), receiver(OutOfBand, IgnoresOpen)],
        ..Company::new(&[2, 3, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Switch(1), Total), Wait(65),
        Break(Host(1), Total), Wait(40),
        Repair(Switch(1)), Wait(135),
        Repair(Host(1)),
    ];
    assert_no_violation(&stored(1_798_873_299, company, steps).undiagnosed());
}

#[test]
fn a_spoke_that_has_flapped_hides_no_page_of_its_hubs_and_sends_none_after_the_repair() {
    let company = Company {
        design: Design::Nat,
        labelling: Labelling::Zones,
        uplink_millis: 10,
        devices: Some(0),
        checks_gateways: true,
        receivers: vec![receiver(OutOfBand, Chat), receiver(OutOfBand, IgnoresOpen)],
        ..Company::new(&[3, 4])
    };
    #[rustfmt::skip]
    let steps = vec![
        Wait(0),
        Break(Cable(5), Total), Wait(10),
        Break(Cable(5), Pause), Wait(16),
        Break(Cable(5), Total), Wait(10),
        Break(Cable(5), Pause), Wait(16),
        Break(Cable(5), Total), Wait(10),
        Break(Cable(5), Pause), Wait(16),
        Break(Cable(5), Total), Wait(10),
        Repair(Cable(5)), Settle(15),
        Break(Uplink(0), Total), Wait(102),
        Repair(Uplink(0)),
    ];
    assert_none_of(&stored(1_798_706_791, company, steps), &[Kind::Unnamed, Kind::PageAfterRepair]);
}

#[test]
fn a_dead_host_pages_in_time_if_a_lone_spoke_reports_flapping_before_the_hubs() {
    let company = Company {
        design: Design::Nat,
        labelling: Labelling::SomeZones,
        uplink_millis: 10,
        receivers: vec![receiver(OutOfBand, CriticalOnly)],
        ..Company::new(&[3, 3, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Wait(0),
        Break(Uplink(0), Total), Wait(14),
        Break(Uplink(0), Pause), Wait(18),
        Break(Uplink(0), Total), Wait(14),
        Break(Uplink(0), Pause), Wait(18),
        Break(Uplink(0), Total), Wait(14),
        Break(Uplink(0), Pause), Wait(18),
        Break(Uplink(0), Total), Wait(14),
        Repair(Uplink(0)), Settle(15),
        Break(Uplink(0), Total), Wait(65),
        Break(Host(7), Total), Wait(67),
        Repair(Uplink(0)), Wait(135),
        Repair(Host(7)),
    ];
    assert_none_of(&stored(1_798_739_319, company, steps), &[Kind::Unnamed, Kind::NamedLate]);
}

#[test]
fn a_dead_host_pages_in_time_while_the_larger_side_pauses_after_a_repair() {
    let company = Company {
        design: Design::Tiers,
        receivers: vec![receiver(InSite(0), CriticalOnly), receiver(InSite(2), CriticalOnly)],
        ..Company::new(&[2, 2, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Cable(3), Total), Wait(88),
        Repair(Cable(3)), RollingRestart, Wait(37),
        Settle(15),
        Break(Uplink(0), Total), Wait(65),
        Break(Host(0), Total), Wait(36),
        Repair(Uplink(0)), Wait(135),
        RollingRestart, Wait(37),
        Repair(Host(0)),
    ];
    assert_none_of(&stored(1_798_740_952, company, steps), &[Kind::Unnamed, Kind::NamedLate]);
}

#[test]
fn a_check_behind_a_cut_pages_in_time_once_it_fails_for_all_hosts() {
    let company = Company {
        design: Design::Nat,
        labelling: Labelling::Nothing,
        uplink_millis: 20,
        has_storage: true,
        devices: Some(0),
        checks_gateways: true,
        receivers: vec![receiver(InSite(2), CriticalOnly), receiver(OutOfBand, CriticalOnly)],
        ..Company::new(&[3, 4, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Switch(2), Total), Wait(65),
        Break(Device(Database), Total), Wait(22),
        Repair(Switch(2)), Wait(135),
        Receiver(0, Down), Repair(Device(Database)), Wait(51),
        Receiver(0, Working),
    ];
    assert_none_of(
        &stored(1_798_744_247, company, steps).undiagnosed(),
        &[Kind::Unnamed, Kind::NamedLate],
    );
}

#[test]
fn a_check_that_an_alert_names_pages_in_time_once_it_fails_behind_the_cut_too() {
    let company = Company {
        labelling: Labelling::SomeZones,
        uplink_millis: 1,
        devices: Some(2),
        has_data_directories: false,
        ..Company::new(&[3, 3, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Uplink(2), Total), Wait(65),
        RestartTogether, Wait(48),
        Break(Device(Database), Total), Wait(63),
        Repair(Uplink(2)), Wait(135),
        Repair(Device(Database)),
    ];
    assert_none_of(&stored(1_798_770_266, company, steps), &[Kind::Unnamed, Kind::NamedLate]);
}

#[test]
fn a_check_that_a_lone_bot_has_named_pages_in_time_once_it_fails_for_all_hosts() {
    let company = Company {
        uplink_millis: 20,
        devices: Some(0),
        checks_gateways: true,
        receivers: vec![receiver(InSite(0), IgnoresOpen), receiver(OutOfBand, Forgetful)],
        ..Company::new(&[9])
    };
    #[rustfmt::skip]
    let steps = vec![
        Wait(0),
        Break(Cable(2), Total), Wait(15),
        Break(Cable(2), Pause), Wait(19),
        Break(Cable(2), Total), Wait(15),
        Break(Cable(2), Pause), Wait(19),
        Break(Cable(2), Total), Wait(15),
        Break(Cable(2), Pause), Wait(19),
        Break(Cable(2), Total), Wait(15),
        Repair(Cable(2)), Settle(15),
        Break(Switch(0), Total), Wait(65),
        Break(Device(Database), Total), Wait(31),
        Repair(Switch(0)), Wait(135),
        Repair(Device(Database)),
    ];
    assert_none_of(&stored(1_798_985_289, company, steps), &[Kind::Unnamed, Kind::NamedLate]);
}

#[test]
fn a_critical_loss_that_only_lone_spokes_find_wakes_somebody() {
    let company = Company {
        design: Design::Nat,
        uplink_millis: 10,
        has_storage: true,
        devices: Some(0),
        receivers: vec![receiver(OutOfBand, CriticalOnly), receiver(InSite(0), Chat)],
        ..Company::new(&[4, 6])
    };
    #[rustfmt::skip]
    let steps = vec![
        Wait(0),
        Break(Uplink(1), Total), Wait(13),
        Break(Uplink(1), Pause), Wait(20),
        Break(Uplink(1), Total), Wait(13),
        Break(Uplink(1), Pause), Wait(20),
        Break(Uplink(1), Total), Wait(13),
        Break(Uplink(1), Pause), Wait(20),
        Break(Uplink(1), Total), Wait(13),
        Repair(Uplink(1)), RestartTogether, Wait(95),
    ];
    let record = play::play(&stored(1_798_901_709, company, steps), Detail::Misses);
    for messages in &record.messages {
        let mut pages = messages.iter().filter(|message| message.is_page);
        assert!(pages.any(|page| page.alert.severity == Severity::Critical), "{messages:#?}");
    }
}

#[test]
fn a_silenced_tier_that_hides_the_one_behind_it_keeps_every_promise() {
    let company = Company {
        design: Design::Tiers,
        labelling: Labelling::SomeZones,
        receivers: vec![receiver(OutOfBand, Chat), receiver(InSite(2), Chat)],
        ..Company::new(&[2, 3, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Silence(Switch(1), 100), Wait(10),
        Break(Switch(1), Total), Wait(60),
        Repair(Switch(1)),
    ];
    assert_no_violation(&stored(1011, company, steps));
}

#[test]
fn a_cut_does_not_explain_a_check_that_failed_before_it() {
    let company = Company {
        design: Design::Hubs,
        uplink_millis: 1,
        devices: Some(0),
        checks_gateways: true,
        ..Company::new(&[3, 2, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Device(Database), Total), Wait(65),
        Break(Switch(2), Total), Wait(111),
        Repair(Switch(2)), Wait(45),
        Repair(Device(Database)),
    ];
    assert_no_violation(&stored(13, company, steps));
}

#[test]
fn a_receiver_that_is_slow_to_answer_gets_each_resolution_once() {
    let company = Company {
        design: Design::Hubs,
        labelling: Labelling::SomeZones,
        uplink_millis: 20,
        receivers: vec![receiver(OutOfBand, Chat)],
        ..Company::new(&[2, 2, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Switch(1), Ports(1)), Wait(65),
        Break(Switch(1), Total), Wait(125),
        Receiver(0, Slow(9)), Repair(Switch(1)), Wait(68),
        Receiver(0, Working),
    ];
    assert_no_violation(&stored(500_007, company, steps));
}

#[test]
fn a_part_of_a_cut_that_is_reported_late_keeps_every_promise() {
    let company = Company {
        labelling: Labelling::SomeZones,
        uplink_millis: 1,
        devices: Some(0),
        receivers: vec![receiver(InSite(1), Chat)],
        ..Company::new(&[5, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Cable(6), Total), Wait(65),
        Break(Cable(6), Loss(20)), Wait(90),
        Repair(Cable(6)), Settle(15),
        Break(Uplink(0), Loss(20)), Wait(83),
        Break(Uplink(0), Total), Wait(65),
        Repair(Uplink(0)),
    ];
    assert_no_violation(&stored(500_056, company, steps));
}
