//! Large outages, with whole bots and one receiver that shows each message.

use std::time::Duration;

use canary_alerts::MessageKind;
use canary_core::Config;
use canary_insight::Severity;
use canary_sim::bots::{Bots, Message};
use canary_sim::{HostId, Link, World, invariant};

struct Mesh {
    world: World,
    bots: Bots,
}

impl Mesh {
    /// Only the first `senders` have the receiver. A diagnosis on each host would take long.
    fn start(hosts: usize, senders: usize) -> Self {
        let mut world = World::new(1, Config::default(), Link::default());
        world.add_bots(hosts);
        world.run_until(Duration::from_secs(60), invariant::all_know_all).unwrap();
        let mut bots = Bots::with_chat();
        (0..senders).for_each(|host| bots.attach(&world, HostId(host)));
        let mut mesh = Self { world, bots };
        assert!(mesh.pass(15).is_empty());
        mesh
    }

    /// The messages of the next seconds.
    fn pass(&mut self, seconds: usize) -> Vec<Message> {
        for _ in 0..seconds {
            self.bots.run_second(&mut self.world);
        }
        std::mem::take(&mut self.bots.pagers[0].messages)
    }
}

fn headlines(messages: &[Message]) -> Vec<&str> {
    messages.iter().map(|message| message.alert.headline.as_str()).collect()
}

#[test]
#[ignore = "full tier: simulates a large mesh of whole bots"]
fn a_third_of_the_hosts_dies_in_one_alert_and_one_that_dies_again_gets_another() {
    let mut mesh = Mesh::start(300, 6);
    for host in 200..300 {
        mesh.bots.kill(&mut mesh.world, HostId(host));
    }
    let first = mesh.pass(60);
    assert_eq!(first.len(), 1, "{:?}", headlines(&first));
    assert_eq!(first[0].alert.severity, Severity::Critical);

    let host = HostId(250);
    mesh.bots.start(&mut mesh.world, host, &[HostId(0)]);
    assert_eq!(headlines(&mesh.pass(60)), [""; 0]);
    mesh.bots.kill(&mut mesh.world, host);
    let second = mesh.pass(60);
    assert_eq!(second.len(), 1, "{:?}", headlines(&second));
    let alert = &second[0].alert;
    assert_eq!((alert.kind, alert.severity), (MessageKind::Opened, Severity::Critical));
    assert_ne!(alert.incident.id, first[0].alert.incident.id);
    assert!(alert.headline.contains(mesh.world.name(host).as_str()), "{}", alert.headline);
    assert_eq!(headlines(&mesh.pass(30)), [""; 0]);
}

#[test]
fn lone_bots_send_five_messages_to_a_chat_and_ten_more_after_five_minutes() {
    const HOSTS: usize = 24;
    let mut mesh = Mesh::start(HOSTS, HOSTS);
    for host in 0..HOSTS {
        mesh.world.put_on_island(HostId(host), host as u32);
    }
    let first = mesh.pass(60);
    assert_eq!(first.len(), 5, "{:?}", headlines(&first));
    for message in &first {
        let sender = mesh.world.name(message.sender);
        let start = format!("{sender} has lost contact with all 23 other nodes");
        assert!(message.alert.headline.starts_with(&start), "{}", message.alert.headline);
        assert_eq!(message.alert.incident.id, first[0].alert.incident.id);
    }
    assert_eq!(headlines(&mesh.pass(285)), [""; 0]);
    assert_eq!(mesh.pass(30).len(), 10);
}
