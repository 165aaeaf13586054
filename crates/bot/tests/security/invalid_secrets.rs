//! Tests invalid certificates, keys, tokens and variables. They must stop the start with a clear
//! message that does not include their content. A file that becomes invalid later must not affect
//! the others.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Output};

use crate::support::pki::{self, Authority, Directory, GOOD, Kind};
use crate::support::{
    TOKEN, assert_exit, base64, beside_others, bot_command, counted, eventually, plans, secs,
    stderr, trust,
};
use canary_net::tls::PemObject as _;

const EXPIRED: Kind = Kind { days: (-30, -1), ..GOOD };

fn dry_run(arguments: &[&str], environment: &[(&str, OsString)]) -> Output {
    let mut command = bot_command();
    command.args(["--dry-run", "--listen-address", "127.0.0.1"]).args(arguments);
    command.envs(environment.iter().map(|(name, value)| (name, value))).output().unwrap()
}

/// The flags of the bot `owl` with this certificate of a CA and this own certificate.
fn secured<'a>(ca: &'a str, own: &'a str) -> [&'a str; 8] {
    ["--name", "owl", "--token", TOKEN, "--ca-cert-path", ca, "--server-cert-path", own]
}

/// A dry run with these files of a CA, of the own certificate and of its key.
fn dry_run_with(ca: &str, own: &str, key: &str) -> Output {
    dry_run(&[&secured(ca, own)[..], &["--server-key-path", key]].concat(), &[])
}

#[test]
fn a_key_that_cannot_be_read_is_refused_with_the_cause_and_never_printed() {
    let directory = Directory::new();
    let authority = Authority::new("the authority");
    let (certificate, key) = authority.issue("owl", &["127.0.0.1"], GOOD);
    let (ca, own) =
        (directory.write("ca.pem", &authority.pem()), directory.write("owl.pem", &certificate));
    let body: String = key.lines().filter(|line| !line.contains("-----")).collect();
    let run = |path: &str| dry_run_with(&ca, &own, path);
    let cut = |text: &str| text.replace("-----END", "-----BAD");
    for (name, text, cause) in [
        ("one", key.replace('\n', ""), "real line breaks"),
        ("escaped", key.replace('\n', "\\n"), "real line breaks"),
        ("spaces", key.replace('\n', " "), "real line breaks"),
        ("indented", key.replace('\n', "\n  "), "no indentation"),
        ("wide", key.chars().flat_map(|c| [c, '\0']).collect(), "UTF-16 without a byte-order mark"),
        ("cut", cut(&key), "END line is missing"),
        ("cut-one", cut(&key.replace('\n', "")), "END line is missing"),
        ("cut-escaped", cut(&key.replace('\n', "\\n")), "END line is missing"),
        ("damaged", key.replace('M', "*"), "not valid base64"),
    ] {
        let output = run(&directory.write(name, &text));
        let said = stderr(&output);
        assert_exit(&output, 2, &[name, cause]);
        assert!(!said.contains(&body[8..24]), "{said}");
        let decimals: Vec<_> = body.bytes().take(6).map(|byte| byte.to_string()).collect();
        assert!(!said.contains(&decimals.join(", ")), "{said}");
        // Passes the same content in a variable.
        let inline = OsString::from(base64(&text));
        let output = dry_run(&secured(&ca, &own), &[("MESH_SERVER_KEY", inline)]);
        assert_exit(&output, 2, &[]);
        assert!(!stderr(&output).contains(&body[8..24]), "{}", stderr(&output));
    }
    let encrypted =
        key.replacen("-----\n", "-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n", 1);
    let output = run(&directory.write("encrypted", &encrypted));
    assert!(stderr(&output).contains("encrypted"), "{}", stderr(&output));
}

#[test]
fn one_bad_authority_in_a_bundle_does_not_affect_the_others() {
    let directory = Directory::new();
    let (good, old) = (Authority::new("good"), Authority::new("old"));
    let expired = old.issue("an old root", &["127.0.0.1"], EXPIRED).0;
    let garbage = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    let run = |bundle: &str| {
        dry_run(&["--name", "owl", "--token", "a-token-for-tests", "--ca-cert-path", bundle], &[])
    };
    let output = run(&directory.write("bundle.pem", &format!("{expired}{garbage}{}", good.pem())));
    assert_exit(&output, 0, &["warning", "an old root"]);
    let output = run(&directory.write("none.pem", &format!("{expired}{garbage}")));
    assert_exit(&output, 2, &["expired"]);
}

#[test]
fn a_variable_that_cannot_be_read_or_that_nothing_has_stops_the_start() {
    let bytes = OsString::from_vec(b"secret\xff".to_vec());
    for setting in [
        "MESH_TOKEN",
        "MESH_CA_CERT_PATH",
        "MESH_TLS",
        "TARGET",
        "NAME",
        "LABEL",
        "SERVER_KEY",
        "CLIENT_AUTH",
        "TOKEN_FILE",
    ] {
        let name = format!("MESH_{setting}");
        let output = dry_run(&["--name", "owl"], &[(&name, bytes.clone())]);
        let said = stderr(&output);
        assert!(
            output.status.code() == Some(2) && said.contains(&name) && !said.contains("secret"),
            "{said}"
        );
    }
    let text = |value: &str| OsString::from(value);
    let output = dry_run(&["--name", "owl"], &[("MESH_TARGETS", text("owl:8081"))]);
    assert_exit(&output, 2, &["did you mean MESH_TARGET?"]);
    // Kubernetes sets these variables for Services. They are not settings of the bot.
    let injected = [
        "MESH_PORT",
        "MESH_PORT_8081_TCP",
        "MESH_PORT_8081_TCP_ADDR",
        "MESH_MESH_SERVICE_HOST",
        "MESH_API_SERVICE_PORT_HTTP",
    ];
    let injected: Vec<_> =
        injected.iter().map(|name| (*name, text("tcp://10.0.0.1:8081"))).collect();
    let output = dry_run(&["--name", "owl"], &injected);
    assert_exit(&output, 0, &[]);
}

#[test]
fn a_mistake_in_a_chain_names_the_certificate_that_has_it() {
    let directory = Directory::new();
    let authority = Authority::new("the authority");
    let (certificate, key) = authority.issue("owl", &["127.0.0.1"], GOOD);
    let ca = directory.write("ca.pem", &authority.pem());
    let key = directory.write("owl-key.pem", &key);
    let run = |text: &str| stderr(&dry_run_with(&ca, &directory.write("owl.pem", text), &key));
    assert!(run(&certificate).contains("the configuration is valid"));
    let wrong_order = run(&format!("{}{certificate}", authority.pem()));
    assert!(wrong_order.contains("put the bot's own certificate first"), "{wrong_order}");
    let (nameless, _) = authority.issue("owl", &[], GOOD);
    let words = run(&nameless);
    assert!(words.contains("subjectAltName"), "{words}");
    let pipe = directory.path("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let output =
        dry_run(&["--name", "owl", "--token", "a-token-for-tests", "--ca-cert-path", &pipe], &[]);
    assert_exit(&output, 2, &["not a regular file"]);
    // A key that other users can read works, but causes a warning.
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o666)).unwrap();
    let words = run(&certificate);
    assert!(words.contains("warning") && words.contains("chmod 600"), "{words}");
}

#[test]
fn a_token_rotates_while_a_certificate_is_broken() {
    let _turn = beside_others();
    let directory = Directory::new();
    let authority = Authority::new("the authority");
    let mut plan = plans(1).remove(0);
    let (certificate, key) = authority.issue(&plan.name, &[&plan.address.to_string()], GOOD);
    let ca = directory.write("ca.pem", &authority.pem());
    let (own, key) =
        (directory.write("own.pem", &certificate), directory.write("own-key.pem", &key));
    let token = directory.write("token", "one\n");
    plan.add(&["--ca-cert-path", &ca, "--server-cert-path", &own, "--server-key-path", &key]);
    plan.add(&["--token-file", &token]);
    trust(plan.api(), &authority.pem());
    let bot = plan.start();
    let answers = |token| bot.status_for(token);
    eventually!(secs(20), || answers("one") == 200);
    let is_broken = || counted(&bot, "canary_reload_broken") > 0.0;
    assert!(!is_broken());
    std::fs::remove_file(&ca).unwrap();
    assert!(Command::new("mkfifo").arg(&ca).status().unwrap().success());
    eventually!(secs(20), is_broken, "{}", bot.logged());
    directory.write("token", "two\n");
    eventually!(secs(10), || answers("two") == 200 && answers("one") == 401, "{}", bot.logged());
    std::fs::remove_file(&ca).unwrap();
    directory.write("ca.pem", &authority.pem());
    eventually!(secs(10), || !is_broken(), "{}", bot.logged());
}

#[test]
fn a_development_authority_takes_additional_hosts_and_a_wrong_name_leaves_nothing_behind() {
    let directory = Directory::new();
    let place = directory.path("tls");
    let issue = |hosts: &[&str]| {
        let run = bot_command().args(["tls", "dev", "--directory", &place]).args(hosts).output();
        run.unwrap()
    };
    for wrong in ["bad name", "10.0.0.256", "127.0.0.010"] {
        assert!(!issue(&["owl", wrong]).status.success(), "{wrong}");
    }
    assert!(!std::path::Path::new(&place).exists(), "a wrong name left half of it behind");
    assert!(issue(&["owl,127.0.0.1"]).status.success());
    let mode = |path: &str| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!((mode(&place), mode(&format!("{place}/owl-key.pem"))), (0o700, 0o600));
    let added = issue(&["host-21,127.0.0.1"]);
    assert!(added.status.success(), "{}", stderr(&added));
    for name in ["owl", "host-21"] {
        let [ca, own, key] =
            ["ca", name, &format!("{name}-key")].map(|file| format!("{place}/{file}.pem"));
        let files = ["--ca-cert-path", &ca, "--server-cert-path", &own, "--server-key-path", &key];
        let output = dry_run(&[&["--name", name, "--token", TOKEN][..], &files].concat(), &[]);
        assert_exit(&output, 0, &[]);
    }
    let token = bot_command().args(["token", "new", "-"]).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&token.stdout).trim().len(), 64);
}

#[test]
fn a_development_certificate_does_not_outlast_its_authority() {
    let directory = Directory::new();
    let issue = |days| {
        let (ca, key) = pki::self_signed_for("canary development CA", &[], days);
        directory.write("ca.pem", &ca);
        directory.write("ca-key.pem", &key);
        let mut command = bot_command();
        command.args(["tls", "dev", "--directory", &directory.path(""), "owl"]).output().unwrap()
    };
    let expired = issue(-1);
    assert!(!expired.status.success() && stderr(&expired).contains("has expired"));
    assert!(issue(30).status.success());
    let expires = |file: &str| {
        let pem = std::fs::read(directory.path(file)).unwrap();
        let certificate = canary_net::tls::CertificateDer::from_pem_slice(&pem).unwrap();
        canary_net::tls::Facts::of(&certificate).unwrap().not_after
    };
    assert_eq!(expires("owl.pem"), expires("ca.pem"));
}
