//! Tests alerts with a real Alertmanager and with a webhook.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::support::kernel;
use crate::support::lab::{Lab, NameServer, ResolverFile, ip};
use crate::support::pki::{Authority, Directory, GOOD};
use crate::support::tools::{Running, program, said};
use crate::support::web::secured;
use crate::support::webhook::{Answer, Webhook};
use crate::support::{
    Bot, Plan, beside_others, bot_command, counted, eventually, free_port_at, get_with, mesh_of,
    own_address, patience, plans_with, secs, wait, wait_at_rest,
};
use serde_json::Value;

const MINUTE: Duration = secs(60);

/// Starts a mesh that sends alerts to this URL.
fn alerting(count: usize, url: &str) -> Vec<Bot> {
    mesh_of(&plans_with(count, &["--alert-url", &format!("{url}#wait=0s")]))
}

/// Lets an Alertmanager listen at an address and notify a webhook. Returns its address and port.
pub(crate) fn configure(
    alertmanager: &mut Command,
    address: IpAddr,
    directory: &Directory,
    notified: &Webhook,
    group_wait: &str,
) -> SocketAddr {
    let server = free_port_at(address);
    let config = format!(
        "route: {{ receiver: all, group_by: [alertname, mesh, incident], group_wait: {group_wait}, group_interval: 1s }}\n\
         receivers: [{{ name: all, webhook_configs: [{{ url: 'http://{}/' }}] }}]\n",
        notified.address
    );
    let config = directory.write("alertmanager.yml", &config);
    alertmanager.args([
        format!("--config.file={config}"),
        format!("--storage.path={}", directory.path("data")),
        format!("--web.listen-address={server}"),
        "--cluster.listen-address=".to_owned(),
    ]);
    server
}

/// The culprits of the critical alerts that an Alertmanager shows, sorted, once for each id. A busy
/// machine may cause warnings.
fn shown(server: SocketAddr) -> Option<Vec<String>> {
    let answer = get_with(server, "/api/v2/alerts", "").ok()?;
    let mut alerts: Vec<Value> = serde_json::from_str(&answer.body).ok()?;
    alerts.retain(|alert| alert["labels"]["severity"] == "critical");
    let mut ids = BTreeSet::new();
    alerts.retain(|alert| ids.insert(alert["labels"]["incident"].to_string()));
    let culprit = |alert: &Value| Some(alert["annotations"]["culprit"].as_str()?.to_owned());
    let mut culprits: Vec<_> = alerts.iter().filter_map(culprit).collect();
    culprits.sort();
    Some(culprits)
}

#[test]
fn alertmanager_shows_one_alert_for_a_fault_also_if_its_sender_dies_and_reports_its_end() {
    let _turn = beside_others();
    let Some(mut alertmanager) = program("prometheus-alertmanager") else { return };
    let (directory, notified) = (Directory::new(), Webhook::start());
    let server = configure(&mut alertmanager, own_address(), &directory, &notified, "1s");
    let mut bots = alerting(5, &format!("http://{server}"));
    let mut dead = vec![bots.pop().unwrap()];
    dead[0].kill();
    // The Alertmanager does not run yet. The first bot that tries to reach it dies, too.
    let fails = |bot: &Bot| counted(bot, "canary_alert_messages_total{result=\"failed\"}") > 0.0;
    let mut sender = None;
    let tried = wait(patience(MINUTE), || {
        sender = bots.iter().position(fails);
        sender.is_some()
    });
    assert!(tried.is_some(), "{}", bots[0].logged());
    dead.push(bots.remove(sender.unwrap()));
    dead[1].kill();
    let _alertmanager = Running::start(&mut alertmanager);
    let mut culprits: Vec<_> = dead.iter().map(|bot| bot.name().to_owned()).collect();
    culprits.sort();
    let arrived = wait(patience(MINUTE * 2), || shown(server).as_ref() == Some(&culprits));
    assert!(arrived.is_some(), "{:?}\n{}", shown(server), bots[0].logged());
    let _back: Vec<_> = dead.iter().map(|bot| bot.plan.start()).collect();
    let ended = wait(patience(MINUTE * 3), || shown(server).is_some_and(|shown| shown.is_empty()));
    assert!(ended.is_some(), "{:?}\n{}", shown(server), bots[0].logged());
    let count = |status: &str| {
        let got = notified.got.lock().unwrap();
        let critical =
            got.iter().filter(|message| message["commonLabels"]["severity"] == "critical");
        critical.filter(|message| message["status"] == status).count()
    };
    let reported = wait(MINUTE, || count("resolved") == 2);
    assert!(reported.is_some() && count("firing") == 2, "{:?}", notified.got);
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn each_receiver_gets_only_the_incidents_that_it_wants() {
    let _turn = beside_others();
    let [all, critical, patient] = [(); 3].map(|()| Webhook::start());
    let urls = format!(
        "--alert-url=http://{}/hook#wait=0s http://{}/hook#severity=critical&wait=0s http://{}/hook#wait=1h",
        all.address, critical.address, patient.address
    );
    let mut bots = mesh_of(&plans_with(3, &[&urls]));
    let mut dead = bots.pop().unwrap();
    dead.kill();
    let has =
        |receiver: &Webhook, start| receiver.texts().iter().any(|text| text.starts_with(start));
    eventually!(MINUTE, || has(&all, "Critical") && has(&critical, "Critical"));
    // A join target that does not answer is a warning.
    dead.plan.add(&[&format!("--target={}", free_port_at(own_address()))]);
    let _back = dead.plan.start();
    let warned = || has(&all, "Warning") && has(&critical, "Resolved");
    eventually!(MINUTE * 2, warned, "{:?}", all.texts());
    assert!(!has(&critical, "Warning"), "{:?}", critical.texts());
    // A wrong setting needs no wait.
    assert!(
        patient.texts().iter().all(|text| text.starts_with("Warning")),
        "{:?}",
        patient.texts()
    );
}

#[test]
fn a_webhook_gets_one_message_when_an_incident_opens_and_one_when_it_ends() {
    let _turn = beside_others();
    let webhook = Webhook::start();
    let url = format!("http://{}/hooks/a-secret", webhook.address);
    let mut bots = alerting(3, &url);
    let mut dead = bots.pop().unwrap();
    dead.kill();
    // A busy machine may cause warnings.
    let texts = || {
        let mut texts = webhook.texts();
        // The restarted bot may send the end. If it can't confirm the recovery, it repeats the
        // headline of the incident. A page without a wait may come before the cause is confirmed.
        texts.retain(|text| {
            text.contains("bot on bot-02 is down. bot-02 ")
                || text.contains("bot-02 is reachable again")
                || text.contains("bot on bot-02 was down")
        });
        texts
    };
    let is_shown =
        |start: &str, at: usize| texts().get(at).is_some_and(|text| text.starts_with(start));
    let opened = wait(patience(MINUTE), || is_shown("Critical: ", 0));
    assert!(opened.is_some(), "{:?}\n{}", webhook.texts(), bots[0].logged());
    // The turn of the second bot passes.
    let repeated = wait(secs(20), || texts().len() > 1);
    assert!(repeated.is_none(), "{:?}", webhook.texts());
    let _back = dead.plan.start();
    let ended = wait(patience(MINUTE), || is_shown("Resolved: ", 1));
    assert!(ended.is_some(), "{:?}\n{}", webhook.texts(), bots[0].logged());
    assert_eq!(texts().len(), 2, "{:?}", webhook.texts());
    assert!(bots.iter().all(|bot| !bot.logged().contains("a-secret")), "{}", bots[0].logged());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_receiver_gets_one_message_from_bots_whose_other_receivers_differ() {
    let _turn = beside_others();
    let webhooks = [(); 2].map(|()| Webhook::start());
    let urls = webhooks.each_ref().map(|hook| format!("http://{}/hook#wait=10s", hook.address));
    let mut plans = plans_with(3, &[&format!("--alert-url={}", urls[0])]);
    plans[1].add(&[&format!("--alert-url={}", urls[1])]);
    let mut bots = mesh_of(&plans);
    bots[2].kill();
    // A busy machine may cause warnings.
    let pages = || {
        let texts = webhooks.each_ref().map(Webhook::texts);
        texts.map(|texts| texts.iter().filter(|text| text.starts_with("Critical: ")).count())
    };
    eventually!(MINUTE, || pages().iter().all(|count| *count > 0), "{}", bots[0].logged());
    // The turn of the second bot passes.
    wait(secs(20), || pages() != [1, 1]);
    assert_eq!(pages(), [1, 1], "{:?}", webhooks[0].texts());
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn with_several_receivers_a_bot_that_never_saw_an_incident_ends_its_alert_by_the_same_id() {
    let _turn = beside_others();
    let webhooks = [(); 2].map(|()| Webhook::start());
    let urls = webhooks.each_ref().map(|hook| format!("http://{}/hook#wait=0s", hook.address));
    let mut plans = plans_with(2, &[&format!("--alert-url={}", urls.join(" "))]);
    let directory = Directory::new();
    plans.iter_mut().for_each(|plan| plan.add(&["--data-dir", &directory.path(&plan.name)]));
    let mut with_check = plans[0].clone();
    with_check.add(&[&format!("--check=tcp:{}", free_port_at(own_address()))]);
    let mut first = with_check.start();
    // A busy machine may cause other warnings.
    let of_check = |webhook: &Webhook| {
        let got = webhook.got.lock().unwrap();
        let mut incidents = got.iter().map(|message| &message["incident"]);
        let opened =
            incidents.find(|incident| incident["summary"].to_string().contains("been failing"));
        let id = opened.map(|incident| &incident["id"]);
        got.iter().filter(|message| Some(&message["incident"]["id"]) == id).count()
    };
    let all_have = |messages| webhooks.iter().all(|webhook| of_check(webhook) == messages);
    let has_stored = |plan: &Plan| {
        let files = std::fs::read_dir(directory.path(&plan.name)).into_iter().flatten().flatten();
        files.filter(|file| file.file_name().to_string_lossy().starts_with("alerts-")).count() >= 2
    };
    eventually!(MINUTE, || all_have(1) && has_stored(&plans[0]), "{:?}", webhooks[0].got);
    first.signal("TERM");
    assert!(first.ended(MINUTE).is_some());

    let bots = mesh_of(&plans);
    eventually!(MINUTE, || has_stored(&plans[1]));
    bots[0].signal("TERM");
    eventually!(MINUTE * 3, || all_have(2), "{:?}", webhooks[0].got);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_test_alert_tells_what_the_receiver_answers() {
    let webhook = Webhook::start();
    let test = |url: &str| {
        let mut command = bot_command();
        said(command.args(["alert", "test", "--name", "owl", "--alert-url", url]))
    };
    let address = webhook.address;
    let accepted = format!(
        "http://{address} accepted the test alert: 200 OK\n\
         http://{address} accepted the resolution: 200 OK\n\
         canary-bot: you passed --alert-url, so this command sent the test itself; \
         a running bot may use a different user, files or proxy\n"
    );
    assert_eq!(test(&format!("http://{address}/hooks/a-secret")), (true, accepted));
    assert_eq!(
        webhook.texts(),
        [
            "Warning: test alert. This is a test alert from canary-bot on owl. Nothing is wrong.",
            "Resolved: test alert. The test alert from canary-bot on owl has ended."
        ]
    );
    let nothing = free_port_at(own_address());
    let (works, text) = test(&format!("http://{nothing}/hooks/a-secret"));
    assert!(!works && text.contains("Connection refused") && !text.contains("a-secret"), "{text}");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn an_alert_is_sent_with_a_token_and_only_to_a_receiver_that_is_trusted() {
    let (directory, authority, address) =
        (Directory::new(), Authority::new("alerts"), own_address());
    let tls = secured(&authority.issue("hook", &[&address.to_string()], GOOD));
    let webhook = Webhook::start_at(address, Some(tls));
    let url = format!("https://{}/hook", webhook.address);
    let token = directory.write("token", "a-token-for-alerts\n");
    let test = |trusted: &Authority| {
        let ca = directory.write("ca.pem", &trusted.pem());
        let mut command = bot_command();
        command.args(["alert", "test", "--name", "owl", "--alert-url", &url]);
        said(command.args(["--alert-token-file", &token, "--push-ca-cert-path", &ca]))
    };
    let (works, text) = test(&Authority::new("another"));
    assert!(!works && webhook.texts().is_empty(), "{text}");
    let (works, text) = test(&authority);
    assert!(works, "{text}");
    assert_eq!(webhook.got.lock().unwrap()[0]["credentials"], "bearer a-token-for-alerts");
}

#[test]
fn an_alert_goes_through_the_proxy_or_directly_if_that_fails() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(1) else { return };
    let _resolver = ResolverFile::write(&lab, &lab.hosts[0], "");
    let [proxy, webhook] = [(); 2].map(|()| Webhook::start_at(lab.address(254), None));
    let (url, dead) = (format!("http://{}/hook", webhook.address), free_port_at(lab.address(254)));
    let test = |proxy: SocketAddr, exempt: &str| {
        let mut command = lab.command(1);
        command.env("http_proxy", format!("http://{proxy}")).env("no_proxy", exempt);
        let (works, text) =
            said(command.args(["alert", "test", "--name=owl", "--alert-url", &url]));
        assert!(works, "{text}");
    };
    let counts = || (proxy.texts().len(), webhook.texts().len());
    test(proxy.address, "example.net");
    assert_eq!(counts(), (2, 0));
    assert_eq!(proxy.got.lock().unwrap()[0]["request"], format!("POST {url} HTTP/1.1"));
    test(proxy.address, &format!("{}/24", lab.address(0)));
    assert_eq!(counts(), (2, 2));
    test(dead, "example.net");
    assert_eq!(counts(), (2, 4));
    // A proxy may say with any status that it does not know the receiver, or not answer at all.
    let unknown = Answer { status: "404 Not Found", ..Answer::OK };
    for (answer, count) in [(unknown, 6), (Answer { delay: MINUTE * 2, ..Answer::OK }, 8)] {
        test(
            Webhook::answering(free_port_at(lab.address(254)), None, answer).address,
            "example.net",
        );
        assert_eq!(counts(), (2, count));
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_receiver_that_answers_after_the_turn_of_the_next_bot_gets_one_message() {
    let _turn = beside_others();
    let slow = Answer { delay: secs(25), ..Answer::OK };
    let webhook = Webhook::answering(free_port_at(own_address()), None, slow);
    let mut bots = alerting(3, &format!("http://{}/hook", webhook.address));
    bots.pop().unwrap().kill();
    let count = || {
        webhook
            .texts()
            .iter()
            .filter(|text| text.starts_with("Critical: The bot on bot-02"))
            .count()
    };
    eventually!(MINUTE, || count() > 0, "{}", bots[0].logged());
    assert!(wait(secs(45), || count() > 1).is_none(), "{:?}", webhook.texts());
    let failed = |bot| counted(bot, "canary_alert_messages_total{result=\"failed\"}");
    assert_eq!(bots.iter().map(failed).sum::<f64>(), 0.0);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn each_replica_and_each_receiver_gets_the_alert_while_dns_and_another_receiver_are_down() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(1) else { return };
    let (near, far) = (lab.address(254), lab.address(253));
    let bridge = lab.hosts[0].strip_suffix("h1").unwrap();
    assert!(ip(&format!("addr add {far}/24 dev {bridge}")));
    let _resolver = ResolverFile::write(&lab, &lab.hosts[0], "");
    let name_server =
        NameServer::start(
            &lab,
            |name| if name == "am.example" { vec![253, 254] } else { vec![254] },
        );
    let (chat, first) = (Webhook::start_at(near, None), Webhook::start_at(near, None));
    let second = Webhook::listen(SocketAddr::new(far, first.address.port()), None);
    let dead = free_port_at(near);
    let urls = format!(
        "--alert-url=http://{dead}/hook http://am.example:{}#wait=30s,http://chat.example:{}/a?b=1,2#format=mattermost&wait=30s",
        first.address.port(),
        chat.address.port()
    );
    let more = vec![urls, format!("--check=tcp:{dead}")];
    let bot = Plan { more, ..Plan::at("host-1", lab.address(1)) }.start_by(lab.command(1));
    // The incident opens before the receivers' `wait` ends, so DNS is down when the alert is due.
    eventually!(MINUTE, || !bot.incidents().is_empty());
    name_server.fall_silent();
    let all_got = || [&chat, &first, &second].iter().all(|receiver| !receiver.texts().is_empty());
    eventually!(MINUTE, all_got, "{}", bot.logged());
    let message = chat.got.lock().unwrap()[0].clone();
    assert_eq!(message["text"], format!("**Critical: {dead} is down**"));
    let body = message["attachments"][0]["text"].as_str().unwrap();
    assert!(body.contains(&format!("[Open dashboard](http://{}/?incident=", bot.api())), "{body}");
    assert_eq!(message["request"], "POST /a?b=1,2 HTTP/1.1");
}

/// Starts the bots of a lab. The first `zone_a` hosts are in zone a, the others in zone b.
pub(crate) fn in_zones(lab: &Lab, zone_a: u8, more: impl Fn(u8) -> Vec<String>) -> Vec<Bot> {
    let start = |number: u8| {
        let zone = if number <= zone_a { "--label=zone=a" } else { "--label=zone=b" };
        lab.start_with(number, &[more(number), vec![zone.to_owned()]].concat())
    };
    let bots: Vec<_> = (1..).take(lab.hosts.len()).map(start).collect();
    // A fault before that would not be one of a known node.
    let is_green =
        |bot: &Bot| bot.verdict()["green"] == true && bot.verdict()["nodes"]["known"] == bots.len();
    let green = wait_at_rest(patience(MINUTE * 2), 3, || bots.iter().all(is_green));
    assert!(green.is_some(), "{}", bots[0].verdict());
    bots
}

/// Drops all packets between these hosts and those.
pub(crate) fn cut(lab: &Lab, these: &[u8], those: &[u8]) {
    for (hosts, sources) in [(these, those), (those, these)] {
        let sources: Vec<_> = sources.iter().map(|host| lab.address(*host).to_string()).collect();
        let rule = &format!("-A INPUT -s {} -j DROP", sources.join(","));
        // All hosts at once: a slow cut would look like several faults.
        std::thread::scope(|scope| {
            for host in hosts {
                scope.spawn(move || lab.iptables(*host, rule));
            }
        });
    }
}

#[test]
fn both_sides_of_a_partition_report_it_with_one_id_and_say_where_the_majority_is() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(5) else { return };
    let webhook = Webhook::start_at(lab.address(254), None);
    let bots = in_zones(&lab, 3, |number| {
        let member = [2, 3, 5].contains(&number).then(|| "--label=quorum=etcd".to_owned());
        member
            .into_iter()
            .chain([format!("--alert-url=http://{}/hook#wait=0s", webhook.address)])
            .collect()
    });
    cut(&lab, &[4, 5], &[1, 2, 3]);
    let ends = [
        "The etcd majority is on the zone a side (2 of 3 members).",
        "Only the zone a side can have the etcd majority (2 of 3 members), but this node can't \
         confirm it.",
    ];
    let id = |side: &[Bot]| {
        let is_of_side = |message: &&Value| {
            let text = message["text"].as_str().unwrap();
            side.iter().any(|bot| message["node"] == bot.name())
                && message["incident"]["kind"] == "partition"
                && (text.contains("etcd majority") || text.contains("majority of etcd"))
        };
        let got = webhook.got.lock().unwrap();
        got.iter().find(is_of_side).map(|message| message["incident"]["id"].clone())
    };
    let (one, other) = bots.split_at(3);
    let arrived = wait(patience(MINUTE * 2), || id(one).is_some() && id(other).is_some());
    assert!(arrived.is_some(), "{:#?}", webhook.texts());
    assert_eq!(id(one), id(other));
    for (bot, end) in [&bots[0], &bots[4]].into_iter().zip(ends) {
        // The page shows the advice below its headline.
        let has_advice = |incident: &Value| {
            incident["advice"].as_str().unwrap().ends_with(end.trim_end_matches('.'))
        };
        let is_shown =
            || bot.incidents().iter().any(has_advice) && bot.ask(&["status"]).1.contains(end);
        eventually!(MINUTE, is_shown, "{:#?}", bot.incidents());
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_alert_about_a_host_that_one_node_still_reaches_ends_with_the_way_in() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(6) else { return };
    let webhook = Webhook::start_at(lab.address(254), None);
    let bots =
        in_zones(&lab, 6, |_| vec![format!("--alert-url=http://{}/hook#wait=0s", webhook.address)]);
    cut(&lab, &[6], &[1, 2, 4, 5]);
    // Only the note about an unconfirmed cause may come between the advice and the links.
    let has_way_in = |text: &String| {
        text.split_once("log in with `ssh -J host-3 host-6`. ").is_some_and(|(_, rest)| {
            rest.starts_with("Open dashboard") || rest.starts_with("This affects ")
        })
    };
    let arrived = wait(patience(MINUTE * 2), || webhook.texts().iter().any(has_way_in));
    assert!(arrived.is_some(), "{:#?}\n{}", webhook.texts(), bots[0].verdict());
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_host_whose_cut_ends_while_it_connects_to_the_receiver_does_not_repeat_the_alert() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::FIREWALL]) {
        return;
    }
    let Some(lab) = Lab::build(3) else { return };
    let webhook = Webhook::start_at(lab.address(254), None);
    let url = format!("--alert-url=http://{}/hook#severity=critical", webhook.address);
    let _bots = in_zones(&lab, 3, |_| vec![url.clone()]);
    lab.iptables(3, "-A INPUT -j DROP");
    let count = |start| webhook.texts().iter().filter(|text| text.starts_with(start)).count();
    // At this time, the alert is due for the host that is cut off, too.
    eventually!(MINUTE * 2, || count("Critical: host-3") > 0);
    lab.iptables(3, "-F INPUT");
    eventually!(MINUTE * 2, || count("Resolved: host-3") > 0);
    assert_eq!(count("Critical: host-3"), 1, "{:#?}", webhook.texts());
}

/// How many runs happen at the same time. Each has six bots that mostly wait.
const SIDE_BY_SIDE: u64 = 6;

/// `CANARY_ALERT_RUNS` sets the number of runs. The simulator has many more of them.
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn alertmanager_shows_one_alert_for_each_fault_while_senders_are_killed_and_the_mesh_is_cut() {
    let _turn = beside_others();
    if program("prometheus-alertmanager").is_none()
        || kernel::lacks(&[kernel::NETWORK_NAMESPACES, kernel::FIREWALL])
    {
        return;
    }
    let runs: u64 = std::env::var("CANARY_ALERT_RUNS").map_or(2, |runs| runs.parse().unwrap());
    let (next, broken) = (AtomicU64::new(0), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..runs.min(SIDE_BY_SIDE) {
            scope.spawn(|| {
                let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                for seed in seeds.take_while(|seed| *seed < runs) {
                    let problem = broken_promise(seed);
                    eprintln!("run {seed}: {}", problem.as_deref().unwrap_or("kept"));
                    broken.lock().unwrap().extend(problem);
                }
            });
        }
    });
    assert_eq!(*broken.lock().unwrap(), [""; 0]);
}

/// Cuts a mesh in two or kills a bot, and kills a sender at a random moment. Returns what went
/// wrong.
fn broken_promise(seed: u64) -> Option<String> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut alertmanager = program("prometheus-alertmanager").unwrap();
    let lab = Lab::build(6).unwrap();
    let (directory, notified) = (Directory::new(), Webhook::start());
    let server = configure(&mut alertmanager, lab.address(254), &directory, &notified, "1s");
    let _alertmanager = Running::start(&mut alertmanager);
    eventually!(MINUTE, || shown(server).is_some());
    let mut bots = in_zones(&lab, 3, |_| vec![format!("--alert-url=http://{server}#wait=0s")]);
    let mut expected = BTreeSet::new();
    let is_cut = seed.is_multiple_of(2);
    if is_cut {
        cut(&lab, &[1, 2, 3], &[4, 5, 6]);
        // The senders begin when they see the incident.
        let is_seen = |bot: &Bot| bot.incidents().iter().any(|it| it["kind"] == "partition");
        wait_at_rest(patience(MINUTE * 2), 3, || bots.iter().any(is_seen));
        expected.insert("zone=a <-> rest".to_owned());
    } else {
        expected.insert(bots.swap_remove(rng.usize(..bots.len())).name().to_owned());
    }
    // The first bot that has sent a message is killed, or any bot if none has done so by then.
    let sent = |bot: &Bot| counted(bot, "canary_alert_messages_total{result=\"sent\"}") > 0.0;
    let mut sender = None;
    wait_at_rest(Duration::from_millis(rng.u64(..12_000)), 1, || {
        sender = bots.iter().position(sent);
        sender.is_some()
    });
    let sender = sender.unwrap_or_else(|| rng.usize(..bots.len()));
    expected.insert(bots.swap_remove(sender).name().to_owned());
    let expected = Some(Vec::from_iter(expected));
    wait_at_rest(patience(MINUTE * 3), 3, || shown(server) == expected);
    // The next bot has its turn, and the other side of the cut reports it.
    wait_at_rest(secs(20), 3, || shown(server) != expected);
    let got = notified.got.lock().unwrap();
    let alerts = got.iter().flat_map(|message| message["alerts"].as_array()).flatten();
    let alerts: BTreeSet<_> = alerts
        .map(|alert| format!("{} {}", alert["labels"], alert["annotations"]["summary"]))
        .collect();
    let shown = shown(server);
    (shown != expected).then(|| format!("seed {seed}: {shown:?}, not {expected:?}: {alerts:#?}"))
}

#[test]
fn a_silence_reaches_every_bot_marks_its_incident_and_survives_a_restart() {
    let _turn = beside_others();
    let directory = Directory::new();
    let operators = directory.write("operators", "a-token-of-an-operator\n");
    let url = format!("http://{}/hook", Webhook::start().address);
    let mut plans = plans_with(3, &["--operator-token-file", &operators, "--alert-url", &url]);
    plans[1].add(&["--data-dir", &directory.path("data")]);
    // The disk of the first bot is stalled: a pipe without a reader cannot be opened for writing.
    plans[0].add(&["--data-dir", &directory.path("stalled")]);
    std::fs::create_dir(directory.path("stalled")).unwrap();
    assert!(said(Command::new("mkfifo").arg(directory.path("stalled/silences.new"))).0);
    let mut bots = mesh_of(&plans);
    let silence = |bot: &Bot, words: &str| {
        let server = ["--server", &bot.api().to_string(), "--token-file", &operators];
        said(bot_command().arg("silence").args(words.split(' ')).args(server))
    };
    assert!(!silence(&bots[0], "list").1.contains("older version"));
    assert!(bots[0].ask(&["silence", "bot-02", "--for=1h", "x"]).1.contains("is read-only"));
    for (words, why) in [
        ("zone=x --for 2h uplink", "is not a node, label, check"),
        ("bot-01 bot-02 --for 2h", "followed by a reason"),
        ("--all --for 8d uplink", "at most 7 days"),
        ("--all --for 1h --from 2020-01-01 uplink", "would already be over"),
        ("--all --for 1h --from +40d uplink", "within 31 days"),
        ("end 12345678", "no active or scheduled silence"),
    ] {
        let (works, text) = silence(&bots[0], words);
        assert!(!works && text.contains(why), "{words}: {text}");
    }
    assert!(silence(&bots[0], "--all --for 1h --from +1d later").0);
    let (works, set) = silence(&bots[0], "bot-02 --for 2h --by ann uplink");
    assert!(works && set.starts_with("Silenced bot-02 from "), "{set}");
    bots[2].kill();
    let is_planned = |incident: &Value| {
        incident["planned"].as_str().is_some_and(|mark| mark.starts_with("uplink (ann, until "))
    };
    eventually!(MINUTE, || bots[1].incidents().iter().any(is_planned));
    assert_eq!(counted(&bots[1], "canary_node_silenced{node=\"bot-02\"}"), 1.0);
    assert!(bots[1].ask(&["events"]).1.contains("the silence for bot-02 by ann lasts until"));
    bots.iter_mut().take(2).for_each(Bot::kill);
    let alone = plans[1].start();
    let listed = || silence(&alone, "list --plain").1;
    eventually!(MINUTE, || listed().contains("active\tbot-02"));
    assert!(listed().contains("scheduled"), "{}", listed());
    assert!(silence(&alone, &format!("end {}", set.trim().rsplit(' ').next().unwrap())).0);
    assert!(!listed().contains("active"), "{}", listed());
}
