//! Counts each rule, network and check as measured, failing or not tested. Whatever is not tested
//! stands beside the verdict, so that no green rests on it.

use std::collections::BTreeMap;

use canary_core::reach::{Role, RuleKind};
use canary_core::{CheckKind, CheckedBy, Record, Row, ServiceCheck, Snapshot, Status};

use crate::find::roll::Part;
use crate::types::assessment::{Assessment, NetworkState};
pub use crate::types::facts::declared::{Declared, Gap, State};
use crate::types::facts::reach::RuleState;

/// The kinds of checks that people name. The bots find the others, and list them once they work.
const NAMED_CHECKS: [CheckKind; 5] =
    [CheckKind::Dns, CheckKind::Tcp, CheckKind::Closed, CheckKind::Http, CheckKind::Ping];
/// In a large mesh, nearly all nodes leave a check to others. So many are asked for a reason.
const REASONS_READ_MAX: usize = 8;

/// All that is declared for the network of this report. That of the main network includes the others.
pub fn all(report: &Assessment, snapshot: &Snapshot) -> Vec<Declared> {
    let mut all: Vec<_> = report.reach.rules.iter().map(of_rule).collect();
    for network in report.networks.iter().filter(|_| report.network.is_none()) {
        let state = of_network(network, snapshot);
        all.push(Declared { kind: "network", name: network.name.clone(), state });
    }
    for (check, by) in
        snapshot.checks().iter().filter(|(check, _)| NAMED_CHECKS.contains(&check.kind()))
    {
        all.push(Declared {
            kind: "check",
            name: check.to_string(),
            state: of_check(check, by, snapshot),
        });
    }
    all
}

fn of_rule(of: &RuleState) -> Declared {
    let state = match of {
        _ if of.broken > 0 => State::Failing,
        _ if of.pairs == 0 => State::NotTested(Gap::NoPair),
        _ if of.not_measured() > 0 => State::NotTested(Gap::PairsWithoutResult(of.not_measured())),
        _ if of.untestable > 0 => State::NotTested(Gap::Untestable(of.untestable)),
        _ => State::Measured,
    };
    let kind = if of.rule.kind() == RuleKind::Never { "never rule" } else { "reach rule" };
    Declared { kind, name: of.rule.to_string(), state }
}

/// A node that takes part in a further network.
struct Host<'a> {
    node: &'a Record,
    part: Part,
    is_present: bool,
}

fn of_network(network: &NetworkState, main: &Snapshot) -> State {
    let is_main =
        network.prefix.ends_with("/0") && network.address.as_deref() == Some(main.me.target.host());
    if is_main {
        return State::Measured;
    }
    let mut hosts = Vec::new();
    hosts.extend(Part::own(main, &network.name).map(|part| Host {
        node: &main.me,
        part,
        is_present: true,
    }));
    for member in main.nodes().filter(|member| member.status != Status::Left) {
        let is_present = member.status.is_present();
        hosts.extend(Part::of(member, &network.name).map(|part| Host {
            node: &member.record,
            part,
            is_present,
        }));
    }
    if hosts.len() < 2 {
        return State::NotTested(Gap::TooFewHosts {
            prefix: network.prefix.clone(),
            hosts: hosts.len(),
        });
    }
    if hosts.iter().all(|host| host.part.target.host() == host.node.target.host()) {
        return State::NotTested(Gap::OnlyMainAddresses);
    }
    hosts.retain(|host| host.is_present);
    if hosts.iter().any(|host| host.part.has_incident) {
        return State::Failing;
    }
    match not_known_closed(&hosts, main) {
        0 => State::Measured,
        pairs => State::NotTested(Gap::NotKnownClosed(pairs)),
    }
}

/// The forbidden pairs between these hosts that their sources have not found closed. No required
/// pair may lead to a source in that network, so the count travels on the main one.
fn not_known_closed(hosts: &[Host<'_>], main: &Snapshot) -> usize {
    let rules = main.rules();
    if rules.all().iter().all(|rule| rule.kind() == RuleKind::Reach) {
        return 0;
    }
    let mut roles: BTreeMap<Role, Vec<&Host<'_>>> = BTreeMap::new();
    for host in hosts {
        roles.entry(rules.role(host.node)).or_default().push(host);
    }
    let mut missing = 0;
    for (role, sources) in &roles {
        let mut forbidden = 0;
        for (other, targets) in &roles {
            let never = rules
                .matching(role, other)
                .filter(|rule| rules.all()[*rule].kind() == RuleKind::Never);
            forbidden += never.count() * (targets.len() - usize::from(role == other));
        }
        let counts = sources.iter().filter_map(|source| source.part.closed_pairs);
        missing += counts.map(|closed| forbidden.saturating_sub(closed)).sum::<usize>();
    }
    missing
}

fn of_check(check: &ServiceCheck, by: &CheckedBy, snapshot: &Snapshot) -> State {
    if by.results.iter().any(|(_, result)| result.state.is_failed()) {
        return State::Failing;
    }
    if !by.results.is_empty() {
        return State::Measured;
    }
    let reason = by.others.iter().take(REASONS_READ_MAX).find_map(|node| {
        let reason = row_of(node, snapshot)?.check_note(check)?.reason?;
        Some(format!("{}: {reason}", node.name))
    });
    State::NotTested(match reason {
        Some(reason) => Gap::Reported(reason),
        None if check.kind() == CheckKind::Closed => Gap::NotTried,
        None => Gap::NoResult,
    })
}

fn row_of<'a>(node: &Record, snapshot: &'a Snapshot) -> Option<&'a Row> {
    match node.name == snapshot.me.name {
        true => snapshot.own_row.as_deref(),
        false => snapshot.member(&node.name)?.row.as_deref(),
    }
}
