//! Plays faults on the line between two zones, and checks the messages that people get.
//!
//! All bots have the real core and monitor, and a receiver with the default options.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use canary_alerts::MessageKind;
use canary_core::{Config, Labels};
use canary_insight::pulse::FactKind;
use canary_insight::{Observation, Severity};
use canary_sim::bots::{Behaviour, Bots, Message, Pager};
use canary_sim::{Clock, Effect, HostId, Impairment, Line, Link, World};

use Told::{Critical, Resolved, Warning};

/// The first three are in zone a, with the receiver.
const HOSTS: usize = 6;
/// Seconds in which the bots learn the baseline.
const WARM_UP: u64 = 90;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Told {
    Warning,
    Critical,
    Resolved,
}

struct Mesh {
    world: World,
    bots: Bots,
    /// The hosts that reach the receiver while the line works.
    senders: Range<usize>,
    /// Each message with its second after the warm-up, and its summary.
    messages: Vec<(u64, Told, String)>,
    /// That of the latest message.
    severity: Option<Severity>,
    notices: BTreeSet<String>,
    /// The seconds in which any bot was not green.
    not_green: u64,
    /// The seconds in which some bots were green, and others were not.
    disagreed: u64,
}

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// A steady line with this round trip.
fn line(round_trip_millis: u64) -> Line {
    Line::LOCAL.longer_by(millis(round_trip_millis))
}

/// Makes a round trip longer by so much.
fn longer(by_millis: u64) -> Option<Effect> {
    Some(Effect::Delay(millis(by_millis) / 2))
}

fn loss(share: f64) -> Option<Effect> {
    Some(Effect::Drop(share))
}

const CUT: Option<Effect> = Some(Effect::Drop(1.0));

impl Mesh {
    /// Zone b is behind this line.
    fn new(line: Line) -> Self {
        Self::with_zones([0, 0, 0, 1, 1, 1], [Line::LOCAL, line, line])
    }

    /// Each host is in the zone with this number, and each zone is behind its line.
    fn with_zones(zones: [usize; HOSTS], lines: [Line; 3]) -> Self {
        let mut world = World::new(7, Config::default(), Link::default());
        world.start_pulses(7);
        for (seed, line) in (1..).zip(lines) {
            world.add_uplink(line, seed);
        }
        let mut bots = Bots::new(vec![Pager::new(1, Behaviour::Chat)]);
        for host in 0..HOSTS {
            let zone = ["a", "b", "c"][zones[host]];
            let labels = Labels::new([("zone".to_owned(), zone.to_owned())]).unwrap();
            let seeds = world.seeds_of(HostId(host));
            let id = world.add_labelled(&format!("{zone}{host}"), labels, &seeds);
            world.set_uplink(id, zones[host]);
            world.set_clock(id, Clock { ahead_micros: 0, drift_ppm: 0 });
            bots.give_directory(id);
            bots.attach(&world, id);
        }
        let notices = BTreeSet::new();
        Self {
            world,
            bots,
            senders: 0..HOSTS,
            messages: Vec::new(),
            severity: None,
            notices,
            not_green: 0,
            disagreed: 0,
        }
    }

    /// A mesh that has learned the baseline.
    fn settled(line: Line) -> Self {
        let mut mesh = Self::new(line);
        mesh.pass(WARM_UP, None);
        mesh.not_green = 0;
        mesh.disagreed = 0;
        mesh
    }

    /// Lets time pass while the packets between the zones suffer an effect.
    fn pass(&mut self, seconds: u64, effect: Option<Effect>) -> &mut Self {
        self.pass_where(seconds, effect, |from, to| from / 3 != to / 3)
    }

    /// The same for the packets from some hosts to some others.
    fn pass_where(
        &mut self,
        seconds: u64,
        effect: Option<Effect>,
        is_hit: fn(usize, usize) -> bool,
    ) -> &mut Self {
        let row = |from: usize| (0..=HOSTS).map(|to| from != to && is_hit(from, to)).collect();
        let impairment =
            |effect| Impairment { packets: (0..=HOSTS).map(row).collect(), effect, share: 1.0 };
        self.world.impair(effect.map(impairment).into_iter().collect());
        let unrouted =
            (0..HOSTS).filter(|host| !self.senders.contains(host) || *host >= 3 && effect == CUT);
        self.bots.pagers[0].unrouted = unrouted.map(HostId).collect();
        for _ in 0..seconds {
            self.bots.run_second(&mut self.world);
            for message in std::mem::take(&mut self.bots.pagers[0].messages) {
                self.receive(&message);
            }
            let mut green = 0;
            for host in self.world.ids() {
                let Some(Observation { main: view, .. }) = self.bots.observation(host) else {
                    continue;
                };
                green += usize::from(view.assessment.is_green);
                let notices = view.pulse.facts.iter().filter(|fact| fact.kind == FactKind::Latency);
                self.notices.extend(notices.map(|fact| fact.text.clone()));
            }
            self.not_green += u64::from(green < HOSTS);
            self.disagreed += u64::from(green > 0 && green < HOSTS);
        }
        self
    }

    fn repeat(&mut self, times: usize, cut: u64, pause: u64) -> &mut Self {
        for _ in 0..times {
            self.pass(cut, CUT).pass(pause, None);
        }
        self
    }

    /// Stops all bots, and starts them with their data directories.
    fn restart(&mut self) -> &mut Self {
        for host in (0..HOSTS).map(HostId) {
            self.bots.stop(&mut self.world, host);
        }
        self.pass(5, None);
        for host in (0..HOSTS).map(HostId) {
            let seeds = self.world.seeds_of(host);
            self.bots.start(&mut self.world, host, &seeds);
        }
        self
    }

    #[track_caller]
    fn assert_first_says(&self, words: &[&str]) {
        let (_, _, summary) = &self.messages[0];
        assert!(words.iter().all(|word| summary.contains(word)), "{summary}");
    }

    fn receive(&mut self, message: &Message) {
        let alert = &message.alert;
        let told = match (alert.kind, alert.severity) {
            (MessageKind::Ended, _) => Resolved,
            (_, Severity::Warning) => Warning,
            (_, Severity::Critical) => Critical,
        };
        // Alertmanager ends only the alert that has the same severity.
        let before = self.severity.replace(alert.severity);
        assert!(told != Resolved || before == self.severity, "{:?}", self.messages);
        let second = message.arrived.as_secs().saturating_sub(WARM_UP);
        self.messages.push((second, told, alert.incident.text.summary.clone()));
    }

    /// Asserts which messages were sent, each within a range of seconds.
    #[track_caller]
    fn assert_told(&self, expected: &[(Told, Range<u64>)]) {
        let fits = self.messages.len() == expected.len()
            && self
                .messages
                .iter()
                .zip(expected)
                .all(|((at, told, _), (wanted, within))| told == wanted && within.contains(at));
        assert!(fits, "{:#?}", self.messages);
    }
}

#[test]
fn working_lines_are_green_and_send_nothing() {
    for line in [Line::IN_USE, Line::BUSY_SATELLITE] {
        let mut mesh = Mesh::settled(line);
        mesh.pass(1200, None).assert_told(&[]);
        assert!(mesh.not_green <= 12, "{}: not green for {} s", line.name, mesh.not_green);
    }
}

#[test]
fn a_longer_route_is_a_notice_with_the_figures_of_ping() {
    for (baseline, added, figures) in
        [(7, 6, "15 ms instead of 10 ms"), (78, 30, "110 ms instead of 8")]
    {
        let mut mesh = Mesh::settled(line(baseline));
        mesh.pass(400, longer(added)).assert_told(&[]);
        assert_eq!(mesh.not_green, 0);
        assert!(mesh.notices.iter().any(|text| text.contains(figures)), "{:?}", mesh.notices);
    }
}

#[test]
fn the_greater_a_delay_the_sooner_it_is_a_warning() {
    for (baseline, added, within) in
        [(8, 25, 180..250), (8, 50, 130..190), (8, 390, 60..110), (0, 20, 30..50)]
    {
        let mut mesh = Mesh::settled(line(baseline));
        mesh.pass(330, longer(added)).pass(400, None);
        mesh.assert_told(&[(Warning, within), (Resolved, 330..730)]);
        assert!(mesh.disagreed <= 30, "{} s", mesh.disagreed);
    }
}

#[test]
fn a_download_that_fills_a_line_for_a_minute_is_only_a_notice() {
    let mut mesh = Mesh::settled(line(18));
    mesh.pass(60, longer(150)).pass(300, None).assert_told(&[]);
    assert!(mesh.not_green == 0 && !mesh.notices.is_empty(), "{} s", mesh.not_green);
}

#[test]
fn a_line_that_is_congested_again_after_a_pause_is_one_warning() {
    let mut mesh = Mesh::settled(line(8));
    mesh.pass(300, longer(300)).pass(180, None).pass(200, longer(300)).pass(400, None);
    mesh.assert_told(&[(Warning, 60..120), (Resolved, 680..1080)]);
}

#[test]
fn a_loss_is_a_warning_by_its_size_even_from_the_first_minute() {
    let mut mesh = Mesh::new(line(38));
    mesh.pass(400, Some(Effect::Drop(0.05))).assert_told(&[(Warning, 0..150)]);
    let (_, _, summary) = &mesh.messages[0];
    assert!(summary.contains("new connections takes over a second"), "{summary}");
}

#[test]
fn a_low_loss_is_a_warning_on_a_line_that_lost_nothing_before() {
    let mut mesh = Mesh::settled(line(13));
    mesh.pass_where(1500, loss(0.012), |from, to| from < 3 && to >= 3).pass(700, None);
    mesh.assert_told(&[(Warning, 180..300), (Resolved, 1500..2200)]);
    mesh.assert_first_says(&["from zone a to zone b", "estimated 10 Mbit/s"]);
    assert!(mesh.disagreed <= 30, "{} s", mesh.disagreed);
}

#[test]
fn a_low_loss_is_placed_on_the_line_between_two_of_three_zones() {
    let mut mesh = Mesh::with_zones([0, 0, 1, 1, 2, 2], [line(20); 3]);
    mesh.pass(WARM_UP, None).pass_where(400, loss(0.01), |from, to| from / 2 + to / 2 == 1);
    mesh.assert_told(&[(Warning, 180..330)]);
    mesh.assert_first_says(&["between zone a and zone b"]);
}

#[test]
fn the_baseline_loss_of_a_line_outlasts_a_restart_of_all_bots() {
    let mut clean = Mesh::settled(line(38));
    clean.pass(100, None).restart().pass(400, loss(0.01)).assert_told(&[(Warning, 280..450)]);
    let mut lossy = Mesh::new(line(38));
    lossy.pass(600, loss(0.01)).restart().pass(600, loss(0.01)).assert_told(&[]);
}

#[test]
fn a_low_loss_for_two_minutes_is_no_warning_on_a_long_line() {
    let mut mesh = Mesh::settled(line(13));
    mesh.pass(120, loss(0.012)).pass(400, None).assert_told(&[]);
    assert_eq!(mesh.not_green, 0);
}

#[test]
fn a_slow_host_is_the_culprit_even_if_only_its_neighbours_suffer() {
    for far in [line(20), line(200), Line::IN_USE.longer_by(millis(20)), Line::BUSY_SATELLITE] {
        let mut mesh = Mesh::settled(far);
        mesh.pass_where(300, Some(Effect::Delay(millis(8))), |from, _| from == 1);
        mesh.assert_told(&[(Warning, 30..90)]);
        mesh.assert_first_says(&["trips to a1 ", " from all other nodes have been taking "]);
    }
}

#[test]
fn paths_that_change_without_impact_tell_an_uplink_from_the_line_between_two_zones() {
    let uplink: fn(usize, usize) -> bool = |from, to| (from < 2) != (to < 2);
    let between: fn(usize, usize) -> bool = |from, to| from / 2 + to / 2 == 1;
    for (is_hit, words) in [(uplink, "and the other 4"), (between, "and zone b")] {
        let mut mesh = Mesh::with_zones([0, 0, 1, 1, 2, 2], [line(4), line(4), line(80)]);
        mesh.pass(WARM_UP, None).pass_where(330, longer(25), is_hit);
        mesh.assert_told(&[(Warning, 150..300)]);
        mesh.assert_first_says(&["zone a", words]);
    }
}

#[test]
fn a_return_to_a_longer_route_is_no_fault() {
    let mut mesh = Mesh::new(line(50));
    mesh.pass(WARM_UP, longer(110)).pass(700, None).pass(400, longer(110)).assert_told(&[]);
    mesh.pass(300, longer(400)).assert_told(&[(Warning, 1100..1400)]);
}

#[test]
fn a_heavy_loss_is_a_warning_within_a_minute_unless_it_is_a_burst() {
    for (loss, within) in [(0.08, 30..60), (0.2, 30..45)] {
        let mut mesh = Mesh::settled(line(18));
        mesh.pass(15, Some(Effect::Drop(loss))).pass(30, None).assert_told(&[]);
        let mut mesh = Mesh::settled(line(18));
        mesh.pass(60, Some(Effect::Drop(loss))).assert_told(&[(Warning, within)]);
    }
}

#[test]
fn an_outage_is_shown_at_once_and_sent_only_if_it_lasts() {
    let mut mesh = Mesh::settled(line(18));
    mesh.pass(27, CUT);
    assert!(mesh.not_green >= 20, "{} s", mesh.not_green);
    mesh.pass(700, None).assert_told(&[]);
    mesh.pass(60, CUT).pass(200, None);
    // The repair at 787 s is known within 5 s, and the quiet time of 30 s follows.
    mesh.assert_told(&[(Critical, 757..772), (Resolved, 787..823)]);
}

#[test]
fn breaks_of_a_wan_are_a_warning_if_they_fill_enough_time() {
    let mut mesh = Mesh::settled(line(18));
    mesh.repeat(6, 1, 240).repeat(3, 2, 150).assert_told(&[]);
    let mut mesh = Mesh::settled(line(18));
    mesh.repeat(12, 2, 23).assert_told(&[(Warning, 50..200)]);
}

#[test]
fn short_outages_that_repeat_are_one_alert_that_is_critical_if_many_connections_fail() {
    let mut mesh = Mesh::settled(line(18));
    mesh.repeat(6, 12, 110).pass(700, None);
    mesh.assert_told(&[(Warning, 244..300), (Resolved, 620..1432)]);
    let mut mesh = Mesh::settled(line(18));
    mesh.repeat(8, 20, 20).pass(700, None);
    mesh.assert_told(&[(Critical, 30..130), (Resolved, 300..1020)]);
}

#[test]
fn short_outages_that_repeat_are_sent_whichever_bot_is_the_only_one_with_the_receiver() {
    for sender in 0..3 {
        let mut mesh = Mesh::settled(line(18));
        mesh.senders = sender..sender + 1;
        mesh.repeat(5, 12, 60).assert_told(&[(Warning, 150..300)]);
    }
}

#[test]
fn an_outage_that_cut_off_the_receiver_is_a_warning_and_its_end_afterwards() {
    let mut mesh = Mesh::settled(line(18));
    mesh.senders = 0..0;
    mesh.pass(100, CUT).pass(60, None).senders = 0..HOSTS;
    mesh.pass(200, None).assert_told(&[(Warning, 160..260), (Resolved, 160..300)]);
    assert!(mesh.messages[0].2.contains("It has already recovered"), "{:?}", mesh.messages);
}

#[test]
fn a_flapping_line_that_dies_wakes_somebody_whichever_bot_sent_the_warning() {
    for sender in 0..3 {
        let mut mesh = Mesh::settled(line(18));
        mesh.repeat(3, 12, 110).senders = sender..sender + 1;
        mesh.pass(120, CUT).assert_told(&[(Warning, 244..300), (Critical, 396..450)]);
    }
}
