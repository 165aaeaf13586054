//! Chooses the most important fact about the mesh: an incident, pairs that fail or are not measured,
//! or nodes that may be unknown. Only if there is none of these, the verdict is green.

pub(crate) mod networks;
mod tally;

use std::sync::Arc;
use std::time::Duration;

use canary_core::reach::RuleKind;
use canary_core::{NodeName, Snapshot, Status, Unmeasured};

pub(crate) use self::tally::PairTally;
use crate::find::cluster::Clusters;
use crate::find::reach::ReachState;
use crate::find::reported::join_targets::is_member;
use crate::types::facts::reported::JoinProblem;
use crate::types::facts::verdict::{OpenIncidents, RulesHold, Verdict, WhyNoPeer, Worst};
use crate::types::incident::{Culprit, IncidentState, Kind};

/// For this long the green verdict names a node that left.
const LEFT_NAMED_FOR: Duration = Duration::from_secs(3600);

/// `open` has the incidents of all networks: the most severe first, and planned ones last.
pub(crate) fn decide(
    open: &[Arc<IncidentState>],
    tally: &PairTally,
    reach: &ReachState,
    clusters: &Clusters,
    snapshot: &Snapshot,
) -> Verdict {
    if !open.is_empty() {
        return Verdict::Incidents(open_incidents(open, tally));
    }
    let of_mesh = pairs_problem(tally, snapshot)
        .or_else(|| rules_problem(reach))
        .or_else(|| members_problem(tally, clusters, snapshot));
    // Kubernetes knows more about dead nodes that it is removing.
    if (of_mesh.is_none() || clusters.excuses_dead_nodes(snapshot))
        && let Some(of_cluster) = clusters.verdict(snapshot)
    {
        return of_cluster;
    }
    of_mesh.unwrap_or_else(|| Verdict::Green {
        nodes: tally.coverage.nodes,
        rules: rules_hold(reach, tally),
        left: left_lately(snapshot),
    })
}

fn open_incidents(open: &[Arc<IncidentState>], tally: &PairTally) -> OpenIncidents {
    let worst = worst(open);
    let mentioned = match worst {
        Worst::One(_) => 1,
        Worst::NodesDown { incidents, .. } => incidents,
    };
    // The reader already knows that a node which is down is not visible.
    let hidden = open.iter().filter(|incident| hides_node(incident)).count();
    let sight = tally.sight;
    OpenIncidents {
        worst,
        more: open.len() - mentioned,
        unexplained: tally.unexplained,
        not_measured: tally.not_measured,
        partial_sight: (sight.nodes - sight.visible > hidden).then_some(sight),
    }
}

fn hides_node(incident: &IncidentState) -> bool {
    let is_node = matches!(incident.culprit, Culprit::Node(_));
    is_down(incident) || incident.kind == Kind::OriginalStuck && is_node
}

/// Only the main network shows that a node is down.
fn is_down(incident: &IncidentState) -> bool {
    incident.kind.is_down() && incident.network.is_none()
}

/// The first incident. If it is about one of several nodes that are down, all of those.
fn worst(open: &[Arc<IncidentState>]) -> Worst {
    let first = &open[0];
    let alike = open.iter().filter(|other| other.silence.is_some() == first.silence.is_some());
    let down: Vec<_> = alike.filter(|incident| is_down(incident)).collect();
    if down.len() < 2 || !is_down(first) {
        return Worst::One(Arc::clone(first));
    }
    let mut nodes = Vec::new();
    let mut since = first.since;
    for incident in &down {
        if let Culprit::Node(name) = &incident.culprit {
            nodes.push(name.clone());
        }
        since = since.min(incident.since);
    }
    nodes.sort_unstable();
    let may_be_cut_off = down.iter().any(|incident| incident.kind != Kind::BotDown);
    Worst::NodesDown { incidents: down.len(), nodes, since, may_be_cut_off }
}

/// `None` if there are pairs, and each of them was measured in its latest turns and works.
fn pairs_problem(tally: &PairTally, snapshot: &Snapshot) -> Option<Verdict> {
    let coverage = &tally.coverage;
    let pairs = coverage.pairs();
    if tally.is_split {
        return Some(Verdict::Split { nodes: coverage.nodes });
    }
    if coverage.nodes < 2 {
        return Some(Verdict::NoPeer { me: snapshot.me.name.clone(), why: why_no_peer(snapshot) });
    }
    if tally.unexplained > 0 {
        return Some(Verdict::Unexplained { failing: tally.unexplained, pairs });
    }
    let dead = snapshot.nodes().filter(|member| member.status == Status::Dead);
    let dead: Vec<_> = dead.map(|member| member.record.name.clone()).collect();
    if !dead.is_empty() {
        return Some(Verdict::Dead(dead));
    }
    let missing = coverage.not_measured();
    if missing > 0 {
        let why = Unmeasured::ALL.into_iter().max_by_key(|why| coverage.unmeasured(*why))?;
        let sources = tally.sources(why).to_vec();
        return Some(Verdict::NotMeasured { missing, pairs, why, sources });
    }
    if tally.outdated > 0 {
        return Some(Verdict::NotMeasuredSinceFault { failed: tally.outdated, pairs });
    }
    None
}

/// `None` if each never rule was tested, and holds. One slow probe does not break a limit.
fn rules_problem(reach: &ReachState) -> Option<Verdict> {
    let mut never = reach.rules.iter().filter(|state| state.rule.kind() == RuleKind::Never);
    if let Some(state) = never.clone().find(|state| state.broken > 0) {
        return Some(Verdict::RuleBroken { rule: state.rule.clone(), pairs: state.broken });
    }
    let state = never.find(|state| state.not_measured() > 0)?;
    Some(Verdict::NotTested { rule: state.rule.clone(), pairs: state.not_measured() })
}

/// `None` if there are no rules.
fn rules_hold(reach: &ReachState, tally: &PairTally) -> Option<RulesHold> {
    let never = reach.rules.iter().filter(|state| state.rule.kind() == RuleKind::Never);
    (!reach.rules.is_empty()).then(|| RulesHold {
        required: tally.coverage.pairs(),
        closed: never.clone().map(|state| state.holding).sum(),
        untestable: never.map(|state| state.untestable).sum(),
    })
}

/// `None` if this bot knows all nodes, as far as it can tell.
fn members_problem(tally: &PairTally, clusters: &Clusters, snapshot: &Snapshot) -> Option<Verdict> {
    let nodes = tally.coverage.nodes;
    if !snapshot.settled {
        return Some(Verdict::JustStarted { nodes, me: snapshot.me.name.clone() });
    }
    if snapshot.unconfirmed > 0 {
        return Some(Verdict::UnknownNodes { nodes, unknown: snapshot.unconfirmed });
    }
    // After a minute an incident reports such a target.
    for (target, has_admitted) in &snapshot.targets {
        if !has_admitted
            && !is_member(target, snapshot)
            && !clusters.silent_pods(snapshot).any(|pod| pod == target)
        {
            return Some(Verdict::NotAdmitted { nodes, target: target.clone() });
        }
    }
    None
}

fn why_no_peer(snapshot: &Snapshot) -> WhyNoPeer {
    if snapshot.targets.is_empty() {
        WhyNoPeer::NoTargets
    } else if let Some(problem) = JoinProblem::all(snapshot).next() {
        WhyNoPeer::Problem(problem)
    } else if snapshot.targets.iter().all(|(_, has_admitted)| *has_admitted) {
        WhyNoPeer::OnlyItself
    } else {
        WhyNoPeer::NoAnswerYet
    }
}

fn left_lately(snapshot: &Snapshot) -> Vec<NodeName> {
    let left = snapshot.nodes().filter(|node| {
        node.status == Status::Left && snapshot.now.time.since(node.since) < LEFT_NAMED_FOR
    });
    left.map(|node| node.record.name.clone()).collect()
}
