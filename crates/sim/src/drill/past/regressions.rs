//! Drills and queries that once exposed a wrong answer about the past. Like the
//! [drills for alerting](crate::drill::regressions), they are independent of the generator.

use std::ops::Range;

use super::Question;
use crate::bots::Behaviour::{Chat, CriticalOnly, Forgetful, IgnoresOpen};
use crate::bots::Condition::{Down, Slow, Working};
use crate::drill::Drill;
use crate::drill::company::Attachment::{OutOfBand, Site as InSite};
use crate::drill::company::Service::{Database, Exporter, Printer};
use crate::drill::company::{Company, Design, Labelling};
use crate::drill::play::play_with_history;
use crate::drill::regressions::{receiver, stored};
use crate::drill::step::Damage::{Loss, Pause, Total};
use crate::drill::step::Part::{Cable, Device, Host, Site, Switch, Uplink};
use crate::drill::step::Step::{
    Break, Receiver, Repair, RestartTogether, RollingRestart, Settle, Silence, Wait,
};
use crate::drill::wiring::Path::{self, Check, Main};
use crate::trial::{Detail, Outcome};

/// The host that is asked, the path, and the period in seconds from the start of the drill.
type Query = (usize, Path, Range<usize>);

#[track_caller]
fn assert_right_answers(drill: &Drill, queries: &[Query]) {
    let played = play_with_history(drill, Detail::Misses);
    let mut outcome = Outcome::default();
    for (asked, path, period) in queries.iter().cloned() {
        Question { asked, path, period }.ask(&drill.company, &played, &mut outcome);
    }
    assert!(!outcome.tally.numbers("downtime").is_empty(), "no query overlaps an outage");
    assert!(outcome.misses.is_empty(), "{:#?}", outcome.misses);
}

/// After the cut, a bot that copies the record takes the old failure for a new one.
#[test]
fn an_outage_is_not_acquitted_if_it_begins_in_the_last_seconds_of_a_minute() {
    let company = Company {
        design: Design::Hubs,
        uplink_millis: 5,
        devices: Some(0),
        checks_gateways: true,
        receivers: vec![receiver(InSite(0), CriticalOnly), receiver(InSite(1), IgnoresOpen)],
        ..Company::new(&[2, 2, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Cable(0), Total), Wait(65),
        Break(Switch(2), Total), Wait(120),
        Repair(Switch(2)), Wait(45),
        Repair(Cable(0)), Settle(15),
        Break(Uplink(2), Total), Wait(68),
        Repair(Uplink(2)),
    ];
    #[rustfmt::skip]
    let queries = [
        (5, Check(2, Printer), 437..457), (0, Main(0, 2), 280..497), (0, Main(0, 1), 282..390),
        (4, Main(1, 4), 392..471), (5, Main(1, 5), 317..356), (0, Main(1, 5), 397..425),
        (1, Check(2, Database), 134..180), (3, Check(3, Database), 213..237),
        (0, Check(0, Database), 64..211), (5, Check(2, Printer), 482..507),
        (2, Check(2, Database), 408..442), (3, Check(3, Printer), 261..290),
        (1, Main(1, 5), 255..321), (4, Check(1, Database), 417..468),
        (0, Check(1, Database), 354..450), (3, Check(0, Printer), 483..507),
        (1, Check(0, Database), 250..351), (5, Main(0, 3), 163..281),
        (1, Check(5, Database), 270..365), (0, Main(1, 4), 348..383),
        (4, Check(4, Database), 197..477), (2, Main(0, 2), 39..67),
        (1, Check(0, Printer), 337..377), (5, Check(5, Printer), 377..420),
        (0, Check(5, Printer), 339..422), (3, Main(1, 2), 135..206), (0, Main(0, 1), 179..274),
        (0, Check(1, Database), 366..406), (2, Main(0, 5), 285..331),
        (4, Check(1, Printer), 186..245), (3, Check(4, Database), 130..306),
        (3, Main(0, 5), 381..438), (0, Main(0, 3), 272..422), (0, Main(0, 1), 470..503),
        (2, Check(3, Database), 197..287), (2, Check(3, Database), 65..212),
        (2, Check(3, Database), 57..106), (3, Main(0, 4), 199..353), (5, Main(0, 1), 219..263),
        (3, Check(1, Printer), 379..464), (5, Main(0, 3), 438..482),
        (5, Check(4, Database), 126..148), (0, Check(3, Database), 241..262),
        (3, Main(0, 3), 320..468), (0, Check(1, Database), 184..478),
        (3, Check(4, Printer), 262..285), (1, Main(0, 3), 337..434), (0, Main(0, 2), 76..499),
        (2, Check(1, Database), 43..193), (2, Check(1, Printer), 406..463),
    ];
    assert_right_answers(&stored(1_798_815_195, company, steps), &queries);
}

/// A device is down for minutes. Its host then loses power in the first second of a minute.
#[test]
fn an_outage_is_not_acquitted_if_its_record_ends_with_a_crash() {
    let company = Company {
        design: Design::Nat,
        hubs: 1,
        labelling: Labelling::Nothing,
        uplink_millis: 1,
        devices: Some(0),
        has_exporter: true,
        receivers: vec![receiver(InSite(0), Forgetful)],
        ..Company::new(&[1, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Silence(Device(Printer), 1110), Wait(10),
        Break(Device(Printer), Total), Wait(210),
        Break(Site(1), Total), Wait(130),
        Repair(Site(1)), Repair(Device(Printer)),
    ];
    #[rustfmt::skip]
    let queries = [
        (2, Check(0, Database), 373..464), (2, Main(0, 3), 284..310),
        (3, Check(3, Exporter), 438..470), (0, Main(0, 1), 122..175),
        (1, Check(3, Printer), 92..121), (3, Main(0, 3), 334..397),
        (1, Check(3, Exporter), 343..392), (1, Check(1, Printer), 296..316),
        (0, Check(2, Printer), 176..271), (3, Check(0, Exporter), 106..187),
        (1, Check(3, Database), 474..501), (3, Check(1, Database), 190..364),
        (1, Check(2, Printer), 148..173), (1, Check(0, Database), 72..101),
        (1, Check(1, Exporter), 177..326), (3, Check(0, Database), 214..320),
        (0, Check(2, Database), 441..509), (1, Check(3, Exporter), 426..473),
        (3, Check(1, Database), 474..496), (3, Check(3, Exporter), 342..451),
        (1, Check(1, Database), 48..90), (2, Check(3, Printer), 429..494),
        (0, Main(0, 3), 124..223), (0, Check(3, Database), 321..350), (0, Main(0, 2), 460..498),
        (3, Check(3, Printer), 184..224), (1, Check(3, Exporter), 133..283),
        (1, Check(0, Database), 375..492), (3, Check(0, Exporter), 183..237),
        (0, Main(0, 3), 33..509), (2, Check(0, Exporter), 126..253),
        (0, Check(2, Printer), 132..179), (3, Check(2, Database), 333..377),
        (2, Check(2, Printer), 53..179), (1, Check(1, Exporter), 300..367),
        (1, Check(2, Exporter), 382..484), (0, Check(1, Printer), 301..358),
        (1, Check(2, Exporter), 173..352), (3, Check(1, Database), 145..287),
        (2, Main(0, 1), 147..494), (3, Check(2, Exporter), 457..492),
        (0, Check(2, Database), 238..393), (1, Main(0, 2), 392..434), (1, Main(0, 1), 225..281),
        (3, Check(0, Printer), 435..458), (2, Check(1, Database), 343..423),
        (1, Check(1, Database), 254..469), (2, Check(1, Database), 398..455),
        (1, Check(1, Database), 324..483), (0, Main(0, 3), 359..495),
    ];
    assert_right_answers(&stored(1_798_789_014, company, steps), &queries);
}

/// The host has left the check to others.
#[test]
fn the_last_success_of_a_check_does_not_shorten_the_outage_of_a_device() {
    let company = Company {
        design: Design::Tiers,
        labelling: Labelling::Zones,
        devices: Some(0),
        receivers: vec![receiver(OutOfBand, Forgetful)],
        ..Company::new(&[2, 3, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Host(3), Total), Receiver(0, Down), Wait(72),
        Receiver(0, Working), Repair(Host(3)), Settle(15),
        Break(Device(Printer), Total), Wait(77),
        RestartTogether, Wait(80),
        Repair(Device(Printer)),
    ];
    #[rustfmt::skip]
    let queries = [
        (4, Main(3, 4), 56..271), (4, Check(0, Printer), 177..213),
        (1, Check(5, Printer), 88..238), (1, Check(3, Printer), 47..215),
        (2, Check(0, Printer), 273..389), (4, Check(6, Printer), 171..221),
        (5, Check(3, Printer), 70..135),
    ];
    assert_right_answers(&stored(1_798_735_103, company, steps), &queries);
}

/// The host doesn't count the failures after it switches to a faster rate.
#[test]
fn the_last_success_of_a_check_does_not_shorten_the_outage_of_a_cable() {
    let company = Company {
        design: Design::Nat,
        labelling: Labelling::SomeZones,
        uplink_millis: 5,
        has_storage: true,
        devices: Some(0),
        checks_gateways: true,
        receivers: vec![receiver(OutOfBand, CriticalOnly), receiver(InSite(0), IgnoresOpen)],
        ..Company::new(&[3, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Cable(0), Loss(20)), Wait(76),
        Break(Cable(0), Total), Wait(65),
        Repair(Cable(0)),
    ];
    #[rustfmt::skip]
    let queries = [
        (5, Check(0, Printer), 195..250), (5, Check(0, Database), 139..182),
        (5, Check(0, Printer), 149..288), (2, Main(0, 1), 175..284),
    ];
    assert_right_answers(&stored(1_798_747_487, company, steps), &queries);
}

#[test]
fn a_restart_of_the_bots_does_not_shorten_an_outage_between_tiers() {
    let company = Company {
        design: Design::Tiers,
        labelling: Labelling::Zones,
        receivers: vec![receiver(InSite(1), CriticalOnly)],
        ..Company::new(&[2, 2, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Uplink(2), Total), Wait(122),
        RollingRestart, Receiver(0, Down), Wait(95),
        Repair(Uplink(2)), Wait(49),
        Receiver(0, Working),
    ];
    #[rustfmt::skip]
    let queries = [
        (4, Main(2, 4), 46..170), (0, Main(2, 4), 178..252), (2, Main(3, 5), 272..325),
        (3, Main(2, 4), 255..283), (2, Main(2, 5), 169..258), (0, Main(2, 4), 169..190),
        (4, Main(3, 4), 58..324), (4, Main(2, 4), 150..222), (3, Main(3, 5), 186..296),
        (2, Main(2, 5), 64..297), (1, Main(2, 4), 149..251), (5, Main(3, 4), 185..240),
        (4, Main(2, 4), 159..204), (0, Main(3, 4), 252..314), (4, Main(3, 5), 222..269),
        (0, Main(3, 5), 278..371), (2, Main(2, 4), 205..336),
    ];
    assert_right_answers(&stored(1_798_748_274, company, steps), &queries);
}

#[test]
fn a_restart_of_the_bots_does_not_shorten_an_outage_that_began_as_a_loss() {
    let company = Company {
        uplink_millis: 1,
        devices: Some(1),
        receivers: vec![receiver(OutOfBand, CriticalOnly)],
        ..Company::new(&[4, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Uplink(0), Loss(20)), Wait(65),
        Break(Uplink(0), Total), Wait(65),
        RollingRestart, Wait(51),
        Repair(Uplink(0)),
    ];
    #[rustfmt::skip]
    let queries = [
        (4, Check(0, Database), 182..233), (0, Check(0, Database), 211..303),
        (0, Check(2, Printer), 126..269), (1, Check(0, Printer), 218..342),
        (4, Check(1, Database), 220..361), (0, Check(2, Printer), 252..293),
        (5, Main(3, 4), 222..257), (1, Main(2, 5), 263..283), (5, Main(3, 4), 160..362),
        (4, Main(1, 4), 127..160), (2, Check(2, Database), 231..277),
    ];
    assert_right_answers(&stored(1_798_795_012, company, steps), &queries);
}

#[test]
fn a_service_is_down_before_its_recovery_even_after_a_gap_in_the_record() {
    let company = Company {
        design: Design::Tiers,
        labelling: Labelling::SomeZones,
        devices: Some(0),
        receivers: vec![receiver(OutOfBand, Chat)],
        ..Company::new(&[2, 2, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Device(Printer), Total), Wait(65),
        Break(Switch(2), Total), Wait(81),
        Repair(Switch(2)), Wait(45),
        Receiver(0, Slow(6)), Repair(Device(Printer)), Wait(39),
        Receiver(0, Working),
    ];
    #[rustfmt::skip]
    let queries = [
        (5, Main(2, 4), 67..191), (2, Check(4, Printer), 154..199),
        (1, Check(2, Printer), 153..302), (5, Check(2, Printer), 57..78),
        (2, Check(4, Printer), 244..266), (1, Main(3, 5), 33..170),
        (0, Check(3, Printer), 176..324), (0, Check(5, Database), 194..355),
        (2, Check(2, Printer), 248..291), (4, Check(0, Printer), 78..115),
        (2, Check(1, Printer), 203..262), (1, Main(2, 5), 104..172), (1, Main(2, 4), 108..292),
        (2, Check(5, Database), 52..220), (4, Check(4, Printer), 55..111),
        (1, Main(3, 5), 43..177), (1, Check(2, Printer), 112..287),
        (0, Check(2, Printer), 113..283), (1, Check(4, Database), 53..300),
        (3, Check(5, Printer), 167..189), (0, Check(5, Printer), 202..263),
    ];
    assert_right_answers(&stored(1_798_782_825, company, steps), &queries);
}

#[test]
fn a_pair_does_not_work_between_a_gap_and_its_recovery() {
    let company = Company {
        design: Design::Nat,
        labelling: Labelling::SomeZones,
        uplink_millis: 1,
        checks_gateways: true,
        receivers: vec![receiver(OutOfBand, CriticalOnly)],
        ..Company::new(&[2, 3])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Host(1), Total), Wait(65),
        Break(Uplink(0), Total), Wait(78),
        Repair(Uplink(0)), Wait(45),
        Repair(Host(1)),
    ];
    #[rustfmt::skip]
    let queries = [
        (0, Main(0, 1), 206..272), (0, Main(1, 2), 178..247), (2, Main(0, 3), 167..279),
        (3, Main(1, 2), 159..322), (3, Main(0, 1), 69..244), (4, Main(0, 2), 121..145),
        (2, Main(1, 2), 118..149), (3, Main(1, 2), 247..303), (4, Main(0, 2), 128..190),
        (1, Main(0, 3), 152..182), (0, Main(1, 4), 206..312), (4, Main(0, 2), 201..230),
        (1, Main(0, 1), 171..328), (2, Main(0, 2), 148..172), (0, Main(0, 2), 88..144),
        (3, Main(0, 1), 160..210), (1, Main(0, 3), 127..180), (0, Main(0, 4), 170..223),
        (2, Main(1, 3), 237..310), (0, Main(1, 2), 179..254), (4, Main(1, 3), 149..296),
        (0, Main(0, 3), 164..223), (4, Main(1, 2), 43..131), (1, Main(0, 3), 80..229),
        (3, Main(0, 3), 94..137),
    ];
    assert_right_answers(&stored(1_798_790_648, company, steps), &queries);
}

#[test]
fn a_failure_ends_if_its_host_leaves_the_check_to_others() {
    let company = Company {
        uplink_millis: 10,
        has_storage: true,
        devices: Some(0),
        checks_gateways: true,
        receivers: vec![receiver(InSite(0), CriticalOnly)],
        ..Company::new(&[5])
    };
    #[rustfmt::skip]
    let steps = vec![
        Silence(Host(4), 100), Wait(10),
        Break(Host(4), Total), Wait(60),
        Receiver(0, Down), Repair(Host(4)), Wait(33),
        Receiver(0, Working), Settle(15),
        Wait(0),
        Break(Cable(4), Total), Wait(14),
        Break(Cable(4), Pause), Wait(20),
        Break(Cable(4), Total), Wait(14),
        Break(Cable(4), Pause), Wait(20),
        Break(Cable(4), Total), Wait(14),
        Break(Cable(4), Pause), Wait(20),
        Break(Cable(4), Total), Wait(14),
        Repair(Cable(4)),
    ];
    #[rustfmt::skip]
    let queries = [
        (4, Check(4, Printer), 63..235), (3, Check(4, Printer), 244..265),
        (4, Check(4, Database), 56..268), (1, Check(4, Printer), 133..299),
        (3, Main(2, 4), 70..324), (1, Check(4, Printer), 248..333),
        (4, Check(4, Database), 135..392), (2, Check(4, Printer), 208..301),
        (2, Main(2, 4), 60..239), (4, Check(4, Printer), 197..358), (1, Main(1, 4), 171..210),
    ];
    assert_right_answers(&stored(1_798_782_840, company, steps), &queries);
}

#[test]
fn a_copy_has_no_uptime_in_a_short_cut_of_its_source() {
    let company = Company {
        design: Design::Tiers,
        labelling: Labelling::SomeZones,
        receivers: vec![receiver(OutOfBand, CriticalOnly)],
        ..Company::new(&[2, 2, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Cable(1), Total), Wait(65),
        Break(Switch(1), Total), Wait(129),
        Repair(Switch(1)), Wait(45),
        Repair(Cable(1)), Settle(15),
        Wait(0),
        Break(Uplink(2), Total), Wait(11),
        Break(Uplink(2), Pause), Wait(19),
        Break(Uplink(2), Total), Wait(11),
        Break(Uplink(2), Pause), Wait(19),
        Break(Uplink(2), Total), Wait(11),
        Break(Uplink(2), Pause), Wait(19),
        Break(Uplink(2), Total), Wait(11),
        Repair(Uplink(2)),
    ];
    #[rustfmt::skip]
    let queries = [
        (0, Main(0, 1), 114..169), (0, Main(3, 5), 389..428), (4, Main(1, 2), 187..240),
        (0, Main(2, 4), 398..426), (4, Main(1, 3), 123..286), (0, Main(2, 4), 162..348),
        (2, Main(0, 2), 201..256), (2, Main(2, 5), 399..569), (1, Main(2, 4), 130..154),
        (0, Main(1, 3), 75..103), (0, Main(3, 4), 92..143), (3, Main(3, 4), 195..221),
        (2, Main(2, 4), 211..391), (2, Main(2, 4), 356..384), (0, Main(3, 4), 340..370),
        (5, Main(3, 5), 210..343), (0, Main(2, 4), 445..479), (4, Main(2, 5), 222..599),
        (2, Main(3, 4), 381..440), (5, Main(1, 2), 275..295), (4, Main(0, 2), 81..285),
    ];
    assert_right_answers(&stored(1_798_791_767, company, steps), &queries);
}

#[test]
fn a_bot_that_restarted_in_an_outage_measures_its_end_at_once() {
    let company = Company {
        design: Design::Nat,
        labelling: Labelling::Zones,
        uplink_millis: 20,
        receivers: vec![receiver(InSite(0), CriticalOnly)],
        ..Company::new(&[2, 4])
    };
    #[rustfmt::skip]
    let steps = vec![
        Break(Switch(1), Total), Wait(65),
        RestartTogether, Wait(53),
        Break(Cable(1), Total), Wait(31),
        Repair(Switch(1)), Wait(135),
        Repair(Cable(1)),
    ];
    #[rustfmt::skip]
    let queries = [
        (5, Main(1, 3), 278..337), (2, Main(0, 3), 58..425), (3, Main(1, 3), 196..376),
        (1, Main(0, 3), 123..174), (3, Main(1, 4), 309..357), (3, Main(0, 3), 161..253),
        (5, Main(1, 4), 329..417), (5, Main(1, 2), 237..270), (0, Main(0, 1), 206..263),
        (1, Main(0, 3), 65..204), (0, Main(1, 5), 215..248), (5, Main(1, 3), 121..267),
        (4, Main(1, 2), 38..412), (5, Main(1, 3), 342..391), (1, Main(1, 2), 192..436),
        (1, Main(1, 4), 86..179), (4, Main(1, 4), 30..74), (0, Main(0, 2), 78..242),
        (1, Main(0, 4), 131..261), (4, Main(1, 2), 82..119), (5, Main(1, 4), 254..306),
        (2, Main(1, 3), 176..198), (2, Main(1, 4), 86..110), (0, Main(1, 3), 160..445),
        (3, Main(0, 2), 68..209), (1, Main(1, 3), 90..326), (1, Main(1, 2), 317..423),
        (4, Main(1, 4), 184..439), (5, Main(1, 2), 252..304),
    ];
    assert_right_answers(&stored(1_798_791_727, company, steps), &queries);
}

#[test]
fn a_failure_ends_if_only_its_begin_was_copied() {
    let company = Company {
        design: Design::Hubs,
        labelling: Labelling::Zones,
        uplink_millis: 10,
        receivers: vec![receiver(OutOfBand, Chat)],
        ..Company::new(&[2, 2, 2])
    };
    #[rustfmt::skip]
    let steps = vec![
        Silence(Host(5), 100), Wait(10),
        Break(Host(5), Total), Wait(60),
        Repair(Host(5)), RollingRestart, Wait(97),
    ];
    #[rustfmt::skip]
    let queries = [
        (1, Main(0, 5), 103..213), (1, Main(1, 5), 83..252), (0, Main(0, 5), 95..265),
        (3, Main(1, 5), 64..116), (5, Main(0, 5), 92..131), (3, Main(0, 5), 113..208),
    ];
    assert_right_answers(&stored(1_798_782_844, company, steps), &queries);
}
