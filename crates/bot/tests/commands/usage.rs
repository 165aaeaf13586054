//! Tests the command line: output, errors, and the priority of settings.

use std::collections::BTreeMap;
use std::process::{Command, Output, Stdio};

use crate::support::pki::Directory;
use crate::support::{assert_contains, assert_exit, assert_golden, bot_command, stderr, stdout};

fn canary_bot(arguments: &[&str], environment: &[(&str, &str)]) -> Output {
    command(arguments, environment).output().unwrap()
}

fn command(arguments: &[&str], environment: &[(&str, &str)]) -> Command {
    let mut command = bot_command();
    command.args(arguments).envs(environment.iter().copied());
    command
}

/// Runs the program with arguments that are separated by spaces.
fn run_line(line: &str) -> Output {
    bot_command().args(line.split(' ')).output().unwrap()
}

#[test]
fn every_mistake_is_reported_at_once_with_its_origin_and_exit_code_two() {
    let directory = Directory::new();
    let text = "probe-timeout = \"never\"\nprobe-interval = \"5s\"\nprobe_interval = 1\n";
    let path = directory.write("bot.toml", text);
    let line = "--target no-port,unix:/x --listen-port 70000 --name a\u{7f}b --label zone --config";
    let arguments: Vec<_> = line.split(' ').chain([&*path]).collect();
    let output = canary_bot(&arguments, &[("MESH_API_PORT", "http"), ("MESH_GOSSIP_FANOUT", "99")]);
    let expected = [
        "--target: \"no-port\"",
        "--target: \"unix:/x\"",
        "--listen-port",
        "--name",
        "MESH_API_PORT",
        "probe-timeout in",
        "unknown key probe_interval",
        "MESH_GOSSIP_FANOUT: 99 is out of range; use a value from 1 to 16",
        "--label: \"zone\"",
    ];
    assert_exit(&output, 2, &expected);
}

#[test]
fn tls_settings_stop_the_start_and_nothing_falls_back_to_plaintext() {
    // In old (Go) bots, every mistake in the TLS settings failed open.
    for setting in [
        "--ca-cert-path=/ca",
        "--ca-cert=QQ==",
        "--server-cert-path=/c",
        "--server-key-path=/k",
        "--server-cert=QQ==",
        "--server-key=QQ==",
        "--tls=mutual",
        "--tls=yes",
    ] {
        let output = canary_bot(&["--name", "owl", setting], &[]);
        assert_eq!(output.status.code(), Some(2), "{setting}: {}", stderr(&output));
    }
    let output = canary_bot(&["--name", "owl", "--tls", "none", "--dry-run"], &[]);
    assert_exit(&output, 0, &[]);
}

#[test]
fn a_flag_overrides_the_environment_which_overrides_the_file() {
    let directory = Directory::new();
    let file =
        directory.write("bot.toml", "name = \"\"\nlisten-port = \"file\"\napi-port = \"file\"\n");
    // The error message shows which value is used.
    let output = canary_bot(
        &["--name", "owl", "--config", &file],
        &[("MESH_LISTEN_PORT", "environment"), ("MESH_NAME", "a\u{7f}")],
    );
    let errors = stderr(&output);
    assert!(
        errors.contains("MESH_LISTEN_PORT: \"environment\"") && errors.contains("api-port in"),
        "{errors}"
    );
    assert!(!errors.contains("name"), "{errors}");
}

#[test]
fn an_unknown_key_of_the_file_is_named() {
    let directory = Directory::new();
    let file = directory.write("bot.toml", "nmae = \"owl\"\n");
    let output = canary_bot(&["--config", &file], &[]);
    assert_exit(&output, 2, &["unknown key nmae"]);
}

#[test]
fn the_environment_of_old_bots_and_of_kubernetes_starts_the_bot() {
    let environment = [
        ("MESH_NAME", "owl"),
        ("MESH_TARGET", "duck:8081, goose:8081"),
        ("MESH_JOIN_ADDRESS", "owl.example"),
        ("MESH_DEBUG-GRPC", "false"),
        ("MESH_DEBUG", "f"),
        ("MESH_CLEANUP_NODES", "TRUE"),
        ("MESH_CA_CERT_PATH", ""),
        ("MESH_TOKEN", ""),
        ("MESH_PORT", "tcp://10.0.0.1:8081"),
        ("MESH_API_PORT", "tcp://10.0.0.1:8080"),
        ("MESH_SERVICE_HOST", "10.0.0.1"),
    ];
    let output = canary_bot(&["--dry-run"], &environment);
    assert_exit(&output, 0, &[]);
}

#[test]
fn bare_flags_and_the_run_command_take_the_same_settings_with_the_short_forms_of_old_bots() {
    let settings = "-n owl -t duck:8081 -t [::1]:8081 -p 0 --cleanup-nodes --debug=1 --dry-run";
    assert_exit(&run_line(settings), 0, &[]);
    assert_exit(&run_line(&format!("run {settings}")), 0, &[]);
}

#[test]
fn settings_that_contradict_each_other_are_a_mistake() {
    for arguments in [
        &["--listen-address", "127.0.0.1", "--listen-port", "22222", "--api-port", "22222"][..],
        &["--join-address", "0.0.0.0"],
        &["--join-address", "[::]:8081"],
        &["--token", ""],
        &["--mesh-protocol", "v1", "--mesh-token", "of-the-mesh"],
        &["--mesh-protocol", "v3"],
    ] {
        let output = canary_bot(&[&["--name", "owl", "--dry-run"], arguments].concat(), &[]);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {}", stderr(&output));
    }
}

#[test]
fn a_bot_does_not_start_if_its_generated_token_cannot_be_read() {
    let mut command = bot_command();
    command.args(["--name", "owl", "--listen-address", "127.0.0.1", "--listen-port", "0"]);
    let output = command.stdout(Stdio::null()).stderr(Stdio::piped()).output().unwrap();
    assert_exit(&output, 1, &["pass a token with --token-file"]);
}

#[test]
fn every_value_that_is_completed_is_taken_and_another_is_refused_with_those() {
    let script = String::from_utf8(canary_bot(&["completion", "bash"], &[]).stdout).unwrap();
    let lines: Vec<_> = script.lines().map(str::trim).collect();
    let completed: BTreeMap<_, _> = lines
        .windows(2)
        .filter_map(|pair| {
            let flag = pair[0].strip_suffix(')').filter(|flag| flag.starts_with("--"))?;
            let values = pair[1].split_once("compgen -W \"")?.1.split('"').next()?;
            Some((flag, values.split(' ').collect::<Vec<_>>()))
        })
        .collect();
    assert!(completed.contains_key("--tls") && completed.len() >= 8, "{completed:?}");
    // These flags belong to other commands.
    let foreign = ["--fault", "--metric", "--state"];
    for (flag, values) in completed.iter().filter(|(flag, _)| !foreign.contains(flag)) {
        let tried = |value: &str| stderr(&canary_bot(&["run", "--dry-run", flag, value], &[]));
        for value in values {
            assert!(!tried(value).contains("is invalid"), "{flag} {value}: {}", tried(value));
        }
        let (last, others) = values.split_last().unwrap();
        let choose = format!("choose {} or {last}", others.join(", "));
        assert!(tried("neither").contains(&choose), "{flag}: {}", tried("neither"));
    }
}

#[test]
fn a_token_is_not_repeated_when_it_is_wrong() {
    let output = canary_bot(&["--name", "owl", "--token", "se cret"], &[]);
    assert_eq!(output.status.code(), Some(2));
    assert!(!stderr(&output).contains("cret"), "{}", stderr(&output));
}

#[test]
fn help_reads_as_it_was_reviewed() {
    let commands = "run,demo,tls,token,token add,completion,man,tls dev,status,history,report,export,route,mark,nodes,pairs,matrix,\
        incidents,events,top,check,probe,doctor,alert,assets,config,init,join,silence,pulse,reach,reach suggest";
    let help = |command: &str| {
        (format!("help-{}", command.replace(' ', "-")), format!("{command} --help"))
    };
    let others = [
        ("help", "--help"),
        ("config-init", "config init"),
        ("config-show", "config show --name owl --target duck:8081,goose:8081 --token secret"),
    ];
    let others = others.map(|(name, line)| (name.to_owned(), line.to_owned()));
    for (name, line) in commands.split(',').map(help).chain(others) {
        let output = run_line(&line);
        assert_exit(&output, 0, &[]);
        assert_golden(&format!("{name}.txt"), &stdout(&output));
    }
}

#[test]
fn a_configuration_is_checked_and_shown_with_the_source_of_each_value() {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    let example = format!("{root}/examples/canary-bot.toml");
    let checked = canary_bot(&["config", "check", "--config", &example], &[]);
    assert_exit(&checked, 0, &["the configuration is valid"]);
    let wrong = canary_bot(
        &["config", "check", "--config", &example, "--probe-interval", "1y", "--listen-port", "x"],
        &[],
    );
    assert_exit(&wrong, 2, &[]);
    assert_eq!(stderr(&wrong).lines().count(), 2, "{}", stderr(&wrong));
    let shown = canary_bot(
        &["config", "show", "--plain", "--config", &example, "--name", "owl"],
        &[("MESH_API_PORT", "8181")],
    );
    let lines = stdout(&shown);
    for line in [
        "name\towl\t--name",
        "api-port\t8181\tMESH_API_PORT",
        "probe-interval\t3s\tdefault",
        "label\tzone=a\tlabel in ",
    ] {
        assert!(lines.lines().any(|shown| shown.starts_with(line)), "{line:?} is not in {lines}");
    }
}

#[test]
fn a_directory_that_cannot_have_the_history_is_a_warning() {
    let folder = std::env::temp_dir().join(format!("canary-data-{}", std::process::id()));
    let new = folder.join("new");
    for (directory, is_usable) in [(new.to_str().unwrap(), true), ("/dev/null/history", false)] {
        let checked =
            canary_bot(&["config", "check", "--name", "owl", "--data-dir", directory], &[]);
        let said = stderr(&checked);
        assert_eq!(checked.status.code(), Some(0), "{said}");
        let warning = format!("cannot store history in {directory}: ");
        assert_eq!(said.contains(&warning), !is_usable, "{said}");
    }
    assert!(!folder.exists(), "a check creates nothing");
}

#[test]
fn completion_man_help_and_version_are_answers() {
    for shell in ["bash", "zsh", "fish"] {
        let output = canary_bot(&["completion", shell], &[]);
        assert!(output.status.success() && stdout(&output).contains("gossip-fanout"), "{shell}");
    }
    let page = canary_bot(&["man"], &[]);
    assert!(page.status.success() && stdout(&page).contains(".TH canary-bot"));
    assert!(stdout(&canary_bot(&["man", "demo"], &[])).contains("\\-\\-bots"));
    assert_eq!(canary_bot(&["man", "nothing"], &[]).status.code(), Some(2));
    let nested = stdout(&canary_bot(&["man", "tls", "dev"], &[]));
    assert!(nested.contains(".TH canary-bot-tls-dev 1") && nested.contains("directory"));
    assert_eq!(stdout(&canary_bot(&["-h"], &[])), stdout(&canary_bot(&["--help"], &[])));
    let help = canary_bot(&["run", "--help"], &[]);
    assert!(help.status.success() && stdout(&help).contains("MESH_JOIN_ADDRESS"));
    let version = canary_bot(&["--version"], &[]);
    assert_eq!(stdout(&version).trim(), format!("canary-bot {}", env!("CARGO_PKG_VERSION")));
    assert_eq!(canary_bot(&["--no-such-flag"], &[]).status.code(), Some(2));
}

/// Invalid commands, run in a directory that has only the files listed here. Port 1 is closed, and
/// `{taken}` is in use.
const MISTAKES: &[&str] = &[
    "--target no-port",
    "--name",
    "--nam owl",
    "--name owl --label zone --probe-interval never --listen-port 70000",
    "--name owl --label zone=a,zone=b",
    "--name owl --token a-token-for-tests --listen-address 127.0.0.1 --listen-port {taken} --api-port 0",
    "--name owl --token a-token-for-tests --listen-address 127.0.0.1 --listen-port 0 --api-port {taken}",
    "--name owl --listen-address 127.0.0.1 --listen-port 1024 --api-port 1024",
    "--name owl --token a-token-for-tests --api-address 127.0.0.1 --api-port 0 --listen-address 192.0.2.1",
    "--name owl --debug maybe",
    "--debug true --name",
    "--name owl --server-cert cert.pem",
    "--name owl --server-cert cert.pem --server-key nothing.pem",
    "--name owl --ca-cert letter.pem",
    "--name owl --token-file nothing",
    "--config nothing.toml --dry-run",
    "--config unknown.toml --dry-run",
    "--config broken.toml --dry-run",
    "config show --config unknown.toml",
    "config check --config broken.toml",
    "demo --bots 1",
    "demo --fault flood",
    "demo --for soon",
    "status --server http://127.0.0.1:1",
    "status --server goose:port",
    "status --server ftp://goose",
    "status goose:8080",
    "nodes --server http://127.0.0.1:1 --json",
    "matrix --server http://127.0.0.1:1",
    "events --server http://127.0.0.1:1",
    "top --server http://127.0.0.1:1",
    "check --server http://127.0.0.1:1",
    "probe",
    "probe 127.0.0.1:1 --count 1",
    "probe no-port",
    "doctor --target no-port --listen-port 70000",
    "matrix --metric odd",
    "tls dev --out letter.pem --host goose",
    "tls dev owl --directory",
    "tls dev goose!",
    "token",
    "status --token-file nothing",
    "status --server 127.0.0.1:1/net/canary",
    "assets nothing",
    "frobnicate",
];

#[test]
fn mistakes_read_as_they_were_reviewed() {
    let directory = Directory::new();
    for (file, text) in [
        ("cert.pem", ""),
        ("letter.pem", "Dear goose\n"),
        ("unknown.toml", "nam = \"owl\"\ntargets = [\"duck:8081\"]\n"),
        ("broken.toml", "name = \"owl\nlisten-port = 1\n"),
    ] {
        directory.write(file, text);
    }
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let mut said = String::new();
    for line in MISTAKES {
        let asked = line.replace("{taken}", &port);
        let arguments: Vec<_> = asked.split(' ').collect();
        let state = directory.path("state");
        let home = [("XDG_STATE_HOME", state.as_str())];
        let output = command(&arguments, &home).current_dir(&directory.0).output().unwrap();
        let answer = (stdout(&output) + &stderr(&output)).replace(&port, "{taken}");
        said += &format!("$ canary-bot {line}\n{answer}");
        said += &format!("exit {}\n\n", output.status.code().unwrap());
        assert_ne!(output.status.code(), Some(0), "{line}");
    }
    assert_golden("mistakes.txt", &said);
}

#[test]
fn mistakes_are_json_where_the_log_is() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    for (arguments, code, expected) in [
        (&["--listen-port", "x", "--label", "zone"][..], 2, ["--listen-port: ", "--label: "]),
        (&["--nmae", "owl"], 2, ["--nmae", "--name"]),
        (
            &["--token", "a-token-for-tests", "--listen-address", "127.0.0.1", "--api-port", &port],
            1,
            ["cannot listen on", "Address already in use"],
        ),
    ] {
        let arguments = [&["--name", "owl"], arguments].concat();
        let output = canary_bot(&arguments, &[("MESH_LOG_FORMAT", "JSON")]);
        assert_eq!(output.status.code(), Some(code), "{}", stderr(&output));
        let said = stderr(&output);
        let errors: Vec<serde_json::Value> =
            said.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        for part in expected {
            let has_it = |error: &serde_json::Value| {
                error["level"] == "ERROR" && error["message"].as_str().unwrap().contains(part)
            };
            assert!(errors.iter().any(has_it), "{part}: {said}");
        }
    }
}

#[test]
fn valid_but_unlikely_settings_cause_a_warning() {
    let arguments = ["config", "check", "--name", "owl", "--name", "swan", "--token", "short"];
    let output = canary_bot(&arguments, &[]);
    assert_exit(&output, 0, &[]);
    assert_eq!(
        stderr(&output),
        "canary-bot: warning: --token, --token-file: tokens shorter than 16 characters can be \
         guessed; create one with canary-bot token new\n\
         canary-bot: warning: --name is set 2 times; using the last value\n\
         canary-bot: the configuration is valid\n"
    );
    let shown = canary_bot(&["config", "show", "--plain", "--name", "owl", "--name", "swan"], &[]);
    assert!(stdout(&shown).contains("name\tswan\t--name"), "{}", stdout(&shown));
}

#[test]
fn completions_know_the_values_of_settings_and_the_manual_has_its_sections() {
    let script = stdout(&canary_bot(&["completion", "bash"], &[]));
    assert!(script.contains("none edge mutual"), "{script}");
    for (name, line) in [("man.txt", "man"), ("man-tls.txt", "man tls")] {
        // The version on its own would also match inside an IP address.
        let title = concat!("canary-bot ", env!("CARGO_PKG_VERSION"));
        assert_golden(name, &stdout(&run_line(line)).replace(title, "canary-bot VERSION"));
    }
}

/// Replaces digits and repeated spaces, which differ between runs.
fn without_figures(text: &str) -> String {
    let mut plain = String::new();
    for letter in text.chars() {
        let before = plain.chars().next_back();
        match letter {
            '0'..='9' | '.' if before == Some('0') => {}
            '0'..='9' => plain.push('0'),
            ' ' if before == Some(' ') => {}
            letter => plain.push(letter),
        }
    }
    plain
}

#[test]
fn a_demonstration_ends_with_a_whole_matrix_and_says_so() {
    let output = canary_bot(&["demo", "--bots", "3", "--for", "5s"], &[]);
    let shown = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{shown}{}", stderr(&output));
    assert_contains(&shown, &["Open the dashboard in your browser:", "/#token=", "curl -H"]);
    assert_contains(&shown, &["each of the 3 running bots has results for 6 of 6 paths"]);
    // Without a terminal, the output has no cursor movements.
    assert!(!shown.contains('\x1b'), "{shown}");
    // The lines in between differ between runs.
    let (begin, rest) = shown.split_once("Press Ctrl-C to stop.\n").unwrap();
    let is_timed = |line: &&str| {
        line.trim_start().split_once(" s  ").is_some_and(|(time, _)| time.parse::<f64>().is_ok())
    };
    let end = rest[rest.find("\nfrom").unwrap()..].split_inclusive('\n');
    let end: String = end.filter(|line| !is_timed(line)).collect();
    let token = begin.split("#token=").nth(1).and_then(|rest| rest.lines().next()).unwrap();
    let directory = begin.split('\'').nth(2).unwrap();
    assert!(directory.contains("canary-demo") && !std::fs::exists(directory).unwrap());
    let begin = begin.replace(token, "TOKEN").replace(directory, "DIRECTORY");
    let begin = begin.replace(env!("CARGO_BIN_EXE_canary-bot"), "canary-bot");
    assert_golden("demo.txt", &without_figures(&format!("{begin}Press Ctrl-C to stop.\n{end}")));
}

#[test]
fn a_file_that_is_no_toml_is_named_with_its_line_and_not_repeated() {
    let directory = Directory::new();
    for broken in [
        "mesh-token = s3cret",
        "server-key = \"s3cret",
        "token = ['s3cret' 's3cret']",
        "s3cret",
        "token = \"\\s3cret\"",
    ] {
        let file = directory.write("bot.toml", &format!("name = \"owl\"\n{broken}\n"));
        let output = canary_bot(&["--config", &file, "--dry-run"], &[]);
        assert_eq!(output.status.code(), Some(2), "{broken}");
        let said = stderr(&output);
        assert!(said.contains("line 2") && !said.contains("s3cret"), "{said}");
    }
}

#[test]
fn the_doctor_names_each_problem_with_its_remedy() {
    let bad = canary_bot(&["doctor", "--target", "no-port", "--listen-port", "70000"], &[]);
    assert_exit(&bad, 3, &[]);
    assert_contains(&stdout(&bad), &["problem  settings", "2 problems, 0 warnings"]);

    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let closed = "127.0.0.1:2";
    let ports = format!("--listen-address 127.0.0.1 --listen-port 0 -p {port}");
    let looked = run_line(&format!("doctor -n owl -t {closed} {ports} --no-join"));
    let found = stdout(&looked);
    assert_eq!(looked.status.code(), Some(3), "{found}{}", stderr(&looked));
    for expected in [
        format!("problem  API port       cannot listen on 127.0.0.1:{port}"),
        "-> another process is using the port; find it with `ss -ltnp`".to_owned(),
        format!("problem  join target    {closed}: refused"),
        "-> nothing is listening there, or a firewall rejects the connection".to_owned(),
        "note     inbound paths  skipped, as requested".to_owned(),
        "2 problems, 2 warnings".to_owned(),
    ] {
        assert!(found.contains(&expected), "{expected} is missing in:\n{found}");
    }
}

#[test]
fn embedded_files_are_written_once_and_replaced_only_by_force() {
    let directory = Directory::new();
    let path = &*directory.path("assets");
    for (kind, files) in
        [("dashboards", 4), ("rules", 1), ("systemd", 2), ("openapi", 1), ("proto", 3)]
    {
        let written = canary_bot(&["assets", kind, path], &[]);
        assert_eq!(stdout(&written).lines().count(), files, "{kind}: {}", stderr(&written));
        for file in stdout(&written).lines() {
            assert!(std::fs::metadata(file).unwrap().len() > 300, "{file}");
        }
    }
    let again = canary_bot(&["assets", "rules", path], &[]);
    assert_exit(&again, 1, &["use --force to overwrite it"]);
    assert!(canary_bot(&["assets", "rules", path, "--force"], &[]).status.success());
    let rules = format!("{path}/canary-bot-alerts.yaml");
    assert!(!std::fs::read_to_string(&rules).unwrap().contains("  runbook_url:"));
    canary_bot(&["assets", "rules", path, "--force", "--runbook-base-url=https://a/"], &[]);
    let link = "  runbook_url: https://a/runbooks#canarybotdown\n";
    assert!(std::fs::read_to_string(&rules).unwrap().contains(link));
    assert_eq!(canary_bot(&["assets", "everything", path], &[]).status.code(), Some(2));
}

#[test]
fn a_health_check_asks_the_port_that_the_variables_of_the_bot_name() {
    let checked = canary_bot(&["check"], &[("MESH_API_PORT", "2")]);
    assert_eq!(checked.status.code(), Some(3));
    assert!(stdout(&checked).contains("http://127.0.0.1:2: "), "{}", stdout(&checked));
    let given = canary_bot(&["check", "--server", "http://127.0.0.1:1"], &[("MESH_API_PORT", "2")]);
    assert!(stdout(&given).contains("http://127.0.0.1:1:"), "{}", stdout(&given));
}

#[test]
fn settings_that_do_not_matter_keep_no_command_from_looking_for_the_bot() {
    let settings = [
        ("MESH_API_PORT", "2"),
        ("MESH_PROBE_INTERVAL", "never"),
        ("MESH_CONFIG", "nothing.toml"),
        ("MESH_TOKEN_FILE", "nothing"),
        ("MESH_NO_SUCH", "setting"),
    ];
    let output = canary_bot(&["status"], &settings);
    let said = stderr(&output);
    assert_contains(
        &said,
        &["http://127.0.0.1:2: Connection refused", "nothing.toml", "MESH_NO_SUCH"],
    );
    assert!(!said.contains("PROBE_INTERVAL") && output.status.code() == Some(1), "{said}");
}

#[test]
fn a_token_comes_from_a_shell_too() {
    // The port is closed. The connection error shows that the token was read, because the command
    // would have failed earlier otherwise.
    let script = "\"$0\" status --server 127.0.0.1:1 --token-file <(echo a-token-for-tests)";
    let mut bash = Command::new("bash");
    let output = bash.args(["-c", script, env!("CARGO_BIN_EXE_canary-bot")]).output().unwrap();
    assert!(stderr(&output).contains("cannot connect"), "{}", stderr(&output));
}

#[test]
fn a_full_disk_is_no_matter_of_tokens() {
    let full = std::fs::OpenOptions::new().write(true).open("/dev/full").unwrap();
    let output = command(&["completion", "bash"], &[]).stdout(full).output().unwrap();
    let said = stderr(&output);
    assert!(said.contains("cannot write to stdout") && !said.contains("token"), "{said}");
}

#[test]
fn settings_in_an_unusual_form_are_read_as_meant_or_refused_with_the_cause() {
    let directory = Directory::new();
    let many_keys: String = (0..40_000).map(|number| format!("k{number} = 1\n")).collect();
    for (text, code, said) in [
        ("history-size = '1.5GB'", 0, "is valid"),
        ("open-mesh = true\nalert-url = 'http://localhost/hook/${SECRET}'", 0, "are not expanded"),
        ("data-dir = false", 2, "use a directory path"),
        ("[label]\ntopology.kubernetes.io/zone = 'a'", 2, "put the key in quotes"),
        ("check = 'tcp://localhost:5432'", 2, "remove the //"),
        ("check = 'dns:db.example.net:53'", 2, "remove the port"),
        (&"x y\n".repeat(40_000), 2, "has invalid TOML"),
        (&many_keys, 2, "unknown key"),
    ] {
        let file = directory.write("config.toml", text);
        assert_exit(&canary_bot(&["config", "check", "--config", &file], &[]), code, &[said]);
    }
    assert_exit(&run_line("config check --config /dev/zero"), 2, &["is too large"]);
}
