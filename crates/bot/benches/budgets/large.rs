//! One real bot among simulated hosts.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use crate::peers::{self, Peers};
use crate::support::puppet::{Message, heard, packed_roster};
use crate::support::{Bot, Plan, get, plans, wait};
use crate::{SECOND, rest};

pub(crate) struct LargeMesh {
    pub(crate) bot: Bot,
    pub(crate) peers: Arc<Peers>,
}

impl LargeMesh {
    /// Returns once the bot has every pair.
    pub(crate) fn start(hosts: usize) -> Self {
        let mut plan = Plan { seeds: Vec::new(), ..plans(1).remove(0) };
        plan.add(&["--tls", "shared", "--mesh-token", peers::MESH_TOKEN]);
        let program = std::env::args().skip(1).find(|argument| argument.contains('/'));
        let bot = program.map_or_else(|| plan.start(), |path| plan.start_by(Command::new(path)));
        let mesh = Self { bot, peers: Peers::start(hosts - 1, &plan.name) };
        mesh.fill_matrix(hosts);
        mesh
    }

    pub(crate) fn pair_interval(&self) -> Duration {
        let state = get(self.bot.api(), "/api/v2/mesh").unwrap().body;
        let state: serde_json::Value = serde_json::from_str(&state).unwrap();
        Duration::from_secs_f64(state["pair_interval_seconds"].as_f64().unwrap())
    }

    /// Lets the hosts probe and gossip for some time.
    pub(crate) fn load(&self, lasting: Duration) {
        self.peers.load(self.bot.plan.mesh(), self.pair_interval(), lasting);
    }

    fn fill_matrix(&self, hosts: usize) {
        let Self { bot, peers } = self;
        let mesh = bot.plan.mesh();
        let puppets = &peers.puppets;
        let hub = &puppets[0];
        assert!(
            wait(30 * SECOND, || peers::join(hub, mesh)).is_some(),
            "the first puppet was not admitted"
        );
        let introduce = || {
            for some in puppets[1..].chunks(400) {
                let records = some.iter().fold(Message::default(), |gossip, puppet| {
                    gossip.message(5, &heard(&puppet.node(), 1, 0))
                });
                peers::gossip(hub, mesh, &records);
            }
        };
        introduce();
        // A bot accepts at most 2,048 nodes from one sender that have not answered yet, so the others
        // are sent again.
        while bot.metric("canary_mesh_members", "alive") < hosts as f64 - 1.0 {
            rest(5 * SECOND);
            introduce();
        }
        // The matrix is large, so this first counts its rows.
        let series =
            |text: &str, name: &str| text.lines().filter(|line| line.starts_with(name)).count();
        let whole = wait(600 * SECOND, || {
            // The bot accepts a roster only if a row needs it.
            peers::gossip(hub, mesh, &Message::default().bytes(7, &packed_roster(&peers.names)));
            self.load(5 * SECOND);
            let text = get(bot.api(), "/metrics").unwrap().body;
            series(&text, "canary_mesh_row_age_seconds{")
                .min(series(&text, "canary_probe_last_success_timestamp_seconds{"))
                >= hosts - 1
        });
        assert!(whole.is_some(), "the matrix did not become full");
    }
}
