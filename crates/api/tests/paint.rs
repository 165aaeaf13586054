//! Measures how soon the page shows useful content in a real browser, for meshes of 40 and of 1,000
//! hosts.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod support;

use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex};

use canary_insight::Insight;
use support::lab::Lab;
use support::{Shown, TOKEN, pace, serve};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/paint.mjs");

/// The number of hosts, and the maximum time in milliseconds until the verdict and the matrix are
/// visible.
const BOUNDS: [(usize, u64); 2] = [(40, 1000), (1000, 2000)];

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
        assert!(
            std::env::var_os("CANARY_TEST_STRICT").is_none(),
            "skipped, and CANARY_TEST_STRICT is set: there is no browser"
        );
        println!(
            "skipped: this needs chromium, and playwright-core in the folder that CANARY_TEST_TOOLS names"
        );
    }
    found
}

#[test]
fn the_page_shows_the_verdict_and_the_matrix_soon() {
    let Some((tools, chromium)) = browser() else { return };
    // A slow or busy machine gets proportionally more time.
    let slowness = pace::slowness();
    for (hosts, bound) in BOUNDS {
        let bound = (bound as f64 * slowness) as u64;
        let mut lab = Lab::new(hosts, 8);
        lab.ragged = true;
        let snapshot = lab.second();
        let report = Arc::new(canary_insight::assess(&mut Insight::new(), &snapshot));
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
