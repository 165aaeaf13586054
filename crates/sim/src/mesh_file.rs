//! Gives each bot of a world its copy of the mesh file, and drives it as the daemon does.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{MeshName, NodeName};
use canary_insight::rollout::RevisionEntry;
use canary_mesh_file::{Call, PublicKey, Refusal, Replica, URGENT_NODES_MAX};

use crate::world::{HostId, World};

/// Each bot looks at the rows once a second, in one of this many phases. A call takes two of them,
/// which is enough for a handshake and a file on most networks.
const PHASES: u32 = 10;
const STEP: Duration = Duration::from_millis(1000 / PHASES as u64);
/// How long a real bot waits for a peer that doesn't respond.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);

/// The copies of all bots.
#[derive(Debug, Default)]
pub struct Copies {
    replicas: BTreeMap<HostId, Replica>,
    published: BTreeMap<HostId, RevisionEntry>,
    hosts: BTreeMap<NodeName, HostId>,
    calls: Vec<Pending>,
    steps: u32,
    /// The size of all requests and responses so far.
    pub bytes: usize,
}

#[derive(Debug)]
struct Pending {
    caller: HostId,
    call: Call,
    due: Duration,
    /// `None` until the request has arrived, and then the response if there is one.
    outcome: Option<Option<Vec<u8>>>,
}

impl Copies {
    /// Starts a host's copy, with the revision that it had before.
    pub fn start(&mut self, world: &mut World, host: HostId, key: Option<PublicKey>) {
        let mut replica = Replica::new(MeshName::default(), key, host.0 as u64);
        if let Some(stored) = self.replicas.get(&host).and_then(Replica::revision) {
            replica.restore(stored.reveal()).expect("the bot has accepted it before");
        }
        self.calls.retain(|pending| pending.caller != host);
        self.published.remove(&host);
        self.replicas.insert(host, replica);
        self.hosts.insert(world.name(host).clone(), host);
        self.publish(world, host);
    }

    /// The copy of a host that has been started.
    pub fn replica(&mut self, host: HostId) -> &mut Replica {
        self.replicas.get_mut(&host).expect("the host has a copy")
    }

    /// Gives one bot a signed file, as `config apply` does.
    ///
    /// # Errors
    ///
    /// If the bot refuses it.
    pub fn submit(&mut self, world: &mut World, host: HostId, file: &[u8]) -> Result<(), Refusal> {
        let revision = self.replica(host).review(file)?;
        self.replica(host).adopt(revision);
        self.work(world, host);
        Ok(())
    }

    /// Lets time pass.
    pub fn run(&mut self, world: &mut World, duration: Duration) {
        let end = world.elapsed() + duration;
        while world.elapsed() < end {
            world.run(STEP);
            self.steps += 1;
            let due =
                Vec::from_iter(self.calls.extract_if(.., |pending| pending.due <= world.elapsed()));
            for pending in due {
                self.carry(world, pending);
            }
            for host in Vec::from_iter(self.replicas.keys().copied()) {
                if host.0 as u32 % PHASES == self.steps % PHASES {
                    self.work(world, host);
                }
            }
        }
    }

    fn work(&mut self, world: &mut World, host: HostId) {
        let Some(snapshot) = world.snapshot(host).filter(|_| !world.is_paused(host)) else {
            return;
        };
        self.publish(world, host);
        if let Some(call) = self.replica(host).next_call(&snapshot) {
            self.send(world, host, call);
        }
    }

    fn publish(&mut self, world: &mut World, host: HostId) {
        let entry = self.replica(host).entry();
        if self.published.insert(host, entry.clone()).as_ref() != Some(&entry) {
            let is_urgent = world.len() <= URGENT_NODES_MAX;
            let packed = entry.pack().expect("the entry is short");
            world.tell(host, |core, now| core.handle_entry(packed, is_urgent, now));
        }
    }

    fn send(&mut self, world: &World, caller: HostId, call: Call) {
        self.bytes += call.request.len();
        self.calls.push(Pending { caller, call, due: world.elapsed() + STEP, outcome: None });
    }

    /// Delivers a request or its outcome.
    fn carry(&mut self, world: &mut World, mut pending: Pending) {
        let (caller, peer) = (pending.caller, self.hosts[&pending.call.peer.name]);
        let Some(response) = &pending.outcome else {
            let connects = world.connects(caller, peer);
            let response =
                connects.then(|| self.replica(peer).answer(&pending.call.request)).flatten();
            self.bytes += response.as_ref().map_or(0, Vec::len);
            pending.due += if connects { STEP } else { CALL_TIMEOUT };
            pending.outcome = Some(response);
            self.calls.push(pending);
            if connects {
                self.work(world, peer);
            }
            return;
        };
        let Some((_, now)) = world.events(caller) else { return };
        let next =
            self.replica(caller).handle_response(&pending.call, response.as_deref(), now.time);
        if let Some(next) = next {
            self.send(world, caller, next);
        }
        self.work(world, caller);
    }
}
