//! Tests rules on the command line: as settings, in `reach`, in `status --wait` and in `doctor`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::process::{Command, Output, Stdio};

use serde_json::{Value, json};

use crate::support::pki::Directory;
use crate::support::{
    Plan, TOKEN, assert_contains, assert_exit, beside_others, bot_command, eventually,
    free_port_at, plans, secs, stderr, stdout,
};

const TO_HUB: &str = "role=spoke->role=hub";

/// A command that asks the bot with this plan. The arguments are separated by spaces.
fn asking(plan: &Plan, line: &str, token: &str, directory: &Directory) -> Command {
    let mut command = bot_command();
    command.args(line.split(' ')).arg(format!("--server={}", plan.api()));
    command.args(["--token-file", &directory.write("token", token)]);
    command
}

fn ask(plan: &Plan, line: &str) -> Output {
    asking(plan, line, TOKEN, &Directory::new()).output().unwrap()
}

#[track_caller]
fn assert_prints(output: &Output, code: i32, parts: &[&str]) {
    assert_eq!(output.status.code(), Some(code), "{}{}", stdout(output), stderr(output));
    assert_contains(&stdout(output), parts);
}

fn parsed(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap()
}

/// A hub and two spokes, which join at the hub. No node can dial the spokes.
fn hub_and_spokes(flags: &[&str]) -> Vec<Plan> {
    let mut plans = plans(3);
    let hub = plans[0].target();
    for (plan, role) in plans.iter_mut().zip(["hub", "spoke", "spoke"]) {
        plan.seeds = vec![hub.clone()];
        plan.add(&["--mesh-token=a-mesh-token-for-tests", "--reach", TO_HUB]);
        plan.add(&[&format!("--label=role={role}")]);
        plan.add(flags);
        if role == "spoke" {
            plan.add(&[&format!("--join-address={}", free_port_at(plan.address))]);
        }
    }
    plans
}

/// Starts a server that answers the two requests of `reach suggest` with this body.
fn answer_with(body: String) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten().take(2) {
            BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
            let length = body.len();
            write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{body}").unwrap();
        }
    });
    address
}

fn doctor(plan: &Plan) -> Output {
    let mut command = bot_command();
    command.arg("doctor").args(plan.flags()).args(["--token", TOKEN]).args(&plan.more);
    command.output().unwrap()
}

#[test]
fn only_commas_and_line_ends_separate_rules_in_every_source() {
    let (one, other) = ("zone=a <-> zone=b #rtt=5ms&loss=0.1%", "* -> city=Frankfurt am Main");
    let directory = Directory::new();
    let file = |name, text: String| format!("--config={}", directory.write(name, &text));
    for (flags, variable) in [
        (vec![format!("--reach={one}"), format!("--reach={other}")], String::new()),
        (vec![format!("--reach={one} , {other},")], String::new()),
        (vec![], format!("{one}\r\n\r\n{other}\r\n")),
        (vec![], format!("'{one}','{other}'")),
        (vec![file("text.toml", format!("reach = '{one}, {other}'"))], String::new()),
        (
            vec![file("lines.toml", format!("reach = \"\"\"\n {one},\n\n {other}\n\"\"\""))],
            String::new(),
        ),
        (vec![file("list.toml", format!("reach = ['{one}',\n'{other}',]"))], String::new()),
    ] {
        let config = |words: [&str; 2]| {
            let mut command = bot_command();
            command.arg("config").args(words).args(&flags).env("MESH_REACH", &variable);
            command.output().unwrap()
        };
        assert_prints(&config(["show", "--plain"]), 0, &[&format!("reach\t{one},{other}\t")]);
        let checked = stderr(&config(["check", "--name=owl"]));
        assert_eq!(checked, "canary-bot: the configuration is valid\n", "{flags:?} {variable}");
    }
}

#[test]
fn a_malformed_rule_is_refused_with_its_place_and_an_example() {
    let directory = Directory::new();
    let list = directory.write("list.toml", "\nreach = [\n'a=b->c',\n'a=b',\n]");
    let lines = directory.write("lines.toml", "never = \"\"\"\na->b\na->b:0\n\"\"\"");
    let cut = "was cut off at '>'";
    for (arguments, variable, expected) in [
        (&["--reach", "role=spoke-"][..], "", &["--reach: ", cut, "quotes"][..]),
        (&["--reach", "role=spoke", "-"], "", &["--reach: ", cut]),
        (&["--never=tier=web", "-"], "", &["--never: ", cut]),
        (&[], "a->b c->d", &["MESH_NEVER: ", "separate rules with commas"]),
        (&["--config", &list], "", &["list.toml, line 4: \"a=b\""]),
        (&["--config", &lines], "", &["lines.toml, line 3: \"a->b:0\""]),
    ] {
        let mut command = bot_command();
        command.arg("--dry-run").args(arguments).env("MESH_NEVER", variable);
        let output = command.output().unwrap();
        assert_exit(&output, 2, expected);
        assert_exit(&output, 2, &["write a rule like '"]);
    }
}

#[test]
fn the_acceptance_test_waits_for_the_mesh_and_reach_explains_its_rules() {
    let _turn = beside_others();
    let plans = hub_and_spokes(&[]);
    let (hub, directory) = (&plans[0], Directory::new());
    assert_exit(&ask(hub, "status --wait 1s"), 1, &["cannot connect"]);
    assert_exit(&ask(hub, "status --wait 1s --at 5m"), 2, &["--at"]);
    let mut waiting = asking(hub, "status --wait 2m --nodes 3", TOKEN, &directory);
    let waiting = waiting.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut bots: Vec<_> = plans.iter().map(Plan::start).collect();
    let passed = ["rules      1 ok\n", "The acceptance test passed."];
    assert_prints(&waiting.wait_with_output().unwrap(), 0, &passed);
    bots[0].wait_for_log(secs(10), TO_HUB);

    let wrong = asking(hub, "status --wait 1h", "a-wrong-token", &directory).output().unwrap();
    assert_exit(&wrong, 1, &["rejected the token"]);
    assert_prints(&ask(hub, "status --nodes 4"), 6, &["missing    nodes: only 3 of 4 present"]);
    assert_eq!(parsed(&ask(hub, "status --nodes 4 --json"))["acceptance"]["passed"], false);

    assert_prints(&ask(hub, "reach"), 0, &[&format!("reach  {TO_HUB}  2"), "problems   none"]);
    assert_eq!(parsed(&ask(hub, "reach --json"))["rules"][0]["pairs"], 2);
    let both = [
        &format!("bot-01 → bot-00 is required by the reach rule '{TO_HUB}'."),
        "bot-00 → bot-01 is not required: no reach rule matches it.",
    ];
    assert_prints(&ask(hub, "reach bot-01 bot-00"), 0, &both);
    assert_eq!(parsed(&ask(hub, "reach bot-01 bot-00 --json"))["back"]["need"], "not_required");
    assert_exit(&ask(hub, "reach bot-01 owl"), 1, &["no node is named owl"]);
    assert_exit(&ask(hub, "reach bot-01"), 2, &["TARGET"]);

    // A spoke learns the results later than the hub, and also fails the test until it has them.
    let spoke = &plans[1];
    assert_prints(&ask(spoke, "status --wait 2m --nodes 3"), 0, &passed);
    bots[0].kill();
    let fails = || ask(spoke, "status --nodes 1").status.code() == Some(6);
    eventually!(secs(60), fails);
    assert_prints(&ask(spoke, "status --nodes 3"), 6, &["The acceptance test failed."]);
}

#[test]
fn a_forbidden_connection_and_a_rule_without_nodes_fail_the_acceptance_test() {
    let _turn = beside_others();
    let mut plans = plans(2);
    let database = TcpListener::bind((plans[0].address, 0)).unwrap();
    let never = format!("bot-00->bot-01:{}", database.local_addr().unwrap().port());
    for plan in &mut plans {
        plan.add(&["--never", &never, "--never=tier=web->*", "--never=*->tier=db"]);
    }
    let _bots: Vec<_> = plans.iter().map(Plan::start).collect();
    let broken = format!("missing    never rule '{never}': 1 broken");
    let is_broken = || stdout(&ask(&plans[0], "status --nodes 2")).contains(&broken);
    eventually!(secs(60), is_broken);
    assert_prints(&ask(&plans[0], "status --wait 1s"), 6, &[&broken, "missing    rules: "]);
    let status = stdout(&ask(&plans[0], "status"));
    assert_contains(&status, &["rules      1 violated, 2 with no path to test"]);
    for rule in ["'tier=web->*'", "'*->tier=db'"] {
        assert_eq!(status.matches(rule).count(), 1, "{status}");
    }
    assert_prints(&ask(&plans[0], "reach"), 0, &["problem    ", "tier=db"]);
    assert_prints(&doctor(&plans[0]), 0, &["warning  rules"]);
}

#[test]
fn doctor_tests_only_what_the_rules_require_and_joins_no_mesh() {
    let _turn = beside_others();
    let mut plans = hub_and_spokes(&[]);
    let hub = plans[0].start();
    assert_prints(&ask(&plans[0], "status --wait 1m --nodes 1"), 0, &[]);
    let closed = plans[2].more.last().unwrap().replace("--join-address=", "");
    plans[1].seeds.push(closed.clone());
    let none_back = "inbound paths  none required by the reachability rules";
    assert_prints(
        &doctor(&plans[1]),
        0,
        &[none_back, "only a problem if the reachability rules require"],
    );
    let mut without_rules = plans[1].clone();
    without_rules.more.retain(|flag| flag != "--reach" && flag != TO_HUB);
    assert_prints(&doctor(&without_rules), 3, &["use the same --reach"]);
    assert!(hub.lists_count(0), "{:?}", hub.nodes());
    let namesake = Plan { name: plans[0].name.clone(), ..plans[1].clone() };
    assert_prints(&doctor(&namesake), 3, &["is taken by a running node"]);

    let _spokes = [plans[1].start(), plans[2].start()];
    assert_prints(&ask(&plans[1], "status --wait 2m --nodes 3"), 0, &[]);
    let not_called = format!("{closed} is skipped");
    assert_prints(
        &doctor(&plans[1]),
        0,
        &[&not_called, "outbound paths 1 of 1 working", none_back],
    );
    assert_prints(
        &doctor(&plans[0]),
        0,
        &["outbound paths none required by the reachability rules"],
    );
}

#[test]
fn the_suggestion_has_rules_for_the_pairs_that_work_and_says_what_it_lacks() {
    let suggest = |states: [&str; 3], line: &str| {
        let node = |name, role, state| json!({ "name": name, "state": state, "visible": state == "alive", "labels": { "role": role } });
        let row = |states: &str| json!({ "source": "", "states": states.split(' ').collect::<Vec<_>>(), "values": [] });
        // One document serves as the answer about the rules, and as the matrix.
        let answer = json!({
            "rules": [], "problems": [], "node": "hub", "as_of": "", "metric": "", "unit": "",
            "nodes": [node("hub", "hub", "alive"), node("a", "spoke", "alive"), node("b", "spoke", "alive"), node("c", "spoke", "dead")],
            "rows": states.map(row),
        });
        let server = answer_with(answer.to_string());
        let plan = Plan { api_port: server.port(), ..Plan::at("hub", server.ip()) };
        ask(&plan, line)
    };
    let spokes = ["self ok ok", "ok self timeout", "ok timeout self"];
    let output = suggest(spokes, "reach suggest");
    assert_exit(&output, 0, &["dead or not visible: c.", "4 of 6 paths work", "blocked by design"]);
    assert!(stdout(&output).starts_with("--reach '") && stdout(&output).contains("<->"));
    assert_eq!(
        parsed(&suggest(spokes, "reach --json suggest"))["reach"].as_array().unwrap().len(),
        1
    );
    let output = suggest(["self ok ok", "ok self ok", "ok ok self"], "reach suggest");
    assert_exit(&output, 0, &["you don't need any rules"]);
    assert_eq!(stdout(&output), "");
    let output = suggest(["self ok ok", "ok self unknown", "ok ok self"], "reach suggest");
    assert_exit(&output, 5, &["No results yet for 1 of 6 paths"]);
}
