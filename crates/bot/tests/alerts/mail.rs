//! Tests e-mail receivers with a real mail server, aiosmtpd.

use std::net::{SocketAddr, TcpStream};

use canary_mesh_file::AdminKey;
use serde_json::{Value, json};

use crate::support::pki::{Authority, Directory, GOOD};
use crate::support::tools::{Running, aiosmtpd, said};
use crate::support::{
    Bot, TOKEN, assert_contains, beside_others, bot_command, eventually, free_port_at, get,
    get_json, mesh_of, own_address, plans_with, secs,
};

const LOGIN: &str = "bot@example.net:hush: pass word\n";

/// See `mail/server.py`. Its directory has the files `ca.pem` and `login`.
struct MailServer {
    address: SocketAddr,
    directory: Directory,
    _process: Running,
}

impl MailServer {
    fn start(mode: &str) -> Option<Self> {
        let mut python = aiosmtpd()?;
        let (directory, authority) = (Directory::new(), Authority::new("mail"));
        let address = free_port_at(own_address());
        let host = address.ip().to_string();
        let (certificate, key) = authority.issue("mail", &[&host], GOOD);
        directory.write("ca.pem", &authority.pem());
        directory.write("login", LOGIN);
        python.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/alerts/mail/server.py"));
        python.args([&host, &address.port().to_string(), mode]);
        python.args([directory.write("cert.pem", &certificate), directory.write("key.pem", &key)]);
        let process = Running::start(python.arg(directory.write("mailbox", "")));
        eventually!(secs(30), || TcpStream::connect(address).is_ok());
        Some(Self { address, directory, _process: process })
    }

    fn mails(&self) -> Vec<Value> {
        let lines = std::fs::read_to_string(self.directory.path("mailbox")).unwrap();
        lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    /// Runs `alert test` on a node with this name.
    fn test(&self, node: &str, scheme: &str, options: &str) -> (bool, String) {
        let options = options.replace("LOGIN", &self.directory.path("login"));
        let url = format!("{scheme}://{}#{options}", self.address);
        let mut command = bot_command();
        command.args(["alert", "test", "--name", node, "--alert-url", &url]);
        if !options.contains("tls=off") {
            command.args(["--push-ca-cert-path", &self.directory.path("ca.pem")]);
        }
        said(&mut command)
    }

    #[track_caller]
    fn assert_fails(&self, options: &str, why: &str) {
        let (works, text) = self.test("owl", "smtp", options);
        assert!(!works && text.contains(why) && !text.contains("hush"), "{options}: {text}");
        assert_eq!(self.mails(), [Value::Null; 0]);
    }
}

#[test]
fn a_test_alert_and_its_resolution_arrive_in_one_thread() {
    for (mode, scheme, options) in [
        ("starttls", "smtp", "token-file=LOGIN"),
        ("smtps", "smtps", "token-file=LOGIN"),
        ("plain", "smtp", "token-file=LOGIN&tls=off"),
        ("plain", "smtp", "tls=off&from=Canary%20Bot%20%3Cbot@example.net%3E"),
    ] {
        let Some(server) = MailServer::start(mode) else { return };
        let options = format!("to=a@example.net&to=b@example.net&{options}");
        let (works, text) = server.test("www.öwl Bcc: x@y", scheme, &options);
        assert!(works && text.contains("accepted the resolution: 250 Queued"), "{mode}: {text}");
        let [opened, ended] = &server.mails()[..] else { panic!("{:?}", server.mails()) };
        assert_eq!(opened["subject"], "Warning: test alert");
        assert_eq!(ended["subject"], "Resolved: test alert");
        assert_eq!(opened["from"], "Canary Bot <bot@example.net>");
        assert_eq!(opened["recipients"], json!(["a@example.net", "b@example.net"]));
        assert_eq!(opened["is_encrypted"], mode != "plain");
        assert_eq!(opened["login"].is_string(), options.contains("LOGIN"));
        assert_contains(opened["body"].as_str().unwrap(), &["on www.öwl Bcc: x@y. Nothing"]);
        assert_eq!(opened["references"].as_str().unwrap(), ended["in-reply-to"]);
        assert_ne!(opened["message-id"], ended["message-id"]);
    }
}

#[test]
fn nothing_is_sent_without_tls_or_to_a_server_that_is_not_trusted() {
    let Some(plain) = MailServer::start("plain") else { return };
    plain.assert_fails("to=a@example.net&token-file=LOGIN", "doesn't offer STARTTLS");
    let Some(stranger) = MailServer::start("starttls") else { return };
    stranger.directory.write("ca.pem", &Authority::new("another").pem());
    stranger.assert_fails("to=a@example.net&token-file=LOGIN", "cannot establish a TLS connection");
}

#[test]
fn a_refusal_says_why_and_one_bad_recipient_does_not_stop_the_others() {
    let Some(server) = MailServer::start("starttls") else { return };
    let wrong = server.directory.write("wrong", "bot@example.net:hush-hush");
    for (options, why) in [
        ("to=a@example.net", "refused the sender: 530"),
        (&format!("to=a@example.net&token-file={wrong}"), "refused the login: 535 (hidden) is"),
        ("to=nobody@example.net&token-file=LOGIN", "refused nobody@example.net: 550 5.1.1 No such"),
        ("to=nobody@example.net&to=later@example.net&token-file=LOGIN", "deferred later@"),
    ] {
        server.assert_fails(options, why);
    }
    let (_, text) =
        server.test("owl", "smtp", "to=nobody@example.net&to=a@example.net&token-file=LOGIN");
    assert_contains(&text, &["250 Queued, but the server refused nobody@example.net: 550"]);
    assert_eq!(server.mails()[0]["recipients"], json!(["a@example.net"]));
}

#[test]
#[ignore = "full tier: waits for a retry"]
fn a_deferred_recipient_gets_the_page_later_and_a_refused_one_is_a_setup_problem() {
    let _turn = beside_others();
    let Some(server) = MailServer::start("plain") else { return };
    let to = "to=a@example.net&to=greylisted@example.net&to=nobody@example.net";
    let url = format!("--alert-url=smtp://{}#tls=off&wait=0s&{to}", server.address);
    let mut bots = mesh_of(&plans_with(3, &[&url]));
    bots.pop().unwrap().kill();
    eventually!(secs(90), || server.mails().len() >= 2);
    let recipients = Vec::from_iter(server.mails().iter().map(|mail| mail["recipients"].clone()));
    assert_eq!(recipients, [json!(["a@example.net"]), json!(["greylisted@example.net"])]);
    eventually!(secs(30), || bots[0].ask(&["status"]).1.contains("refused by the mail server"));
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_server_that_hangs_is_given_up_on() {
    let Some(server) = MailServer::start("starttls") else { return };
    server.assert_fails("to=hang@example.net&token-file=LOGIN", "no response within 60 s");
}

#[test]
fn another_bot_resolves_an_alert_in_the_same_thread_with_the_login_from_the_mesh_file() {
    let _turn = beside_others();
    let Some(server) = MailServer::start("starttls") else { return };
    let (directory, admin) = (&server.directory, AdminKey::new([1; 32]));
    let key = format!("--admin-public-key={}", admin.public());
    let flags = [&key, "--push-ca-cert-path", &directory.path("ca.pem")];
    let mut bots = mesh_of(&plans_with(4, &flags));
    let mut file = String::new();
    for team in ["dba", "nobody", "later"] {
        file += &format!(
            "[[receiver]]\nname = '{team}'\nurl = 'smtp://{}'\nto = ['{team}@example.net']\n\
             from = 'canary@example.net'\ntoken-file = 'login'\nwait = '0s'\n",
            server.address
        );
    }
    let mut apply = bot_command();
    apply.args(["config", "apply", &directory.write("mesh.toml", &file)]);
    apply.args(["--server", &bots[0].api().to_string()]);
    apply.args(["--token-file", &directory.write("token", TOKEN)]);
    let (is_applied, text) = said(apply.env("CANARY_ADMIN_KEY", admin.reveal()));
    assert!(is_applied, "{text}");
    std::fs::remove_file(directory.path("login")).unwrap();

    let mut victim = bots.pop().unwrap();
    victim.kill();
    eventually!(secs(60), || mail_about(&server, "Critical", victim.name()).is_some());
    let opened = mail_about(&server, "Critical", victim.name()).unwrap();
    let body = opened["body"].as_str().unwrap();
    let sender = bots.iter().position(|bot| body.trim_end().ends_with(bot.name())).unwrap();
    let runbook = format!("http://{}/runbooks#canarynodeunreachable", bots[sender].api());
    assert_contains(body, &[&runbook]);
    assert_contains(&get(bots[sender].api(), "/runbooks").unwrap().body, &["CanaryNodeUnreach"]);
    for failure in ["refused by the mail server", "deferred by the mail server"] {
        eventually!(secs(60), || bots[0].ask(&["alert", "list"]).1.contains(failure));
    }
    let settings = bots[sender].ask(&["config", "get"]).1;
    assert_contains(&settings, &["from = \"canary@example.net\""]);
    assert!(!(settings + &bots[sender].logged()).contains("hush"));

    eventually!(secs(30), || bots.iter().all(knows_an_open_alert));
    bots[sender].signal("TERM");
    bots[sender].ended(secs(20)).unwrap();
    let _back = victim.plan.start();
    eventually!(secs(120), || mail_about(&server, "Resolved", victim.name()).is_some());
    let ended = mail_about(&server, "Resolved", victim.name()).unwrap();
    assert!(!ended["body"].as_str().unwrap().trim_end().ends_with(bots[sender].name()));
    assert_eq!(opened["references"].as_str().unwrap(), ended["references"]);
}

fn knows_an_open_alert(bot: &Bot) -> bool {
    let alerts = get_json(bot.api(), "/api/v2/alerts").unwrap_or_default();
    let mut receivers = alerts["receivers"].as_array().into_iter().flatten();
    receivers.any(|receiver| receiver["open"][0].is_object())
}

fn mail_about(server: &MailServer, state: &str, node: &str) -> Option<Value> {
    server.mails().into_iter().find(|mail| {
        let subject = mail["subject"].as_str().unwrap();
        subject.starts_with(state) && subject.contains(node)
    })
}
