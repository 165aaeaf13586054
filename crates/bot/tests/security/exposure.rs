//! A bot refuses to start with settings that would expose its mesh by accident.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;

use crate::support::pki::{Authority, Directory, GOOD};
use crate::support::{assert_exit, bot_command};

const MESH_TOKEN: &str = "--mesh-token a-mesh-token-that-is-long-enough-for-shared-tls";
const REMOTE: &str = "--listen-address 0.0.0.0 --join-address 192.0.2.1";
const LOCAL: &str = "--listen-address localhost";
const PAGER: &str = "--alert-url http://192.0.2.9/hook";

const VALID: (i32, &[&str]) = (0, &["the configuration is valid"]);
const OPEN: (i32, &[&str]) =
    (2, &["no credentials", "--mesh-token-file", "--open-mesh", "\"Close the mesh\""]);
const PLAIN: (i32, &[&str]) =
    (2, &["add --tls shared", "add --tls none", "--plain-text accept", "\"Choose a TLS mode\""]);

#[track_caller]
fn assert_checked(flags: &[&str], (code, words): (i32, &[&str])) {
    let flags = flags.join(" ");
    for command in ["run --dry-run", "config check"] {
        let output =
            bot_command().args(command.split(' ')).args(flags.split(' ')).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{command} {flags}: {output:?}");
        assert_exit(&output, code, words);
    }
}

#[test]
fn a_bot_without_credentials_may_only_do_what_the_go_program_did() {
    let directory = Directory::new();
    let operator = format!("--operator-token-file {}", directory.write("operator", "an-operator"));
    for flags in [PAGER, "--check host,tcp:db:5432", "--watchdog-url http://192.0.2.9/", &operator]
    {
        assert_checked(&[REMOTE, flags], OPEN);
        assert_checked(&[REMOTE, flags, "--tls none --mesh-name prod"], OPEN);
        assert_checked(&[REMOTE, flags, "--open-mesh"], VALID);
        assert_checked(&[REMOTE, flags, MESH_TOKEN, "--tls shared"], VALID);
        assert_checked(&[LOCAL, flags], VALID);
    }
    assert_checked(&[REMOTE, "--check host --token an-api-token --label zone=a"], VALID);
    assert_checked(&[REMOTE, "--remote-write-url http://192.0.2.9/api/v1/write"], VALID);
}

#[test]
fn a_bot_on_loopback_is_only_exempt_if_nothing_leads_to_it_from_elsewhere() {
    for (flags, expected) in [
        ("--listen-address ::1 --join-address localhost:8081", VALID),
        ("--listen-address 127.0.0.1 --api-address 0.0.0.0", VALID),
        ("--listen-address 127.0.0.1 --join-address canary.example.net:443", OPEN),
        ("--listen-address 127.0.0.1 --network storage=192.0.2.0/24", OPEN),
        ("--listen-address 0.0.0.0 --join-address localhost", OPEN),
        // Without a route, such a bot listens on loopback, but only until one appears.
        ("--join-address localhost", OPEN),
    ] {
        assert_checked(&[flags, PAGER], expected);
    }
}

#[test]
fn certificates_only_close_a_mesh_if_clients_must_present_one() {
    let (directory, authority) = (Directory::new(), Authority::new("ours"));
    let (certificate, key) = authority.issue("owl", &["192.0.2.1"], GOOD);
    let ca = format!("--ca-cert-path {}", directory.write("ca.pem", &authority.pem()));
    let own = format!(
        "--server-cert-path {} --server-key-path {}",
        directory.write("cert.pem", &certificate),
        directory.write("key.pem", &key)
    );
    assert_checked(&[REMOTE, PAGER, &ca, &own], VALID);
    assert_checked(&[REMOTE, PAGER, &ca, &own, "--client-auth optional"], OPEN);
    assert_checked(&[REMOTE, PAGER, &ca], OPEN);
    assert_checked(&[REMOTE, PAGER, &ca, MESH_TOKEN], VALID);
}

#[test]
fn a_mesh_token_only_leaves_the_host_in_plain_text_if_someone_asks_for_that() {
    for (flags, expected) in [
        (&[REMOTE][..], PLAIN),
        (&[REMOTE, "--open-mesh"], PLAIN),
        (&[LOCAL, "--target 192.0.2.2:8081"], PLAIN),
        (&[LOCAL, "--target localhost:8082"], VALID),
        (&[REMOTE, "--tls none"], VALID),
        (&[REMOTE, "--tls shared --plain-text send"], VALID),
    ] {
        assert_checked(&[MESH_TOKEN, &flags.join(" ")], expected);
    }
}

#[test]
fn only_a_bot_without_tls_is_warned_that_its_token_is_in_plain_text() {
    for (mode, is_warned) in [("none", true), ("shared", false)] {
        let flags = format!("run --dry-run {REMOTE} {MESH_TOKEN} --tls {mode}");
        let output = bot_command().args(flags.split(' ')).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr).contains("in plain text"), is_warned);
    }
}

#[test]
fn probe_does_not_send_a_mesh_token_in_plain_text_by_default() {
    let directory = Directory::new();
    let token = directory.write("token", "a-mesh-token");
    let probe = ["probe", "--count", "1", "--mesh-token-file", &token, "192.0.2.1:8081"];
    assert_exit(
        &bot_command().args(probe).output().unwrap(),
        2,
        &["add --tls shared, or --tls none"],
    );
}

#[test]
fn https_for_the_api_needs_shared_tls() {
    assert_checked(&[LOCAL, "--api-tls on"], (2, &["only applies with --tls shared"]));
    assert_checked(&[LOCAL, "--api-tls on --tls shared", MESH_TOKEN], VALID);
}

#[test]
fn no_error_quotes_the_password_in_a_url() {
    for arguments in [
        &["config", "check", "--join-address", "https://me:hush@owl"][..],
        &["config", "check", "--target", "https://me:hush,hush hush@owl"],
        &["probe", "https://me:hush@owl:1"],
        &["status", "https://me:hush@owl"],
    ] {
        let output = bot_command().args(arguments).output().unwrap();
        assert_exit(&output, 2, &["(hidden)@owl"]);
        assert!(!String::from_utf8_lossy(&output.stderr).contains("hush"), "{output:?}");
    }
}

#[test]
fn a_command_only_falls_back_to_plain_http_for_a_server_that_speaks_it() {
    let directory = Directory::new();
    let token = directory.write("token", "a-token-for-the-api");
    for (response, gets_token) in [("", false), ("HTTP/1.1 400 Bad Request\r\n\r\n", true)] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        // This address leads to loopback, but the command doesn't know that.
        let server = format!("0.0.0.0:{}", listener.local_addr().unwrap().port());
        let receiving = std::thread::spawn(move || {
            let mut received = String::new();
            for mut stream in listener.incoming().take(2).map(Result::unwrap) {
                let mut bytes = [0; 4096];
                let length = stream.read(&mut bytes).unwrap();
                received += &String::from_utf8_lossy(&bytes[..length]);
                stream.write_all(response.as_bytes()).unwrap();
            }
            received
        });
        bot_command()
            .args(["nodes", "--server", &server, "--token-file", &token])
            .output()
            .unwrap();
        assert_eq!(receiving.join().unwrap().contains("a-token-for-the-api"), gets_token);
    }
}
