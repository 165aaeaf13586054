//! The certificates that bots issue for their API ports, as third-party clients see them.

use std::process::Command;

use crate::support::pki::Directory;
use crate::support::tools::{program, python, said};
use crate::support::{
    Bot, TOKEN, alone, assert_contains, beside_others, bot_command, mesh_of, plans_with,
};

const MESH_TOKEN: &str = "a-mesh-token-that-is-long-enough-for-shared-tls";

/// Starts a bot, and returns it with the path of its CA's certificate.
fn start(directory: &Directory) -> (Bot, String) {
    let flags = ["--tls", "shared", "--api-tls", "on", "--mesh-token", MESH_TOKEN];
    let bot = mesh_of(&plans_with(1, &flags)).remove(0);
    (bot, directory.write("ca.pem", &ca_of(MESH_TOKEN)))
}

fn ca_of(mesh_token: &str) -> String {
    let settings =
        [("MESH_TLS", "shared"), ("MESH_API_TLS", "on"), ("MESH_MESH_TOKEN", mesh_token)];
    let (is_printed, pem) = said(bot_command().args(["tls", "ca"]).envs(settings));
    assert!(is_printed, "{pem}");
    pem
}

#[test]
fn clients_verify_a_bot_by_its_address_or_any_name_with_the_ca_of_its_mesh_only() {
    let _turn = beside_others();
    let (Some(_), Some(mut python)) = (program("curl"), python()) else { return };
    let directory = Directory::new();
    let (bot, ca) = start(&directory);
    let other_ca = directory.write("other.pem", &ca_of(&MESH_TOKEN.replace('a', "b")));
    let (address, port) = (bot.api().ip(), bot.api().port());
    for (host, ca, is_trusted) in [
        (address.to_string().as_str(), &ca, true),
        ("canary-1.example.net", &ca, true),
        ("canary-1.example.net", &other_ca, false),
    ] {
        let mut curl = Command::new("curl");
        curl.args(["-qfsS", "--noproxy", "*", "--cacert", ca, "--oauth2-bearer", TOKEN]);
        curl.arg("--connect-to").arg(format!("::{address}:{port}"));
        let (works, text) = said(curl.arg(format!("https://{host}:{port}/version")));
        assert_eq!(works, is_trusted, "{host}: {text}");
    }
    // Python 3.13 and later check certificates this strictly by default.
    let script = format!(
        "import socket, ssl\ncontext = ssl.create_default_context(cafile='{ca}')\n\
         context.verify_flags |= ssl.VERIFY_X509_STRICT\n\
         context.wrap_socket(socket.create_connection(('{address}', {port})), server_hostname='a')"
    );
    let (works, text) = said(python.args(["-c", &script]));
    assert!(works, "{text}");
}

/// Chromium drops its requests whenever another test changes a network interface.
mod exclusive {
    use super::*;

    #[test]
    fn chromium_opens_the_dashboard_after_a_warning_about_the_unknown_ca() {
        let _turn = alone();
        let Some(_) = program("chromium") else { return };
        let directory = Directory::new();
        let (bot, _) = start(&directory);
        let open = |flags: &[&str]| {
            let mut chromium = Command::new("chromium");
            chromium.args(["--headless", "--no-sandbox", "--disable-gpu", "--no-proxy-server"]);
            chromium.args(["--disable-background-networking", "--disable-component-update"]);
            chromium.arg(format!("--user-data-dir={}", directory.path("profile"))).args(flags);
            said(chromium.arg("--dump-dom").arg(format!("https://{}/docs", bot.api()))).1
        };
        // Unlike other errors, this one has a button to continue.
        assert_contains(&open(&[]), &["ERR_CERT_AUTHORITY_INVALID"]);
        assert_contains(&open(&["--ignore-certificate-errors"]), &["/api/v2/verdict"]);
    }
}
