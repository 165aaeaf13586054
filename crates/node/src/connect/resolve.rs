//! Resolves names to addresses, as the host's applications do. A name that cannot be resolved
//! affects no other name.
//!
//! At most one look-up runs per name, and all callers wait for it. While it hangs, or while the
//! name server fails, the last good addresses of the name are used. A late answer is kept for the
//! next caller.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use canary_core::Target;
use dns_lookup::LookupErrorKind;
use tokio::sync::{Semaphore, oneshot, watch};

use super::meter::Meter;
use super::via::Via;

/// Most concurrent look-ups that are younger than [`SLOW`]. Additional ones wait. None of them
/// occupies its place for longer than that.
const QUICK_MAX: usize = 32;
/// The same limit for names from untrusted sources, which may belong to a name server that never
/// answers.
const UNTRUSTED_QUICK_MAX: usize = 8;
/// A look-up that takes longer is slow. It gives up its place for other look-ups, and only occupies
/// its own thread.
const SLOW: Duration = Duration::from_secs(1);
/// Most threads of slow look-ups. At this limit, names that were slow before are not looked up. All
/// others still are.
const SLOW_MAX: usize = 64;
/// How long a look-up may take before the last good addresses are used.
const HANGS: Duration = Duration::from_millis(500);
/// Most names that are remembered. At this limit, the one that was used longest ago is dropped.
const NAMES_MAX: usize = 4096;
/// Most addresses of one name that are used. Only discovery needs the complete list of a name with
/// more.
const ADDRESSES_MAX: usize = 4096;
/// Stack size of a thread that runs a look-up. The system's resolver may load modules.
const STACK_BYTES: usize = 1 << 20;

/// The result of a look-up: addresses, or the reason why there are none.
type LookupResult = Result<Arc<[IpAddr]>, LookupError>;

/// Why there are no addresses.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LookupError {
    /// The name server answered that there are none.
    #[error("the name {0} does not exist, or has no address")]
    None(String),
    /// The name server fails.
    #[error("the name {name} could not be resolved: {why}")]
    Failed { name: String, why: String },
    /// There was no answer in time.
    #[error("the DNS lookup for {0} timed out: the DNS server isn't responding")]
    Silent(String),
    /// This host could not start a thread for the look-up.
    #[error("this host couldn't start a thread to resolve the name {0}")]
    NoThread(String),
    /// The address only has a meaning on the host that uses it.
    #[error(
        "{0} is a loopback, link-local or non-host address, but this bot's own address is not local"
    )]
    Local(String),
}

impl LookupError {
    /// Whether the cause is a lack of resources on this host.
    pub(crate) fn is_own_fault(&self) -> bool {
        matches!(self, Self::NoThread(_))
    }
}

/// The state of one name.
#[derive(Debug)]
struct Name {
    good: Option<Arc<[IpAddr]>>,
    lookup: Option<watch::Receiver<Option<LookupResult>>>,
    slow: bool,
    used: Instant,
}

/// Where this bot listens, and the names of its host.
#[derive(Debug)]
struct OwnHost {
    address: SocketAddr,
    names: Vec<String>,
}

impl OwnHost {
    /// The address to dial for a name that was resolved to `found`.
    ///
    /// Many systems have the host's own name at 127.0.1.1 in `/etc/hosts`. A bot that listens at
    /// another address only does not answer there, so its own address is used. The name of another
    /// host can be there by mistake. `None` if this bot would then dial itself and report that host
    /// as healthy.
    fn correct(&self, host: &str, found: SocketAddr) -> Option<SocketAddr> {
        let own = self.address;
        let is_name = host != "localhost" && host.parse::<IpAddr>().is_err();
        if !is_name || !found.ip().is_loopback() || found.port() != own.port() {
            return Some(found);
        }
        let label = |name: &str| name.split('.').next().unwrap_or_default().to_ascii_lowercase();
        let is_own = self.names.iter().any(|name| label(name) == label(host));
        match own.ip() {
            ip if ip.is_unspecified() => is_own.then_some(found),
            ip if ip.is_loopback() => Some(found),
            _ => Some(if is_own { own } else { found }),
        }
    }
}

#[derive(Debug)]
struct Lane {
    names: Mutex<BTreeMap<String, Name>>,
    quick: Arc<Semaphore>,
    slow: AtomicUsize,
    /// Whether the last good addresses of a name outlast a look-up that fails.
    keeps_addresses: bool,
}

/// The system's resolver, with a limit for concurrent look-ups.
#[derive(Clone, Debug)]
pub(crate) struct Resolver {
    lane: Arc<Lane>,
    shared: Arc<Shared>,
    /// Set for the bot of an additional network. Every connection to a peer needs it.
    pub(crate) via: Option<Via>,
    /// Counts the bytes of those connections.
    pub(crate) meter: Arc<Meter>,
}

#[derive(Debug, Default)]
struct Shared {
    /// The configured name by which each address was found.
    found: Mutex<BTreeMap<Target, String>>,
    /// Targets that the operator configured.
    configured: Mutex<BTreeSet<Target>>,
    /// Whether this bot itself is reached at a loopback or link-local address.
    is_local: bool,
    /// `None` outside of a bot.
    own: OnceLock<OwnHost>,
    /// How often the last good addresses were used because the name could not be resolved.
    stale: AtomicU64,
    /// Since when this has been the case. `None` after a name was resolved again.
    unresolved: Mutex<Option<Instant>>,
}

impl Lane {
    fn new(quick: usize, keeps_addresses: bool) -> Arc<Self> {
        Arc::new(Self {
            names: Mutex::default(),
            quick: Arc::new(Semaphore::new(quick)),
            slow: AtomicUsize::new(0),
            keeps_addresses,
        })
    }
}

impl Resolver {
    /// Creates the resolver of a bot that others reach at `me`, and that listens on `address`.
    pub(crate) fn new(me: &Target, address: IpAddr) -> Self {
        let is_local = address.is_loopback()
            || me.host() == "localhost"
            || me.host().parse().is_ok_and(is_local);
        Self::with(is_local)
    }

    /// Creates a resolver for targets that an operator gives, which may be addresses of this host.
    pub(crate) fn for_operator() -> Self {
        Self::with(true)
    }

    /// Creates a resolver for checks of services. If the name of a service is not resolved,
    /// applications do not reach it, so its earlier addresses must not hide that.
    pub(crate) fn for_checks() -> Self {
        Self { lane: Lane::new(QUICK_MAX, false), ..Self::for_operator() }
    }

    fn with(is_local: bool) -> Self {
        let shared = Shared { is_local, ..Shared::default() };
        let (lane, shared) = (Lane::new(QUICK_MAX, true), Arc::new(shared));
        Self { lane, shared, via: None, meter: Arc::default() }
    }

    /// Sets the address at which the mesh port of this bot listens, and the names of its host.
    pub(crate) fn listening_at(self, address: SocketAddr, names: Vec<String>) -> Self {
        let _ = self.shared.own.set(OwnHost { address, names });
        self
    }

    /// Returns a resolver for names that do not belong to a known member. However long its look-ups
    /// take, they do not delay those of other names.
    pub(crate) fn for_untrusted(&self) -> Self {
        Self { lane: Lane::new(UNTRUSTED_QUICK_MAX, true), ..self.clone() }
    }

    /// Replaces the list of targets that the operator configured.
    pub(crate) fn configure(&self, targets: &[Target]) {
        *canary_net::lock(&self.shared.configured) = targets.iter().cloned().collect();
    }

    /// Stores the addresses of a configured name, and forgets its earlier ones.
    pub(crate) fn remember(&self, name: &Target, addresses: &[Target]) {
        let mut found = canary_net::lock(&self.shared.found);
        found.retain(|_, held| held != name.host());
        found.extend(addresses.iter().map(|address| (address.clone(), name.host().to_owned())));
    }

    /// The configured name by which an address was found. The certificate of the node that answers
    /// there must be valid for this name.
    pub(crate) fn found_as(&self, address: &Target) -> Option<String> {
        canary_net::lock(&self.shared.found).get(address).cloned()
    }

    /// How often the last good addresses of a name were used because it could not be resolved.
    pub(crate) fn stale(&self) -> u64 {
        self.shared.stale.load(Ordering::Relaxed)
    }

    /// How long the last good addresses have been used because no name could be resolved. `None` if
    /// the latest look-up was answered.
    pub(crate) fn unresolved(&self) -> Option<Duration> {
        canary_net::lock(&self.shared.unresolved).map(|since| since.elapsed())
    }

    /// Returns all addresses of a target, in order of preference. If the name has no earlier
    /// addresses to fall back on, this waits for at most `timeout`.
    pub(crate) async fn resolve(
        &self,
        target: &Target,
        timeout: Duration,
    ) -> Result<Vec<SocketAddr>, LookupError> {
        let addresses = match target.host().parse::<IpAddr>() {
            Ok(address) => Arc::from([address]),
            Err(_) => self.look_up(target.host(), timeout).await?,
        };
        let usable = |address: &&IpAddr| {
            self.shared.is_local || !is_local(**address) || self.is_configured(target)
        };
        let usable: Vec<_> = addresses
            .iter()
            .filter(usable)
            .map(|address| SocketAddr::new(*address, target.port()))
            .filter_map(|found| match self.shared.own.get() {
                Some(own) if !self.shared.is_local => own.correct(target.host(), found),
                _ => Some(found),
            })
            .collect();
        if usable.is_empty() {
            Err(LookupError::Local(target.host().to_owned()))
        } else {
            Ok(usable)
        }
    }

    /// The addresses that a target had when it was last dialled. This does not start a look-up.
    pub(crate) fn known(&self, target: &Target) -> Arc<[IpAddr]> {
        match target.host().parse::<IpAddr>() {
            Ok(address) => Arc::from([address]),
            Err(_) => canary_net::lock(&self.lane.names)
                .get(target.host())
                .and_then(|name| name.good.clone())
                .unwrap_or_default(),
        }
    }

    fn is_configured(&self, target: &Target) -> bool {
        canary_net::lock(&self.shared.configured).contains(target)
    }

    async fn look_up(&self, host: &str, timeout: Duration) -> LookupResult {
        let (good, lookup) = self.begin(host)?;
        let Some(mut lookup) = lookup else {
            return self.fall_back(good, LookupError::Silent(host.to_owned()));
        };
        let timeout = if good.is_some() { timeout.min(HANGS) } else { timeout };
        let waited = tokio::time::timeout(timeout, lookup.wait_for(Option::is_some)).await;
        let found = match waited {
            Ok(Ok(found)) => found.clone(),
            // If the look-up ended without a result, it had no thread.
            Ok(Err(_)) => Some(Err(LookupError::NoThread(host.to_owned()))),
            Err(_) => None,
        };
        match found {
            Some(Ok(addresses)) => {
                *canary_net::lock(&self.shared.unresolved) = None;
                Ok(addresses)
            }
            // The name server works.
            Some(Err(error @ LookupError::None(_))) => {
                *canary_net::lock(&self.shared.unresolved) = None;
                Err(error)
            }
            Some(Err(error)) => self.fall_back(good, error),
            None => self.fall_back(good, LookupError::Silent(host.to_owned())),
        }
    }

    fn fall_back(&self, good: Option<Arc<[IpAddr]>>, error: LookupError) -> LookupResult {
        let good = good.ok_or(error)?;
        self.shared.stale.fetch_add(1, Ordering::Relaxed);
        canary_net::lock(&self.shared.unresolved).get_or_insert_with(Instant::now);
        Ok(good)
    }

    /// Returns the last good addresses of a name, and its look-up, running or new. There is no
    /// look-up if the name was slow before and [`SLOW_MAX`] is reached.
    #[expect(clippy::type_complexity, reason = "one caller")]
    fn begin(
        &self,
        host: &str,
    ) -> Result<(Option<Arc<[IpAddr]>>, Option<watch::Receiver<Option<LookupResult>>>), LookupError>
    {
        let mut names = canary_net::lock(&self.lane.names);
        if names.len() >= NAMES_MAX && !names.contains_key(host) {
            let idle = names.iter().filter(|(_, name)| name.lookup.is_none());
            let oldest = idle.min_by_key(|(_, name)| name.used).map(|(host, _)| host.clone());
            // So many names with a running look-up do not come from the configuration.
            let oldest = oldest.ok_or_else(|| LookupError::Silent(host.to_owned()))?;
            names.remove(&oldest);
        }
        let fresh = || Name { good: None, lookup: None, slow: false, used: Instant::now() };
        let name = names.entry(host.to_owned()).or_insert_with(fresh);
        name.used = Instant::now();
        if name.lookup.is_none()
            && !(name.slow && self.lane.slow.load(Ordering::Relaxed) >= SLOW_MAX)
        {
            let (result_sender, lookup) = watch::channel(None);
            name.lookup = Some(lookup);
            let lookup =
                run_lookup(Arc::clone(&self.lane), host.to_owned(), name.slow, result_sender);
            drop(canary_net::spawn(lookup));
        }
        Ok((name.good.clone(), name.lookup.clone()))
    }
}

/// Looks up a name, and sends the result to all callers that wait for it.
async fn run_lookup(
    lane: Arc<Lane>,
    host: String,
    slow: bool,
    result_sender: watch::Sender<Option<LookupResult>>,
) {
    // The semaphore is never closed.
    let mut permit = if slow { None } else { lane.quick.acquire().await.ok() };
    if slow {
        lane.slow.fetch_add(1, Ordering::Relaxed);
    }
    let (found, late) = match ask_system(&host) {
        Ok(mut answer) => match tokio::time::timeout(SLOW, &mut answer).await {
            Ok(found) => (found.ok(), false),
            Err(_) => {
                if permit.take().is_some() {
                    lane.slow.fetch_add(1, Ordering::Relaxed);
                }
                let found = answer.await.ok();
                (found, true)
            }
        },
        Err(_) => (None, false),
    };
    if slow || late {
        lane.slow.fetch_sub(1, Ordering::Relaxed);
    }
    let found = found.unwrap_or_else(|| Err(LookupError::NoThread(host.clone())));
    let mut names = canary_net::lock(&lane.names);
    if let Some(name) = names.get_mut(&host) {
        name.lookup = None;
        name.slow = late;
        match &found {
            Ok(addresses) => name.good = Some(Arc::clone(addresses)),
            Err(LookupError::None(_)) => name.good = None,
            Err(error) if lane.keeps_addresses || error.is_own_fault() => {}
            Err(_) => name.good = None,
        }
    }
    drop(names);
    result_sender.send_replace(Some(found));
}

/// Calls the system's resolver on a separate thread.
fn ask_system(host: &str) -> io::Result<oneshot::Receiver<LookupResult>> {
    let (answer, answered) = oneshot::channel();
    let host = host.to_owned();
    std::thread::Builder::new().name("resolve".to_owned()).stack_size(STACK_BYTES).spawn(
        move || {
            // The caller may be gone.
            let _ = answer.send(ask(&host));
        },
    )?;
    Ok(answered)
}

fn ask(host: &str) -> LookupResult {
    match dns_lookup::lookup_host(host) {
        Ok(addresses) => {
            // Some resolvers list an address once for each protocol.
            let mut seen = BTreeSet::new();
            let addresses: Vec<_> =
                addresses.filter(|ip| seen.insert(*ip)).take(ADDRESSES_MAX).collect();
            if addresses.is_empty() {
                Err(LookupError::None(host.to_owned()))
            } else {
                Ok(addresses.into())
            }
        }
        Err(error) => Err(failed(host, &error)),
    }
}

/// Separates a name without an address from all other errors, which may be temporary.
fn failed(host: &str, error: &dns_lookup::LookupError) -> LookupError {
    let name = host.to_owned();
    if matches!(error.kind(), LookupErrorKind::NoName | LookupErrorKind::NoData) {
        return LookupError::None(name);
    }
    let why = error.to_string().replace("failed to lookup address information: ", "");
    LookupError::Failed { name, why }
}

/// Whether an address is loopback, link-local or not that of a single host. If a peer reports such
/// an address, it has no meaning here.
fn is_local(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let is_special = match address {
        IpAddr::V4(v4) => v4.is_link_local() || v4.is_broadcast(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    };
    is_special || address.is_loopback() || address.is_unspecified() || address.is_multicast()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn target(text: &str) -> Target {
        text.parse().unwrap()
    }

    /// Adds a look-up of `host` that hangs.
    fn hang(
        resolver: &Resolver,
        host: &str,
        good: Option<&str>,
    ) -> watch::Sender<Option<LookupResult>> {
        let (result_sender, lookup) = watch::channel(None);
        let good = good.map(|address| Arc::from([address.parse().unwrap()]));
        let name = Name { good, lookup: Some(lookup), slow: true, used: Instant::now() };
        resolver.lane.names.lock().unwrap().insert(host.to_owned(), name);
        result_sender
    }

    #[test]
    fn only_the_name_of_this_host_leads_to_its_own_bot() {
        let (one, all) = ("10.0.0.7:8081", "0.0.0.0:8081");
        for (listens, host, found, dialled) in [
            (one, "owl", "127.0.1.1:8081", Some(one)),
            (one, "OWL.example.net", "127.0.0.1:8081", Some(one)),
            (one, "owl", "127.0.1.1:8083", Some("127.0.1.1:8083")),
            (one, "duck", "127.0.1.1:8081", Some("127.0.1.1:8081")),
            (one, "duck", "10.0.0.8:8081", Some("10.0.0.8:8081")),
            (one, "localhost", "127.0.0.1:8081", Some("127.0.0.1:8081")),
            (one, "127.0.1.1", "127.0.1.1:8081", Some("127.0.1.1:8081")),
            (all, "owl", "127.0.1.1:8081", Some("127.0.1.1:8081")),
            (all, "duck", "127.0.1.1:8081", None),
            (all, "duck", "127.0.1.1:8083", Some("127.0.1.1:8083")),
        ] {
            let own = OwnHost { address: listens.parse().unwrap(), names: vec!["owl".to_owned()] };
            let corrected = own.correct(host, found.parse().unwrap());
            assert_eq!(corrected, dialled.map(|at| at.parse().unwrap()), "{host} {found}");
        }
    }

    #[test]
    fn only_a_missing_name_counts_as_gone() {
        for (code, is_gone) in [
            (libc::EAI_NONAME, true),
            (libc::EAI_NODATA, true),
            (libc::EAI_AGAIN, false),
            (libc::EAI_FAIL, false),
            (libc::EAI_SYSTEM, false),
        ] {
            let error = failed("owl", &dns_lookup::LookupError::new(code));
            assert_eq!(matches!(error, LookupError::None(_)), is_gone, "{code}: {error}");
            assert!(!error.to_string().contains("failed to lookup"), "{error}");
        }
    }

    #[tokio::test]
    async fn the_last_good_addresses_are_used_while_a_look_up_hangs() {
        let resolver = Resolver::new(&target("192.0.2.1:1"), IpAddr::from([0, 0, 0, 0]));
        let _hangs = hang(&resolver, "owl.example", Some("192.0.2.7"));
        let found = resolver.resolve(&target("owl.example:80"), Duration::from_secs(60)).await;
        assert_eq!(found, Ok(vec!["192.0.2.7:80".parse().unwrap()]));
        assert_eq!(resolver.stale(), 1);
        assert!(resolver.unresolved().is_some());
        let _hangs = hang(&resolver, "duck.example", None);
        let found = resolver.resolve(&target("duck.example:80"), Duration::from_millis(10)).await;
        assert_eq!(found, Err(LookupError::Silent("duck.example".to_owned())));
    }

    #[tokio::test]
    async fn a_second_request_waits_for_the_same_look_up() {
        let resolver = Resolver::new(&target("192.0.2.1:1"), IpAddr::from([0, 0, 0, 0]));
        let result_sender = hang(&resolver, "owl.example", None);
        let (resolver, owl) = (&resolver, target("owl.example:80"));
        let ask = || resolver.resolve(&owl, Duration::from_secs(60));
        let answer = async {
            result_sender.send_replace(Some(Ok(Arc::from(["192.0.2.9".parse().unwrap()]))))
        };
        let (one, other, _) = tokio::join!(ask(), ask(), answer);
        assert_eq!((one.as_ref().map(Vec::len), one == other), (Ok(1), true));
    }

    #[tokio::test]
    async fn names_that_hang_hold_up_no_others() {
        let resolver = Resolver::new(&target("127.0.0.1:1"), IpAddr::from([0, 0, 0, 0]));
        let hung: Vec<_> =
            (0..500).map(|number| hang(&resolver, &format!("{number}.example"), None)).collect();
        resolver.lane.slow.store(SLOW_MAX, Ordering::Relaxed);
        let found =
            resolver.resolve(&target("localhost:80"), Duration::from_secs(10)).await.unwrap();
        assert!(found.iter().all(|address| address.ip().is_loopback()));
        // A name that was slow before needs a place among the slow look-ups. There is none, so it
        // fails at once.
        resolver.lane.names.lock().unwrap().get_mut("0.example").unwrap().lookup = None;
        let found = resolver.resolve(&target("0.example:80"), Duration::from_secs(60)).await;
        assert_eq!(found, Err(LookupError::Silent("0.example".to_owned())));
        drop(hung);
    }

    #[tokio::test]
    async fn other_nodes_cannot_make_a_bot_dial_its_own_host() {
        let resolver = Resolver::new(&target("192.0.2.1:1"), IpAddr::from([0, 0, 0, 0]));
        let timeout = Duration::from_secs(5);
        for local in [
            "127.0.0.1:22",
            "127.9.9.9:1",
            "169.254.169.254:80",
            "0.0.0.0:1",
            "[::1]:1",
            "[fe80::1]:1",
            "[::ffff:127.0.0.1]:1",
            "localhost:1",
        ] {
            let found = resolver.resolve(&target(local), timeout).await;
            assert!(matches!(found, Err(LookupError::Local(_))), "{local}: {found:?}");
        }
        assert!(resolver.resolve(&target("192.0.2.2:1"), timeout).await.is_ok());
        // Targets that the operator configured are allowed. In a mesh on loopback, all addresses
        // are.
        resolver.configure(&[target("127.0.0.1:22")]);
        assert!(resolver.resolve(&target("127.0.0.1:22"), timeout).await.is_ok());
        assert!(resolver.resolve(&target("127.0.0.1:23"), timeout).await.is_err());
        let on_loopback = Resolver::new(&target("a.test:1"), IpAddr::from([127, 0, 0, 5]));
        assert!(on_loopback.resolve(&target("127.0.0.1:23"), timeout).await.is_ok());
    }
}
