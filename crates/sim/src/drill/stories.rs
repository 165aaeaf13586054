//! Fixed drills. Each is a known way in which one fault can give too many messages, or too few.

use super::company::{Attachment, Company, Design, Labelling, Receiver, Service};
use super::step::Damage::{Loss, Starved, Total};
use super::step::Step::{Break, Repair, Silence, SilenceWarning, Wait};
use super::step::{Part, Step, even_cuts, flaps};
use super::{Drill, Origin};
use crate::bots::Behaviour;

const DATABASE: Part = Part::Device(Service::Database);
const PRINTER: Part = Part::Device(Service::Printer);

/// A fixed drill with a name.
#[derive(Clone, Copy, Debug)]
pub struct Story {
    /// For the command line.
    pub name: &'static str,
    /// A summary of the story in one line.
    pub about: &'static str,
    company: fn() -> Company,
    steps: fn() -> Vec<Step>,
}

/// All stories.
pub const STORIES: [Story; 31] = [
    Story {
        name: "host-outlasts-cut",
        about: "a host loses its cable during a cut, and stays away after the repair",
        company: || Company {
            design: Design::Tiers,
            has_storage: true,
            checks_gateways: true,
            ..Company::new(&[3, 2, 2])
        },
        steps: || outlasts(Part::Uplink(0), Part::Cable(2)),
    },
    Story {
        name: "spoke-outlasts-cut",
        about: "a spoke dies during a cut, and no other host sees that",
        company: || Company { design: Design::Hubs, ..out_of_band(&[4, 4]) },
        steps: || outlasts(Part::Uplink(1), Part::Host(7)),
    },
    Story {
        name: "host-misses-repair",
        about: "a host loses its cable while the database is down, and returns after its repair",
        company: || on_call(&[5]),
        steps: || outlasts(DATABASE, Part::Cable(1)),
    },
    Story {
        name: "hubs-cut",
        about: "the hubs lose their uplink, and each spoke still reaches the receiver",
        company: || Company { design: Design::Nat, ..out_of_band(&[2, 3]) },
        steps: || outage(Part::Uplink(0), 120),
    },
    Story {
        name: "switch-dies",
        about: "an access switch dies, and its hosts still reach the receiver",
        company: || out_of_band(&[5]),
        steps: || outage(Part::Switch(0), 70),
    },
    Story {
        name: "switch-returns",
        about: "an access switch dies, and its hosts reach the receiver only after the repair",
        company: || Company::new(&[5]),
        steps: || outage(Part::Switch(0), 70),
    },
    Story {
        name: "loss-then-outage",
        about: "a cable loses packets, and then breaks",
        company: || Company::new(&[5]),
        steps: || {
            let mut steps = vec![Break(Part::Cable(4), Loss(20)), Wait(60)];
            steps.extend(outage(Part::Cable(4), 50));
            steps
        },
    },
    Story {
        name: "heals-partly",
        about: "an uplink returns after a cut, and loses packets",
        company: || Company { uplink_millis: 5, ..Company::new(&[3, 2]) },
        steps: || {
            let uplink = Part::Uplink(1);
            vec![Break(uplink, Total), Wait(50), Break(uplink, Loss(20)), Wait(90), Repair(uplink)]
        },
    },
    Story {
        name: "flaps",
        about: "a cable fails four times in two minutes",
        company: || out_of_band(&[3, 2]),
        steps: || flaps(Part::Cable(4), even_cuts(10, 20)),
    },
    Story {
        name: "flapping-uplink",
        about: "an uplink has eleven short cuts in twenty minutes",
        company: || Company { uplink_millis: 10, ..Company::new(&[3, 3]) },
        steps: || {
            let early = [0..12, 130..142, 260..272, 380..387, 480..487, 580..587, 680..687];
            let late = [870..882, 950..963, 968..985, 1110..1122];
            flaps(Part::Uplink(1), early.into_iter().chain(late))
        },
    },
    Story {
        name: "site-down-then-database",
        about: "a site is down, and later the database dies",
        company: || on_call(&[3, 2]),
        steps: || beside(&[Part::Site(1)], 100, DATABASE),
    },
    Story {
        name: "maintenance-then-database",
        about: "a site is off under a silence, and the database dies",
        company: || on_call(&[3, 2]),
        steps: || {
            let mut steps = vec![Silence(Part::Site(1), 900), Wait(10)];
            steps.extend(beside(&[Part::Site(1)], 100, DATABASE));
            steps
        },
    },
    Story {
        name: "host-down-for-hours",
        about: "a host has been dead for two hours when the database dies",
        company: || on_call(&[4]),
        steps: || beside(&[Part::Host(3)], 7_200, DATABASE),
    },
    Story {
        name: "database-dies-again",
        about: "a host and the database die; the database returns, and dies again",
        company: || on_call(&[3]),
        steps: || relapse(Part::Host(2), DATABASE),
    },
    Story {
        name: "printer-holds-the-alert",
        about: "the same with a printer in place of the host",
        company: || on_call(&[3]),
        steps: || relapse(PRINTER, DATABASE),
    },
    Story {
        name: "last-host-of-a-zone",
        about: "two of the three hosts of a zone are dead, and the last one dies",
        company: || on_call(&[4, 3]),
        steps: || beside(&[Part::Host(4), Part::Host(5)], 80, Part::Host(6)),
    },
    Story {
        name: "second-port",
        about: "the exporter on a server is dead, and later its database dies",
        company: || Company { has_exporter: true, ..on_call(&[3]) },
        steps: || beside(&[Part::Device(Service::Exporter)], 100, DATABASE),
    },
    Story {
        name: "one-bot-second-check",
        about: "the printer of a single bot is dead, and later its database dies",
        company: || Company { devices: Some(0), ..out_of_band(&[1]) },
        steps: || beside(&[PRINTER], 100, DATABASE),
    },
    Story {
        name: "lone-bot-holds-the-id",
        about: "a host is cut off and reaches the receiver; later half of the others die",
        company: || on_call(&[3, 3]),
        steps: || beside(&[Part::Cable(0)], 100, Part::Site(1)),
    },
    Story {
        name: "collapse",
        about: "three hosts lose each other for a minute",
        company: || on_call(&[3]),
        steps: || outage(Part::Fabric, 60),
    },
    Story {
        name: "larger-site-dies",
        about: "three of five hosts are dead for 55 s",
        company: || on_call(&[2, 3]),
        steps: || outage(Part::Site(1), 55),
    },
    Story {
        name: "only-hub-dies",
        about: "the only hub dies, and each spoke reaches the receiver",
        company: || Company { design: Design::Hubs, hubs: 1, ..on_call(&[1, 3]) },
        steps: || outage(Part::Host(0), 130),
    },
    Story {
        name: "one-bot-database",
        about: "the database of a single bot dies",
        company: || on_call(&[1]),
        steps: || outage(DATABASE, 120),
    },
    Story {
        name: "survivor-database",
        about: "one of two bots is dead, and later the database dies",
        company: || on_call(&[2]),
        steps: || beside(&[Part::Host(1)], 100, DATABASE),
    },
    Story {
        name: "database-dies",
        about: "the database dies on a healthy day",
        company: || on_call(&[3]),
        steps: || outage(DATABASE, 120),
    },
    Story {
        name: "paused-bot",
        about: "a bot stands still for 70 s, and then goes on with its old results",
        company: || on_call(&[5]),
        steps: || outage(Part::Process(2), 70),
    },
    Story {
        name: "starved-bot",
        about: "a bot is starved, and another host dies",
        company: || on_call(&[5]),
        steps: || {
            let mut steps = vec![Break(Part::Process(2), Starved), Wait(100)];
            steps.extend(outage(Part::Host(4), 90));
            steps.push(Repair(Part::Process(2)));
            steps
        },
    },
    Story {
        name: "database-relapses",
        about: "the database fails three times for 50 s, with pauses of 15 s",
        company: || on_call(&[3]),
        steps: || flaps(DATABASE, [0..50, 65..115, 130..180]),
    },
    Story {
        name: "server-dies",
        about: "a server with two checked ports dies",
        company: || Company { has_exporter: true, ..on_call(&[3]) },
        steps: || outage(Part::Server, 120),
    },
    Story {
        name: "hosts-die-one-by-one",
        about: "five of twelve hosts die a minute apart",
        company: || on_call(&[7, 5]),
        steps: || {
            let hosts = (7..12).map(Part::Host);
            let mut steps =
                Vec::from_iter(hosts.clone().flat_map(|host| [Break(host, Total), Wait(60)]));
            steps.push(Wait(240));
            steps.extend(hosts.map(Repair));
            steps
        },
    },
    Story {
        name: "silenced-warning",
        about: "the warning about a lossy uplink is silenced, and a host behind it dies",
        company: || out_of_band(&[3, 2]),
        steps: || {
            let uplink = Part::Uplink(1);
            let mut steps = vec![Break(uplink, Loss(6)), Wait(150), SilenceWarning(uplink, 900)];
            steps.push(Wait(10));
            steps.extend(outage(Part::Host(4), 120));
            steps.push(Repair(uplink));
            steps
        },
    },
];

/// Its bots check devices, and each reaches a receiver that takes only critical alerts.
fn on_call(sites: &[usize]) -> Company {
    let pager = Receiver { attachment: Attachment::OutOfBand, behaviour: Behaviour::CriticalOnly };
    Company {
        labelling: Labelling::Zones,
        devices: Some(0),
        receivers: vec![pager],
        ..Company::new(sites)
    }
}

/// A new part fails so many seconds after some old ones.
fn beside(old: &[Part], age: usize, new: Part) -> Vec<Step> {
    let mut steps: Vec<_> = old.iter().map(|part| Break(*part, Total)).collect();
    steps.push(Wait(age));
    steps.extend(outage(new, 120));
    steps.extend(old.iter().copied().map(Repair));
    steps
}

/// A second part fails shortly before the repair of the first one, and outlasts it.
fn outlasts(first: Part, second: Part) -> Vec<Step> {
    let mut steps = vec![Break(first, Total), Wait(70)];
    steps.extend([Break(second, Total), Wait(20)]);
    steps.extend([Repair(first), Wait(150), Repair(second)]);
    steps
}

/// Two parts fail together. One of them works for two minutes, and fails again.
fn relapse(companion: Part, part: Part) -> Vec<Step> {
    let mut steps = vec![Break(companion, Total)];
    steps.extend(outage(part, 80));
    steps.push(Wait(120));
    steps.extend(outage(part, 120));
    steps.push(Repair(companion));
    steps
}

fn out_of_band(sites: &[usize]) -> Company {
    Company { receivers: vec![Receiver::chat(Attachment::OutOfBand)], ..Company::new(sites) }
}

fn outage(part: Part, seconds: usize) -> Vec<Step> {
    vec![Break(part, Total), Wait(seconds), Repair(part)]
}

impl Story {
    /// The story with this name.
    pub fn named(name: &str) -> Option<Self> {
        STORIES.into_iter().find(|story| story.name == name)
    }

    /// The seed decides only the timing of the bots, and which packets are lost.
    pub fn drill(&self, seed: u64) -> Drill {
        Drill {
            origin: Origin::Story(self.name),
            seed,
            company: (self.company)(),
            steps: (self.steps)(),
            is_undiagnosed: false,
        }
    }
}
