//! Starts the bots of the demo.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use canary_api::MeshFileSource;
use canary_config::Settings;
use canary_config::local::Local;
use canary_config::sources::Sources;
use canary_core::Target;
use canary_daemon::api_source::{self, Configured};
use canary_daemon::configuration::{Configuration, Running};
use canary_daemon::diagnosis::{Explained, explain};
use canary_daemon::error::DaemonError;
use canary_daemon::secrets::{Receivers, Secrets};
use canary_daemon::setup::Reviews;
use canary_mesh_file::PublicKey;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::fault::{Fault, Way};
use super::{NAMES, REDRAW, fault};
use crate::error::RunError;
use crate::{Bot, Content, Guard, Live, Seed, Token, Tokens};

/// What all bots of a demonstration have in common.
#[derive(Clone)]
pub(super) struct Common {
    /// It's an operator token, so that visitors can try silences.
    pub(super) api_token: Token,
    pub(super) mesh_token: Token,
    pub(super) admin_key: PublicKey,
    pub(super) fault: Option<Fault>,
    /// Each bot stores the mesh file below it.
    pub(super) directory: PathBuf,
}

impl Common {
    /// The mesh file needs TLS, as in a real mesh.
    fn settings(&self, name: &str) -> Result<(Settings, Local), RunError> {
        // There are two zones, so that the dashboard can group the nodes.
        let is_north = NAMES.iter().step_by(2).any(|known| *known == name);
        let zone = if is_north { "north" } else { "south" };
        let text = format!(
            "name = '{name}'\nlabel = ['zone={zone}']\nlisten-address = '127.0.0.1'\n\
             tls = 'shared'\nmesh-token = '{}'\nadmin-public-key = '{}'",
            self.mesh_token.reveal(),
            self.admin_key
        );
        let mut problems = Vec::new();
        let sources = Sources::of_text(Path::new("demo.toml"), &text, &mut problems);
        let mut settings = Settings::parse(&sources, problems)
            .map_err(|problems| super::setup_failed(problems[0].to_string()))?;
        settings.content.history.directory = Some(self.directory.join(name));
        let local = Local::new(&settings, &sources);
        Ok((settings, local))
    }
}

/// One bot of a demonstration.
pub(super) struct Shown {
    pub(super) bot: Bot,
    pub(super) url: String,
    pub(super) explained: Explained,
    pub(super) mesh_file: Arc<dyn MeshFileSource>,
    /// Stops its API.
    pub(super) stop: CancellationToken,
}

/// With `ways`, the other bots connect through a relay, which can block or delay the data.
pub(super) async fn start(
    name: &str,
    earlier: &[SocketAddr],
    common: &Common,
    ways: Option<watch::Receiver<Way>>,
) -> Result<Shown, RunError> {
    let (settings, local) = common.settings(name)?;
    let (_, guards, Receivers { outbound, .. }) = Secrets::load(&settings)?;
    let mut builder = Bot::builder(settings.name.clone())
        .labels(settings.labels.clone())
        .guard(guards.mesh)
        .checks(Vec::new(), outbound.trust.clone());
    if common.fault.is_some() {
        builder = builder.config(fault::config());
    }
    for seed in earlier {
        builder = builder.seed(Seed::Fixed(target(*seed)));
    }
    let bot = match ways {
        None => builder.start().await?,
        Some(ways) => {
            let (relay, address) = listen().await?;
            let bot = builder.target(target(address)).start().await?;
            tokio::spawn(fault::relay(relay, bot.address(), ways));
            bot
        }
    };

    let stop = CancellationToken::new();
    let restored = Configuration::new(local).restore(&settings);
    let Running { handle, destinations, .. } =
        restored.start(bot.reader(), &[], outbound, stop.clone()).await?;
    let tokens = Live::new(Tokens::new([common.api_token.clone()]));
    let content = Content { operators: tokens.clone(), ..Content::default() };
    let guard = Guard { tokens, ..Guard::default() };
    let mut config = canary_api::Config::new(guard, content, crate::VERSION);
    config.destinations = destinations;
    let (explained, _) = explain(bot.reader(), Vec::new(), &config, stop.clone())?;
    let (api, address) = listen().await?;
    let configured = Configured { reviews: Reviews::none(), mesh_file: handle };
    let mesh_file = Arc::clone(&configured.mesh_file);
    tokio::spawn(api_source::serve(
        bot.reader(),
        explained.clone(),
        api,
        config,
        Some(configured),
        stop.clone(),
    ));
    Ok(Shown { bot, url: format!("http://{address}"), explained, mesh_file, stop })
}

fn target(address: SocketAddr) -> Target {
    Target::new(&address.ip().to_string(), address.port())
        .expect("an address listened on is a target")
}

async fn listen() -> Result<(TcpListener, SocketAddr), DaemonError> {
    let listener = TcpListener::bind("127.0.0.1:0").await.map_err(listen_error)?;
    let address = listener.local_addr().map_err(listen_error)?;
    Ok((listener, address))
}

pub(super) fn listen_error(source: io::Error) -> DaemonError {
    DaemonError::Api { address: ([127, 0, 0, 1], 0).into(), source }
}

/// A bot on its own thread, which can be blocked.
pub(super) struct Hanging {
    hang: std::sync::mpsc::Sender<()>,
    pub(super) runs: bool,
}

impl Hanging {
    pub(super) fn start(
        name: &'static str,
        earlier: Vec<SocketAddr>,
        common: Common,
    ) -> Result<Self, RunError> {
        let (hang, asked) = std::sync::mpsc::channel::<()>();
        let body = move || {
            let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build()
            else {
                return;
            };
            runtime.block_on(async {
                let Ok(_shown) = start(name, &earlier, &common, None).await else {
                    return;
                };
                let mut tick = tokio::time::interval(REDRAW);
                while asked.try_recv() == Err(std::sync::mpsc::TryRecvError::Empty) {
                    tick.tick().await;
                }
                // From here on this thread is blocked, until the demonstration ends and drops the
                // sender.
                let _ = asked.recv();
            });
        };
        std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(body)
            .map_err(DaemonError::Thread)?;
        Ok(Self { hang, runs: true })
    }

    pub(super) fn hang(&mut self) {
        self.runs = false;
        // If the bot did not start, the receiver is gone, and there is nothing to block.
        let _ = self.hang.send(());
    }
}
