//! Tests `--tls shared` with real bots: the switch from plain text, and the rotation of the token.

use std::sync::Arc;

use canary_net::accept::{Limits, PortTls, serve};
use canary_net::tls::{PlainText, Set};
use canary_net::{Live, Token};
use http_body_util::Empty;

use crate::support::pki::Directory;
use crate::support::{
    assert_contains, assert_exit, beside_others, bot_command, counted, eventually, failures,
    keep_measuring, mesh_of, plans, plans_with, runtime, secs, stdout,
};

const OLD: &str = "the-old-token-of-the-mesh-in-this-test";
const NEW: &str = "the-new-token-of-the-mesh-in-this-test";
/// The flags of the steps from plain text to TLS.
const SWITCH: [&[&str]; 4] = [
    &[],
    &["--tls", "shared", "--plain-text", "send"],
    &["--tls", "shared", "--plain-text", "accept"],
    &["--tls", "shared"],
];

#[test]
fn bots_in_neighbouring_steps_of_the_switch_measure_each_other() {
    let _turn = beside_others();
    for steps in SWITCH.windows(2) {
        let mut plans = plans_with(2, &["--mesh-token", OLD]);
        plans.iter_mut().zip(steps).for_each(|(plan, flags)| plan.add(flags));
        mesh_of(&plans);
    }
}

#[test]
fn plain_text_needs_its_setting_and_a_token_and_is_no_fallback() {
    let _turn = beside_others();
    for (target, client, reason) in [
        ((3, OLD), (1, OLD), "does it require TLS?"),
        ((0, OLD), (2, OLD), "TLS handshake failed"),
        ((2, OLD), (0, NEW), "the mesh token is missing or wrong"),
    ] {
        let mut plans = plans(2);
        plans[0].seeds.clear();
        plans[1].seeds = vec![plans[0].target()];
        for (plan, (step, token)) in plans.iter_mut().zip([target, client]) {
            plan.add(&[SWITCH[step], &["--mesh-token", token, "--join-interval", "1s"]].concat());
        }
        let (target, client) = (plans[0].start(), plans[1].start());
        eventually!(
            secs(20),
            || format!("{}{}", client.logged(), client.sentence()).contains(reason),
            "{}",
            client.logged()
        );
        assert!(target.lists_count(0));
    }
}

#[cfg(target_os = "linux")]
#[test]
fn traffic_is_counted_by_the_zone_of_the_peer() {
    let _turn = beside_others();
    let mut plans = plans(3);
    for (plan, zone) in plans.iter_mut().zip(["zone=a", "zone=a", "zone=b"]) {
        plan.add(&["--label", zone]);
    }
    let bots = mesh_of(&plans);
    let bytes = |bot: usize, zone| bots[bot].metric("canary_mesh_traffic_bytes_total", zone);
    // A bot reads the zones of its peers every few seconds.
    eventually!(secs(60), || bytes(2, "other") > bytes(2, "same") && bytes(0, "other") > 0.0);
    let within_zone = bytes(0, "same");
    eventually!(secs(60), || bytes(0, "same") > within_zone);
}

#[test]
fn a_rotation_fails_no_probe() {
    let _turn = beside_others();
    let directory = Directory::new();
    let mut plans = plans_with(2, &["--tls", "shared", "--probe-interval", "200ms"]);
    for plan in &mut plans {
        plan.add(&["--mesh-token-file", &directory.write(&plan.name, OLD)]);
    }
    let bots = mesh_of(&plans);
    let before: Vec<_> = bots.iter().map(failures).collect();
    for tokens in [&[OLD, NEW][..], &[NEW, OLD], &[NEW]] {
        for bot in &bots {
            let reloads = || bot.logged().matches("reloaded secret files").count();
            let before = reloads();
            directory.write(bot.name(), &tokens.join("\n"));
            eventually!(secs(10), || reloads() > before);
            keep_measuring(&bots, 2.0, secs(10));
        }
    }
    // A short token does not replace a good one.
    directory.write(bots[0].name(), "short");
    eventually!(secs(10), || counted(&bots[0], "canary_reload_broken") == 1.0);
    keep_measuring(&bots, 2.0, secs(10));
    assert_eq!(bots.iter().map(failures).collect::<Vec<_>>(), before);
}

#[test]
fn a_peer_that_has_only_the_old_token_does_not_learn_the_new_one() {
    let _turn = beside_others();
    runtime().block_on(async {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let target = listener.local_addr().unwrap().to_string();
        // It accepts the certificate of every client, as a thief of the old token would.
        let tokens = [OLD, NEW].map(|token| Token::new(token).unwrap());
        let tls = PortTls::Mesh(Live::new(Set::shared(&tokens, PlainText::Refuse).unwrap()));
        let (seen, mut requests) = tokio::sync::mpsc::unbounded_channel();
        let service = canary_net::service(move |request| {
            let _ = seen.send((request.uri().path().to_owned(), request.headers().clone()));
            async { http::Response::new(Empty::<bytes::Bytes>::new()) }
        });
        let limits = Limits {
            connections: 16,
            connections_per_address: 16,
            header_bytes: 16 * 1024,
            headers: 64,
            streams: 16,
            header_time: secs(10),
            idle_time: secs(10),
            pings: false,
            write_timeout: secs(10),
            window_bytes: 64 * 1024,
            drain_time: secs(0),
            handshakes: 16,
            handshakes_per_address: 16,
            handshake_time: secs(10),
            proxies: Arc::default(),
            coalesced_bytes_max: 0,
        };
        tokio::spawn(serve(
            listener,
            tls,
            limits,
            Arc::default(),
            Default::default(),
            None,
            service,
        ));

        let directory = Directory::new();
        let file = directory.write("tokens", &format!("{NEW}\n{OLD}"));
        let flags = ["--tls", "shared", "--mesh-token-file", &file];
        let _bot = plans_with(1, &[&flags[..], &["--target", &target]].concat())[0].start();
        let mut probe = bot_command();
        probe.args(["probe", "-c", "1", &target]).args(flags);
        tokio::task::spawn_blocking(move || probe.output());
        let mut awaited = vec!["/Join", "/Probe"];
        while !awaited.is_empty() {
            let (path, headers) =
                tokio::time::timeout(secs(20), requests.recv()).await.unwrap().unwrap();
            assert!(!headers.contains_key("authorization"), "{path}");
            awaited.retain(|method| !path.ends_with(method));
        }
    });
}

#[test]
fn settings_that_cannot_work_are_refused_and_doctor_reports_plain_text() {
    let run = |command: &[&str], flags: &[&str]| {
        let ports = ["--listen-address", "127.0.0.1", "--listen-port", "0", "--api-port", "0"];
        bot_command().args(command).args(ports).args(flags).output().unwrap()
    };
    for (flags, words) in [
        (&["--tls", "shared"][..], "needs a mesh token"),
        (&["--tls", "shared", "--mesh-token", "sixteen-letters-"], "canary-bot token new"),
        (&["--tls", "shared", "--mesh-token", OLD, "--client-auth", "off"], "remove --client-auth"),
        (
            &["--tls", "shared", "--mesh-token", OLD, "-t", "http://127.0.0.1:1"],
            "remove either http://",
        ),
        (&["--plain-text", "accept", "--mesh-token", OLD], "only applies with --tls shared"),
    ] {
        assert_exit(&run(&["config", "check"], flags), 2, &[words]);
    }
    let said = stdout(&run(&["doctor", "--mesh-token", OLD], SWITCH[2]));
    assert_contains(&said, &["derived from the mesh token", "still accepts plain text"]);
}
