//! What 0.6.0 makes of a configuration. Bots of two releases must agree on all of it, or they repeat
//! alerts and report that their settings differ. Never regenerate the files in `released/`.

#![allow(clippy::unwrap_used)]

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_alerts::Receiver;
use canary_config::{Variables, mesh_file, write};
use canary_delivery::alerts::receiver::receiver_settings;
use canary_delivery::alerts::{AlertReceiver, receiver_label, receivers_digest};
use canary_mesh_file::{AdminKey, Revision};
use canary_net::Definition;
use canary_node::CheckSetting;

/// Each case is a line with the input, and an indented line with its identity.
fn assert_identities(cases: &str, identity: fn(&str) -> String) {
    let lines = Vec::from_iter(cases.lines());
    assert!(lines.len() > 20);
    for case in lines.chunks(2) {
        assert_eq!(identity(case[0]), case[1].trim_start(), "{}", case[0]);
    }
}

fn check_identity(text: &str) -> String {
    let check: CheckSetting = text.parse().unwrap();
    format!("{check} | {}", check.compared_text())
}

fn receiver_identity(text: &str) -> String {
    let receiver = AlertReceiver::new(&Definition::parse(text)).unwrap().identified(None);
    let Receiver { id, identity, file_id, .. } = receiver_settings(Some(&receiver)).remove(0);
    let digest = receivers_digest(Some(&receiver));
    format!("{} | {id:x} {identity:x} {file_id:x} {digest:x}", receiver_label(&receiver))
}

#[test]
fn a_check_keeps_the_text_by_which_all_bots_know_it() {
    assert_identities(include_str!("released/checks.txt"), check_identity);
}

#[test]
fn a_receiver_keeps_its_name_and_its_ids() {
    assert_identities(include_str!("released/receivers.txt"), receiver_identity);
}

fn variable(name: &str) -> Option<String> {
    let value = match name {
        "HOOK" => "http://127.83.0.1:6/hooks/hush#severity=critical",
        "WORD" => "hush & #more=100%",
        "PORT" => "6",
        _ => return None,
    };
    Some(value.to_owned())
}

#[test]
fn a_mesh_file_is_signed_and_shown_byte_for_byte_the_same() {
    let bytes = STANDARD.decode(include_str!("released/mesh-signed.txt").trim()).unwrap();
    let released = Revision::open_stored(&bytes).unwrap();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/mesh.toml");
    let document = mesh_file::read(&path, Variables::new(&variable)).unwrap().document;
    assert_eq!(&document, released.document());
    assert_eq!(canary_config::last_release::refusal(&document, &["owl"]), None);
    assert_eq!(write::document(&document), include_str!("released/mesh-shown.toml"));

    let key: AdminKey = include_str!("released/secrets/throwaway-admin-key").parse().unwrap();
    let signed = Revision::sign(released.header().clone(), document, &key).unwrap();
    assert_eq!(signed.reveal(), bytes);
}
