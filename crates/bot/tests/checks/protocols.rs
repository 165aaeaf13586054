//! Each kind of check and each option, tried with `probe` against third-party servers. The script has
//! the set-ups, and compares the verdicts with those of blackbox_exporter.

use std::process::Command;

use crate::support::lab::Lab;
use crate::support::pki::Directory;
use crate::support::tools::{program, python, said};
use crate::support::{beside_others, without_settings};

const PROGRAMS: [&str; 6] =
    ["chronyd", "dnsmasq", "mariadbd", "nginx", "prometheus-blackbox-exporter", "slapd"];

#[test]
fn every_kind_of_check_judges_real_servers() {
    let _turn = beside_others();
    let Some(python) = python() else { return };
    if PROGRAMS.iter().any(|name| program(name).is_none()) {
        return;
    }
    let Some(lab) = Lab::build(1) else { return };
    let directory = Directory::new();
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &lab.hosts[0]]).arg(python.get_program());
    command.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/checks/protocols/compare.py"));
    command.arg(env!("CARGO_BIN_EXE_canary-bot")).current_dir(&directory.0);
    without_settings(&mut command);
    let (agrees, text) = said(&mut command);
    assert!(agrees, "{text}");
}
