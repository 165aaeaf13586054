//! The API of a bot while it searches for a loss between two groups without labels.

use std::fs;
use std::time::{Duration, Instant};

use crate::large::LargeMesh;
use crate::support::{Bot, get};
use crate::{SECOND, check, rest};

const HOSTS: usize = 1000;
const PATHS: [&str; 3] = ["/livez", "/api/v2/matrix", "/api/v2/alerts"];
/// A bot pauses for 30 s after a long search, so this time has several.
const LASTING: Duration = Duration::from_secs(180);
const ASK_EVERY: Duration = Duration::from_millis(500);
/// A search may add so many milliseconds to the slowest answer.
const ADDED_MAX: f64 = 100.0;

/// The slowest answer for one path, in milliseconds.
#[derive(Clone, Copy, Default)]
struct Slowest {
    in_search: f64,
    in_pause: f64,
}

pub(crate) fn run() -> bool {
    let mesh = LargeMesh::start(HOSTS);
    println!("one bot that searches for a loss among {HOSTS} hosts");
    mesh.peers.lose_packets();
    std::thread::scope(|scope| {
        scope.spawn(|| mesh.load(LASTING));
        let longest = scope.spawn(|| longest_search(&mesh.bot));
        let kept = ask(&mesh.bot);
        let longest = longest.join().unwrap();
        let verdict = mesh.bot.verdict();
        println!("         the longest search took {longest:.1?}: {}", verdict["verdict"]);
        assert_eq!(verdict["green"], false, "the bot has not found the loss");
        assert!(longest >= SECOND, "no search was long enough to show a delay");
        kept
    })
}

fn ask(bot: &Bot) -> bool {
    let begun = Instant::now();
    let mut slowest = [Slowest::default(); PATHS.len()];
    while begun.elapsed() < LASTING {
        for (path, slowest) in PATHS.iter().zip(&mut slowest) {
            let is_searching = is_searching(bot);
            let asked_at = Instant::now();
            assert_eq!(get(bot.api(), path).unwrap().status, 200, "{path}");
            let taken = asked_at.elapsed().as_secs_f64() * 1e3;
            if is_searching {
                slowest.in_search = slowest.in_search.max(taken);
            } else {
                slowest.in_pause = slowest.in_pause.max(taken);
            }
        }
        rest(ASK_EVERY);
    }
    let mut kept = true;
    for (path, Slowest { in_search, in_pause }) in PATHS.iter().zip(slowest) {
        println!("         {path} between searches: {in_pause:.1} ms");
        kept &= check("the same during a search", in_search, (in_pause + ADDED_MAX).round(), "ms");
    }
    kept
}

fn longest_search(bot: &Bot) -> Duration {
    let begun = Instant::now();
    let mut paused_at = begun;
    let mut longest = Duration::ZERO;
    while begun.elapsed() < LASTING {
        if is_searching(bot) {
            longest = longest.max(paused_at.elapsed());
        } else {
            paused_at = Instant::now();
        }
        rest(ASK_EVERY / 10);
    }
    longest
}

/// Whether the thread of the diagnosis is running.
fn is_searching(bot: &Bot) -> bool {
    let threads = fs::read_dir(format!("/proc/{}/task", bot.pid())).unwrap().flatten();
    let mut states =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok());
    states.any(|state| state.contains("(diagnosis) R"))
}
