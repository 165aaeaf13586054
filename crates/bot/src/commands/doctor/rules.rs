//! Limits the checks to the required pairs, and reports the problems of the rules.

use std::io::{self, Write};

use canary_client::local_bot;
use canary_config::Settings;
use canary_core::Target;
use canary_net::Guard;
use canary_node::{Prober, Seed};
use canary_queries::json::{Node, Nodes, RulesState};

use super::{FindingWriter, Severity, TARGET_TIMEOUT};
use crate::inspect::{Runs, local, resolved};
use crate::required::{Required, with_mesh_rules};

/// The settings with the rules of the mesh file, from the bot on this host or else from a join
/// target.
pub(super) async fn in_force(settings: &Settings, guard: &Guard, runs: Runs) -> Settings {
    let own = Target::new(&local(settings.listen.ip()).to_string(), settings.listen.port());
    let seeds =
        settings.seeds.iter().map(|(Seed::Fixed(target) | Seed::Dns(target))| target.clone());
    let bots = Vec::from_iter(own.ok().filter(|_| runs == Runs::Here).into_iter().chain(seeds));
    with_mesh_rules(settings, &Prober::new(TARGET_TIMEOUT, guard.clone()), &bots).await
}

/// The other nodes that the running bot knows. They are only requested if there are rules.
pub(super) async fn known_nodes(settings: &Settings, runs: Runs) -> Vec<Node> {
    if runs != Runs::Here || settings.rules.is_empty() {
        return Vec::new();
    }
    let answer = local_bot::described(settings).get("/api/v2/nodes?limit=10000").await;
    let mut nodes = answer.map(|Nodes { nodes, .. }| nodes).unwrap_or_default();
    nodes.retain(|node| !node.is_self);
    nodes
}

/// Whether this host must reach a node at this target. `None` if no known node is there.
pub(super) async fn must_reach(
    target: &Target,
    known: &[Node],
    required: &Required<'_>,
) -> Option<bool> {
    if known.is_empty() {
        return None;
    }
    let addresses = resolved(target.host(), target.port()).await.unwrap_or_default();
    let mut spellings: Vec<_> = addresses.iter().map(ToString::to_string).collect();
    spellings.push(target.to_string());
    let there = known.iter().filter(|node| spellings.contains(&node.target));
    there.filter_map(|node| required.with(node)).map(|directions| directions.there).max()
}

impl<W: Write> FindingWriter<'_, W> {
    /// Reports the rules of the running bot.
    pub(super) fn about_rules(
        &mut self,
        RulesState { rules, problems }: &RulesState,
    ) -> io::Result<()> {
        if problems.is_empty() && !rules.is_empty() {
            return self.ok("rules", format!("{} active, no problems found", rules.len()));
        }
        problems.iter().try_for_each(|problem| self.add(Severity::Warning, "rules", problem, None))
    }
}
