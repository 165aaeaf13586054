//! Checks whether this host can trace routes, and whether routers answer.

use std::io::{self, Write};
use std::time::Duration;

use canary_core::{Target, TraceEnd};
use canary_node::{Prober, TraceError};

use super::FindingWriter;
use crate::command::inspect::is_own_target;
use crate::settings::Settings;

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
            return self.note("routes", "not traced: this needs Linux");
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
                    let remedy = "find out what keeps the bot from setting the TTL of its packets, such as a sandbox";
                    return self.warn("routes", format!("cannot be traced: {why}"), remedy);
                }
            };
            let (all, named) = (trace.hops.len(), trace.hops.iter().flatten().count());
            return match (all, named) {
                (0, _) => self.ok("routes", format!("no router is on the way to {target}")),
                (_, 0) => self.note(
                    "routes",
                    format!("no router on the way to {target} answers, so a trace cannot show where packets end"),
                ),
                _ => self.ok("routes", format!("{named} of {all} routers on the way to {target} answer")),
            };
        }
        Ok(())
    }
}
