//! Checks whether the targets reach this host, without joining them.

use std::io::Write;

use canary_config::Settings;
use canary_daemon::described;
use canary_net::Guard;
use canary_node::WayBack;

use super::{Answering, FindingWriter, LINES_MAX, NOT_REQUIRED};
use crate::error::RunError;
use crate::inspect::Way;

impl<W: Write> FindingWriter<'_, W> {
    /// Asks nodes that answer here to connect to this host, if they must reach it. No bot runs on it.
    pub(super) async fn about_ways_back(
        &mut self,
        settings: &Settings,
        guard: Guard,
        nodes: Vec<Answering>,
    ) -> Result<(), RunError> {
        let (mut names, mut targets, mut refusals) = (Vec::new(), Vec::new(), Vec::new());
        for Answering { name, target, directions } in nodes {
            if directions.back {
                names.push(name);
                targets.push(target);
            } else if let Some(refusal) = directions.refusal {
                refusals.push((name, refusal));
            }
        }
        if targets.is_empty() && refusals.is_empty() {
            return self.note("ways back", NOT_REQUIRED).map_err(RunError::Stdout);
        }
        let found = described(settings, guard).ways_back(&targets, LINES_MAX).await?;
        let mut ways = Vec::new();
        for (name, way) in refusals.into_iter().chain(names.into_iter().zip(found)) {
            match way {
                WayBack::Works => ways.push((name, Way::Ok)),
                WayBack::Fails(why) => ways.push((name, Way::Failed(why))),
                WayBack::Refused(why) => {
                    let found = format!("{name} refused to admit this node: {why}");
                    let remedy = "see \"The mesh does not form\" in docs/troubleshoot.md";
                    self.problem("join", found, remedy).map_err(RunError::Stdout)?;
                }
                WayBack::OtherMesh(mesh) => {
                    let found = format!("{name} belongs to the mesh {:?}", mesh.as_str());
                    return self
                        .problem("join", found, "set the same --mesh-name on both nodes")
                        .map_err(RunError::Stdout);
                }
                WayBack::NameTaken(holder) => {
                    let found = format!(
                        "the name {} is taken by a running node at {holder}",
                        settings.name
                    );
                    return self
                        .problem("name", found, "choose a different --name, or stop that node")
                        .map_err(RunError::Stdout);
                }
            }
        }
        self.ways("ways back", ways).map_err(RunError::Stdout)
    }
}
