//! Runs the commands of the manual for hosts as printed: the installation with mutual TLS and a
//! mesh token, and the replacement of all tokens and certificates.

use std::process::Command;

use crate::support::lab::Lab;
use crate::support::tools::{program, said};
use crate::support::without_settings;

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

#[test]
fn hosts_are_installed_and_change_their_secrets_as_the_manual_says() {
    if ["bash", "nsenter", "unshare"].iter().any(|name| program(name).is_none()) {
        return;
    }
    let Some(lab) = Lab::build(3) else { return };
    let install = |heading| blocks("install-hosts.md", heading);
    let operate = |heading| blocks("operate.md", heading);
    let token = install("## 1. Build the package")[0].lines().last().unwrap().to_owned();
    let [package, tls, mesh_token] =
        ["## 2. Install it on every host", "## 3. Add mutual TLS", "### A mesh token"]
            .map(|heading| install(heading)[0].clone());
    let configure = install("## 4. Configure and start");
    // Each host writes its own name into the file.
    let start = format!(
        "for host in canary-{{1,2,3}}.example.net; do\n\
         sed \"s/^join-address = \\\"canary-1.example.net/join-address = \\\"$host/\" > config.toml <<'END'\n{}END\n\
         scp config.toml $host: && ssh $host 'install -m 644 config.toml /etc/canary-bot/\n{}'\ndone\n",
        configure[0], configure[1]
    );
    let rotate = operate("## Rotate the mesh token");
    // The check of the manual only prints the status, and its reader waits.
    let (define, _) = rotate[0].split_once("check_mesh()").unwrap();
    let api_token = operate("## Rotate the API token").concat();
    let renew = operate("## Renew certificates")[0].clone();
    let steps = [
        &token,
        &package,
        &tls,
        &mesh_token,
        &start,
        "check_mesh",
        define,
        &rotate[1],
        "check_mesh",
        &api_token,
        "check_mesh",
        &renew,
        "check_mesh",
        &renew,
        "check_mesh",
        "check_end",
    ];
    let folder = std::env::temp_dir().join(format!("canary-guide-{}", std::process::id()));
    let package = folder.join("target/deb");
    std::fs::create_dir_all(&package).unwrap();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_canary-bot"), package.join("canary-bot"))
        .unwrap();
    std::fs::write(package.join("canary-bot_0.1.0-1_amd64.deb"), "").unwrap();
    let script = format!("{}\nset -x\n{}", include_str!("guide/hosts.sh"), steps.join("\n"));
    let [a, b, c] = lab.network;
    let path = format!("{}:{}", package.display(), std::env::var("PATH").unwrap());
    let mut command = Command::new("bash");
    command.args(["-c", &script]).current_dir(&folder).env("PATH", path);
    command.env("HOSTS", lab.hosts.join(" ")).env("NETWORK", format!("{a}.{b}.{c}"));
    command.env("UNIT", format!("{ROOT}/deploy/systemd/canary-bot.service"));
    command.env("CONFIG", format!("{ROOT}/deploy/systemd/config.toml"));
    without_settings(&mut command);
    let (_, text) = said(&mut command);
    std::fs::remove_dir_all(&folder).unwrap();
    assert!(text.contains("\nall secrets are new\n"), "{text}");
}
