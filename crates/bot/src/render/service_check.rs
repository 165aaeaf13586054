//! The checks of services outside the mesh as columns of the matrix: each row is a node.

use std::collections::BTreeMap;

use canary_client::{AskError, Client};
use canary_queries::json::{CheckCounts, Checks, Verdict};

use crate::render::matrix::{Cell, Grid};
use crate::render::short_names::{Names, at_left, folded};
use crate::text::{or_unknown, printable};

/// The width of a cell, with the space before it.
const CELL: usize = 8;
/// The longest name on a terminal. A longer one would leave little room for the cells.
const NAME_MAX: usize = 16;
/// The most lines on a terminal, so that a large mesh does not push the matrix far out of sight.
const LINES_MAX: usize = 40;
const CORNER: &str = "from \\ check";

/// How many services are in each state.
pub(crate) fn counts(CheckCounts { ok, impaired, failed, not_measured }: &CheckCounts) -> String {
    let healthy = impaired.values().fold(*ok, |left, count| left.saturating_sub(*count));
    let mut states = vec![(healthy, "ok")];
    states.extend(impaired.iter().map(|(word, count)| (*count, word.as_str())));
    states.extend([(*failed, "failed"), (*not_measured, "not measured")]);
    crate::text::counts(&states)
}

/// The latest results of all checks.
#[derive(Clone, Debug, Default)]
pub(crate) struct Services {
    /// The texts of the checks, those that fail first.
    checks: Vec<String>,
    /// The nodes that have a result, those with the most failures first. Each has a cell for every
    /// check.
    rows: Vec<(String, Vec<Cell>)>,
}

impl Services {
    /// Requests the checks if the verdict of the bot counts any. That of an earlier time does not.
    pub(crate) async fn of(server: &Client, verdict: &Verdict) -> Result<Self, AskError> {
        if verdict.checks.is_none() {
            return Ok(Self::default());
        }
        Ok(Self::new(server.get("/api/v2/checks").await?))
    }

    fn new(Checks { mut checks }: Checks) -> Self {
        checks.sort_by_key(|check| check.state != "failed");
        let mut rows = BTreeMap::new();
        for (column, check) in checks.iter().enumerate() {
            for result in &check.results {
                let row = rows.entry(printable(&result.node));
                row.or_insert_with(|| vec![Cell::Unknown; checks.len()])[column] =
                    match (result.state == "ok", result.status) {
                        (true, _) => Cell::Ok(result.total_seconds.or(result.rtt_seconds)),
                        (false, Some(status)) => Cell::Failed(format!("HTTP{status}")),
                        _ if check.kind == "closed" => Cell::Failed("open".to_owned()),
                        _ if check.kind == "ping" && result.reason.is_some() => {
                            Cell::Failed("loss".to_owned())
                        }
                        _ => Cell::Failed(or_unknown(result.failure.as_deref())),
                    };
            }
        }
        let mut rows: Vec<_> = rows.into_iter().collect();
        rows.sort_by_key(|(_, cells)| {
            std::cmp::Reverse(cells.iter().filter(|cell| matches!(cell, Cell::Failed(_))).count())
        });
        Self { checks: checks.iter().map(|check| printable(&check.label())).collect(), rows }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.checks.is_empty()
    }

    /// The table that follows the matrix, or nothing if there are no checks. A terminal of `room`
    /// columns gets the part that fits.
    pub(crate) fn below_matrix(&self, room: Option<usize>) -> String {
        match self.is_empty() {
            true => String::new(),
            false => format!("\n{}", self.table(room, room.map(|_| LINES_MAX))),
        }
    }

    /// The results as a table, and the check of each column. If it is larger than `room` columns or
    /// `height` lines, the failures are shown.
    pub(crate) fn table(&self, room: Option<usize>, height: Option<usize>) -> String {
        let names = self.rows.iter().map(|(name, _)| name.as_str());
        let names = Names::fitted(names, if room.is_some() { NAME_MAX } else { usize::MAX });
        let width = names.width().max(CORNER.len());
        // The head and two lines of explanation. Each column needs another one.
        let height = height.map_or(usize::MAX, |height| height.saturating_sub(3).max(2));
        let fitting = room.map_or(usize::MAX, |room| (room.saturating_sub(width) / CELL).max(1));
        let columns = self.checks.len().min(fitting).min(height / 2);
        let rows = self.rows.len().min(height - columns);
        let mut table = at_left(CORNER, width);
        table.extend((1..=columns).map(|number| format!("{:>CELL$}", format!("[{number}]"))));
        let latencies = Grid::default();
        for (name, cells) in &self.rows[..rows] {
            table += &format!("\n{}", at_left(names.of_node(name), width));
            table.extend(cells[..columns].iter().map(|cell| match cell {
                Cell::Unknown => format!("{:>CELL$}", "."),
                cell => format!("{:>CELL$}", latencies.short(cell)),
            }));
        }
        let mut legend = String::new();
        for (number, check) in (1..).zip(&self.checks[..columns]) {
            legend += &format!("[{number}] {check}\n");
        }
        legend += "Service response time in ms. Words are errors, and a dot means no data.\n";
        let (checks, nodes) = (self.checks.len(), self.rows.len());
        if (columns, rows) != (checks, nodes) {
            legend += &format!(
                "{columns} of {checks} checks, {rows} of {nodes} nodes (canary-bot checks lists them all)\n"
            );
        }
        format!("{table}\n{}", folded(&legend, room))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use canary_queries::json::{Check, CheckOnNode};

    use super::*;

    /// Three checks, of which two fail for the swan.
    pub(crate) fn services() -> Services {
        let result = |node: &str, state: &str| CheckOnNode {
            node: node.to_owned(),
            state: state.to_owned(),
            ..CheckOnNode::default()
        };
        let works = || CheckOnNode { rtt_seconds: Some(0.0008), ..result("duck", "ok") };
        let failure = || Some("other".to_owned());
        let fails = |status| CheckOnNode { failure: failure(), status, ..result("swan", "failed") };
        let check = |texts: [&str; 3], results| {
            let [check, kind, state] = texts.map(str::to_owned);
            Check { check, kind, state, results, ..Check::default() }
        };
        let checks = vec![
            check(["dns:db", "dns", "ok"], vec![works()]),
            check(["closed:db:23", "closed", "failed"], vec![fails(None)]),
            check(["http://pay/", "http", "failed"], vec![fails(Some(503)), works()]),
        ];
        Services::new(Checks { checks })
    }

    #[test]
    fn each_check_is_a_column_and_failures_come_first() {
        let table = "\
from \\ check     [1]     [2]     [3]
swan            open HTTP503       .
duck               .    0.80    0.80
[1] closed:db:23
[2] http://pay/
[3] dns:db
Service response time in ms. Words are errors, and a dot means no data.
";
        assert_eq!(services().table(None, None), table);
        assert_eq!(services().below_matrix(Some(80)), format!("\n{table}"));
        assert_eq!(Services::default().below_matrix(None), "");
    }

    #[test]
    fn a_small_terminal_shows_the_failures_and_says_what_is_left_out() {
        let table = services().table(Some(80), Some(0));
        assert!(table.starts_with("from \\ check     [1]\nswan            open\n[1] "), "{table}");
        assert!(
            table.ends_with("1 of 3 checks, 1 of 2 nodes (canary-bot checks lists them all)\n")
        );
        assert!(services().table(Some(0), None).starts_with("from \\ check     [1]\n"));
    }
}
