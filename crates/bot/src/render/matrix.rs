//! The matrix of a bot, as text.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_client::{AskError, Client};
use canary_core::{Attempt, Failure, NodeName, Snapshot, State};
use canary_insight::format;
use canary_net::url::query;
use canary_queries::json::{Matrix, Row};

use crate::render::short_names::{Names, at_left, at_right};
use crate::text::{printable, time};

/// The metrics that a matrix can show.
pub(crate) const METRICS: [&str; 5] = ["total", "request", "jitter", "loss", "packets"];

/// Clearer names for two of them. The API only knows the second of each.
pub(crate) const METRIC_ALIASES: [(&str, &str); 2] =
    [("failures", "loss"), ("packet-loss", "packets")];

/// The name of a metric in the API.
fn api_name(metric: &str) -> &str {
    METRIC_ALIASES.iter().find(|(alias, _)| *alias == metric).map_or(metric, |(_, name)| name)
}

/// The state of one pair.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Cell {
    /// A node does not measure itself.
    Itself,
    Unknown,
    /// The latest result is too old.
    Stale,
    /// No rule requires the pair.
    NotRequired,
    /// A never rule forbids the pair.
    Forbidden,
    Failed(String),
    /// The latest attempt was answered. The value is in the unit of the metric, if there is a
    /// value.
    Ok(Option<f64>),
}

impl Cell {
    fn is_excluded(&self) -> bool {
        matches!(self, Self::NotRequired | Self::Forbidden)
    }

    fn is_required(&self) -> bool {
        !self.is_excluded() && *self != Self::Itself
    }
}

/// The numbers of required pairs in each state.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CellCounts {
    pub(crate) ok: usize,
    pub(crate) failed: usize,
    pub(crate) unknown: usize,
    pub(crate) stale: usize,
}

/// All pairs of the expected nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Grid {
    pub(crate) metric: String,
    pub(crate) names: Vec<String>,
    /// A row for every name, with a cell for every name.
    pub(crate) rows: Vec<Vec<Cell>>,
    /// The earlier time that it shows. `None` for the present.
    pub(crate) past: Option<String>,
    /// The network that it shows. `None` if the bot has only one.
    pub(crate) network: Option<String>,
    /// The zone of each node. Empty if zones are not known.
    pub(crate) zones: Vec<Option<String>>,
    /// The pairs whose value is a latency that is higher than usual.
    pub(crate) slower: BTreeSet<(usize, usize)>,
}

impl Grid {
    /// The matrix of a bot, now or at an earlier time.
    pub(crate) async fn of(
        server: &Client,
        metric: &str,
        at: Option<&str>,
    ) -> Result<Self, AskError> {
        let path = query("/api/v2/matrix", &[("metric", Some(api_name(metric))), ("at", at)]);
        let Matrix { head, rows } = server.get(&path).await?;
        let names: Vec<_> = head.nodes.iter().map(|node| printable(&node.name)).collect();
        let cell = |(state, value): (Cow<'_, str>, Option<f64>)| match &*state {
            "self" => Cell::Itself,
            "ok" => Cell::Ok(value),
            "stale" => Cell::Stale,
            "unknown" => Cell::Unknown,
            "not_required" => Cell::NotRequired,
            "forbidden" => Cell::Forbidden,
            failure => Cell::Failed(printable(failure)),
        };
        let index = |name: &String| head.nodes.binary_search_by(|node| node.name.cmp(name)).ok();
        let slower = rows.iter().enumerate().flat_map(|(source, row)| {
            let targets = row.slower.iter().map(|pair| &pair.target).chain(&row.spikes);
            targets.filter_map(move |target| Some((source, index(target)?)))
        });
        // The other metrics have no baseline value.
        let slower = if head.metric == "total" { slower.collect() } else { BTreeSet::new() };
        let away =
            head.away.iter().map(|away| format!("; {}", printable(away))).collect::<String>();
        let row = |row: Row| row.states.into_iter().zip(row.values).map(cell).collect();
        let rows: Vec<Vec<_>> = rows.into_iter().map(row).collect();
        if rows.len() != names.len() || rows.iter().any(|row| row.len() != names.len()) {
            return Err(server.unreadable("the matrix is not square"));
        }
        Ok(Self {
            metric: printable(&head.metric),
            names,
            rows,
            past: at.map(|_| format!("{} UTC{away}", time(&head.as_of))),
            network: server.network_name().await,
            zones: head.nodes.iter().map(|node| node.labels.get("zone").cloned()).collect(),
            slower,
        })
    }

    /// Whether no pair was recorded at the earlier time that it shows.
    pub(crate) fn has_no_record(&self) -> bool {
        let is_known = |cell: &Cell| matches!(cell, Cell::Ok(_) | Cell::Failed(_));
        self.past.is_some() && !self.rows.iter().flatten().any(is_known)
    }

    /// All pairs of the present nodes, as known to a bot in this process.
    pub(crate) fn known_to(snapshot: &Snapshot) -> Self {
        let present = snapshot.present().map(|member| &member.record.name);
        let mut names: Vec<_> = present.chain([&snapshot.me.name]).collect();
        names.sort_unstable();
        let rows = names.iter().map(|source| row_of(snapshot, source, &names)).collect();
        let names = names.into_iter().map(|name| name.as_str().to_owned()).collect();
        Self { metric: "total".to_owned(), names, rows, ..Self::default() }
    }

    /// How many pairs among these nodes have a known state, and how many of those fail.
    pub(crate) fn known_among(&self, nodes: &[&str]) -> (usize, usize) {
        let is_among =
            |index: usize| self.names.get(index).is_some_and(|name| nodes.contains(&name.as_str()));
        let rows = self.rows.iter().enumerate().filter(|(source, _)| is_among(*source));
        let cells = rows.flat_map(|(_, row)| row.iter().enumerate());
        let cells = cells.filter(|(target, _)| is_among(*target)).map(|(_, cell)| cell);
        cells.fold((0, 0), |(known, failing), cell| match cell {
            Cell::Ok(_) => (known + 1, failing),
            Cell::Failed(_) => (known + 1, failing + 1),
            _ => (known, failing),
        })
    }

    pub(crate) fn counts(&self) -> CellCounts {
        let mut counts = CellCounts::default();
        for cell in self.rows.iter().flatten() {
            match cell {
                Cell::Ok(_) => counts.ok += 1,
                Cell::Failed(_) => counts.failed += 1,
                Cell::Unknown => counts.unknown += 1,
                Cell::Stale => counts.stale += 1,
                Cell::Itself | Cell::NotRequired | Cell::Forbidden => {}
            }
        }
        counts
    }

    /// Whether the rules leave out some pairs.
    fn is_sparse(&self) -> bool {
        self.rows.iter().flatten().any(Cell::is_excluded)
    }

    /// How many nodes must reach a node.
    fn count_sources(&self, target: usize) -> usize {
        (0..self.names.len()).filter(|source| self.cell(*source, target).is_required()).count()
    }

    /// The nodes that get a column. With rules, a column without a stated pair is left out.
    fn targets(&self) -> Vec<usize> {
        let all = 0..self.names.len();
        let is_stated = |cell: &Cell| !matches!(cell, Cell::NotRequired | Cell::Itself);
        let has_pair = |node: &usize| all.clone().any(|source| is_stated(self.cell(source, *node)));
        let stated: Vec<_> = all.clone().filter(has_pair).collect();
        if stated.is_empty() { all.collect() } else { stated }
    }

    /// How many pairs of each node fail, in either direction.
    pub(crate) fn failures(&self) -> Vec<usize> {
        let mut failures = vec![0; self.names.len()];
        for (source, row) in self.rows.iter().enumerate() {
            for (target, _) in
                row.iter().enumerate().filter(|(_, cell)| matches!(cell, Cell::Failed(_)))
            {
                failures[source] += 1;
                failures[target] += 1;
            }
        }
        failures
    }

    /// The indexes of all nodes, those with the most failures first, then the slowest.
    pub(crate) fn worst_first(&self) -> Vec<usize> {
        let (failures, is_sparse) = (self.failures(), self.is_sparse());
        let slowest: Vec<f64> = self
            .rows
            .iter()
            .map(|row| {
                let values = row.iter().filter_map(|cell| match cell {
                    Cell::Ok(value) => *value,
                    // No pair fails if a host dies that only dials out.
                    Cell::Stale if is_sparse => Some(f64::INFINITY),
                    _ => None,
                });
                values.fold(0.0, f64::max)
            })
            .collect();
        let mut order: Vec<usize> = (0..self.names.len()).collect();
        order.sort_by(|a, b| {
            failures[*b].cmp(&failures[*a]).then(slowest[*b].total_cmp(&slowest[*a]))
        });
        order
    }

    /// The matrix of only these nodes.
    fn part(&self, nodes: &[usize]) -> Self {
        let cells =
            |source: usize| nodes.iter().map(move |target| self.cell(source, *target).clone());
        Self {
            metric: self.metric.clone(),
            names: nodes.iter().map(|node| self.names[*node].clone()).collect(),
            rows: nodes.iter().map(|source| cells(*source).collect()).collect(),
            past: self.past.clone(),
            network: self.network.clone(),
            ..Self::default()
        }
    }

    pub(crate) fn cell(&self, source: usize, target: usize) -> &Cell {
        self.rows.get(source).and_then(|row| row.get(target)).unwrap_or(&Cell::Unknown)
    }

    /// Whether the values are shares, and not times.
    pub(crate) fn is_ratio(&self) -> bool {
        ["loss", "packets"].contains(&self.metric.as_str())
    }

    /// Both ends of the worst pairs. The worst nodes alone may all be on one side of a fault, where
    /// their pairs do not show it.
    fn worst_ends(&self, count: usize) -> BTreeSet<usize> {
        let weight = |source, target| match self.cell(source, target) {
            Cell::Failed(_) => f64::INFINITY,
            Cell::Ok(value) => value.unwrap_or_default(),
            Cell::Itself | Cell::Unknown | Cell::Stale => 0.0,
            Cell::NotRequired | Cell::Forbidden => -1.0,
        };
        let mut ends = BTreeSet::new();
        for node in self.worst_first() {
            if ends.len() < count && ends.insert(node) && ends.len() < count {
                let weight = |other: &usize| weight(node, *other).max(weight(*other, node));
                let others = (0..self.names.len()).rev().filter(|other| !ends.contains(other));
                let worst = others.max_by(|a, b| weight(a).total_cmp(&weight(b)));
                ends.extend(worst.filter(|other| weight(other) >= 0.0));
            }
        }
        ends
    }

    /// The indexes of all nodes: `worst_count` ends of the worst pairs, hubs, and the rest by zone.
    pub(crate) fn by_zone(&self, worst_count: usize) -> Vec<usize> {
        let worst = self.worst_ends(worst_count);
        let mut order: Vec<_> = (0..self.names.len()).collect();
        let is_sparse = self.is_sparse();
        let is_hub = |node: usize| is_sparse && self.count_sources(node) > self.names.len() / 2;
        order.sort_by_cached_key(|node| {
            (!worst.contains(node), !is_hub(*node), self.zones.get(*node))
        });
        order
    }

    /// A line that counts the failing pairs from zone to zone, if there are any.
    pub(crate) fn failing_zones(&self) -> Option<String> {
        let mut counts = BTreeMap::<_, usize>::new();
        for (from, row) in self.zones.iter().zip(&self.rows) {
            for (to, cell) in self.zones.iter().zip(row) {
                if let (Some(from), Some(to), Cell::Failed(_)) = (from, to, cell) {
                    *counts.entry((from, to)).or_default() += 1;
                }
            }
        }
        let mut counts: Vec<_> = counts.into_iter().collect();
        counts.sort_by_key(|(_, count)| Reverse(*count));
        let parts = counts.iter().map(|((from, to), count)| format!("{from}→{to} {count}"));
        let more = (counts.len() > ZONE_PAIRS_MAX).then(|| "…".to_owned());
        let parts: Vec<_> = parts.take(ZONE_PAIRS_MAX).chain(more).collect();
        (!parts.is_empty())
            .then(|| format!("failing paths by zone: {}\n", printable(&parts.join(", "))))
    }

    /// A cell in at most seven characters.
    pub(crate) fn short(&self, cell: &Cell) -> String {
        match cell {
            Cell::Itself => "-".to_owned(),
            Cell::Unknown => "?".to_owned(),
            Cell::Stale => "~".to_owned(),
            Cell::NotRequired => ".".to_owned(),
            Cell::Forbidden => "x".to_owned(),
            Cell::Failed(kind) => kind.chars().take(7).collect(),
            Cell::Ok(None) => "ok".to_owned(),
            Cell::Ok(Some(loss)) if self.is_ratio() => format!("{}%", format::cell_share(*loss)),
            Cell::Ok(Some(seconds)) if *seconds < 0.1 => format!("{:.2}", seconds * 1e3),
            Cell::Ok(Some(seconds)) => format!("{:.0}", seconds * 1e3),
        }
    }

    /// A cell in words.
    pub(crate) fn long(&self, cell: &Cell) -> String {
        match cell {
            Cell::Itself => "itself".to_owned(),
            Cell::Unknown => "unknown".to_owned(),
            Cell::Stale => "stale".to_owned(),
            Cell::NotRequired => "not required".to_owned(),
            Cell::Forbidden => "forbidden".to_owned(),
            Cell::Failed(kind) => format!("failed ({kind})"),
            Cell::Ok(None) => "ok".to_owned(),
            Cell::Ok(Some(loss)) if self.is_ratio() => format!("{}%", format::cell_share(*loss)),
            Cell::Ok(Some(seconds)) => format::latency(*seconds),
        }
    }

    /// The metric's name for people.
    pub(crate) fn title(&self) -> &str {
        match self.metric.as_str() {
            "total" => "latency",
            "request" => "request time",
            "loss" => "failed probes",
            "packets" => "packet loss",
            other => other,
        }
    }

    /// Explains the cells.
    pub(crate) fn legend(&self) -> &'static str {
        match self.metric.as_str() {
            "packets" => "Packet loss. Words are errors, ? means no data, ~ means stale.",
            "loss" => "Failed probes. Words are errors, ? means no data, ~ means stale.",
            "request" => "Request time in ms. Words are errors, ? means no data, ~ means stale.",
            "jitter" => "Jitter in ms. Words are errors, ? means no data, ~ means stale.",
            _ => "Latency in ms. Words are errors, ? means no data, ~ means stale.",
        }
    }
}

/// One row: this bot's own results, or the results that another node published.
fn row_of(snapshot: &Snapshot, source: &NodeName, targets: &[&NodeName]) -> Vec<Cell> {
    let answered = |total: Duration| Cell::Ok(Some(total.as_secs_f64()));
    let failed = |kind: Failure| Cell::Failed(kind.as_str().to_owned());
    let mut cells = vec![Cell::Unknown; targets.len()];
    let mut set = |target: &NodeName, cell| {
        if let Ok(index) = targets.binary_search(&target) {
            cells[index] = cell;
        }
    };
    if *source == snapshot.me.name {
        for member in snapshot.present() {
            match member.pair.latest() {
                Some((Attempt::Ok(timing), _)) => {
                    set(&member.record.name, answered(timing.total()));
                }
                Some((Attempt::Failed(kind), _)) => set(&member.record.name, failed(kind)),
                _ => {}
            }
        }
    }
    let row = snapshot.member(source).and_then(|member| member.row.as_ref());
    for view in row.map(|row| row.cells()).unwrap_or_default() {
        match view.cell.state {
            State::Unknown => {}
            State::Ok { total, .. } => set(view.target, answered(total.decode())),
            State::Failed(kind) => set(view.target, failed(kind)),
        }
    }
    set(source, Cell::Itself);
    cells
}

impl Grid {
    /// The matrix as a table. If it is wider than `room`, the columns that do not fit stand below
    /// the others. If that takes too many blocks, only the worst nodes are shown.
    pub(crate) fn table(&self, room: Option<usize>) -> String {
        let side_by_side = room.map(|room| (room.saturating_sub(NAME_MAX) / (CELL + 1)).max(1));
        let columns = self.targets().len();
        let is_large = |fitting: &usize| {
            columns > fitting * BLOCKS_MAX || self.names.len() > ROWS_MAX.max(fitting * BLOCKS_MAX)
        };
        match side_by_side.filter(is_large) {
            Some(fitting) => {
                let mut worst = self.by_zone(fitting);
                worst.truncate(fitting);
                let all = self.names.len();
                let table = self.part(&worst).whole_table(room);
                format!(
                    "{table}Showing the {fitting} worst of {all} nodes. canary-bot top shows them all.\n"
                )
            }
            None => self.whole_table(room),
        }
    }

    fn whole_table(&self, room: Option<usize>) -> String {
        let names = || self.names.iter().map(String::as_str);
        let heads = Names::fitted(names(), CELL);
        let rows = Names::fitted(names(), if room.is_some() { NAME_MAX } else { usize::MAX });
        let width = rows.width().max(CORNER.len());
        let targets = self.targets();
        let all = targets.len().max(1);
        let fitting = room.map_or(all, |room| (room.saturating_sub(width) / (CELL + 1)).max(1));
        let mut blocks = Vec::new();
        for first in (0..all).step_by(fitting) {
            let columns = &targets[first..(first + fitting).min(targets.len())];
            let head = |name: &String| format!(" {}", at_right(heads.of_node(name), CELL));
            let mut block = format!("{CORNER:<width$}");
            block.extend(columns.iter().map(|target| head(&self.names[*target])));
            block.push('\n');
            for (name, row) in self.names.iter().zip(&self.rows) {
                block += &at_left(rows.of_node(name), width);
                for target in columns {
                    block += &format!(" {:>CELL$}", self.short(&row[*target]));
                }
                block.push('\n');
            }
            blocks.push(block);
        }
        let left_out = match rows.left_out() {
            [] => String::new(),
            domains => format!("Names are shown without {}\n", domains.join(", ")),
        };
        let past = self.past.as_ref().map(|at| {
            let values = if self.is_ratio() { "rates" } else { "medians" };
            format!("States as of {at}. Numbers are {values} over that minute.\n")
        });
        let past = past.unwrap_or_default();
        let rules = if self.is_sparse() { RULES_LEGEND } else { "" };
        let title = self.network.as_ref().map(|network| format!("Paths on the {network}\n"));
        let title = title.unwrap_or_default();
        format!("{title}{}{}\n{rules}{past}{left_out}", blocks.join("\n"), self.legend())
    }
}

/// Three zones have so many directions.
const ZONE_PAIRS_MAX: usize = 6;
/// The width of a cell.
const CELL: usize = 8;
/// The most blocks into which a terminal splits the columns of a matrix.
const BLOCKS_MAX: usize = 3;
/// The most rows on a terminal if rules leave few columns.
const ROWS_MAX: usize = 60;
/// Explains the cells of a mesh with rules.
const RULES_LEGEND: &str = ". not required, x forbidden. Columns with only dots are hidden.\n";
/// The longest name on a terminal. A longer one would leave little room for the cells.
const NAME_MAX: usize = 24;

/// The text above the names of the rows and beside the names of the columns.
const CORNER: &str = "from \\ to";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_that_do_not_fit_a_terminal_stand_below_the_others() {
        let names: Vec<_> = ["duck", "goose", "owl"].map(str::to_owned).into();
        let rows = vec![vec![Cell::Stale; 3]; 3];
        let grid = Grid { metric: "total".to_owned(), names, rows, ..Grid::default() };
        let whole = grid.table(None);
        assert_eq!(grid.table(Some(36)), whole, "it fits");
        let narrow = "\
from \\ to     duck    goose
duck             ~        ~
goose            ~        ~
owl              ~        ~

from \\ to      owl
duck             ~
goose            ~
owl              ~
";
        assert!(grid.table(Some(35)).starts_with(narrow), "{}", grid.table(Some(35)));
        assert_eq!(grid.table(Some(0)).matches("from").count(), 3, "one column at least");
    }

    #[test]
    fn a_terminal_shows_the_worst_nodes_of_a_large_mesh() {
        let names: Vec<_> = (0..200).map(|number| format!("node-{number:03}")).collect();
        let mut rows = vec![vec![Cell::Ok(Some(0.001)); 200]; 200];
        rows[17][120] = Cell::Failed("refused".to_owned());
        let grid = Grid { metric: "total".to_owned(), names, rows, ..Grid::default() };
        let table = grid.table(Some(80));
        assert!(table.contains("node-017") && table.contains(" refused"), "{table}");
        assert!(
            table.ends_with("Showing the 6 worst of 200 nodes. canary-bot top shows them all.\n"),
            "{table}"
        );
        assert_eq!(grid.table(None).lines().count(), 202);
    }

    #[test]
    fn a_large_mesh_of_spokes_shows_its_hubs_and_a_dead_spoke() {
        let name = |node| format!("{}-{node}", if node < 2 { "hub" } else { "spoke" });
        let cell = |source, target| match (source, target) {
            _ if source == target => Cell::Itself,
            (417, 0..2) => Cell::Stale,
            (2.., 0..2) => Cell::Ok(Some(0.001)),
            _ => Cell::NotRequired,
        };
        let row = |source| (0..500).map(|target| cell(source, target)).collect();
        let (names, rows) = ((0..500).map(name).collect(), (0..500).map(row).collect());
        let table = Grid { names, rows, ..Grid::default() }.table(Some(80));
        assert!(
            table.starts_with("from \\ to    hub-0    hub-1\nhub-0            -        .\n"),
            "{table}"
        );
        assert!(
            table.contains("spoke-417        ~        ~\n") && table.contains(RULES_LEGEND),
            "{table}"
        );
    }

    #[test]
    fn every_column_has_a_name_of_its_own() {
        let name = |number: u8| format!("ip-10-0-{number}-34.eu-central-1.compute.internal");
        let names = vec![name(1), name(2)];
        let grid = Grid { names, rows: vec![vec![Cell::Stale; 2]; 2], ..Grid::default() };
        let table = "\
from \\ to       …1-34    …2-34
ip-10-0-1-34        ~        ~
ip-10-0-2-34        ~        ~
Latency in ms. Words are errors, ? means no data, ~ means stale.
Names are shown without .eu-central-1.compute.internal
";
        assert_eq!(grid.table(Some(80)), table);
        assert!(
            grid.table(None).contains(&format!("\n{}        ~", name(2))),
            "{}",
            grid.table(None)
        );
    }
}
