//! The sentences about rules, networks and checks that are not tested.

use super::phrase::count;
use crate::types::facts::declared::{Declared, Gap};

impl Declared {
    /// Says what is not tested, and why.
    pub fn summary(&self, gap: &Gap) -> String {
        let why = match gap {
            Gap::NoPair => "it applies to no pair".to_owned(),
            Gap::PairsWithoutResult(pairs) => {
                format!("no recent result of {}", count(*pairs, "pair"))
            }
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
            Gap::NotKnownClosed(pairs) => {
                format!("no test has found {} closed", count(*pairs, "forbidden pair"))
            }
            Gap::NoResult => "no bot has a recent result".to_owned(),
            Gap::NotTried => "no bot has been able to try the port".to_owned(),
            Gap::Reported(why) => why.clone(),
        };
        format!("{} '{}': {why}", self.kind, self.name)
    }
}
