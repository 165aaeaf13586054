//! Counts each rule, network and check as measured, failing or not tested. Whatever is not tested
//! stands beside the verdict, so that no green rests on it.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::reach::{Need, Role, RuleKind, Rules};
use canary_core::{CheckTarget, CheckedBy, Record, Row, ServiceCheck, Snapshot, Status};

use super::setup::SettingsEntry;
use crate::find::roll::Participant;
use crate::types::assessment::Assessment;
pub use crate::types::facts::declared::{Declared, Gap, State};
use crate::types::facts::reach::RuleState;

/// In a large mesh, nearly all nodes leave a check to others. So many are asked for a reason.
const REASONS_READ_MAX: usize = 8;
/// After this time, the row of a new node lists its checks.
const NEW_FOR: Duration = Duration::from_secs(60);

/// All that is declared for the network of this report. That of the main network includes the others.
pub fn all(
    report: &Assessment,
    checks: &BTreeMap<ServiceCheck, CheckedBy>,
    snapshot: &Snapshot,
) -> Vec<Declared> {
    let mut all: Vec<_> = report.reach.rules.iter().map(of_rule).collect();
    let asked = report.network.as_ref();
    for network in report.networks.iter().filter(|of| asked.is_none_or(|name| *name == of.name)) {
        let state = network.state.clone();
        all.push(Declared { kind: "network", name: network.name.clone(), state });
    }
    for (check, by) in
        checks.iter().filter(|(check, _)| check.kind().target() != CheckTarget::Discovered)
    {
        all.push(Declared {
            kind: "check",
            name: check.to_string(),
            state: of_check(check, by, snapshot),
        });
    }
    let new = snapshot.present().filter(|of| snapshot.now.time.since(of.since) < NEW_FOR);
    for node in new.map(|member| &member.record).chain([&snapshot.me]) {
        if row_of(node, snapshot).is_some_and(lacks_checks) {
            let state = State::NotTested(Gap::JustStarted);
            all.push(Declared { kind: "checks of", name: node.name.to_string(), state });
        }
    }
    all
}

/// Whether a bot has checks that its row does not list yet.
fn lacks_checks(row: &Row) -> bool {
    SettingsEntry::of(row).is_some_and(|of| of.has_named_checks) && row.checks().is_none()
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

/// A node that takes part in an additional network.
struct Host<'a> {
    node: &'a Record,
    participant: Participant,
    is_present: bool,
}

/// The state of an additional network, by the participants that the nodes of the `main` mesh publish.
pub(crate) fn of_network(name: &str, prefix: &str, main: &Snapshot) -> State {
    let mut hosts = Vec::new();
    if let Some(participant) = Participant::own(main, name) {
        hosts.push(Host { node: &main.me, participant, is_present: true });
    }
    for member in main.nodes().filter(|member| member.status != Status::Left) {
        if let Some(participant) = Participant::of(member, name) {
            hosts.push(Host {
                node: &member.record,
                participant,
                is_present: member.status.is_present(),
            });
        }
    }
    if hosts.iter().any(|host| host.is_present && host.participant.has_incident) {
        return State::Failing;
    }
    let gap = if hosts.len() < 2 {
        Some(Gap::TooFewHosts { prefix: prefix.to_owned(), hosts: hosts.len() })
    } else if hosts.iter().all(|host| host.participant.target.host() == host.node.target.host()) {
        Some(Gap::OnlyMainAddresses)
    } else {
        gap_in_rules(&hosts, &main.rules)
    };
    gap.map_or(State::Measured, State::NotTested)
}

/// Compares the rules about these hosts with their tests. No required pair may lead to a source in
/// their network, so its count of closed pairs travels on the main one.
fn gap_in_rules(hosts: &[Host<'_>], rules: &Rules) -> Option<Gap> {
    let mut roles: BTreeMap<Role, Vec<&Host<'_>>> = BTreeMap::new();
    for host in hosts {
        roles.entry(rules.role(host.node)).or_default().push(host);
    }
    let mut has_pair = false;
    let mut untested = 0;
    for (role, sources) in &roles {
        let mut forbidden = 0;
        for (other, targets) in &roles {
            let itself = usize::from(role == other);
            let matching = rules.matching(role, other).map(|position| &rules.all()[position]);
            let never = matching.filter(|rule| rule.kind() == RuleKind::Never).count();
            let applies = never > 0 || rules.need(role, other) == Need::Required;
            has_pair |= applies && targets.len() > itself;
            let present = targets.iter().filter(|target| target.is_present).count();
            forbidden += never * present.saturating_sub(itself);
        }
        for source in sources.iter().filter(|source| source.is_present) {
            untested +=
                source.participant.closed_pairs.map_or(0, |of| forbidden.saturating_sub(of));
        }
    }
    match untested {
        _ if !has_pair => Some(Gap::NoRule),
        0 => None,
        pairs => Some(Gap::NotKnownClosed(pairs)),
    }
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
    State::NotTested(reason.map_or(Gap::NoResult, Gap::Reported))
}

fn row_of<'a>(node: &Record, snapshot: &'a Snapshot) -> Option<&'a Row> {
    match node.name == snapshot.me.name {
        true => snapshot.own_row.as_deref(),
        false => snapshot.member(&node.name)?.row.as_deref(),
    }
}
