//! Follows the instructions that the demo prints.

use std::fs::{self, File};
use std::process::Stdio;

use crate::support::pki::Directory;
use crate::support::tools::Running;
use crate::support::{assert_contains, assert_exit, bot_command, eventually, secs, stdout};

#[test]
fn the_shop_fails_on_its_content_and_an_edited_mesh_file_adds_a_check() {
    let directory = Directory::new();
    let log = directory.write("output", "");
    let mut demo = bot_command();
    demo.args(["demo", "--bots", "3", "--fault", "content"]).env("TMPDIR", directory.path(""));
    let _demo = Running::saying(&mut demo, File::create(&log).unwrap().into(), Stdio::null());
    let said = || fs::read_to_string(&log).unwrap();
    eventually!(secs(60), || said().contains("its content lacks \"Welcome\""), "{}", said());

    let said = said();
    let after = |start| said.split(start).nth(1).unwrap().split(['\'', ' ']).next().unwrap();
    let file = |name| format!("{}/{name}", after("DEMO='"));
    let ask = |arguments: &[&str]| {
        let variables =
            [("CANARY_SERVER", after("CANARY_SERVER=")), ("CANARY_TOKEN_FILE", &file("token"))];
        bot_command().args(arguments).envs(variables).output().unwrap()
    };
    let text = fs::read_to_string(file("mesh.toml")).unwrap();
    let (active, example) = text.split_at(text.find("# [[check]]").unwrap());
    fs::write(file("mesh.toml"), format!("{active}{}", example.replace("# ", ""))).unwrap();
    let applied = ask(&["config", "apply", &file("mesh.toml"), "--key-file", &file("admin-key")]);
    assert_exit(&applied, 0, &[]);
    assert_contains(&stdout(&applied), &["+ check    payments", "revision 2 on all 3 nodes"]);
    let checks = || stdout(&ask(&["checks"]));
    eventually!(secs(60), || checks().contains("\"DOWN\" instead of \"UP\""), "{}", checks());
    let status = stdout(&ask(&["status"]));
    assert!(!status.contains("mesh file, and"), "every bot stores the file: {status}");
}
