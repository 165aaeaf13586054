//! How a bot finds out that one of several parallel links is broken, and measures flows to find
//! a lossy one.

use std::time::Duration;

use canary_core::{
    Config, Core, FailingPorts, Flow, Hop, Output, PortResult, SearchCounts, SearchOrder, Topic,
    Trace, TraceEnd,
};

use crate::support::{Mock, World, admit, at, core, record, well};

const FAULT_FROM: u64 = 40_000;

/// The network between the bot and all nodes but the first two: whether a source port fails at a time.
type Fails = fn(u16, u64) -> bool;

/// A bot with some members, and the attempts that it has ordered.
struct Lab {
    core: Core,
    /// The time and the number of ports of each burst.
    bursts: Vec<(u64, usize)>,
    /// The port that the kernel chose last.
    port: u16,
}

impl Lab {
    fn new() -> Self {
        Self::with(3)
    }

    fn with(members: usize) -> Self {
        let mut core = core(Config::default()).with_routes();
        (0..members).for_each(|number| admit(&mut core, &record(&format!("node-{number}")), at(0)));
        let mut lab = Self { core, bursts: Vec::new(), port: 40_000 };
        lab.run((0, FAULT_FROM), |_, _| false);
        lab
    }

    fn run(&mut self, (from, to): (u64, u64), fails: Fails) {
        let Self { core, bursts, port } = self;
        let mut flow = |wanted: u16| {
            *port += 1;
            let source_port = if wanted == 0 { *port } else { wanted };
            Flow { source_port, target: "10.0.0.1:8081".parse().unwrap() }
        };
        let mut world = World::new(|output: &Output, now| match output {
            Output::Probe { peer, .. } if !["node-0", "node-1"].contains(&peer.name.as_str()) => {
                let flow = flow(0);
                if fails(flow.source_port, now) { Mock::Timeout(flow) } else { well(output) }
            }
            Output::Burst { source_ports, .. } => {
                bursts.push((now, source_ports.len()));
                let result = |wanted: &u16| {
                    let source_port = flow(*wanted).source_port;
                    PortResult { source_port, is_answered: !fails(source_port, now) }
                };
                let burst = Mock::Burst(source_ports.iter().map(result).collect());
                // A result that is due after this run would get lost.
                if now + 320 < to { burst.after(300) } else { burst }
            }
            Output::Trace { flow: wanted, .. } => {
                let flow = flow(wanted.map_or(0, |wanted| wanted.source_port));
                let hop = Hop { address: "10.4.0.1".parse().unwrap(), rtt: Duration::ZERO };
                let end =
                    if fails(flow.source_port, now) { TraceEnd::Silent } else { TraceEnd::Reached };
                let (is_of_failure, hops) = (wanted.is_some(), vec![Some(hop)]);
                Mock::Trace(Trace { flow, is_of_failure, others_work: false, hops, end })
            }
            output => well(output),
        });
        (from..to).step_by(20).for_each(|now| world.step(core, now));
    }

    /// Orders a search with all members, or ends it.
    fn search(&mut self, search: Option<u64>, now: u64) {
        let members = self.core.snapshot(at(now)).members;
        let targets = members.iter().map(|member| member.record.name.clone()).collect();
        let order = search.map(|search| SearchOrder { search, targets });
        self.core.handle_search(order.as_ref(), at(now));
    }

    /// The entry of the search in the own row.
    fn entry(&self, now: u64) -> Option<Vec<u8>> {
        let row = self.core.snapshot(at(now)).own_row.unwrap();
        Some(row.entry(Topic::Flows, at(now).time)?.0.to_vec())
    }

    fn published(&self, now: u64) -> (Vec<FailingPorts>, Vec<Trace>) {
        let row = self.core.snapshot(at(now)).own_row.unwrap();
        let traces = row.routes(at(now).time).into_iter().map(|dated| dated.trace);
        (row.failing_ports().collect(), traces.collect())
    }
}

#[test]
fn ports_that_fail_every_time_are_counted_traced_and_published_until_the_repair() {
    let mut lab = Lab::new();
    lab.run((FAULT_FROM, 100_500), |port, _| port % 4 == 0);
    let (ports, traces) = lab.published(100_500);
    let [FailingPorts { share, lasting, .. }] = ports[..] else { panic!("{ports:?}") };
    assert_eq!((share.failed, share.tried), (4, 16));
    assert!(lasting > Duration::from_secs(20), "{lasting:?}");
    let failing: Vec<_> = traces.iter().filter(|trace| trace.others_work).collect();
    assert_eq!(failing.len(), 5, "{traces:#?}");
    assert!(failing.iter().all(|trace| trace.flow.source_port % 4 == 0), "{failing:#?}");
    assert!(traces.iter().any(Trace::has_arrived), "{traces:#?}");
    assert_eq!(lab.bursts.iter().filter(|(_, ports)| *ports > 16).count(), 1, "{:?}", lab.bursts);

    lab.run((100_500, 120_000), |_, _| false);
    assert_eq!(lab.published(120_000), (Vec::new(), Vec::new()));
    let (last, _) = lab.bursts.last().unwrap();
    assert!(*last < 107_000, "{:?}", lab.bursts);
}

#[test]
fn working_ports_are_traced_although_other_pairs_fail_all_the_time() {
    let mut lab = Lab::with(60);
    lab.run((FAULT_FROM, 70_000), |port, _| fastrand::Rng::with_seed(port.into()).bool());
    let (_, traces) = lab.published(70_000);
    assert!(traces.iter().any(Trace::has_arrived), "{traces:#?}");
}

#[test]
fn other_faults_cost_few_attempts_and_are_no_broken_link() {
    // The fault, and the most attempts that it may cause in two minutes.
    let table: [(&str, Fails, usize); 5] = [
        ("no fault", |_, _| false, 0),
        ("the whole way is down", |_, _| true, 18),
        ("one port is blocked", |port, _| port == 40_020, 25),
        ("a short break", |_, now| now < FAULT_FROM + 3500, 18),
        (
            "loss by chance",
            |port, now| fastrand::Rng::with_seed(now << 16 | u64::from(port)).u8(..5) == 0,
            150,
        ),
    ];
    for (name, fails, attempts_max) in table {
        let mut lab = Lab::new();
        lab.run((FAULT_FROM, 160_000), fails);
        assert_eq!(lab.published(160_000).0, [], "{name}");
        let attempts: usize = lab.bursts.iter().map(|(_, ports)| ports).sum();
        assert!(attempts <= attempts_max, "{name}: {:?}", lab.bursts);
    }
}

#[test]
fn a_cut_of_the_whole_way_is_not_taken_for_the_broken_link_from_before() {
    let mut lab = Lab::new();
    lab.run((FAULT_FROM, 100_500), |port, _| port % 4 == 0);
    lab.run((100_500, 104_500), |_, _| true);
    let snapshot = lab.core.snapshot(at(104_500));
    let pair = &snapshot.member(&"node-2".parse().unwrap()).unwrap().pair;
    assert_eq!((pair.failing_since().is_some(), pair.note()), (true, None));
    lab.run((104_500, 140_000), |_, _| true);
    assert_eq!(lab.published(140_000).0, []);
}

#[test]
fn a_search_has_the_same_budget_in_any_mesh_and_its_counts_stay_until_it_is_ended() {
    for members in [2, 7, 30] {
        let mut lab = Lab::with(members);
        lab.search(Some(7), FAULT_FROM);
        lab.run((FAULT_FROM, 340_000), |_, _| false);
        let attempts: usize = lab.bursts.iter().map(|(_, ports)| ports).sum();
        assert!((42 * 150..42 * 240).contains(&attempts), "{members}: {attempts}");
        assert!(lab.bursts.iter().all(|(at, _)| *at < FAULT_FROM + 240_000), "{members}");

        let counts = SearchCounts::unpack(&lab.entry(340_000).unwrap()).unwrap();
        let flows: Vec<_> = counts.pairs.iter().flat_map(|pair| &pair.flows).collect();
        assert_eq!((counts.search, flows.len()), (7, 42), "{members}");
        assert_eq!(flows.iter().map(|flow| usize::from(flow.sent)).sum::<usize>(), attempts);
        assert!(flows.iter().all(|flow| flow.hops == ["10.4.0.1".parse().ok()]), "{flows:?}");

        lab.search(None, 340_000);
        lab.run((340_000, 400_000), |_, _| false);
        let counts = SearchCounts::unpack(&lab.entry(400_000).unwrap());
        assert_eq!(counts, Some(SearchCounts { search: 0, pairs: Vec::new() }), "{members}");
    }
}

#[test]
fn counts_that_are_cut_off_or_beyond_the_limits_are_refused() {
    let mut lab = Lab::with(1);
    lab.search(Some(7), FAULT_FROM);
    lab.run((FAULT_FROM, 120_000), |_, _| false);
    let entry = lab.entry(120_000).unwrap();
    assert!(SearchCounts::unpack(&entry).is_some());
    for length in 2..entry.len() {
        assert_eq!(SearchCounts::unpack(&entry[..length]), None, "{length}");
    }
    assert_eq!(SearchCounts::unpack(&[&entry, &entry[1..]].concat()), None);
}

#[test]
fn a_bot_that_traces_no_routes_takes_no_part_in_a_search() {
    let mut lab = Lab { core: core(Config::default()), bursts: Vec::new(), port: 40_000 };
    admit(&mut lab.core, &record("node-0"), at(0));
    lab.search(Some(7), 0);
    lab.run((0, 60_000), |_, _| false);
    assert_eq!((lab.bursts.len(), lab.entry(60_000)), (0, None));
}
