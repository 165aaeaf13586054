//! Shows that the judge accepts right messages, and finds each kind of planted mistake.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_alerts::MessageKind;
use canary_insight::{Culprit, Id, IncidentState, Severity};

use super::company::{Attachment, Company, Design, Labelling, Receiver, Service};
use super::record::Record;
use super::step::{Damage, Part, Step, even_cuts, flaps};
use super::{Drill, Kind, Origin, Story, play};
use crate::bots::Message;
use crate::trial::Detail;
use crate::world::HostId;

/// The fault lasts from the second 60 to the second 200.
const REPAIRED: u64 = 200;
const OPENING: usize = 0;
const END: usize = 1;

/// The last of five hosts loses its power.
fn dead_host() -> Drill {
    let host = Part::Host(4);
    Drill {
        origin: Origin::Drawn,
        seed: 1,
        company: Company::new(&[5]),
        steps: vec![Step::Break(host, Damage::Total), Step::Wait(140), Step::Repair(host)],
        is_undiagnosed: false,
    }
}

fn kinds(drill: &Drill, record: &Record) -> BTreeSet<Kind> {
    drill.judge(record).1.iter().map(|violation| violation.kind).collect()
}

fn send_at(message: &mut Message, second: u64) {
    message.sent = Duration::from_secs(second);
    message.arrived = message.sent;
}

fn incident(message: &mut Message) -> &mut IncidentState {
    message.alert.members.clear();
    Arc::make_mut(&mut message.alert.incident)
}

fn blame(message: &mut Message, name: &str) {
    incident(message).culprit = Culprit::Node(name.parse().unwrap());
}

/// Adds a warning under another id, with its end.
fn add_alert(messages: &mut Vec<Message>, id: u64, sender: usize, seconds: [u64; 2]) {
    for (index, second) in [OPENING, END].into_iter().zip(seconds) {
        let mut copy = Message { sender: HostId(sender), ..messages[index].clone() };
        incident(&mut copy).id = Id(id);
        copy.alert.severity = Severity::Warning;
        send_at(&mut copy, second);
        messages.push(copy);
    }
}

/// Changes the messages of the only receiver.
type Mistake = fn(&mut Vec<Message>);

const MISTAKES: [(&[Kind], Mistake); 22] = [
    (&[], |_| {}),
    (&[Kind::NoEnd], |messages| messages.truncate(1)),
    (&[Kind::NoEnd, Kind::ExtraEnd], |messages| incident(&mut messages[END]).id = Id(1)),
    (&[Kind::ExtraEnd], |messages| messages.push(messages[END].clone())),
    (&[Kind::OtherLabels], |messages| messages[END].alert.labels.zone.clear()),
    (&[Kind::OtherLabels], |messages| messages[END].alert.severity = Severity::Warning),
    (&[Kind::Duplicate], |messages| add_alert(messages, 1, 0, [150, 220])),
    (&[Kind::Unnamed, Kind::Untold], Vec::clear),
    (&[], |messages| send_at(&mut messages[OPENING], 120)),
    (&[Kind::NamedLate], |messages| send_at(&mut messages[OPENING], 121)),
    (&[Kind::Unnamed], |messages| messages[OPENING].is_page = false),
    (&[Kind::Unnamed], |messages| {
        messages.iter_mut().for_each(|message| message.alert.severity = Severity::Warning);
    }),
    (&[Kind::NamedLate, Kind::Untold], |messages| send_at(&mut messages[OPENING], 170)),
    (&[Kind::EarlyEnd, Kind::ResolvedWhileDown], |messages| send_at(&mut messages[END], 150)),
    (&[Kind::Stuck], |messages| send_at(&mut messages[END], REPAIRED + 130)),
    (&[Kind::Unnamed, Kind::WrongHosts], |messages| blame(&mut messages[OPENING], "a2")),
    (&[Kind::Unnamed, Kind::PageWithoutFault, Kind::Untold], |messages| {
        blame(&mut messages[OPENING], "z9");
    }),
    (&[Kind::EndWithoutSubject], |messages| blame(&mut messages[END], "unknown")),
    (&[Kind::PageAfterRepair], |messages| add_alert(messages, 1, 0, [250, 260])),
    (&[Kind::Repeated], |messages| messages.push(messages[OPENING].clone())),
    (&[Kind::PagedAgain, Kind::ResolvedWhileDown], |messages| {
        add_alert(messages, 1, 0, [151, 220]);
        send_at(&mut messages[END], 150);
    }),
    (&[Kind::NamedLate, Kind::Untold, Kind::CriticalWhenOver], |messages| {
        send_at(&mut messages[OPENING], REPAIRED + 40);
        send_at(&mut messages[END], REPAIRED + 50);
    }),
];

fn planted(honest: &Record, mistake: Mistake) -> Record {
    let mut record = honest.clone();
    mistake(&mut record.messages[0]);
    record.messages[0].sort_by_key(|message| message.arrived);
    record
}

#[test]
fn each_planted_mistake_is_found_and_nothing_else() {
    let drill = dead_host();
    let honest = play::play(&drill, Detail::Misses);
    for (number, (expected, mistake)) in MISTAKES.into_iter().enumerate() {
        let found = kinds(&drill, &planted(&honest, mistake));
        assert_eq!(found, expected.iter().copied().collect(), "mistake {number}");
    }

    let mut silenced = honest.clone();
    silenced.faults[0].silenced_until = 300;
    assert_eq!(kinds(&drill, &silenced), [Kind::PageInSilence].into());
    assert_eq!(kinds(&drill, &planted(&silenced, Vec::clear)), [].into());

    let mut forgotten = planted(&honest, |messages| messages.truncate(1));
    forgotten.memory_losses.push(100);
    assert_eq!(kinds(&drill, &forgotten), [].into());
}

#[test]
fn the_far_side_of_a_cut_may_open_one_additional_id() {
    let switch = Part::Switch(0);
    let steps = vec![Step::Break(switch, Damage::Total), Step::Wait(140), Step::Repair(switch)];
    let drill = Drill { steps, ..dead_host() };
    let mut honest = play::play(&drill, Detail::Misses);
    let id = honest.messages[0][OPENING].alert.incident.id;
    honest.messages[0].retain(|message| message.alert.incident.id == id);

    let one_additional = planted(&honest, |messages| add_alert(messages, 1, 1, [150, 230]));
    assert_eq!(kinds(&drill, &one_additional), [].into());
    let two_additional = planted(&honest, |messages| {
        add_alert(messages, 1, 1, [150, 230]);
        add_alert(messages, 2, 2, [150, 230]);
    });
    assert_eq!(kinds(&drill, &two_additional), [Kind::AdditionalId].into());
}

#[test]
fn each_page_that_names_nothing_new_is_counted() {
    let drill = dead_host();
    let honest = play::play(&drill, Detail::Misses);
    let mistakes: [(u64, Mistake); 3] = [
        (0, |_| {}),
        (1, |messages| messages.push(messages[OPENING].clone())),
        (2, |messages| {
            add_alert(messages, 1, 0, [150, 220]);
            add_alert(messages, 2, 0, [250, 260]);
        }),
    ];
    for (too_many, mistake) in mistakes {
        assert_eq!(drill.judge(&planted(&honest, mistake)).0.tally.sum("too-many"), too_many);
    }
}

#[test]
fn an_open_alert_covers_a_second_outage_only_if_its_victim_has_not_recovered() {
    for (pause, is_covered) in [(20, true), (120, false)] {
        let outage = dead_host().steps;
        let steps = [&outage[..], &[Step::Wait(pause)], &outage[..]].concat();
        let drill = Drill { steps, ..dead_host() };
        let played = play::play(&drill, Detail::Misses);
        assert!(!kinds(&drill, &played).contains(&Kind::Unnamed), "{pause}");
        let one_alert = planted(&played, |messages| drop(messages.drain(1..messages.len() - 1)));
        assert_eq!(!kinds(&drill, &one_alert).contains(&Kind::Unnamed), is_covered, "{pause}");
    }
}

fn story(name: &str) -> (Drill, Record) {
    let drill = Story::named(name).unwrap().drill(1);
    let honest = play::play(&drill, Detail::Misses);
    assert_eq!(kinds(&drill, &honest), [].into(), "{name}");
    (drill, honest)
}

#[test]
fn an_end_early_in_a_relapse_is_found() {
    let (drill, honest) = story("database-relapses");
    let early = planted(&honest, |messages| send_at(&mut messages[END], 60 + 70));
    assert!(kinds(&drill, &early).contains(&Kind::ResolvedWhileDown));
}

#[test]
fn a_check_needs_no_page_of_its_own_only_if_the_same_fault_broke_it() {
    let [database, exporter] = [Service::Database, Service::Exporter].map(Part::Device);
    let (server, _) = story("server-dies");
    let mut steps = [database, exporter].map(|part| Step::Break(part, Damage::Total)).to_vec();
    steps.extend([Step::Wait(120), Step::Repair(database), Step::Repair(exporter)]);
    let two_ports = Drill { steps, ..server.clone() };
    for (drill, is_excused) in [(server, true), (two_ports, false)] {
        let only_exporter = planted(&play::play(&drill, Detail::Misses), |messages| {
            incident(&mut messages[OPENING]).checks = vec![Service::Exporter.check()];
        });
        assert_eq!(!kinds(&drill, &only_exporter).contains(&Kind::Unnamed), is_excused);
    }
}

#[test]
fn a_batch_may_wait_for_five_minutes_but_only_in_a_storm() {
    const BATCH: usize = 3;
    let (drill, honest) = story("hosts-die-one-by-one");
    let mistakes: [Mistake; 2] = [
        |messages| {
            let too_late = messages[BATCH].arrived.as_secs() + 40;
            send_at(&mut messages[BATCH], too_late);
        },
        |messages| drop(messages.remove(0)),
    ];
    for mistake in mistakes {
        assert!(kinds(&drill, &planted(&honest, mistake)).contains(&Kind::NamedLate));
    }
}

#[test]
fn a_silenced_warning_excuses_no_missing_page() {
    let (drill, honest) = story("silenced-warning");
    let no_page = planted(&honest, |messages| {
        messages.retain(|message| message.alert.severity == Severity::Warning);
    });
    assert!(kinds(&drill, &no_page).contains(&Kind::Unnamed));
}

#[test]
fn a_drawn_drill_repairs_all_that_it_breaks() {
    for seed in 0..2000 {
        let drill = Drill::draw(seed);
        let mut broken = Vec::new();
        for step in &drill.steps {
            match step {
                Step::Break(part, _) => broken.push(*part),
                Step::Repair(part) => broken.retain(|other| other != part),
                _ => {}
            }
        }
        assert!(broken.is_empty() && (1..=12).contains(&drill.company.hosts().len()), "{drill:?}");
    }
}

#[test]
fn a_list_with_a_message_too_few_or_too_many_is_found() {
    let drill = dead_host();
    let honest = play::play(&drill, Detail::Misses);
    let mut incomplete = honest.clone();
    incomplete.listings.last_mut().unwrap().messages.remove(OPENING);
    assert_eq!(kinds(&drill, &incomplete), [Kind::NotListed].into());
    let mut invented = honest;
    invented.confirmed[0].remove(END);
    assert_eq!(kinds(&drill, &invented), [Kind::ListedUnsent].into());
}

/// The cable of a host that only dials out fails in these seconds.
fn flapping_spoke(cuts: impl IntoIterator<Item = Range<usize>>) -> Drill {
    let company = Company {
        design: Design::Nat,
        hubs: 2,
        receivers: vec![Receiver::chat(Attachment::Site(0))],
        ..Company::new(&[2, 3])
    };
    Drill { company, steps: flaps(Part::Cable(4), cuts), ..dead_host() }
}

#[test]
fn the_third_short_outage_of_a_host_that_only_dials_out_gets_a_message() {
    let record = play::play(&flapping_spoke([0..14, 150..164, 300..314]), Detail::Misses);
    let [opening, _end] = &record.messages[0][..] else { panic!("{:#?}", record.messages) };
    assert!((360..375).contains(&opening.arrived.as_secs()), "{opening:#?}");
    assert_eq!(opening.alert.incident.culprit, Culprit::Node("b3".parse().unwrap()));
    assert_eq!(opening.alert.incident.outages.len(), 3);
    assert_eq!(opening.alert.severity, Severity::Warning);
}

#[test]
fn short_outages_of_a_host_that_only_dials_out_get_no_message_if_they_are_rare() {
    let record = play::play(&flapping_spoke([0..14, 400..414, 800..814]), Detail::Misses);
    assert!(record.messages[0].is_empty(), "{:#?}", record.messages);
}

#[test]
fn a_warning_about_a_loss_keeps_its_id_when_it_becomes_a_critical_series() {
    let company = Company {
        design: Design::Nat,
        hubs: 2,
        checks_gateways: true,
        receivers: vec![Receiver::chat(Attachment::OutOfBand)],
        ..Company::new(&[2, 4, 3])
    };
    let steps = flaps(Part::Cable(5), even_cuts(13, 18));
    let record = play::play(&Drill { company, steps, seed: 9, ..dead_host() }, Detail::Misses);
    let alerts = Vec::from_iter(record.messages[0].iter().map(|message| &message.alert));
    assert_eq!([alerts[0].severity, alerts[1].severity], [Severity::Warning, Severity::Critical]);
    assert!(alerts.iter().all(|alert| alert.incident.id == alerts[0].incident.id), "{alerts:#?}");
}

/// The opening messages while a part fails four times. All hosts check two devices in the first site.
fn openings_in_flaps(
    company: Company,
    part: Part,
    [cut, pause]: [usize; 2],
    seed: u64,
) -> Vec<Message> {
    let receivers = vec![Receiver::chat(Attachment::OutOfBand)];
    let company = Company { devices: Some(0), receivers, ..company };
    let drill = Drill { company, steps: flaps(part, even_cuts(cut, pause)), seed, ..dead_host() };
    let mut messages = play::play(&drill, Detail::Misses).messages.remove(0);
    messages.retain(|message| message.alert.kind == MessageKind::Opened);
    assert!(!messages.is_empty(), "{drill:?}");
    messages
}

#[test]
fn a_check_behind_a_link_that_flaps_is_not_down_across_its_pauses() {
    for (sites, part) in [([3, 2], Part::Cable(4)), ([4, 2], Part::Uplink(1))] {
        for seed in [2, 3, 5] {
            for message in openings_in_flaps(Company::new(&sites), part, [20, 8], seed) {
                assert!(message.alert.incident.checks.is_empty(), "{seed}: {message:#?}");
            }
        }
    }
}

#[test]
fn a_host_that_flaps_sends_no_warning_while_it_is_cut_off() {
    for seed in [2, 6, 8, 10, 11] {
        let openings = openings_in_flaps(Company::new(&[3, 2]), Part::Cable(4), [10, 20], seed);
        for message in openings.iter().filter(|message| message.sender == HostId(4)) {
            assert_eq!(message.alert.severity, Severity::Critical, "{seed}: {message:#?}");
        }
    }
}

#[test]
fn a_series_that_has_an_alert_gets_no_second_one_as_a_loss() {
    for seed in 2..=5 {
        let company = Company { design: Design::Tiers, hubs: 2, ..Company::new(&[2, 2, 2]) };
        let openings = openings_in_flaps(company, Part::Uplink(1), [15, 10], seed);
        let ids = BTreeSet::from_iter(openings.iter().map(|message| message.alert.incident.id));
        assert_eq!(ids.len(), 1, "{seed}: {openings:#?}");
    }
}

/// It finds the hosts that only dial it dead after half a minute, and those may measure the checks.
#[test]
fn a_lone_host_of_a_middle_tier_names_its_checks_with_its_cut() {
    let company = Company {
        design: Design::Tiers,
        labelling: Labelling::Nothing,
        devices: Some(0),
        receivers: vec![Receiver::chat(Attachment::OutOfBand)],
        ..Company::new(&[2, 2, 6])
    };
    for (cable, seed) in [(Part::Cable(2), 1), (Part::Cable(2), 2), (Part::Cable(3), 3)] {
        let steps = vec![Step::Break(cable, Damage::Total), Step::Wait(140), Step::Repair(cable)];
        let drill = Drill { company: company.clone(), steps, seed, ..dead_host() };
        let (outcome, violations) = drill.judge(&play::play(&drill, Detail::Misses));
        assert!(violations.is_empty(), "{seed}: {violations:#?}\n{}", outcome.script.join("\n"));
    }
}
