//! Reports whether the mesh can send alerts, and whether the running bot has the present settings.

use std::io::{self, Write};

use canary_client::Client;
use canary_config::changes::UNREADABLE_REMEDY;
use canary_queries::json::{Alerts, Setup, Verdict, WatchdogCalls};

use super::{FindingWriter, Severity};

impl<W: Write> FindingWriter<'_, W> {
    pub(super) async fn about_setup(&mut self, server: &Client) -> io::Result<()> {
        let Ok(setup) = server.get::<Setup>(Setup::PATH).await else { return Ok(()) };
        for error in &setup.errors {
            let found = format!("the running bot would fail to restart: {error}");
            self.problem("settings", found, UNREADABLE_REMEDY)?;
        }
        if setup.needs_restart && setup.errors.is_empty() {
            self.warn(
                "settings",
                "changed since the bot started",
                "restart the bot to apply them",
            )?;
        }
        self.about_alerts(server).await?;
        let Ok(Verdict { setup_problems, .. }) = server.get("/api/v2/verdict").await else {
            return Ok(());
        };
        let problems = setup_problems.unwrap_or_default();
        if problems.is_empty() {
            return self.ok("set-up", "all nodes have the same receivers and service checks");
        }
        for problem in problems {
            let severity = match problem.kind.as_str() {
                "no_receiver" => Severity::Note,
                // This host was reported above.
                "needs_restart" | "would_not_start"
                    if setup.needs_restart && problem.nodes == 1 =>
                {
                    continue;
                }
                _ => Severity::Warning,
            };
            self.add(severity, "set-up", problem.summary, None)?;
        }
        Ok(())
    }

    async fn about_alerts(&mut self, server: &Client) -> io::Result<()> {
        let Ok(alerts) = server.get::<Alerts>(Alerts::PATH).await else { return Ok(()) };
        if alerts.is_volatile {
            let found = "no node with a receiver has a data directory, so restarting all bots \
                would lose track of dead hosts and open alerts";
            self.warn("alerts", found, "set --data-dir on those nodes")?;
        }
        let Some(WatchdogCalls { state, summary, .. }) = alerts.watchdog else { return Ok(()) };
        match state.as_str() {
            "ok" => self.ok("watchdog", summary),
            "starting" => self.add(Severity::Note, "watchdog", summary, None),
            _ => self.warn("watchdog", summary, "run `canary-bot alert test` on that host"),
        }
    }
}
