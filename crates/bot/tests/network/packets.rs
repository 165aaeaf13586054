//! Tests real packets between hosts in network namespaces, with a bridge and links that can be cut.
//!
//! This needs root and iproute2. Otherwise the tests are skipped.

#![cfg(target_os = "linux")]

use std::process::Command;

use crate::support::kernel;
use crate::support::lab::{Lab, NameServer, ResolverFile, inside, ip, one_packet_in};
use crate::support::old_bot::OldBot;
use crate::support::pki::{Authority, Directory, GOOD, flags};
use crate::support::tools::Running;
use crate::support::{
    Bot, Plan, TOKEN, alone, assert_contains, beside_others, calls_dead, counted, eventually,
    only_missing, patience, secs, settle, stderr, stdout, throughout, trust, wait,
};

/// Simulates an old (Go) bot until the process is killed. The test program calls this in another
/// namespace. It creates a file when the old bot has dropped a node.
fn run_old_bot(given: &str) {
    let [target, seed, file] = given.splitn(3, ' ').collect::<Vec<_>>().try_into().unwrap();
    let old_bot = OldBot::start("old", target.parse().unwrap(), &[seed.to_owned()]);
    let mut known_max = 0;
    throughout(secs(3600), || {
        old_bot.assert_well();
        let known = old_bot.nodes().len();
        known_max = known_max.max(known);
        if known < known_max {
            std::fs::write(file, "").unwrap();
        }
    });
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_mixed_mesh_heals_after_a_partition() {
    if let Ok(given) = std::env::var("CANARY_TEST_OLD_BOT") {
        return run_old_bot(&given);
    }
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    let bots: Vec<_> = (1..=2).map(|number| lab.start(number)).collect();
    settle(&bots);
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &lab.hosts[2]]).arg(std::env::current_exe().unwrap());
    command.args([
        "network::packets::a_mixed_mesh_heals_after_a_partition",
        "--exact",
        "--ignored",
    ]);
    let directory = Directory::new();
    let (own, seed, file) = (lab.address(3), lab.address(1), directory.path("has-dropped"));
    command.env("CANARY_TEST_OLD_BOT", format!("{own}:8081 {seed}:8081 {file}"));
    let _old_bot = Running::start(&mut command);
    let listed = |bot: &Bot| bot.lists("old");
    // Every bot has a result for both directions between all nodes.
    let whole = || bots.iter().all(|bot| listed(bot) && bot.measured_pairs().len() == 6);
    eventually!(secs(60), whole, "{:?}", bots[0].measured_pairs());
    lab.cut(3, true);
    let dropped = wait(secs(8), || bots.iter().all(|bot| !listed(bot)));
    eprintln!("the old bot that was cut off is dropped by all after {dropped:.1?}");
    assert!(dropped.is_some(), "not dropped by all within 8 s");
    // The old bot pings one node every ten seconds, and makes three attempts five seconds apart.
    eventually!(secs(45), || std::fs::exists(&file).unwrap(), "the old bot dropped no node");
    lab.cut(3, false);
    let healed = wait(secs(45), whole);
    eprintln!("healed after {healed:.1?}");
    assert!(healed.is_some(), "{:?}: {:?}", bots[0].nodes(), bots[0].measured_pairs());
}

#[test]
fn one_broken_path_is_logged_by_kind_with_how_many_others_reach_the_node() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(4) else { return };
    let bots = lab.mesh();
    // Calico creates such routes. The kernel answers with EINVAL.
    assert!(ip(&format!("-n {} route add blackhole {}", lab.hosts[0], lab.address(4))));
    let is_logged = |words: &str| {
        bots[0].logged().lines().any(|line| line.contains(words) && line.contains("host-4"))
    };
    eventually!(secs(20), || is_logged("this bot cannot reach a node"), "{}", bots[0].logged());
    let log = bots[0].logged();
    let line = log.lines().find(|line| line.contains("this bot cannot reach a node")).unwrap();
    assert_contains(line, &["WARN", "unreachable", "reached_by=2 others=2"]);
    assert!(
        counted(&bots[0], "canary_probes_total{target=\"host-4\",result=\"unreachable\"}") > 0.0
    );
    assert!(ip(&format!("-n {} route del blackhole {}", lab.hosts[0], lab.address(4))));
    eventually!(secs(20), || is_logged("this bot can reach a node again"), "{}", bots[0].logged());
    assert!(
        bots.iter().all(|bot| !calls_dead(&bot.logged())),
        "the node was reached by others all the time"
    );
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_host_without_free_ports_is_named_as_that() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    let bots = lab.mesh();
    // The only port that is left for connections is the one at which the bot listens.
    let script = "echo 8081 8081 > /proc/sys/net/ipv4/ip_local_port_range";
    let mut shell = Command::new("ip");
    shell.args(["netns", "exec", &lab.hosts[2], "sh", "-c", script]);
    assert!(shell.status().unwrap().success());
    let is_named = |incident: &serde_json::Value| {
        let summary = incident["summary"].as_str().unwrap();
        incident["kind"] == "outbound_broken"
            && summary.contains("host-3")
            && summary.contains("ports")
    };
    eventually!(secs(30), || bots[0].incidents().iter().any(is_named), "{}", bots[0].verdict());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_bot_follows_its_hosts_address_and_waits_for_the_first_one() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    let bots: Vec<_> = (1..=2).map(|number| lab.start(number)).collect();
    settle(&bots);
    // The bot of the third host starts before its network is up, and has no configured address.
    let (host, device) = (&lab.hosts[2], format!("{}i3", lab.bridge));
    assert!(ip(&format!("-n {host} addr flush dev {device}")));
    let mut command = lab.command(3);
    command.args(["--name", "host-3", "--token", TOKEN]);
    let _third = Running::start(command.args(["--target", &format!("{}:8081", lab.address(1))]));
    let [a, b, c] = lab.network;
    let reached_at = |last: u8| {
        let info = format!("address=\"{a}.{b}.{c}.{last}:8081\"");
        bots.iter().all(|bot| {
            let infos = bot.series("canary_mesh_node_info");
            infos.iter().any(|(node, _)| node.contains("host-3") && node.contains(&info))
                && counted(bot, "canary_mesh_node_up{node=\"host-3\"}") > 0.0
        })
    };
    // Hosts with keepalived or HAProxy use this setting. It allows binding any address.
    assert!(inside(host, "sysctl -q -w net.ipv4.ip_nonlocal_bind=1"));
    for (last, former) in [(3, None), (33, Some(3))] {
        if let Some(former) = former {
            assert!(ip(&format!("-n {host} addr del {a}.{b}.{c}.{former}/24 dev {device}")));
        }
        assert!(ip(&format!("-n {host} addr add {a}.{b}.{c}.{last}/24 dev {device}")));
        eventually!(secs(40), || reached_at(last), "not reached at {last}: {:?}", bots[0].nodes());
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn lost_packets_are_counted_where_no_probe_fails() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::STATISTIC_MATCH]) {
        return;
    }
    let Some(lab) = Lab::build(2) else { return };
    lab.iptables(2, &format!("-A INPUT -p tcp --dport 8081 {} -j DROP", one_packet_in(11)));
    let bots: Vec<_> = (1..=2).map(|number| lab.start(number)).collect();
    let again = || counted(&bots[0], "canary_probe_retransmissions_total{target=\"host-2\"}");
    eventually!(secs(120), || again() > 0.0, "packets are lost, and none is counted");
    assert!(counted(&bots[0], "canary_probe_segments_total{target=\"host-2\"}") > again());
}

#[test]
fn a_lost_packet_counts_for_the_direction_in_which_it_was_lost() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::STATISTIC_MATCH]) {
        return;
    }
    let Some(lab) = Lab::build(2) else { return };
    // Drops some of the packets that host 1 sends: those that open a connection, and those with
    // data.
    for flags in ["SYN SYN", "PSH PSH"] {
        let packets = format!("-s {} -p tcp --tcp-flags {flags}", lab.address(1));
        lab.iptables(2, &format!("-A INPUT {packets} {} -j DROP", one_packet_in(7)));
    }
    let often = ["--probe-interval", "500ms"].map(str::to_owned);
    let bots: Vec<_> = (1..=2).map(|number| lab.start_with(number, &often)).collect();
    let lost = |from: usize, direction: &str| {
        let target = 3 - from;
        let series = format!(
            "canary_probe_lost_packets_total{{target=\"host-{target}\",direction=\"{direction}\"}}"
        );
        counted(&bots[from - 1], &series)
    };
    // Packets that host 1 sends are lost, no matter which host measures.
    let found = || [lost(1, "to_target"), lost(2, "to_source")];
    let enough = wait(secs(120), || found().iter().all(|count| *count >= 10.0));
    let (found, others) = (found(), [lost(1, "to_source"), lost(2, "to_target")]);
    let dropped = lab.dropped(2);
    eprintln!("{dropped} packets dropped, {found:?} found after {enough:.0?}, {others:?} others");
    assert!(enough.is_some(), "{found:?} of {dropped}");
    assert_eq!(others, [0.0; 2], "no packet of host 2 was lost");
    assert!(found.iter().sum::<f64>() <= dropped as f64);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn where_ipv6_is_off_a_pair_to_an_ipv6_address_fails_and_is_seen() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    for (number, host) in (1..).zip(&lab.hosts) {
        let step = match number {
            1 => inside(host, "sysctl -q -w net.ipv6.conf.all.disable_ipv6=1"),
            _ => ip(&format!(
                "-n {host} addr add fd77::{number}/64 dev {}i{number} nodad",
                lab.bridge
            )),
        };
        assert!(step, "host {number}");
    }
    let mut bots = vec![lab.start(1), lab.start(3)];
    settle(&bots);
    // The bot listens on IPv4 and IPv6, and other bots use its IPv6 address.
    let mut plan = Plan::at("host-2", lab.address(2));
    plan.seeds = vec![format!("{}:8081", lab.address(3))];
    plan.add(&["--listen-address", "::", "--join-address", "[fd77::2]:8081"]);
    bots.push(plan.start_by(lab.command(2)));
    let failed =
        || counted(&bots[0], "canary_probes_total{target=\"host-2\",result=\"unreachable\"}") > 0.0;
    eventually!(secs(90), failed, "{}", bots[0].logged());
    let lost = || bots[1].has_sample("host-1", "host-2", false);
    eventually!(secs(30), lost, "the failed pair is in no sample of another bot");
    assert_contains(&bots[0].logged(), &["other nodes can reach it, but this bot can't"]);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_name_server_that_falls_silent_stops_no_measuring() {
    let _turn = beside_others();
    let Some(lab) = Lab::build(3) else { return };
    fn number(name: &str) -> Option<u8> {
        name.strip_prefix("host-")?.strip_suffix(".mesh.test")?.parse().ok()
    }
    let server = NameServer::start(&lab, |name| number(name).into_iter().collect());
    let _files: Vec<_> = lab.hosts.iter().map(|host| ResolverFile::write(&lab, host, "")).collect();
    let start = |number: u8| {
        let seeds = (1..=2).map(|seed| format!("host-{seed}.mesh.test:8081")).collect();
        let mut plan = Plan { seeds, ..Plan::at(&format!("host-{number}"), lab.address(number)) };
        plan.add(&["--join-address", &format!("host-{number}.mesh.test:8081")]);
        plan.start_by(lab.command(number))
    };
    let bots: Vec<_> = (1..=3).map(start).collect();
    settle(&bots);
    server.fall_silent();
    let measured = |bot: &Bot| {
        counted(bot, "canary_probes_total{target=\"host-1\",result=\"success\"}")
            + counted(bot, "canary_probes_total{target=\"host-2\",result=\"success\"}")
    };
    let before: Vec<_> = bots.iter().map(measured).collect();
    let on_time = wait(secs(45), || {
        bots.iter().zip(&before).all(|(bot, before)| measured(bot) >= before + 10.0)
    });
    eprintln!("ten more measurements of each after {on_time:.1?}");
    assert!(on_time.is_some(), "{:?}", bots.iter().map(measured).collect::<Vec<_>>());
    for bot in &bots {
        let failed = counted(bot, "canary_probes_total{target=\"host-1\",result=\"dns\"}");
        assert!(failed < 0.5 && bot.lists_count(2), "{failed} probes failed, {:?}", bot.nodes());
        assert!(counted(bot, "canary_mesh_refused_total{reason=\"lookup_stale\"}") > 0.0);
    }
}

/// A way to break a host of the lab, and the expected incident.
struct Breakage {
    kind: &'static str,
    /// The end of the summary.
    says: &'static str,
    /// Each breakage uses another host than the previous one, because an incident that comes back
    /// is watched for longer before it is closed.
    host: u8,
    act: fn(&Lab, &mut Bot, u8),
    repair: fn(&Lab, &mut Bot, u8),
}

/// Drops or accepts new connections to a host or from it.
fn firewall(lab: &Lab, host: u8, change: &str, chain: &str) {
    let rule =
        format!("iptables {change} {chain} -p tcp --dport 8081 --tcp-flags SYN,ACK SYN -j DROP");
    assert!(inside(&lab.hosts[usize::from(host) - 1], &rule), "{rule}");
}

const BREAKAGES: &[Breakage] = &[
    Breakage {
        kind: "inbound_broken",
        says: "",
        host: 5,
        act: |lab, _, host| firewall(lab, host, "-A", "INPUT"),
        repair: |lab, _, host| firewall(lab, host, "-D", "INPUT"),
    },
    Breakage {
        kind: "outbound_broken",
        says: "",
        host: 4,
        act: |lab, _, host| firewall(lab, host, "-A", "OUTPUT"),
        repair: |lab, _, host| firewall(lab, host, "-D", "OUTPUT"),
    },
    Breakage {
        kind: "node_unreachable",
        says: "The host may be down or cut off, or its bot may be hung.",
        host: 3,
        act: |lab, _, host| lab.cut(host, true),
        repair: |lab, _, host| lab.cut(host, false),
    },
    Breakage {
        kind: "node_unreachable",
        says: "The host accepts connections, but its bot is hung.",
        host: 5,
        act: |_, bot, _| bot.signal("STOP"),
        repair: |_, bot, _| bot.signal("CONT"),
    },
    Breakage {
        kind: "bot_down",
        says: "The host is up, but its bot isn't running. Check the canary-bot service there.",
        host: 4,
        act: |_, bot, _| bot.kill(),
        repair: |lab, bot, host| *bot = lab.start(host),
    },
];

/// Runs `canary-bot status` on the host of a bot.
fn status(lab: &Lab, bot: &Bot) -> (Option<i32>, String) {
    let directory = Directory::new();
    let (token, server) = (directory.write("token", TOKEN), format!("http://{}", bot.api()));
    let mut command = lab.command(1);
    let output = command.args(["status", "--server", &server, "--token-file", &token]).output();
    let output = output.unwrap();
    (output.status.code(), stdout(&output) + &stderr(&output))
}

/// A link from the first to the second host that drops packets above a size.
#[derive(Debug)]
struct Narrow {
    bytes_max: u16,
    both_ways: bool,
    /// Mutual TLS with certificates that are larger than one packet.
    is_secured: bool,
    /// The limit exists before the bots start. Otherwise it is added after the mesh has settled.
    is_early: bool,
}

const NARROW: &[Narrow] = &[
    Narrow { bytes_max: 1400, both_ways: true, is_secured: false, is_early: false },
    Narrow { bytes_max: 600, both_ways: false, is_secured: false, is_early: false },
    Narrow { bytes_max: 1400, both_ways: false, is_secured: true, is_early: false },
    Narrow { bytes_max: 600, both_ways: true, is_secured: true, is_early: false },
    Narrow { bytes_max: 1400, both_ways: true, is_secured: true, is_early: true },
];

impl Narrow {
    fn put(&self, lab: &Lab, is_narrow: bool) {
        lab.narrow(1, 2, self.bytes_max, is_narrow);
        if self.both_ways {
            lab.narrow(2, 1, self.bytes_max, is_narrow);
        }
    }

    /// The flags of each bot.
    fn secured(&self, lab: &Lab, directory: &Directory, authority: &Authority) -> Vec<Vec<String>> {
        let long: Vec<_> = (0..40).map(|at| format!("host-{at}.rack-{at}.example.com")).collect();
        let flags_of = |number: u8| {
            let (name, address) = (format!("host-{number}"), lab.address(number));
            trust((address, 8080).into(), &authority.pem());
            let address = address.to_string();
            let hosts: Vec<_> =
                [&name, &address].into_iter().chain(&long).map(|host| &**host).collect();
            let own = authority.issue(&name, &hosts, GOOD);
            flags(directory, &name, &authority.pem(), &own)
        };
        (1..=3).map(|number| if self.is_secured { flags_of(number) } else { Vec::new() }).collect()
    }

    fn run(&self) {
        let Some(lab) = Lab::build(3) else { return };
        let (directory, authority) = (Directory::new(), Authority::new("the authority"));
        let flags = self.secured(&lab, &directory, &authority);
        if self.is_early {
            self.put(&lab, true);
        }
        let bots: Vec<_> =
            (1..).zip(flags).map(|(number, flags)| lab.start_with(number, &flags)).collect();
        if !self.is_early {
            settle(&bots);
            self.put(&lab, true);
        }
        let verdict = Bot::sentence;
        let size = if self.bytes_max == 600 { "600" } else { "1,400" };
        let way =
            if self.both_ways { "between host-1 and host-2" } else { "from host-1 to host-2" };
        let sentence = format!("Packets larger than {size} bytes {way} have been dropped since");
        let is_named = || {
            bots.iter().all(|bot| {
                let verdict = verdict(bot);
                assert!(!verdict.contains("(timeout)"), "{self:?}: {verdict}");
                verdict.starts_with(&sentence)
            })
        };
        let named = wait(patience(secs(90)), is_named);
        eprintln!("{self:?}: named after {named:.0?}");
        assert!(named.is_some(), "{self:?}: {}\n{}", verdict(&bots[0]), bots[0].logged());
        assert!(bots.iter().all(|bot| !calls_dead(&bot.logged())), "{self:?}");
        self.put(&lab, false);
        let is_over = || bots.iter().all(|bot| verdict(bot) == "All 3 nodes can reach each other.");
        let over = wait(patience(secs(30)), is_over);
        eprintln!("{self:?}: over after {over:.0?}");
        assert!(over.is_some(), "{self:?}: {}", verdict(&bots[0]));
    }
}

#[test]
fn a_mesh_forms_and_shares_its_results_although_all_paths_lose_large_packets() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::LENGTH_MATCH]) {
        return;
    }
    let Some(lab) = Lab::build(3) else { return };
    let narrow = Narrow { bytes_max: 600, both_ways: true, is_secured: true, is_early: true };
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let flags = narrow.secured(&lab, &directory, &authority);
    let paths = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];
    for (from, to) in paths {
        lab.narrow(from, to, narrow.bytes_max, true);
    }
    let bots: Vec<_> =
        (1..).zip(flags).map(|(number, flags)| lab.start_with(number, &flags)).collect();
    let sentences = || bots.iter().map(Bot::sentence).collect::<Vec<_>>();
    let is_named = |said: &String| {
        said.starts_with("Packets larger than 600 bytes") && said.contains("all paths")
    };
    eventually!(secs(120), || sentences().iter().all(is_named), "{:#?}", sentences());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn large_packets_that_are_lost_are_named_with_their_size_and_way() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::NETWORK_NAMESPACES, kernel::LENGTH_MATCH]) {
        return;
    }
    std::thread::scope(|scope| {
        for narrow in NARROW {
            scope.spawn(|| narrow.run());
        }
    });
}

mod exclusive {
    use super::*;

    /// A bot discards a probe during which it stalled for 100 ms, and then probes less often. Beside
    /// other tests, that can happen to every probe that waits for its timeout.
    #[test]
    #[ignore = "full tier: needs the whole machine"]
    fn five_faults_are_named_with_their_culprit_by_a_bot_that_is_not_it() {
        let _turn = alone();
        if kernel::lacks(&[kernel::FIREWALL]) {
            return;
        }
        let Some(lab) = Lab::build(5) else { return };
        let mut bots = lab.mesh();
        let open = Bot::incidents;
        for Breakage { kind, says, host, act, repair } in BREAKAGES {
            let mut victim = bots.remove(usize::from(*host) - 1);
            act(&lab, &mut victim, *host);
            let is_right = |incident: &serde_json::Value| {
                incident["culprit"]["node"] == victim.name()
                    && incident["kind"] == *kind
                    && incident["severity"] == "critical"
            };
            let is_named = || bots.iter().all(|bot| open(bot).first().is_some_and(is_right));
            eventually!(secs(25), is_named, "{kind}: {:?}", Vec::from_iter(bots.iter().map(open)));
            let incident = open(&bots[0]).remove(0);
            assert!(incident["summary"].as_str().unwrap().ends_with(says), "{incident}");
            assert!(
                bots.iter().all(|bot| open(bot).len() == 1),
                "one fault is one incident: {:?}",
                open(&bots[1])
            );
            assert!(
                bots.iter().all(|bot| open(bot)[0]["id"] == incident["id"]),
                "all of one side give it one id"
            );
            let (code, said) = status(&lab, &bots[0]);
            assert_eq!(code, Some(3), "{said}");
            assert!(said.starts_with(incident["summary"].as_str().unwrap()), "{said}");
            // The log reaches this process through a pipe, so it may lag behind the API.
            let is_of_fault = |line: &str| line.contains("incident: ") && line.contains(kind);
            eventually!(secs(5), || bots[0].logged().lines().any(is_of_fault));
            let series = format!("canary_incidents{{kind=\"{kind}\",severity=\"critical\"}}");
            assert_eq!(counted(&bots[0], &series), 1.0);
            repair(&lab, &mut victim, *host);
            bots.insert(usize::from(*host) - 1, victim);
            let is_closed = || bots.iter().all(|bot| open(bot).is_empty());
            eventually!(secs(60), is_closed, "{kind}: {:?}", Vec::from_iter(bots.iter().map(open)));
        }
        assert_eq!(status(&lab, &bots[0]).0, Some(0));
    }

    #[test]
    #[ignore = "full tier: loads the whole machine"]
    fn a_host_whose_packets_are_dropped_is_known_to_all_and_comes_back() {
        let _turn = alone();
        for count in [2, 3, 5, 40] {
            if count == 40 && kernel::lacks(&[kernel::LARGE_NEIGHBOUR_TABLE]) {
                return;
            }
            let Some(lab) = Lab::build(count) else { return };
            let mut bots = lab.mesh();
            let victim = bots.pop().unwrap();
            lab.cut(count, true);
            let limit = patience(secs(6));
            let dropped = wait(limit, || only_missing(&bots, victim.name()));
            eprintln!("{count} hosts: the cut one is dropped by all after {dropped:?}");
            assert!(dropped.is_some(), "{count} hosts: not dropped by all within {limit:?}");
            lab.cut(count, false);
            bots.push(victim);
            settle(&bots);
        }
    }
}
