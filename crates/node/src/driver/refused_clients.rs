//! Selects the clients refused by this bot that the mesh has to know about.

use std::net::IpAddr;
use std::time::Duration;

use canary_core::{Client, MemberView, RefusedHost, Snapshot};
use canary_net::{IpNet, RefusedClient};

use crate::connect::resolve::Resolver;

/// How long a client counts as refused after its latest refusal. By default, a bot asks each target
/// every three seconds to admit it. The time is longer if the bots of this mesh ask less often.
const PAUSE_MIN: Duration = Duration::from_secs(15);

/// How long a client counts as refused after its latest refusal, if bots ask to join this often.
pub(crate) fn pause(join_interval: Duration) -> Duration {
    PAUSE_MIN.max(join_interval * 4)
}

/// Returns the hosts to report: former members first, then those that have been refused for
/// longest.
///
/// A client at the address of a living member is omitted, because that member's own pairs show the
/// problem.
pub(crate) fn hosts(
    clients: &[RefusedClient],
    snapshot: &Snapshot,
    resolver: &Resolver,
    proxies: &[IpNet],
) -> Vec<RefusedHost> {
    let host = |refused: &RefusedClient| {
        // An IPv6 client stands for a network of 64 bits. It is a proxy if any address of that
        // network is one.
        let is_proxy = proxies.iter().any(|proxy| {
            proxy.contains(&refused.latest) || Client::of(proxy.network()) == refused.client
        });
        let holder = if is_proxy { None } else { holder(refused.latest, snapshot, resolver) };
        let is_reported = match holder {
            Some(holder) => !holder.status.is_present(),
            None => refused.why.is_of_a_bot(),
        };
        is_reported.then(|| RefusedHost {
            client: refused.client,
            is_proxy,
            why: refused.why,
            since: refused.first,
            node: holder.map(|holder| holder.record.name.clone()),
        })
    };
    let mut hosts: Vec<_> = clients.iter().filter_map(host).collect();
    hosts.sort_by_key(|host| (host.node.is_none(), host.since));
    hosts
}

/// The node that has an address, or had it last. If several nodes share a host, this prefers one
/// that is gone, because present nodes are not refused.
fn holder<'s>(
    address: IpAddr,
    snapshot: &'s Snapshot,
    resolver: &Resolver,
) -> Option<&'s MemberView> {
    let is_there = |member: &&MemberView| {
        let known = resolver.known(&member.record.target);
        known.iter().any(|known| known.to_canonical() == address.to_canonical())
    };
    snapshot
        .nodes()
        .filter(is_there)
        .max_by_key(|member| (!member.status.is_present(), member.since))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::net::IpAddr;

    use canary_core::{Config, Core, Labels, RefusedFor};

    use super::*;

    #[test]
    fn strangers_are_reported_only_for_what_no_browser_does_and_a_proxy_as_one() {
        let me: canary_core::Target = "198.18.0.1:8081".parse().unwrap();
        let now = crate::clock::now();
        let name = "owl".parse().unwrap();
        let core = Core::new(Config::default(), name, me.clone(), Labels::default(), 1, now);
        let refused = [
            ("198.18.0.7", RefusedFor::CertificateMissing),
            ("198.18.0.8", RefusedFor::TokenWrong),
            ("198.18.0.9", RefusedFor::TokenWrong),
            ("2001:db8::9", RefusedFor::TokenWrong),
        ];
        let clients = refused
            .map(|(address, why)| RefusedClient::new(address.parse().unwrap(), why, now.time));
        let resolver = Resolver::new(&me, IpAddr::from([198, 18, 0, 1]));
        let proxies = ["198.18.0.9", "2001:db8::9"]
            .map(|proxy| IpNet::from(proxy.parse::<IpAddr>().unwrap()));
        let hosts = hosts(&clients, &core.snapshot(now), &resolver, &proxies);
        let shown: Vec<_> =
            hosts.iter().map(|host| (host.client.to_string(), host.is_proxy)).collect();
        let expected = [("198.18.0.8", false), ("198.18.0.9", true), ("2001:db8::/64", true)];
        assert_eq!(shown, expected.map(|(client, is_proxy)| (client.to_owned(), is_proxy)));
    }
}
