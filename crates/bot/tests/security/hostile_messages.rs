//! Sends invalid and false messages to a bot in a running mesh. The bot must refuse and count them,
//! continue to measure, and stay small.

use std::io::Write;
use std::net::TcpStream;
use std::sync::atomic::Ordering;

use crate::support::puppet::{
    Message, Puppet, call, entry, fingerprint, frame, heard, join_request, node, packed_roster,
    refused, unknown,
};
use crate::support::{
    Bot, Plan, all_know_all, beside_others, counted, eventually, full_matrix, get, get_json,
    keep_measuring, mesh, own_address, secs, wait_patiently,
};

/// The maximum memory in kB of a bot in a small mesh during these tests.
const RESIDENT_MAX: u64 = 120_000;

/// Checks that all bots run, have each other and every pair in their state, continue to measure,
/// and are small.
fn unaffected(bots: &mut [Bot]) {
    for bot in bots.iter_mut() {
        assert!(bot.running(), "{} died", bot.name());
    }
    // The bots may also have accepted the test clients. Only the real bots must all be present.
    let whole = wait_patiently(secs(30), || {
        bots.iter().all(|bot| {
            let pairs = bot.measured_pairs();
            let own = |name: &str| bots.iter().any(|other| other.name() == name);
            pairs.iter().filter(|(from, to)| own(from) && own(to)).count()
                == bots.len() * (bots.len() - 1)
        })
    });
    assert!(whole.is_some(), "not every pair is held any more");
    keep_measuring(bots, 3.0, secs(15));
    for bot in bots.iter() {
        let resident = bot.memory_kb("VmRSS:");
        eprintln!(
            "{}: {resident} kB resident, {} refusals",
            bot.name(),
            counted(bot, "canary_mesh_refused_total")
        );
        assert!(resident < RESIDENT_MAX, "{} takes {resident} kB", bot.name());
    }
}

#[test]
fn malformed_messages_are_refused_and_counted() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let bot = bots[0].plan.mesh();
    let before = counted(&bots[0], "canary_mesh_refused_total");
    let malformed = || bots[0].refusals("malformed");
    // The last message can be decoded but has no valid node. The others cannot be decoded.
    for message in [vec![0xff; 20], vec![0x0a, 0x7f], vec![0; 2 << 20], vec![0x0a, 0x00]] {
        let counted = malformed();
        let refused = call(bot, "Join", &message);
        assert!(refused.map_or(true, |(status, _)| status >= 400));
        assert!(
            malformed() > counted,
            "a message of {} bytes was refused and not counted",
            message.len()
        );
    }
    for method in ["Probe", "Identify"] {
        let counted = malformed();
        let refused = call(bot, method, &[0x0a, 0x7f]);
        assert!(refused.map_or(true, |(status, _)| status >= 400) && malformed() > counted);
    }
    let mut rng = fastrand::Rng::with_seed(1);
    let valid = join_request(&node("stranger", "127.0.0.1:1", 1, 7));
    for method in ["Join", "Exchange", "IndirectProbe", "Identify", "Probe", "Nonsense"] {
        for _ in 0..50 {
            let bytes: Vec<u8> = (0..rng.usize(..300)).map(|_| rng.u8(..)).collect();
            let _ = call(bot, method, &bytes);
        }
        // Truncated messages, and a message that is too long.
        for cut in 0..valid.len() {
            let _ = call(bot, method, &valid[..cut]);
        }
        if let Ok((status, _)) = call(bot, method, &vec![0xff; 2 << 20]) {
            assert!(status >= 400, "{method} took two megabytes: {status}");
        }
    }
    let names = [
        String::new(),
        "n".repeat(1 << 20),
        "a\u{7f}b".to_owned(),
        "line\nbreak".to_owned(),
        " ".to_owned(),
        "n".repeat(254),
    ];
    for name in &names {
        let refused = call(bot, "Join", &join_request(&node(name, "127.0.0.1:1", 1, 7)));
        assert!(
            refused.map_or(true, |(status, _)| status >= 400),
            "the name {:?} was taken",
            &name[..name.len().min(20)]
        );
    }
    for target in [
        "",
        "unix:/x",
        "http://a",
        "http://a:1",
        "a\u{7f}:1",
        "a:0",
        "a:65536",
        "a",
        ":1",
        "[::1:1",
        "a b:1",
        "a:1/x",
        "a:1?x",
    ] {
        let (status, answer) =
            call(bot, "Join", &join_request(&node("stranger", target, 1, 7))).unwrap();
        assert!(status >= 400, "the target {target:?} was taken");
        assert!(
            String::from_utf8_lossy(&answer).contains("malformed"),
            "no reason is given for {target:?}"
        );
    }
    assert!(counted(&bots[0], "canary_mesh_refused_total") > before, "nothing was counted");
    // Sends random bytes to both ports on many connections, and leaves some of them open.
    let mut open = Vec::new();
    for address in [bot, bots[0].api()] {
        for _ in 0..200 {
            let Ok(mut stream) = TcpStream::connect(address) else { continue };
            let bytes: Vec<u8> = (0..rng.usize(..2000)).map(|_| rng.u8(..)).collect();
            let _ = stream.write_all(&bytes);
            open.push(stream);
        }
    }
    for path in [
        "/api/v1/samples?from=%ff%00",
        "/%2e%2e/%2e%2e/etc/passwd",
        "/api/v1/samples?limit=-1",
        "//",
        "/metrics?x=\u{1f600}",
    ] {
        let _ = get(bots[0].api(), path);
    }
    let _ = get(bots[0].api(), &format!("/{}", "x".repeat(1 << 20)));
    unaffected(&mut bots);
    assert!(all_know_all(&bots) && full_matrix(&bots));
}

#[test]
fn gossip_of_a_node_that_was_not_admitted_is_ignored() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let bot = bots[0].plan.mesh();
    // This client never joined, so the bot must ignore everything that it sends.
    let stranger = Puppet::start("stranger", own_address(), 1);
    let gossip = Message::default().message(5, &heard(&node("ghost", "127.0.0.1:9", 1, 99), 5, 0));
    let (status, answer) = stranger.gossip(bot, &gossip).unwrap();
    assert_eq!((status, answer.first()), (200, Some(&0x12)), "the answer says: join first");
    // The bot also refuses a client that claims the address of another node, or the name of a
    // running node.
    let liar = Puppet { name: "liar".to_owned(), ..Puppet::start("honest", own_address(), 1) };
    assert_eq!(liar.join(bot), Some(5), "another name answers there");
    let thief = Puppet::start(bots[1].name(), own_address(), 1 << 61);
    assert_eq!(thief.join(bot), Some(3), "the name is held by a living node");
    assert!(!bots.iter().any(|bot| bot.nodes().unwrap().contains("ghost")));
    unaffected(&mut bots);
    assert!(all_know_all(&bots));
}

#[test]
fn a_lying_member_affects_only_itself() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let bot = bots[0].plan.mesh();
    let liar = Puppet::start("liar", own_address(), 1);
    let victim = Puppet::start("victim", own_address(), 1);
    assert_eq!(liar.join(bot), Some(1), "it answers at its address, so it is admitted");

    // Announces thousands of nodes at the address of an unrelated node.
    let mut instance = 1_000_000;
    for _ in 0..40 {
        let mut gossip = Message::default();
        for _ in 0..500 {
            instance += 1;
            let ghost = node(&format!("ghost-{instance}"), &victim.target.to_string(), 1, instance);
            gossip = gossip.message(5, &heard(&ghost, 1, 0));
        }
        let _ = liar.gossip(bot, &gossip);
    }
    // Announces a million more nodes only in digests, for a range that is claimed to be complete.
    for _ in 0..125 {
        let entries: Vec<u8> = (0..8000)
            .flat_map(|_| {
                instance += 1;
                entry(instance, 1, 1, 0)
            })
            .collect();
        let range = Message::default().fixed(1, 0).fixed(2, u64::MAX);
        let _ = liar.gossip(bot, &Message::default().message(3, &range).bytes(4, &entries));
    }

    // Sends the largest possible values, timestamps in the far future and unknown rosters,
    // repeatedly and in the wrong order.
    let frame = |version, roster: &[u8]| frame(version, roster, u64::MAX, &refused(1));
    let row = |source, version, roster: &[u8]| {
        Message::default().fixed(1, source).message(2, &frame(version, roster))
    };
    let first = Message::default().message(6, &row(liar.instance, u64::MAX, &[7; 16]));
    let last = Message::default().message(6, &row(liar.instance, 1, &[8; 16]));
    let grown =
        Message::default().bytes(4, &entry(liar.instance, u64::MAX, u64::MAX, u64::MAX >> 4));
    let future = Message::default()
        .message(5, &heard(&node("future", "127.0.0.1:9", u64::MAX, 77), u64::MAX, u64::MAX));
    for gossip in [&first, &last, &grown, &future, &last, &first, &future, &grown] {
        for _ in 0..5 {
            let _ = liar.gossip(bot, gossip);
        }
    }
    // Falsely claims that running nodes left or died, or that they published newer data.
    let living = instance_of(&bots[1]);
    for _ in 0..20 {
        let suspicion = Message::default().fixed(1, living).varint(2, 2900).varint(3, 1);
        let _ = liar.gossip(bot, &Message::default().message(8, &suspicion));
        let _ = liar.gossip(bot, &Message::default().message(6, &row(living, 5, &[9; 16])));
    }
    let dials = victim.dials.load(Ordering::Relaxed);
    unaffected(&mut bots);
    let after = victim.dials.load(Ordering::Relaxed);
    eprintln!("the victim was dialled {dials} times during the lies, {after} by the end");
    assert!(after < 100, "the mesh amplifies traffic: {after} dials");
}

#[test]
fn a_malformed_row_does_not_affect_other_rows() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let bot = bots[0].plan.mesh();
    let puppet = Puppet::start("puppet", own_address(), 1);
    eventually!(secs(10), || puppet.join(bot) == Some(1));
    let names = ["puppet".to_owned()];
    let row = |instance, cells: &[u8]| {
        Message::default()
            .fixed(1, instance)
            .message(2, &frame(1, &fingerprint(&names).to_le_bytes(), 1_700_000_000_000, cells))
    };
    // One row has an invalid cell, and the other row is valid.
    let mut nonsense = unknown(1);
    nonsense[1] = 0x10;
    let rows = Message::default()
        .message(6, &row(77, &nonsense))
        .message(6, &row(puppet.instance, &unknown(1)));
    let (status, _) = puppet.gossip(bot, &rows).unwrap();
    assert_eq!(status, 200);
    puppet.gossip(bot, &Message::default().bytes(7, &packed_roster(&names))).unwrap();
    let taken = || counted(&bots[0], "canary_mesh_row_age_seconds{source=\"puppet\"") > 0.0;
    eventually!(secs(5), taken, "the row beside it was not taken");
    assert_eq!(bots[0].refusals("unreadable"), 1.0);
    unaffected(&mut bots);
}

#[test]
fn a_flood_of_names_is_held_back() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let bot = bots[0].plan.mesh();
    let nobody = own_address();
    let floods: Vec<_> = (0..16)
        .map(|flood: u64| {
            std::thread::spawn(move || {
                for number in 0..60 {
                    let joiner = node(
                        &format!("flood-{flood}-{number}"),
                        &format!("{nobody}:{}", 1000 + number),
                        1,
                        1 + flood * 1000 + number,
                    );
                    let _ = call(bot, "Join", &join_request(&joiner));
                }
            })
        })
        .collect();
    floods.into_iter().for_each(|flood| flood.join().unwrap());
    unaffected(&mut bots);
    assert!(all_know_all(&bots), "a node of the flood was admitted");
}

/// Returns the instance that a bot reports to its peers.
fn instance_of(bot: &Bot) -> u64 {
    let (_, identity) = call(bot.plan.mesh(), "Identify", &[]).unwrap();
    let at = identity.windows(9).rposition(|window| window[0] == 0x29).unwrap();
    u64::from_le_bytes(identity[at + 1..at + 9].try_into().unwrap())
}

/// Returns the age of a bot's row at another bot, in seconds.
fn row_age(at: &Bot, of: &Bot) -> f64 {
    counted(at, &format!("canary_mesh_row_age_seconds{{source=\"{}\"}}", of.name()))
}

#[test]
fn an_instance_and_a_name_are_not_taken_by_gossip() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let liar = Puppet::start("liar", own_address(), 1);
    assert_eq!(liar.join(bots[0].plan.mesh()), Some(1));
    let stolen = instance_of(&bots[1]);
    let ghost =
        Message::default().message(5, &heard(&node("ghost", "127.0.0.1:9", 1, stolen), 1, 0));
    // A second node with the name of a running one. It has a larger incarnation and answers at the
    // address of the liar.
    let twin = Puppet::start(bots[1].name(), own_address(), 1 << 60);
    let claimed = Message::default().message(5, &heard(&twin.node(), 9, 0));
    for _ in 0..10 {
        for bot in &bots {
            let _ = liar.gossip(bot.plan.mesh(), &ghost);
            let _ = liar.gossip(bot.plan.mesh(), &claimed);
        }
        keep_measuring(&bots, 1.0, secs(10));
    }
    let refused = |reason: &str| bots.iter().map(|bot| bot.refusals(reason)).sum::<f64>();
    assert!(refused("instance_taken") >= 10.0 && refused("name_taken") > 0.0);
    // The row of the real bot stays current, no bot accepts the twin or the ghost, and a new bot
    // gets the record of the real bot.
    eventually!(secs(30), || [0, 2].iter().all(|at| row_age(&bots[*at], &bots[1]) < 11.0));
    assert!(counted(&bots[1], "canary_mesh_name_conflict") < 0.5, "{}", bots[1].logged());
    assert!(!bots.iter().any(|bot| bot.nodes().unwrap().contains("ghost")));
    let infos = get(bots[0].api(), "/metrics").unwrap().body;
    let info = infos
        .lines()
        .find(|line| line.starts_with("canary_mesh_node_info") && line.contains(bots[1].name()))
        .unwrap();
    assert!(info.contains(&bots[1].plan.target()), "{info}");
    unaffected(&mut bots);
    let newcomer = Plan { name: "newcomer".to_owned(), ..bots[0].plan.on_free_ports() }.start();
    eventually!(secs(20), || newcomer.lists(bots[1].name()));
}

#[test]
fn details_of_a_pair_come_from_its_source_and_only_members_get_them() {
    let _turn = beside_others();
    let mut bots = mesh(3);
    let pair =
        |bots: &[Bot]| get_json(bots[0].api(), "/api/v2/pairs/bot-01/bot-02").unwrap_or_default();
    let arrived = wait_patiently(secs(10), || {
        pair(&bots)["detail"]["phases"]["connect_seconds"].as_f64().is_some_and(|time| time > 0.0)
    });
    assert!(arrived.is_some(), "{}", pair(&bots));
    assert!(
        pair(&bots)["detail"]["successes"].as_u64() > Some(0)
            && pair(&bots)["detail_age_seconds"].as_f64() < Some(3.0),
        "{}",
        pair(&bots)
    );
    assert!(
        counted(&bots[1], "canary_mesh_messages_total{kind=\"describe\",direction=\"in\"}") > 0.0
    );

    // A client that has not joined gets no details. A member gets none for a request that was meant
    // for another node.
    let asked = |from: u64, to: u64, target: &str| {
        let request = Message::default().fixed(1, from).bytes(2, target.as_bytes()).fixed(3, to);
        call(bots[1].plan.mesh(), "Describe", &request.0).unwrap().0
    };
    let (me, meant) = (instance_of(&bots[0]), instance_of(&bots[1]));
    assert_eq!(asked(me, meant, "bot-02"), 200);
    assert_eq!((asked(0, meant, "bot-02"), asked(me ^ 1, meant, "bot-02")), (403, 403));
    assert_eq!(
        (asked(me, me, "bot-02"), asked(me, meant, "nobody"), asked(me, meant, "")),
        (400, 404, 400)
    );

    bots[1].kill();
    let silent = wait_patiently(secs(10), || {
        pair(&bots)["detail_problem"]
            .as_str()
            .is_some_and(|why| why.starts_with("could not query bot-01: "))
    });
    assert!(silent.is_some() && pair(&bots)["detail"].is_null(), "{}", pair(&bots));
}
