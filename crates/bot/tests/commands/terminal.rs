//! Tests the output of commands on a terminal: lists, and the live matrix in a real terminal.

use std::io::{Read as _, Write as _};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use crate::support::pki::Directory;
use crate::support::tools::{program, said};
use crate::support::{
    Bot, Plan, TOKEN, assert_contains, base64, beside_others, bot_command, eventually, free_ports,
    mesh, mesh_of, own_address, patience, plans, plans_at, plans_with, secs, stderr, stdout,
    wait_patiently,
};

fn ask(bot: &Bot, token: &str, arguments: &[&str]) -> (Option<i32>, String) {
    let server = format!("http://{}", bot.api());
    let Output { status, stdout, stderr } = bot_command()
        .args(arguments)
        .env("CANARY_SERVER", server)
        .env("CANARY_TOKEN_FILE", token)
        .output()
        .unwrap();
    (status.code(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

/// Runs `canary-bot doctor` with the name and the addresses of a bot, and these flags. Returns its
/// exit code and its output.
fn doctor(plan: &Plan, flags: &[&str]) -> (Option<i32>, String) {
    let directory = Directory::new();
    let mut command = bot_command();
    command.args(["doctor", "--token-file", &directory.write("token", TOKEN)]);
    let plan = Plan { seeds: plan.seeds[..1].to_vec(), ..plan.clone() };
    let output = command.args(plan.flags()).args(flags).output().unwrap();
    (output.status.code(), stdout(&output) + &stderr(&output))
}

/// The program with only these settings.
fn with_settings(settings: &[(String, String)]) -> Command {
    let mut command = bot_command();
    command.envs(settings.iter().map(|(name, value)| (name, value)));
    command
}

/// A command runs with the settings of the bot, as in its container, and without flags. It must
/// find the bot, independent of how the bot's address is configured and of the host names in its
/// certificate.
#[test]
fn a_command_finds_the_bot_of_its_host_by_the_settings_of_the_bot() {
    let _turn = beside_others();
    let directory = Directory::new();
    let token = directory.write("token", TOKEN);
    let path = |name: &str| directory.path(name);
    let certificate = ["tls", "dev", "owl.example.test", "--directory", &path("tls")];
    assert!(said(with_settings(&[]).args(certificate)).0);
    let host = own_address().to_string();
    let certified = [
        ("LISTEN_ADDRESS", host.clone()),
        ("JOIN_ADDRESS", "owl.example.test".to_owned()),
        ("CA_CERT_PATH", path("tls/ca.pem")),
        ("SERVER_CERT_PATH", path("tls/owl.example.test.pem")),
        ("SERVER_KEY_PATH", path("tls/owl.example.test-key.pem")),
    ];
    let anywhere = IpAddr::from([0, 0, 0, 0]);
    for (number, given) in [
        // Without an address, the bot uses the one of its route to other networks, if there is one.
        &[][..],
        &[("LISTEN_ADDRESS", host)],
        &[("LISTEN_ADDRESS", "::".to_owned())],
        &certified,
    ]
    .into_iter()
    .enumerate()
    {
        let ports = free_ports(anywhere, 2);
        let mut settings: Vec<_> = given
            .iter()
            .map(|(name, value)| (format!("MESH_{name}"), value.clone()))
            .chain([
                ("MESH_NAME".to_owned(), "owl".to_owned()),
                ("MESH_LISTEN_PORT".to_owned(), ports[0].to_string()),
                ("MESH_API_PORT".to_owned(), ports[1].to_string()),
                ("MESH_TOKEN_FILE".to_owned(), token.clone()),
            ])
            .collect();
        // Every second test case has its settings in a file.
        if number % 2 == 1 {
            let key =
                |name: &str| name.trim_start_matches("MESH_").to_lowercase().replace('_', "-");
            let lines =
                settings.iter().map(|(name, value)| format!("{} = \"{value}\"\n", key(name)));
            directory.write("config.toml", &lines.collect::<String>());
            settings = vec![("MESH_CONFIG".to_owned(), path("config.toml"))];
        }
        let plan = Plan { mesh_port: ports[0], api_port: ports[1], ..Plan::at("owl", anywhere) };
        let mut command = with_settings(&settings);
        command.stderr(Stdio::piped());
        let mut bot = plan.start_bare(command);
        let ask = |what: &str| said(with_settings(&settings).arg(what));
        eventually!(secs(10), || ask("check").0, "{given:?}: {}", ask("check").1);
        let (_, text) = ask("status");
        assert!(text.contains("1 known, 1 visible from owl"), "{given:?}: {text}");
        if let Some((_, host)) = given.first().filter(|_| number == 1) {
            let named = format!("--server={host}:{}", ports[1]);
            let (done, text) = said(with_settings(&settings).args(["status", &named]));
            assert!(done, "the same bot, named by its address: {text}");
        }
        bot.kill();
        let (done, text) = ask("nodes");
        let expected = ["no bot is responding on this host", "--server", "127.0.0.1"];
        assert!(!done && expected.iter().all(|part| text.contains(part)), "{given:?}: {text}");
    }
}

/// A command finds a bot that was started manually on loopback, if the user names a token. It must
/// not send any other token there.
#[test]
fn a_bot_on_loopback_is_found_and_gets_no_token_that_is_not_its_own() {
    let _turn = beside_others();
    let directory = Directory::new();
    let token = directory.write("token", TOKEN);
    let address = IpAddr::from([127, 0, 0, 1]);
    let plan = &plans_at(address, 1)[0];
    let mut bot = plan.start();
    let settings = [("MESH_API_PORT".to_owned(), plan.api_port.to_string())];
    let ask = |more: &[&str]| said(with_settings(&settings).arg("status").args(more));
    let given = ["--token-file", &token];
    eventually!(secs(10), || ask(&given).0, "{}", bot.log());
    let own = ("MESH_TOKEN_FILE".to_owned(), token.clone());
    let elsewhere = ("MESH_API_ADDRESS".to_owned(), own_address().to_string());
    let settings = [&settings[..], &[own, elsewhere]].concat();
    let (done, text) = said(with_settings(&settings).arg("status"));
    assert!(!done && text.contains("requires a token; pass one with --token-file"), "{text}");
}

/// Runs the commands from the manual with free ports, and compares their output with the manual.
#[test]
fn the_first_look_of_the_manual_runs() {
    let _turn = beside_others();
    let page = include_str!("../../../../docs/guides/install-other.md");
    let (_, page) = page.split_once("## Two bots on one host").unwrap();
    let block = |begin: &str| {
        let (_, rest) = page.split_once(begin).unwrap();
        rest.split_once("```").unwrap().0.to_owned()
    };
    let address = own_address();
    let ports = free_ports(address, 4);
    let mut script = block("```sh\n").replace("canary-bot ", "\"$BOT\" ");
    for index in 0..4 {
        script = script.replace(&format!("808{index}"), &format!("<port {index}>"));
    }
    for (index, port) in ports.iter().enumerate() {
        script = script.replace(&format!("<port {index}>"), &port.to_string());
    }
    let rest = patience(secs(4)).as_secs_f64();
    let script = script
        .replace("127.0.0.1", &address.to_string())
        .replace("sleep 4", &format!("sleep {rest}"));
    let script = format!("set -m; {script}");
    let directory = Directory::new();
    let mut command = Command::new("bash");
    command.args(["-c", &script]).current_dir(&directory.0);
    command.env("BOT", env!("CARGO_BIN_EXE_canary-bot")).env("XDG_STATE_HOME", &directory.0);
    let output = command.output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    let log = String::from_utf8_lossy(&output.stderr);
    assert_eq!(printed, block("it prints:\n\n```text\n"), "{script}\n{log}");
}

#[test]
fn every_command_shows_the_mesh() {
    let _turn = beside_others();
    let directory = Directory::new();
    let token = directory.write("token", TOKEN);
    let mut bots = mesh(3);
    let lines = |arguments: &[&str]| {
        let (code, text) = ask(&bots[0], &token, arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {text}");
        assert!(!text.contains('\x1b'), "no colour without a terminal: {text:?}");
        text.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    let nodes = lines(&["nodes"]);
    assert!(nodes[0].starts_with("NAME    STATE  ADDRESS") && nodes.len() == 4, "{nodes:?}");
    assert!(nodes[1].starts_with("bot-00  alive") && nodes[1].contains("this bot"), "{nodes:?}");
    let pairs = lines(&["pairs", "--source", "bot-01", "--plain"]);
    assert!(
        pairs.len() == 2
            && pairs[0].starts_with("bot-01\tbot-00\tok\t")
            && pairs[0].split('\t').count() == 8,
        "{pairs:?}"
    );
    assert_eq!(lines(&["pairs", "--state", "failed", "--json"]), ["[]"]);
    let matrix = lines(&["matrix", "--metric", "loss"]);
    assert!(
        matrix.len() == 5 && matrix[2].ends_with("0.0%") && matrix[4].starts_with("Failed probes"),
        "{matrix:?}"
    );
    let verdict = || lines(&["top", "--once"])[0].clone();
    eventually!(secs(10), || verdict() == "All 3 nodes can reach each other.", "{}", verdict());
    // The API reads the events of the mesh once a second.
    let events = || lines(&["events", "--plain"]);
    let has_joined = || events().iter().any(|line| line.ends_with("node_joined\tbot-02"));
    eventually!(secs(3), has_joined, "{:?}", events());
    assert_eq!(lines(&["check"]), ["ok"]);
    bots[0].kill();
    let (code, text) = ask(&bots[0], &token, &["check"]);
    assert!(code == Some(3) && text.contains("cannot connect"), "{text}");
    let (code, text) = ask(&bots[0], &token, &["nodes"]);
    assert!(code == Some(1) && text.contains("check that a bot is running there"), "{text}");
}

#[test]
fn the_doctor_asks_a_running_bot_and_joins_where_none_runs() {
    let _turn = beside_others();
    let bots = mesh(2);
    let plan = &bots[1].plan;
    let (code, text) = doctor(plan, &[]);
    assert_eq!(code, Some(0), "{text}");
    let expected = [
        ": bot-01 is already running here",
        "responded as bot-00 in ",
        "outbound paths 1 of 1 working",
        "inbound paths  1 of 1 working",
        "0 problems",
    ];
    assert_contains(&text, &expected);
    let newcomer = Plan { name: "newcomer".to_owned(), ..plan.on_free_ports() };
    let (code, text) = doctor(&newcomer, &[]);
    assert!(code == Some(0) && text.contains("inbound paths  1 of 1 working"), "{text}");
    let (code, text) = doctor(&Plan { mesh_port: plan.mesh_port, ..newcomer }, &[]);
    assert!(code == Some(3) && text.contains("is in use by a different bot, bot-01"), "{text}");
    let (code, text) = doctor(&plan.on_free_ports(), &[]);
    let taken = format!(
        "problem  name           the name bot-01 is taken by a running node at {}",
        plan.target()
    );
    assert!(code == Some(3) && text.contains(&taken), "{text}");
}

#[test]
fn the_doctor_reports_a_bot_that_is_not_admitted() {
    let _turn = beside_others();
    let mut plans = plans(2);
    for (plan, mesh) in plans.iter_mut().zip(["one", "other"]) {
        plan.add(&["--mesh-name", mesh]);
        plan.seeds.truncate(1);
    }
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    eventually!(secs(10), || bots.iter().all(|bot| bot.nodes().is_some()));
    let (code, text) = doctor(&plans[1], &["--mesh-name", "other"]);
    assert_ne!(code, Some(0), "{text}");
    assert_contains(
        &text,
        &["problem  join           the local bot has join targets, but hasn't joined"],
    );
}

/// The user of `doctor` may not have the mesh token of the service. `doctor` must still recognize
/// the running bot.
#[test]
fn the_doctor_knows_a_running_bot_whose_mesh_token_it_was_not_given() {
    let _turn = beside_others();
    let bots = mesh_of(&plans_with(2, &["--mesh-token", "a-mesh-token"]));
    let (_, text) = doctor(&bots[1].plan, &[]);
    assert_contains(&text, &["bot-01 is already running here, but with a different mesh token"]);
    assert_contains(&text, &["inbound paths  1 of 1 working"]);
    assert!(!text.contains("another process is using"), "{text}");
}

#[test]
fn the_doctor_knows_the_bot_of_this_host_also_while_it_hangs() {
    let _turn = beside_others();
    let bots = mesh(2);
    bots[1].signal("STOP");
    let (code, text) = doctor(&bots[1].plan, &[]);
    bots[1].signal("CONT");
    assert_ne!(code, Some(0), "{text}");
    assert_contains(&text, &["accepts connections but doesn't respond; it is hung"]);
    assert!(!text.contains("another process"), "{text}");
}

#[test]
fn a_mesh_port_is_not_taken_for_the_api() {
    let _turn = beside_others();
    let directory = Directory::new();
    let token = directory.write("token", TOKEN);
    let mut plans = plans(2);
    plans[1].more = vec!["--mesh-token".to_owned(), "a-mesh-token".to_owned()];
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    eventually!(secs(10), || bots.iter().all(|bot| bot.nodes().is_some()));
    for (plan, command) in plans.iter().flat_map(|plan| [(plan, "check"), (plan, "status")]) {
        let asked = [command, "--server", &plan.target(), "--token-file", &token];
        let (is_well, text) = said(bot_command().args(asked));
        let expected = "is a bot's mesh port; use its API port, which is usually 8080";
        assert!(!is_well && text.contains(expected), "{command}: {text}");
    }
}

/// The proxy uses the header that usually has the token of the bot.
#[test]
fn commands_reach_a_bot_behind_a_proxy_with_a_password() {
    let _turn = beside_others();
    let directory = Directory::new();
    let token = directory.write("token", TOKEN);
    let bots = mesh(1);
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let place = proxy.local_addr().unwrap();
    let api = bots[0].api();
    std::thread::spawn(move || {
        for client in proxy.incoming() {
            let mut client = client.unwrap();
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                let mut byte = [0];
                client.read_exact(&mut byte).unwrap();
                head.extend(byte);
            }
            let head = String::from_utf8(head).unwrap();
            let login = format!("authorization: Basic {}\r\n", base64("me:a@b"));
            if !head.contains(&login) {
                let refusal = "HTTP/1.1 401 Unauthorized\r\nwww-authenticate: Basic realm=\"ours\"\r\ncontent-length: 0\r\n\r\n";
                client.write_all(refusal.as_bytes()).unwrap();
                continue;
            }
            let mut bot = TcpStream::connect(api).unwrap();
            let head = head.replace("\r\n\r\n", "\r\nconnection: close\r\n\r\n");
            bot.write_all(head.as_bytes()).unwrap();
            // The command may close the connection early.
            let _ = std::io::copy(&mut bot, &mut client);
        }
    });
    for (login, expected) in [
        ("", "rejected the request: it requires a username and password"),
        ("me:wrong@", "it does not accept the username and password"),
        ("me:a%40b@", "visible from bot-00"),
    ] {
        let mut command = bot_command();
        command.args(["status", "--token-file", &token]);
        let (_, text) = said(command.env("CANARY_SERVER", format!("http://{login}{place}")));
        assert!(text.contains(expected) && !text.contains("wrong"), "{login}: {text}");
    }
}

#[test]
fn a_probe_shows_phases_and_how_it_fails() {
    let _turn = beside_others();
    let directory = Directory::new();
    let token = directory.write("token", TOKEN);
    let mut bots = mesh(2);
    let target = bots[1].plan.target();
    let (code, text) = ask(&bots[0], &token, &["probe", &target, "-c", "2", "-i", "50ms"]);
    let lines: Vec<_> = text.lines().collect();
    assert!(code == Some(0) && lines.len() == 3, "{text}");
    assert!(
        lines[0].starts_with(&format!("bot-01 at {target}: seq=1 total="))
            && lines[0].contains("(connect "),
        "{text}"
    );
    assert!(
        lines[2].starts_with(&format!("{target}: 2 attempts, 0 failed (0%); total min ")),
        "{text}"
    );
    bots[1].kill();
    let (code, text) = ask(&bots[0], &token, &["probe", &target, "-c", "1", "--json"]);
    let said: serde_json::Value = serde_json::from_str(&text).unwrap();
    assert!(
        code == Some(1) && said["failure"] == "refused" && said["rtt_seconds"].is_null(),
        "{text}"
    );
}

/// A terminal with 80 columns and 24 lines, which ends with the test.
struct Terminal(String);

impl Terminal {
    fn start(command: &str) -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let socket = format!("canary-{}-{number}", std::process::id());
        let (done, text) =
            Self::tmux(&socket, &["new-session", "-d", "-x", "80", "-y", "24", command]);
        assert!(done, "{text}");
        Self(socket)
    }

    fn tmux(socket: &str, arguments: &[&str]) -> (bool, String) {
        said(Command::new("tmux").args(["-L", socket, "-f", "/dev/null"]).args(arguments))
    }

    fn press(&self, keys: &[&str]) {
        let (done, text) = Self::tmux(&self.0, &[&["send-keys"], keys].concat());
        assert!(done, "{text}");
    }

    fn screen(&self) -> String {
        Self::tmux(&self.0, &["capture-pane", "-p"]).1
    }

    fn shows(&self, words: &str) {
        eventually!(
            secs(30),
            || self.screen().contains(words),
            "no {words:?} in\n{}",
            self.screen()
        );
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = Self::tmux(&self.0, &["kill-server"]);
    }
}

/// Tests the completion scripts in their real shells, with the Tab key.
#[test]
fn shells_complete_commands_flags_values_files_and_nodes() {
    let _turn = beside_others();
    let directory = Directory::new();
    let token = directory.write("token", TOKEN);
    let bots = mesh(2);
    let binary = std::path::Path::new(env!("CARGO_BIN_EXE_canary-bot"));
    directory.write("secret-file", "");
    for (shell, start, source) in [
        ("bash", "bash --norc --noprofile", "source <(canary-bot completion bash)"),
        (
            "zsh",
            "zsh -f",
            "autoload -U compinit; compinit -u -D; source <(canary-bot completion zsh)",
        ),
        ("fish", "fish --no-config", "canary-bot completion fish | source"),
    ] {
        if [shell, "tmux"].iter().any(|needed| program(needed).is_none()) {
            continue;
        }
        let environment = format!(
            "cd {} && PATH={}:$PATH CANARY_SERVER=http://{} CANARY_TOKEN_FILE={} exec {start}",
            directory.0.display(),
            binary.parent().unwrap().display(),
            bots[0].api(),
            token
        );
        let terminal = Terminal::start(&environment);
        terminal.press(&[source, "Enter"]);
        terminal.press(&["clear; echo is ready", "Enter"]);
        let is_ready = || terminal.screen().starts_with("is ready");
        eventually!(secs(30), is_ready, "{}", terminal.screen());
        for (typed, completed) in [
            ("canary-bot stat", "canary-bot status"),
            ("canary-bot --targ", "canary-bot --target"),
            ("canary-bot status --js", "canary-bot status --json"),
            ("canary-bot --tls mut", "canary-bot --tls mutual"),
            ("canary-bot top --metric req", "canary-bot top --metric request"),
            ("canary-bot status --token-file sec", "canary-bot status --token-file secret-file"),
            ("canary-bot pairs --source bot-01", "canary-bot pairs --source bot-01"),
            ("canary-bot forget bot-01", "canary-bot forget bot-01"),
            ("canary-bot tls de", "canary-bot tls dev"),
            ("canary-bot completion fi", "canary-bot completion fish"),
        ] {
            // A completed word ends with a space, or with the character that separates a value.
            terminal.press(&[typed, "Tab", "X"]);
            let found = wait_patiently(secs(10), || {
                let screen = terminal.screen();
                [" X", "=X"].iter().any(|end| screen.contains(&format!("{completed}{end}")))
            });
            assert!(found.is_some(), "{shell}: {typed}\n{}", terminal.screen());
            terminal.press(&["C-u", "C-k"]);
        }
    }
}

#[test]
fn top_is_live_and_follows_its_keys() {
    let _turn = beside_others();
    if program("tmux").is_none() {
        return;
    }
    let directory = Directory::new();
    let token = directory.write("token", TOKEN);
    let mut bots = mesh(3);
    let binary = env!("CARGO_BIN_EXE_canary-bot");
    // The output of the next command shows that `top` has restored the terminal.
    let command = format!(
        "{binary} top --server http://{} --token-file {}; echo it has ended; cat",
        bots[0].api(),
        token
    );
    let terminal = Terminal::start(&command);
    terminal.shows("All 3 nodes can reach each other.");
    terminal.press(&["Right", "Right", "Down"]);
    terminal.shows("bot-01 -> bot-01: itself");
    terminal.press(&["Up"]);
    terminal.shows("bot-00 -> bot-01: ");
    terminal.press(&["m", "m", "m"]);
    terminal.shows("bot-01: 0.0%;");
    terminal.press(&["m", "m"]);
    bots[1].kill();
    terminal.shows(&format!("bot-01 ({}) has been unreachable", bots[1].plan.address));
    terminal.shows("bot-00 -> bot-01: failed (refused)");
    terminal.press(&["f", "s"]);
    terminal.shows("worst first, failing only");
    bots[0].kill();
    terminal.shows("DISCONNECTED, showing data from");
    terminal.press(&["q"]);
    terminal.shows("it has ended");
}
