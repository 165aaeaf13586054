//! Draws a company of five to twelve hosts, and one or two faults of a day that is otherwise healthy.

use fastrand::Rng;

use super::company::{Attachment, Company, Design, Labelling, Receiver};
use super::step::Damage::{Loss, Ports, Total};
use super::step::Step::{Break, Repair, Wait};
use super::step::{Part, Step, even_cuts, flaps};
use crate::bots::Condition;

/// For so many seconds the bots are green between two unrelated faults.
const CALM_BETWEEN: usize = 15;

/// Each feature and each disturbance is drawn by itself, so all of them meet.
pub(super) fn draw(seed: u64) -> (Company, Vec<Step>) {
    let mut rng = Rng::with_seed(seed ^ 0x64_7269_6c6c);
    let company = company(&mut rng);
    let mut author = Author { company: &company, rng };
    let mut steps = author.act();
    if author.one_in(4) {
        steps.push(Step::Settle(CALM_BETWEEN));
        steps.extend(author.act());
    }
    (company, steps)
}

pub(super) fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}

fn company(rng: &mut Rng) -> Company {
    use Design::{Flat, Hubs, Nat, Tiers};
    use Labelling::{Nothing, SomeZones, Zones, ZonesAndRacks};

    let design = pick(rng, &[Flat, Flat, Flat, Hubs, Nat, Tiers]);
    let site_count = match design {
        Flat => rng.usize(1..=3),
        Hubs | Nat => rng.usize(2..=3),
        Tiers => 3,
    };
    let mut sites = vec![2; site_count];
    // Small meshes are more frequent, because they cost less.
    let hosts = rng.usize(5..=12).min(rng.usize(5..=12));
    for _ in 2 * site_count..hosts {
        sites[rng.usize(..=site_count) % site_count] += 1;
    }
    let mut receivers = Vec::new();
    for _ in 0..pick(rng, &[1, 1, 2]) {
        let anywhere = Attachment::Site(rng.usize(..site_count));
        let out_of_band = Attachment::OutOfBand;
        let attachment = pick(rng, &[Attachment::Site(0), anywhere, out_of_band, out_of_band]);
        receivers.push(Receiver::chat(attachment));
    }
    let device_site = if design == Flat { rng.usize(..site_count) } else { 0 };
    Company {
        design,
        labelling: pick(rng, &[Nothing, SomeZones, Zones, ZonesAndRacks, ZonesAndRacks]),
        uplink_millis: if design == Tiers { 0 } else { pick(rng, &[1, 5, 10, 20]) },
        has_storage: sites[0] >= 3 && rng.u8(..5) < 2,
        devices: rng.bool().then_some(device_site),
        checks_gateways: rng.bool(),
        has_data_directories: rng.u8(..4) > 0,
        receivers,
        ..Company::new(&sites)
    }
}

/// Draws the steps for one company.
struct Author<'a> {
    company: &'a Company,
    rng: Rng,
}

impl Author<'_> {
    fn one_in(&mut self, count: u8) -> bool {
        self.rng.u8(..count) == 0
    }

    /// One or two faults from their begin to their repair, with the disturbances around them.
    fn act(&mut self) -> Vec<Step> {
        let mut steps = match self.rng.u8(..16) {
            0..=4 => self.outage(),
            5 | 6 => self.worsening(),
            7 | 8 => self.partial_repair(),
            9 => self.flapping(),
            10 => self.resizing(),
            11 => self.fault_within_fault(),
            12 | 13 => self.fault_outlasting_fault(),
            14 => self.maintenance(),
            _ => vec![self.restart(), Wait(40)],
        };
        if self.one_in(4) {
            self.add_restart(&mut steps);
        }
        if self.one_in(4) {
            self.add_receiver_trouble(&mut steps);
        }
        steps
    }

    /// Long enough for a message.
    fn lasting(&mut self) -> Step {
        Wait(self.rng.usize(65..=130))
    }

    fn host(&mut self) -> usize {
        self.rng.usize(self.company.hosts())
    }

    fn site(&mut self) -> usize {
        self.rng.usize(..self.company.sites.len())
    }

    fn small_part(&mut self) -> Part {
        let mut parts = vec![Part::Host(self.host()), Part::Host(self.host())];
        parts.push(Part::Cable(self.host()));
        if self.company.has_storage {
            parts.extend([Part::StoragePort(self.rng.usize(self.company.storage_hosts())); 3]);
        }
        parts.extend(self.company.device_services().into_iter().map(Part::Device));
        pick(&mut self.rng, &parts)
    }

    /// The site of a switch with several hosts.
    fn switch_site(&mut self) -> usize {
        let sites = 0..self.company.sites.len();
        let sites: Vec<_> =
            sites.filter(|site| self.company.switch_hosts(*site).len() > 1).collect();
        pick(&mut self.rng, &sites)
    }

    fn large_part(&mut self) -> Part {
        if self.company.sites.len() > 1 && self.rng.bool() {
            Part::Uplink(self.site())
        } else {
            Part::Switch(self.switch_site())
        }
    }

    fn any_part(&mut self) -> Part {
        if self.rng.bool() { self.small_part() } else { self.large_part() }
    }

    /// A part that can lose some of its packets.
    fn line(&mut self) -> Part {
        if self.company.sites.len() > 1 && self.rng.bool() {
            Part::Uplink(self.site())
        } else {
            Part::Cable(self.host())
        }
    }

    /// A small part whose fault can be told from that of another part.
    fn small_part_beside(&mut self, other: Part) -> Part {
        let lost = other.hosts(self.company);
        loop {
            let part = self.small_part();
            let hosts = part.hosts(self.company);
            let is_hidden = hosts.clone().any(|host| lost.contains(&host));
            // Without any hub, no bot can see which other hosts are gone.
            let takes_hubs = self.company.has_hubs()
                && (0..self.company.hubs).all(|hub| lost.contains(&hub) || hosts.contains(&hub));
            if matches!(other, Part::Uplink(_)) || !is_hidden && !takes_hubs {
                return part;
            }
        }
    }

    fn loss(&mut self, part: Part) -> Step {
        Break(part, Loss(pick(&mut self.rng, &[20, 30, 40])))
    }

    fn outage(&mut self) -> Vec<Step> {
        let part = self.any_part();
        vec![Break(part, Total), self.lasting(), Repair(part)]
    }

    fn worsening(&mut self) -> Vec<Step> {
        let part = self.line();
        vec![self.loss(part), self.lasting(), Break(part, Total), Wait(65), Repair(part)]
    }

    fn partial_repair(&mut self) -> Vec<Step> {
        let part = self.line();
        vec![Break(part, Total), Wait(65), self.loss(part), self.lasting(), Repair(part)]
    }

    fn flapping(&mut self) -> Vec<Step> {
        let cuts = even_cuts(self.rng.usize(10..=15), self.rng.usize(10..=20));
        flaps(self.line(), cuts)
    }

    /// A switch loses more ports, or gets some of them back.
    fn resizing(&mut self) -> Vec<Step> {
        let site = self.switch_site();
        let part = Part::Switch(site);
        let mut stages = [Ports(self.rng.usize(1..self.company.switch_hosts(site).len())), Total];
        self.rng.shuffle(&mut stages);
        vec![Break(part, stages[0]), Wait(65), Break(part, stages[1]), self.lasting(), Repair(part)]
    }

    fn fault_within_fault(&mut self) -> Vec<Step> {
        let inner = self.large_part();
        let outer = self.small_part_beside(inner);
        let mut steps = vec![Break(outer, Total), Wait(65)];
        steps.extend([Break(inner, Total), self.lasting(), Repair(inner)]);
        steps.extend([Wait(45), Repair(outer)]);
        steps
    }

    fn fault_outlasting_fault(&mut self) -> Vec<Step> {
        let first = self.large_part();
        let second = self.small_part_beside(first);
        let mut steps = vec![Break(first, Total), Wait(65)];
        steps.extend([Break(second, Total), Wait(self.rng.usize(20..=70))]);
        steps.extend([Repair(first), Wait(135), Repair(second)]);
        steps
    }

    /// A fault within a silence. In one of three cases it outlasts the silence.
    fn maintenance(&mut self) -> Vec<Step> {
        let part = self.any_part();
        let seconds = if self.one_in(3) { 220 } else { 60 };
        vec![Step::Silence(part, 100), Wait(10), Break(part, Total), Wait(seconds), Repair(part)]
    }

    fn restart(&mut self) -> Step {
        pick(&mut self.rng, &[Step::RollingRestart, Step::RestartTogether])
    }

    /// Adds a restart after a long wait, or just after the last repair.
    fn add_restart(&mut self, steps: &mut Vec<Step>) {
        let waits = (0..steps.len()).filter(|index| matches!(steps[*index], Wait(65..)));
        let places: Vec<_> = waits.map(|index| index + 1).chain([steps.len()]).collect();
        let place = pick(&mut self.rng, &places);
        steps.splice(place..place, [self.restart(), Wait(self.rng.usize(10..=100))]);
    }

    /// Lets a receiver fail or be slow between two steps, or until after the last repair.
    fn add_receiver_trouble(&mut self, steps: &mut Vec<Step>) {
        let number = self.rng.usize(..self.company.receivers.len());
        let slow = Condition::Slow(self.rng.u64(2..=12));
        let condition = pick(&mut self.rng, &[Condition::Down, Condition::Failing, slow]);
        let begin = self.rng.usize(..steps.len());
        let waits = (begin..steps.len()).filter(|index| matches!(steps[*index], Wait(_)));
        let ends: Vec<_> = waits.map(|index| index + 1).chain([steps.len()]).collect();
        let end = pick(&mut self.rng, &ends);
        if end == steps.len() {
            steps.push(Wait(self.rng.usize(20..=80)));
            steps.push(Step::Receiver(number, Condition::Working));
        } else {
            steps.insert(end, Step::Receiver(number, Condition::Working));
        }
        steps.insert(begin, Step::Receiver(number, condition));
    }
}
