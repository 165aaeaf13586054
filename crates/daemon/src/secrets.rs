//! Reads tokens, certificates and keys from files, and reads them again when they change.
//!
//! Certificates, mesh tokens and API tokens are read separately, so an error in one of them does
//! not block changes of the others. Each read has its own thread. So a file that hangs, as on a
//! lost mount, is treated like an invalid file.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, TryRecvError, sync_channel};
use std::time::{Duration, Instant, SystemTime};

use canary_config::certificate_expiry::Expiry;
use canary_config::tokens::TokenSource;
use canary_config::{Destination, Settings};
use canary_delivery::push::Push;
use canary_net::tls::{ApiAuthority, Materials, Mode, PlainText, Set, TlsError};
use canary_net::{Alarm, Guard, Live, Reloads, Token, Tokens};
use tokio::signal::unix::Signal;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;
use tracing::{error, info, warn};

use crate::outbound::Outbound;

/// How often files are checked. A change takes effect within five seconds, and faster after a
/// signal.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How long a read may take before the files count as invalid.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The name of the mesh tokens in the log.
const MESH_TOKENS: &str = "mesh tokens";

/// Why a token, a certificate or a key cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct SecretsError(pub String);

/// The guards of the mesh port and of the API port.
#[derive(Clone)]
pub struct Guards {
    pub mesh: Guard,
    pub(crate) api: Guard,
    /// Tokens whose holders may change the mesh.
    pub(crate) operators: Live<Tokens>,
}

/// The receivers to which this bot sends metrics and alerts.
pub struct Receivers {
    pub(crate) pushes: Vec<Push>,
    pub outbound: Outbound,
}

/// Puts into force what was read from files.
type Apply = Box<dyn FnOnce() + Send>;

/// The result of one read.
struct Read {
    fingerprint: u64,
    /// `None` if nothing has changed.
    loaded: Option<Result<Apply, String>>,
}

/// A group of files that are read again, and that take effect together.
struct Watched {
    /// The name of this group, for the log.
    what: &'static str,
    /// Whether this group has any files.
    in_files: bool,
    /// While this is set, nothing is read.
    is_unused: Arc<AtomicBool>,
    /// Whether a signal also reads the system's authorities again. They are not in these files, and
    /// too many to be checked all the time.
    at_signal: bool,
    /// Reads the files, but only loads them if their fingerprint differs from the given one.
    read: Arc<dyn Fn(Option<u64>) -> Read + Send + Sync>,
    /// The fingerprint of the contents that were read last.
    seen: u64,
    /// The last error that was logged; `None` if the files are valid.
    broken: Option<String>,
    /// A read in progress, and when it began.
    reading: Option<(Receiver<Read>, Instant)>,
}

impl Watched {
    /// Call this before the first read, so that a change in between is detected.
    fn new(
        what: &'static str,
        in_files: bool,
        fingerprint: impl Fn() -> u64 + Send + Sync + 'static,
        load: impl Fn() -> Result<Apply, String> + Send + Sync + 'static,
    ) -> Self {
        let seen = fingerprint();
        let read = Arc::new(move |seen| {
            let fingerprint = fingerprint();
            Read { fingerprint, loaded: (seen != Some(fingerprint)).then(&load) }
        });
        Self {
            what,
            in_files,
            is_unused: Arc::default(),
            at_signal: false,
            read,
            seen,
            broken: None,
            reading: None,
        }
    }

    /// Handles a finished read, and starts the next one. After a signal, everything is loaded
    /// again, even if it has not changed.
    fn check(&mut self, is_signal: bool, reloads: &Reloads) {
        self.finish_read(reloads);
        let is_asked = self.at_signal && (is_signal || self.broken.is_some());
        if self.reading.is_none() && (self.in_files || is_asked) && !self.is_unused.load(Relaxed) {
            // Load invalid files again even if they have not changed: the host may have lacked time
            // or descriptors.
            let seen = (!is_signal && self.broken.is_none()).then_some(self.seen);
            let (done, reading) = sync_channel(1);
            let read = Arc::clone(&self.read);
            let began = std::thread::Builder::new().name("read".to_owned()).spawn(move || {
                // The receiver is gone if the bot has ended.
                let _ = done.send(read(seen));
            });
            match began {
                Ok(_) => self.reading = Some((reading, Instant::now())),
                Err(error) => {
                    self.fail(format!("cannot start a thread to read files: {error}"), reloads);
                }
            }
        }
    }

    fn finish_read(&mut self, reloads: &Reloads) {
        let Some((reading, since)) = &self.reading else {
            return;
        };
        match reading.try_recv() {
            Ok(read) => {
                self.reading = None;
                self.seen = read.fingerprint;
                match read.loaded {
                    Some(Ok(apply)) => {
                        apply();
                        self.broken = None;
                        reloads.done.fetch_add(1, Relaxed);
                        info!(what = self.what, "reloaded secret files");
                    }
                    Some(Err(why)) => self.fail(why, reloads),
                    None => {}
                }
            }
            Err(TryRecvError::Empty) if since.elapsed() > READ_TIMEOUT => {
                let seconds = READ_TIMEOUT.as_secs();
                self.fail(
                    format!(
                        "the read has been hanging for more than {seconds} s; check for a lost \
                         mount"
                    ),
                    reloads,
                );
            }
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => {
                self.reading = None;
                self.fail(
                    "the read failed because of a bug in canary-bot; please report it".to_owned(),
                    reloads,
                );
            }
        }
    }

    fn fail(&mut self, why: String, reloads: &Reloads) {
        if self.broken.as_ref() != Some(&why) {
            reloads.failed.fetch_add(1, Relaxed);
            error!(
                what = self.what,
                %why,
                "cannot reload secret files; keeping the previous contents until you fix them"
            );
            self.broken = Some(why);
        }
    }
}

/// HTTPS for the API port, with a certificate for every address of this host.
fn self_issued(secret: &Token, settings: &Settings) -> Result<Set, SecretsError> {
    let mut addresses = BTreeSet::from([Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()]);
    let own = canary_node::own_addresses().unwrap_or_default();
    addresses.extend(own.iter().map(|own| own.network.addr()));
    addresses.extend(Some(settings.api_listen.ip()).filter(|ip| !ip.is_unspecified()));
    addresses.extend(settings.join.host().parse::<IpAddr>());
    let set = ApiAuthority::new(secret).and_then(|ca| ca.serve(&Vec::from_iter(addresses)));
    let mut set = set.map_err(|error| SecretsError(error.to_string()))?;
    set.api_accepts_plain_text = true;
    Ok(set)
}

/// All secrets that are read again when they change.
#[derive(Default)]
pub struct Secrets {
    groups: Vec<Watched>,
    in_force: Live<Set>,
    reloads: Arc<Reloads>,
    expiry: Expiry,
}

impl Secrets {
    /// Reads everything for the first time.
    pub fn load(settings: &Settings) -> Result<(Self, Guards, Receivers), SecretsError> {
        let mut secrets = Self::default();
        secrets.in_force =
            secrets.add_set("certificates", &settings.tls, settings.certificate_loader())?;
        let (tls, tokens) = match settings.shared {
            Some(plain_text) => secrets.add_shared(&settings.mesh_tokens, plain_text)?,
            None => {
                (secrets.in_force.clone(), secrets.add_tokens(MESH_TOKENS, &settings.mesh_tokens)?)
            }
        };
        let mesh = Guard {
            tls,
            tokens,
            proxies: settings.proxies.clone().into(),
            reloads: Arc::clone(&secrets.reloads),
            has_api_ca: settings.api_ca_secret.is_some(),
            ..Guard::default()
        };
        let tokens = secrets.add_tokens("API tokens", &settings.api_tokens)?;
        let operators = secrets.add_tokens("operator tokens", &settings.operator_tokens)?;
        let tls = match (&settings.api_ca_secret, &settings.tls.certificate) {
            (Some(secret), None) => Live::new(self_issued(secret, settings)?),
            _ => secrets.in_force.clone(),
        };
        let api = Guard { tokens, tls, ..mesh.clone() };
        let guards = Guards { api, mesh, operators };

        let has_secure_push = settings.destinations.iter().any(|push| push.origin.is_secure());
        let push_trust = if has_secure_push { &settings.push_trust } else { &Materials::default() };
        let trusted = secrets.add_set("CAs for metrics receivers", push_trust, Materials::load)?;
        let mut pushes = Vec::new();
        for Destination { protocol, origin, interval, credentials } in &settings.destinations {
            pushes.push(Push {
                protocol: *protocol,
                receiver: origin.clone(),
                interval: *interval,
                credentials: secrets.add_tokens("metrics receiver credentials", credentials)?,
                tls: trusted.clone(),
            });
        }
        let materials = Materials { mode: Mode::Edge, ..settings.push_trust.clone() };
        let (what, is_unused) =
            ("CAs for checks and alert receivers", Arc::new(AtomicBool::new(true)));
        let trust = secrets.watch_set(
            what,
            &materials,
            Materials::load_with_system,
            Arc::clone(&is_unused),
        );
        let credentials = match &settings.alerts {
            Some((_, source)) => secrets.add_tokens("alert receiver credentials", source)?,
            None => Live::default(),
        };
        let outbound = Outbound { credentials, trust, materials, is_trust_unused: is_unused };
        Ok((secrets, guards, Receivers { pushes, outbound }))
    }

    /// Reads tokens, and keeps them up to date from now on.
    fn add_tokens(
        &mut self,
        what: &'static str,
        source: &TokenSource,
    ) -> Result<Live<Tokens>, SecretsError> {
        let live = Live::<Tokens>::default();
        let (hashed, read, in_force) = (source.clone(), source.clone(), live.clone());
        let load = move || {
            let (loaded, in_force) = (read.read()?, in_force.clone());
            Ok(Box::new(move || {
                loaded.warnings.iter().for_each(|warning| warn!("{warning}"));
                in_force.swap(Tokens::new(loaded.tokens));
            }) as Apply)
        };
        self.groups.push(Watched::new(
            what,
            source.file.is_some(),
            move || hashed.fingerprint(),
            load,
        ));
        live.swap(Tokens::new(source.load().map_err(SecretsError)?));
        Ok(live)
    }

    /// Reads mesh tokens and derives TLS settings from them, and keeps both up to date from now on.
    fn add_shared(
        &mut self,
        source: &TokenSource,
        plain_text: PlainText,
    ) -> Result<(Live<Set>, Live<Tokens>), SecretsError> {
        let live = (Live::<Set>::default(), Live::<Tokens>::default());
        let (hashed, read, in_force) = (source.clone(), source.clone(), live.clone());
        let load = move || {
            let (loaded, (tls, tokens)) = (read.read()?, in_force.clone());
            let set = Set::shared(&loaded.tokens, plain_text).map_err(|error| error.to_string())?;
            Ok(Box::new(move || {
                loaded.warnings.iter().for_each(|warning| warn!("{warning}"));
                tokens.swap(Tokens::new(loaded.tokens));
                tls.swap(set);
            }) as Apply)
        };
        let fingerprint = move || hashed.fingerprint();
        self.groups.push(Watched::new(
            MESH_TOKENS,
            source.file.is_some(),
            fingerprint,
            load.clone(),
        ));
        load().map_err(SecretsError)?();
        Ok(live)
    }

    /// Reads certificates, and keeps them up to date from now on.
    fn add_set(
        &mut self,
        what: &'static str,
        materials: &Materials,
        load_set: fn(&Materials) -> Result<Set, TlsError>,
    ) -> Result<Live<Set>, SecretsError> {
        let live = self.watch_set(what, materials, load_set, Arc::default());
        live.swap(load_set(materials).map_err(|error| SecretsError(error.to_string()))?);
        Ok(live)
    }

    fn watch_set(
        &mut self,
        what: &'static str,
        materials: &Materials,
        load_set: fn(&Materials) -> Result<Set, TlsError>,
        is_unused: Arc<AtomicBool>,
    ) -> Live<Set> {
        let live = Live::<Set>::default();
        let (hashed, read, in_force) = (materials.clone(), materials.clone(), live.clone());
        let load = move || {
            let (set, in_force) =
                (load_set(&read).map_err(|error| error.to_string())?, in_force.clone());
            Ok(Box::new(move || {
                set.left_out.iter().for_each(|why| warn!("skipping a certificate: {why}"));
                in_force.swap(set);
            }) as Apply)
        };
        let watched = Watched::new(what, materials.in_files(), move || hashed.fingerprint(), load);
        self.groups.push(Watched { at_signal: materials.trusts_system(), is_unused, ..watched });
        live
    }

    /// Checks the files until `stop`, and at once when `hangup` arrives.
    pub(crate) async fn watch(mut self, mut hangup: Signal, stop: CancellationToken) {
        let (mut alarm, mut due) = (Alarm::default(), tokio::time::Instant::now());
        // A read usually ends soon after it began. These short intervals apply its result quickly,
        // such as after a signal.
        let mut again = tokio::time::interval(POLL_INTERVAL / 10);
        again.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let is_signal = tokio::select! {
                () = stop.cancelled() => return,
                _ = again.tick(), if self.groups.iter().any(|group| group.reading.is_some()) => {
                    self.finish_reads();
                    continue;
                }
                () = alarm.wait(due) => false,
                _ = hangup.recv() => true,
            };
            due = tokio::time::Instant::now() + POLL_INTERVAL;
            self.groups.iter_mut().for_each(|group| group.check(is_signal, &self.reloads));
            self.finish_reads();
            self.expiry.report(&self.in_force.get(), SystemTime::now());
        }
    }

    fn finish_reads(&mut self) {
        self.groups.iter_mut().for_each(|group| group.finish_read(&self.reloads));
        let is_broken = self.groups.iter().any(|group| group.broken.is_some());
        self.reloads.broken.store(is_broken, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::atomic::AtomicU64;

    use tokio::signal::unix::{SignalKind, signal};

    use super::*;

    #[tokio::test]
    async fn a_file_that_hangs_does_not_delay_the_reload_of_others() {
        let (_never, hangs) = std::sync::mpsc::channel::<()>();
        let hangs = Mutex::new(hangs);
        let hang = move || Err(format!("{:?}", hangs.lock().unwrap().recv()));
        let changing = || {
            let changes = AtomicU64::new(0);
            move || changes.fetch_add(1, Relaxed)
        };
        let (read, mut reads) = tokio::sync::mpsc::unbounded_channel();
        let load = move || {
            let read = read.clone();
            Ok(Box::new(move || _ = read.send(())) as Apply)
        };
        let groups = vec![
            Watched::new("hangs", true, changing(), hang),
            Watched::new("changes", true, changing(), load),
        ];
        let secrets = Secrets { groups, ..Secrets::default() };
        let hangup = signal(SignalKind::hangup()).unwrap();
        tokio::spawn(secrets.watch(hangup, CancellationToken::new()));
        for _ in 0..2 {
            let read = tokio::time::timeout(POLL_INTERVAL * 5, reads.recv()).await;
            assert_eq!(read, Ok(Some(())));
        }
    }
}
