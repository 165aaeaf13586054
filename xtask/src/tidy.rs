//! Checks rules of the code base that no lint covers: the dependencies between crates, and
//! forbidden texts in sources.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::files::files_below;

/// The crates of this workspace that each crate may use. Crates without an entry may use none.
const ARROWS: &[(&str, &[&str])] = &[
    ("canary-core", &[]),
    ("canary-old-bots", &["canary-core"]),
    ("canary-insight", &["canary-core"]),
    ("canary-alerts", &["canary-core", "canary-history", "canary-insight"]),
    ("canary-mesh-file", &["canary-core", "canary-insight"]),
    ("canary-history", &["canary-core", "canary-insight"]),
    ("canary-queries", &["canary-core", "canary-history", "canary-insight"]),
    ("canary-net", &["canary-core"]),
    ("canary-rpc", &["canary-net"]),
    ("canary-node", &["canary-core", "canary-old-bots", "canary-net", "canary-rpc"]),
    (
        "canary-delivery",
        &[
            "canary-alerts",
            "canary-core",
            "canary-insight",
            "canary-net",
            "canary-queries",
            "canary-rpc",
        ],
    ),
    (
        "canary-api",
        &[
            "canary-alerts",
            "canary-core",
            "canary-delivery",
            "canary-history",
            "canary-insight",
            "canary-net",
            "canary-queries",
            "canary-rpc",
        ],
    ),
    (
        "canary-config",
        &[
            "canary-alerts",
            "canary-api",
            "canary-core",
            "canary-delivery",
            "canary-history",
            "canary-insight",
            "canary-mesh-file",
            "canary-net",
            "canary-node",
        ],
    ),
    (
        "canary-client",
        &[
            "canary-api",
            "canary-config",
            "canary-core",
            "canary-insight",
            "canary-net",
            "canary-queries",
        ],
    ),
    (
        "canary-daemon",
        &[
            "canary-alerts",
            "canary-api",
            "canary-client",
            "canary-config",
            "canary-core",
            "canary-delivery",
            "canary-history",
            "canary-insight",
            "canary-mesh-file",
            "canary-net",
            "canary-node",
            "canary-queries",
        ],
    ),
    (
        "canary-sim",
        &[
            "canary-alerts",
            "canary-queries",
            "canary-core",
            "canary-old-bots",
            "canary-insight",
            "canary-history",
            "canary-mesh-file",
        ],
    ),
    (
        "canary-bot",
        &[
            "canary-alerts",
            "canary-core",
            "canary-history",
            "canary-insight",
            "canary-mesh-file",
            "canary-net",
            "canary-node",
            "canary-queries",
            "canary-delivery",
            "canary-api",
            "canary-config",
            "canary-client",
            "canary-daemon",
        ],
    ),
    ("xtask", &[]),
    ("xtask-messages", &[]),
];

/// Crates that make decisions without I/O, and the third-party crates that each of them may use.
const DECIDES: &[(&str, &[&str])] = &[
    ("canary-core", &["fastrand", "humantime", "thiserror", "tracing"]),
    ("canary-old-bots", &["tokio"]),
    ("canary-insight", &["base64", "fixedbitset", "humantime"]),
    ("canary-alerts", &["base64"]),
    ("canary-mesh-file", &["aws-lc-rs", "base64", "fastrand", "flate2", "thiserror"]),
    ("canary-history", &["crc32fast", "flate2", "jiff", "thiserror"]),
];

/// Texts that are forbidden in crates that make decisions, except in files whose path contains the
/// exception.
const BANS_FOR_WHAT_DECIDES: &[(&str, &str, &str)] = &[
    ("Instant::now", "", "time is an argument of what decides"),
    ("SystemTime", "", "time is an argument of what decides"),
    ("HashMap", "", "the order of a hash map is not deterministic"),
    ("HashSet", "", "the order of a hash set is not deterministic"),
    ("std::thread", "", "what decides has one owner and no threads"),
    ("std::fs", "", "what decides opens no files"),
    ("TcpStream", "", "what decides opens no sockets"),
    ("Mutex", "old-bots/src/joins.rs", "what decides has one owner and no locks"),
    ("tokio::spawn", "", "what decides starts no tasks"),
    ("tokio::task", "", "what decides starts no tasks"),
    ("tokio::time", "", "time is an argument of what decides"),
    ("tokio::net", "", "what decides opens no sockets"),
    ("async ", "old-bots/src/host.rs", "what decides is driven, it does not wait"),
    ("Serialize", "", "JSON shapes live in the API"),
];

/// The grammar of the one-line form, and the files in which a `#` starts an anchor.
const ONE_LINE: &str = "core/src/util/one_line.rs,runbook,/tests,/benches/";

/// Texts that are forbidden in sources below a folder, except in files whose path contains one of
/// the exceptions.
const BANS: &[(&str, &str, &str, &str)] = &[
    ("crates/sim/src", "Instant::now", "main.rs", "simulated time is an argument"),
    (
        "crates/node/src",
        "pb::",
        "transport,/old_bots/",
        "generated types stop at the transport, and at the bridge to old bots",
    ),
    (
        "crates/insight/src",
        ".text.",
        "/wording",
        "decisions read the fields of an incident, and not its sentences",
    ),
    (
        "crates/alerts/src",
        ".text.",
        "/wording",
        "decisions read the fields of an incident, and not its sentences",
    ),
    ("crates/api/src", "canary_node::", "", "node and api meet in the daemon"),
    ("crates", "split_once('#')", ONE_LINE, "use `canary_core::one_line` or a `Definition`"),
    ("crates", "split('#')", ONE_LINE, "use `canary_core::one_line` or a `Definition`"),
    ("crates", "process::exit", "", "only main ends the process"),
];

/// The maximum number of lines in a source file. A longer file has more than one purpose.
const LINES_MAX: usize = 700;
/// The maximum width of a line in the files of the page and their tests. `rustfmt` keeps it in
/// Rust.
const COLUMNS_MAX: usize = 100;

/// Runs all checks and prints the errors.
pub(crate) fn run(root: &Path) -> bool {
    let mut problems = arrows(root);
    let sources = files_below(root, &["crates", "xtask"], "rs");
    for path in &sources {
        problems.extend(source(root, path));
    }
    problems.extend(crate::circles::problems(root));
    problems.extend(crate::machines::problems(root));
    problems.extend(crate::size::problems(root));
    problems.extend(crate::package::problems(root));
    problems.extend(crate::tiers::problems(root));
    problems.extend(scripts(root));
    problems.extend(crate::documents::problems(root));
    problems.extend(crate::api::problems(root));
    problems.extend(crate::chart::problems(root));
    for problem in &problems {
        eprintln!("tidy: {problem}");
    }
    println!("tidy: {} sources, {} problems", sources.len(), problems.len());
    problems.is_empty()
}

fn arrows(root: &Path) -> Vec<String> {
    let output =
        crate::cargo::command(root, &["metadata", "--no-deps", "--format-version", "1"]).output();
    let metadata =
        output.ok().and_then(|output| serde_json::from_slice::<Value>(&output.stdout).ok());
    let Some(packages) = metadata.as_ref().and_then(|metadata| metadata["packages"].as_array())
    else {
        return vec!["cargo metadata gave no packages".to_owned()];
    };
    let mut problems = Vec::new();
    for package in packages {
        let name = package["name"].as_str().unwrap_or_default();
        let Some((_, may_use)) = ARROWS.iter().find(|(known, _)| *known == name) else {
            problems
                .push(format!("{name} has no line in xtask/src/tidy.rs that says what it may use"));
            continue;
        };
        for dependency in package["dependencies"].as_array().into_iter().flatten() {
            let used = dependency["name"].as_str().unwrap_or_default();
            let is_own = ARROWS.iter().any(|(known, _)| *known == used);
            // Tests may use more crates, because nothing depends on tests.
            let in_tests = dependency["kind"].as_str() == Some("dev");
            if is_own && !in_tests && !may_use.contains(&used) {
                problems.push(format!("{name} must not use {used}"));
            }
            let foreign = DECIDES.iter().find(|(decides, _)| *decides == name);
            if let Some((_, may_use)) = foreign.filter(|_| !is_own && !in_tests)
                && !may_use.contains(&used)
            {
                problems.push(format!("{name} must not use {used}: of others {may_use:?} alone"));
            }
        }
    }
    problems
}

/// Checks the length and the width of the files of the page and their tests.
fn scripts(root: &Path) -> Vec<String> {
    let folders = ["crates/api/assets/ui", "crates/api/tests", "crates/bot/tests/dashboard"];
    let of = |extension: &&str| files_below(root, &folders, extension);
    let files = ["js", "mjs", "css", "html"].iter().flat_map(of);
    let mut problems = Vec::new();
    for path in files.filter(|path| !path.parent().is_some_and(|of| of.ends_with("vendor"))) {
        let shown = path.strip_prefix(root).unwrap_or(&path).display().to_string();
        let text = fs::read_to_string(&path).unwrap_or_default();
        let lines = text.lines().count();
        if lines > LINES_MAX {
            problems.push(format!("{shown} has {lines} lines, more than {LINES_MAX}: split it"));
        }
        let wide = |(_, line): &(usize, &str)| line.chars().count() > COLUMNS_MAX;
        let found = text.lines().enumerate().filter(wide);
        problems.extend(found.map(|(number, _)| {
            format!("{shown}:{}: wrap it at {COLUMNS_MAX} columns", number + 1)
        }));
    }
    problems
}

fn source(root: &Path, path: &Path) -> Vec<String> {
    let shown = path.strip_prefix(root).unwrap_or(path).display().to_string();
    let Ok(text) = fs::read_to_string(path) else {
        return vec![format!("{shown} cannot be read")];
    };
    let mut problems = Vec::new();
    if text.starts_with("// @generated") {
        return problems;
    }
    let lines = text.lines().count();
    if lines > LINES_MAX {
        problems
            .push(format!("{shown} has {lines} lines, more than {LINES_MAX}: split it by idea"));
    }
    let relative = shown.trim_start_matches("./").to_owned();
    let folders = DECIDES.iter().map(|(name, _)| name.replace("canary-", "crates/") + "/src");
    let of_what_decides = folders.flat_map(|folder| {
        let bans = BANS_FOR_WHAT_DECIDES.iter();
        bans.map(move |(banned, exception, reason)| (folder.clone(), *banned, *exception, *reason))
    });
    let elsewhere = BANS.iter().map(|(folder, banned, exception, reason)| {
        ((*folder).to_owned(), *banned, *exception, *reason)
    });
    for (folder, banned, exception, reason) in of_what_decides.chain(elsewhere) {
        if !relative.starts_with(&folder)
            || exception.split(',').any(|part| !part.is_empty() && relative.contains(part))
        {
            continue;
        }
        for (number, line) in text.lines().enumerate() {
            let code = line.split("//").next().unwrap_or_default();
            if code.contains(banned) {
                problems.push(format!(
                    "{shown}:{}: {banned:?} must not stand here: {reason}",
                    number + 1
                ));
            }
        }
    }
    for (number, line) in text.lines().enumerate() {
        if ["TO", "FIX", "XX"]
            .iter()
            .zip(["DO", "ME", "X"])
            .any(|(head, tail)| line.contains(&format!("{head}{tail}")))
        {
            problems.push(format!(
                "{shown}:{}: what is left open is a defect: do it, or open an issue",
                number + 1
            ));
        }
    }
    problems
}
