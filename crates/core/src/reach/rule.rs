//! One rule, and its text.

use std::fmt;
use std::time::Duration;

use crate::identity::{Labels, NodeName, Record, is_invisible};
use crate::limits::RULE_BYTES_MAX;
use crate::util::hash::stable_hash;
use crate::util::one_line;

/// The arrows, each with its meaning. One that contains another comes first.
const ARROWS: [(&str, Arrow); 5] = [
    ("<->", Arrow::Both),
    ("->", Arrow::Forward),
    ("<-", Arrow::Backward),
    ("↔", Arrow::Both),
    ("→", Arrow::Forward),
];
/// The units of a round trip, in seconds. One that ends with another comes first.
const UNITS: [(&str, f64); 4] = [("us", 1e-6), ("µs", 1e-6), ("ms", 1e-3), ("s", 1.0)];
/// No probe takes longer, so a higher limit could never be exceeded.
const RTT_MAX: Duration = Duration::from_secs(60);
/// A limit of loss is stored in parts of this, so that rules can be compared.
const LOSS_PARTS: f64 = 1e6;

/// Whether the pairs of a rule must work, or must not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleKind {
    /// They must work.
    Reach,
    /// They must not work.
    Never,
}

impl RuleKind {
    /// The name of its setting, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Reach => "reach",
            Self::Never => "never",
        }
    }

    const fn examples(self) -> &'static str {
        match self {
            Self::Reach => {
                "'role=spoke->role=hub', 'same:zone' or 'zone=a<->zone=b#rtt=5ms&loss=0.1%'"
            }
            Self::Never => "'tier=web->tier=db' or 'tier=web->tier=db:5432'",
        }
    }
}

/// A statement about some pairs, such as `role=spoke->role=hub`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    kind: RuleKind,
    pairs: Pairs,
    port: Option<u16>,
    limits: Limits,
}

/// The number of a rule in rows. Bots with the same rule compute the same number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RuleId(pub u32);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Pairs {
    Between {
        from: Side,
        to: Side,
        both_ways: bool,
    },
    /// All pairs of nodes that have the same value of this label.
    Same(String),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Arrow {
    Forward,
    Backward,
    Both,
}

/// The nodes on one side of a rule.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    /// All nodes.
    All,
    /// The nodes that have a label, by its key and its value.
    Label(String, String),
    /// One node.
    Node(NodeName),
}

/// The limits that a rule states for its pairs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// The longest round trip.
    pub rtt: Option<Duration>,
    loss_parts: Option<u32>,
}

/// Why a text is not a valid [`Rule`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{problem}; write a rule like {}", kind.examples())]
pub struct RuleError {
    kind: RuleKind,
    problem: Problem,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Problem {
    #[error(
        "a rule can have at most {RULE_BYTES_MAX} bytes, and no control or invisible characters"
    )]
    Text,
    #[error(
        "the rule was cut off at '>', which the shell treats as a redirection; put the rule in \
         quotes"
    )]
    CutByShell,
    #[error("the rule has no arrow ('->' or '<->'); in a shell, put the rule in quotes")]
    NoArrow,
    #[error("the rule has more than one arrow; separate rules with commas")]
    Arrows,
    #[error("one side of the rule is empty")]
    EmptySide,
    #[error("the side {0:?} must be a single KEY=VALUE label, a single node name, or '*'")]
    Side(String),
    #[error("{0:?} after 'same:' is not a valid label key")]
    Key(String),
    #[error("{0:?} is not a port from 1 to 65535; use a separate rule for each TCP port")]
    Port(String),
    #[error("a number on its own is not a rule; use a separate rule for each port")]
    PortAlone,
    #[error("only a never rule can have a port; bots measure the mesh port")]
    PortOfReach,
    #[error("only a reach rule can have limits after '#'")]
    LimitsOfNever,
    #[error(
        "the limit {0:?} must be rtt=TIME (up to 60s) or loss=PERCENT% (above 0 and below 100)"
    )]
    Limit(String),
    #[error("the limit {0:?} is set twice")]
    LimitTwice(String),
}

impl Rule {
    /// Reads a rule. Blanks around its parts are ignored.
    ///
    /// # Errors
    ///
    /// If the text is no rule of this kind.
    pub fn parse(kind: RuleKind, text: &str) -> Result<Self, RuleError> {
        Self::read(kind, text.trim()).map_err(|problem| RuleError { kind, problem })
    }

    /// A rule without port and limits.
    pub fn between(kind: RuleKind, from: Side, to: Side, both_ways: bool) -> Self {
        let pairs = Pairs::Between { from, to, both_ways };
        Self { kind, pairs, port: None, limits: Limits::default() }
    }

    /// The rule `same:KEY`.
    pub fn same(kind: RuleKind, key: &str) -> Self {
        Self { kind, pairs: Pairs::Same(key.to_owned()), port: None, limits: Limits::default() }
    }

    fn read(kind: RuleKind, text: &str) -> Result<Self, Problem> {
        if text.len() > RULE_BYTES_MAX || text.chars().any(|c| c != '\t' && is_invisible(c)) {
            return Err(Problem::Text);
        }
        let (text, limits) = match one_line::split(text) {
            (_, Some(_)) if kind == RuleKind::Never => return Err(Problem::LimitsOfNever),
            (text, Some(limits)) => (text.trim(), Limits::read(limits)?),
            (text, None) => (text, Limits::default()),
        };
        let (text, port) = split_port(kind, text)?;
        if port.is_some() && kind == RuleKind::Reach {
            return Err(Problem::PortOfReach);
        }
        Ok(Self { kind, pairs: Pairs::read(text)?, port, limits })
    }

    /// Whether its pairs must work, or must not.
    pub fn kind(&self) -> RuleKind {
        self.kind
    }

    /// The port that must be closed. `None` stands for the mesh port of each target.
    pub fn port(&self) -> Option<u16> {
        self.port
    }

    /// The limits of its pairs.
    pub fn limits(&self) -> Limits {
        self.limits
    }

    /// Its number in rows.
    pub fn id(&self) -> RuleId {
        let text = format!("{} {self}", self.kind.as_str());
        RuleId((stable_hash(text.bytes()) >> 32) as u32)
    }

    /// Its two sides. `None` for a rule `same:KEY`.
    pub fn sides(&self) -> Option<[&Side; 2]> {
        match &self.pairs {
            Pairs::Between { from, to, .. } => Some([from, to]),
            Pairs::Same(_) => None,
        }
    }

    /// The key of a rule `same:KEY`.
    pub fn same_key(&self) -> Option<&str> {
        match &self.pairs {
            Pairs::Between { .. } => None,
            Pairs::Same(key) => Some(key),
        }
    }

    /// Whether it has the arrow `<->`.
    pub fn is_both_ways(&self) -> bool {
        matches!(self.pairs, Pairs::Between { both_ways: true, .. })
    }

    /// Whether a node is on its first side, and on its second one.
    pub(super) fn sides_of(&self, node: &Record) -> [bool; 2] {
        match &self.pairs {
            Pairs::Between { from, to, .. } => [from.has(node), to.has(node)],
            Pairs::Same(key) => [node.labels.value(key).is_some(); 2],
        }
    }
}

/// Splits a final `:PORT` from a rule.
fn split_port(kind: RuleKind, text: &str) -> Result<(&str, Option<u16>), Problem> {
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if !text.is_empty() && is_number(text) {
        // The rest of a list such as `:80,443`.
        return Err(Problem::PortAlone);
    }
    let Some((rest, digits)) = text.rsplit_once(':') else { return Ok((text, None)) };
    let digits = digits.trim();
    // A range, or a port with a protocol.
    let is_like_port = kind == RuleKind::Never
        && digits.starts_with(|first: char| first.is_ascii_digit())
        && split_arrow(digits).is_none();
    if rest.trim() == "same" || !(is_number(digits) || is_like_port) {
        return Ok((text, None));
    }
    match digits.parse() {
        Ok(port @ 1..) => Ok((rest.trim(), Some(port))),
        _ => Err(Problem::Port(digits.to_owned())),
    }
}

impl Pairs {
    fn read(text: &str) -> Result<Self, Problem> {
        let Some((left, arrow, right)) = split_arrow(text) else {
            return Self::read_same(text);
        };
        if split_arrow(left).or(split_arrow(right)).is_some() {
            return Err(Problem::Arrows);
        }
        if arrow == Arrow::Backward && right.is_empty() {
            return Err(Problem::CutByShell);
        }
        let (left, right) = (Side::read(left)?, Side::read(right)?);
        let (from, to) = if arrow == Arrow::Backward { (right, left) } else { (left, right) };
        Ok(Self::Between { from, to, both_ways: arrow == Arrow::Both })
    }

    fn read_same(text: &str) -> Result<Self, Problem> {
        if text.ends_with('-') {
            return Err(Problem::CutByShell);
        }
        let rest = text.strip_prefix("same").filter(|rest| rest.starts_with([':', ' ']));
        let key = rest.ok_or(Problem::NoArrow)?.trim().trim_start_matches(':').trim();
        if !is_label(key, "") {
            return Err(Problem::Key(key.to_owned()));
        }
        Ok(Self::Same(key.to_owned()))
    }
}

fn split_arrow(text: &str) -> Option<(&str, Arrow, &str)> {
    ARROWS.iter().find_map(|(spelling, arrow)| {
        let (left, right) = text.split_once(spelling)?;
        Some((left.trim(), *arrow, right.trim()))
    })
}

fn is_label(key: &str, value: &str) -> bool {
    Labels::new([(key.to_owned(), value.to_owned())]).is_ok()
}

impl Side {
    /// Reads `KEY=VALUE`, the name of a node, or `*`. `None` if it's none of them.
    pub fn parse(text: &str) -> Option<Self> {
        Self::read(text.trim()).ok()
    }

    fn read(text: &str) -> Result<Self, Problem> {
        let malformed = || Problem::Side(text.to_owned());
        match text {
            "" => return Err(Problem::EmptySide),
            "*" => return Ok(Self::All),
            // These would match no node, which hides the mistake.
            _ if text.contains(['*', '<', '>', ',', '"', '\'']) => return Err(malformed()),
            _ => {}
        }
        let Some((key, value)) = text.split_once('=') else {
            return text.parse().map(Self::Node).map_err(|_| malformed());
        };
        let (key, value) = (key.trim(), value.trim());
        if value.is_empty() || value.contains('=') || !is_label(key, value) {
            return Err(malformed());
        }
        Ok(Self::Label(key.to_owned(), value.to_owned()))
    }

    /// Whether a node is on this side.
    pub fn has(&self, node: &Record) -> bool {
        match self {
            Self::All => true,
            Self::Label(key, value) => node.labels.value(key) == Some(value),
            Self::Node(name) => node.name == *name,
        }
    }
}

impl Limits {
    fn read(text: &str) -> Result<Self, Problem> {
        let mut limits = Self::default();
        for limit in text.split('&').map(str::trim) {
            let malformed = || Problem::Limit(limit.to_owned());
            let (name, value) = limit.split_once('=').ok_or_else(malformed)?;
            let (name, value) = (name.trim(), value.trim());
            let was_given = match name {
                "rtt" => limits.rtt.replace(read_rtt(value).ok_or_else(malformed)?).is_some(),
                "loss" => {
                    limits.loss_parts.replace(read_loss(value).ok_or_else(malformed)?).is_some()
                }
                _ => return Err(malformed()),
            };
            if was_given {
                return Err(Problem::LimitTwice(name.to_owned()));
            }
        }
        Ok(limits)
    }

    /// The largest share of lost packets, from 0 to 1.
    pub fn loss(&self) -> Option<f64> {
        self.loss_parts.map(|parts| f64::from(parts) / LOSS_PARTS)
    }
}

/// Reads limits such as `rtt=5ms&loss=1%`. `None` if one is malformed, or given twice.
pub fn read_limits(text: &str) -> Option<Limits> {
    Limits::read(text).ok()
}

fn read_rtt(text: &str) -> Option<Duration> {
    let (number, unit) =
        UNITS.iter().find_map(|(name, unit)| Some((text.strip_suffix(name)?, unit)))?;
    let micros = (number.trim().parse::<f64>().ok()? * unit * 1e6).round();
    let is_in_range = (1.0..=RTT_MAX.as_micros() as f64).contains(&micros);
    is_in_range.then(|| Duration::from_micros(micros as u64))
}

fn read_loss(text: &str) -> Option<u32> {
    let percent: f64 = text.strip_suffix('%')?.trim().parse().ok()?;
    let parts = (percent / 100.0 * LOSS_PARTS).round();
    (1.0..LOSS_PARTS).contains(&parts).then_some(parts as u32)
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("*"),
            Self::Label(key, value) => write!(f, "{key}={value}"),
            Self::Node(name) => write!(f, "{name}"),
        }
    }
}

/// The number of a rule is a hash of this text, so it must not change.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.pairs {
            Pairs::Between { from, to, both_ways: false } => write!(f, "{from}->{to}")?,
            Pairs::Between { from, to, both_ways: true } => write!(f, "{from}<->{to}")?,
            Pairs::Same(key) => write!(f, "same:{key}")?,
        }
        if let Some(port) = self.port {
            write!(f, ":{port}")?;
        }
        let mut separator = '#';
        if let Some(rtt) = self.limits.rtt {
            write!(f, "{separator}rtt={}ms", rtt.as_micros() as f64 / 1000.0)?;
            separator = '&';
        }
        if let Some(parts) = self.limits.loss_parts {
            write!(f, "{separator}loss={}%", f64::from(parts) / (LOSS_PARTS / 100.0))?;
        }
        Ok(())
    }
}
