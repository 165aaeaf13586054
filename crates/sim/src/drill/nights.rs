//! Draws drills with more trouble than one fault on a healthy day: meshes of one to three bots,
//! collapses, new faults beside old ones, relapses, and bots that stand still.

use fastrand::Rng;

use super::company::{Attachment, Company, Design, Labelling};
use super::draw::pick;
use super::step::Damage::{Starved, Total};
use super::step::Step::{Break, Repair, Silence, Wait};
use super::step::{Part, Step};

/// The age in seconds of a fault that is hours old.
const HOURS: std::ops::RangeInclusive<usize> = 7_200..=10_800;
/// Hours take long to simulate, so only meshes of at most so many hosts get them.
const HOURS_HOSTS_MAX: usize = 5;

pub(super) fn draw(rng: &mut Rng) -> (Company, Vec<Step>) {
    let company = company(rng);
    let mut author = Author { company: &company, rng };
    let has_peers = company.hosts().len() > 1;
    let steps = match author.rng.u8(..12) {
        0 => author.outage(),
        1 | 2 if has_peers => author.collapse(),
        3 | 4 if has_peers => author.stalled_bot(),
        5..=7 => author.relapse(),
        _ => author.fault_beside_old_one(),
    };
    (company, steps)
}

/// Half of the companies have one to three hosts.
fn company(rng: &mut Rng) -> Company {
    let small: [&[usize]; 6] = [&[1], &[1], &[2], &[1, 1], &[3], &[2, 1]];
    let larger: [&[usize]; 6] = [&[4], &[1, 3], &[2, 3], &[3, 2], &[4, 3], &[2, 2, 2]];
    let choices = if rng.bool() { small } else { larger };
    let sites = pick(rng, &choices);
    let has_hub = sites[0] == 1 && sites.len() > 1 && rng.bool();
    let mut company = Company {
        design: if has_hub { pick(rng, &[Design::Hubs, Design::Nat]) } else { Design::Flat },
        hubs: 1,
        labelling: pick(rng, &[Labelling::Nothing, Labelling::Zones, Labelling::Zones]),
        uplink_millis: pick(rng, &[0, 1, 10]),
        devices: Some(0),
        has_exporter: rng.bool(),
        ..Company::new(sites)
    };
    if rng.u8(..4) > 0 {
        company.receivers[0].attachment = Attachment::OutOfBand;
    }
    company
}

struct Author<'a> {
    company: &'a Company,
    rng: &'a mut Rng,
}

impl Author<'_> {
    /// Long enough to need a page.
    fn lasting(&mut self) -> Step {
        Wait(self.rng.usize(55..=130))
    }

    /// The first host keeps running, so that some bot does.
    fn other_host(&mut self) -> Option<usize> {
        self.rng.choice(1..self.company.hosts().end)
    }

    fn device(&mut self) -> Part {
        Part::Device(pick(self.rng, &self.company.device_services()))
    }

    /// A part that shares no victim with the `broken` ones.
    fn part_beside(&mut self, broken: &[Part]) -> Part {
        loop {
            let site = self.rng.usize(..self.company.sites.len());
            let part = match (self.rng.u8(..6), self.other_host()) {
                (0, Some(host)) => Part::Host(host),
                (1, Some(host)) => Part::Cable(host),
                (2, _) if site > 0 => Part::Site(site),
                (3, _) if site > 0 => Part::Uplink(site),
                (4 | 5, _) => self.device(),
                _ => continue,
            };
            let mut lost = broken.iter().flat_map(|other| other.hosts(self.company));
            let is_hidden = lost.any(|host| part.hosts(self.company).contains(&host));
            if !is_hidden && !broken.contains(&part) {
                return part;
            }
        }
    }

    fn outage(&mut self) -> Vec<Step> {
        let part = self.part_beside(&[]);
        vec![Break(part, Total), self.lasting(), Repair(part)]
    }

    /// All hosts lose each other, or half of them or more die together.
    fn collapse(&mut self) -> Vec<Step> {
        let mut hosts: Vec<_> = self.company.hosts().collect();
        self.rng.shuffle(&mut hosts);
        hosts.truncate(self.rng.usize(hosts.len().div_ceil(2)..hosts.len()));
        let parts = match self.rng.u8(..3) {
            0 => vec![Part::Fabric],
            1 if self.company.has_hubs() => vec![Part::Host(0)],
            _ => hosts.into_iter().map(Part::Host).collect(),
        };
        let mut steps: Vec<_> = parts.iter().map(|part| Break(*part, Total)).collect();
        steps.push(self.lasting());
        steps.extend(parts.into_iter().map(Repair));
        steps
    }

    /// A bot is paused or starved. In half of the cases, something else fails in that time.
    fn stalled_bot(&mut self) -> Vec<Step> {
        let bot = Part::Process(self.rng.usize(self.company.hosts()));
        let mut steps = vec![Break(bot, pick(self.rng, &[Total, Starved])), self.lasting()];
        if self.rng.bool() {
            let part = self.part_beside(&[bot]);
            steps.extend([Break(part, Total), self.lasting(), Repair(part)]);
        }
        steps.push(Repair(bot));
        steps
    }

    /// A victim recovers, and fails again. Mostly another one fails with it, and stays down.
    fn relapse(&mut self) -> Vec<Step> {
        let part = self.part_beside(&[]);
        let companion = (self.rng.u8(..4) > 0).then(|| self.part_beside(&[part]));
        let mut steps = Vec::from_iter(companion.map(|other| Break(other, Total)));
        steps.extend([Break(part, Total), Wait(80), Repair(part)]);
        steps.push(Wait(pick(self.rng, &[70, 120, 240, 660])));
        steps.extend([Break(part, Total), self.lasting(), Repair(part)]);
        steps.extend(companion.map(Repair));
        steps
    }

    /// The old fault may be silenced, and is between a minute and three hours old.
    fn fault_beside_old_one(&mut self) -> Vec<Step> {
        let old = self.part_beside(&[]);
        let mut parts = vec![old];
        let mut steps = Vec::new();
        let is_hours_old = self.company.hosts().len() <= HOURS_HOSTS_MAX && self.rng.u8(..5) == 0;
        let age = if is_hours_old { self.rng.usize(HOURS) } else { self.rng.usize(70..=300) };
        if self.rng.u8(..3) == 0 {
            steps.extend([Silence(old, age + 900), Wait(10)]);
        } else if let Part::Host(host) = old {
            // The other hosts of its site die with it, except the first one, which may be next.
            let site = self.company.hosts_in(self.company.site_of(host));
            parts.extend(site.skip(1).filter(|other| *other != host).map(Part::Host));
        }
        steps.extend(parts.iter().map(|part| Break(*part, Total)));
        let new = self.part_beside(&parts);
        steps.extend([Wait(age), Break(new, Total), self.lasting(), Repair(new)]);
        steps.extend(parts.into_iter().map(Repair));
        steps
    }
}
