//! Fixed drills. Each is a known way in which one fault can give too many messages, or too few.

use super::company::{Attachment, Company, Design};
use super::step::Damage::{Loss, Total};
use super::step::Step::{Break, Repair, Wait};
use super::step::{Part, Step, even_cuts, flaps};
use super::{Drill, Origin};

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
pub const STORIES: [Story; 8] = [
    Story {
        name: "host-outlasts-cut",
        about: "a host loses its cable during a cut, and stays away after the repair",
        company: || Company {
            design: Design::Tiers,
            has_storage: true,
            checks_gateways: true,
            ..Company::new(&[3, 2, 2])
        },
        steps: || {
            let mut steps = vec![Break(Part::Uplink(0), Total), Wait(70)];
            steps.extend([Break(Part::Cable(2), Total), Wait(20)]);
            steps.extend([Repair(Part::Uplink(0)), Wait(150), Repair(Part::Cable(2))]);
            steps
        },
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
];

fn out_of_band(sites: &[usize]) -> Company {
    Company { receivers: vec![Attachment::OutOfBand], ..Company::new(sites) }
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
        }
    }
}
