//! Runs the commands of the manual for hosts as printed: the installation by `init` and `join`, that
//! with certificates, and the replacement of tokens and certificates.

use std::process::Command;

use crate::support::lab::Lab;
use crate::support::tools::{program, said};
use crate::support::webhook::Webhook;
use crate::support::{beside_others, without_settings};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Returns the code blocks below a heading of a page.
fn blocks(page: &str, heading: &str) -> Vec<String> {
    let text = std::fs::read_to_string(format!("{ROOT}/docs/{page}")).unwrap();
    let (_, section) = text.split_once(&format!("\n{heading}\n")).unwrap();
    let level = heading.split(' ').next().unwrap();
    let section = section.split(&format!("\n{level} ")).next().unwrap();
    let lines = section.split("```").skip(1).step_by(2);
    lines.map(|block| block.split_once('\n').unwrap().1.to_owned()).collect()
}

/// Runs each line of a block of the manual on all hosts, with a new token, and checks the mesh.
fn rotation(heading: &str) -> String {
    let block = blocks("guides/operate.md", heading).remove(0);
    let steps = block.lines().map(|line| format!("on_all '{line}' && check_mesh || exit\n"));
    format!("canary-bot token new new-token && to_all new-token\n{}", steps.collect::<String>())
}

#[test]
fn hosts_are_set_up_by_two_commands_each_as_the_installation_guide_and_the_readme_say() {
    let _turn = beside_others();
    let readme = blocks("../README.md", "## Install").concat();
    let commands = readme.lines().map(|line| line.split('#').next().unwrap().trim());
    let [package, init, join] = Vec::from_iter(commands)[..] else { panic!("{readme}") };
    let guide = blocks("start/install-hosts.md", "## Set up the hosts");
    assert_eq!(guide[..2], [format!("{package}\n{init}\n"), format!("{package}\n{join}\n")]);

    let commands = format!("package='{package}' init='{init}' join='{join}'");
    run("init", &[&commands, include_str!("host_guides/init.sh")], "all hosts are set up");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn one_command_on_each_host_sets_up_receivers_and_checks_in_any_order() {
    let _turn = beside_others();
    run("fleet", &[include_str!("host_guides/fleet.sh")], "the fleet is set up");
}

#[test]
fn one_file_configures_hosts_from_init_and_join_through_a_partition_and_restarts() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    let pager = Webhook::start_at(lab.address(254), None);
    let steps =
        [&format!("RECEIVER=http://{}", pager.address), include_str!("host_guides/mesh_file.sh")];
    run_on(&lab.hosts, lab.network, "file", &steps, "one file configures the mesh");
    // The partition and the restarts are real faults, and may have alerts of their own.
    let texts = pager.texts();
    let headlines = texts.iter().filter_map(|text| text.lines().next());
    let about_check = Vec::from_iter(headlines.filter(|line| line.contains("ledger")));
    assert!(matches!(about_check[..], [_, end] if end.contains("Removed")), "{texts:#?}");
    let got = pager.got.lock().unwrap();
    assert!(got.iter().all(|message| message["credentials"] == "bearer hush-key-of-the-pager"));
}

#[test]
fn hosts_that_no_other_can_dial_join_without_flags_if_the_mesh_file_allows_them() {
    let _turn = beside_others();
    run("file-rules", &[include_str!("host_guides/mesh_rules.sh")], "the rules of the file hold");
}

#[test]
fn a_new_mesh_serves_https_with_a_ca_that_outlasts_the_mesh_token() {
    let _turn = beside_others();
    run("https", &[include_str!("host_guides/https.sh")], "the API has HTTPS");
}

#[test]
fn an_upgrade_of_the_package_stops_before_a_bot_that_could_not_start_again() {
    let _turn = beside_others();
    run("upgrade", &[include_str!("host_guides/upgrade.sh")], "the package checks first");
}

#[test]
fn hosts_find_their_mesh_again_after_addresses_have_changed() {
    let _turn = beside_others();
    run("addresses", &[include_str!("host_guides/addresses.sh")], "all hosts are found");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn hosts_that_no_other_can_dial_join_by_the_command_that_init_prints() {
    let _turn = beside_others();
    run("rules", &[include_str!("host_guides/rules.sh")], "the rules hold");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn hosts_with_shared_tls_change_their_mesh_token_as_the_manual_says() {
    let _turn = beside_others();
    let install = "for host in canary-{1,2,3}.example.net; do ssh $host dpkg; done
        ssh canary-1 canary-bot init --print-invitation > invitation
        for host in canary-{2,3}; do ssh $host canary-bot join $NETWORK.1 < invitation & jobs+=($!); done
        wait ${jobs[@]}";
    let rotate = rotation("## Rotate the mesh token");
    run(
        "rotation",
        &[install, &rotate, include_str!("host_guides/rotation.sh")],
        "the token is new",
    );
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn hosts_with_certificates_are_installed_and_change_their_secrets_as_the_manual_says() {
    let install = |heading| blocks("guides/install-certificates.md", heading);
    let operate = |heading| blocks("guides/operate.md", heading);
    let [package, tls] = ["## 1. Install the package on every host", "## 2. Add the certificates"]
        .map(|heading| install(heading)[0].clone());
    let configure = install("## 3. Configure and start");
    // Each host writes its own name into the file.
    let start = format!(
        "for host in canary-{{1,2,3}}.example.net; do\n\
         sed \"s/^join-address = \\\"canary-1.example.net/join-address = \\\"$host/\" > config.toml <<'END'\n{}END\n\
         scp config.toml $host: && ssh $host 'install -m 644 config.toml /etc/canary-bot/\n{}'\ndone\n",
        configure[0], configure[1]
    );
    let api_token = rotation("## Rotate the API token") + "mv new-token api-token";
    let renew = operate("## Renew certificates").remove(0) + include_str!("host_guides/renew.sh");
    let steps = [&package, &tls, &start, "check_mesh", &api_token, &renew, &renew, "check_end"];
    run("certificates", &steps, "all secrets are new");
}

/// Runs commands on the machine of a user with three hosts, and expects the line `last`.
fn run(name: &str, steps: &[&str], last: &str) {
    let Some(lab) = Lab::build(3) else { return };
    run_on(&lab.hosts, lab.network, name, steps, last);
}

/// The same with the hosts in these namespaces.
pub(crate) fn run_on(hosts: &[String], network: [u8; 3], name: &str, steps: &[&str], last: &str) {
    if ["bash", "nsenter", "setpriv", "unshare"].iter().any(|name| program(name).is_none()) {
        return;
    }
    let folder = std::env::temp_dir().join(format!("canary-guide-{name}-{}", std::process::id()));
    let package = folder.join("target/deb");
    std::fs::create_dir_all(&package).unwrap();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_canary-bot"), package.join("canary-bot"))
        .unwrap();
    std::fs::write(
        package.join(concat!("canary-bot_", env!("CARGO_PKG_VERSION"), "-1_amd64.deb")),
        "",
    )
    .unwrap();
    let script = format!("{}\nset -x\n{}", include_str!("host_guides/hosts.sh"), steps.join("\n"));
    let [a, b, c] = network;
    // This folder has a stand-in for systemctl.
    let stand_ins = format!("{ROOT}/crates/bot/tests/deploy/host_guides");
    let path = format!("{}:{stand_ins}:{}", package.display(), std::env::var("PATH").unwrap());
    let mut command = Command::new("bash");
    command.args(["-c", &script]).current_dir(&folder).env("PATH", path);
    command.env("HOSTS", hosts.join(" ")).env("NETWORK", format!("{a}.{b}.{c}"));
    command.env("UNIT", format!("{ROOT}/deploy/systemd/canary-bot.service"));
    command.env("CONFIG", format!("{ROOT}/deploy/systemd/config.toml"));
    command.env("SCRIPTS", format!("{ROOT}/deploy/deb"));
    without_settings(&mut command);
    command.envs(std::env::vars().filter(|(name, _)| name == "CANARY_TEST_TOOLS"));
    let (_, text) = said(&mut command);
    std::fs::remove_dir_all(&folder).unwrap();
    assert!(text.contains(&format!("\n{last}\n")), "{text}");
}
