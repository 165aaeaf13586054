//! Real bots take their checks and receivers from a mesh file, and from their own files, while they
//! run.
//! `deploy/host_guides.rs` does the same with hosts from `init` and `join`.

use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::MeshName;
use canary_history::when;
use canary_mesh_file::{AdminKey, Entry, Value};

use crate::support::lab::Lab;
use crate::support::old_bot::OldBot;
use crate::support::pki::Directory;
use crate::support::revisions::{send, sign, submit};
use crate::support::webhook::Webhook;
use crate::support::{
    Bot, TOKEN, assert_contains, assert_exit, beside_others, bot_command, eventually, get,
    get_json, mesh_of, plans, secs, settle, stdout, throughout,
};

const SOON: Duration = secs(20);
/// Nothing listens there.
const CLOSED: &str = "tcp:127.0.0.1:9";

fn admin() -> AdminKey {
    AdminKey::new([1; 32])
}

fn trusting(key: &AdminKey) -> String {
    format!("admin-public-key = '{}'\n", key.public())
}

fn check(name: &str, target: &str) -> String {
    format!("[[check]]\nname = '{name}'\ntarget = '{target}'\n")
}

/// Bots that each have a configuration file and a data directory.
struct Mesh {
    bots: Vec<Bot>,
    directory: Directory,
}

impl Mesh {
    fn start(configs: &[&str]) -> Self {
        let (directory, mut plans) = (Directory::new(), plans(configs.len()));
        for (plan, config) in plans.iter_mut().zip(configs) {
            let config = directory.write(&format!("{}.toml", plan.name), config);
            let data = directory.path(&plan.name);
            plan.add(&["--config", &config, "--data-dir", &data]);
        }
        directory.write("token", TOKEN);
        Self { bots: mesh_of(&plans), directory }
    }

    fn trusting(count: usize) -> Self {
        Self::start(&vec![trusting(&admin()).as_str(); count])
    }

    fn configure(&self, bot: usize, text: &str) {
        self.directory.write(&format!("{}.toml", self.bots[bot].name()), text);
    }

    fn applying(&self, bot: usize, text: &str) -> Command {
        let file = self.directory.write(&format!("mesh-{bot}.toml"), text);
        let mut command = bot_command();
        command.args(["config", "apply", &file, "--server", &self.bots[bot].api().to_string()]);
        command.args(["--token-file", &self.directory.path("token")]);
        command.env("CANARY_ADMIN_KEY", admin().reveal()).stdin(Stdio::null());
        command
    }

    /// Applies a file, and returns what the command prints.
    #[track_caller]
    fn apply(&self, text: &str, flags: &[&str]) -> String {
        let output = self.applying(0, text).args(flags).output().unwrap();
        assert_exit(&output, 0, &[]);
        stdout(&output)
    }

    fn refusal(&self, text: &str) -> Output {
        self.applying(0, text).output().unwrap()
    }

    #[track_caller]
    fn await_output(&self, bot: usize, command: &[&str], words: &str) {
        let said = || self.bots[bot].ask(command).1;
        eventually!(SOON, || said().contains(words), "no {words:?} in {}", said());
    }
}

fn in_force(bot: &Bot) -> serde_json::Value {
    get_json(bot.api(), "/api/v2/config").unwrap_or_default()
}

fn signed(number: u32, mesh: MeshName, target: &str, key: &AdminKey) -> Vec<u8> {
    let check = Entry { title: "only".into(), address: Value::public(target), ..Entry::default() };
    sign(number, mesh, vec![check], key)
}

#[test]
fn a_go_bot_does_not_keep_a_file_from_the_other_bots() {
    let _turn = beside_others();
    let mesh = Mesh::trusting(2);
    let plan = &mesh.bots[0].plan;
    let go_bot = OldBot::start_on("go", plan.address, &[plan.target()]);
    eventually!(SOON, || mesh.bots[0].measured_pairs().iter().any(|(source, _)| source == "go"));

    let output = mesh.apply(&check("db", CLOSED), &[]);
    assert_contains(
        &output,
        &["on all 2 nodes.\nNot on go: old (Go) bots don't use the mesh file."],
    );
    let (_, status) = mesh.bots[0].ask(&["status"]);
    assert!(!status.contains("revision"), "{status}");
    for bot in &mesh.bots {
        eventually!(SOON, || in_force(bot)["revision"]["number"] == 1);
    }
    go_bot.assert_well();
}

#[test]
fn a_file_adds_edits_and_removes_entries_on_all_bots_and_its_secrets_show_nowhere() {
    let _turn = beside_others();
    let (mesh, chat) = (Mesh::trusting(3), Webhook::start());
    let api = mesh.bots[0].api();
    mesh.directory.write("key", "hush-key-of-the-chat\r\n");
    let receiver = format!(
        "[[receiver]]\nname = 'chat'\nurl = 'http://{}/hush-path'\ntoken-file = 'key'\n",
        chat.address
    );
    let shop = check("shop", &format!("http://{api}/livez?hush-query"));
    let printer = check("printer", &format!("tcp:{api}")) + "from = ['bot-02']\n";

    let first = format!("{shop}{receiver}");
    let added = "+ check    shop\n+ receiver chat\n";
    assert_eq!(
        mesh.apply(&first, &["--dry-run"]),
        format!("{added}This was a dry run, so nothing was applied.\n")
    );
    assert!(in_force(&mesh.bots[0])["revision"].is_null());
    assert_eq!(mesh.apply(&first, &[]), format!("{added}Applied revision 1 on all 3 nodes.\n"));
    assert_eq!(mesh.apply(&first, &[]), "No changes. Revision 1 is in force on all 3 nodes.\n");
    mesh.await_output(1, &["checks"], "3 of 3");

    let second = format!("{shop}contains = 'ok'\n{printer}");
    assert_exit(&mesh.refusal(&second), 1, &["nothing was applied", "pass --confirm 'chat'"]);
    assert_eq!(
        mesh.apply(&second, &["--yes"]),
        "+ check    printer\n~ check    shop (contains)\n- receiver chat\nApplied revision 2 on \
         all 3 nodes.\n"
    );
    mesh.await_output(0, &["checks"], "1 of 1");
    mesh.await_output(
        2,
        &["events"],
        "added check printer, edited check shop (contains) and removed receiver chat",
    );

    assert_exit(&mesh.refusal("reach = ['role=hbu<->*']"), 1, &["would split the mesh"]);
    mesh.apply(&format!("reach = ['bot-01<->*']\n{first}"), &[]);
    for bot in &mesh.bots {
        let stored = mesh.directory.0.join(bot.name()).join("mesh-file.secret");
        assert_eq!(stored.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        let mut public = bot.logged() + &bot.ask(&["config", "get"]).1;
        for path in ["config", "events", "alerts", "checks", "setup", "nodes", "verdict"] {
            public += &get(bot.api(), &format!("/api/v2/{path}")).unwrap().body;
        }
        public += &get(bot.api(), "/metrics").unwrap().body;
        assert!(!public.contains("hush"), "{public}");
    }
    assert_eq!(chat.texts(), [""; 0]);
}

/// What a dry run asks to have confirmed.
fn to_confirm(mesh: &Mesh, text: &str) -> String {
    let output = mesh.applying(0, text).arg("--dry-run").output().unwrap();
    assert_exit(&output, 0, &[]);
    let said = String::from_utf8_lossy(&output.stderr);
    let flags = said.split_once("without a question, pass ").unwrap_or_default().1;
    flags.trim().replace("--confirm ", "").replace('\'', "")
}

#[test]
fn apply_only_asks_about_what_a_revision_newly_keeps_the_mesh_from_hearing() {
    let _turn = beside_others();
    let (mut mesh, pager) = (Mesh::trusting(3), Webhook::start());
    let api = mesh.bots[0].api();
    let receiver = |name: &str| {
        format!("[[receiver]]\nname = '{name}'\nurl = 'http://{}/to-{name}'\n", pager.address)
    };
    let (db, oncall) = (check("db", CLOSED), receiver("oncall"));
    let cache = check("cache", &format!("http://{api}/livez"));
    let file = [
        db.clone(),
        cache.clone(),
        check("shop", &format!("tcp:{api}")) + "from = ['bot-01']\nlabel = ['team=web']\n",
        check("printer", "tcp:127.0.0.1:10") + "from = ['nobody']\n",
        oncall.clone(),
        receiver("chat"),
        receiver("team") + "only = ['shop', 'retired']\n",
        "[[maintenance]]\ncovers = ['team=web']\nevery = 'Sunday 02:00'\nfor = '1m'\n".to_owned(),
        "reason = 'patching'\n".to_owned(),
    ]
    .concat();
    assert_eq!(to_confirm(&mesh, &file), "printer retired");
    assert_exit(
        &mesh.applying(0, &file).arg("--confirm=printer").output().unwrap(),
        1,
        &["retired"],
    );
    mesh.apply(&file, &["--confirm=printer", "--confirm=retired", "--confirm=other"]);
    eventually!(SOON, || to_confirm(&mesh, &file.replace(&db, "")) == "db");
    mesh.bots[2].kill();
    mesh.await_output(0, &["nodes", "--plain"], "dead");

    let twins = check("db-1", CLOSED) + &check("db-2", CLOSED) + "every = '1m'\n";
    for (old, new, expected) in [
        (&*oncall, "", "oncall"),
        (&oncall, &receiver("pager"), "oncall"),
        ("name = 'oncall'", "name = 'pager'", ""),
        ("to-oncall", "to-another", ""),
        (&cache, "", ""),
        ("name = 'db'", "name = 'postgres'", ""),
        (CLOSED, "tcp:127.0.0.1:11", ""),
        (&db, &twins, "db"),
        ("name = 'shop'", "name = 'store'", "shop"),
        ("label = ['team=web']", "", "team=web"),
        ("['bot-01']", "['bot-1']", "shop"),
        ("['bot-01']", "['bot-02']", ""),
        ("name = 'printer'", "name = 'plotter'", ""),
    ] {
        assert_eq!(to_confirm(&mesh, &file.replace(old, new)), expected, "{old} becomes {new}");
    }
}

#[test]
fn a_mesh_that_gets_a_name_keeps_running_its_file() {
    let _turn = beside_others();
    let mut mesh = Mesh::trusting(2);
    mesh.apply(&check("db", CLOSED), &[]);
    mesh.bots.iter_mut().for_each(Bot::kill);
    (0..2).for_each(|bot| mesh.configure(bot, &(trusting(&admin()) + "mesh-name = 'prod'")));
    mesh.bots = mesh.bots.iter().map(|bot| bot.plan.start()).collect();
    settle(&mesh.bots);
    mesh.await_output(1, &["checks"], "db");
    assert!(!mesh.bots[0].ask(&["status"]).1.contains("revision"));
    assert_eq!(mesh.apply(&check("db", CLOSED), &[]), "Applied revision 2 on all 2 nodes.\n");
}

#[test]
fn apply_fails_unless_some_bot_can_store_the_revision() {
    let _turn = beside_others();
    let mesh = Mesh::trusting(2);
    // A bot writes this file first, and then renames it.
    let blocked = |bot: &Bot| mesh.directory.0.join(bot.name()).join("mesh-file.new");
    std::fs::create_dir_all(blocked(&mesh.bots[0])).unwrap();
    mesh.apply(&check("first", CLOSED), &[]);
    std::fs::create_dir_all(blocked(&mesh.bots[1])).unwrap();
    let second = check("second", CLOSED);
    assert_exit(&mesh.refusal(&second), 1, &["revision 2 is in force, but no bot could store it"]);
    std::fs::remove_dir(blocked(&mesh.bots[1])).unwrap();
    eventually!(SOON, || mesh.refusal(&second).status.success());
}

#[test]
fn a_forged_older_truncated_or_oversized_file_changes_nothing() {
    let _turn = beside_others();
    let mesh = Mesh::trusting(2);
    let (bot, own) = (&mesh.bots[0], MeshName::default);
    assert_eq!(submit(bot, &signed(5, own(), CLOSED, &admin())), 200);
    let next = signed(6, own(), CLOSED, &admin());
    let mut changed = next.clone();
    changed[60] ^= 1;
    for (what, file, status) in [
        ("another key", signed(6, own(), CLOSED, &AdminKey::new([2; 32])), 403),
        ("another mesh", signed(6, "other".parse().unwrap(), CLOSED, &admin()), 403),
        ("a changed bit", changed, 403),
        ("truncated", next[..next.len() - 1].to_vec(), 403),
        ("empty", Vec::new(), 403),
        ("older", signed(4, own(), CLOSED, &admin()), 409),
        ("the same number", signed(5, own(), "tcp:127.0.0.1:10", &admin()), 409),
        ("oversized", [next.clone(), vec![0; 500_000]].concat(), 413),
        ("an invalid check", signed(6, own(), "nonsense", &admin()), 422),
        (
            "a file of the host",
            signed(6, own(), "http://127.0.0.1:9/#body-file=/none", &admin()),
            422,
        ),
    ] {
        assert_eq!(submit(bot, &file), status, "{what}");
        assert_eq!(in_force(bot)["revision"]["number"], 5, "{what}");
    }
    assert_eq!(submit(bot, &next), 200);
    eventually!(SOON, || in_force(&mesh.bots[1])["revision"]["number"] == 6);
}

#[test]
fn a_stored_or_relayed_revision_loads_without_the_entries_that_a_bot_cannot_run() {
    let _turn = beside_others();
    let mut mesh = Mesh::trusting(2);
    let checks = [("later", "later:127.0.0.1"), ("known", CLOSED)].map(|(name, target)| Entry {
        title: name.into(),
        address: Value::public(target),
        options: [("name".to_owned(), vec![Value::public(name)])].into(),
    });
    let file = sign(7, MeshName::default(), checks.into(), &admin());
    assert_eq!(submit(&mesh.bots[0], &file), 422);

    mesh.bots[0].kill();
    let stored = mesh.directory.path(&format!("{}/mesh-file.secret", mesh.bots[0].name()));
    std::fs::write(stored, STANDARD.encode(file)).unwrap();
    mesh.bots[0] = mesh.bots[0].plan.start();
    let warning = "skipping the check later in the mesh file";
    for (index, bot) in mesh.bots.iter().enumerate() {
        eventually!(SOON, || in_force(bot)["revision"]["number"] == 7);
        mesh.await_output(index, &["checks"], "known");
        assert_contains(&in_force(bot)["problems"].to_string(), &[warning]);
        bot.wait_for_log(SOON, warning);
    }
    mesh.await_output(1, &["status"], "can't run all of the configured checks");
}

#[test]
fn a_bot_that_is_killed_at_any_moment_starts_with_the_old_revision_or_the_new_one() {
    let _turn = beside_others();
    let mut mesh = Mesh::trusting(1);
    let file = |number| signed(number, MeshName::default(), CLOSED, &admin());
    assert_eq!(submit(&mesh.bots[0], &file(1)), 200);
    for round in 0..20 {
        let (bot, before) =
            (&mesh.bots[0], in_force(&mesh.bots[0])["next_revision"].as_u64().unwrap());
        let mut stream = send(bot, &file(before as u32));
        // The response takes a few milliseconds, so the rounds cover the time before and after it.
        stream.set_read_timeout(Some(Duration::from_micros(1 + round * round * 40))).unwrap();
        let is_confirmed = stream.read(&mut [0]).is_ok();
        mesh.bots[0].kill();
        mesh.bots[0] = mesh.bots[0].plan.start();
        eventually!(SOON, || !in_force(&mesh.bots[0]).is_null());
        let after = in_force(&mesh.bots[0])["revision"]["number"].as_u64().unwrap();
        assert!(
            after == before || after == before - 1 && !is_confirmed,
            "{after} in round {round}"
        );
    }
}

#[test]
fn a_damaged_stored_file_is_replaced_from_a_peer() {
    let _turn = beside_others();
    let mut mesh = Mesh::trusting(2);
    mesh.apply(&check("db", CLOSED), &[]);
    mesh.bots[1].kill();
    let stored = mesh.directory.0.join("bot-01/mesh-file.secret");
    let whole = std::fs::read(&stored).unwrap();
    std::fs::write(&stored, &whole[..100]).unwrap();
    mesh.bots[1] = mesh.bots[1].plan.start();
    mesh.bots[1].wait_for_log(SOON, "cannot use the stored mesh file");
    eventually!(SOON, || std::fs::read(&stored).unwrap() == whole);
}

#[test]
fn of_two_people_who_apply_at_once_one_wins_everywhere_and_the_other_is_told() {
    let _turn = beside_others();
    let mesh = Mesh::trusting(3);
    for round in 0..4 {
        let names = [0, 2].map(|bot| format!("of-{bot}-in-{round}"));
        let running = [0, 1].map(|who| {
            let mut command = mesh.applying(who * 2, &check(&names[who], CLOSED));
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
        });
        let outputs = running.map(|child| child.wait_with_output().unwrap());
        let text = in_force(&mesh.bots[1])["text"].as_str().unwrap().to_owned();
        let winner = usize::from(text.contains(&names[1]));
        assert_exit(&outputs[winner], 0, &[]);
        assert!(mesh.bots.iter().all(|bot| in_force(bot)["text"] == text));
        // On a busy machine, one command may finish before the other begins.
        let loser = &outputs[1 - winner];
        if !stdout(&outputs[winner]).contains(&format!("- check    {}", names[1 - winner])) {
            assert_exit(loser, 1, &["revision"]);
        }
    }
}

#[test]
fn nodes_without_the_key_are_named_and_a_new_key_takes_over_without_a_restart() {
    let _turn = beside_others();
    let (old, new) = (trusting(&admin()), AdminKey::new([2; 32]));
    let mesh = Mesh::start(&[&old, &old, ""]);
    let output = mesh.refusal(&check("db", CLOSED));
    assert_exit(&output, 6, &[]);
    assert_contains(
        &stdout(&output),
        &["on 2 of 3 nodes.", "Not on bot-02: admin-public-key isn't set."],
    );
    mesh.await_output(1, &["status"], "bot-02 isn't running revision 1");

    for bot in 0..3 {
        mesh.configure(bot, &trusting(&new));
    }
    let has_new_key = |bot| in_force(bot)["admin_public_key"] == new.public().to_string();
    eventually!(SOON, || mesh.bots.iter().all(has_new_key));
    assert_eq!(in_force(&mesh.bots[1])["revision"]["number"], 1);
    assert_exit(&mesh.refusal(""), 1, &["only accepts files from a different key"]);
    let output =
        mesh.applying(1, &check("db", CLOSED)).env("CANARY_ADMIN_KEY", new.reveal()).output();
    assert_contains(&stdout(&output.unwrap()), &["Applied revision 2 on all 3 nodes."]);
}

#[test]
fn a_bot_rereads_its_own_file_and_keeps_its_entries_while_that_is_invalid() {
    let _turn = beside_others();
    let mesh = Mesh::start(&["", ""]);
    let open = format!("tcp:{}", mesh.bots[1].api());
    let has = |name: &str| in_force(&mesh.bots[0])["local_text"].as_str().unwrap().contains(name);
    mesh.configure(0, &check("first", &open));
    mesh.await_output(1, &["checks"], "first");

    mesh.configure(0, &(check("second", &open) + "timeuot = '2s'\n"));
    mesh.await_output(1, &["status"], "wouldn't start with them");
    throughout(secs(3), || assert!(has("first") && !has("second")));

    // A file that keeps changing only counts on a signal.
    let third = check("third", &open);
    throughout(secs(4), || {
        mesh.configure(0, &third);
        assert!(has("first"));
    });
    mesh.bots[0].signal("HUP");
    eventually!(secs(1), || has("third"));
    mesh.await_output(0, &["events"], "added check third and removed check first");
    eventually!(SOON, || !mesh.bots[1].ask(&["status"]).1.contains("settings"));
}

#[test]
fn entries_move_into_the_file_during_an_outage_without_a_second_page() {
    let _turn = beside_others();
    let (pager, secrets) = (Webhook::start(), Directory::new());
    let key = secrets.write("key", "the-key-of-the-pager");
    let url = format!("http://{}/hook", pager.address);
    let only_key = trusting(&admin());
    let local = format!(
        "{only_key}check = ['{CLOSED}#name=db']\nalert-url = '{url}#token-file={key}&wait=5s'"
    );
    let mut mesh = Mesh::start(&[&local, &local, &local]);
    eventually!(secs(90), || pager.texts().len() == 1);

    let receiver = format!(
        "[[receiver]]\nname = 'oncall'\nurl = '{url}'\ntoken-file = '{key}'\nwait = '5s'\n"
    );
    let mistyped = mesh.applying(0, &receiver.replace("/hook", "//hook")).arg("--dry-run").output();
    assert_exit(&mistyped.unwrap(), 0, &["it will be notified twice"]);
    mesh.apply(&(check("db", CLOSED) + "every = '5s'\n" + &receiver), &[]);
    mesh.await_output(0, &["status"], "override the mesh file's check db");
    mesh.apply(&(check("db", CLOSED) + &receiver), &[]);
    for bot in 0..3 {
        mesh.configure(bot, &only_key);
        eventually!(SOON, || in_force(&mesh.bots[bot])["local_text"] == "");
    }
    mesh.apply(&(check("db", CLOSED) + &receiver.replace("oncall", "on-call")), &[]);
    mesh.bots.iter_mut().for_each(Bot::kill);
    mesh.bots = mesh.bots.iter().map(|bot| bot.plan.start()).collect();
    settle(&mesh.bots);
    // An alert that had lost its check or receiver would end after a minute.
    throughout(secs(80), || assert_eq!(pager.texts().len(), 1, "{:#?}", pager.texts()));
    assert_contains(&mesh.bots[2].ask(&["alert", "list"]).1, &["on-call", "1 open"]);
}

#[test]
fn an_edited_receiver_gets_the_open_alert_and_both_forms_get_its_end_even_after_a_restart() {
    let _turn = beside_others();
    let (mut mesh, old, new) = (Mesh::trusting(1), Webhook::start(), Webhook::start());
    let database = plans(1).remove(0);
    let file = |pager: &Webhook| {
        let url = format!("http://{}/hush-path", pager.address);
        check("db", &format!("tcp:{}", database.target()))
            + &format!("[[receiver]]\nname = 'oncall'\nurl = '{url}'\nwait = '5s'\n")
    };
    mesh.apply(&file(&old), &[]);
    eventually!(secs(90), || old.texts().len() == 1);
    mesh.apply(&file(&new), &[]);
    eventually!(secs(60), || new.texts().len() == 1);

    let stored = mesh.directory.0.join("bot-00/former-receivers.secret");
    assert_eq!(stored.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    mesh.bots[0].kill();
    mesh.bots[0] = mesh.bots[0].plan.start();
    mesh.await_output(0, &["incidents"], "db");
    let _repaired = std::net::TcpListener::bind(database.target()).unwrap();
    for pager in [&old, &new] {
        let is_resolved = || pager.texts().last().is_some_and(|text| text.contains("Resolved"));
        eventually!(secs(180), is_resolved, "{:#?}", pager.texts());
    }
    eventually!(secs(120), || std::fs::read_to_string(&stored).unwrap().is_empty());
}

#[test]
fn apply_refuses_plain_http_and_a_mesh_without_tls_except_on_loopback() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(1) else { return };
    let directory = Directory::new();
    let bot = lab.start_with(1, &[format!("--admin-public-key={}", admin().public())]);
    eventually!(SOON, || !in_force(&bot).is_null());
    let output = bot_command()
        .args(["config", "apply", &directory.write("mesh.toml", &check("db", CLOSED))])
        .args([
            "--server",
            &bot.api().to_string(),
            "--token-file",
            &directory.write("token", TOKEN),
        ])
        .env("CANARY_ADMIN_KEY", admin().reveal())
        .output();
    assert_exit(&output.unwrap(), 1, &["uses plain HTTP"]);
    assert_eq!(submit(&bot, &signed(1, MeshName::default(), CLOSED, &admin())), 409);
    assert!(in_force(&bot)["revision"].is_null());
}

#[test]
fn a_team_hears_about_its_own_checks_except_during_its_maintenance_window() {
    let _turn = beside_others();
    let (mesh, dba, everyone) = (Mesh::trusting(3), Webhook::start(), Webhook::start());
    let mut file = String::new();
    for (name, port, team) in
        [("postgres", 9, "dba"), ("printer", 10, "office"), ("backup", 11, "ops")]
    {
        file += &(check(name, &format!("tcp:127.0.0.{port}:9"))
            + &format!("label = ['team={team}']\n"));
    }
    let started = when::date_time(canary_net::clock::wall());
    file += &format!(
        "[[receiver]]\nname = 'dba'\nurl = 'http://{}/hook'\nwait = '5s'\nonly = ['team=dba', \
         'team=ops']\n\
         [[receiver]]\nname = 'all'\nurl = 'http://{}/hook'\nwait = '5s'\n\
         [[maintenance]]\ncovers = ['team=ops']\nevery = 'day {}'\nfor = '1h'\nreason = \
         'patching'\n",
        dba.address,
        everyone.address,
        &started["2027-01-08 ".len()..],
    );
    assert_contains(&mesh.apply(&file, &[]), &["+ maintenance patching"]);

    eventually!(
        secs(90),
        || everyone.texts().concat().contains("printer") && !dba.texts().is_empty(),
        "{:?}",
        dba.texts()
    );
    let [page] = &dba.texts()[..] else { panic!("{:?}", dba.texts()) };
    assert!(page.contains("postgres") && !page.contains("printer"), "{page}");
    mesh.await_output(1, &["alert", "list", "--plain"], "filtered");
    mesh.await_output(2, &["silence", "list"], "active");
    mesh.await_output(2, &["events"], "the silence for team=ops by the mesh file lasts until");
    mesh.await_output(1, &["checks", "--json"], r#""team": "dba""#);
    mesh.await_output(0, &["report", "team=dba"], "postgres: ");
    mesh.await_output(0, &["report", "team=dba", "--html"], "postgres");
    assert_contains(
        &get(mesh.bots[0].api(), "/metrics").unwrap().body,
        &[r#"name="postgres",team="dba"} 1"#],
    );

    let (is_sent, said) = mesh.bots[0].ask(&["alert", "test", "dba"]);
    assert!(is_sent && dba.texts().len() == 3, "{said}");
    assert!(!everyone.texts().concat().contains("test alert"));
    mesh.await_output(1, &["alert", "list"], "tested: test alert");
    assert_contains(
        &mesh.bots[0].ask(&["alert", "test", "bda"]).1,
        &["no receiver has that name", "dba"],
    );
}
