//! Faults in a Kubernetes cluster: nodes without a bot, and the layer that a fault of the mesh is in.

mod entry;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{CheckKind, Failure, NodeName, Snapshot, Status, Time};

use self::entry::is_plain;
pub use self::entry::{Census, Entry, MISSING_LISTED_MAX, Missing, Phase, Problem, State};
use crate::incident::finding::{Finding, key};
use crate::incident::{Confidence, Culprit, Group, Id, Kind, Subkind};
use crate::limits::HOLD;
use crate::model::Layer;
use crate::text::{Sentence, count, list};

/// How long an incident about a dead node waits for Kubernetes, which may be removing the node.
const CENSUS_WAIT: Duration = Duration::from_secs(30);
/// How long it waits for the answer of the node's own address.
const NODE_WAIT: Duration = Duration::from_secs(8);
/// If more nodes lack a bot, they are one incident.
const APART_MAX: usize = 2;
/// How long a new Service may be unreachable. Cluster DNS remembers for 30 s that it did not exist.
pub(crate) const NEW_SERVICE_WAIT: Duration = Duration::from_secs(60);

/// The key of the finding that this bot reaches no pod, although the network of the nodes works. A
/// bot cannot tell whether all bots have that fault, so they all use one key.
const NO_PODS: &str = "failing network of the pods";
const OVERLAY: &str = "look at the overlay or the CNI plugin";

/// The id of the incident that each bot opens by itself if the network of the pods fails everywhere.
pub fn pod_network_id() -> Id {
    Id::of(NO_PODS)
}

/// How many of the bots that this one lost at about this time come before it by name.
pub(crate) fn rank_among_lost(snapshot: &Snapshot, at: Time) -> usize {
    let census =
        snapshot.own_row.as_ref().and_then(|row| Entry::of(row, snapshot.now.time)?.census);
    let missing = census.iter().flat_map(|census| &census.missing);
    let running = missing.filter(|one| one.state == State::Running).map(|one| &one.node);
    let lost = snapshot.nodes().filter(|node| {
        node.status.is_present()
            || node.status == Status::Dead && at.since(node.since) < CENSUS_WAIT
    });
    let names: BTreeSet<_> = lost.map(|node| &node.record.name).chain(running).collect();
    names.into_iter().filter(|name| **name < snapshot.me.name).count()
}

/// Whether a host name is that of a Service of the chart.
pub(crate) fn is_service(host: &str) -> bool {
    host.ends_with("-mesh") || host.contains(".svc")
}

/// The clusters whose DaemonSets have bots in the mesh.
#[derive(Debug, Default)]
pub(crate) struct Clusters {
    /// The best census of each cluster.
    censuses: BTreeMap<u64, Census>,
    /// The nodes whose bots run in a DaemonSet.
    nodes: BTreeSet<NodeName>,
    /// Since when each finding about such nodes has been found.
    found_at: BTreeMap<String, Time>,
    /// Whether the latest observation had the finding [`NO_PODS`].
    reaches_no_pods: bool,
}

impl Clusters {
    /// Reads the entries of all rows.
    pub(crate) fn read(&mut self, snapshot: &Snapshot) {
        self.censuses.clear();
        self.nodes.clear();
        let others = snapshot.nodes().map(|node| (&node.record, &node.row, node.is_listed()));
        let mut ages = BTreeMap::new();
        let now = snapshot.now.time;
        for (record, row, is_present) in others.chain([(&snapshot.me, &snapshot.own_row, true)]) {
            let Some(row) = row else { continue };
            let Some(Entry { cluster, census, .. }) = Entry::of(row, now) else { continue };
            self.nodes.insert(record.name.clone());
            let Some(mut census) = census.filter(|_| is_present) else { continue };
            let age = row.entry(canary_core::Topic::Cluster, now).map(|(_, age)| age);
            let rank = (census.problem, age);
            if ages.get(&cluster).is_some_and(|best| *best <= rank) {
                continue;
            }
            ages.insert(cluster, rank);
            census.drop_present(snapshot);
            self.censuses.insert(cluster, census);
        }
    }

    fn missing(&self, node: &NodeName) -> Option<(&Census, &Missing)> {
        let mut all = self.censuses.values();
        all.find_map(|census| Some((census, census.missing.iter().find(|one| one.node == *node)?)))
    }

    /// Adds the findings about nodes without a bot, and puts those of the mesh in the words of
    /// Kubernetes.
    pub(crate) fn explain(&mut self, snapshot: &Snapshot, findings: &mut Vec<Finding>) {
        if self.nodes.is_empty() {
            return;
        }
        let now = snapshot.now.time;
        let is_asked = self.censuses.values().any(|census| census.problem.is_none());
        // The census names the node of a pod that does not answer.
        findings.retain(|finding| {
            let mut silent = snapshot.silent_addresses.iter();
            !silent.any(|silent| {
                is_asked
                    && silent.source.host().ends_with(".svc")
                    && finding.culprit == Culprit::Target(silent.address.to_string())
            })
        });
        let is_ours = |finding: &Finding| {
            let (sources, targets) = (&finding.pairs.sources, &finding.pairs.targets);
            let is_ours = |nodes: &[NodeName]| nodes.iter().any(|node| self.nodes.contains(node));
            finding.cause.is_some() && is_ours(sources) && is_ours(targets)
        };
        let (mut found_at, mut answering) = (BTreeMap::new(), None);
        for finding in findings.iter_mut().filter(|finding| is_ours(finding)) {
            let first = self.found_at.get(&finding.key).copied().unwrap_or(now);
            found_at.insert(finding.key.clone(), first);
            finding.sentence.drop_login();
            match finding.cause {
                Some((Layer::Failing, _)) => {
                    let answering = answering.get_or_insert_with(|| answering_nodes(snapshot));
                    finding.is_due &= self.place(finding, answering, now.since(first), snapshot);
                }
                Some((Layer::Large, _)) => finding
                    .sentence
                    .insert("the MTU that the CNI plugin sets must leave room for the overlay"),
                Some((Layer::Lossy, _)) if matches!(finding.culprit, Culprit::Node(_)) => {
                    finding.sentence.insert("a full conntrack table has the same effect");
                }
                _ => {}
            }
        }
        self.found_at = found_at;
        self.share_cut_off(snapshot, findings);
        for census in self.censuses.values() {
            add_missing(census, findings);
        }
    }

    /// Names the network of the pods, if this bot is cut off while that of the nodes works.
    fn share_cut_off(&mut self, snapshot: &Snapshot, findings: &mut [Finding]) {
        let was_shared = std::mem::take(&mut self.reaches_no_pods);
        let Some(cut) = findings.iter_mut().find(|one| one.kind == Kind::HostCutOff) else {
            return;
        };
        // A bot that has started during the fault knows the others only from the API server.
        let listed = self.censuses.values().filter(|census| census.problem.is_none());
        let is_left_out = cut.cause.is_none()
            && listed.flat_map(|census| &census.missing).any(|one| one.state == State::Running)
            && snapshot
                .join_failures
                .iter()
                .any(|join| join.failure.is_some_and(Failure::is_silence));
        self.reaches_no_pods = was_shared || is_left_out || cut.key == NO_PODS;
        if self.reaches_no_pods {
            NO_PODS.clone_into(&mut cut.key);
            cut.doubt(Confidence::Medium, "a fault on all nodes looks the same from here");
            cut.sentence.advise(format!(
                "the other nodes answer, their pods do not: {OVERLAY}, here or on all nodes; \
                 `kubectl -n kube-system get pods -o wide`"
            ));
        }
    }

    /// Says whether a fault is in the network of the nodes or of the pods. Returns false if the
    /// incident must wait.
    fn place(
        &self,
        finding: &mut Finding,
        answering: &[(NodeName, NodeName, Time)],
        lasting: Duration,
        snapshot: &Snapshot,
    ) -> bool {
        let pairs = &finding.pairs;
        let covers = |from: &NodeName, to: &NodeName| {
            pairs.sources.binary_search(from).is_ok() && pairs.targets.binary_search(to).is_ok()
        };
        let answers = answering.iter().any(|(from, to, at)| {
            let began = finding.since.map(|since| snapshot.now.wall.since(since));
            (covers(from, to) || pairs.both_ways && covers(to, from))
                && began.is_none_or(|began| *at > snapshot.now.time.back(began) + HOLD / 2)
        });
        if finding.kind == Kind::HostCutOff && answers {
            NO_PODS.clone_into(&mut finding.key);
            return true;
        }
        let is_due = answers || lasting >= NODE_WAIT;
        let node = match (&finding.culprit, finding.kind) {
            (Culprit::Node(node), _) if is_plain(node.as_str()) => node.clone(),
            _ => {
                if answers {
                    let layer = "the nodes reach each other, their pods do not";
                    finding.sentence.advise(format!("{layer}: {OVERLAY}, and for a NetworkPolicy"));
                } else if finding.culprit.is_shared() {
                    finding.sentence.advise(
                        "look for a NetworkPolicy that denies the traffic of the bots, and at the \
                         CNI plugin: `kubectl get networkpolicy -A`",
                    );
                }
                // Nodes that are deleted together look like a cut.
                return is_due
                    && match &finding.culprit {
                        Culprit::Groups {
                            from: Group { label: None, is_rest: false, nodes },
                            ..
                        } => nodes.iter().any(|node| self.is_missed(node, lasting, snapshot)),
                        _ => true,
                    };
            }
        };
        let missing = self.missing(&node);
        let state = missing.map_or(State::Unknown, |(_, missing)| missing.state);
        let is_down = matches!(finding.kind, Kind::BotDown | Kind::NodeUnreachable);
        if let Some((_, missing)) = missing.filter(|_| is_down && state != State::Unknown) {
            finding.evidence.push(why(missing));
        }
        // The pods of a dead node neither start nor end, so their state is no reason.
        let is_reason = match state {
            State::Unknown | State::Running => false,
            State::NotReady => true,
            _ => answers || finding.kind == Kind::BotDown,
        };
        match missing {
            Some((_, missing)) if is_down && is_reason => {
                let up = if answers { format!("{node} answers, but ") } else { String::new() };
                let look = if state == State::Pending { "; look at its CNI plugin" } else { "" };
                finding.sentence.advise(format!("{up}{}{look}", why(missing)));
            }
            // Open connections show that the overlay works. A full table lets a few new ones pass.
            _ if answers && finding.subkind == Some(Subkind::NoNewConnections) => {
                finding
                    .sentence
                    .insert("the node itself answers, so look for a NetworkPolicy, too");
            }
            _ if answers && finding.kind != Kind::BotDown => {
                finding.sentence.advise(format!("{node} answers, its pods do not: {OVERLAY}"));
            }
            _ => {}
        }
        finding.sentence.append(&match missing {
            Some((census, missing)) => command(census, missing),
            None => format!("`kubectl get pods -A -o wide --field-selector spec.nodeName={node}`"),
        });
        is_due && (!is_down || self.is_missed(&node, lasting, snapshot))
    }

    /// Whether the cluster still expects a node that has been unreachable for this long.
    fn is_missed(&self, node: &NodeName, lasting: Duration, snapshot: &Snapshot) -> bool {
        let is_asked = self.censuses.values().any(|census| census.problem.is_none());
        let is_dead = snapshot.member(node).is_some_and(|node| !node.status.is_present());
        match self.missing(node) {
            Some((_, missing)) => missing.phase != Phase::Excused,
            None => !is_asked || lasting >= if is_dead { CENSUS_WAIT } else { CENSUS_WAIT / 3 },
        }
    }

    /// Whether nodes are dead, and all of them are being added, drained or deleted.
    pub(crate) fn excuses(&self, snapshot: &Snapshot) -> bool {
        let mut dead = snapshot.nodes().filter(|node| node.status == Status::Dead).peekable();
        let phase = |node| self.missing(node).map(|(_, missing)| missing.phase);
        dead.peek().is_some() && dead.all(|node| phase(&node.record.name) == Some(Phase::Excused))
    }

    /// The verdict if no incident is open, but a node has no bot.
    pub(crate) fn lacking_text(&self, snapshot: &Snapshot) -> Option<String> {
        if let Some(census) = self.censuses.values().find(|census| census.lacking > 0) {
            let why = census.missing.first().map(|missing| match missing.phase {
                Phase::Excused => format!(": {} is being added, drained or deleted", missing.node),
                Phase::Overdue | Phase::Waiting => format!(": {}", why(missing)),
            });
            let head = head(census, &census.missing.iter().collect::<Vec<_>>(), false);
            return Some(format!("No fault is known, but only {head}{}.", why.unwrap_or_default()));
        }
        let expected: usize = self.censuses.values().map(|census| census.expected).sum();
        let bots = 1 + snapshot.nodes().filter(|node| node.status != Status::Left).count();
        let is_unasked = !self.nodes.is_empty() && self.censuses.is_empty();
        (is_unasked || bots < expected).then(|| {
            "No fault is known, but the bots have not compared themselves with the nodes of the \
             cluster yet."
                .to_owned()
        })
    }

    /// A sentence for the end of the verdict, if the nodes of a cluster are not known for sure.
    pub(crate) fn problem_text(&self) -> &'static str {
        match self.censuses.values().filter_map(|census| census.problem).max() {
            None => "",
            Some(Problem::Unavailable) => {
                " The API server does not list the nodes, so a new node without a bot is not noticed."
            }
            Some(Problem::Forbidden) => {
                " The bots may not list the nodes of the cluster, so a node without a bot is not noticed."
            }
        }
    }
}

/// Which bot got an answer from the own address of which node, and when.
fn answering_nodes(snapshot: &Snapshot) -> Vec<(NodeName, NodeName, Time)> {
    let mut answering = Vec::new();
    for (check, by) in snapshot.checks().iter().filter(|(check, _)| check.kind() == CheckKind::Node)
    {
        let Some(node) = check.node() else { continue };
        let works = by.results.iter().filter(|(_, result)| !result.state.is_failed());
        answering.extend(works.map(|(by, result)| (by.name.clone(), node.clone(), result.at)));
    }
    answering
}

/// Adds findings for the overdue nodes that no fault of the mesh explains.
fn add_missing(census: &Census, findings: &mut Vec<Finding>) {
    let is_explained = |node: &NodeName| {
        findings.iter().any(|finding| match (&finding.cause, &finding.culprit) {
            (_, Culprit::Node(name)) if finding.subkind == Some(Subkind::NodeRefused) => {
                name == node
            }
            (Some((Layer::Failing, _)), Culprit::Node(name)) => name == node,
            (Some((Layer::Failing, _)), _) => {
                finding.pairs.sources.contains(node) || finding.pairs.targets.contains(node)
            }
            _ => false,
        })
    };
    // A bot that is cut off knows nothing about the others.
    if findings.iter().any(|finding| finding.kind == Kind::HostCutOff) {
        return;
    }
    let overdue = census.missing.iter().filter(|missing| missing.phase == Phase::Overdue);
    let overdue: Vec<_> = overdue.filter(|missing| !is_explained(&missing.node)).collect();
    let size = if overdue.len() > APART_MAX { overdue.len() } else { 1 };
    for together in overdue.chunks(size) {
        let first = together[0];
        let nodes = together.iter().map(|missing| missing.node.clone()).collect();
        let culprit = match together {
            [_] => Culprit::Node(first.node.clone()),
            _ => Culprit::Nodes(Group { label: None, is_rest: false, nodes }),
        };
        // With this key, it continues the incident in which the node was unreachable.
        let key = match together {
            [_] => key(Layer::Failing, &culprit),
            _ => "nodes without a bot".to_owned(),
        };
        let head = head(census, together, true);
        let sentence = Sentence::new(head, why(first)).and(&command(census, first));
        let evidence = together.iter().map(|one| format!("{}: {}", one.node, why(one))).collect();
        let since = together.iter().map(|missing| missing.since).min();
        let finding = Finding::reported(Kind::BotDown, culprit, since, sentence, evidence, HOLD);
        findings.retain(|other| other.key != key);
        findings.push(Finding { key, ..finding });
    }
}

/// Such as `3 of 4 nodes have a bot; n4 has none`.
fn head(census: &Census, missing: &[&Missing], has_lasted: bool) -> String {
    let names: Vec<_> = missing.iter().map(|missing| &missing.node).collect();
    let with = census.expected.saturating_sub(census.lacking);
    let verb = |number| if number == 1 { "has" } else { "have" };
    let others = if census.lacking > MISSING_LISTED_MAX { ", among others," } else { "" };
    format!(
        "{with} of {} {} a bot; {}{others} {} {}none",
        count(census.expected, "node"),
        verb(with),
        list(&names),
        verb(names.len()),
        if has_lasted { "had " } else { "" }
    )
}

fn why(Missing { state, reason, .. }: &Missing) -> String {
    let why = match state {
        State::Unknown => "the state of its pod is not known",
        State::NotReady => "Kubernetes reports that the node is not ready",
        State::NoPod => "no pod was made for it, perhaps because of Pod Security or a quota",
        State::Pending => "its pod has not started",
        State::Stopped => "its bot has stopped",
        State::Terminating => "its old pod does not end, perhaps because of the CNI plugin",
        State::Running => {
            "its pod runs, but is not in the mesh: look at the overlay or the CNI plugin"
        }
    };
    if reason.is_empty() { why.to_owned() } else { format!("{why} ({reason})") }
}

/// The command that shows why a node has no bot.
fn command(Census { namespace, .. }: &Census, Missing { node, state, .. }: &Missing) -> String {
    match state {
        State::NotReady => format!("`kubectl describe node {node}`"),
        State::NoPod | State::Pending | State::Terminating => {
            format!("`kubectl -n {namespace} events --types Warning`")
        }
        State::Unknown | State::Stopped | State::Running => {
            format!("`kubectl get pods -A -o wide --field-selector spec.nodeName={node}`")
        }
    }
}
