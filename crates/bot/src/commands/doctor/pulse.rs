//! Says whether the running bot has a pulse, and which idle timeouts the mesh has found.

use std::io::{self, Write};

use canary_queries::json::Pulse;

use super::FindingWriter;

impl<W: Write> FindingWriter<'_, W> {
    pub(super) fn about_pulse(&mut self, pulse: &Pulse) -> io::Result<()> {
        let summary = pulse.summary.trim_end_matches('.');
        if pulse.is_beating { self.ok("pulse", summary) } else { self.note("pulse", summary) }?;
        if let Some(problem) = &pulse.counters_problem {
            self.note("pulse", problem.trim_end_matches('.'))?;
        }
        let mut timeouts = pulse.facts.iter().filter(|fact| fact.kind == "idle_timeout");
        timeouts.try_for_each(|fact| self.note("pulse", fact.summary.trim_end_matches('.')))
    }
}
