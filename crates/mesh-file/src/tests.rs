//! What one bot accepts. The simulator tests how a revision spreads.

use canary_core::{MeshName, Wall};

use crate::message::Message;
use crate::*;

fn admin() -> AdminKey {
    AdminKey::new([1; 32])
}

fn document(text: &str) -> Document {
    let options = [("contains".to_owned(), vec![Value::public(text)])].into();
    let check = Entry { title: "shop".into(), address: Value::public("https://shop/"), options };
    Document { checks: vec![check], reach: vec!["a<->b".into()], ..Document::default() }
}

fn header(number: u32) -> Header {
    let signed_at = Wall::from_unix_millis(1_800_000_000_000);
    Header { mesh: MeshName::default(), number, signed_at, author: "root at owl".into() }
}

fn signed(number: u32, key: &AdminKey) -> Revision {
    Revision::sign(header(number), document("Welcome"), key).unwrap()
}

/// A bot with revision 5.
fn replica() -> Replica {
    let mut replica = Replica::new(MeshName::default(), Some(admin().public()), 1);
    replica.restore(signed(5, &admin()).reveal()).unwrap();
    replica
}

/// A member sends these bytes, and claims that they're the latest revision. Returns the one in
/// force.
fn offer(replica: &mut Replica, file: &[u8]) -> u32 {
    let stamp = Some(signed(u32::MAX, &admin()).stamp());
    replica.answer(&Message { key: admin().public().id(), stamp, file }.pack()).unwrap();
    replica.revision().unwrap().header().number
}

#[test]
fn a_member_can_relay_a_revision_but_not_change_or_shorten_it() {
    let (mut replica, next) = (replica(), signed(6, &admin()));
    for at in 0..next.reveal().len() {
        let mut changed = next.reveal().to_vec();
        changed[at] ^= 1;
        assert_eq!(offer(&mut replica, &changed), 5, "byte {at} was changed");
        assert_eq!(offer(&mut replica, &next.reveal()[..at]), 5, "it ends at byte {at}");
    }
    assert_eq!(offer(&mut replica, &[next.reveal(), &[0]].concat()), 5);
    assert_eq!(offer(&mut replica, next.reveal()), 6);
    assert_eq!(replica.revision().unwrap().document(), &document("Welcome"));
}

#[test]
fn a_member_can_neither_roll_back_nor_forge_nor_replay_another_mesh() {
    let mut replica = replica();
    let foreign = Header { mesh: "other".parse().unwrap(), ..header(6) };
    for revision in [
        signed(4, &admin()),
        signed(6, &AdminKey::new([2; 32])),
        Revision::sign(foreign, document("Welcome"), &admin()).unwrap(),
    ] {
        assert_eq!(offer(&mut replica, revision.reveal()), 5);
        assert!(replica.review(revision.reveal()).is_err());
    }
    assert_eq!(replica.entry(), self::replica().entry());
}

#[test]
fn a_renamed_mesh_keeps_its_revision_until_any_new_one_arrives_but_a_host_that_moves_does_not() {
    let other_key = AdminKey::new([2; 32]);
    let of = |mesh: &str, number, key| {
        let header = Header { mesh: mesh.parse().unwrap_or_default(), ..header(number) };
        Revision::sign(header, document("Welcome"), key).unwrap()
    };
    let admin = admin();
    for (stored, is_kept) in [
        (of("", 5, &admin), true),
        (of("", 5, &other_key), true),
        (of("staging", 5, &admin), true),
        (of("staging", 5, &other_key), false),
    ] {
        let mut replica = Replica::new("prod".parse().unwrap(), Some(admin.public()), 1);
        assert_eq!(replica.restore(stored.reveal()).is_ok(), is_kept, "{stored:?}");
        assert_eq!(
            (replica.revision().is_some(), replica.entry().trusted_stamp()),
            (is_kept, None)
        );
        let asking = Message { key: admin.public().id(), stamp: None, file: &[] }.pack();
        assert!(Message::read(&replica.answer(&asking).unwrap()).unwrap().file.is_empty());
        assert_eq!(offer(&mut replica, of("prod", 1, &admin).reveal()), 1);
    }
}

/// Revision 6 as a later release might sign it: with more after the list of windows.
fn of_later_release() -> Vec<u8> {
    use std::io::{Read as _, Write as _};
    let known = signed(6, &admin());
    let (start, packed) = known.reveal().split_at("canary mesh file 1\n".len() + 32);
    let mut body = Vec::new();
    flate2::read::DeflateDecoder::new(packed).read_to_end(&mut body).unwrap();
    let mut packer = flate2::write::DeflateEncoder::new(start.to_vec(), Default::default());
    packer.write_all(&[&body[..], b"\0later"].concat()).unwrap();
    let bytes = packer.finish().unwrap();
    [&bytes[..], &admin().sign(&bytes)].concat()
}

#[test]
fn a_later_format_cannot_be_applied_but_loads_from_a_peer_or_the_disk() {
    let (mut relayed, mut restored, file) = (replica(), replica(), of_later_release());
    assert_eq!(relayed.review(&file).err(), Some(OpenError::Format.into()));
    assert!(!relayed.revision().unwrap().has_later_settings());
    assert_eq!(offer(&mut relayed, &file), 6);
    restored.restore(&file).unwrap();
    for revision in [&relayed, &restored].map(|replica| replica.revision().unwrap()) {
        assert!(revision.has_later_settings());
        assert_eq!(revision.document(), &document("Welcome"));
    }
}

#[test]
fn a_new_key_takes_over_even_if_the_leaked_one_has_used_up_the_numbers() {
    let (mut replica, new) = (replica(), AdminKey::new([2; 32]));
    offer(&mut replica, signed(u32::MAX, &admin()).reveal());
    replica.set_key(Some(new.public()));
    assert_eq!(replica.next_number(), 1);
    assert_eq!(offer(&mut replica, signed(1, &new).reveal()), 1);
}

#[test]
fn a_file_over_either_limit_cannot_be_signed() {
    let mut rng = fastrand::Rng::with_seed(1);
    let random: String = (0..SIGNED_BYTES_MAX * 3 / 2).map(|_| rng.alphanumeric()).collect();
    for text in [random, "a".repeat(UNPACKED_BYTES_MAX)] {
        assert_eq!(Revision::sign(header(1), document(&text), &admin()).err(), Some(TooLarge));
    }
}

#[test]
fn a_key_that_is_mistyped_or_the_wrong_half_is_refused() {
    let (secret, public) = (admin().reveal(), admin().public().to_string());
    let file = format!("# {public}\r\nKEY=\"{secret}\"\r\n");
    assert_eq!(file.parse::<AdminKey>().unwrap().public(), public.parse().unwrap());
    assert_eq!(secret.parse::<PublicKey>(), Err(KeyError::Secret));
    assert_eq!(public.parse::<AdminKey>().err(), Some(KeyError::Public));
    assert_eq!(public[..public.len() - 4].parse::<PublicKey>(), Err(KeyError::Damaged));
    assert_eq!(secret.replace("AQE", "AQF").parse::<AdminKey>().err(), Some(KeyError::Damaged));
}

/// Don't update these bytes: bots have files like this on their disks.
#[test]
fn a_stored_file_of_format_1_still_opens() {
    use base64::Engine as _;
    let stored = include_str!("../tests/format-1.txt").trim();
    let bytes = base64::engine::general_purpose::STANDARD.decode(stored).unwrap();
    let revision = Revision::open_stored(&bytes).unwrap();
    let Document { checks, receivers, watchdog, .. } = revision.document();
    assert_eq!((revision.header().number, revision.header().author.as_str()), (1, "vm"));
    assert_eq!(checks[1].address.text.reveal(), "tcp:127.0.0.1:22099");
    assert_eq!(Vec::from_iter(checks[1].options.keys()), ["from", "name"]);
    assert!(checks[1].option("from").chain(checks[1].option("name")).eq(["zone=z2", "printer"]));
    assert_eq!(receivers[0].options["token-file"][0].shown, "tok");
    assert_eq!(watchdog.as_ref().unwrap().address.shown, "${WD}");
}
