//! An incident in about ten words.

use crate::format::{capitalized, count, inflect, list, list_up_to};
use crate::model::limits::NAMES_LISTED;
use crate::types::incident::{
    Culprit, FailingService, Group, Impairment, IncidentState, Kind, ServiceSymptom, Spread,
    SummaryParts,
};

/// Whether a headline describes the present or the past.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tense {
    /// The problem exists.
    Present,
    /// The problem existed.
    Past,
}

impl Tense {
    /// Picks the form of a verb.
    pub fn verb(self, present: &'static str, past: &'static str) -> &'static str {
        if self == Self::Present { present } else { past }
    }

    /// The form of "to be" for so many subjects.
    pub fn is(self, subjects: usize) -> &'static str {
        self.verb(inflect(subjects, "is", "are"), inflect(subjects, "was", "were"))
    }
}

/// The facts of a headline. Stored incidents have them, too.
#[derive(Clone, Copy, Debug)]
pub struct Headline<'a> {
    /// The kind of problem.
    pub kind: Kind,
    /// The node, path or address to blame.
    pub culprit: &'a Culprit,
    /// The figures.
    pub parts: &'a SummaryParts,
}

impl IncidentState {
    /// The incident in about ten words.
    pub fn headline(&self, tense: Tense) -> String {
        self.headline_facts().text(tense)
    }

    /// The headline as a clause inside another sentence.
    pub fn clause(&self, tense: Tense) -> String {
        self.headline_facts().clause(tense)
    }

    /// The diagnosis as the reason for a symptom, such as `because a5 is unreachable`.
    pub fn as_reason(&self, tense: Tense) -> String {
        let parts = &self.text.parts;
        let way = Names::new(&self.culprit, parts).way;
        let network = parts.network.as_deref().map(on_network).unwrap_or_default();
        if parts.loss.is_some() {
            format!("from packet loss {way}{network}")
        } else if parts.latency.is_some() {
            format!("from high latency {way}{network}")
        } else if matches!(self.kind, Kind::SomeConnectionsFail(_)) {
            format!("on the paths {way}{network}")
        } else {
            format!("because {}", self.clause(tense))
        }
    }

    fn headline_facts(&self) -> Headline<'_> {
        let Self { kind, culprit, text, .. } = self;
        Headline { kind: *kind, culprit, parts: &text.parts }
    }
}

impl Headline<'_> {
    /// The headline.
    pub fn text(&self, tense: Tense) -> String {
        let clause = self.clause(tense);
        let first_word = clause.split([' ', ',']).next().unwrap_or_default();
        if self.is_name(first_word) { clause } else { capitalized(clause) }
    }

    fn clause(&self, tense: Tense) -> String {
        let names = Names::new(self.culprit, self.parts);
        let mut text = self.describe_kind(&names, tense);
        if let Some(loss) = &self.parts.loss {
            text = format!("about {loss} {} lost", tense.verb("are being", "were"));
        }
        text.extend(self.parts.network.as_deref().map(on_network));
        if let Some(latency) = &self.parts.latency {
            text += &format!(": {latency}");
        }
        text
    }

    /// Whether a word is the name of a node or a service, whose spelling mustn't change.
    fn is_name(&self, word: &str) -> bool {
        let is_culprit = match self.culprit {
            Culprit::Target(target) => target.split([' ', ',']).any(|name| name == word),
            Culprit::Path { source, target, .. } => {
                [source, target].iter().any(|node| node.as_str() == word)
            }
            Culprit::Groups { from, to, .. } => {
                from.nodes.iter().chain(&to.nodes).any(|node| node.as_str() == word)
            }
            Culprit::Node(_) | Culprit::Nodes(_) => {
                self.culprit.nodes().iter().any(|node| node.as_str() == word)
            }
        };
        let service = self.parts.service.as_ref().filter(|_| word != "the");
        is_culprit || service.is_some_and(|service| service.name.starts_with(word))
    }

    fn describe_kind(&self, names: &Names, tense: Tense) -> String {
        let Names { who, way, both, from, to, .. } = names;
        let is = tense.is(names.count);
        let are = tense.verb("are", "were");
        let cannot = tense.verb("can't", "couldn't");
        let is_shared = self.culprit.is_shared();
        let keep = tense.verb("keep", "kept");
        let among = if from == to { format!("among {from}") } else { way.clone() };
        match self.kind {
            Kind::BotDown => {
                format!("the {} on {who} {is} down", inflect(names.count, "bot", "bots"))
            }
            Kind::NodeUnreachable => format!("{who} {is} unreachable"),
            Kind::HostCutOff => format!("{who} {is} cut off from all other nodes"),
            Kind::InboundBroken => format!("other nodes {cannot} connect to {who}"),
            Kind::OutboundBroken => format!("{who} {cannot} connect to other nodes"),
            Kind::Partition if is_shared => format!("connections {way} {are} failing"),
            Kind::Partition => self.describe_partition(both, tense),
            Kind::PathFailing if is_mutual(self.culprit) => {
                format!("{both} {cannot} reach each other")
            }
            Kind::OneWay | Kind::PathFailing => format!("{from} {cannot} connect to {to}"),
            Kind::NodeLossy | Kind::BeatsLost(Spread::Node) => format!("{who} {is} losing packets"),
            Kind::GroupLossy | Kind::PathLossy | Kind::BeatsLost(_) => {
                format!("packets {way} {are} being lost")
            }
            Kind::NodeSlow => format!("{who} {is} slow"),
            Kind::GroupSlow | Kind::PathSlow => format!("connections {way} {are} slow"),
            Kind::ObserverUnreliable => format!("{who} {is} starved of CPU"),
            Kind::CertificateExpiring => {
                format!("the certificate for {who} {} renewing", tense.verb("needs", "needed"))
            }
            Kind::NameConflict => format!("two nodes {are} both named {who}"),
            Kind::TargetUnanswered => {
                format!("a bot {cannot} join the mesh through {who}")
            }
            Kind::VersionSkew => format!("{who} {is} running a different version from the rest"),
            Kind::OriginalStuck => format!("the Go bot on {who} {is} stuck"),
            Kind::NodeRefused => format!("{who} {cannot} join the mesh"),
            Kind::NodeNotBack => match tense {
                Tense::Present => format!("{who} shut down and didn't come back"),
                Tense::Past => format!("{who} {is} slow to come back"),
            },
            Kind::LargePacketsLost(_) => format!("large packets {way} {are} being dropped"),
            Kind::ShortBreaks(_) => format!("connections {way} {keep} stalling briefly"),
            Kind::ConnectionsCut(_) => format!("established connections {way} {keep} dropping"),
            Kind::MachinePaused(_) => {
                format!("the host {who} {} freezing", tense.verb("keeps", "kept"))
            }
            Kind::TransfersSlow(_) => format!("bulk transfers {way} {are} slow"),
            Kind::ClockWrong => format!("the clock on {who} {} wrong", tense.is(1)),
            Kind::NamesNotResolved | Kind::PathsNotResolved(_)
                if matches!(self.culprit, Culprit::Groups { .. }) =>
            {
                format!("DNS lookups for connections {way} {are} failing")
            }
            Kind::NamesNotResolved | Kind::PathsNotResolved(_) => {
                format!("DNS lookups {are} failing on {who}")
            }
            Kind::NoNewConnections => format!("new connections to and from {who} {are} failing"),
            Kind::SomeConnectionsFail(_) => format!("some connections {way} {are} failing"),
            Kind::HostExhausted(_) => {
                format!("{who} {is} short of file descriptors, ports or other resources")
            }
            Kind::AddressConflict => format!("two hosts {are} using the address of {who}"),
            Kind::CertificateExpired => {
                format!("the certificate for {who} {} expired", tense.verb("has", "had"))
            }
            Kind::NeverWorked => {
                format!("some connections {among} {} never worked", tense.verb("have", "had"))
            }
            Kind::ManyPairsFail => format!("many connections {among} {are} failing"),
            Kind::ForbiddenConnection => {
                let can = tense.verb("can", "could");
                let should = tense.verb("should be", "should have been");
                format!("{from} {can} connect to {to}, which {should} blocked")
            }
            Kind::LossLimitExceeded => {
                format!("connections {among} {are} over their packet loss limit")
            }
            Kind::RttLimitExceeded => format!("connections {among} {are} over their latency limit"),
            Kind::CheckFailed => self.describe_checks(names, tense),
        }
    }

    fn describe_partition(&self, both: &str, tense: Tense) -> String {
        let text = match unlabelled_minority(self.culprit) {
            Some([few, rest]) => {
                let are = tense.is(few.nodes.len());
                format!("{} {are} cut off from {}", list(&few.nodes), group_name(rest))
            }
            None => format!("{both} {} cut off from each other", tense.verb("are", "were")),
        };
        if self.parts.side_may_be_down {
            format!("{text}, or one side {} down", tense.is(1))
        } else {
            text
        }
    }

    fn describe_checks(&self, names: &Names, tense: Tense) -> String {
        let who = &names.who;
        let is = tense.is(names.count);
        let are = tense.verb("are", "were");
        let is_of_nodes = !matches!(self.culprit, Culprit::Target(_));
        match (self.parts.impairment, &self.parts.service) {
            _ if self.parts.latency.is_some() => match &self.parts.sides {
                Some(sides) => format!("connections between {sides} {are} slow"),
                None => format!("{who} {is} slow"),
            },
            (Some(Impairment::Errors), _) => format!("some requests to {who} {are} failing"),
            (Some(Impairment::DeadAddress), _) => {
                format!("one of the addresses of {who} {} down", tense.is(1))
            }
            (_, Some(service)) => {
                describe_service(service, is_of_nodes.then_some(&names.from), tense)
            }
            // Incidents stored before 0.5.0 have no symptom.
            (_, None) if is_of_nodes => format!("service checks {are} failing on {who}"),
            (_, None) => format!("{who} {is} failing"),
        }
    }
}

/// `nodes` names the nodes that see the failure, if the incident blames them.
fn describe_service(service: &FailingService, nodes: Option<&String>, tense: Tense) -> String {
    let FailingService { name, count, symptom } = service;
    let is = tense.is(*count);
    let from = nodes.map(|nodes| format!(" from {nodes}")).unwrap_or_default();
    match symptom {
        ServiceSymptom::Down => format!("{name} {is} down"),
        ServiceSymptom::Failing => format!("{name} {is} failing{from}"),
        ServiceSymptom::Intermittent => format!("{name} {is} failing intermittently{from}"),
        ServiceSymptom::Unreachable if nodes.is_none() => {
            format!("{name} {is} unreachable from some nodes")
        }
        ServiceSymptom::Unreachable => format!("{name} {is} unreachable{from}"),
        ServiceSymptom::Open => {
            let should = tense.verb("should be", "should have been");
            format!("{name} {is} reachable{from}, but {should} blocked")
        }
        ServiceSymptom::Unmeasured => {
            format!("no node {} check {name}", tense.verb("can", "could"))
        }
    }
}

/// The words that name an additional network.
pub fn on_network(network: &str) -> String {
    format!(" on the {network} network")
}

/// The sides of a partition between a few nodes that share no label and all others.
fn unlabelled_minority(culprit: &Culprit) -> Option<[&Group; 2]> {
    let Culprit::Groups { from, to, .. } = culprit else { return None };
    [[from, to], [to, from]].into_iter().find(|[few, rest]| {
        let has_no_labels = few.label.is_none() && rest.label.is_none();
        has_no_labels
            && rest.is_rest
            && few.nodes.len() <= NAMES_LISTED
            && few.nodes.len() < rest.nodes.len()
    })
}

/// The paths of a culprit, such as `from duck to owl`.
pub(super) fn way(culprit: &Culprit) -> String {
    Names::new(culprit, &SummaryParts::default()).way
}

fn is_mutual(culprit: &Culprit) -> bool {
    matches!(
        culprit,
        Culprit::Path { both_ways: true, .. } | Culprit::Groups { both_ways: true, .. }
    )
}

/// The culprit in the forms that headlines need.
struct Names {
    /// As the subject of a sentence.
    who: String,
    /// How many nodes or services `who` names.
    count: usize,
    /// Such as `from duck to owl`.
    way: String,
    /// Such as `duck and owl`.
    both: String,
    from: String,
    to: String,
}

impl Names {
    fn new(culprit: &Culprit, parts: &SummaryParts) -> Self {
        match culprit {
            Culprit::Node(node) => Self::single(node.to_string(), format!("to and from {node}")),
            Culprit::Target(target) => {
                let titles = Vec::from_iter(target.split(", "));
                // A long list of checks already ends with "and 5 more".
                let who = if target.ends_with(" more") {
                    target.clone()
                } else {
                    list_up_to(titles.len(), &titles)
                };
                Self { count: titles.len(), ..Self::single(who.clone(), format!("to {who}")) }
            }
            Culprit::Nodes(group) => {
                let name = group_name(group);
                let names = Self::single(list(&group.nodes), format!("to and from {name}"));
                Self { count: group.nodes.len(), from: name.clone(), to: name, ..names }
            }
            Culprit::Groups { from, .. } if culprit.is_shared() => {
                let way = match &from.label {
                    Some(label) => format!("between all {}s", label.trim_end_matches("=*")),
                    None => "on all paths".to_owned(),
                };
                Self::single(format!("the network {way}"), way)
            }
            Culprit::Groups { from, to, .. } => {
                Self::two_ends(group_name(from), group_name(to), culprit, parts)
            }
            Culprit::Path { source, target, .. } => {
                Self::two_ends(source.to_string(), target.to_string(), culprit, parts)
            }
        }
    }

    fn single(who: String, way: String) -> Self {
        Self { count: 1, both: who.clone(), from: who.clone(), to: who.clone(), who, way }
    }

    fn two_ends(from: String, to: String, culprit: &Culprit, parts: &SummaryParts) -> Self {
        let both = parts.sides.clone().unwrap_or_else(|| format!("{from} and {to}"));
        let is_mutual = is_mutual(culprit);
        let way =
            if is_mutual { format!("between {both}") } else { format!("from {from} to {to}") };
        Self { who: format!("the path {way}"), count: 1, way, both, from, to }
    }
}

/// A group by its label, such as `zone a`, or by its nodes.
fn group_name(group: &Group) -> String {
    match (&group.label, &group.nodes[..]) {
        (Some(label), _) => crate::format::label(label),
        (None, nodes) if group.is_rest => format!("the other {}", count(nodes.len(), "node")),
        (None, [one]) => one.to_string(),
        (None, [one, other]) => format!("{one} and {other}"),
        (None, nodes) => count(nodes.len(), "node"),
    }
}
