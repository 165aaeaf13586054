//! `canary-bot demo`: runs a whole mesh in one process on loopback. New users usually run this first.

mod bots;
mod fault;
mod files;
mod services;

use std::io::{IsTerminal as _, Write};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use std::{fmt, io};

use canary_config::time;
use canary_daemon::error::DaemonError;
use canary_daemon::log;
use clap::{ArgMatches, Command, value_parser};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use self::bots::{Common, Hanging, Shown, listen_error, start};
pub(crate) use self::fault::Fault;
use self::fault::Way;
use self::files::{Files, KEY_FILE, MESH_FILE, TOKEN_FILE};
use self::services::Services;
use crate::Token;
use crate::args::option;
use crate::error::RunError;
use crate::invocation::{FAILED, drive};
use crate::render::matrix::Grid;
use crate::text::shell_quoted;

/// The most bots of a demonstration. More do not fit a terminal.
const BOTS_MAX: usize = 20;

const NAMES: [&str; BOTS_MAX] = [
    "owl", "duck", "goose", "swan", "eagle", "heron", "robin", "wren", "finch", "crane", "raven",
    "stork", "kite", "lark", "swift", "tern", "dove", "gull", "hawk", "ibis",
];

/// The index of the bot that a fault affects. It is not the first one, which shows the verdict.
const VICTIM: usize = 1;

/// How often the matrix is drawn again.
const REDRAW: Duration = Duration::from_millis(250);

pub(super) fn command() -> Command {
    let count = option("bots", "NUMBER", format!("Number of bots, from 2 to {BOTS_MAX}"));
    let ends = "Exit after this long, such as 60s. Exits with 0 if the matrix was complete, and \
        1 otherwise";
    let fault = "Inject a fault after a few seconds and show how the bots report it";
    Command::new("demo")
        .about("Run a demo mesh on loopback, with several bots in one process")
        .arg(count.default_value("5").value_parser(bot_count))
        .arg(option("for", "TIME", ends).value_parser(time))
        .arg(option("fault", "FAULT", fault).value_parser(value_parser!(Fault)))
}

fn bot_count(text: &str) -> Result<u64, String> {
    let count = text.parse().ok().filter(|count| (2..=BOTS_MAX as u64).contains(count));
    count.ok_or_else(|| format!("must be between 2 and {BOTS_MAX}"))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let bots = matches.get_one::<u64>("bots").copied().unwrap_or(5) as usize;
    let duration = matches.get_one("for").copied();
    let fault: Option<Fault> = matches.get_one("fault").copied();
    if let Some((needed, _)) =
        fault.map(Fault::shown_after).zip(duration).filter(|(needed, given)| given < needed)
    {
        return Err(RunError::Usage(format!("this fault can take up to {} s from the start to show in the verdict; use a longer --for", needed.as_secs()).into()));
    }
    let whole = drive(show(Demo { bots, duration, fault }))?;
    Ok(if whole || duration.is_none() { ExitCode::SUCCESS } else { ExitCode::from(FAILED) })
}

fn setup_failed(why: String) -> RunError {
    RunError::Failed(format!("cannot set up the demo: {why}").into())
}

/// The options of a demonstration.
#[derive(Clone, Copy, Debug)]
struct Demo {
    /// The number of bots.
    bots: usize,
    /// How long it runs; `None` if it runs until it is stopped.
    duration: Option<Duration>,
    /// The fault that is injected after a while.
    fault: Option<Fault>,
}

/// Runs the demonstration. Returns whether every bot served the whole matrix at its end.
async fn show(demo: Demo) -> Result<bool, RunError> {
    let mut terminate = signal(SignalKind::terminate()).map_err(DaemonError::Signal)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(DaemonError::Signal)?;
    canary_daemon::toggle_debug_by_signal()?;
    let services = Services::start().await.map_err(listen_error)?;
    let (api_token, mesh_token) = (new_token()?, new_token()?);
    let files = Files::create(&services, &api_token).map_err(setup_failed)?;
    let common = Common {
        api_token,
        mesh_token,
        admin_key: files.key.public(),
        fault: demo.fault,
        directory: files.directory.clone(),
    };
    let begun = Instant::now();
    let (way, ways) = watch::channel(Way::Open);
    let mut bots: Vec<Shown> = Vec::new();
    let mut hanging = None;
    for (index, name) in NAMES.iter().take(demo.bots).enumerate() {
        let is_victim = index == VICTIM;
        let earlier: Vec<_> = bots.iter().take(3).map(|shown| shown.bot.address()).collect();
        match demo.fault.filter(|_| is_victim) {
            Some(Fault::Pause) => hanging = Some(Hanging::start(name, earlier, common.clone())?),
            fault => {
                let ways = fault
                    .filter(|fault| matches!(fault, Fault::Cut | Fault::Slow))
                    .map(|_| ways.clone());
                bots.push(start(name, &earlier, &common, ways).await?);
            }
        }
    }
    let revision = files.first_revision().map_err(setup_failed)?;
    let applied = bots[0].mesh_file.submit(revision.reveal().to_vec(), false).await;
    applied.map_err(|(_, why)| setup_failed(why))?;
    let mut screen = Screen::new(io::stdout());
    screen.introduce(&bots, hanging.is_some(), &common).map_err(RunError::Stdout)?;
    let deadline = demo.duration.map(|duration| begun + duration);
    let mut breaks_at = demo.fault.map(|fault| (begun + fault.after(), fault));
    let mut tick = tokio::time::interval(REDRAW);
    loop {
        tokio::select! {
            _ = terminate.recv() => break,
            _ = interrupt.recv() => break,
            _ = tick.tick() => {}
        }
        if let Some((_, fault)) = breaks_at.take_if(|(at, _)| Instant::now() >= *at) {
            let (seconds, action) = (begun.elapsed().as_secs_f64(), fault.action(NAMES[VICTIM]));
            let line = format!("{seconds:6.2} s  injecting fault: {action}");
            screen.say(&line).map_err(RunError::Stdout)?;
            match fault {
                Fault::Kill if bots.len() > VICTIM => {
                    let Shown { bot, stop, .. } = bots.remove(VICTIM);
                    stop.cancel();
                    drop(bot);
                }
                Fault::Kill => {}
                Fault::Pause => hanging.iter_mut().for_each(Hanging::hang),
                Fault::Cut => drop(way.send(Way::Cut)),
                Fault::Slow => drop(way.send(Way::Slow)),
                Fault::Content => services.break_shop(),
            }
        }
        let progress = Progress::of(&bots, hanging.as_ref());
        screen.show(&bots, progress, begun.elapsed()).map_err(RunError::Stdout)?;
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            break;
        }
    }
    let progress = Progress::of(&bots, hanging.as_ref());
    screen.conclude(&bots, progress).map_err(RunError::Stdout)?;
    let whole = progress.is_whole() && (progress.failing == 0 || demo.fault.is_some());
    let mut leaving = tokio::task::JoinSet::new();
    for Shown { bot, stop, .. } in bots {
        stop.cancel();
        leaving.spawn(bot.leave());
    }
    leaving.join_all().await;
    Ok(whole)
}

fn new_token() -> Result<Token, DaemonError> {
    Token::generate().map_err(|error| DaemonError::Token(error.to_string()))
}

/// Redraws the output on a terminal. Elsewhere it writes lines.
struct Screen<W> {
    out: W,
    terminal: bool,
    /// How many lines were drawn last. The next picture replaces them.
    drawn: usize,
    /// The progress that was last written as a line.
    said: Option<Progress>,
    /// Whether the whole matrix was written.
    pictured: bool,
    verdict: String,
}

impl Screen<io::Stdout> {
    fn new(out: io::Stdout) -> Self {
        let terminal = out.is_terminal() && log::colours(&out);
        Self { out, terminal, drawn: 0, said: None, pictured: false, verdict: String::new() }
    }
}

impl<W: Write> Screen<W> {
    fn introduce(
        &mut self,
        bots: &[Shown],
        one_hangs: bool,
        Common { api_token: token, fault, directory, .. }: &Common,
    ) -> io::Result<()> {
        let count = bots.len() + usize::from(one_hangs);
        writeln!(
            self.out,
            "Running {count} bots on this host. Each one serves the results of the whole mesh:"
        )?;
        for Shown { bot, url, .. } in bots {
            writeln!(self.out, "  {:<8} {url}", bot.snapshot().me.name.as_str())?;
        }
        // Show the first bot, because a fault affects another one.
        let url = bots.first().map(|shown| shown.url.as_str()).unwrap_or_default();
        writeln!(
            self.out,
            "\nOpen the dashboard in your browser:\n  {url}/#token={}\n\
             The demo's token is an operator token, so you can try silences too.",
            token.reveal()
        )?;
        writeln!(self.out, "\nOr try the API and the terminal view:\n  TOKEN={}", token.reveal())?;
        for path in ["/api/v2/verdict", "/api/v2/pairs", "/metrics"] {
            writeln!(self.out, "  curl -H \"Authorization: Bearer $TOKEN\" {url}{path}")?;
        }
        let program = std::env::args_os().next().unwrap_or_else(|| "canary-bot".into());
        let program = program.to_string_lossy();
        // Only a NUL can't be quoted, and no argument has one.
        let program = shlex::try_quote(&program).unwrap_or_default();
        let directory = shell_quoted(&directory.to_string_lossy());
        writeln!(
            self.out,
            "  DEMO={directory}\n  \
             export CANARY_SERVER={url} CANARY_TOKEN_FILE=\"$DEMO/{TOKEN_FILE}\"\n  \
             {program} top\n\n\
             To change the checks on all bots, edit $DEMO/{MESH_FILE} and apply it:\n  \
             {program} config apply \"$DEMO/{MESH_FILE}\" --key-file \"$DEMO/{KEY_FILE}\""
        )?;
        if let Some(fault) = fault {
            let (seconds, action) = (fault.after().as_secs(), fault.action(NAMES[VICTIM]));
            writeln!(self.out, "\nAfter {seconds} s, the demo will {action}.")?;
        }
        writeln!(self.out, "\nPress Ctrl-C to stop.\n")
    }

    /// Writes a line that is not drawn over.
    fn say(&mut self, line: &str) -> io::Result<()> {
        if self.drawn > 0 {
            write!(self.out, "\x1b[{}A\x1b[J", std::mem::take(&mut self.drawn))?;
        }
        writeln!(self.out, "{line}")
    }

    fn show(&mut self, bots: &[Shown], progress: Progress, elapsed: Duration) -> io::Result<()> {
        let verdict =
            bots.first().map(|shown| shown.explained.report().verdict.clone()).unwrap_or_default();
        let seconds = elapsed.as_secs_f64();
        let line = format!("{seconds:6.2} s  {progress}");
        let grid = bots.first().map(|shown| Grid::known_to(&shown.bot.snapshot()));
        let grid = grid.unwrap_or_default();
        if self.terminal {
            let size = ratatui::crossterm::terminal::size();
            // A terminal may not know its size.
            let known = size.ok().filter(|(wide, high)| *wide > 0 && *high > 0);
            let (wide, high) = known.map_or((80, 24), |(wide, high)| (wide.into(), high.into()));
            let picture = fitted(&line, &grid.table(Some(wide)), &verdict, high);
            if self.drawn > 0 {
                write!(self.out, "\x1b[{}A", self.drawn)?;
            }
            self.drawn = picture.matches('\n').count();
            // Clear line by line: if the whole screen is cleared, terminals keep a copy of it in
            // their scrollback. Switch wrapping off, so that each line stays one line on a narrow
            // terminal.
            let lines = picture.replace('\n', "\x1b[K\n");
            write!(self.out, "\x1b[?7l{lines}\x1b[J\x1b[?7h")?;
        } else {
            if self.said != Some(progress) {
                writeln!(self.out, "{line}")?;
                self.said = Some(progress);
                if progress.is_whole() && !std::mem::replace(&mut self.pictured, true) {
                    writeln!(self.out, "\n{}", grid.table(None))?;
                }
            }
            if self.verdict != verdict {
                writeln!(self.out, "{seconds:6.2} s  {verdict}")?;
                self.verdict = verdict;
            }
        }
        self.out.flush()
    }

    fn conclude(&mut self, bots: &[Shown], progress: Progress) -> io::Result<()> {
        let is_shown =
            self.terminal || self.pictured && progress.failing == 0 && progress.is_whole();
        if let Some(shown) = bots.first().filter(|_| !is_shown) {
            writeln!(self.out, "\n{}", Grid::known_to(&shown.bot.snapshot()).table(None))?;
        }
        writeln!(self.out, "{progress}")?;
        // Report problems that still exist.
        for shown in bots.iter().take(1).filter(|shown| !shown.explained.report().open.is_empty()) {
            let name = &shown.bot.snapshot().me.name;
            writeln!(self.out, "{name} says: {}", shown.explained.report().verdict)?;
        }
        Ok(())
    }
}

/// How much of the matrix of the running bots every one of them has received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Progress {
    bots: usize,
    /// Pairs known to the bot that knows the fewest.
    known: usize,
    /// Failing pairs, at the bot that knows the most of them.
    failing: usize,
}

impl Progress {
    fn of(bots: &[Shown], hanging: Option<&Hanging>) -> Self {
        let snapshots: Vec<_> = bots.iter().map(|shown| shown.bot.snapshot()).collect();
        let seen = snapshots.iter().map(|snapshot| snapshot.me.name.as_str());
        let running: Vec<_> =
            seen.chain(hanging.filter(|hanging| hanging.runs).map(|_| NAMES[VICTIM])).collect();
        let known: Vec<_> = snapshots
            .iter()
            .map(|snapshot| Grid::known_to(snapshot).known_among(&running))
            .collect();
        Self {
            bots: running.len(),
            known: known.iter().map(|(known, _)| *known).min().unwrap_or(0),
            failing: known.iter().map(|(_, failing)| *failing).max().unwrap_or(0),
        }
    }

    const fn pairs(self) -> usize {
        self.bots * self.bots.saturating_sub(1)
    }

    const fn is_whole(self) -> bool {
        self.known == self.pairs()
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (known, pairs, bots) = (self.known, self.pairs(), self.bots);
        write!(
            formatter,
            "each of the {bots} running bots has results for {known} of {pairs} paths"
        )?;
        if self.failing > 0 { write!(formatter, ", {} failing", self.failing) } else { Ok(()) }
    }
}

/// Shortens the output to the height of the terminal. Further lines would scroll away, and could
/// not be drawn over.
fn fitted(line: &str, table: &str, verdict: &str, high: usize) -> String {
    let rows = table.lines().count();
    // Reserve the progress line, the verdict, two empty lines, and the line with the cursor.
    let room = high.saturating_sub(5).max(1);
    if rows <= room {
        return format!("{line}\n\n{table}\n{verdict}\n");
    }
    let shown: String = table.split_inclusive('\n').take(room - 1).collect();
    let left = rows + 1 - room;
    format!("{line}\n\n{shown}… {left} more lines; enlarge the terminal to see them\n\n{verdict}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_picture_has_fewer_lines_than_the_terminal() {
        let table: String = (0..30).map(|row| format!("row {row}\n")).collect();
        for high in [2, 6, 10, 24, 34, 35, 36, 80] {
            let picture = fitted("0.25 s", &table, "all is well", high);
            let lines = picture.lines().count();
            assert!(lines < high.max(7), "{lines} lines of {high}:\n{picture}");
            let left = picture
                .lines()
                .find_map(|line| line.strip_prefix("… ")?.split(' ').next()?.parse::<usize>().ok());
            let shown = picture.matches("row ").count();
            assert_eq!(shown + left.unwrap_or(0), 30, "{picture}");
        }
    }
}
