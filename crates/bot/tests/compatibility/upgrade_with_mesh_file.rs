//! Upgrades a mesh that takes its checks and its receiver from a mesh file, during an outage.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Stdio;

use canary_core::MeshName;
use canary_mesh_file::Entry;
use serde_json::{Value, json};
use socket2::{Domain, Socket, Type};

use crate::support::pki::Directory;
use crate::support::revisions::{send, sign};
use crate::support::tools::said;
use crate::support::webhook::Webhook;
use crate::support::{
    Bot, beside_others, eventually, free_port_at, get_json, own_address, patience, plans_with,
    settle, stdout, throughout, wait,
};
use crate::{
    ALL_TURNS, MESSAGE, Program, REPEATED_WITHIN, STEP, assert_messages, includes, messages,
    restart_as_current, silence, silences, wait_for_messages,
};

const BOTS: usize = 4;

/// A service that passes a TCP check until it's dropped.
fn service(address: SocketAddr) -> Socket {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.set_reuse_address(true).unwrap();
    socket.bind(&address.into()).unwrap();
    // Nothing accepts the connections, so the queue must hold them all.
    socket.listen(4096).unwrap();
    socket
}

fn check(name: &str, address: SocketAddr) -> String {
    format!("[[check]]\nname = '{name}'\ntarget = 'tcp:{address}'\nevery = '2s'\n")
}

/// The checks that a bot lists, by the text that identifies them in metrics and in the history.
fn checks(bot: &Bot) -> BTreeMap<String, Value> {
    let answer = get_json(bot.api(), "/api/v2/checks").unwrap_or_default();
    let mut checks = BTreeMap::new();
    for check in answer["checks"].as_array().into_iter().flatten() {
        let id = check["check"].as_str().unwrap().to_owned();
        assert!(checks.insert(id, check.clone()).is_none(), "a check is listed twice: {answer}");
    }
    checks
}

/// What a bot must still know after an upgrade.
fn state(bot: &Bot) -> Value {
    let config = get_json(bot.api(), "/api/v2/config").unwrap_or_default();
    let mut results = BTreeMap::new();
    for (id, check) in checks(bot) {
        let summary = json!([check["name"], check["labels"], check["state"], check["failed"]]);
        results.insert(id, summary);
    }
    let mut incidents = bot.incidents();
    // A busy machine may cause warnings.
    incidents.retain(|incident| incident["severity"] == "critical");
    let mut incidents = Vec::from_iter(incidents.iter().map(|incident| incident["id"].to_string()));
    incidents.sort();
    let mut silences = silences(bot);
    for silence in silences.iter_mut().filter_map(Value::as_object_mut) {
        // Each bot derives these from the silence's age, so they differ by milliseconds.
        silence.retain(|field, _| !["from", "until"].contains(&field.as_str()));
    }
    json!({
        "revision": config["revision"],
        "checks": results,
        "incidents": incidents,
        "silences": silences,
    })
}

struct Mesh {
    bots: Vec<Bot>,
    directory: Directory,
}

impl Mesh {
    /// Starts released bots that trust a new administrator's key.
    fn start() -> Self {
        let directory = Directory::new();
        let operators = directory.write("operators", "a-token-of-an-operator\n");
        let mut new_key = Program::Released.command();
        let key = new_key.args(["config", "new-key", &directory.path("admin-key")]);
        let key = stdout(&key.output().unwrap());
        let flags = ["--operator-token-file", &operators, "--admin-public-key", key.trim()];
        let mut bots = Vec::new();
        for mut plan in plans_with(BOTS, &flags) {
            plan.add(&["--data-dir", &directory.path(&plan.name)]);
            bots.push(plan.start_by(Program::Released.command()));
        }
        settle(&bots);
        Self { bots, directory }
    }

    /// Applies a mesh file through one bot, and expects the command to print this line.
    #[track_caller]
    fn apply(&self, program: Program, through: usize, file: &str, line: &str) {
        let mut command = program.command();
        command.args(["config", "apply", &self.directory.write("mesh.toml", file)]);
        command.args(["--server", &self.bots[through].api().to_string()]);
        command.args(["--token-file", &self.directory.path("operators")]);
        command.args(["--key-file", &self.directory.path("admin-key")]);
        let (is_applied, text) = said(command.stdin(Stdio::null()));
        assert!(is_applied && text.contains(line), "{text}");
    }

    /// Waits until every bot lists a check with these values.
    #[track_caller]
    fn await_check(&self, expected: &Value) {
        for bot in &self.bots {
            eventually!(
                MESSAGE,
                || checks(bot).values().any(|check| includes(check, expected)),
                "{} lacks {expected}: {:#?}",
                bot.name(),
                checks(bot)
            );
        }
    }

    #[track_caller]
    fn await_state(&self, expected: &Value) {
        for bot in &self.bots {
            eventually!(
                MESSAGE,
                || state(bot) == *expected,
                "{} has {:#}\ninstead of {expected:#}",
                bot.name(),
                state(bot)
            );
        }
    }

    /// Upgrades these bots one by one. After each, all bots must be back in their earlier state.
    fn upgrade(&mut self, indexes: [usize; 2]) {
        let before = state(&self.bots[0]);
        self.await_state(&before);
        for index in indexes {
            restart_as_current(&mut self.bots[index]);
            self.await_state(&before);
        }
    }
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn a_mesh_file_its_open_alert_and_a_silence_survive_the_upgrade() {
    let _turn = beside_others();
    let (mut mesh, receivers) = (Mesh::start(), [Webhook::start()]);
    let [db, cache, shop] = [(); 3].map(|()| free_port_at(own_address()));
    let [db_service, cache_service, _shop_service] = [db, cache, shop].map(service);
    let first = format!(
        "{}label = ['team=dba']\n{}[[receiver]]\nname = 'pager'\nurl = 'http://{}/hook'\n",
        check("db", db),
        check("cache", cache),
        receivers[0].address
    );
    mesh.apply(Program::Released, 0, &first, "Applied revision 1 on all 4 nodes.");
    mesh.await_check(&json!({ "name": "db", "state": "ok", "labels": { "team": "dba" } }));
    mesh.await_check(&json!({ "name": "cache", "state": "ok" }));

    // Only the silence keeps the cache from paging.
    silence(Program::Released, &mesh.bots[0], "cache", &mesh.directory.path("operators"));
    drop(cache_service);
    mesh.await_check(&json!({ "name": "cache", "failed": BOTS }));
    throughout(ALL_TURNS, || assert_messages(&receivers, &[]));
    drop(db_service);
    wait_for_messages(&receivers, 1);
    let [_, id] = messages(&receivers[0]).remove(0);
    let opened = ["incident_opened".to_owned(), id.clone()];
    let closed = ["incident_closed".to_owned(), id];
    mesh.await_check(&json!({ "name": "db", "failed": BOTS }));
    // A sender that stops at the moment of its delivery can't tell the others.
    throughout(STEP / 3, || assert_messages(&receivers, &[&opened]));
    assert_eq!(silences(&mesh.bots[0]).len(), 1);

    mesh.upgrade([0, 1]);
    let before = state(&mesh.bots[0]);
    mesh.apply(Program::Current, 0, &first, "No changes. Revision 1 is in force on all 4 nodes.");
    let second = format!("{first}{}", check("shop", shop));
    mesh.apply(Program::Current, 0, &second, "+ check    shop\nApplied revision 2 on all 4 nodes.");
    mesh.await_check(&json!({ "name": "shop", "state": "ok" }));
    let after = state(&mesh.bots[0]);
    for part in ["checks", "incidents", "silences"] {
        assert!(includes(&after[part], &before[part]), "{before:#}\nbecame {after:#}");
    }
    throughout(ALL_TURNS, || assert_messages(&receivers, &[&opened]));

    mesh.upgrade([2, 3]);
    throughout(REPEATED_WITHIN, || assert_messages(&receivers, &[&opened]));

    let _db_service = service(db);
    wait_for_messages(&receivers, 2);
    throughout(ALL_TURNS, || assert_messages(&receivers, &[&opened, &closed]));
}

#[test]
#[ignore = "full tier: needs the binary of the last release"]
fn a_file_that_the_last_release_cannot_run_is_refused_with_the_bots_to_upgrade() {
    let _turn = beside_others();
    let mut mesh = Mesh::start();
    let key = std::fs::read_to_string(mesh.directory.path("admin-key")).unwrap().parse().unwrap();
    let address = canary_mesh_file::Value::public("later:127.0.0.1");
    let check = Entry { title: "new".into(), address, ..Entry::default() };
    let file = sign(1, MeshName::default(), vec![check], &key);
    let last = mesh.bots[BOTS - 1].name().to_owned();
    let waits =
        format!("{last} still runs 0.6, which doesn't support the check new; upgrade it first");

    // No release knows this check, so it's merely invalid once nothing has to wait.
    for (upgraded, expected) in
        [(0..BOTS - 1, &*waits), (BOTS - 1..BOTS, "the check new is invalid")]
    {
        mesh.bots[upgraded].iter_mut().for_each(restart_as_current);
        settle(&mesh.bots);
        let mut response = String::new();
        let is_refused = wait(patience(STEP), || {
            response = std::io::read_to_string(send(&mesh.bots[0], &file)).unwrap();
            response.contains(expected)
        });
        assert!(is_refused.is_some(), "{response}");
    }
}
