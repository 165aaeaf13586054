//! `canary-bot top`: the matrix, the verdict and the incidents, live on a terminal.

mod screen;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_client::local_bot::Access;
use canary_client::{AskError, Client};
use canary_daemon::log;
use canary_net::url::query;
use canary_queries::json::Incidents;
use clap::{ArgMatches, Command};
use ratatui::crossterm::event::{self, Event};
use screen::{KeyAction, Loaded, Screen};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

use crate::args::{at, metric, network_args, switch};
use crate::error::RunError;
use crate::invocation::{chosen, drive, room, server};
use crate::render::matrix::Grid;
use crate::render::service_check::Services;
use crate::render::status::Status;
use crate::text::escaped;

pub(super) fn command() -> Command {
    Command::new("top")
        .about("Show a live view of the mesh: the matrix, the verdict and incidents")
        .args(network_args())
        .arg(metric())
        .arg(at())
        .arg(switch("once", "Print one snapshot and exit"))
        .arg(switch("json", "Print one snapshot as JSON and exit"))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let (metric, at) = (chosen(matches, "metric").unwrap_or("total"), chosen(matches, "at"));
    let is_terminal = io::IsTerminal::is_terminal(&io::stdout());
    drive(async {
        if matches.get_flag("json") {
            return once_json(&server, metric, at).await;
        }
        if matches.get_flag("once") || !is_terminal {
            return once(&server, metric, at, room()).await;
        }
        watch(server, metric, at, log::colours(&io::stdout())).await
    })?;
    Ok(ExitCode::SUCCESS)
}

/// How often the bot is asked. A larger matrix costs it more.
fn refresh(nodes: usize) -> Duration {
    Duration::from_secs(match nodes {
        0..=150 => 2,
        151..=400 => 5,
        _ => 15,
    })
}

/// How often the screen is drawn again, to update the age of the data.
const REDRAW: Duration = Duration::from_millis(500);

async fn load(server: &Client, metric: &str, at: Option<&str>) -> Result<Loaded, AskError> {
    let verdict = server.verdict(at).await?.shape;
    // A time such as `-2h` would be another one in each request.
    let at = at.and(Some(verdict.as_of.as_str()));
    let incidents = query("/api/v2/incidents", &[("state", Some("open")), ("at", at)]);
    let Incidents { incidents, .. } = server.get(&incidents).await?;
    let grid = Grid::of(server, metric, at).await?;
    let services = Services::of(server, &verdict).await?;
    Ok(Loaded::new(&verdict, &incidents, grid, services))
}

/// Prints the content of the screen once.
async fn once(
    server: &Client,
    metric: &str,
    at: Option<&str>,
    room: Option<usize>,
) -> Result<(), RunError> {
    let loaded = load(server, metric, at).await?;
    let mut out = io::stdout().lock();
    write!(out, "{}", screen::text(&loaded, room))
        .and_then(|()| out.flush())
        .map_err(RunError::Stdout)
}

/// Prints the same as JSON for programs: the verdict and the open incidents, as in
/// `status --json`, and the matrix.
async fn once_json(server: &Client, metric: &str, at: Option<&str>) -> Result<(), RunError> {
    let mut all = Status::of(server, at).await?.into_json();
    all["matrix"] =
        server.get(&query("/api/v2/matrix", &[("metric", Some(metric)), ("at", at)])).await?;
    let text = escaped(&format!("{all:#}"));
    let mut out = io::stdout().lock();
    writeln!(out, "{text}").and_then(|()| out.flush()).map_err(RunError::Stdout)
}

/// Shows the screen until the user quits. With `at`, it shows that time.
async fn watch(
    server: Client,
    metric: &str,
    at: Option<&str>,
    colours: bool,
) -> Result<(), RunError> {
    let server = Arc::new(server);
    // Load the data before the terminal is switched: then an error, such as a wrong token, is
    // printed normally.
    let mut screen = Screen::new(load(&server, metric, at).await?, colours);
    let mut terminal = ratatui::try_init().map_err(RunError::Stdout)?;
    let shown = show(&server, &mut screen, &mut terminal).await;
    let restored = ratatui::try_restore();
    shown.and(restored).map_err(RunError::Stdout)
}

async fn show(
    server: &Arc<Client>,
    screen: &mut Screen,
    terminal: &mut ratatui::DefaultTerminal,
) -> io::Result<()> {
    let (sender, mut events) = mpsc::channel(64);
    // Reading blocks. The thread ends with the process, or with the terminal.
    std::thread::Builder::new().name("keys".to_owned()).spawn(move || {
        while let Ok(event) = event::read() {
            if sender.blocking_send(event).is_err() {
                return;
            }
        }
    })?;
    let mut redraw = tokio::time::interval(REDRAW);
    let mut asked_at = Instant::now();
    // A key has requested new data, even if the screen is paused.
    let mut wanted = false;
    let (mut terminate, mut hang_up) =
        (signal(SignalKind::terminate())?, signal(SignalKind::hangup())?);
    let mut asking: Option<tokio::task::JoinHandle<Result<Loaded, AskError>>> = None;
    loop {
        terminal.draw(|frame| screen.draw(frame))?;
        tokio::select! {
            event = events.recv() => match event {
                Some(Event::Key(key)) => match screen.press(key) {
                    KeyAction::Quit => return Ok(()),
                    KeyAction::Load => wanted = true,
                    KeyAction::Nothing => {}
                },
                Some(_) => {}
                None => return Ok(()),
            },
            _ = terminate.recv() => return Ok(()),
            _ = hang_up.recv() => return Ok(()),
            _ = redraw.tick() => {}
            loaded = async { match &mut asking { Some(asking) => asking.await, None => std::future::pending().await } } => {
                asking = None;
                match loaded {
                    Ok(Ok(loaded)) => screen.load(loaded),
                    Ok(Err(error)) => screen.fail(&error),
                    Err(_) => {}
                }
            }
        }
        if asking.is_none()
            && (wanted || (!screen.is_paused() && asked_at.elapsed() >= refresh(screen.nodes())))
        {
            wanted = false;
            asked_at = Instant::now();
            let (server, metric) = (Arc::clone(server), screen.metric());
            let at = screen.at();
            asking = Some(tokio::spawn(async move { load(&server, metric, at.as_deref()).await }));
        }
    }
}
