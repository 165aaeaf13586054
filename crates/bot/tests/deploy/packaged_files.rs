//! Tests the files for operators: the systemd unit, the alerts and the dashboards.

#![cfg(target_os = "linux")]

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::pki::Directory;
use crate::support::tools::{Running, program, said};
use crate::support::{
    Bot, TOKEN, beside_others, bot_command, eventually, free_port_at, get, mesh, mesh_of, plans,
    plans_with, secs, wait, wait_patiently,
};
use crate::support::{kernel, skip};
use serde_json::Value;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const LOOPBACK: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

/// Reads a file of the repository.
fn read(path: &str) -> String {
    std::fs::read_to_string(format!("{ROOT}/{path}")).unwrap()
}

/// Starts a program and writes its output to a file.
fn start(command: &mut Command, log: &Path) -> Running {
    let log = std::fs::File::create(log).unwrap();
    Running::saying(command, log.try_clone().unwrap().into(), log.into())
}

#[test]
fn a_supervisor_is_notified_of_the_start_of_the_running_loop_and_of_the_stop() {
    let _turn = beside_others();
    let folder = Directory::new();
    let path = folder.0.join("socket");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(secs(10))).unwrap();
    let hear = || {
        let mut message = [0; 256];
        let length = socket.recv(&mut message).unwrap();
        String::from_utf8_lossy(&message[..length]).trim().to_owned()
    };
    let mut command = bot_command();
    let plan = plans(1).remove(0);
    command.args(["--name", "owl", "--listen-address", &plan.address.to_string()]);
    command.args(["--listen-port", "0", "-p", "0", "--token", TOKEN]);
    command.env("NOTIFY_SOCKET", &path).env("WATCHDOG_USEC", "300000").stderr(Stdio::piped());
    let mut bot = plan.start_bare(command);
    let first: BTreeSet<_> = (0..6).map(|_| hear()).collect();
    assert_eq!(first, BTreeSet::from(["READY=1".to_owned(), "WATCHDOG=1".to_owned()]));
    bot.signal("TERM");
    eventually!(secs(5), || hear() == "STOPPING=1");
    assert!(bot.ended(secs(5)).is_some_and(|status| status.success()));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_unit_is_valid_and_exposes_little() {
    if program("systemd-analyze").is_none() {
        return;
    }
    let folder = Directory::new();
    let unit = read("deploy/systemd/canary-bot.service");
    // Replaces the path of the installed program, which does not exist here.
    let unit = unit.replace("/usr/bin/canary-bot", env!("CARGO_BIN_EXE_canary-bot"));
    let path = folder.write("canary-bot.service", &unit);
    // Also tests the unit with the lines that its head comment recommends.
    let whole = folder.write("canary-bot-whole.service", &format!("{unit}\n{}", drop_in(&unit)));
    for path in [&path, &whole] {
        let (valid, warnings) =
            said(program("systemd-analyze").unwrap().args(["verify", "--man=no", path]));
        assert!(valid && warnings.is_empty(), "{warnings}");
    }
    let security = ["security", "--offline=true", "--threshold=20", &path];
    let (done, exposure) = said(Command::new("systemd-analyze").args(security));
    let last =
        exposure.lines().rev().find(|line| line.contains("exposure level")).unwrap_or_default();
    eprintln!("{last}");
    assert!(done, "{exposure}");
    // The sample configuration must work unchanged, and also with all settings enabled, except for
    // those that need files.
    let config = read("deploy/systemd/config.toml");
    let all: String = config
        .lines()
        .map(|line| {
            line.strip_prefix("# ")
                .filter(|rest| {
                    rest.contains(" = ") && !rest.contains("-path") && !rest.contains("-file")
                })
                .unwrap_or(line)
        })
        .flat_map(|line| [line, "\n"])
        .collect();
    // A bot with a receiver refuses to run in an open mesh.
    let mesh_token = folder.write("mesh-token", "a-mesh-token-that-is-long-enough-for-tls");
    let closed = ["--mesh-token-file", &mesh_token, "--tls", "shared"];
    for (text, flags) in [(&config, &[][..]), (&all, &closed)] {
        let path = folder.write("config.toml", text);
        let (done, why) =
            said(bot_command().args(["run", "--config", &path, "--dry-run"]).args(flags));
        assert!(done, "{why}\n{text}");
    }
    assert!(
        all.lines().filter(|line| line.contains(" = ") && !line.starts_with('#')).count() >= 4,
        "{all}"
    );
}

/// Returns the lines that the head comment of the unit recommends for `systemctl edit`.
fn drop_in(unit: &str) -> String {
    let lines = unit.lines().filter_map(|line| line.strip_prefix("#   "));
    lines.flat_map(|line| [line, "\n"]).collect()
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_service_never_starts_without_a_secret_that_its_unit_names() {
    let folder = Directory::new();
    let unit = read("deploy/systemd/canary-bot.service");
    let bot = || bot_command();
    let (made, why) =
        said(bot().args(["tls", "dev", "127.0.0.1", "--directory"]).arg(folder.0.join("made")));
    assert!(made, "{why}");
    let etc = folder.0.join("etc");
    std::fs::create_dir(&etc).unwrap();
    for (from, to) in
        [("ca.pem", "ca.pem"), ("127.0.0.1.pem", "cert.pem"), ("127.0.0.1-key.pem", "key.pem")]
    {
        std::fs::copy(folder.0.join("made").join(from), etc.join(to)).unwrap();
    }
    let config = format!("{ROOT}/deploy/systemd/config.toml");
    let example = drop_in(&unit);
    let (token, certificates) = example.split_at(example.find("LoadCredential=cert").unwrap());
    for (name, added) in [("none", ""), ("token", token), ("certificates", certificates)] {
        // systemd copies each credential to the directory that the variables refer to.
        let credentials = folder.0.join(name);
        std::fs::create_dir(&credentials).unwrap();
        let text = format!("{unit}\n{added}");
        let mut command = bot();
        command.args(["run", "--dry-run", "--listen-address", "127.0.0.1", "--config", &config]);
        let mut loaded = Vec::new();
        for line in text.lines() {
            if let Some((id, source)) =
                line.strip_prefix("LoadCredential=").and_then(|rest| rest.split_once(':'))
            {
                let source = source.strip_prefix("/etc/canary-bot/").unwrap();
                let content = std::fs::read(etc.join(source)).unwrap_or_else(|_| TOKEN.into());
                std::fs::write(credentials.join(id), content).unwrap();
                loaded.push(id);
            }
            for variable in
                line.strip_prefix("Environment=").into_iter().flat_map(str::split_whitespace)
            {
                let (name, value) = variable.split_once('=').unwrap();
                let value = value
                    .replace("/run/credentials/%n", credentials.to_str().unwrap())
                    .replace("/etc/canary-bot", etc.to_str().unwrap());
                // Older versions of systemd drop a variable with an unknown specifier.
                assert!(!value.contains('%'), "{line}");
                command.env(name, value);
            }
        }
        let (works, why) = said(&mut command);
        assert!(works, "{name}: {why}");
        for id in loaded {
            let content = std::fs::read(credentials.join(id)).unwrap();
            std::fs::remove_file(credentials.join(id)).unwrap();
            let (works, why) = said(&mut command);
            assert!(!works && why.contains(id), "{name} without {id}: {why}");
            std::fs::write(credentials.join(id), content).unwrap();
        }
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_static_program_loads_no_module_that_the_host_names_for_look_ups() {
    if kernel::lacks(&[kernel::USER_NAMESPACES]) {
        return;
    }
    let (Some(compiler), Some(unshare)) = (program("cc"), program("unshare")) else { return };
    let apart = ["--map-root-user", "--mount", "--net"];
    let folder = Directory::new();
    let etc = folder.0.join("etc");
    std::fs::create_dir(&etc).unwrap();
    for (name, text) in [
        ("nsswitch.conf", "hosts: files canary dns\n"),
        ("hosts", "192.0.2.7 known.example\n"),
        ("resolv.conf", "nameserver 127.0.0.1\n"),
    ] {
        std::fs::write(etc.join(name), text).unwrap();
    }
    // A program that loads this module exits. The same can happen with a module that was built for
    // another glibc.
    let module = folder.write(
        "module.c",
        "#include <unistd.h>\n__attribute__((constructor)) static void end(void) { _exit(42); }\n",
    );
    let main = folder.write(
        "main.c",
        "#include <netdb.h>\nint main(void) { struct addrinfo *found; getaddrinfo(\"unknown.example\", 0, 0, &found);\n\
         return getaddrinfo(\"known.example\", 0, 0, &found); }\n",
    );
    let compile = |name: &str, arguments: &[&str]| {
        let path = folder.0.join(name);
        let (done, why) =
            said(Command::new(compiler.get_program()).args(arguments).arg("-o").arg(&path));
        if !done {
            skip::missing_tool(&format!(
                "the C compiler cannot link against a static glibc: {why}"
            ));
        }
        done.then_some(path)
    };
    let ours = format!("{ROOT}/deploy/hosts.c");
    let (Some(_), Some(without), Some(with)) = (
        compile("libnss_canary.so.2", &["-shared", "-fPIC", &module]),
        compile("without", &["-static", &main]),
        compile("with", &["-static", &main, &ours]),
    ) else {
        return;
    };
    let ends = |program: &Path| {
        // The program sees these files as `/etc`, and has no network.
        let run = format!("mount --bind {} /etc && exec {}", etc.display(), program.display());
        let mut command = Command::new(unshare.get_program());
        command.args(apart).args(["sh", "-c", &run]);
        command.env("LD_LIBRARY_PATH", &folder.0).status().unwrap().code()
    };
    assert_eq!(ends(&without), Some(42), "nothing loads the module");
    assert_eq!(ends(&with), Some(0));
    let build = read("deploy/build");
    assert!(build.contains("deploy/hosts.c"), "the program that is handed out lacks it");
}

/// A linker whose programs crash if it gets the option in `CRASHES_WITH`. Others are scripts, so
/// that the test needs no static C library.
#[cfg(target_env = "gnu")]
const LINKER: &str = r#"#!/bin/sh
case "$*" in *"$CRASHES_WITH"*) action='kill -KILL $$' ;; *) action='echo runs' ;; esac
while [ "$1" != -o ]; do shift; done
printf '#!/bin/sh\n%s\n' "$action" >"$2" && chmod +x "$2"
"#;

#[cfg(target_env = "gnu")]
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_build_hands_out_only_a_program_that_runs() {
    let _turn = beside_others();
    let folder = Directory::new();
    for name in ["deploy", "src"] {
        std::fs::create_dir(folder.0.join(name)).unwrap();
    }
    for name in ["deploy/build", "deploy/target.sh", "deploy/hosts.c"] {
        std::fs::write(folder.0.join(name), read(name)).unwrap();
    }
    let package = "name = 'canary-bot'\nversion = '0.0.0'";
    let profile = "[profile.dist]\ninherits = 'dev'";
    folder.write("Cargo.toml", &format!("[package]\n{package}\n{profile}\n[workspace]\n"));
    folder.write("Cargo.lock", &format!("version = 4\n[[package]]\n{package}\n"));
    std::fs::write(folder.0.join("src/main.rs"), "fn main() {}").unwrap();
    let linker = folder.write("linker", LINKER);
    std::fs::set_permissions(&linker, std::fs::Permissions::from_mode(0o755)).unwrap();
    let cpu = std::env::consts::ARCH.to_uppercase();

    // The last one affects the real program, and no trial.
    for (option, is_built) in
        [("--pack-dyn-relocs", true), ("-static-pie", true), ("/dist/deps/", false)]
    {
        let target = Directory::new();
        let mut build = Command::new("bash");
        build.arg(folder.0.join("deploy/build")).env("CARGO_TARGET_DIR", &target.0);
        build.env(format!("CARGO_TARGET_{cpu}_UNKNOWN_LINUX_GNU_LINKER"), &linker);
        let output = build.env("CRASHES_WITH", option).output().unwrap();
        let log = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.success(), is_built, "{option}: {log}");
        if is_built {
            let path = String::from_utf8(output.stdout).unwrap();
            assert!(said(&mut Command::new(path.trim())).0, "{option}: {log}");
        } else {
            assert!(log.contains("does not run"), "{log}");
        }
    }
}

#[test]
fn every_alert_fires_when_it_should_and_is_silent_when_it_should_be() {
    let Some(mut promtool) = program("promtool") else { return };
    for (what, file) in [
        (["check", "config", "--syntax-only"], "examples/prometheus.yml"),
        (["check", "config", "--syntax-only"], "deploy/compose/prometheus.yaml"),
        (["check", "rules", "--lint-fatal"], "charts/canary-bot/files/alerts.yaml"),
    ] {
        let (valid, why) =
            said(Command::new(promtool.get_program()).args(what).arg(format!("{ROOT}/{file}")));
        assert!(valid, "{file}: {why}");
    }
    let page = read("docs/guides/prometheus.md");
    let folder = Directory::new();
    let blocks = page.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next());
    // The promtool of Debian does not know Kubernetes.
    let is_checked = |block: &&str| block.contains("job_name") && !block.contains("kubernetes_sd");
    let blocks: Vec<_> = blocks.filter(is_checked).collect();
    assert!(blocks.len() > 1, "{blocks:?}");
    for block in blocks {
        // One block continues the list of another.
        let head = if block.contains("scrape_configs:") { "" } else { "scrape_configs:\n" };
        let file = folder.write("prometheus.yml", &format!("{head}{block}"));
        let check = ["check", "config", "--syntax-only", &file];
        let (valid, why) = said(Command::new(promtool.get_program()).args(check));
        assert!(valid, "{why}\n{block}");
    }
    let tests = format!("{ROOT}/charts/canary-bot/ci/alerts_test.yaml");
    let (done, why) = said(promtool.args(["test", "rules", &tests]));
    assert!(done, "{why}");
    let alerts = read("charts/canary-bot/files/alerts.yaml");
    let tests = read("charts/canary-bot/ci/alerts_test.yaml");
    let runbooks = read("docs/runbooks.md");
    for alert in alerts.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        let firing = tests.split("- eval_time:").any(|test| {
            test.contains(&format!("alertname: {alert}\n")) && test.contains("exp_labels")
        });
        assert!(
            firing && tests.contains(&format!("alertname: {alert}, exp_alerts: []")),
            "{alert} has no test for firing, or none for silence"
        );
        assert!(runbooks.contains(&format!("## {alert}\n")), "{alert} has no runbook");
    }
}

/// Starts a Prometheus that scrapes the bots and, as another job, itself. It uses the alerts with
/// short times.
fn prometheus(
    folder: &Directory,
    bots: &[SocketAddr],
    alertmanager: Option<SocketAddr>,
    native: bool,
) -> (Running, SocketAddr) {
    let targets: Vec<_> = bots.iter().map(|bot| format!("\"{bot}\"")).collect();
    let alerts = read("charts/canary-bot/files/alerts.yaml");
    let rules = folder.write("alerts.yaml", &alerts.replace("for: 30s", "for: 2s"));
    let alerting = alertmanager.map_or_else(String::new, |at| {
        format!(
            "alerting: {{ alertmanagers: [{{ static_configs: [{{ targets: [\"{at}\"] }}] }}] }}\n"
        )
    });
    let listen = free_port_at(LOOPBACK);
    let config = format!(
        "global: {{ scrape_interval: 1s, evaluation_interval: 1s }}\nrule_files: [\"{rules}\"]\n{alerting}scrape_configs:\n  - job_name: canary\n    \
         authorization: {{ credentials: {TOKEN} }}\n    static_configs: [{{ targets: [{}] }}]\n  \
         - job_name: prometheus\n    static_configs: [{{ targets: [\"{listen}\"] }}]\n",
        targets.join(", ")
    );
    let config = folder.write("prometheus.yaml", &config);
    let mut command = program("prometheus").unwrap();
    command.arg(format!("--config.file={config}"));
    command.args([&format!("--web.listen-address={listen}"), "--log.level=warn"]);
    command.arg(format!("--storage.tsdb.path={}", folder.0.join("data").display()));
    if native {
        command.arg("--enable-feature=native-histograms");
    }
    (start(&mut command, &folder.0.join("prometheus.log")), listen)
}

/// Sends a request to the API of Prometheus. `text` is encoded and becomes the last value of the
/// query string. Returns null if the request fails.
fn ask(prometheus: SocketAddr, path: &str, text: &str) -> Value {
    let encoded: String = text.bytes().map(|byte| format!("%{byte:02X}")).collect();
    let answer = get(prometheus, &format!("/api/v1/{path}={encoded}"))
        .ok()
        .and_then(|answer| serde_json::from_str::<Value>(&answer.body).ok());
    let answer = answer.unwrap_or_default();
    assert!(answer["status"] != "error", "{text}: {answer}");
    answer["data"].clone()
}

/// Returns the result of a query, which can be empty.
fn query(prometheus: SocketAddr, expression: &str) -> Vec<Value> {
    ask(prometheus, "query?query", expression)["result"].as_array().cloned().unwrap_or_default()
}

/// Returns the value of "All" for the variable `job` of a dashboard, which is the default in
/// Grafana: its `allValue`, or every value that its query finds.
fn all_jobs(prometheus: SocketAddr, board: &Value) -> String {
    let variables = board["templating"]["list"].as_array().unwrap();
    let job = variables.iter().find(|variable| variable["name"] == "job").unwrap();
    if let Some(all) = job["allValue"].as_str() {
        return all.to_owned();
    }
    let (metric, label) = job["query"]
        .as_str()
        .and_then(|query| query.strip_prefix("label_values(")?.strip_suffix(')')?.split_once(", "))
        .unwrap();
    let values = ask(prometheus, &format!("label/{label}/values?match[]"), metric);
    let values: Vec<_> =
        values.as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    format!("({})", values.join("|"))
}

/// Returns every query of every dashboard with its variables replaced. `jobs` returns the value for
/// the variable `job`, and `mesh` is that for `mesh`.
fn dashboard_queries(jobs: impl Fn(&Value) -> String, mesh: &str) -> Vec<(String, String)> {
    let mut queries = Vec::new();
    for board in ["mesh", "pair", "node", "bots"] {
        let text = read(&format!("charts/canary-bot/files/dashboards/{board}.json"));
        let board: Value = serde_json::from_str(&text).unwrap();
        let jobs = jobs(&board);
        for panel in board["panels"].as_array().unwrap() {
            for target in panel["targets"].as_array().unwrap() {
                let mut expression = target["expr"].as_str().unwrap().to_owned();
                for (variable, value) in [
                    ("$__rate_interval", "10s"),
                    ("[3m]", "[4s]"),
                    ("[5m]", "[10s]"),
                    ("$job", &jobs),
                    ("$mesh", mesh),
                    ("$source", "bot-00"),
                    ("$target", "bot-01"),
                    ("$node", "bot-01"),
                ] {
                    expression = expression.replace(variable, value);
                }
                assert!(!expression.contains('$'), "{expression}");
                let [board, panel] = [&board, panel].map(|of| of["title"].as_str().unwrap());
                queries.push((format!("{board}: {panel}"), expression));
            }
        }
    }
    queries
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn panels_have_data_at_one_scrape_a_minute_and_none_when_the_scrapes_stop() {
    for board in ["mesh", "pair", "node", "bots"] {
        let text = read(&format!("charts/canary-bot/files/dashboards/{board}.json"));
        let board: Value = serde_json::from_str(&text).unwrap();
        for panel in board["panels"].as_array().unwrap() {
            for target in panel["targets"].as_array().unwrap() {
                let (title, expression) = (&panel["title"], target["expr"].as_str().unwrap());
                // Grafana makes this range four times as long as the smallest step.
                let has_rate = expression.contains("$__rate_interval");
                assert!(!has_rate || target["interval"] == "1m", "{title}");
                assert!(!expression.contains("[1m]") && !expression.contains("[2m]"), "{title}");
                // A range would show its last value, however old that is.
                assert!(panel["type"] == "timeseries" || target["instant"] == true, "{title}");
            }
        }
    }
}

/// Returns the queries of the manual without their comparisons, so that they return data although
/// nothing is wrong.
fn queries_of_the_manual() -> Vec<String> {
    let page = read("docs/guides/prometheus.md");
    let (_, section) = page.split_once("\n## Queries\n").unwrap();
    let rows = section.split("\n## ").next().unwrap().lines();
    let queries = rows.filter_map(|row| row.split(" | `").nth(1)?.split('`').next());
    // These bots have no certificates, and no link that loses large packets.
    let queries =
        queries.filter(|query| !query.contains("certificate") && !query.contains("large"));
    let of_any = |query: &str| {
        let compared = [" == ", " > ", " < "].iter().filter_map(|sign| query.rfind(sign)).min();
        let query = query[..compared.unwrap_or(query.len())].replace("[5m]", "[10s]");
        query.replace("\"owl\"", "\"bot-00\"").replace("\"goose\"", "\"bot-01\"")
    };
    queries.map(of_any).collect()
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn every_query_of_every_dashboard_returns_data_of_bots_alone_with_classic_and_with_native_histograms()
 {
    let _turn = beside_others();
    if program("prometheus").is_none() {
        return;
    }
    let service = std::net::TcpListener::bind((LOOPBACK, 0)).unwrap();
    let check = format!("--check=tcp:{}", service.local_addr().unwrap());
    let mut bots = mesh_of(&plans_with(4, &["--reach=*<->*", &check]));
    let addresses: Vec<_> = bots.iter().map(Bot::api).collect();
    let folders = [Directory::new(), Directory::new()];
    let running = [(0, false), (1, true)]
        .map(|(index, native)| prometheus(&folders[index], &addresses, None, native));
    // A real fault, so that there is also data for failures and incidents.
    let mut victim = bots.pop().unwrap();
    victim.kill();
    for (index, (_, address)) in running.iter().enumerate() {
        let are_scraped = || {
            ["canary_build_info", "up{job=\"prometheus\"} == 1"]
                .iter()
                .all(|expression| !query(*address, expression).is_empty())
        };
        eventually!(secs(30), are_scraped);
        let all = dashboard_queries(|board| all_jobs(*address, board), ".*");
        let mut empty = all.clone();
        assert!(empty.len() > 30, "{}", empty.len());
        let took = wait_patiently(secs(60), || {
            empty.retain(|(_, expression)| query(*address, expression).is_empty());
            empty.is_empty()
        });
        eprintln!(
            "{}: all queries have data after {took:.1?}",
            if index == 0 { "classic" } else { "native" }
        );
        assert!(took.is_some(), "no data: {empty:#?}");
        // The panels must not include data of other jobs. The queries use a fixed time in the past,
        // so that later scrapes do not change the result.
        let time =
            query(*address, "vector(time() - 3)")[0]["value"][1].as_str().unwrap().to_owned();
        for ((panel, expression), (_, of_bots)) in
            all.iter().zip(dashboard_queries(|_| "canary".to_owned(), ".*"))
        {
            let [shown, wanted] = [expression, &of_bots].map(|expression| {
                let found = ask(*address, &format!("query?time={time}&query"), expression);
                let series = found["result"].as_array().unwrap();
                series.iter().map(Value::to_string).collect::<BTreeSet<_>>()
            });
            assert_eq!(shown, wanted, "{panel}: {expression}");
        }
        // These bots have no label `mesh`.
        for (panel, expression) in dashboard_queries(|_| "canary".to_owned(), "birds") {
            let found = query(*address, &expression);
            assert!(found.is_empty(), "{panel} shows another mesh: {expression}: {found:?}");
        }
    }
    let queries = queries_of_the_manual();
    assert!(queries.len() > 10, "{queries:?}");
    for expression in queries {
        // On loopback, no packet is lost.
        let may_be_empty = expression.contains("canary_probe_lost_packets_total");
        let has_data = || {
            running.iter().any(|(_, address)| !query(*address, &expression).is_empty())
                || may_be_empty
        };
        eventually!(secs(20), has_data, "no data: {expression}");
    }
    let native = query(running[1].1, "count(canary_probe_duration_seconds)");
    let classic = query(running[1].1, "count(canary_probe_duration_seconds_bucket)");
    assert!(!native.is_empty() && classic.is_empty(), "this Prometheus takes no native histograms");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_killed_bot_makes_exactly_one_page() {
    let _turn = beside_others();
    if program("prometheus").is_none() || program("prometheus-alertmanager").is_none() {
        return;
    }
    let folder = Directory::new();
    let config = folder.write(
        "alertmanager.yaml",
        "route: { receiver: nobody, group_by: [alertname, job, culprit], group_wait: 1s }\nreceivers: [{ name: nobody }]\n",
    );
    let listen = free_port_at(LOOPBACK);
    let mut command = program("prometheus-alertmanager").unwrap();
    command.arg(format!("--config.file={config}"));
    command.args([&format!("--web.listen-address={listen}"), "--cluster.listen-address="]);
    command.arg(format!("--storage.path={}", folder.0.join("alerts").display()));
    let _alertmanager = start(&mut command, &folder.0.join("alertmanager.log"));
    let mut bots = mesh(4);
    let addresses: Vec<_> = bots.iter().map(Bot::api).collect();
    let (_prometheus, address) = prometheus(&folder, &addresses, Some(listen), false);
    let up = || query(address, "sum(up{job=\"canary\"})");
    eventually!(secs(30), || up().first().is_some_and(|sum| sum["value"][1] == "4"));
    let pages = || -> Vec<(String, String)> {
        let answer = get(listen, "/api/v2/alerts")
            .ok()
            .and_then(|answer| serde_json::from_str::<Vec<Value>>(&answer.body).ok());
        let word =
            |alert: &Value, key: &str| alert["labels"][key].as_str().unwrap_or_default().to_owned();
        let critical = |alert: &Value| {
            (alert["labels"]["severity"] == "critical")
                .then(|| (word(alert, "alertname"), word(alert, "culprit")))
        };
        answer.unwrap_or_default().iter().filter_map(critical).collect()
    };
    assert!(pages().is_empty(), "{:?}", pages());
    bots.pop().unwrap().kill();
    let paged = wait_patiently(secs(60), || !pages().is_empty());
    eprintln!("the page comes after {paged:.1?}");
    // Further pages would arrive when the other bots detect the fault.
    let more = wait(secs(20), || pages().len() > 1);
    assert!(paged.is_some() && more.is_none(), "{:?}", pages());
    assert_eq!(pages(), [("CanaryNodeUnreachable".to_owned(), "bot-03".to_owned())]);
}
