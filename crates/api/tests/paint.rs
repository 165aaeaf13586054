//! Measures how soon the page shows useful content in a real browser, for meshes of 40 and of 1,000
//! hosts, and checks its picture of meshes with rules.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod support;

use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use canary_core::reach::{Need, Rule, RuleKind, Rules};
use canary_core::{
    Cell, Failure, Frame, LatencyCode, ReachOutcome, Record, Roster, Row, Snapshot, State, Status,
};
use canary_insight::Insight;
use support::lab::Lab;
use support::{Shown, TOKEN, pace, serve, skip};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/paint.mjs");

/// The number of hosts, and the maximum time in milliseconds until the verdict and the matrix are
/// visible.
const BOUNDS: [(usize, u64); 2] = [(40, 1000), (1000, 2000)];

/// The tests take turns, because a second browser would count towards the first one's time.
static BROWSER: Mutex<()> = Mutex::new(());

/// The folder of the browser driver, and the browser. If one of them is missing, the test is
/// skipped. In CI, it fails.
fn browser() -> Option<(PathBuf, PathBuf)> {
    let tools = std::env::var_os("CANARY_TEST_TOOLS")
        .map(PathBuf::from)
        .filter(|folder| folder.join("node_modules/playwright-core").is_dir());
    let path = std::env::var_os("PATH").unwrap_or_default();
    let chromium = std::env::split_paths(&path)
        .map(|folder| folder.join("chromium"))
        .find(|file| file.is_file());
    let found = tools.zip(chromium);
    if found.is_none() {
        skip::missing_tool("Chromium or playwright-core is not installed (see `.ci/tools`)");
    }
    found
}

#[test]
#[ignore = "full tier: measures time"]
fn the_page_shows_the_verdict_and_the_matrix_soon() {
    let _turn = BROWSER.lock().unwrap_or_else(PoisonError::into_inner);
    let Some((tools, chromium)) = browser() else { return };
    // A slow or busy machine gets proportionally more time.
    let slowness = pace::slowness();
    for (hosts, bound) in BOUNDS {
        let bound = (bound as f64 * slowness) as u64;
        let mut lab = Lab::new(hosts, 8);
        lab.ragged = true;
        let snapshot = lab.second();
        let report = Arc::new(Insight::new().assess(&snapshot));
        let address = serve(Arc::new(Shown(Mutex::new((Arc::new(snapshot), report)))));
        let output = Command::new("node")
            .arg(SCRIPT)
            .args([&tools, &chromium])
            .arg(format!("http://{address}/#token={TOKEN}"))
            .arg(bound.to_string())
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
        println!("{hosts} hosts: {text}");
        // The fastest of several runs is closest to the real cost of the page.
        let best = text
            .lines()
            .filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok())
            .min()
            .unwrap();
        assert!(best <= bound, "{hosts} hosts: {best} ms, and {bound} ms are allowed\n{text}");
    }
}

/// Replaces the rows of a snapshot by those of bots that measure only their required pairs.
fn apply_rules(snapshot: &mut Snapshot, rules: &Arc<Rules>, version: u64) {
    let now = snapshot.now;
    let others = snapshot.members.iter().map(|member| (&member.record, member.status));
    let all = others.chain([(&snapshot.me, Status::Alive)]);
    let mut nodes: Vec<_> =
        all.map(|(node, status)| (node.name.clone(), rules.role(node), status)).collect();
    nodes.sort_by(|a, b| a.0.cmp(&b.0));
    let row = |source: &Record| {
        let from = rules.role(source);
        let targets = nodes.iter().filter(|(name, to, _)| {
            *name != source.name && rules.need(&from, to) == Need::Required
        });
        let roster = Roster::new(targets.clone().map(|(name, ..)| name.clone()));
        let total = LatencyCode::encode(Duration::from_millis(2));
        let state = |status: &Status| match status.is_present() {
            true => State::Ok { total, request: None, jitter: None },
            false => State::Failed(Failure::Timeout),
        };
        let cells: Vec<_> =
            targets.map(|(.., status)| Cell { state: state(status), ..Cell::default() }).collect();
        let outcome = ReachOutcome { digest: rules.digest(), ..ReachOutcome::default() };
        let frame =
            Frame::new(version, roster.id(), now.wall, &cells).with_reach(&outcome, now.time);
        Row::new(Arc::new(frame), Some(roster), Duration::ZERO, now.time)
    };
    snapshot.own_row = Some(Arc::new(row(&snapshot.me)));
    snapshot.rules = Arc::clone(rules);
    for member in snapshot.members.iter_mut().filter(|member| member.status.is_present()) {
        (member.row, member.version) = (Some(Arc::new(row(&member.record))), version);
        (member.row_holds, member.row_holds_at) = (true, now.time);
    }
}

/// Serves a mesh with these rules in which one host is dead. Returns the URL of its page.
fn serve_with_rules(mut lab: Lab, reach: &[&str], never: &[&str], dead: usize) -> String {
    let parse = |kind, text| Rule::parse(kind, text).unwrap();
    let reach = reach.iter().map(|text| parse(RuleKind::Reach, text));
    let never = never.iter().map(|text| parse(RuleKind::Never, text));
    let rules = Arc::new(Rules::new(reach.chain(never)).unwrap());
    let mut insight = Insight::new();
    let mut step = |lab: &mut Lab| {
        let mut snapshot = lab.second();
        apply_rules(&mut snapshot, &rules, lab.seconds);
        let report = Arc::new(insight.assess(&snapshot));
        (Arc::new(snapshot), report)
    };
    step(&mut lab);
    // The rows of all pairs are replaced anyway, and take long to make.
    lab.late.extend(1..lab.nodes);
    lab.lose(dead, Failure::Timeout);
    let shown = (0..30).map(|_| step(&mut lab)).reduce(|_, later| later).unwrap();
    format!("http://{}/#token={TOKEN}", serve(Arc::new(Shown(Mutex::new(shown)))))
}

#[test]
fn the_required_pairs_fill_the_picture_and_a_dead_node_stands_out() {
    let _turn = BROWSER.lock().unwrap_or_else(PoisonError::into_inner);
    let Some((tools, chromium)) = browser() else { return };
    let hubs = || {
        let mut lab = Lab::new(1002, 1002);
        (0..1002)
            .for_each(|host| lab.add_label(host, "role", if host < 2 { "hub" } else { "spoke" }));
        lab
    };
    let mut tiers = Lab::new(9, 0);
    (0..9).for_each(|host| tiers.add_label(host, "tier", ["web", "app", "db"][host / 3]));
    let chain = ["tier=web->tier=app", "tier=app->tier=db", "same:tier", "tier=app->tier=cache"];
    for (shape, url) in [
        ("tiers", serve_with_rules(tiers, &chain, &["tier=web->tier=db"], 7)),
        ("hubs", serve_with_rules(hubs(), &["role=hub<->*"], &[], 417)),
        ("nat", serve_with_rules(hubs(), &["role=spoke->role=hub"], &[], 417)),
    ] {
        let picture = format!("{}/rules-{shape}", env!("CARGO_TARGET_TMPDIR"));
        let output = Command::new("node")
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/rules.mjs"))
            .args([&tools, &chromium])
            .args([&url, &picture, shape])
            .output()
            .unwrap();
        println!("screenshots: {picture}-*.png");
        assert!(output.status.success(), "{shape}: {}", String::from_utf8_lossy(&output.stderr));
    }
}
