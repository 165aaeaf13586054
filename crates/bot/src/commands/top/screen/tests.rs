//! Draws the screen on a terminal of 80 columns.

#![allow(clippy::unwrap_used)]

use canary_queries::json::PairHistory;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use serde_json::json;

use super::*;

fn loaded(failing: bool) -> Loaded {
    loaded_with(failing, Grid::default())
}

/// `grid` says which time and network the matrix is about.
fn loaded_with(failing: bool, grid: Grid) -> Loaded {
    let cell = |from: usize, to: usize| match to {
        _ if to == from => Cell::Itself,
        1 if failing => Cell::Failed("refused".to_owned()),
        _ => Cell::Ok(Some(0.0003 * (from + to) as f64)),
    };
    let rows = [0, 1, 2].map(|from| [0, 1, 2].map(|to| cell(from, to)).into()).into();
    let names = ["duck", "goose", "owl"].map(str::to_owned).into();
    let grid = Grid { metric: "total".to_owned(), names, rows, ..grid };
    let as_of = if grid.past.is_some() { "2023-11-14T22:13:20.000Z" } else { "" };
    let sentence = if failing {
        "goose has been unreachable for all 2 others since 10:42:03 UTC (connection refused): the bot is down, the host is up."
    } else {
        "All 3 nodes can reach each other."
    };
    let verdict = json!({ "verdict": sentence, "severity": failing.then_some("critical"), "node": "owl",
        "healthy": !failing, "green": !failing, "as_of": as_of, "left": [], "isolated": false,
        "nodes": { "known": 3, "visible": 3 - usize::from(failing) }, "pairs": { "ok": 6, "failed": 0, "unknown": 0 },
        "coverage": { "expected_nodes": 3, "expected_pairs": 6, "measured_pairs": 6, "not_measured": {}, "summary": "" },
        "incidents": { "critical": usize::from(failing), "warning": 0 } });
    let incident =
        Incident { severity: "critical".to_owned(), summary: sentence.to_owned(), ..incident() };
    let incidents = failing.then_some(incident);
    let verdict = serde_json::from_value(verdict).unwrap();
    Loaded::new(&verdict, incidents.as_slice(), grid, Services::default())
}

fn incident() -> Incident {
    let past = include_str!("../../../../../api/tests/golden/history.json");
    let mut past: PairHistory = serde_json::from_str(past).unwrap();
    Incident { closed_at: None, ..past.incidents.remove(0) }
}

#[test]
fn a_verdict_without_problems_is_green() {
    assert_eq!(Screen::new(loaded(false), true).verdict_style().fg, Some(Color::Green));
}

#[test]
fn the_sentence_and_the_counts_follow_a_matrix_that_is_newer_than_the_verdict() {
    let green = json!({ "verdict": "All 3 nodes can reach each other.",
        "healthy": true, "green": true, "as_of": "", "left": [],
        "node": "owl", "isolated": false, "nodes": { "known": 3, "visible": 3 },
        "pairs": { "ok": 6, "failed": 0, "unknown": 0 }, "incidents": { "critical": 0, "warning": 0 },
        "coverage": { "expected_nodes": 3, "expected_pairs": 6, "measured_pairs": 6, "not_measured": {}, "summary": "" } });
    let green = serde_json::from_value(green).unwrap();
    let mut grid = loaded(true).grid;
    grid.rows[1][0] = Cell::Stale;
    let screen = Screen::new(Loaded::new(&green, &[], grid, Services::default()), true);
    assert_drawn(
        &screen,
        "2 of 6 paths are failing, and the cause isn't known yet.\n5 of 6 paths measured",
    );
    assert_drawn(&screen, "3 ok, 2 failed, 1 stale");
    assert_eq!(screen.verdict_style().fg, Some(Color::Yellow));
}

fn drawn(screen: &Screen) -> String {
    let mut terminal = Terminal::new(TestBackend::new(80, 24)).unwrap();
    terminal.draw(|frame| screen.draw(frame)).unwrap();
    let buffer = terminal.backend().buffer();
    let line =
        |y| (0..80).map(|x| buffer[(x, y)].symbol()).collect::<String>().trim_end().to_owned();
    (0..24).map(line).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
}

#[track_caller]
fn assert_drawn(screen: &Screen, text: &str) {
    assert!(drawn(screen).contains(text), "{}", drawn(screen));
}

fn press(screen: &mut Screen, keys: &[KeyCode]) -> KeyAction {
    keys.iter().map(|key| screen.press(KeyEvent::from(*key))).last().unwrap()
}

#[test]
fn it_fits_a_small_terminal() {
    let screen = Screen::new(loaded(false), false);
    let expected = "All 3 nodes can reach each other.\n\
        latency; 0 s ago; owl sees 3 of 3 nodes; paths: 6 ok\n\
        from \\ to    duck   goose     owl\n\
        duck            -    0.30    0.60\n\
        goose        0.30       -    0.90\n\
        owl          0.60    0.90       -\n";
    assert_eq!(drawn(&screen), format!("{expected}{HELP}"));
}

#[test]
fn a_cut_between_large_zones_is_in_sight() {
    let cell = |from: usize, to: usize| match (from / 30, to / 30) {
        (1, _) => Cell::Unknown,
        (_, 1) => Cell::Failed("timeout".to_owned()),
        _ => Cell::Ok(Some(0.001)),
    };
    let grid = Grid {
        names: (0..90).map(|node| format!("n{node:02}")).collect(),
        rows: (0..90).map(|from| (0..90).map(|to| cell(from, to)).collect()).collect(),
        zones: (0..90).map(|node| Some(["a", "b", "c"][node / 30].to_owned())).collect(),
        ..Grid::default()
    };
    assert_eq!(grid.failing_zones().unwrap(), "failing paths by zone: a→b 900, c→b 900\n");
    let loaded = Loaded { grid, ..loaded(false) };
    assert!(text(&loaded, Some(80)).contains("timeout"), "{}", text(&loaded, Some(80)));
    assert_drawn(&Screen::new(loaded, false), "timeout");
}

#[test]
fn an_earlier_time_is_named_and_only_keys_change_it() {
    let earlier = loaded_with(false, Grid { past: Some(String::new()), ..Grid::default() });
    let mut screen = Screen::new(earlier, false);
    let status = "latency; as of 2023-11-14 22:13:20 UTC; paths: 6 ok";
    assert_drawn(&screen, status);
    assert!(screen.is_paused());
    assert_eq!(press(&mut screen, &['[', '.', 'm'].map(KeyCode::Char)), KeyAction::Load);
    assert_eq!((screen.at().unwrap().as_str(), screen.metric()), ("1699999945000", "loss"));
}

#[test]
fn the_counts_name_their_network() {
    let grid = Grid { network: Some("storage network".to_owned()), ..Grid::default() };
    assert_drawn(&Screen::new(loaded_with(false, grid), false), "storage network: owl sees 3 of 3");
}

#[test]
fn keys_select_sort_and_filter() {
    let mut screen = Screen::new(loaded(true), true);
    assert_eq!(
        press(&mut screen, &[KeyCode::Right, KeyCode::Right, KeyCode::Down]),
        KeyAction::Nothing
    );
    screen.load(loaded(true));
    assert_drawn(&screen, "goose -> goose: itself");
    press(&mut screen, &[KeyCode::Up]);
    screen.load(loaded(true));
    assert_drawn(&screen, "duck -> goose: failed (refused); return: 0.30 ms\nx");
    press(&mut screen, &[KeyCode::Char('s'), KeyCode::Char('f')]);
    assert!(drawn(&screen).contains("worst first, failing only"));
    screen.load(loaded(false));
    assert!(drawn(&screen).contains("No paths are failing. Press f to show all."));
    assert_eq!(press(&mut screen, &[KeyCode::Char('m')]), KeyAction::Load);
    assert_eq!(screen.metric(), "request");
    assert_eq!(press(&mut screen, &[KeyCode::Esc, KeyCode::Esc]), KeyAction::Quit);
}

#[test]
fn a_key_shows_the_checks_as_columns_if_there_are_any() {
    let mut screen = Screen::new(loaded(false), false);
    press(&mut screen, &[KeyCode::Char('c')]);
    assert_drawn(&screen, "from \\ to");
    screen.load(Loaded { services: service_check::tests::services(), ..loaded(false) });
    assert!(drawn(&screen).ends_with(HELP_WITH_CHECKS), "{}", drawn(&screen));
    press(&mut screen, &[KeyCode::Char('c')]);
    assert_drawn(&screen, "swan            open HTTP503");
    press(&mut screen, &[KeyCode::Char('c')]);
    assert_drawn(&screen, "from \\ to");
}

#[test]
fn a_bot_that_does_not_answer_is_shown_as_such() {
    let mut screen = Screen::new(loaded(false), true);
    screen.fail(&AskError::Late {
        url: "http://owl:8080".to_owned(),
        timeout: std::time::Duration::from_secs(10),
    });
    let status = "DISCONNECTED, showing data from 0 s ago: http://owl:8080 did not respond";
    assert_drawn(&screen, status);
    screen.load(loaded(false));
    assert!(!drawn(&screen).contains("DISCONNECTED"));
}
