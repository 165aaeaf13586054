//! A rolling upgrade and its rollback, with real processes: bots of the last release and of this
//! version in one mesh. `cargo xtask upgrade` builds the released program and runs this with it.

#![allow(clippy::unwrap_used, clippy::print_stderr)]

mod support;

mod compatibility {
    mod upgrade_with_mesh_file;
}

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::support::pki::{Authority, Directory, mutual};
use crate::support::tools::said;
use crate::support::webhook::Webhook;
use crate::support::{
    Bot, Plan, TOKEN, beside_others, bot_command, counted, eventually, failures, get_json,
    patience, plans, plans_with, secs, settle, throughout, wait,
};
use serde_json::{Value, json};

/// Names the released program.
const RELEASED: &str = "CANARY_BOT_RELEASED";
/// Three of them are targets to join at, two are not.
const BOTS: usize = 5;
/// How long a step may take. It takes seconds; the rest is for a busy machine.
const STEP: Duration = secs(30);
/// Measurements of every pair after which a false alarm would have been raised: one a second, and a
/// bot states an incident after at most 15 s.
const ROUNDS: usize = 15;

/// How long an alert or its end may take. Each takes less than a minute.
const MESSAGE: Duration = secs(150);
/// After this time a restarted bot would have sent an alert again, or ended it as forgotten.
const REPEATED_WITHIN: Duration = secs(100);
/// Bots take turns of 15 s to send, so by then each of four would have sent a duplicate.
const ALL_TURNS: Duration = secs(50);

/// Events of an upgrade, and of a host that is short of time. All others are false alarms. A target
/// that restarts refuses joins for a moment; later every target has to admit every bot.
const EVENTS: [&str; 5] =
    ["node_joined", "node_left", "node_restarted", "join_refused", "bot_stalled"];
/// Warnings that do not come from the upgrade: a mesh without a token, secrets in files that the
/// test wrote, a bot without a home directory, a host that is short of time.
const WARNINGS: [&str; 4] = [
    "will be lost when the bot exits",
    "the mesh port is open",
    "other users on this host can read it",
    "this bot's event loop stalled",
];
/// Refusals of `canary_mesh_refused_total` that show that two programs do not understand each
/// other. `unreadable` is not included, because it counts parts of messages that only later
/// releases have.
const REFUSALS: [&str; 9] = [
    "instance_taken",
    "join_unreachable",
    "malformed",
    "mesh_handshakes_failed",
    "mesh_impostor",
    "mesh_token",
    "name_taken",
    "other_mesh",
    "row_mismatch",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Program {
    Released,
    Current,
}

impl Program {
    fn other(self) -> Self {
        match self {
            Self::Released => Self::Current,
            Self::Current => Self::Released,
        }
    }

    fn command(self) -> Command {
        match self {
            Self::Released => Command::new(released()),
            Self::Current => bot_command(),
        }
    }
}

/// The path of the released program.
fn released() -> PathBuf {
    let Some(path) = std::env::var_os(RELEASED).map(PathBuf::from) else {
        panic!("{RELEASED} is not set; run `cargo xtask upgrade`, which sets it");
    };
    let version = Command::new(&path).arg("--version").output();
    let is_bot = version.is_ok_and(|output| output.stdout.starts_with(b"canary-bot "));
    assert!(is_bot, "{RELEASED}={} is not a canary-bot that runs", path.display());
    path
}

struct Member {
    program: Program,
    bot: Bot,
    /// The last event that was checked.
    checked: u64,
}

impl Member {
    fn start(plan: &Plan, program: Program) -> Self {
        Self { program, bot: plan.start_by(program.command()), checked: 0 }
    }

    fn events(&self) -> Vec<Value> {
        let path = format!("/api/v2/events?after={}", self.checked);
        let answer = get_json(self.bot.api(), &path);
        let answer = answer.unwrap_or_else(|| panic!("{} serves no events", self.bot.name()));
        answer["events"].as_array().unwrap().clone()
    }

    /// Everything since the last check that should not happen during an upgrade.
    fn false_alarms(&mut self) -> Vec<String> {
        let mut events = self.events();
        if let Some(last) = events.last().and_then(|event| event["sequence"].as_u64()) {
            self.checked = last;
        }
        events.retain(|event| !event["kind"].as_str().is_some_and(|kind| EVENTS.contains(&kind)));
        events.retain(|event| event["break"]["kind"] != "process_paused");
        let refusals = REFUSALS.into_iter().map(|reason| {
            let series = format!("canary_mesh_refused_total{{reason=\"{reason}\"}}");
            (counted(&self.bot, &series), series)
        });
        let incidents = (counted(&self.bot, "canary_incidents{"), "open incidents".to_owned());
        let failures = (failures(&self.bot), "failed probes".to_owned());
        let counts = refusals.chain([incidents, failures]);
        let counts = counts.filter(|(count, _)| *count > 0.0);
        let events = events.into_iter().map(|event| event.to_string());
        events
            .chain(counts.map(|(count, what)| format!("{count} {what}")))
            .chain(warnings(&self.bot.logged()))
            .collect()
    }

    /// Returns the first difference from a healthy mesh, see [`Mesh::becomes_complete`].
    fn lacks(&self, since: Instant) -> Option<String> {
        const PAIRS: usize = BOTS * (BOTS - 1);
        let ask = |path| get_json(self.bot.api(), path).unwrap_or_default();
        // Without the sentence, which a release may word in another way.
        let healthy = json!({
            "healthy": true,
            "severity": null,
            "isolated": false,
            "nodes": { "known": BOTS, "visible": BOTS },
            "pairs": { "ok": PAIRS, "failed": 0, "unknown": 0 },
            "incidents": { "critical": 0, "warning": 0 },
        });
        let verdict = ask("/api/v2/verdict");
        let mesh = ask("/api/v2/mesh");
        let targets = mesh["targets"].as_array().into_iter().flatten();
        let joined = targets.filter(|target| target["joined"] == true).count();
        let elapsed = since.elapsed().as_secs_f64();
        let answer = ask("/api/v2/pairs");
        let is_new = |pair: &&Value| {
            pair["state"] == "ok" && pair["age_seconds"].as_f64().is_some_and(|age| age < elapsed)
        };
        let new = answer["pairs"].as_array().into_iter().flatten().filter(is_new).count();
        let problem = if !includes(&verdict, &healthy) {
            format!("the verdict is {verdict}")
        } else if joined != self.bot.plan.seeds.len() {
            format!("a target does not admit it: {}", mesh["targets"])
        } else if new != PAIRS {
            format!("it has new measurements of {new} pairs of {PAIRS}: {answer}")
        } else {
            return None;
        };
        Some(format!("{} ({:?}): {problem}", self.bot.name(), self.program))
    }
}

fn warnings(log: &str) -> Vec<String> {
    let is_warning = |line: &&str| line.contains(" WARN ") || line.contains(" ERROR ");
    let is_expected = |line: &&str| WARNINGS.iter().any(|words| line.contains(words));
    log.lines().filter(is_warning).filter(|line| !is_expected(line)).map(str::to_owned).collect()
}

/// Whether an answer has all of these values. It may have more: a later release adds some.
fn includes(answer: &Value, expected: &Value) -> bool {
    match (answer, expected) {
        (Value::Object(answer), Value::Object(expected)) => expected
            .iter()
            .all(|(key, value)| answer.get(key).is_some_and(|answer| includes(answer, value))),
        _ => answer == expected,
    }
}

struct Mesh {
    name: &'static str,
    /// For `canary-bot status`: the variables that name the token and the authority.
    secrets: Vec<(&'static str, String)>,
    members: Vec<Member>,
}

impl Mesh {
    fn start(name: &'static str, plans: &[Plan], secrets: Vec<(&'static str, String)>) -> Self {
        let started = Instant::now();
        let members = plans.iter().map(|plan| Member::start(plan, Program::Released)).collect();
        let mut mesh = Self { name, secrets, members };
        mesh.becomes_complete(started);
        // All bots start at the same time, so some call a target that does not listen yet. This is
        // not a false alarm.
        for member in &mut mesh.members {
            member.false_alarms();
        }
        mesh
    }

    /// Replaces a bot by one of the other program, and checks the mesh.
    fn replace(&mut self, index: usize) {
        let program = self.members[index].program.other();
        let plan = self.stop(index);
        let started = Instant::now();
        self.members[index] = Member::start(&plan, program);
        self.becomes_complete(started);
        self.has_no_false_alarms();
        self.answers_status_of_the_other_program();
    }

    /// Stops a bot as an operator does, and waits until all others have its goodbye.
    fn stop(&mut self, index: usize) -> Plan {
        let bot = &mut self.members[index].bot;
        let plan = bot.plan.clone();
        bot.signal("TERM");
        let code = bot.ended(patience(STEP)).and_then(|status| status.code());
        let log = bot.log();
        assert_eq!(code, Some(0), "{} does not end as it should: {log}", plan.name);
        let warnings = warnings(&log);
        assert!(warnings.is_empty(), "{} warned before it ended: {warnings:#?}", plan.name);
        let goodbye = json!({ "kind": "node_left", "node": plan.name });
        let lacks_goodbye = |member: &&Member| {
            member.bot.name() != plan.name
                && !member.events().iter().any(|event| includes(event, &goodbye))
        };
        let mut without = None;
        let all_have_it = wait(patience(STEP), || {
            without = self.members.iter().find(lacks_goodbye).map(|member| member.bot.name());
            without.is_none()
        });
        assert!(all_have_it.is_some(), "{without:?} got no goodbye from {}", plan.name);
        plan
    }

    /// Waits until every bot has joined, gives the same verdict, and serves a measurement of every
    /// pair that is newer than `since`.
    fn becomes_complete(&self, since: Instant) {
        let mut problem = String::new();
        let taken = wait(patience(STEP), || {
            let first = self.members.iter().find_map(|member| member.lacks(since));
            problem = first.unwrap_or_default();
            problem.is_empty()
        });
        let of = |program| self.members.iter().filter(|member| member.program == program).count();
        let (released, current) = (of(Program::Released), of(Program::Current));
        let step = format!("{}: {released} released, {current} current", self.name);
        assert!(taken.is_some(), "{step}: {problem}");
        eprintln!("{step}: complete after {:.1?}", taken.unwrap());
    }

    fn has_no_false_alarms(&mut self) {
        for member in &mut self.members {
            let alarms = member.false_alarms();
            let (name, program) = (member.bot.name(), member.program);
            assert!(alarms.is_empty(), "false alarms of {name} ({program:?}): {alarms:#?}");
        }
    }

    /// Waits until a false alarm would have been raised.
    fn stays_without_false_alarms(&mut self) {
        let series = |member: &Member| counted(&member.bot, "canary_probes_total{");
        let enough = |member: &Member| series(member) + (ROUNDS * (BOTS - 1)) as f64;
        let goals: Vec<_> = self.members.iter().map(enough).collect();
        let done = || self.members.iter().zip(&goals).all(|(member, goal)| series(member) >= *goal);
        eventually!(patience(STEP * 2), done, "the bots no longer measure each other");
        self.has_no_false_alarms();
    }

    fn answers_status_of_the_other_program(&self) {
        let scheme = if self.secrets.len() > 1 { "https" } else { "http" };
        for Member { program, bot, .. } in &self.members {
            let mut command = program.other().command();
            command.args(["status", "--server", &format!("{scheme}://{}", bot.api())]);
            let (is_healthy, text) = said(command.envs(self.secrets.iter().cloned()));
            // It prints a question mark for a number that it does not find.
            assert!(
                is_healthy && !text.contains('?'),
                "`status` of {:?} asks {} ({program:?}): {text}",
                program.other(),
                bot.name()
            );
        }
    }
}

/// Replaces all bots one by one by the current program, and then by the released one again.
fn upgrade_and_roll_back(name: &'static str, mut plans: Vec<Plan>, ca: Option<&str>) {
    let _turn = beside_others();
    let directory = Directory::new();
    let mut secrets = vec![("CANARY_TOKEN_FILE", directory.write("token", TOKEN))];
    secrets.extend(ca.map(|ca| ("CANARY_CA_CERT_PATH", directory.write("ca.pem", ca))));
    for plan in &mut plans {
        // So that every step sees new measurements of all bots within seconds.
        let often = ["--probe-interval", "1s", "--publish-interval", "1s"];
        plan.more.extend(often.map(str::to_owned));
    }
    let mut mesh = Mesh::start(name, &plans, secrets);
    for index in (0..BOTS).chain(0..BOTS) {
        mesh.replace(index);
        if index == BOTS / 2 {
            mesh.stays_without_false_alarms();
        }
    }
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn an_open_mesh_is_upgraded_and_rolled_back() {
    upgrade_and_roll_back("open", plans(BOTS), None);
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn a_mesh_with_mutual_tls_is_upgraded_and_rolled_back() {
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let plans = mutual(&directory, &authority, BOTS);
    upgrade_and_roll_back("mutual TLS", plans, Some(&authority.pem()));
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn a_mesh_with_a_token_is_upgraded_and_rolled_back() {
    let directory = Directory::new();
    let token = directory.write("mesh-token", "a-secret-of-the-mesh\n");
    upgrade_and_roll_back("mesh token", plans_with(BOTS, &["--mesh-token-file", &token]), None);
}

/// The event and the id of each message, without the warnings that a busy machine may cause.
fn messages(receiver: &Webhook) -> Vec<[String; 2]> {
    let mut messages: Vec<[String; 2]> = Vec::new();
    for message in receiver.got.lock().unwrap().iter() {
        let incident = &message["incident"];
        let is_known = messages.iter().any(|[_, id]| incident["id"] == *id);
        if is_known || incident["severity"] != "warning" {
            let fields = [&message["event"], &incident["id"]];
            messages.push(fields.map(|field| field.as_str().unwrap().to_owned()));
        }
    }
    messages
}

fn restart_as_current(bot: &mut Bot) {
    bot.signal("TERM");
    assert!(bot.ended(patience(STEP)).is_some(), "{} does not end", bot.name());
    *bot = bot.plan.start();
}

/// Replaces all living bots while the alert about a dead one is open, and then starts that one.
fn upgrade_during_an_alert(receivers: usize, directory: Option<&Directory>) {
    let _turn = beside_others();
    let receivers: Vec<_> = (0..receivers).map(|_| Webhook::start()).collect();
    let mut plans = plans(4);
    for plan in &mut plans {
        for receiver in &receivers {
            plan.add(&["--alert-url", &format!("http://{}/hook", receiver.address)]);
        }
        if let Some(directory) = directory {
            plan.add(&["--data-dir", &directory.path(&plan.name)]);
        }
    }
    let mut bots: Vec<_> =
        plans.iter().map(|plan| plan.start_by(Program::Released.command())).collect();
    settle(&bots);
    let mut dead = bots.pop().unwrap();
    dead.kill();
    wait_for_messages(&receivers, 1);
    let [_, id] = messages(&receivers[0]).remove(0);
    let opened = ["incident_opened".to_owned(), id.clone()];
    let closed = ["incident_closed".to_owned(), id.clone()];
    // A sender that stops at the moment of its delivery cannot tell the others.
    throughout(STEP / 3, || assert_messages(&receivers, &[&opened]));

    for bot in &mut bots {
        restart_as_current(bot);
        let has_it = || bot.incidents().iter().any(|incident| incident["id"] == id);
        eventually!(patience(MESSAGE), has_it, "{} has lost the incident", bot.name());
    }
    throughout(REPEATED_WITHIN, || assert_messages(&receivers, &[&opened]));

    let _back = dead.plan.start();
    wait_for_messages(&receivers, 2);
    throughout(STEP, || assert_messages(&receivers, &[&opened, &closed]));
}

fn wait_for_messages(receivers: &[Webhook], count: usize) {
    for receiver in receivers {
        let have_come = || messages(receiver).len() >= count;
        eventually!(patience(MESSAGE), have_come, "a message is lost: {:#?}", receiver.texts());
    }
}

fn assert_messages(receivers: &[Webhook], expected: &[&[String; 2]]) {
    for receiver in receivers {
        assert_eq!(Vec::from_iter(&messages(receiver)), expected, "{:#?}", receiver.texts());
    }
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn an_open_alert_is_neither_repeated_nor_lost() {
    upgrade_during_an_alert(1, None);
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn an_open_alert_is_neither_repeated_nor_lost_with_a_data_directory() {
    upgrade_during_an_alert(1, Some(&Directory::new()));
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn an_open_alert_is_neither_repeated_nor_lost_for_two_receivers() {
    upgrade_during_an_alert(2, None);
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn an_open_alert_is_neither_repeated_nor_lost_for_two_receivers_with_a_data_directory() {
    upgrade_during_an_alert(2, Some(&Directory::new()));
}

/// Kills the last bot of a mixed mesh and starts it again. Returns the program that sent the alert.
fn fault_in_a_mixed_mesh(plans: &[Plan], programs: [Program; 4], receivers: &[Webhook]) -> Program {
    receivers[0].got.lock().unwrap().clear();
    let start = |index: usize| plans[index].start_by(programs[index].command());
    let mut bots: Vec<_> = (0..plans.len()).map(start).collect();
    settle(&bots);

    bots.pop().unwrap().kill();
    wait_for_messages(receivers, 1);
    let [_, id] = messages(&receivers[0]).remove(0);
    let opened = ["incident_opened".to_owned(), id.clone()];
    let closed = ["incident_closed".to_owned(), id.clone()];
    throughout(ALL_TURNS, || assert_messages(receivers, &[&opened]));
    let journal = get_json(bots[0].api(), "/api/v2/alerts").unwrap();
    let sent = journal["messages"].as_array().unwrap().iter().find(|sent| sent["id"] == id);
    let sender = plans.iter().position(|plan| sent.unwrap()["sender"] == plan.name).unwrap();

    bots.push(start(bots.len()));
    wait_for_messages(receivers, 2);
    throughout(ALL_TURNS, || assert_messages(receivers, &[&opened, &closed]));
    programs[sender]
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn a_mixed_mesh_sends_one_alert_and_one_resolution_whichever_version_is_the_sender() {
    let _turn = beside_others();
    let receivers = [Webhook::start()];
    let plans = plans_with(4, &["--alert-url", &format!("http://{}/hook", receivers[0].address)]);
    // The order of senders depends only on the names and the URL, so swapping the programs puts
    // the other version first.
    let programs = [Program::Released, Program::Current, Program::Released, Program::Current];
    let first = fault_in_a_mixed_mesh(&plans, programs, &receivers);
    let second = fault_in_a_mixed_mesh(&plans, programs.map(Program::other), &receivers);
    assert_ne!(first, second, "the same version sent both alerts");
}

/// Silences a node or a check for an hour.
fn silence(program: Program, bot: &Bot, subject: &str, token_file: &str) {
    let server = ["--server", &bot.api().to_string(), "--token-file", token_file];
    let words = ["silence", subject, "--for=1h", "new disks"];
    let (is_set, text) = said(program.command().args(words).args(server));
    assert!(is_set, "{text}");
}

fn silences(bot: &Bot) -> Vec<Value> {
    let answer = get_json(bot.api(), "/api/v2/silences").unwrap_or_default();
    answer["silences"].as_array().cloned().unwrap_or_default()
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn a_silence_and_an_open_alert_beside_it_survive_the_upgrade() {
    let _turn = beside_others();
    let (directory, receivers) = (Directory::new(), [Webhook::start()]);
    let operators = directory.write("operators", "a-token-of-an-operator\n");
    let url = format!("http://{}/hook", receivers[0].address);
    let plans = plans_with(5, &["--operator-token-file", &operators, "--alert-url", &url]);
    let mut bots: Vec<_> =
        plans.iter().map(|plan| plan.start_by(Program::Released.command())).collect();
    settle(&bots);

    bots.pop().unwrap().kill();
    wait_for_messages(&receivers, 1);
    let opened = messages(&receivers[0]).remove(0);
    let mut silenced = bots.pop().unwrap();
    silence(Program::Current, &bots[0], silenced.name(), &operators);
    let expected = json!({ "id": silences(&bots[0])[0]["id"], "covers": [silenced.name()] });
    silenced.kill();
    throughout(STEP / 3, || assert_messages(&receivers, &[&opened]));

    for bot in &mut bots {
        restart_as_current(bot);
        let has_it = || matches!(&silences(bot)[..], [only] if includes(only, &expected));
        eventually!(patience(STEP), has_it, "{} has lost the silence", bot.name());
    }
    throughout(REPEATED_WITHIN, || assert_messages(&receivers, &[&opened]));
}
