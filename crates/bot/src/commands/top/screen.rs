//! The content of the screen, and the keys that change it. This module opens no socket, and reads
//! the clock only to show the age of the data.

use std::collections::VecDeque;
use std::time::SystemTime;

use canary_client::AskError;
use canary_core::Wall;
use canary_history::when;
use canary_queries::json::{Incident, NodeCounts, Verdict};
use ratatui::Frame;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span, Text};
use ratatui::widgets::{Paragraph, Sparkline};

use crate::render::matrix::{Cell, CellCounts, Grid, METRICS};
use crate::render::path_counts;
use crate::render::service_check::{self, Services};
use crate::render::short_names::{Names, at_left, at_right, folded};
use crate::text::{printable, summary_beside};

/// The width of a cell, with the space before it.
const CELL: u16 = 8;
/// The largest width of a name.
const NAME_MAX: u16 = 16;
/// A terminal of 80 columns has room for so many nodes.
const IN_SIGHT: usize = 8;
/// The most results of the selected pair that the sparkline shows.
const HISTORY_MAX: usize = 200;
/// The most lines with incidents. The matrix needs the remaining lines.
const INCIDENTS_MAX: usize = 6;

/// The height of the lowest of nine bars. Smaller values are not drawn.
const BAR: u64 = 1_000;

const HELP: &str = "q quit  arrows move  m metric  s sort  f failing only  p pause  g/G first/last";
/// The same if the mesh has checks.
const HELP_WITH_CHECKS: &str =
    "q quit  arrows move  m metric  s sort  f failing only  c checks  p pause";
const HELP_PAST: &str = "q quit  arrows move  m metric  s sort  f failing only  [ ] 1 min  , . 5 s";

/// The data from one request to the bot.
#[derive(Clone, Debug, Default)]
pub(super) struct Loaded {
    verdict: String,
    severity: Option<String>,
    /// Whether all expected pairs were measured and work.
    is_green: bool,
    counts: String,
    /// Why pairs are not measured, and the open incidents that the verdict lacks.
    incidents: Vec<String>,
    /// A line about the zones of a large mesh between which pairs fail, or nothing.
    zones: String,
    grid: Grid,
    services: Services,
    /// The names at the heads of columns and rows.
    heads: Names,
    row_names: Names,
    /// When the bot made this report.
    as_of: String,
    /// The earlier time that this is about. `None` for the present.
    past: Option<Wall>,
}

impl Loaded {
    pub(super) fn new(
        verdict: &Verdict,
        incidents: &[Incident],
        grid: Grid,
        services: Services,
    ) -> Self {
        // The verdict is older than the matrix. So all counts of pairs are those of the cells.
        let CellCounts { ok, failed, unknown, stale } = grid.counts();
        let measured = ok + failed;
        let all = measured + unknown + stale;
        let coverage = &verdict.coverage;
        let unmeasured = (measured < all).then(|| {
            match coverage.measured_pairs == measured && coverage.expected_pairs == all {
                true => printable(&coverage.summary),
                false => format!("{measured} of {all} paths measured"),
            }
        });
        let others = [(failed, "failed"), (unknown, "unknown"), (stale, "stale")];
        let paths = path_counts(ok, verdict.pairs.degraded, &others);
        let has_cause = verdict.severity.is_some() || verdict.isolated || grid.past.is_some();
        let is_whole = verdict.nodes.visible == verdict.nodes.known;
        let is_outdated = !has_cause && is_whole && failed != verdict.pairs.failed;
        let sentence = match failed {
            _ if !is_outdated => printable(&verdict.verdict),
            0 => "No paths are failing now.".to_owned(),
            1 => format!("1 of {all} paths is failing, and the cause isn't known yet."),
            _ => format!("{failed} of {all} paths are failing, and the cause isn't known yet."),
        };
        let names = || grid.names.iter().map(String::as_str);
        let incidents = incidents.iter().filter_map(|it| {
            let level = if it.planned.is_some() { "silenced" } else { &it.severity };
            Some(format!("{}: {}", printable(level), summary_beside(it, verdict)?))
        });
        let zones = grid.failing_zones().filter(|_| grid.names.len() > IN_SIGHT);
        let checks = match &verdict.checks {
            None => String::new(),
            Some(counts) => format!("; checks: {}", service_check::counts(counts)),
        };
        let past = grid.past.as_ref().and(when::parse(&verdict.as_of, Wall::default()).ok());
        let NodeCounts { known, visible } = verdict.nodes;
        let view = match past {
            Some(at) => format!("as of {} UTC", when::date_time(at)),
            None => format!("{} sees {visible} of {known} nodes", printable(&verdict.node)),
        };
        let network = grid.network.as_ref().map(|name| format!("{name}: ")).unwrap_or_default();
        Self {
            verdict: sentence,
            severity: verdict.severity.clone(),
            is_green: verdict.green && !is_outdated && measured == all,
            counts: format!("{network}{view}; paths: {paths}{checks}"),
            incidents: unmeasured.into_iter().chain(incidents).collect(),
            zones: zones.unwrap_or_default(),
            as_of: printable(&verdict.as_of),
            heads: Names::fitted(names(), usize::from(CELL - 1)),
            row_names: Names::fitted(names(), usize::from(NAME_MAX)),
            grid,
            services,
            past,
        }
    }
}

/// The action that the loop must take after a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyAction {
    Nothing,
    /// Ask the bot at once.
    Load,
    Quit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sort {
    Name,
    /// The node with the most failures first, then the slowest.
    Worst,
}

/// The columns of the matrix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Columns {
    Nodes,
    Checks,
}

#[derive(Debug)]
pub(super) struct Screen {
    loaded: Loaded,
    /// By the wall clock, which also counts the time in which this host slept.
    loaded_at: SystemTime,
    /// Why the latest request to the bot failed. Then the data on the screen is old.
    failure: Option<String>,
    metric: usize,
    sort: Sort,
    columns: Columns,
    failing_only: bool,
    paused: bool,
    /// The earlier time that the user has chosen.
    at: Option<Wall>,
    /// Names and not indexes, because rows can move.
    cursor: Option<(String, String)>,
    history: VecDeque<Option<f64>>,
    colours: bool,
}

impl Screen {
    pub(super) fn new(loaded: Loaded, colours: bool) -> Self {
        let metric = METRICS.iter().position(|metric| *metric == loaded.grid.metric).unwrap_or(0);
        let mut screen = Self {
            loaded: Loaded::default(),
            loaded_at: SystemTime::now(),
            failure: None,
            metric,
            sort: Sort::Name,
            columns: Columns::Nodes,
            failing_only: false,
            paused: false,
            at: loaded.past,
            cursor: None,
            history: VecDeque::new(),
            colours,
        };
        screen.load(loaded);
        screen
    }

    pub(super) fn metric(&self) -> &'static str {
        METRICS.get(self.metric).copied().unwrap_or("total")
    }

    pub(super) fn nodes(&self) -> usize {
        self.loaded.grid.names.len()
    }

    pub(super) fn is_paused(&self) -> bool {
        self.paused || self.at.is_some()
    }

    /// The earlier time to ask for.
    pub(super) fn at(&self) -> Option<String> {
        self.at.map(|at| at.unix_millis().to_string())
    }

    /// Moves the earlier time.
    fn travel(&mut self, seconds: i64) -> KeyAction {
        let Some(at) = &mut self.at else { return KeyAction::Nothing };
        *at = Wall::from_unix_millis(at.unix_millis().saturating_add_signed(seconds * 1_000));
        KeyAction::Load
    }

    pub(super) fn load(&mut self, loaded: Loaded) {
        if loaded.grid.metric != self.loaded.grid.metric || loaded.past.is_some() {
            self.history.clear();
        }
        // A bot may answer with data that no longer changes. Then the age of the data must grow.
        if loaded.as_of.is_empty() || loaded.as_of != self.loaded.as_of {
            self.loaded_at = SystemTime::now();
        }
        self.loaded = loaded;
        self.failure = None;
        if self.loaded.services.is_empty() {
            self.columns = Columns::Nodes;
        }
        if let Some((source, target)) = self.selected() {
            let value = match self.loaded.grid.cell(source, target) {
                Cell::Ok(value) => *value,
                _ => None,
            };
            self.history.push_back(value);
            while self.history.len() > HISTORY_MAX {
                self.history.pop_front();
            }
        }
    }

    pub(super) fn fail(&mut self, error: &AskError) {
        self.failure = Some(error.to_string());
        // The bot refuses a time in the future.
        self.at = self.loaded.past;
    }

    pub(super) fn press(&mut self, key: KeyEvent) -> KeyAction {
        if key.kind == KeyEventKind::Release {
            return KeyAction::Nothing;
        }
        match key.code {
            KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => {
                return KeyAction::Quit;
            }
            KeyCode::Char('q') => return KeyAction::Quit,
            KeyCode::Esc if self.cursor.is_none() => return KeyAction::Quit,
            KeyCode::Esc => self.select(None),
            KeyCode::Char('m') => {
                self.metric = (self.metric + 1) % METRICS.len();
                // The history has no other metrics.
                while self.at.is_some() && ["request", "jitter"].contains(&self.metric()) {
                    self.metric = (self.metric + 1) % METRICS.len();
                }
                return KeyAction::Load;
            }
            KeyCode::Char('[') => return self.travel(-60),
            KeyCode::Char(']') => return self.travel(60),
            KeyCode::Char(',') => return self.travel(-5),
            KeyCode::Char('.') => return self.travel(5),
            KeyCode::Char('s') => {
                self.sort = if self.sort == Sort::Name { Sort::Worst } else { Sort::Name }
            }
            KeyCode::Char('c') if self.columns == Columns::Checks => self.columns = Columns::Nodes,
            KeyCode::Char('c') if !self.loaded.services.is_empty() => {
                self.columns = Columns::Checks;
            }
            KeyCode::Char('f') => self.failing_only = !self.failing_only,
            KeyCode::Char('p') => {
                self.paused = !self.paused;
                return KeyAction::Load;
            }
            KeyCode::Up | KeyCode::Char('k') => self.step(-1, 0),
            KeyCode::Down | KeyCode::Char('j') => self.step(1, 0),
            KeyCode::Left | KeyCode::Char('h') => self.step(0, -1),
            KeyCode::Right | KeyCode::Char('l') => self.step(0, 1),
            KeyCode::PageUp => self.step(-10, 0),
            KeyCode::PageDown => self.step(10, 0),
            KeyCode::Home | KeyCode::Char('g') => self.step(isize::MIN / 2, isize::MIN / 2),
            KeyCode::End | KeyCode::Char('G') => self.step(isize::MAX / 2, isize::MAX / 2),
            _ => {}
        }
        KeyAction::Nothing
    }

    fn select(&mut self, pair: Option<(String, String)>) {
        if self.cursor != pair {
            self.cursor = pair;
            self.history.clear();
        }
    }

    fn step(&mut self, down: isize, right: isize) {
        let order = self.order();
        let index = |name: &String| {
            order.iter().position(|node| self.loaded.grid.names.get(*node) == Some(name))
        };
        let (row, column) = match &self.cursor {
            Some((source, target)) => (index(source), index(target)),
            None => (None, None),
        };
        let moved = |at: Option<usize>, by: isize| match at {
            Some(at) => at.saturating_add_signed(by).min(order.len().saturating_sub(1)),
            None if by > 1 => order.len().saturating_sub(1),
            None => 0,
        };
        let name =
            |at: usize| order.get(at).and_then(|node| self.loaded.grid.names.get(*node)).cloned();
        let pair = name(moved(row, down)).zip(name(moved(column, right)));
        self.select(pair);
    }

    /// The indexes of the selected pair, if both nodes still exist.
    fn selected(&self) -> Option<(usize, usize)> {
        let (source, target) = self.cursor.as_ref()?;
        let index = |name: &String| self.loaded.grid.names.iter().position(|other| other == name);
        index(source).zip(index(target))
    }

    /// The indexes of the nodes, in the order of rows and columns.
    fn order(&self) -> Vec<usize> {
        let grid = &self.loaded.grid;
        let failures = grid.failures();
        let has_fault = self.loaded.severity.is_some() || failures.iter().any(|count| *count > 0);
        let mut order = match self.sort {
            // On a large mesh, the failing part would be out of sight.
            Sort::Name if grid.names.len() > IN_SIGHT && has_fault => grid.by_zone(IN_SIGHT),
            Sort::Name => grid.by_zone(0),
            Sort::Worst => grid.worst_first(),
        };
        if self.failing_only {
            order.retain(|node| failures.get(*node).is_some_and(|count| *count > 0));
        }
        order
    }

    fn style(&self, colour: Color, modifier: Modifier) -> Style {
        let style = Style::new().add_modifier(modifier);
        if self.colours { style.fg(colour) } else { style }
    }

    pub(super) fn draw(&self, frame: &mut Frame<'_>) {
        let area = frame.area();
        let wide = usize::from(area.width.max(1));
        let lines = |text: &str| -> Vec<Line<'_>> {
            let text = folded(&self.loaded.row_names.in_text(text), Some(wide));
            text.lines().map(|line| Line::raw(line.to_owned())).collect()
        };
        let others: Vec<_> = self.loaded.incidents.iter().map(|text| lines(text)).collect();
        let mut incidents = Vec::new();
        for (shown, incident) in others.iter().enumerate() {
            if incidents.len() + incident.len() > INCIDENTS_MAX {
                let more = others.len() - shown;
                incidents.push(Line::raw(format!("and {more} more (see canary-bot status)")));
                break;
            }
            incidents.extend(incident.iter().cloned());
        }
        incidents.extend(lines(&self.loaded.zones));
        let height = |lines: &[Line<'_>]| u16::try_from(lines.len()).unwrap_or(u16::MAX).min(4);
        let verdict = match self.failure {
            Some(_) => lines(&format!("Last known: {}", self.loaded.verdict)),
            None => lines(&self.loaded.verdict),
        };
        let (status, status_style) = self.status();
        let status = lines(&status);
        let [top, below, middle, matrix, pair, help] = Layout::vertical([
            Constraint::Length(height(&verdict)),
            Constraint::Length(u16::try_from(incidents.len()).unwrap_or(0)),
            Constraint::Length(height(&status)),
            Constraint::Min(3),
            Constraint::Length(if self.cursor.is_some() { 2 } else { 0 }),
            Constraint::Length(1),
        ])
        .areas(area);
        frame.render_widget(Paragraph::new(verdict).style(self.verdict_style()), top);
        frame.render_widget(Paragraph::new(status).style(status_style), middle);
        let table = match self.columns {
            Columns::Nodes => self.matrix(matrix),
            Columns::Checks => {
                Text::raw(self.loaded.services.table(Some(wide), Some(usize::from(matrix.height))))
            }
        };
        frame.render_widget(table, matrix);
        frame.render_widget(Text::from(incidents), below);
        self.draw_pair(frame, pair);
        let keys = match (self.at, self.loaded.services.is_empty()) {
            (Some(_), _) => HELP_PAST,
            (None, true) => HELP,
            (None, false) => HELP_WITH_CHECKS,
        };
        frame.render_widget(
            Line::styled(keys, self.style(Color::DarkGray, Modifier::empty())),
            help,
        );
    }

    fn verdict_style(&self) -> Style {
        match self.loaded.severity.as_deref() {
            Some("critical") => self.style(Color::Red, Modifier::BOLD),
            None if self.loaded.is_green && self.failure.is_none() => {
                self.style(Color::Green, Modifier::BOLD)
            }
            _ => self.style(Color::Yellow, Modifier::BOLD),
        }
    }

    fn status(&self) -> (String, Style) {
        let age = self.loaded_at.elapsed().unwrap_or_default().as_secs();
        if let Some(failure) = &self.failure {
            return (
                format!("DISCONNECTED, showing data from {age} s ago: {failure}"),
                self.style(Color::Red, Modifier::BOLD),
            );
        }
        let sort = if self.sort == Sort::Name { "" } else { ", worst first" };
        let filter = if self.failing_only { ", failing only" } else { "" };
        let state = if self.paused { "paused, " } else { "" };
        let age = if self.at.is_some() { String::new() } else { format!("; {state}{age} s ago") };
        let shown = format!("{}{sort}{filter}{age}", self.loaded.grid.title());
        (format!("{shown}; {}", self.loaded.counts), Style::new())
    }

    fn matrix(&self, area: Rect) -> Text<'_> {
        let grid = &self.loaded.grid;
        let order = self.order();
        if order.is_empty() {
            return Text::raw(if self.failing_only {
                "No paths are failing. Press f to show all."
            } else {
                "No nodes yet."
            });
        }
        let longest = u16::try_from(self.loaded.row_names.width()).unwrap_or(NAME_MAX);
        let width = longest.clamp(9, NAME_MAX);
        let columns = usize::from((area.width.saturating_sub(width) / CELL).max(1));
        let rows = usize::from(area.height.saturating_sub(1).max(1));
        let selected = self.selected();
        let index = |node: Option<usize>| {
            node.and_then(|node| order.iter().position(|other| *other == node)).unwrap_or(0)
        };
        let (row, column) =
            (index(selected.map(|(source, _)| source)), index(selected.map(|(_, target)| target)));
        let from = |at: usize, room: usize| (at + 1).saturating_sub(room);
        let (first_row, first_column) = (from(row, rows), from(column, columns));
        let visible: Vec<_> = order.iter().skip(first_column).take(columns).copied().collect();
        let name = |node: usize| grid.names.get(node).map_or("", String::as_str);
        let (wide, cell_wide) = (usize::from(width), usize::from(CELL));
        let corner = match order.len() {
            all if all > columns => format!("{columns} of {all}"),
            _ => "from \\ to".to_owned(),
        };
        let mut head = vec![Span::raw(format!("{corner:<wide$}"))];
        head.extend(visible.iter().map(|target| {
            let is_cursor = selected.is_some_and(|(_, selected)| selected == *target);
            let head = self.loaded.heads.of_node(name(*target));
            let text = format!(" {}", at_right(head, cell_wide - 1));
            Span::styled(
                text,
                Style::new().add_modifier(if is_cursor { Modifier::BOLD } else { Modifier::DIM }),
            )
        }));
        let mut lines = vec![Line::from(head)];
        for source in order.iter().skip(first_row).take(rows) {
            let mut spans =
                vec![Span::raw(at_left(self.loaded.row_names.of_node(name(*source)), wide))];
            spans.extend(visible.iter().map(|target| {
                let cell = grid.cell(*source, *target);
                let mut style = match cell {
                    Cell::Failed(_) => self.style(Color::Red, Modifier::BOLD),
                    Cell::Ok(Some(loss)) if grid.is_ratio() && *loss > 0.0 => {
                        self.style(Color::Magenta, Modifier::BOLD)
                    }
                    Cell::Ok(_) if grid.slower.contains(&(*source, *target)) => {
                        self.style(Color::Yellow, Modifier::BOLD)
                    }
                    Cell::Ok(_) => Style::new(),
                    Cell::Itself
                    | Cell::Unknown
                    | Cell::Stale
                    | Cell::NotRequired
                    | Cell::Forbidden => self.style(Color::DarkGray, Modifier::empty()),
                };
                if selected == Some((*source, *target)) {
                    style = style.add_modifier(Modifier::REVERSED);
                }
                Span::styled(format!("{:>cell_wide$}", grid.short(cell)), style)
            }));
            lines.push(Line::from(spans));
        }
        Text::from(lines)
    }

    fn draw_pair(&self, frame: &mut Frame<'_>, area: Rect) {
        let (Some((source, target)), Some(names)) = (self.selected(), &self.cursor) else { return };
        let [words, chart] =
            Layout::vertical([Constraint::Length(1), Constraint::Length(1)]).areas(area);
        let grid = &self.loaded.grid;
        let (there, back) =
            (grid.long(grid.cell(source, target)), grid.long(grid.cell(target, source)));
        frame.render_widget(
            Line::raw(format!(
                "{} -> {}: {there}; return: {back}",
                self.loaded.row_names.in_text(&names.0),
                self.loaded.row_names.in_text(&names.1)
            )),
            words,
        );
        let most = self.history.iter().flatten().copied().fold(f64::MIN_POSITIVE, f64::max);
        let skip = self.history.len().saturating_sub(usize::from(chart.width));
        // A request that returned no value is drawn as a gap. Every value has a visible bar.
        let bars: Vec<Option<u64>> = self
            .history
            .iter()
            .skip(skip)
            .map(|value| value.map(|value| BAR + (value / most * (8 * BAR) as f64) as u64))
            .collect();
        frame.render_widget(
            Sparkline::default().data(bars).max(9 * BAR).absent_value_symbol('x'),
            chart,
        );
    }
}

/// The same content as text for scripts, with all rows and all columns.
pub(super) fn text(loaded: &Loaded, room: Option<usize>) -> String {
    let incidents: String =
        loaded.incidents.iter().map(|incident| format!("{incident}\n")).collect();
    let Loaded { verdict, zones, counts, .. } = loaded;
    let head = folded(&format!("{verdict}\n{incidents}{zones}{counts}\n"), room);
    let tables = loaded.grid.table(room) + &loaded.services.below_matrix(room);
    format!("{head}\n{tables}")
}

#[cfg(test)]
mod tests;
