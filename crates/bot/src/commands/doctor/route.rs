//! Checks whether this host can trace routes, and whether routers answer.

use std::io::{self, Write};
use std::time::Duration;

use canary_config::Settings;
use canary_core::{Target, TraceEnd};
use canary_node::{Prober, TraceError};

use super::FindingWriter;
use crate::inspect::is_own_target;

/// How long each router may take to answer.
const PATIENCE: Duration = Duration::from_millis(500);

impl<W: Write> FindingWriter<'_, W> {
    /// Traces the route to the first other target that answers.
    pub(super) async fn about_routes(
        &mut self,
        settings: &Settings,
        targets: &[Target],
        prober: &Prober,
    ) -> io::Result<()> {
        if !settings.routes {
            return self.note("routes", "not traced: --routes is off");
        }
        if !cfg!(target_os = "linux") {
            return self.note("routes", "not traced: requires Linux");
        }
        for target in targets {
            if is_own_target(target, settings).await {
                continue;
            }
            let trace = match prober.trace(target, None, PATIENCE).await {
                Ok(trace) if trace.end == TraceEnd::Reached => trace,
                // This says nothing about this host.
                Ok(_) | Err(TraceError::Unresolved(_) | TraceError::Timeout) => continue,
                Err(why @ TraceError::Local(..)) => {
                    let remedy = "check what prevents the bot from setting the TTL on its packets, \
                        such as a sandbox";
                    return self.warn("routes", format!("cannot be traced: {why}"), remedy);
                }
            };
            let (all, named) = (trace.hops.len(), trace.hops.iter().flatten().count());
            return match (all, named) {
                (0, _) => self.ok("routes", format!("no routers on the path to {target}")),
                (_, 0) => self.note(
                    "routes",
                    format!(
                        "no router on the path to {target} responds, so a traceroute can't show \
                         where packets are dropped"
                    ),
                ),
                _ => self.ok(
                    "routes",
                    format!("{named} of {all} routers on the path to {target} responded"),
                ),
            };
        }
        Ok(())
    }
}
