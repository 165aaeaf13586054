//! The health of a mesh as text or JSON: the verdict first, then the counts, then the incidents.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::time::Duration;

use canary_client::{AskError, Client, Reply};
use canary_daemon::log;
use canary_net::url::query;
use canary_queries::json::{
    Break, Gone, Incident, Incidents, NodeCounts, PairCounts, Pulse, RuleState, Silence, Silences,
    Verdict,
};
use ratatui::crossterm::style::{Color, Stylize as _};
use serde_json::Value;

use crate::render::path_counts;
use crate::render::short_names::folded;
use crate::text::{
    counts, escaped, evidence_beside, has_break, printable, quotes_headline, summary_beside, time,
};

/// The most nodes in the state `left` that are listed.
const LEFT_MAX: usize = 5;
/// The same for the rules and checks that are not tested.
const UNTESTED_MAX: usize = 5;
/// The clocks of the bot and of this host may differ by this much before the difference is shown. In
/// a large mesh, a verdict is up to 30 s old.
const CLOCKS_APART: Duration = Duration::from_secs(60);

/// A break is shown for as long as it can become part of an incident.
const BREAK_AGE_MAX: Duration = Duration::from_secs(1800);
/// More breaks would push the incidents off the screen.
const BREAKS_MAX: usize = 2;
/// The most findings that are listed while they are no incidents yet.
const WAITING_MAX: usize = 3;

/// The state of the mesh, as a bot reports it.
#[derive(Debug)]
pub(crate) struct Status {
    verdict: Reply<Verdict>,
    incidents: Reply<Incidents>,
    /// The breaks of the pulse, oldest first.
    breaks: Vec<Break>,
    /// The active ones.
    silences: Vec<Silence>,
    /// Whether this is the state at an earlier time.
    is_past: bool,
    /// Follows each count, and names its network. Empty if the bot has only one.
    of_network: String,
}

impl Status {
    /// Requests the state from a bot, now or at an earlier time.
    pub(crate) async fn of(server: &Client, at: Option<&str>) -> Result<Self, AskError> {
        let verdict = server.verdict(at).await?;
        let incidents = query("/api/v2/incidents", &[("state", Some("open")), ("at", at)]);
        let incidents = server.reply(&incidents).await?;
        // The verdict is worth showing even if these requests fail.
        let pulse: Option<Pulse> =
            if at.is_none() { server.get("/api/v2/pulse").await.ok() } else { None };
        let breaks = pulse.map(|pulse| pulse.breaks).unwrap_or_default();
        let all: Option<Silences> =
            if at.is_none() { server.get("/api/v2/silences").await.ok() } else { None };
        let mut silences = all.map(|all| all.silences).unwrap_or_default();
        silences.retain(|silence| silence.state == "active");
        let network = server.network_name().await;
        let of_network = network.map(|network| format!(" ({network})")).unwrap_or_default();
        Ok(Self { verdict, incidents, breaks, silences, is_past: at.is_some(), of_network })
    }

    pub(crate) fn verdict(&self) -> &Verdict {
        &self.verdict.shape
    }

    /// The open incidents.
    pub(crate) fn incidents(&self) -> &[Incident] {
        &self.incidents.shape.incidents
    }

    /// Whether no critical incident is open.
    pub(crate) fn is_healthy(&self) -> bool {
        self.verdict.shape.healthy
    }

    /// Whether there is no record of the earlier time that the user asked about.
    pub(crate) fn is_unknown(&self) -> bool {
        let Verdict { pairs, incidents, .. } = &self.verdict.shape;
        self.is_past && [pairs.ok, pairs.failed, incidents.critical] == [0; 3]
    }

    /// Writes JSON for programs.
    pub(crate) fn write_json(self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "{}", escaped(&format!("{:#}", self.into_json())))
    }

    /// A JSON object with the verdict and the open incidents.
    pub(crate) fn into_json(mut self) -> Value {
        self.verdict.json["open_incidents"] = self.incidents.json["incidents"].take();
        if !self.incidents.shape.waiting.is_empty() {
            self.verdict.json["waiting"] = self.incidents.json["waiting"].take();
        }
        if !self.silences.is_empty() {
            self.verdict.json["silences"] = serde_json::json!(self.silences);
        }
        self.verdict.json
    }

    /// Writes text for people. On a terminal, lines have at most `room` columns.
    pub(crate) fn write(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
        let mut text = Vec::new();
        self.write_lines(&mut text)?;
        let text = folded(&String::from_utf8_lossy(&text), room);
        if !log::colours(&io::stdout()) {
            return out.write_all(text.as_bytes());
        }
        let Verdict { severity, green, .. } = &self.verdict.shape;
        let colour = |severity: &str| {
            if severity == "critical" { Color::DarkRed } else { Color::DarkYellow }
        };
        let calm = if *green { Color::DarkGreen } else { Color::DarkYellow };
        let (verdict, rest) = text.split_once("\n\n").unwrap_or((&text, ""));
        writeln!(out, "{}\n", verdict.with(severity.as_deref().map_or(calm, colour)).bold())?;
        rest.lines().try_for_each(|line| match line.split_once(':') {
            Some((word @ ("critical" | "warning"), rest)) => {
                writeln!(out, "{}:{rest}", word.with(colour(word)).bold())
            }
            _ => writeln!(out, "{line}"),
        })
    }

    fn write_untested(&self, out: &mut impl Write) -> io::Result<()> {
        let verdict = self.verdict();
        let Some(declared) = &verdict.declared else { return Ok(()) };
        // The lines about the rules have those without a pair.
        let rules = verdict.reach.iter().flat_map(|reach| &reach.rules);
        let unused: Vec<_> = rules.filter(|of| of.pairs == 0).map(|of| &of.rule).collect();
        let shown = declared.untested_rules_and_checks().filter(|of| !unused.contains(&&of.name));
        let mut all = shown.filter_map(|of| of.summary.as_deref());
        for summary in all.by_ref().take(UNTESTED_MAX) {
            writeln!(out, "not tested {}", printable(summary))?;
        }
        match all.count() {
            0 => Ok(()),
            more => {
                writeln!(out, "not tested {more} more (see canary-bot checks and canary-bot reach)")
            }
        }
    }

    /// Writes the latest break of each place, unless an incident has it as evidence. A pause of only
    /// a bot is left out: it is frequent on busy hosts, and no fault of the network.
    fn write_breaks(&self, out: &mut impl Write) -> io::Result<()> {
        let parse = |time: &str| humantime::parse_rfc3339_weak(time).ok();
        let now = parse(&self.verdict.shape.as_of);
        let incidents = &self.incidents.shape.incidents;
        let mut places = BTreeSet::new();
        let mut breaks = self
            .breaks
            .iter()
            .rev()
            .filter(|of| of.kind != "process_paused")
            .filter(|of| parse(&of.at).map(|at| at + BREAK_AGE_MAX) >= now)
            .filter(|of| places.insert((&of.kind, &of.location)))
            .filter(|of| !incidents.iter().any(|incident| has_break(incident, of)));
        for found in breaks.by_ref().take(BREAKS_MAX) {
            writeln!(out, "pulse      {}", printable(&found.summary))?;
        }
        match breaks.count() {
            0 => Ok(()),
            more => writeln!(out, "pulse      {more} more (see canary-bot pulse)"),
        }
    }

    /// Says why there is no incident yet, if something is wrong without one.
    fn write_waiting(&self, out: &mut impl Write) -> io::Result<()> {
        let Incidents { incidents, waiting, .. } = &self.incidents.shape;
        let Verdict { green, checks, .. } = &self.verdict.shape;
        let a_check_fails = checks.as_ref().is_some_and(|checks| checks.failed > 0);
        let all_is_well = *green && !a_check_fails;
        if all_is_well || !incidents.is_empty() {
            return Ok(());
        }
        for finding in waiting.iter().take(WAITING_MAX) {
            writeln!(out, "waiting    {}", printable(&finding.summary))?;
        }
        match waiting.len().saturating_sub(WAITING_MAX) {
            0 => Ok(()),
            more => writeln!(out, "waiting    {more} more (--json lists them all)"),
        }
    }

    /// Counts the rules by their state, and lists the problems that the verdict does not name.
    fn write_rules(&self, out: &mut impl Write) -> io::Result<()> {
        let Verdict { verdict, reach: Some(reach), .. } = self.verdict() else { return Ok(()) };
        let (mut ok, mut broken, mut not_measured, mut unused) = (0, 0, 0, 0);
        for rule in &reach.rules {
            match rule {
                RuleState { broken: 1.., .. } => broken += 1,
                RuleState { not_measured: 1.., .. } => not_measured += 1,
                RuleState { holding: 1.., .. } => ok += 1,
                _ => unused += 1,
            }
        }
        let states = counts(&[
            (ok, "ok"),
            (broken, "violated"),
            (not_measured, "not measured"),
            (unused, "with no path to test"),
        ]);
        writeln!(out, "rules      {states}{}", self.of_network)?;
        for problem in reach.problems.iter().filter(|problem| !verdict.contains(*problem)) {
            writeln!(out, "problem    {}", printable(problem))?;
        }
        Ok(())
    }

    fn write_lines(&self, out: &mut impl Write) -> io::Result<()> {
        let (verdict, Incidents { incidents, gaps, .. }) =
            (&self.verdict.shape, &self.incidents.shape);
        writeln!(out, "{}\n", printable(&verdict.verdict))?;
        let (NodeCounts { known, visible }, node) = (&verdict.nodes, printable(&verdict.node));
        let of_network = &self.of_network;
        writeln!(out, "nodes      {known} known, {visible} visible from {node}{of_network}")?;
        let PairCounts { ok, degraded, failed, unknown } = verdict.pairs;
        let paths = path_counts(ok, degraded, &[(failed, "failed"), (unknown, "unknown")]);
        writeln!(out, "paths      {paths}{of_network}")?;
        writeln!(out, "coverage   {}{of_network}", printable(&verdict.coverage.summary))?;
        self.write_rules(out)?;
        for network in verdict.networks.iter().filter(|_| verdict.network.is_none()) {
            writeln!(out, "network    {}", printable(&network.summary))?;
        }
        if let Some(counts) = &verdict.checks {
            writeln!(out, "checks     {}", crate::render::service_check::counts(counts))?;
        }
        let left = &verdict.left;
        if !left.is_empty() {
            let one = |gone: &Gone| {
                let note = match gone.absence.as_deref() {
                    Some("rebooting") => " (rebooting)",
                    Some("overdue") => " (overdue)",
                    _ => "",
                };
                format!("{} at {} UTC{note}", printable(&gone.name), time(&gone.at))
            };
            let mut all: Vec<_> = left.iter().take(LEFT_MAX).map(one).collect();
            if left.len() > LEFT_MAX {
                let more = left.len() - LEFT_MAX;
                all.push(format!("{more} more (see canary-bot nodes --state left)"));
            }
            writeln!(out, "left       {}", all.join(", "))?;
        }
        // All times in the output are times of the bot's clock.
        let then = humantime::parse_rfc3339_weak(&verdict.as_of);
        let apart = then.ok().map(|then| match then.elapsed() {
            Ok(since) => since,
            Err(ahead) => ahead.duration(),
        });
        if self.is_past {
            writeln!(out, "time       {} UTC", time(&verdict.as_of))?;
        } else if apart.is_some_and(|apart| apart > CLOCKS_APART) {
            let then = time(&verdict.as_of);
            writeln!(
                out,
                "clock      the bot's clock shows {then} UTC, which differs from this host's"
            )?;
        }
        if let Some(since) =
            verdict.history_since.as_ref().filter(|of| of.has_a_day(&verdict.as_of))
        {
            let [minutes, hours, days] = [&since.minutes, &since.hours, &since.days]
                .map(|at| printable(at.split('T').next().unwrap_or_default()));
            writeln!(
                out,
                "history    minutes since {minutes}, hours since {hours}, days since {days}"
            )?;
        }
        if let Some(problem) = &verdict.history_problem {
            writeln!(out, "history    not being saved to disk: {}", printable(problem))?;
        }
        for problem in verdict.setup_problems.iter().flatten() {
            writeln!(out, "setup      {}", printable(&problem.summary))?;
        }
        for silence @ Silence { id, until, by, reason, .. } in &self.silences {
            let until = match silence.ends_at_recovery {
                true => "the fault is over".to_owned(),
                false => format!("{} UTC", time(until)),
            };
            let how = if silence.is_acknowledgement { "acknowledged by" } else { "by" };
            let text = format!("{} until {until}, {how} {by}: {reason} ({id})", silence.subject());
            writeln!(out, "silenced   {}", printable(&text))?;
        }
        self.write_untested(out)?;
        self.write_breaks(out)?;
        self.write_waiting(out)?;
        if incidents.is_empty() {
            let has_gap = gaps.as_ref().is_some_and(|gaps| !gaps.is_empty());
            return writeln!(out, "incidents  {}", if has_gap { "no data" } else { "none" });
        }
        writeln!(out, "incidents  {}", incidents.len())?;
        for incident @ Incident { severity, headline, confidence, id, .. } in incidents {
            let kind = incident.subkind.as_ref().unwrap_or(&incident.kind);
            // A stored incident may have no headline, and a verdict of the past may quote it.
            let title = match headline.is_empty() || quotes_headline(verdict, incident) {
                true => format!("{severity}: {kind} ({confidence} confidence, {id})"),
                false => format!("{severity}: {headline} ({kind}, {confidence} confidence, {id})"),
            };
            writeln!(out, "\n{}", printable(&title))?;
            if let Some(sentence) = summary_beside(incident, verdict) {
                writeln!(out, "  {sentence}")?;
            }
            for evidence in evidence_beside(incident, verdict) {
                writeln!(out, "  - {}", printable(evidence))?;
            }
        }
        Ok(())
    }
}
