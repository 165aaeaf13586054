//! The steps that replace a token on a host without a gap.
//!
//! A bot accepts all tokens of its file, and presents the first one.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use canary_client::local_bot::{self, Access, TOKEN};
use canary_config::Settings;
use canary_config::sources::SettingError;
use canary_config::text::{trimmed, unquoted};
use canary_config::tokens::{Purpose, TokenSource};
use canary_core::Failure;
use canary_daemon::secrets::Secrets;
use canary_net::tls::SHARED_TOKEN_LENGTH_MIN;
use canary_net::token::fingerprints;
use canary_net::{Token, Tokens, with_causes};
use canary_node::Prober;
use canary_queries::json::{Node, Setup, TokenGroup};

use super::api_ca::API_CA_KEY;
use super::changes::{Changes, PUBLIC};
use super::error::{RotationError, SetupError};
use super::invitation::PREFIX;
use super::plan::{MESH_TOKEN, is_set_up, text_of};
use super::service::Service;
use super::{ANSWER_TIMEOUT, interruption, needs_restart, undone, verdict};
use crate::lookup;
use crate::text::printable;

/// A bot that is not restarted needs up to five seconds to read its files again.
const RELOAD_TIME: Duration = Duration::from_secs(6);

/// After a step, the restarted bot and its peers need up to this long to learn of each other.
const PUBLISH_TIME: Duration = Duration::from_secs(10);

/// A peer that restarts for the same step may break a handshake, so a refusal must repeat.
const ATTEMPTS: u32 = 2;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(2);
/// So many refusals show that the step is too early.
const REFUSING_MAX: usize = 5;

/// The tokens that all hosts share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Mesh,
    Api,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Accept the new token too.
    Add,
    /// Present the new token to other bots.
    Use,
    /// Accept only the new token.
    Prune,
}

/// The result of a step.
#[derive(Debug)]
pub(crate) struct Rotated {
    pub(crate) path: PathBuf,
    pub(crate) is_written: bool,
    pub(crate) is_restarted: bool,
}

/// Takes one step with the token in `input`, and returns when the bot has the new file.
/// If the bot does not start, or then reaches none of its peers, the step is undone.
pub(crate) async fn rotate(kind: Kind, step: Step, input: &str) -> Result<Rotated, SetupError> {
    let token = new_token(input)?;
    let settings =
        local_bot::settings().map_err(|why| SetupError::Settings(vec![SettingError(why)]))?;
    let path = file(kind, &settings)?;
    let source =
        TokenSource { file: Some(path.clone()), purpose: Purpose::Mesh, given: Vec::new() };
    let tokens = source.load().map_err(|why| SetupError::Settings(vec![SettingError(why)]))?;
    let place = tokens.iter().position(|known| known.reveal() == token.reveal());
    let text = text_after(kind, step, &text_of(&path)?, token.reveal(), place)?;

    // Until its secret is stored, the API's CA would change along with the mesh token.
    let has_derived_ca = settings.api_ca_secret.is_some() && !Path::new(API_CA_KEY).exists();
    if kind == Kind::Mesh && has_derived_ca && is_set_up() {
        super::run(Vec::new(), &[], None).await?;
    }
    let service = Service::find().filter(|service| service.was_active);
    let before = local_bot::client(Access::Read).verdict(None).await;
    let has_peer = before.as_ref().is_ok_and(|reply| reply.shape.pairs.ok > 0);
    if kind == Kind::Mesh && step != Step::Add {
        check_published(step, &token).await?;
    }
    // Without shared TLS, only the unit may know how the bot protects its token on the wire.
    let may_cut_off = kind == Kind::Mesh && step != Step::Add && settings.shared.is_some();
    if may_cut_off && (service.is_some() || before.is_ok()) {
        let others = tokens.into_iter().filter(|_| step == Step::Use);
        let given = [token].into_iter().chain(others).collect();
        let mesh_tokens = TokenSource { given, file: None, purpose: Purpose::Mesh };
        check_peers(&Settings { mesh_tokens, ..settings }).await?;
    }
    let is_outdated = needs_restart().await;
    let interruption = interruption()?;
    let mut changes = Changes::default();
    let mut is_restarted = false;
    let applying = async {
        // The file keeps its mode, which may be what lets the bot read it.
        let written = changes.write(&path, text.as_bytes(), PUBLIC);
        written.map_err(|error| SetupError::Write(path.clone(), error))?;
        let is_written = !changes.files().is_empty();
        match &service {
            Some(_) if is_written || is_outdated => {
                is_restarted = true;
                Service::restart().map_err(SetupError::Service)?;
                let checked = verdict(&local_bot::client(Access::Read), has_peer).await;
                checked.map_err(|error| SetupError::Rotated(Box::new(error)))?;
            }
            None if is_written && before.is_ok() => tokio::time::sleep(RELOAD_TIME).await,
            _ => {}
        }
        Ok(is_written)
    };
    let applied = tokio::select! {
        applied = applying => applied,
        error = interruption => Err(error),
    };
    match applied {
        Ok(is_written) => Ok(Rotated { path, is_written, is_restarted }),
        Err(error) => Err(undone(error, changes, service.filter(|_| is_restarted))),
    }
}

/// Fails if a running node publishes that it has not taken the step before. This includes nodes
/// that this host cannot dial.
async fn check_published(step: Step, token: &Token) -> Result<(), SetupError> {
    let new = fingerprints(&Tokens::new([token.clone()]));
    let due = Instant::now() + PUBLISH_TIME;
    loop {
        let Ok(setup) = local_bot::client(Access::Read).get::<Setup>(Setup::PATH).await else {
            return Ok(());
        };
        let mut behind = Vec::new();
        let mut are_all_known = true;
        for TokenGroup { fingerprints, nodes } in setup.mesh_tokens {
            match fingerprints {
                Some(theirs) if theirs.starts_with(&new) => {}
                Some(theirs) if step == Step::Use && theirs.contains(&new[0]) => {}
                Some(_) => behind.extend(nodes.iter().map(|node| printable(node).to_string())),
                None => are_all_known = false,
            }
        }
        if behind.is_empty() && are_all_known || Instant::now() >= due {
            behind.sort_unstable();
            behind.truncate(REFUSING_MAX);
            return if behind.is_empty() { Ok(()) } else { Err(SetupError::PeersBehind(behind)) };
        }
        tokio::time::sleep(ATTEMPT_PAUSE).await;
    }
}

/// Fails if a node that the bot of this host reaches now would refuse it with these settings.
async fn check_peers(settings: &Settings) -> Result<(), SetupError> {
    let prober = Prober::new(ANSWER_TIMEOUT, Secrets::load(settings)?.1.mesh);
    let peers = lookup::reached_nodes(&local_bot::client(Access::Read)).await;
    let mut peers = peers.map_err(|error| SetupError::Service(with_causes(&error)))?;
    for attempt in 0..ATTEMPTS {
        if attempt > 0 && !peers.is_empty() {
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
        peers = refusing(&prober, peers).await;
    }
    let names: Vec<_> = peers.into_iter().map(|peer| peer.name).collect();
    if names.is_empty() { Ok(()) } else { Err(SetupError::PeersBehind(names)) }
}

/// The peers that refuse the credentials of the prober.
async fn refusing(prober: &Prober, peers: Vec<Node>) -> Vec<Node> {
    let mut refusing = Vec::new();
    for peer in peers {
        let Ok(target) = canary_config::target(&peer.target) else { continue };
        let answer = prober.measure(&target).await;
        if answer.is_err_and(|failed| matches!(failed.kind, Failure::Tls | Failure::Auth)) {
            refusing.push(peer);
        }
        if refusing.len() == REFUSING_MAX {
            break;
        }
    }
    refusing
}

fn new_token(input: &str) -> Result<Token, RotationError> {
    match unquoted(input) {
        "" => Err(RotationError::Missing),
        text if text.starts_with('#') || text.starts_with(PREFIX) => Err(RotationError::Malformed),
        text => Token::new(text).map_err(|_| RotationError::Malformed),
    }
}

/// The file with the tokens of this host. Only the unit may name that of the package.
fn file(kind: Kind, settings: &Settings) -> Result<PathBuf, RotationError> {
    let (source, packaged) = match kind {
        Kind::Mesh => (&settings.mesh_tokens, MESH_TOKEN),
        Kind::Api => (&settings.api_tokens, TOKEN),
    };
    if !source.given.is_empty() {
        return Err(RotationError::NotInFile);
    }
    let packaged = Path::new(packaged).exists().then(|| packaged.into());
    source.file.clone().or(packaged).ok_or(RotationError::NoFile)
}

/// The text of the file after a step. `place` is the index of `token` among its tokens.
fn text_after(
    kind: Kind,
    step: Step,
    text: &str,
    token: &str,
    place: Option<usize>,
) -> Result<String, RotationError> {
    let others = text.lines().filter(|line| trimmed(line) != token);
    let others: String = others.flat_map(|line| [line, "\n"]).collect();
    match (step, place) {
        (Step::Add, None) if token.len() < SHARED_TOKEN_LENGTH_MIN => Err(RotationError::Short),
        (Step::Add, None) => Ok(format!("{others}{token}\n")),
        (Step::Add, Some(_)) | (Step::Use, Some(0)) => Ok(text.to_owned()),
        (Step::Use | Step::Prune, None) => Err(RotationError::NotAdded),
        (Step::Use, Some(_)) => Ok(format!("{token}\n{others}")),
        (Step::Prune, Some(1..)) if kind == Kind::Mesh => Err(RotationError::NotUsed),
        (Step::Prune, Some(_)) => Ok(format!("{token}\n")),
    }
}
