//! Runs the quickstart as printed, and checks that the reader sees what the page shows.

use std::path::Path;

use crate::support::lab::Lab;
use crate::support::pki::Directory;
use crate::support::tools::{program, said};
use crate::support::{beside_others, without_settings};

const PAGE: &str = include_str!("../../../../docs/start/quickstart.md");

/// Returns the page's code blocks in one language.
fn blocks(language: &str) -> Vec<&'static str> {
    let fenced = PAGE.split("```").skip(1).step_by(2);
    fenced.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

/// The output that the page shows, in pieces. It shortens long lines with `…`, and the times after
/// "since" and "lasted" differ in every run.
fn expected_pieces() -> Vec<&'static str> {
    let lines = blocks("text").into_iter().flat_map(str::lines);
    let timeless = lines.map(|line| before(before(line, " since "), " lasted "));
    timeless.flat_map(|line| line.split('…')).map(str::trim).collect()
}

fn before<'a>(text: &'a str, marker: &str) -> &'a str {
    text.split_once(marker).map_or(text, |(start, _)| start)
}

#[test]
fn the_quickstart_ends_with_one_notification_and_its_resolution() {
    let _turn = beside_others();
    let (Some(mut ip), Some(_)) = (program("ip"), program("python3")) else { return };
    // The page uses fixed ports, so it gets a network namespace to itself.
    let Some(lab) = Lab::build(1) else { return };
    let directory = Directory::new();
    let binaries = Path::new(env!("CARGO_BIN_EXE_canary-bot")).parent().unwrap();
    let path = format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap());
    ip.args(["netns", "exec", &lab.hosts[0], "bash", "-c", &blocks("sh").concat()]);
    without_settings(ip.current_dir(&directory.0).env("PATH", path));

    let (_, output) = said(&mut ip);

    let mut rest = output.as_str();
    for piece in expected_pieces() {
        let found = rest.split_once(piece);
        (_, rest) = found.unwrap_or_else(|| panic!("{piece:?} is missing or early in:\n{output}"));
    }
    assert!(output.contains("The host accepts connections, but its bot is hung."), "{output}");
    assert_eq!(output.matches("NOTIFICATION:").count(), 2, "{output}");
}
