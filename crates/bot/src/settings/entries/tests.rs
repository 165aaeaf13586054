use super::*;

/// Don't update this text: bots of different releases would report that their checks differ.
#[test]
fn the_digest_of_checks_never_changes() {
    let checks = ["tcp:db:5432#name=db", "https://shop/health"].map(|text| text.parse().unwrap());
    let hashed = "https://shop/health {}\ntcp:db:5432#name=db";
    assert_eq!(checks_digest(&checks), stable_hash(hashed.bytes()) as u32);
}
