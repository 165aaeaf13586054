use std::path::Path;
use std::process::Command;

use canary_config::sources::Sources;

use super::*;

/// Set in the process that runs the bot. All tests of a process share the hook for panics.
const IS_APART: &str = "CANARY_TEST_APART";
const SETTINGS: &str = "name = 'owl'\nlisten-address = '127.0.0.1'\nlisten-port = PORT\napi-port = API\ntoken = '0123456789abcdef0123'";

fn settings() -> Settings {
    let listeners = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let [mesh, api] = listeners.map(|listener| listener.local_addr().unwrap().port().to_string());
    let text = SETTINGS.replace("PORT", &mesh).replace("API", &api);
    let mut problems = Vec::new();
    let sources = Sources::of_text(Path::new("test.toml"), &text, &mut problems);
    Settings::parse(&sources, problems).unwrap()
}

#[tokio::test]
async fn a_bot_ends_if_any_thread_panics_but_not_if_a_request_does() {
    if std::env::var_os(IS_APART).is_none() {
        let mut test = Command::new(std::env::current_exe().unwrap());
        let output = test.arg("a_bot_ends_if_any_thread").env(IS_APART, "1").output().unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains("ok. 1 passed"), "{report}");
        return;
    }
    let running =
        tokio::time::timeout(Duration::from_secs(60), run(settings(), Local::default(), None));
    let panics = async {
        tokio::spawn(async { panic!("a request") }).await.unwrap_err();
        tokio::task::spawn_blocking(|| panic!("a large request")).await.unwrap_err();
        run_apart("kubernetes", async { panic!("a thread whose handle is dropped") }).unwrap();
    };
    let (ended, ()) = tokio::join!(running, panics);
    drop(std::panic::take_hook());
    assert!(
        matches!(&ended, Ok(Err(DaemonError::Died(name))) if name == "kubernetes"),
        "{ended:?}"
    );
}
