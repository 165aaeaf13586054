//! The sentences about rules, networks and checks that are not tested.

use crate::format::count;
use crate::types::facts::declared::{Declared, Gap};

impl Declared {
    /// Says what is not tested, and why.
    pub fn summary(&self, gap: &Gap) -> String {
        format!("{} '{}': {}", self.kind, self.name, reason(gap))
    }
}

/// The state of a further network with a gap.
pub(crate) fn of_network(network: &str, gap: &Gap) -> String {
    format!("The network {network} is not tested: {}.", reason(gap))
}

fn reason(gap: &Gap) -> String {
    match gap {
        Gap::NoPair => "it applies to no pair".to_owned(),
        Gap::PairsWithoutResult(pairs) => format!("no recent result of {}", count(*pairs, "pair")),
        Gap::Untestable(pairs) => {
            format!("NAT or a shared address hides the target of {}", count(*pairs, "pair"))
        }
        Gap::TooFewHosts { prefix, hosts } => {
            let hosts = if *hosts == 0 { "no host" } else { "only one host" };
            format!("{hosts} has a usable address in {prefix}; correct --network")
        }
        Gap::OnlyMainAddresses => {
            "its prefix has only addresses of the main network; correct --network".to_owned()
        }
        Gap::NoRule => "no rule applies to a pair of its hosts; correct --reach".to_owned(),
        Gap::NotKnownClosed(pairs) => {
            format!("no result yet of {}", count(*pairs, "forbidden pair"))
        }
        Gap::JustStarted => "its bot has just started".to_owned(),
        Gap::NoResult => "no bot has a recent result".to_owned(),
        Gap::Reported(why) => why.clone(),
    }
}
