//! Silences, as the pager and Prometheus see them.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use crate::support::pki::Directory;
use crate::support::tools::said;
use crate::support::webhook::Webhook;
use crate::support::{
    beside_others, bot_command, eventually, mesh_of, own_address, patience, plans_with, secs,
};

/// A web server that takes 300 ms for each response, and fails once `is_down` is set.
fn slow_server(is_down: Arc<AtomicBool>) -> SocketAddr {
    let listener = TcpListener::bind((own_address(), 0)).unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let _ = stream.read(&mut [0; 1024]);
            #[expect(clippy::disallowed_methods, reason = "this server is slow on purpose")]
            std::thread::sleep(std::time::Duration::from_millis(300));
            let status = if is_down.load(Relaxed) { 503 } else { 200 };
            let _ = write!(stream, "HTTP/1.1 {status} X\r\nContent-Length: 0\r\n\r\n");
        }
    });
    address
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn a_service_whose_warning_was_silenced_by_its_id_pages_when_it_goes_down() {
    let _turn = beside_others();
    let (directory, chat, is_down) = (Directory::new(), Webhook::start(), Arc::default());
    let operators = directory.write("operators", "a-token-of-an-operator\n");
    let check = format!("http://{}/#rtt=50ms&name=shop", slow_server(Arc::clone(&is_down)));
    let url = format!("http://{}/hook", chat.address);
    let flags = ["--operator-token-file", &operators, "--alert-url", &url, "--check", &check];
    let bots = mesh_of(&plans_with(3, &flags));
    eventually!(secs(180), || !chat.texts().is_empty());
    let warning = chat.got.lock().unwrap()[0]["incident"].clone();
    assert_eq!(warning["severity"], "warning");

    let server = ["--server", &bots[0].api().to_string(), "--token-file", &operators];
    let words = ["silence", warning["id"].as_str().unwrap(), "--for=1h", "known"];
    let (is_set, text) = said(bot_command().args(words).args(server));
    assert!(is_set && text.starts_with("Silenced shop (warnings only) from"), "{text}");
    assert!(!text.contains("older"), "{text}");

    is_down.store(true, Relaxed);
    let has_page = || chat.texts().iter().any(|text| text.starts_with("Critical"));
    eventually!(secs(90), has_page, "{:?}", chat.texts());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn prometheus_still_sees_the_silence_of_a_host_that_was_shut_down() {
    let directory = Directory::new();
    let operators = directory.write("operators", "a-token-of-an-operator\n");
    let mut bots = mesh_of(&plans_with(2, &["--operator-token-file", &operators]));
    let server = ["--server", &bots[0].api().to_string(), "--token-file", &operators];
    let (is_set, text) =
        said(bot_command().args(["silence", "bot-01", "--for=1h", "work"]).args(server));
    assert!(is_set, "{text}");
    bots[1].signal("TERM");
    assert!(bots[1].ended(patience(secs(30))).is_some());
    eventually!(secs(30), || bots[0].omits("bot-01"));
    assert_eq!(bots[0].metric("canary_node_silenced", "bot-01"), 1.0);
}
