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
/// A search may add so many milliseconds to an answer.
const ADDED_MAX: f64 = 100.0;
/// The matrix takes up to a second, and single answers differ by up to so many milliseconds.
const NOISE_MAX: f64 = 300.0;

/// The times of all answers for one path, in milliseconds.
#[derive(Default)]
struct Answers {
    in_search: Vec<f64>,
    in_pause: Vec<f64>,
}

struct Summary {
    median: f64,
    slowest: f64,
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
    let mut answers = PATHS.map(|_| Answers::default());
    while begun.elapsed() < LASTING {
        for (path, answers) in PATHS.iter().zip(&mut answers) {
            let was_searching = is_searching(bot);
            let asked_at = Instant::now();
            assert_eq!(get(bot.api(), path).unwrap().status, 200, "{path}");
            let taken = asked_at.elapsed().as_secs_f64() * 1e3;
            if was_searching || is_searching(bot) {
                answers.in_search.push(taken);
            } else {
                answers.in_pause.push(taken);
            }
        }
        rest(ASK_EVERY);
    }
    let mut kept = true;
    for (path, answers) in PATHS.iter().zip(answers) {
        println!("         {path}");
        kept &= compare(answers);
    }
    kept
}

fn compare(answers: Answers) -> bool {
    let pause = summarize("between searches", answers.in_pause);
    let search = summarize("during a search", answers.in_search);
    let mut kept = check("added to the median", search.median - pause.median, ADDED_MAX, "ms");
    // One answer shows only a delay that exceeds the usual difference between answers.
    let limit = ADDED_MAX + (pause.slowest - pause.median).min(NOISE_MAX).round();
    kept &= check("added to the slowest", search.slowest - pause.slowest, limit, "ms");
    kept
}

/// Also prints the result.
fn summarize(when: &str, mut times: Vec<f64>) -> Summary {
    let count = times.len();
    assert!(count > 0, "no request began {when}");
    times.sort_by(f64::total_cmp);
    let fastest = times[0];
    let median = times[count / 2];
    let slowest = times[count - 1];
    println!(
        "         {count} answers {when}: {fastest:.1} to {slowest:.1} ms, median {median:.1}"
    );
    Summary { median, slowest }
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
