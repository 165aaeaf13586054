//! Checks the additional networks of this host, and suggests those that several hosts share.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::net::IpAddr;

use canary_client::Client;
use canary_net::IpNet;
use canary_queries::json::{Network, Node, Nodes, Verdict};

use super::{FindingWriter, Severity};

impl<W: Write> FindingWriter<'_, W> {
    pub(super) async fn about_networks(&mut self, server: &Client) -> io::Result<()> {
        let Ok(Verdict { networks, .. }) = server.get("/api/v2/verdict").await else {
            return Ok(());
        };
        let own = canary_node::own_addresses().unwrap_or_default();
        let own: Vec<_> = own.iter().filter(|own| own.is_lasting).map(|own| own.network).collect();
        for network in &networks {
            let found = crate::text::printable(&network.summary);
            match &network.address {
                Some(address) if own.iter().all(|own| own.addr().to_string() != *address) => {
                    let found =
                        format!("{}: this host has lost its address {address}", network.name);
                    self.problem("network", found, "bring its interface up")?;
                }
                Some(_) if network.green => self.ok("network", found)?,
                None if network.green => self.add(Severity::Note, "network", found, None)?,
                _ => self.add(Severity::Warning, "network", found, None)?,
            }
            if let Some(found) = doubt(network, &own) {
                self.add(Severity::Note, "network", found, None)?;
            }
        }
        let Ok(Nodes { nodes, .. }) = server.get("/api/v2/nodes").await else { return Ok(()) };
        let set: Vec<IpNet> = networks.iter().filter_map(|of| of.prefix.parse().ok()).collect();
        for (prefix, hosts) in shared(&own, &nodes) {
            if !set.iter().any(|set| set.contains(&prefix) || prefix.contains(set)) {
                let name = if prefix.prefix_len() == 0 { "ipv6" } else { "NAME" };
                let found = format!(
                    "{hosts} hosts have an address in {prefix}, which is not measured; to add it, \
                     set --network {name}={prefix} on all nodes"
                );
                self.add(Severity::Note, "network", found, None)?;
            }
        }
        Ok(())
    }
}

/// Says which address the bot took, if this host has others in the prefix.
fn doubt(network: &Network, own: &[IpNet]) -> Option<String> {
    let prefix: IpNet = network.prefix.parse().ok()?;
    let mut inside = own.iter().map(IpNet::addr).filter(|address| prefix.contains(address));
    let other = IpNet::from(inside.find(|address| Some(address.to_string()) != network.address)?);
    let name = &network.name;
    let choice = match &network.address {
        Some(address) => {
            format!("this host has several addresses in {prefix}, and the bot chose {address}")
        }
        None => format!(
            "this host's addresses in {prefix} are on a container bridge, or other nodes have them \
             too"
        ),
    };
    Some(format!(
        "{name}: {choice}; to pick an address that only this host has, set a narrower prefix here, \
         such as --network {name}={other}"
    ))
}

/// The prefixes of this host in which other hosts have addresses, with the number of all these
/// hosts. The prefix of the main network is left out.
fn shared(own: &[IpNet], nodes: &[Node]) -> BTreeMap<IpNet, usize> {
    let me = nodes.iter().find(|node| node.is_self);
    let main = me.and_then(|me| main_address(&me.target));
    let mut owners = BTreeMap::<IpAddr, Vec<&str>>::new();
    for node in nodes {
        for address in node.addresses.iter().filter_map(|address| address.parse().ok()) {
            owners.entry(address).or_default().push(&node.name);
        }
    }
    // The bridges of containers have the same address on all hosts.
    owners.retain(|_, names| names.len() == 1);
    let prefix = |own: &IpNet| match own {
        // Each zone usually has its own IPv6 prefix.
        IpNet::V6(_) if main.is_some_and(|main| main.is_ipv4()) => IpNet::new(own.addr(), 0).ok(),
        _ => Some(*own),
    };
    let prefixes = own.iter().filter_map(prefix).map(|prefix| prefix.trunc());
    let hosts = |prefix: IpNet| {
        let within = owners.iter().filter(|(address, _)| prefix.contains(*address));
        (prefix, within.flat_map(|(_, names)| names).collect::<BTreeSet<_>>().len())
    };
    let additional = prefixes.filter(|prefix| main.is_none_or(|main| !prefix.contains(&main)));
    additional.map(hosts).filter(|(_, hosts)| *hosts > 1).collect()
}

/// This may wait for a name server.
fn main_address(target: &str) -> Option<IpAddr> {
    Some(std::net::ToSocketAddrs::to_socket_addrs(target).ok()?.next()?.ip())
}
