//! Tests false reports about old (Go) bots.

use crate::support::mixed::becomes_whole;
use crate::support::old_bot::OldBot;
use crate::support::{
    Bot, Plan, beside_others, counted, eventually, get, mesh_of, plans, plans_at, plans_with, secs,
    suspects, unix_now, wait,
};

/// Returns the instance that all new bots assign to an old bot: the 64-bit FNV-1a hash of its
/// name, target and incarnation, with a final mix, and a fixed suffix.
fn old_bot_instance(name: &str, target: &str, incarnation: u64) -> u64 {
    let incarnation = incarnation.to_le_bytes();
    let parts = [b"mesh.v1".as_slice(), name.as_bytes(), target.as_bytes(), &incarnation];
    let bytes = parts.into_iter().flat_map(|part| part.iter().copied().chain([0xff]));
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    (hash ^ hash >> 32).wrapping_mul(0x9e37_79b9_7f4a_7c15) & !0xffff | 0xca11
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_record_at_the_address_of_another_makes_no_probe_fail() {
    use crate::support::puppet::{Message, Puppet, heard, node};
    let _turn = beside_others();
    let plans = plans(2);
    let bots = mesh_of(&plans);
    let old_bot = OldBot::start_on("old", plans[0].address, &[plans[0].target()]);
    eventually!(secs(30), || bots.iter().all(|bot| bot.lists("old")));
    let liar = Puppet::start("liar", plans[0].address, 1);
    let mesh = plans[0].mesh();
    eventually!(secs(10), || liar.join(mesh) == Some(1));
    // One record claims that an old bot runs at the address of a new bot. The other one claims
    // that a new bot runs at the address of an old bot.
    let ghost =
        node("ghost", &plans[1].target(), 1, old_bot_instance("ghost", &plans[1].target(), 1));
    let shade = node("shade", &old_bot.target.to_string(), 1, 7);
    let lies = [ghost, shade]
        .iter()
        .fold(Message::default(), |gossip, record| gossip.message(5, &heard(record, 1, 0)));
    let failed = || {
        let probes = bots[0].series("canary_probes_total{").into_iter();
        let is_of_the_living = |series: &str| {
            ["bot-01", "old"].iter().any(|name| series.contains(&format!("target=\"{name}\"")))
        };
        let failures =
            probes.filter(|(series, _)| !series.contains("success") && is_of_the_living(series));
        failures.map(|(_, value)| value).sum::<f64>()
    };
    let successes =
        || counted(&bots[0], "canary_probes_total{target=\"bot-01\",result=\"success\"}");
    let before = successes();
    eventually!(secs(30), || {
        liar.gossip(mesh, &lies).unwrap();
        failed() > 0.5 || successes() >= before + 4.0
    });
    assert!(failed() < 0.5, "{}", get(bots[0].api(), "/metrics").unwrap().body);
    assert!(bots.iter().all(|bot| bot.lists("old")));
    old_bot.assert_well();
}

/// Behind a Service, an old bot can announce another address than the one that the bots have for
/// it. The bots must not answer that its name is taken, because the old bot would then exit.
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn an_old_bot_that_is_known_by_another_address_may_restart() {
    let _turn = beside_others();
    let plan = Plan { seeds: Vec::new(), ..plans_at("127.0.0.1".parse().unwrap(), 1).remove(0) };
    let mut old_bot = OldBot::start_on("old-0", plan.address, &[]);
    let bots =
        [Plan { seeds: vec![format!("localhost:{}", old_bot.target.port())], ..plan }.start()];
    becomes_whole(&bots, std::slice::from_ref(&old_bot));
    let target = old_bot.target;
    old_bot.stop();
    // The first restart happens immediately, while the bots still consider the old bot alive. The
    // second one happens after they have dropped it.
    for _ in 0..2 {
        let again = OldBot::start("old-0", target, &[bots[0].plan.target()]);
        becomes_whole(&bots, std::slice::from_ref(&again));
        drop(again);
        eventually!(secs(15), || bots[0].lists_count(0));
    }
}

/// A new bot refutes a false incarnation by starting a new one. An old bot cannot do this, so
/// the new bots do it for the old bot.
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn lies_about_an_old_bots_incarnation_are_overcome() {
    use crate::support::puppet::{Message, Puppet, frame, packed_roster, unknown};
    let _turn = beside_others();
    let plans = plans(2);
    let bots = mesh_of(&plans);
    let old_bot = OldBot::start_on("old", plans[0].address, &[plans[0].target()]);
    let old_bots = std::slice::from_ref(&old_bot);
    becomes_whole(&bots, old_bots);
    let liar = Puppet::start("liar", plans[0].address, 1);
    let mesh = plans[0].mesh();
    eventually!(secs(10), || liar.join(mesh) == Some(1));
    let instance = |incarnation| old_bot_instance("old", &old_bot.target.to_string(), incarnation);
    let entry = |of: u64, version, heartbeat, left: u64| {
        let rest = Message::default().raw_varint(version).raw_varint(heartbeat).raw_varint(left);
        Message::default().bytes(4, &[&of.to_le_bytes()[..], &rest.0].concat())
    };
    let there = || bots.iter().all(|bot| bot.lists("old"));
    let measured = || {
        bots.iter().all(|bot| {
            let pairs = bot.measured_pairs();
            [("old", "bot-00"), ("old", "bot-01"), ("bot-00", "old"), ("bot-01", "old")]
                .iter()
                .all(|(from, to)| pairs.contains(&((*from).to_owned(), (*to).to_owned())))
        })
    };
    // First a false goodbye, and later a heartbeat and a version that are too large to be exceeded.
    liar.gossip(mesh, &entry(instance(1), 0, 1 << 30, 1)).unwrap();
    eventually!(secs(10), || !there(), "the false report had no effect");
    eventually!(secs(60), || there() && measured(), "it did not come back from the goodbye");
    liar.gossip(mesh, &entry(instance(2), 0, u64::MAX, 0)).unwrap();
    let names = ["bot-00", "bot-01", "old"].map(str::to_owned);
    let unanswerable =
        frame(u64::MAX, &crate::support::puppet::fingerprint(&names).to_le_bytes(), 1, &unknown(3));
    let claim = |incarnation, frame: &Message| {
        let row = Message::default().fixed(1, instance(incarnation)).message(2, frame);
        liar.gossip(mesh, &Message::default().message(6, &row)).unwrap();
    };
    (2..5).for_each(|incarnation| claim(incarnation, &unanswerable));
    liar.gossip(mesh, &Message::default().bytes(7, &packed_roster(&names))).unwrap();
    eventually!(secs(10), || !measured(), "the false report had no effect");
    eventually!(secs(60), || there() && measured(), "its row did not come back");
    // The version is too large to be exceeded, and the row cannot be parsed.
    let unreadable = frame(u64::MAX - 1, &[7; 16], 1, &unknown(3));
    (2..8).for_each(|incarnation| claim(incarnation, &unreadable));
    let claimed_at = unix_now().as_secs();
    // The old bot measures one of three nodes every three seconds.
    let is_newer = |latest: u64| (latest + 86_400 - (claimed_at + 5) % 86_400) % 86_400 < 43_200;
    let is_current = |bot: &Bot| {
        let samples = bot.samples().into_iter().filter(|sample| sample.from == "old");
        samples.map(|sample| seconds_of_day(&sample.ts)).max().is_some_and(is_newer)
    };
    eventually!(secs(60), || bots.iter().all(is_current), "its row is frozen");
    old_bot.assert_well();
}

/// Parses the time of day in `2006-01-02 15:04:05 +0000 UTC`.
fn seconds_of_day(ts: &str) -> u64 {
    let clock = ts.split(' ').nth(1).unwrap_or_default().split(':');
    clock.fold(0, |sum, part| sum * 60 + part.parse::<u64>().unwrap())
}

#[test]
#[ignore = "full tier: waits for a minute or more"]
fn an_old_bot_that_no_longer_admits_nodes_is_not_suspected() {
    let _turn = beside_others();
    let plans = plans_with(2, &["--debug"]);
    let bots = mesh_of(&plans);
    let old_bot = OldBot::start_on("old", plans[0].address, &[plans[0].target()]);
    becomes_whole(&bots, std::slice::from_ref(&old_bot));
    old_bot.state().stuck = true;
    // Waits longer than the bots cache which node runs at an address.
    let suspected = wait(secs(70), || bots.iter().any(|bot| suspects(&bot.logged())));
    assert!(suspected.is_none(), "suspected after {suspected:?}");
    assert!(bots.iter().all(|bot| bot.lists("old")), "it is lost");
    old_bot.assert_well();
}
