//! Tests TLS and tokens with real bots: which peers are admitted, and how certificates and tokens
//! are replaced while the bots run.

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Output};
use std::sync::Arc;
use std::time::Duration;

use crate::support::pki::{Authority, Directory, GOOD, Kind, flags, mutual, self_signed};
use crate::support::puppet::{join_request, node, post};
use crate::support::{
    Bot, Plan, assert_contains, assert_exit, base64, beside_others, bot_command, counted,
    eventually, failures, get, get_with, keep_measuring, mesh_of, plans, plans_at, runtime, secs,
    status_of, stderr, tls_client, tls_server, tls_stream, trust, trust_exactly, unix_now, wait,
};

const SOON: Duration = secs(10);

/// Sends one call over TLS and HTTP/1.1. Returns an error if the connection is refused at any time.
fn call_tls(
    address: SocketAddr,
    client: Arc<rustls::ClientConfig>,
    method: &str,
    body: &[u8],
) -> std::io::Result<(u16, String)> {
    let mut stream = tls_stream(address, client)?;
    stream.write_all(&post(&format!("mesh.v2.MeshService/{method}"), "close", body))?;
    let mut answer = Vec::new();
    match stream.read_to_end(&mut answer) {
        // Some servers close the connection without a TLS goodbye. Earlier data is still valid.
        Err(error) if answer.is_empty() => return Err(error),
        _ => {}
    }
    let answer = String::from_utf8_lossy(&answer).into_owned();
    Ok((status_of(&answer)?, answer))
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn five_bots_form_a_mesh_in_mutual_mode() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let bots = mesh_of(&mutual(&directory, &authority, 5));
    for bot in &bots {
        let series = "canary_probe_phase_duration_seconds_sum{target=\"bot-01\",phase=\"tls\"}";
        assert!(counted(bot, series) > 0.0 || bot.name() == "bot-01");
        assert!(failures(bot) < 1.0, "{} failed to measure a node", bot.name());
    }
    // Every bot publishes the TLS parameters and the certificate expiry of all bots.
    let has_all = |bot: &Bot| {
        let agreed = counted(bot, "canary_node_tls_info{") > 4.5;
        let day = 86400.0;
        let left = counted(bot, "canary_node_certificate_expiry_timestamp_seconds{") / 5.0
            - unix_now().as_secs_f64();
        agreed && (29.0 * day..30.1 * day).contains(&left)
    };
    let metrics = || get(bots[0].api(), "/metrics").unwrap().body;
    eventually!(SOON * 3, || bots.iter().all(has_all), "{}", metrics());
    let info = "canary_node_tls_info{node=\"bot-03\",version=\"TLSv1.3\",group=\"x25519\"}";
    assert_contains(&metrics(), &[info]);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn five_bots_form_a_mesh_with_optional_client_certificates() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let mut plans = mutual(&directory, &authority, 5);
    plans.iter_mut().for_each(|plan| plan.add(&["--client-auth", "optional"]));
    let _bots = mesh_of(&plans);
    // The bot admits a peer without a certificate, but not a peer with a wrong one.
    let (address, ca) = (plans[0].mesh(), authority.pem());
    assert_eq!(call_tls(address, tls_client(&ca, None), "Identify", &[]).unwrap().0, 200);
    let foreign = Authority::new("another authority").issue("x", &["x"], GOOD);
    assert!(call_tls(address, tls_client(&ca, Some(&foreign)), "Identify", &[]).is_err());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn five_bots_share_one_certificate_that_signed_itself() {
    let _turn = beside_others();
    let directory = Directory::new();
    let mut plans = plans(5);
    let own = self_signed("all of us", &[&plans[0].address.to_string()]);
    for plan in &mut plans {
        plan.more = flags(&directory, &plan.name, &own.0, &own);
        trust_exactly(plan.api(), &own.0);
    }
    mesh_of(&plans);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_bot_behind_a_name_with_many_addresses_needs_a_certificate_for_the_name() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let mut plans = plans_at(IpAddr::from([127, 0, 0, 1]), 2);
    let seeds: Vec<_> =
        plans.iter().map(|plan| format!("dns:localhost:{}", plan.mesh_port)).collect();
    for plan in &mut plans {
        // The certificates have no IP address, only the name `localhost`.
        let own = authority.issue(&plan.name, &["localhost"], GOOD);
        plan.more = flags(&directory, &plan.name, &authority.pem(), &own);
        plan.add(&["--join-address", "localhost"]);
        plan.seeds = seeds.clone();
        trust_exactly(plan.api(), &own.0);
    }
    let _bots = mesh_of(&plans);
    let mut stranger = plans_at(plans[0].address, 1).remove(0);
    let own = authority.issue("stranger", &["somebody-else"], GOOD);
    stranger.more = flags(&directory, "stranger", &authority.pem(), &own);
    stranger.add(&["--join-address", "somebody-else"]);
    stranger.seeds = vec![format!("dns:localhost:{}", stranger.mesh_port)];
    let (name, seeds) = ("seeker".to_owned(), stranger.seeds.clone());
    let seeker = Plan { name, seeds, ..plans[0].on_free_ports() };
    // The bot at this address has a certificate for another name.
    let (_stranger, seeker) = (stranger.start(), seeker.start());
    seeker.wait_for_log(SOON * 2, "not valid for name");
}

/// Starts a proxy that terminates TLS with this certificate and forwards the bytes.
fn proxy(address: IpAddr, own: &(String, String), behind: SocketAddr) -> u16 {
    let acceptor = tokio_rustls::TlsAcceptor::from(tls_server(own));
    let listener = TcpListener::bind((address, 0)).unwrap();
    listener.set_nonblocking(true).unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        let runtime = runtime();
        runtime.block_on(async move {
            let listener = tokio::net::TcpListener::from_std(listener).unwrap();
            while let Ok((stream, _)) = listener.accept().await {
                let acceptor = acceptor.clone();
                tokio::spawn(async move {
                    let mut front = acceptor.accept(stream).await?;
                    let mut back = tokio::net::TcpStream::connect(behind).await?;
                    tokio::io::copy_bidirectional(&mut front, &mut back).await.map(|_| ())
                });
            }
        });
    });
    port
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn five_bots_form_a_mesh_behind_proxies_with_a_token() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let mut plans = plans(5);
    let ca = directory.write("ca.pem", &authority.pem());
    let token = directory.write("token", "a-secret-of-the-mesh\n");
    let own = authority.issue("edge", &[&plans[0].address.to_string()], GOOD);
    let proxies: Vec<_> = plans.iter().map(|plan| proxy(plan.address, &own, plan.mesh())).collect();
    for (plan, port) in plans.iter_mut().zip(&proxies) {
        let join = format!("{}:{port}", plan.address);
        plan.seeds =
            proxies.iter().take(2).map(|port| format!("https://{}:{port}", plan.address)).collect();
        plan.add(&["--ca-cert-path", &ca, "--join-address", &join, "--mesh-token-file", &token]);
    }
    let bots = mesh_of(&plans);
    // The port behind the proxy has no TLS. The mesh token protects it.
    let (status, _) = crate::support::puppet::call(plans[0].mesh(), "Identify", &[]).unwrap();
    assert_eq!(status, 401);
    assert!(bots[0].refusals("mesh_token") >= 1.0);
}

#[test]
fn clients_without_a_valid_certificate_are_refused() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let plans = mutual(&directory, &authority, 2);
    let bots = mesh_of(&plans);
    let (address, ca) = (plans[0].mesh(), authority.pem());
    let host = plans[0].address.to_string();
    let issue = |kind| authority.issue("stranger", &["stranger", &host], kind);
    let good = issue(GOOD);
    assert_eq!(
        call_tls(address, tls_client(&ca, Some(&good)), "Identify", &[]).unwrap().0,
        200,
        "the control is refused"
    );
    let refused = [
        ("no certificate", None),
        (
            "another authority",
            Some(Authority::new("the authority").issue("stranger", &["stranger"], GOOD)),
        ),
        ("expired", Some(issue(Kind { days: (-9, -1), ..GOOD }))),
        ("not valid yet", Some(issue(Kind { days: (1, 9), ..GOOD }))),
        ("for servers only", Some(issue(Kind { client: false, ..GOOD }))),
    ];
    for (why, own) in &refused {
        let before = bots[0].refusals("mesh_handshakes_failed");
        let answer = call_tls(address, tls_client(&ca, own.as_ref()), "Identify", &[]);
        assert!(answer.is_err(), "{why}: admitted");
        assert!(bots[0].refusals("mesh_handshakes_failed") > before, "{why}: not counted");
    }
    // Plain text gets no answer on the mesh port, and a hint on the API port.
    for (port, expected) in [(plans[0].mesh_port, ""), (plans[0].api_port, "HTTP/1.1 400")] {
        let mut stream = TcpStream::connect((plans[0].address, port)).unwrap();
        stream.set_read_timeout(Some(SOON)).unwrap();
        stream.write_all(b"GET /livez HTTP/1.1\r\nHost: bot\r\n\r\n").unwrap();
        let mut answer = Vec::new();
        let _ = stream.read_to_end(&mut answer);
        let answer = String::from_utf8_lossy(&answer);
        assert!(answer.starts_with(expected) && !answer.contains("200"), "{answer}");
        assert!(!expected.is_empty() || !answer.starts_with("HTTP"), "{answer}");
    }
    // The API does not request client certificates, but always requires a token.
    assert_eq!(get(bots[0].api(), "/api/v1/nodes").unwrap().status, 200);
    assert_eq!(get_with(bots[0].api(), "/api/v1/nodes", "").unwrap().status, 401);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_client_that_claims_another_name_than_its_certificate_is_refused() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let plans = mutual(&directory, &authority, 2);
    let bots = mesh_of(&plans);
    let (address, ca) = (plans[0].mesh(), authority.pem());
    // This client has a valid certificate of the mesh, but only for its own name.
    let own = authority.issue("mallory", &["mallory"], GOOD);
    let join = join_request(&node("bot-77", "127.0.0.1:9", 1, 77));
    let (status, answer) = call_tls(address, tls_client(&ca, Some(&own)), "Join", &join).unwrap();
    assert_eq!(status, 403, "{answer}");
    assert!(answer.contains("mallory") && answer.contains("bot-77"), "{answer}");
    assert!(bots[0].refusals("mesh_impostor") >= 1.0);
    // With its own name, the bot accepts the request. The answer says that the client's target
    // cannot be reached.
    let join = join_request(&node("mallory", "127.0.0.1:9", 1, 78));
    assert_eq!(call_tls(address, tls_client(&ca, Some(&own)), "Join", &join).unwrap().0, 200);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_bot_of_another_authority_stays_outside_and_says_why() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let mut plans = mutual(&directory, &authority, 3);
    let other = Authority::new("another authority");
    let own = other.issue("bot-02", &["bot-02", &plans[2].address.to_string()], GOOD);
    plans[2].more = flags(&directory, "foreign", &other.pem(), &own);
    trust(plans[2].api(), &other.pem());
    let bots = mesh_of(&plans[..2]);
    let foreign = plans[2].start();
    foreign.wait_for_log(SOON * 3, "TLS handshake failed");
    eventually!(SOON, || counted(&foreign, "canary_mesh_targets_failing") >= 1.0);
    assert_eq!(bots[0].nodes().unwrap().len(), 1);
    assert!(foreign.nodes().unwrap().is_empty());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_mesh_token_that_is_wrong_or_missing_keeps_a_bot_outside_and_is_rotated_without_restart() {
    let _turn = beside_others();
    let directory = Directory::new();
    let mut plans = plans(3);
    let files: Vec<_> =
        (0..2).map(|number| directory.write(&format!("token-{number}"), "old-token\n")).collect();
    for (plan, file) in plans.iter_mut().zip(&files) {
        plan.add(&["--mesh-token-file", file]);
    }
    plans[2].add(&["--mesh-token", "wrong-token"]);
    let bots = mesh_of(&plans[..2]);
    let refused_bot = plans[2].start();
    refused_bot.wait_for_log(SOON * 3, "the mesh token is missing or wrong");
    eventually!(SOON, || counted(&refused_bot, "canary_mesh_targets_failing") >= 1.0);
    assert_eq!(bots[0].nodes().unwrap().len(), 1);
    let log = refused_bot.logged();
    assert!(!log.contains("wrong-token") && !log.contains("old-token"), "a token is in the log");
    // First, both tokens are accepted. Then bots send the new one. Finally, the old one is no
    // longer accepted.
    let rotate = |text: &str, counter: f64| {
        (0..2).for_each(|number| drop(directory.write(&format!("token-{number}"), text)));
        let read = wait(SOON, || {
            bots.iter().all(|bot| counted(bot, "canary_reloads_total{result=\"done\"}") >= counter)
        });
        assert!(read.is_some(), "the files were not read again");
    };
    rotate("old-token\nnew-token\n", 1.0);
    rotate("new-token\nold-token\n", 2.0);
    rotate("new-token\n", 3.0);
    keep_measuring(&bots, 3.0, SOON * 2);
    assert!(bots.iter().all(|bot| failures(bot) < 1.0), "a probe failed by the rotation");
}

#[test]
fn a_set_is_swapped_while_it_is_used_and_one_that_does_not_work_is_not() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let mut plans = mutual(&directory, &authority, 3);
    plans.iter_mut().for_each(|plan| plan.add(&["--probe-interval", "200ms"]));
    let bots = mesh_of(&plans);
    let (address, ca) = (plans[0].mesh(), authority.pem());
    let stranger = authority.issue("stranger", &["stranger"], GOOD);
    let presented = || presented(address, tls_client(&ca, Some(&stranger)));
    let before = presented();
    for plan in &plans {
        let own = authority.issue(&plan.name, &[&plan.name, &plan.address.to_string()], GOOD);
        // A certificate without its key is invalid, and the bot must keep the old pair.
        directory.write(&format!("{}.pem", plan.name), &own.0);
        eventually!(
            SOON,
            || counted(&bots[0], "canary_reload_broken") > 0.0 || plan.name != "bot-00",
            "no metric says so"
        );
        if plan.name == "bot-00" {
            assert_eq!(presented(), before, "half a set is in force");
        }
        directory.write(&format!("{}-key.pem", plan.name), &own.1);
    }
    let taken = wait(SOON, || presented() != before).unwrap();
    assert!(taken <= secs(5), "{taken:?}");
    eventually!(SOON, || bots.iter().all(|bot| counted(bot, "canary_reload_broken") < 1.0));
    keep_measuring(&bots, 21.0, SOON);
    for bot in &bots {
        assert!(failures(bot) < 1.0, "{} failed to measure a node", bot.name());
    }
    assert!(counted(&bots[0], "canary_tls_certificate_expiry_timestamp_seconds") > 1.7e9);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_set_that_does_not_work_yet_is_tried_again() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let plans = mutual(&directory, &authority, 2);
    let mut bots = mesh_of(&plans);
    let (address, ca) = (plans[0].mesh(), authority.pem());
    let stranger = authority.issue("stranger", &["stranger"], GOOD);
    let presented = || presented(address, tls_client(&ca, Some(&stranger)));
    let before = presented();
    let own = authority.issue_ahead("bot-00", &["bot-00", &plans[0].address.to_string()], 8);
    directory.write("bot-00.pem", &own.0);
    directory.write("bot-00-key.pem", &own.1);
    eventually!(SOON, || counted(&bots[0], "canary_reload_broken") > 0.0, "no metric says so");
    assert_eq!(presented(), before);
    // From here on, only the time changes.
    eventually!(SOON * 2, || presented() != before, "it is not in force");
    eventually!(SOON, || counted(&bots[0], "canary_reload_broken") < 1.0);
    // A requested reload happens immediately, even if no file has changed.
    let done = counted(&bots[0], "canary_reloads_total{result=\"done\"}");
    bots[0].signal("HUP");
    eventually!(SOON, || counted(&bots[0], "canary_reloads_total{result=\"done\"}") > done);
    assert!(bots[0].running());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_authorities_of_the_system_are_read_again_at_a_signal() {
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let system = directory.write("system.pem", &authority.pem());
    let mut plan = plans(1).remove(0);
    plan.add(&["--tls", "edge"]);
    let mut command = bot_command();
    command.env("SSL_CERT_FILE", &system).env_remove("SSL_CERT_DIR");
    let bot = plan.start_by(command);
    let is_broken = || counted(&bot, "canary_reload_broken") > 0.0;
    assert!(wait(SOON, || get(bot.api(), "/livez").is_ok()).is_some() && !is_broken());
    directory.write("system.pem", "");
    bot.signal("HUP");
    eventually!(SOON, is_broken, "nothing is read");
    directory.write("system.pem", &authority.pem());
    eventually!(SOON, || !is_broken(), "what does not work is not tried again");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_file_that_hangs_delays_no_measurement() {
    let _turn = beside_others();
    let directory = Directory::new();
    let mut plans = plans(2);
    for plan in &mut plans {
        let file = directory.write(&format!("{}-token", plan.name), "of-the-mesh\n");
        plan.more =
            ["--mesh-token-file", &file, "--probe-interval", "200ms"].map(str::to_owned).to_vec();
    }
    let bots = mesh_of(&plans);
    // Opening the pipe blocks, because nothing ever writes to it.
    let pipe = directory.path("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    std::fs::rename(&pipe, directory.path("bot-00-token")).unwrap();
    // Waits longer than the interval in which files are checked.
    keep_measuring(&bots[..1], 31.0, SOON * 2);
    assert!(bots.iter().all(|bot| failures(bot) < 1.0), "a probe failed");
}

/// Returns the certificate that a server currently presents.
fn presented(address: SocketAddr, client: Arc<rustls::ClientConfig>) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).unwrap();
    let mut session = rustls::ClientConnection::new(client, address.ip().into()).unwrap();
    while session.is_handshaking() {
        session.complete_io(&mut stream).unwrap();
    }
    session.peer_certificates().unwrap()[0].to_vec()
}

fn dry_run(more: &[String]) -> Output {
    bot_command()
        .args(["--name", "owl", "--join-address", "owl.example.net:443", "--dry-run"])
        .args(more)
        .output()
        .unwrap()
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn each_mistake_in_the_certificates_stops_the_start_and_is_named() {
    let (directory, authority, other) =
        (Directory::new(), Authority::new("the authority"), Authority::new("another authority"));
    let ca = authority.pem();
    let issue = |kind| authority.issue("owl", &["owl.example.net"], kind);
    let good = issue(GOOD);
    let check = |name: &str, ca: &str, own: &(String, String), expected: &[&str]| {
        let code = if expected.is_empty() { 0 } else { 2 };
        assert_exit(&dry_run(&flags(&directory, name, ca, own)), code, expected);
    };
    check("good", &ca, &good, &[]);
    check("several", &format!("{}{ca}", other.pem()), &good, &[]);
    let alone = self_signed("owl", &["owl.example.net"]);
    check("self", &alone.0, &alone, &[]);
    let other_key = (good.0.clone(), issue(GOOD).1);
    check(
        "mismatch",
        &ca,
        &other_key,
        &["mismatch-key.pem does not match", "mismatch.pem", "CN=owl"],
    );
    let [expired, early] = [(-9, -1), (1, 9)].map(|days| issue(Kind { days, ..GOOD }));
    check("expired", &ca, &expired, &["expired.pem", "CN=owl", "expired on"]);
    check("early", &ca, &early, &["early.pem", "CN=owl", "not valid before"]);
    let unsigned = ["foreign.pem", "CN=owl", "not signed by the CA in", "foreign-ca.pem"];
    check("foreign", &other.pem(), &good, &unsigned);
    let server = issue(Kind { client: false, ..GOOD });
    check("server", &ca, &server, &["server.pem", "as a client", "clientAuth"]);
    let client = issue(Kind { server: false, ..GOOD });
    check("client", &ca, &client, &["client.pem", "as a server", "serverAuth"]);
    let swan = authority.issue("owl", &["swan.example.net"], GOOD);
    check("name", &ca, &swan, &["name.pem", "owl.example.net", "swan.example.net"]);
    check("empty", "", &good, &["empty-ca.pem contains no certificate"]);
    let garbage = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    check("garbage", garbage, &good, &["garbage-ca.pem"]);
    let keyless = (good.0.clone(), good.0.clone());
    check("keyless", &ca, &keyless, &["keyless-key.pem contains no private key"]);
    for (given, expected) in [
        (vec!["--ca-cert-path", "/nowhere/ca.pem"], "/nowhere/ca.pem"),
        (vec!["--ca-cert-path", ""], "--ca-cert-path: the path is empty"),
        (vec!["--ca-cert-path", ",", "--tls", "edge"], "--ca-cert-path: the path is empty"),
        (
            vec!["--config", &directory.write("empty.toml", "ca-cert-path = []\n")],
            "the path is empty",
        ),
        (vec!["--ca-cert", ""], "no certificate"),
        (vec!["--server-cert-path", "/c"], "without its key"),
        (vec!["--server-key-path", "/k"], "without its certificate"),
        (vec!["--server-key", "not base64"], "not valid base64"),
        (
            vec!["--tls", "mutual"],
            "--tls mutual requires --ca-cert-path and --server-cert-path and --server-key-path",
        ),
        (vec!["--tls", "none", "--ca-cert-path", &directory.path("good-ca.pem")], "conflicts"),
        (vec!["--client-auth", "optional"], "--client-auth"),
        (vec!["--target", "https://swan:1"], "no CA to verify it with"),
        (
            vec!["--ca-cert-path", &directory.path("good-ca.pem"), "--target", "http://swan:1"],
            "only connects over TLS",
        ),
        (vec!["--proxy-address", "nobody"], "--proxy-address"),
        (vec!["--mesh-token", "two words"], "--mesh-token"),
        (vec!["--mesh-token-file", "/nowhere/token"], "/nowhere/token"),
    ] {
        let output = dry_run(&given.iter().map(|&part| part.to_owned()).collect::<Vec<_>>());
        let said = stderr(&output);
        assert_eq!(output.status.code(), Some(2), "{given:?}: {said}");
        assert!(said.contains(expected), "{given:?}: {said}");
        assert!(
            !said.contains("two words") && !said.contains("not base64\""),
            "a secret is repeated: {said}"
        );
    }
    // All certificates and keys as base64, with every type of key that openssl writes.
    let inline = |flag: &str, text: &str| [format!("--{flag}"), base64(text)];
    let all =
        [inline("ca-cert", &ca), inline("server-cert", &good.0), inline("server-key", &good.1)]
            .concat();
    let output = dry_run(&all);
    assert_exit(&output, 0, &[]);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_development_authority_and_a_token_are_made_and_work() {
    let directory = Directory::new();
    let run = |arguments: &[&str]| bot_command().args(arguments).output().unwrap();
    let place = directory.path("dev");
    let hosts = "owl,owl.example.net,127.0.0.1";
    assert_exit(&run(&["tls", "dev", "--directory", &place, hosts, "swan"]), 0, &[]);
    let at = |name: &str| directory.path(&format!("dev/{name}"));
    let [ca, own, key] = ["ca.pem", "owl.pem", "owl-key.pem"].map(at);
    let own = ["--ca-cert-path", &ca, "--server-cert-path", &own, "--server-key-path", &key];
    let output = dry_run(&own.map(str::to_owned));
    assert!(output.status.success(), "{}", stderr(&output));
    let again = run(&["tls", "dev", "--directory", &place, "owl"]);
    assert_eq!(again.status.code(), Some(1), "what is there was overwritten");
    let token = directory.path("token");
    assert!(run(&["token", "new", &token]).status.success());
    use std::os::unix::fs::PermissionsExt as _;
    for secret in [&token, &at("owl-key.pem"), &at("ca-key.pem")] {
        let mode = std::fs::metadata(secret).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{secret}");
    }
    assert_eq!(std::fs::read_to_string(&token).unwrap().trim().len(), 64);
    assert_eq!(run(&["token", "new", &token]).status.code(), Some(1));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_plain_http_request_to_an_api_with_tls_gets_a_hint() {
    let _turn = beside_others();
    let directory = Directory::new();
    let run = |arguments: &[&str]| bot_command().args(arguments).output().unwrap();
    let mut plan = plans(1).remove(0);
    let names = format!("owl,{}", plan.address);
    assert!(run(&["tls", "dev", "--directory", &directory.path(""), &names]).status.success());
    for (flag, file) in [
        ("--ca-cert-path", "ca.pem"),
        ("--server-cert-path", "owl.pem"),
        ("--server-key-path", "owl-key.pem"),
    ] {
        plan.more.extend([flag.to_owned(), directory.path(file)]);
    }
    let bot = plan.start();
    let url = format!("http://{}", bot.api());
    for command in ["check", "status"] {
        let learns = || {
            let output = run(&[command, "--server", &url]);
            let said = [output.stdout, output.stderr].concat();
            !output.status.success() && String::from_utf8_lossy(&said).contains("use https://")
        };
        eventually!(secs(20), learns, "{command}");
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn check_expects_a_certificate_for_the_join_address_and_liveness_accepts_any() {
    let _turn = beside_others();
    let directory = Directory::new();
    let plan = plans(1).remove(0);
    let make = ["tls", "dev", "--directory", &directory.path(""), &format!("owl,{}", plan.address)];
    assert!(bot_command().args(make).output().unwrap().status.success());
    let command = |arguments: &[&str]| {
        let mut command = bot_command();
        command.args(arguments).stderr(std::process::Stdio::piped()).envs([
            ("MESH_LISTEN_ADDRESS", plan.address.to_string()),
            ("MESH_LISTEN_PORT", plan.mesh_port.to_string()),
            ("MESH_API_PORT", plan.api_port.to_string()),
            ("MESH_CA_CERT_PATH", directory.path("ca.pem")),
            ("MESH_SERVER_CERT_PATH", directory.path("owl.pem")),
            ("MESH_SERVER_KEY_PATH", directory.path("owl-key.pem")),
        ]);
        command
    };
    let code = |command: &mut Command| command.output().unwrap().status.code();
    let liveness = ["check", "--help", "--liveness"];
    assert_eq!(code(&mut command(&liveness)), Some(3));
    let anywhere = command(&["check"]).env("MESH_LISTEN_ADDRESS", "0.0.0.0").output().unwrap();
    let said = String::from_utf8_lossy(&anywhere.stdout);
    assert!(said.contains("https://") && !said.contains("https://0.0.0.0"), "{said}");
    let bot = plan.start_bare(command(&["--name=owl", "--token=only-for-this-test"]));
    eventually!(secs(20), || code(&mut command(&["check"])) == Some(0), "{}", bot.logged());
    for (arguments, expected) in [(&liveness[..], 0), (&["check"], 3)] {
        assert_eq!(code(command(arguments).env("MESH_JOIN_ADDRESS", "swan")), Some(expected));
    }
}
