//! The sentences about rules, networks and checks that are not tested.

use crate::format::count;
use crate::types::facts::declared::{Declared, Gap};

impl Declared {
    /// Says what is not tested, and why.
    pub fn summary(&self, gap: &Gap) -> String {
        format!("{} '{}': {}", self.kind, self.name, reason(gap))
    }
}

/// The state of an additional network with a gap.
pub(crate) fn of_network(network: &str, gap: &Gap) -> String {
    format!("The {network} network isn't being tested: {}.", reason(gap))
}

fn reason(gap: &Gap) -> String {
    match gap {
        Gap::NoPair => "it doesn't apply to any path".to_owned(),
        Gap::PairsWithoutResult(pairs) => format!("no recent result for {}", count(*pairs, "path")),
        Gap::Untestable(pairs) => {
            format!("NAT or a shared address hides the target of {}", count(*pairs, "path"))
        }
        Gap::TooFewHosts { prefix, hosts } => {
            let hosts = if *hosts == 0 { "no host" } else { "only one host" };
            format!("{hosts} has a usable address in {prefix}; check --network")
        }
        Gap::OnlyMainAddresses => {
            "its prefix only contains main-network addresses; check --network".to_owned()
        }
        Gap::NoRule => "no reachability rule applies to its hosts; check --reach".to_owned(),
        Gap::NotKnownClosed(pairs) => {
            format!("no result yet for {}", count(*pairs, "forbidden path"))
        }
        Gap::JustStarted => "its bot has just started".to_owned(),
        Gap::NoResult => "no bot has a recent result".to_owned(),
        Gap::Reported(why) => why.clone(),
    }
}
