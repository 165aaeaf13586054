//! The data about its Kubernetes cluster that a bot publishes in its row.
//!
//! It is text with one fact on each line: a key, a space and the value. The lines of the census
//! follow the line `census`. Readers skip lines that they do not understand, so that later releases
//! can add facts.

use std::net::IpAddr;

use canary_core::{MemberView, NodeName, Row, Snapshot, Time, Topic, Wall};

use crate::types::facts::cluster::{Census, MISSING_LISTED_MAX, Missing, Phase, Problem, State};

/// The longest name of a namespace, and the longest reason that is shown.
const WORD_BYTES_MAX: usize = 63;
/// The most aliases that are read. Each needs a change of the CA.
const ALIASES_MAX: usize = 8;

/// The entry of one bot of a DaemonSet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    /// The same for all bots of one DaemonSet in one cluster, unless its CA has changed.
    pub cluster: u64,
    /// The other values of `cluster` that bots of this DaemonSet have.
    pub aliases: Vec<u64>,
    /// The address of the bot's node.
    pub address: Option<IpAddr>,
    /// Only the bots that ask the API server have it.
    pub census: Option<Census>,
}

const PROBLEMS: [Problem; 2] = [Problem::Unavailable, Problem::Forbidden];
const PHASES: [Phase; 3] = [Phase::Overdue, Phase::Waiting, Phase::Excused];
const STATES: [State; 7] = {
    use State::{NoPod, NotReady, Pending, Running, Stopped, Terminating, Unknown};
    [Unknown, NotReady, NoPod, Pending, Stopped, Terminating, Running]
};

/// Whether a text is safe in a command that people copy.
pub(crate) fn is_plain(text: &str) -> bool {
    !text.is_empty()
        && !text.starts_with('-')
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}

/// The text itself if it is short and plain, and otherwise an empty one.
fn plain_or_empty(text: &str) -> &str {
    if is_plain(text) && text.len() <= WORD_BYTES_MAX { text } else { "" }
}

impl Census {
    /// Leaves out the nodes whose bots have come since it was taken.
    pub fn drop_present(&mut self, snapshot: &Snapshot) {
        let listed = self.missing.len();
        self.missing.retain(|missing| {
            missing.node != snapshot.me.name
                && !snapshot.member(&missing.node).is_some_and(MemberView::is_listed)
        });
        self.lacking = self.lacking.saturating_sub(listed - self.missing.len());
    }

    /// Reads one line. `None` if a number is invalid, which makes the whole entry invalid.
    fn read_line(&mut self, key: &str, value: &str) -> Option<()> {
        match key {
            "problem" => self.problem = PROBLEMS.get(value.parse::<usize>().ok()?).copied(),
            "expected" => self.expected = value.parse().ok()?,
            "lacking" => self.lacking = value.parse().ok()?,
            "hidden" => self.hides_dns_pods |= value == "dns-pods",
            "missing" if self.missing.len() < MISSING_LISTED_MAX => {
                self.missing.extend(Missing::parse(value));
            }
            _ => {}
        }
        Some(())
    }

    fn write_lines(&self, lines: &mut Vec<String>) {
        lines.push(format!("census {}", self.namespace));
        lines.push(format!("expected {}", self.expected));
        lines.push(format!("lacking {}", self.lacking));
        if let Some(problem) = self.problem {
            lines.push(format!("problem {}", problem as u8));
        }
        if self.hides_dns_pods {
            lines.push("hidden dns-pods".to_owned());
        }
        lines.extend(self.missing.iter().map(Missing::line));
    }
}

impl Missing {
    /// Creates one.
    pub fn new(node: NodeName, since: Wall, phase: Phase, (state, reason): (State, &str)) -> Self {
        Self { node, since, phase, state, reason: plain_or_empty(reason).to_owned() }
    }

    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ');
        let node = words.next().filter(|name| is_plain(name))?.parse().ok()?;
        let since = Wall::from_unix_millis(words.next()?.parse().ok()?);
        let phase_code: usize = words.next()?.parse().ok()?;
        let state_code: usize = words.next()?.parse().ok()?;
        let reason = words.next().unwrap_or_default();
        let is_delayed = words.next() == Some("delayed");
        let phase = if is_delayed { Phase::Delayed } else { *PHASES.get(phase_code)? };
        let state = STATES.get(state_code).copied().unwrap_or(State::Unknown);
        Some(Self::new(node, since, phase, (state, reason)))
    }

    fn line(&self) -> String {
        let since_millis = self.since.unix_millis();
        // On the wire, 0.5.0 expects the closest phase with a mark.
        let (phase, mark) = match self.phase {
            Phase::Delayed => (Phase::Excused, " delayed"),
            phase => (phase, ""),
        };
        let phase_code = phase as u8;
        let state_code = self.state as u8;
        let Self { node, reason, .. } = self;
        format!("missing {node} {since_millis} {phase_code} {state_code} {reason}{mark}")
    }
}

impl Entry {
    /// The entry in a row, if it has one.
    pub fn of(row: &Row, now: Time) -> Option<Self> {
        let (packed, _age) = row.entry(Topic::Cluster, now)?;
        let text = std::str::from_utf8(packed).ok()?;
        let mut entry = Self::default();
        for (key, value) in text.lines().filter_map(|line| line.split_once(' ')) {
            match key {
                "cluster" => entry.cluster = u64::from_str_radix(value, 16).ok()?,
                "alias" if entry.aliases.len() < ALIASES_MAX => {
                    entry.aliases.extend(u64::from_str_radix(value, 16).ok());
                }
                "address" => entry.address = value.parse().ok(),
                "census" => {
                    let namespace = plain_or_empty(value).to_owned();
                    entry.census = Some(Census { namespace, ..Census::default() });
                }
                _ => {
                    if let Some(census) = &mut entry.census {
                        census.read_line(key, value)?;
                    }
                }
            }
        }
        Some(entry)
    }

    /// All values by which its cluster is known.
    pub fn identities(&self) -> impl Iterator<Item = u64> {
        self.aliases.iter().copied().chain([self.cluster])
    }

    /// The form for a row.
    pub fn pack(&self) -> Vec<u8> {
        let mut lines = vec![format!("cluster {:x}", self.cluster)];
        lines.extend(self.aliases.iter().map(|alias| format!("alias {alias:x}")));
        if let Some(address) = self.address {
            lines.push(format!("address {address}"));
        }
        if let Some(census) = &self.census {
            census.write_lines(&mut lines);
        }
        lines.join("\n").into_bytes()
    }
}
