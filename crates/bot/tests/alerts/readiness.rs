//! Tests that running bots say when they could not alert, and that the commands ask them.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Output;
use std::time::Duration;

use crate::support::pki::Directory;
use crate::support::webhook::Webhook;
use crate::support::{
    Bot, Plan, TOKEN, assert_contains, assert_exit, bot_command, eventually, free_port_at, mesh_of,
    own_address, plans, secs, status_of, stderr, stdout,
};

const LIMIT: Duration = secs(30);

/// The kinds of the problems beside the verdict of a bot.
fn problems(bot: &Bot) -> Vec<String> {
    let all = bot.verdict()["setup_problems"].as_array().cloned().unwrap_or_default();
    all.iter().map(|problem| problem["kind"].as_str().unwrap().to_owned()).collect()
}

#[track_caller]
fn wait_for(bot: &Bot, kinds: &[&str]) {
    eventually!(LIMIT, || problems(bot) == kinds, "{:?}", problems(bot));
}

/// Runs a command with the settings of a bot, as on its host.
fn on_host(plan: &Plan, command: &[&str]) -> Output {
    let mut program = bot_command();
    program.args(command).args(plan.flags()).args(&plan.more).args(["--token", TOKEN]);
    program.output().unwrap()
}

#[test]
fn every_bot_names_the_hosts_whose_settings_differ_and_stays_healthy() {
    let url = format!("--alert-url=http://{}/hook", free_port_at(own_address()));
    let mut plans = plans(3);
    plans[2].add(&[&url]);
    let mut bots = mesh_of(&plans);
    wait_for(&bots[0], &["one_receiver"]);
    let (is_healthy, status) = bots[0].ask(&["status"]);
    assert!(is_healthy, "{status}");
    assert_contains(&status, &["setup      Only bot-02 has an alert receiver"]);

    bots[1].signal("TERM");
    assert!(bots[1].ended(LIMIT).is_some());
    let check = format!("--check=tcp:{}", plans[0].mesh());
    plans[1].add(&[&url, &check]);
    bots[1] = plans[1].start();
    wait_for(&bots[2], &["other_receivers", "other_checks"]);
    let (_, status) = bots[2].ask(&["status"]);
    assert_contains(
        &status,
        &["bot-00 has different alert receivers", "bot-01 has different local checks"],
    );
    assert_eq!(bots[2].metric("canary_setup_problem_nodes", "other_checks"), 1.0);
}

#[test]
fn a_new_alert_token_file_fails_the_test_of_alerts_until_the_bot_is_restarted() {
    let (directory, webhook) = (Directory::new(), Webhook::start());
    let mut plans = plans(2);
    plans[0].add(&["--config", &directory.write("config.toml", "")]);
    plans[0].add(&["--data-dir", &directory.path("data")]);
    let mut bots = mesh_of(&plans);
    wait_for(&bots[1], &["no_receiver"]);

    directory.write("config.toml", "# Only a comment.\n");
    assert!(!stderr(&on_host(&plans[0], &["config", "check"])).contains("restart"));
    let key = directory.write("key", "the-key-of-the-pager");
    let url = format!("http://{}/hook", webhook.address);
    directory.write("config.toml", &format!("alert-url = '{url}'\nalert-token-file = '{key}'"));
    assert_exit(&on_host(&plans[0], &["alert", "test"]), 1, &["restart it"]);
    assert_exit(&on_host(&plans[0], &["config", "check"]), 0, &["restart it"]);
    assert_contains(&stdout(&on_host(&plans[0], &["doctor"])), &["changed since the bot started"]);
    wait_for(&bots[1], &["needs_restart", "no_receiver"]);
    assert_eq!(webhook.texts(), [""; 0]);

    bots[0].signal("TERM");
    assert!(bots[0].ended(LIMIT).is_some());
    assert_exit(&on_host(&plans[0], &["alert", "test"]), 0, &["no bot is running on this host"]);
    bots[0] = plans[0].start();
    wait_for(&bots[1], &["one_receiver"]);
    assert_exit(&on_host(&plans[0], &["alert", "test"]), 0, &["sent by the running bot on bot-00"]);
    assert_eq!(webhook.texts().len(), 4);
}

#[test]
fn the_running_bot_refuses_a_secret_file_that_only_the_command_can_read() {
    let directory = Directory::new();
    let mut plan = plans(1).remove(0);
    plan.add(&["--config", &directory.write("config.toml", "")]);
    let mut elsewhere = bot_command();
    elsewhere.current_dir(&directory.0);
    let bot = plan.start_by(elsewhere);
    bot.wait_for_log(LIMIT, "started");
    // The relative path leads to a file for the command alone, as the mode 600 does for root.
    directory.write("config.toml", "alert-url = 'https://pager.example/x#token-file=key'");
    let home = Directory::new();
    let key = home.write("key", "the-key-of-the-pager");
    std::fs::set_permissions(key, std::fs::Permissions::from_mode(0o600)).unwrap();
    let mut check = bot_command();
    check.current_dir(&home.0).args(["config", "check", "--token", TOKEN]);
    let output = check.args(plan.flags()).args(&plan.more).output().unwrap();
    assert_exit(&output, 2, &["the running bot would fail to restart", "token-file"]);
    wait_for(&bot, &["would_not_start", "no_receiver"]);
}

#[test]
fn only_an_operator_or_the_user_of_the_bot_can_send_a_test_alert() {
    let (directory, webhook) = (Directory::new(), Webhook::start());
    let operator = directory.write("operator", "the-token-of-the-operator");
    let reader = directory.write("reader", TOKEN);
    let mut plan = plans(1).remove(0);
    plan.add(&["--alert-url", &format!("http://{}/hook", webhook.address)]);
    plan.add(&["--operator-token-file", &operator, "--data-dir", &directory.path("data")]);
    let bot = plan.start();
    eventually!(LIMIT, || bot.ask(&["nodes"]).0);
    let test = |token: &str| {
        let server = ["--server", &bot.api().to_string(), "--token-file", token];
        bot_command().args(["alert", "test"]).args(server).output().unwrap()
    };
    assert_exit(&test(&reader), 0, &["sent by the running bot"]);
    let key = directory.path(&format!("data/alert-test-key-{}", bot.api().port()));
    let mode = std::os::unix::fs::MetadataExt::mode(&std::fs::metadata(&key).unwrap());
    assert_eq!(mode & 0o777, 0o600);

    // The request still comes from the bot's own host, as it does through a proxy.
    std::fs::write(&key, "a-guess-at-the-key").unwrap();
    assert_exit(&test(&reader), 1, &["needs an operator token"]);
    std::fs::remove_file(&key).unwrap();
    assert_exit(&test(&reader), 1, &["needs an operator token"]);
    assert_exit(&test(&operator), 0, &["sent by the running bot"]);
}

#[test]
fn a_malformed_test_alert_is_a_bad_request() {
    let directory = Directory::new();
    let operator = directory.write("operator", "the-token-of-the-operator");
    let mut plan = plans(1).remove(0);
    plan.add(&["--operator-token-file", &operator]);
    let bot = plan.start();
    eventually!(LIMIT, || bot.ask(&["nodes"]).0);
    for (query, body, status) in [
        ("", "", 403),
        ("", "null", 403),
        ("", r#"{"key":"a-guess"}"#, 403),
        ("", r#"{"key":1}"#, 400),
        ("", "key=a-guess", 400),
        ("?reciever=chat", "", 400),
    ] {
        let mut stream = TcpStream::connect(bot.api()).unwrap();
        let request = format!(
            "POST /api/v2/alerts/test{query} HTTP/1.0\r\nAuthorization: Bearer {TOKEN}\r\n\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        assert_eq!(status_of(&response).unwrap(), status, "{query} {body}: {response}");
    }
}

#[test]
fn a_pending_restart_fails_the_test_of_a_receiver_whose_secret_may_have_changed() {
    let (directory, webhook) = (Directory::new(), Webhook::start());
    let key = directory.write("key", "the-key-of-the-pager");
    let config = format!("alert-url = 'http://{}/hook#token-file={key}'", webhook.address);
    let mut plan = plans(1).remove(0);
    plan.add(&["--config", &directory.write("config.toml", &config)]);
    plan.add(&["--operator-token-file", &directory.write("operator", "the-token-of-the-operator")]);
    // Systemd gives the service copies of its secrets.
    let copies = Directory::new();
    copies.write("key", "the-key-of-the-pager");
    let mut service = bot_command();
    service.env("CREDENTIALS_DIRECTORY", &copies.0);
    let bot = plan.start_by(service);
    bot.wait_for_log(LIMIT, "started");
    assert_exit(&on_host(&plan, &["alert", "test"]), 0, &["the test was sent by the running bot"]);
    directory.write("key", "another-key-of-the-pager");
    assert_exit(&on_host(&plan, &["alert", "test"]), 1, &["restart it"]);
}

#[test]
fn a_secret_file_that_disappears_is_reported_before_a_restart() {
    let (directory, webhook) = (Directory::new(), Webhook::start());
    let key = directory.write("key", "the-key-of-the-pager");
    let config =
        format!("alert-url = 'http://{}/hook'\nalert-token-file = '{key}'", webhook.address);
    let mut plan = plans(1).remove(0);
    plan.add(&["--config", &directory.write("config.toml", &config)]);
    let bot = plan.start();
    bot.wait_for_log(LIMIT, "started");
    std::fs::remove_file(key).unwrap();
    wait_for(&bot, &["would_not_start"]);
}

#[test]
fn a_test_of_another_file_does_not_reach_the_receiver_of_the_running_bot() {
    let (directory, webhooks) = (Directory::new(), [Webhook::start(), Webhook::start()]);
    let [running, tried] =
        [("config.toml", &webhooks[0]), ("new.toml", &webhooks[1])].map(|(name, webhook)| {
            let mut plan = plans(1).remove(0);
            plan.add(&[
                "--config",
                &directory.write(name, &format!("alert-url = 'http://{}/hook'", webhook.address)),
            ]);
            plan
        });
    let bot = running.start();
    bot.wait_for_log(LIMIT, "started");
    let tried = Plan { more: tried.more, ..running };
    assert_exit(&on_host(&tried, &["alert", "test"]), 0, &["this command sent the test itself"]);
    assert_eq!(webhooks.map(|webhook| webhook.texts().len()), [0, 2]);
}

#[test]
fn a_delivery_that_fails_is_known_to_every_bot_until_one_works() {
    let (directory, address) = (Directory::new(), free_port_at(own_address()));
    let config =
        directory.write("config.toml", &format!("alert-url = 'http://{address}/a-secret'"));
    let mut plans = plans(2);
    plans.iter_mut().for_each(|plan| plan.add(&["--config", &config]));
    plans[0].add(&["--data-dir", &directory.path("data")]);
    let mut bots = mesh_of(&plans);
    wait_for(&bots[1], &[]);
    assert_exit(&on_host(&plans[0], &["alert", "test"]), 1, &["Connection refused"]);
    wait_for(&bots[1], &["delivery_fails"]);
    assert_contains(
        &bots[1].ask(&["status"]).1,
        &["from bot-00 aren't being delivered (connection failed)"],
    );

    let is_stored = || {
        let mut files = std::fs::read_dir(directory.path("data")).unwrap().flatten();
        files.any(|file| file.file_name().to_string_lossy().starts_with("alerts-"))
    };
    eventually!(LIMIT, is_stored);
    bots[0].signal("TERM");
    assert!(bots[0].ended(LIMIT).is_some());
    bots[0] = plans[0].start();
    wait_for(&bots[0], &["delivery_fails"]);

    let _webhook = Webhook::listen(address, None);
    assert_exit(
        &on_host(&plans[0], &["alert", "test"]),
        0,
        &["the test was sent by the running bot"],
    );
    wait_for(&bots[1], &[]);
}

#[test]
fn a_bot_that_starts_later_expects_a_restarting_bot_but_not_a_removed_package() {
    let (runtime, data) = (Directory::new(), Directory::new());
    let operator = data.write("operator-token", "the-token-of-an-operator");
    let mut plans = plans(3);
    plans[0].add(&["--data-dir", &data.path("data"), "--operator-token-file", &operator]);
    let mut service = bot_command();
    service.env("RUNTIME_DIRECTORY", &runtime.0);
    let (mut package, package_runtime) = (bot_command(), Directory::new());
    package.env("RUNTIME_DIRECTORY", &package_runtime.0);
    let mut bots = [plans[0].start(), plans[1].start_by(package), plans[2].start_by(service)];
    crate::support::settle(&bots);
    std::fs::create_dir(package_runtime.path("removed")).unwrap();
    std::fs::create_dir(runtime.path("returning")).unwrap();
    // The first bot gets both goodbyes directly. One that another bot passes on lacks the mark of a
    // restart, which then arrives with the next row of that bot.
    for number in [1, 2, 0] {
        bots[number].signal("TERM");
        assert!(bots[number].ended(LIMIT).is_some());
    }
    let bot = plans[0].start();
    eventually!(LIMIT, || bot.nodes().is_some());
    let forget = |node| {
        let server = bot.api().to_string();
        let flags = ["forget", node, "--server", &server, "--token-file", &operator];
        bot_command().args(flags).output().unwrap()
    };
    assert_exit(&forget("bot-01"), 1, &["no node has this name"]);
    eventually!(LIMIT, || forget("bot-02").status.success());
}

#[test]
fn a_host_with_other_tokens_is_named_and_a_step_does_not_cut_it_off() {
    const OLD: &str = "the-old-token-that-is-long-enough-for-a-fingerprint";
    const NEW: &str = "the-new-token-that-is-long-enough-for-a-fingerprint";
    let directory = Directory::new();
    let mut plans = plans(3);
    let mut files = Vec::new();
    for (plan, tokens) in plans.iter_mut().zip([&[OLD, NEW][..], &[OLD, NEW], &[OLD]]) {
        let file = directory.write(&format!("mesh-{}", files.len()), &tokens.join("\n"));
        let api_token = format!("--token=api-{}", tokens[tokens.len() - 1]);
        // As after the installation of a package, each host also has a token of its own.
        let own_token = format!("--token=own-{}-{OLD}", files.len());
        plan.add(&["--mesh-token-file", &file, &own_token, &api_token]);
        files.push(file);
    }
    let bots = mesh_of(&plans);
    wait_for(&bots[0], &["no_receiver", "other_mesh_tokens", "other_api_tokens"]);
    let (_, status) = bots[0].ask(&["status"]);
    assert_contains(
        &status,
        &["bot-02 has different mesh tokens", "bot-02 has different API tokens"],
    );

    let mut step = bot_command();
    step.args(["token", "use", "mesh"]).env("MESH_MESH_TOKEN_FILE", &files[0]);
    step.env("MESH_API_ADDRESS", plans[0].address.to_string()).env("MESH_TOKEN", TOKEN);
    step.env("MESH_API_PORT", plans[0].api().port().to_string());
    let output = crate::support::tools::run_with_input(&mut step, NEW.as_bytes());
    if !stderr(&output).contains("run it with sudo") {
        assert_exit(&output, 1, &["would cut the host off from bot-02;"]);
    }
}
