//! Writes the log to stderr, for people and machines. Measurements never wait for it.
//!
//! Lines go through a bounded queue to a thread that writes them. If stderr is closed, full or not
//! read, lines are lost and counted, and nothing else happens. A line that repeats very often is
//! also dropped and counted.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

use canary_config::LogSettings;
use canary_config::text::unquoted;
use canary_core::limits::Rate;
use canary_net::Rates;
use tracing::callsite::Identifier;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::{self, MakeWriter};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};
use tracing_subscriber::reload;
use tracing_subscriber::util::SubscriberInitExt as _;

/// The most lines that wait to be written. Further lines are dropped and counted.
const LINES_WAITING_MAX: usize = 1024;
/// How long the process waits at its end until the remaining lines are written.
const FLUSH_TIME: Duration = Duration::from_secs(1);
/// The limit for lines from one place in the code. Messages that repeat by design are logged once a minute, so this limit is for unexpected
/// ones. When a mesh of two thousand nodes starts, there is one line for each node.
const LINES_PER_CALL_SITE: Rate = Rate { per_second: 1.0, burst: 2000.0 };

/// Libraries that log details of any incoming connection. Their lines are only useful to
/// developers.
const LIBRARIES: [&str; 4] = ["h2", "hyper", "hyper_util", "connectrpc"];

/// Lines that were dropped because stderr was not read.
static UNREAD: AtomicU64 = AtomicU64::new(0);
/// Lines that were dropped because they repeated too often.
static REPEATED: AtomicU64 = AtomicU64::new(0);

/// Sets the log level to debug, or back to the level of the settings.
static RAISE: OnceLock<Box<dyn Fn(bool) + Send + Sync>> = OnceLock::new();
static IS_RAISED: AtomicBool = AtomicBool::new(false);

/// Switches the log level to debug, or back to the level of the settings.
pub(crate) fn toggle_debug() {
    let is_raised = !IS_RAISED.fetch_xor(true, Ordering::Relaxed);
    let Some(raise) = RAISE.get() else { return };
    // Log this while the level is raised, because the level of the settings may suppress it.
    let words = "log level changed by SIGUSR1";
    if is_raised {
        raise(true);
        tracing::info!(raised = true, "{words}");
    } else {
        tracing::info!(raised = false, "{words}");
        raise(false);
    }
}

/// Log lines that were not written, by reason.
pub(crate) fn lost() -> [(&'static str, u64); 2] {
    [("unread", UNREAD.load(Ordering::Relaxed)), ("repeated", REPEATED.load(Ordering::Relaxed))]
}

/// A message to the thread that writes.
enum Message {
    Line(Vec<u8>),
    /// Asks for a reply after everything before this is written.
    Flush(Sender<()>),
}

/// The queue to the thread that writes. Dropping it waits for the queued lines, but only for
/// [`FLUSH_TIME`].
#[must_use = "lines are written until it is dropped"]
pub struct Logs(SyncSender<Message>);

impl Drop for Logs {
    fn drop(&mut self) {
        let (done, flushed) = channel();
        if self.0.try_send(Message::Flush(done)).is_ok() {
            // If stderr is not read in time, the last lines are lost.
            let _ = flushed.recv_timeout(FLUSH_TIME);
        }
    }
}

/// Starts logging. All messages go to stderr, because stdout is for data.
pub fn start(settings: LogSettings) -> io::Result<Logs> {
    let (queue, lines) = sync_channel(LINES_WAITING_MAX);
    std::thread::Builder::new()
        .name("log".to_owned())
        .spawn(move || write(&lines, &mut io::stderr()))?;
    let of_libraries = if settings.libraries { LevelFilter::DEBUG } else { LevelFilter::ERROR };
    let at = move |level: Level| {
        let libraries = LIBRARIES.map(|library| (library, of_libraries));
        Targets::new().with_default(level).with_targets(libraries)
    };
    let (levels, handle) = reload::Layer::new(at(settings.level));
    let raise = move |is_raised: bool| {
        let level = if is_raised { settings.level.max(Level::DEBUG) } else { settings.level };
        // This fails only if the subscriber is gone. Then there is no log.
        let _ = handle.reload(at(level));
    };
    let _ = RAISE.set(Box::new(raise));
    // A failed write is counted. A message about it would go to the stream that has just failed.
    let lines = fmt::layer()
        .with_writer(Queue { lines: queue.clone(), prefix: "" })
        .log_internal_errors(false)
        .with_target(false);
    let lines: Box<dyn Layer<_> + Send + Sync> = if settings.json {
        // Leave out the module: its key is `target`, which has another meaning in this log.
        Box::new(lines.json().flatten_event(true).with_current_span(false).with_span_list(false))
    } else {
        Box::new(lines.with_ansi(colours(&io::stderr())))
    };
    tracing_subscriber::registry()
        .with(levels)
        .with(lines)
        .with(Repeated(Rates::new(LINES_PER_CALL_SITE)))
        .init();
    Ok(Logs(queue))
}

/// Whether a value of `--log-format` asks for JSON. Errors are written before all settings are read.
pub fn is_json(format: &str) -> bool {
    unquoted(format).eq_ignore_ascii_case("json")
}

/// Writes a line of a bot whose log hasn't started, or has ended. A collector that reads JSON must
/// also learn why a bot didn't start.
pub fn say_at(level: Level, what: &str, is_json: bool) {
    let text = if is_json { as_json(level, what) } else { format!("canary-bot: {what}") };
    say(format!("{}{text}", journal_prefix(level)));
}

/// A message as a line of the JSON log.
pub fn as_json(level: Level, what: &str) -> String {
    let now = humantime::format_rfc3339_micros(std::time::SystemTime::now()).to_string();
    serde_json::json!({ "timestamp": now, "level": level.as_str(), "message": what }).to_string()
}

/// The syslog priority that journald reads from the start of a line (sd-daemon(3)). It's empty if
/// stderr isn't the journal.
fn journal_prefix(level: Level) -> &'static str {
    static IS_JOURNAL: LazyLock<bool> = LazyLock::new(|| {
        // A process inherits the variable even if its stderr was redirected.
        let stream = std::env::var("JOURNAL_STREAM").unwrap_or_default();
        rustix::fs::fstat(io::stderr())
            .is_ok_and(|stderr| stream == format!("{}:{}", stderr.st_dev, stderr.st_ino))
    });
    match level {
        _ if !*IS_JOURNAL => "",
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        _ => "<7>",
    }
}

/// Writes a last line to stderr, and waits only a moment for it. The process must end even if
/// stderr is not read.
pub fn say(line: String) {
    let (done, said) = channel();
    let words = line.clone();
    let saying = std::thread::Builder::new().spawn(move || {
        let _ = writeln!(io::stderr(), "{words}");
        let _ = done.send(());
    });
    match saying {
        Ok(_) => {
            let _ = said.recv_timeout(FLUSH_TIME);
        }
        // The line may report that no thread can be started.
        Err(_) => {
            let _ = writeln!(io::stderr(), "{line}");
        }
    }
}

fn write(lines: &Receiver<Message>, out: &mut impl Write) {
    for message in lines {
        match message {
            Message::Line(line) => {
                if out.write_all(&line).and_then(|()| out.flush()).is_err() {
                    UNREAD.fetch_add(1, Ordering::Relaxed);
                }
            }
            Message::Flush(done) => {
                let _ = done.send(());
            }
        }
    }
}

/// Accepts a line in one call, and never blocks.
#[derive(Clone)]
struct Queue {
    lines: SyncSender<Message>,
    prefix: &'static str,
}

impl Write for Queue {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.lines.try_send(Message::Line([self.prefix.as_bytes(), line].concat())).is_err() {
            UNREAD.fetch_add(1, Ordering::Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Queue {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        self.clone()
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Self {
        Self { prefix: journal_prefix(*event.level()), ..self.clone() }
    }
}

/// Drops lines from a place in the code that logs too often.
struct Repeated(Rates<Identifier>);

impl<S: Subscriber> Layer<S> for Repeated {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        // Debug and trace messages have no limit: a person who enables them needs all of them.
        let allows =
            *event.metadata().level() > Level::INFO || self.0.take(event.metadata().callsite());
        REPEATED.fetch_add(u64::from(!allows), Ordering::Relaxed);
        allows
    }
}

/// Whether a stream is a terminal that may receive colours and cursor movements.
pub fn colours(stream: &impl IsTerminal) -> bool {
    let unwanted = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let dumb = std::env::var_os("TERM").is_none_or(|term| term == "dumb");
    stream.is_terminal() && !unwanted && !dumb
}
