//! An incident in about ten words.

use crate::format::{capitalized, count, list};
use crate::types::incident::{
    Culprit, Group, Impairment, IncidentState, Kind, Subkind, SummaryParts,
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
}

/// The facts of a headline. Stored incidents have them, too.
#[derive(Clone, Copy, Debug)]
pub struct Headline<'a> {
    /// `None` if it is not known. Then the subkind must be.
    pub kind: Option<Kind>,
    /// It decides if there is one.
    pub subkind: Option<Subkind>,
    /// The node, path or address to blame.
    pub culprit: &'a Culprit,
    /// The figures.
    pub parts: &'a SummaryParts,
}

impl IncidentState {
    /// The incident in about ten words.
    pub fn headline(&self, tense: Tense) -> String {
        let Self { kind, subkind, culprit, text, .. } = self;
        let headline =
            Headline { kind: Some(*kind), subkind: *subkind, culprit, parts: &text.parts };
        headline.text(tense).unwrap_or_default()
    }
}

impl Headline<'_> {
    /// The headline. `None` if neither the kind nor the subkind is known.
    pub fn text(&self, tense: Tense) -> Option<String> {
        let names = Names::new(self.culprit, self.parts);
        let mut text = match self.subkind {
            Some(subkind) => self.describe_subkind(subkind, &names, tense),
            None => self.describe_kind(self.kind?, &names, tense),
        };
        let network = self.parts.network.as_deref().map(on_network).unwrap_or_default();
        if let Some(loss) = &self.parts.loss {
            return Some(format!("About {loss} {} lost{network}", tense.verb("are", "were")));
        }
        text += &network;
        // A sentence begins with a capital letter, unless it begins with a name.
        if let Culprit::Groups { from, to, .. } = self.culprit
            && !from.nodes.iter().chain(&to.nodes).any(|name| text.starts_with(&format!("{name} ")))
        {
            text = capitalized(text);
        }
        if let Some(latency) = &self.parts.latency {
            text += &format!(": {latency}");
        }
        Some(text)
    }

    fn describe_kind(&self, kind: Kind, names: &Names, tense: Tense) -> String {
        let Names { who, way, pair, both, from, to } = names;
        let is = tense.verb("is", "was");
        let are = tense.verb("are", "were");
        let does = tense.verb("does", "did");
        let cannot = tense.verb("cannot", "could not");
        let is_shared = self.culprit.is_shared();
        match kind {
            Kind::BotDown => format!("{who}: the bot {is} down"),
            Kind::NodeUnreachable if self.culprit.nodes().len() > 1 => {
                format!("{who} {are} unreachable")
            }
            Kind::NodeUnreachable => format!("{who} {is} unreachable"),
            Kind::HostCutOff => format!("{who} {is} cut off from all other nodes"),
            Kind::InboundBroken => format!("Other nodes {cannot} connect to {who}"),
            Kind::OutboundBroken => format!("{who} {cannot} connect to other nodes"),
            Kind::Partition if is_shared => {
                format!("Connections {way} {}", tense.verb("fail", "failed"))
            }
            Kind::Partition if self.parts.side_may_be_down => {
                format!("{both} {are} cut off from each other, or one side {is} down")
            }
            Kind::Partition => format!("{both} {are} cut off from each other"),
            Kind::PathFailing if is_mutual(self.culprit) => {
                format!("{both} {cannot} reach each other")
            }
            Kind::OneWay | Kind::PathFailing => format!("{from} {cannot} connect to {to}"),
            Kind::NodeLossy => format!("{who} {} packets", tense.verb("loses", "lost")),
            Kind::GroupLossy if is_shared => format!("Some packets {way} {are} lost"),
            Kind::GroupLossy | Kind::PathLossy => format!("Packets {way} {are} lost"),
            Kind::NodeSlow => format!("{who} {is} slow"),
            Kind::GroupSlow | Kind::PathSlow => format!("{pair} {is} slow"),
            Kind::ObserverUnreliable => format!("{who} {is} too busy to measure"),
            Kind::CertificateExpiring => format!("The certificate of {who} must be renewed"),
            Kind::NameConflict => format!("Two nodes {are} called {who}"),
            Kind::TargetUnanswered => format!("{who} {does} not answer or does not admit this bot"),
            Kind::VersionSkew => format!("{who}: another version than most"),
            Kind::OriginalStuck => format!("{who} answers, but {is} stuck"),
        }
    }

    fn describe_subkind(&self, subkind: Subkind, names: &Names, tense: Tense) -> String {
        let Names { who, way, from, to, .. } = names;
        let is = tense.verb("is", "was");
        let are = tense.verb("are", "were");
        let has = tense.verb("has", "had");
        let have = tense.verb("have", "had");
        let among = if from == to { format!("among {from}") } else { way.clone() };
        match subkind {
            Subkind::NodeRefused => format!("{who} {is} refused"),
            Subkind::NodeNotBack => format!("{who} did not come back from a restart"),
            Subkind::LargePacketsLost => format!("Large packets {way} {are} lost"),
            Subkind::ShortBreaks => format!("Connections {way} {have} short breaks"),
            Subkind::ConnectionsCut => format!("Open connections {way} {are} cut"),
            Subkind::MachinePaused => format!("{who} {is} paused again and again"),
            Subkind::BeatsLost if matches!(self.culprit, Culprit::Node(_)) => {
                format!("{who} {} packets", tense.verb("loses", "lost"))
            }
            Subkind::BeatsLost => format!("Packets {way} {are} lost"),
            Subkind::TransfersSlow => format!("Transfers {way} {are} slow"),
            Subkind::ClockWrong => format!("The clock of {who} {is} wrong"),
            Subkind::NamesNotResolved if matches!(self.culprit, Culprit::Groups { .. }) => {
                format!("Host names for connections {way} {are} not resolved")
            }
            Subkind::NamesNotResolved => {
                format!("{who} {} resolve host names", tense.verb("cannot", "could not"))
            }
            Subkind::NoNewConnections => format!("{who} {has} no new connections"),
            Subkind::SomeConnectionsFail => {
                format!("Some connections {way} {}", tense.verb("fail", "failed"))
            }
            Subkind::HostExhausted => {
                format!("{who} {has} too few descriptors, ports or other resources")
            }
            Subkind::AddressConflict => format!("Two machines {have} the address of {who}"),
            Subkind::CertificateExpired => format!("The certificate of {who} {has} expired"),
            Subkind::NeverWorked => format!("Some connections {among} {have} never worked"),
            Subkind::ManyPairsFail => {
                format!("Many connections {among} {}", tense.verb("fail", "failed"))
            }
            Subkind::ForbiddenConnection => {
                format!("{from} {} connect to {to}, and must not", tense.verb("can", "could"))
            }
            Subkind::LimitExceeded => {
                format!(
                    "Connections {among} {} the limit of their rule",
                    tense.verb("exceed", "exceeded")
                )
            }
            Subkind::CheckFailed if self.parts.latency.is_some() => {
                format!("{who} {} slow", if who.contains(", ") { are } else { is })
            }
            Subkind::CheckFailed => match self.parts.impairment {
                Some(Impairment::Errors) => {
                    format!("Some requests to {who} {}", tense.verb("fail", "failed"))
                }
                Some(Impairment::DeadAddress) => {
                    format!("An address of {who} {} not work", tense.verb("does", "did"))
                }
                _ => format!("A check {}: {who}", tense.verb("fails", "failed")),
            },
        }
    }
}

/// The words that name a further network.
pub fn on_network(network: &str) -> String {
    format!(" on the network {network}")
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
    /// Such as `from duck to owl`.
    way: String,
    /// Such as `duck → owl`.
    pair: String,
    /// Such as `duck and owl`.
    both: String,
    from: String,
    to: String,
}

impl Names {
    fn new(culprit: &Culprit, parts: &SummaryParts) -> Self {
        match culprit {
            Culprit::Node(node) => Self::single(node.to_string(), format!("to or from {node}")),
            Culprit::Target(target) => Self::single(target.clone(), format!("to {target}")),
            Culprit::Nodes(group) => {
                Self::single(list(&group.nodes), format!("of {}", group_name(group)))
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
        Self { pair: who.clone(), both: who.clone(), from: who.clone(), to: who.clone(), who, way }
    }

    fn two_ends(from: String, to: String, culprit: &Culprit, parts: &SummaryParts) -> Self {
        let both = parts.sides.clone().unwrap_or_else(|| format!("{from} and {to}"));
        let is_mutual = is_mutual(culprit);
        let way =
            if is_mutual { format!("between {both}") } else { format!("from {from} to {to}") };
        let arrow = if is_mutual { '↔' } else { '→' };
        Self { who: way.clone(), way, pair: format!("{from} {arrow} {to}"), both, from, to }
    }
}

/// A group by its label, such as `zone a`, or by its nodes.
fn group_name(group: &Group) -> String {
    match (&group.label, &group.nodes[..]) {
        (Some(label), _) => label.replacen('=', " ", 1),
        (None, nodes) if group.is_rest => format!("the other {}", count(nodes.len(), "node")),
        (None, [one]) => one.to_string(),
        (None, [one, other]) => format!("{one} and {other}"),
        (None, nodes) => count(nodes.len(), "node"),
    }
}
