//! The additional networks of a host.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use canary_insight::roll::NETWORKS_MAX;
use canary_net::IpNet;

use super::Parser;
use crate::flags::Key;
use crate::parse;

const NAME_BYTES_MAX: usize = 20;
/// Selects the main network in commands and in the API.
const MAIN: &str = "main";

/// One `--network`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Network {
    pub name: String,
    pub prefix: IpNet,
}

impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, prefix) = text.split_once('=').ok_or("the name is missing")?;
        let (name, prefix) = (name.trim().to_ascii_lowercase(), prefix.trim());
        let is_valid = |sign: u8| sign.is_ascii_alphanumeric() || b"-_".contains(&sign);
        if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(is_valid) {
            return Err(format!("the name must be 1 to {NAME_BYTES_MAX} letters, digits, - or _"));
        }
        if name == MAIN {
            return Err(
                "that name is reserved for the --join-address network; choose a different one"
                    .into(),
            );
        }
        if !prefix.contains('/') {
            return Err("the prefix length is missing".to_owned());
        }
        let prefix = parse::network(&prefix.replace(['[', ']'], ""))?.trunc();
        let is_local = match prefix.addr() {
            IpAddr::V4(first) => first.is_loopback() || first.is_link_local(),
            IpAddr::V6(first) => first.is_loopback() || first.is_unicast_link_local(),
        };
        if is_local {
            return Err(
                "loopback and link-local addresses aren't supported; use a different prefix".into(),
            );
        }
        Ok(Self { name, prefix })
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.prefix)
    }
}

impl Network {
    /// Whether it is a whole family of addresses, which the main network at `host` measures already.
    pub fn is_main(&self, host: &str) -> bool {
        self.prefix.prefix_len() == 0
            && host.parse().is_ok_and(|address: IpAddr| self.prefix.contains(&address))
    }
}

impl Parser<'_> {
    pub(super) fn networks(&mut self) -> Vec<Network> {
        let remedy = "use NAME=PREFIX, such as storage=10.5.0.0/24 or ipv6=::/0";
        let mut networks = self.each(Key::Network, remedy, Network::from_str);
        networks.sort_by(|one, other| one.name.cmp(&other.name));
        networks.dedup();
        if let Some([twice, _]) = networks.windows(2).find(|two| two[0].name == two[1].name) {
            let name = &twice.name;
            self.problem_of(
                Key::Network,
                format!("{name} has two prefixes; give each its own name"),
            );
        }
        if networks.len() > NETWORKS_MAX {
            self.problem_of(Key::Network, format!("at most {NETWORKS_MAX} networks are allowed"));
        }
        networks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_spellings_are_read_and_useless_prefixes_are_refused() {
        for (text, read) in [
            ("storage=10.5.0.0/24", "storage=10.5.0.0/24"),
            ("Ceph_Back = 10.5.0.17/24", "ceph_back=10.5.0.0/24"),
            ("ipv6=[::]/0", "ipv6=::/0"),
        ] {
            assert_eq!(text.parse().map(|of: Network| of.to_string()).as_deref(), Ok(read));
        }
        for text in
            ["10.5.0.0/24", "a b=::/0", "main=::/0", "x=10.5.0.1", "x=fe80::/64", "x=eth1/2"]
        {
            assert!(text.parse::<Network>().is_err(), "{text}");
        }
    }
}
