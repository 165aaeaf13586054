//! The required directions between this host and other nodes, for commands that test them.

use canary_config::Settings;
use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Incarnation, Instance, Labels, Record, Target};
use canary_node::{Prober, WayBack};
use canary_queries::json::Node;

use crate::inspect::own_target;

/// Adds the rules of the mesh file, as the first of these bots that responds has them.
pub(super) async fn with_mesh_rules(
    settings: &Settings,
    prober: &Prober,
    bots: &[Target],
) -> Settings {
    let mut settings = settings.clone();
    for bot in bots.iter().filter(|_| settings.admin_key.is_some()) {
        let Some(theirs) = prober.rules_at(bot).await else { continue };
        if let Ok(all) = Rules::new(settings.rules.all().iter().cloned().chain(theirs)) {
            settings.rules = all;
        }
        break;
    }
    settings
}

/// The rules of the bot of this host, which may not run yet.
#[derive(Debug)]
pub(super) struct Required<'a> {
    rules: &'a Rules,
    me: Record,
}

/// The two directions between this host and a node.
#[derive(Clone, Debug)]
pub(super) struct Directions {
    /// Whether this host must reach the node.
    pub(super) there: bool,
    /// Whether the node must reach this host. If not, it refuses to test that direction.
    pub(super) back: bool,
    /// Why the node will refuse this host, as far as its record shows that.
    pub(super) refusal: Option<WayBack>,
}

impl<'a> Required<'a> {
    pub(super) fn of(settings: &'a Settings) -> Self {
        let me = Record::new(
            settings.config.mesh_name.clone(),
            settings.name.clone(),
            own_target(settings),
            settings.labels.clone(),
            Incarnation(0),
            Instance(0),
        );
        Self { rules: &settings.rules, me }
    }

    /// Asks the node at a target for its labels. `None` if there are rules and it does not answer.
    pub(super) async fn at(&self, target: &Target, prober: &Prober) -> Option<Directions> {
        if self.rules.is_empty() {
            return Some(Directions { there: true, back: true, refusal: None });
        }
        Some(self.between(&*prober.identify(target).await?))
    }

    /// The same for a node that a running bot lists.
    pub(super) fn with(&self, node: &Node) -> Option<Directions> {
        let mut record = self.me.clone();
        record.name = node.name.parse().ok()?;
        record.target = node.target.parse().ok()?;
        record.labels = Labels::new(node.labels.clone()).ok()?;
        Some(self.between(&record))
    }

    fn between(&self, node: &Record) -> Directions {
        let refusal = if node.mesh == self.me.mesh {
            (node.name == self.me.name).then(|| WayBack::NameTaken(node.target.clone()))
        } else {
            Some(WayBack::OtherMesh(node.mesh.clone()))
        };
        let (there, back) =
            (self.rules.requires(&self.me, node), self.rules.requires(node, &self.me));
        Directions { there, back, refusal }
    }

    /// Whether there are reach rules, and none of them starts at this host.
    pub(super) fn dials_no_node(&self) -> bool {
        let starts_here = |rule: &Rule| match rule.sides() {
            Some([from, to]) => from.has(&self.me) || rule.is_both_ways() && to.has(&self.me),
            None => rule.same_key().is_some_and(|key| self.me.labels.value(key).is_some()),
        };
        let mut reach = self.rules.all().iter().filter(|rule| rule.kind() == RuleKind::Reach);
        reach.clone().next().is_some() && !reach.any(starts_here)
    }
}
