//! Bots with different lists of receivers still notify each receiver once.

use canary_alerts::MessageKind::{self, Ended, Opened};
use canary_core::Failure;
use canary_sim::HostId;
use canary_sim::bots::{Behaviour, Bots, Condition, Pager};

use super::Mesh;

const HOSTS: &str = "a1 a2 a3 a4 a5";

/// Five bots. Each argument lists the hosts that lack one receiver.
pub(super) fn mesh_lacking(lacking: &[&[usize]], seed: u64) -> Mesh {
    let mut pagers = Vec::new();
    for (id, hosts) in (0..).zip(lacking) {
        let mut pager = Pager::new(id, Behaviour::Chat);
        pager.not_configured.extend(hosts.iter().copied().map(HostId));
        pagers.push(pager);
    }
    let mut mesh = Mesh::boot(HOSTS, Bots::new(pagers), seed);
    assert!(mesh.pass(60).is_empty());
    mesh
}

impl Mesh {
    /// What each receiver gets in the next seconds.
    pub(super) fn kinds_by_receiver(&mut self, seconds: u64) -> Vec<Vec<MessageKind>> {
        for _ in 0..seconds {
            self.bots.run_second(&mut self.world);
        }
        let inboxes = self.bots.pagers.iter_mut().map(|pager| std::mem::take(&mut pager.messages));
        inboxes.map(|inbox| inbox.iter().map(|message| message.alert.kind).collect()).collect()
    }

    /// The notifications of the minute after a restart, each with the position of its receiver.
    fn restart_and_pass(&mut self, host: HostId) -> Vec<(usize, MessageKind)> {
        self.bots.stop(&mut self.world, host);
        let mut sent = self.kinds_by_receiver(2);
        self.bots.start(&mut self.world, host, &[HostId(0), HostId(1)]);
        sent.extend(self.kinds_by_receiver(60));
        let receivers = (0..self.bots.pagers.len()).cycle();
        let mut all = Vec::new();
        for (receiver, kinds) in receivers.zip(sent) {
            all.extend(kinds.into_iter().map(|kind| (receiver, kind)));
        }
        all
    }
}

#[test]
fn each_receiver_hears_of_an_outage_once_whichever_bots_have_it() {
    for seed in 0..4 {
        let mut mesh = mesh_lacking(&[&[0, 1], &[], &[1, 2, 4]], seed);
        mesh.set_database(Some(Failure::Refused));
        assert_eq!(mesh.kinds_by_receiver(180), [[Opened]; 3], "seed {seed}");
        mesh.set_database(None);
        assert_eq!(mesh.kinds_by_receiver(180), [[Ended]; 3], "seed {seed}");
    }
}

#[test]
fn a_bot_with_another_list_resolves_an_alert_if_the_sender_cannot() {
    let mut mesh = mesh_lacking(&[&[], &[0, 1, 2]], 1);
    mesh.set_database(Some(Failure::Refused));
    let [opening] = &mesh.pass(120)[..] else { panic!("not one notification") };
    let same_list = if opening.sender.0 < 3 { "a1 a2 a3" } else { "a4 a5" };
    for name in same_list.split(' ') {
        let host = mesh.host(name);
        mesh.bots.pagers[0].unrouted.insert(host);
    }
    mesh.set_database(None);
    assert_eq!(mesh.kinds_by_receiver(240)[0], [Ended]);
}

#[test]
fn a_failing_receiver_delays_no_other_at_the_same_position() {
    let mut mesh = mesh_lacking(&[&[0, 1], &[]], 1);
    mesh.bots.pagers[0].condition = Condition::Down;
    mesh.set_database(Some(Failure::Refused));
    assert_eq!(mesh.kinds_by_receiver(60), [vec![], vec![Opened]]);
    mesh.bots.pagers[0].condition = Condition::Working;
    assert_eq!(mesh.kinds_by_receiver(180), [vec![Opened], vec![]]);
}

#[test]
fn adding_and_removing_a_receiver_host_by_host_repeats_no_open_alert() {
    for seed in 0..4 {
        let mut mesh = mesh_lacking(&[&[0, 1, 2, 3, 4], &[]], seed);
        mesh.set_database(Some(Failure::Refused));
        assert_eq!(mesh.kinds_by_receiver(120), [vec![], vec![Opened]], "seed {seed}");
        let mut added = Vec::new();
        for name in HOSTS.split(' ') {
            let host = mesh.host(name);
            mesh.bots.pagers[0].not_configured.remove(&host);
            added.extend(mesh.restart_and_pass(host));
        }
        assert_eq!(added, [(0, Opened)], "seed {seed}");

        for name in ["a1", "a2"] {
            let host = mesh.host(name);
            mesh.bots.pagers[0].not_configured.insert(host);
            assert_eq!(mesh.restart_and_pass(host), [], "seed {seed}");
        }
        mesh.set_database(None);
        assert_eq!(mesh.kinds_by_receiver(180), [[Ended]; 2], "seed {seed}");
    }
}
