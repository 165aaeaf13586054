//! Finds the targets to join at: fixed ones, and names that stand for many addresses.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use canary_core::{Labels, Listing, Target, TargetError};
use tokio::sync::watch;

use crate::cluster::Platform;
use crate::connect::resolve::Resolver;

/// How often a name is resolved again while it has addresses.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);
/// The name of a single target is looked up only once in this many rounds.
const FIXED_ROUNDS: u32 = 6;
/// How soon a name is resolved again after a failed look-up.
const LOOKUP_RETRY: Duration = Duration::from_secs(1);
/// Time limit of one look-up.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// One `--target`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Seed {
    /// `HOST:PORT`: one bot. Its name is resolved whenever it is dialled.
    Fixed(Target),
    /// `dns:NAME:PORT`: a bot at every address of the name, such as a headless Service.
    Dns(Target),
}

impl FromStr for Seed {
    type Err = TargetError;

    fn from_str(text: &str) -> Result<Self, TargetError> {
        let is_dns = |(scheme, _): &(&str, &str)| scheme.eq_ignore_ascii_case("dns");
        let Some((_, name)) = text.split_once(':').filter(is_dns) else {
            return Ok(Self::Fixed(text.parse()?));
        };
        // `dns:80` is a host with the name `dns`.
        name.parse()
            .map(Self::Dns)
            .or_else(|error| text.parse().map(Self::Fixed).map_err(|_| error))
    }
}

impl fmt::Display for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fixed(target) => target.fmt(f),
            Self::Dns(target) => write!(f, "dns:{target}"),
        }
    }
}

/// A result of discovery.
#[derive(Debug)]
pub(crate) enum Discovery {
    /// All targets to join at. Sent at the start, and then after every change.
    Targets(Vec<Target>),
    /// The addresses of all names. Sent whenever all names could be resolved.
    Listings(Vec<Listing>),
    /// The labels of this bot, if they became known after its start.
    Labels(Labels),
}

/// A name among the targets, and its latest known addresses.
struct Name {
    name: Target,
    /// Whether this bot joins at each of its addresses.
    is_joined: bool,
    addresses: Vec<Target>,
}

/// The targets that are known before any look-up.
pub(crate) fn fixed_targets(seeds: &[Seed]) -> Vec<Target> {
    let fixed = |seed: &Seed| match seed {
        Seed::Fixed(target) => Some(target.clone()),
        Seed::Dns(_) => None,
    };
    seeds.iter().filter_map(fixed).collect()
}

/// Keeps the targets to join at, the addresses of their names and the labels up to date. `decides`
/// is whether a `dns:` name decides who belongs to the mesh, unless the platform does. Never returns.
pub(crate) async fn discover(
    seeds: Vec<Seed>,
    resolver: Resolver,
    decides: bool,
    platform: watch::Receiver<Platform>,
    found: impl AsyncFn(Discovery),
) {
    let mut changes = platform.clone();
    let labels = async {
        let mut known = None;
        loop {
            let read = changes.wait_for(|platform| platform.labels != known).await;
            let Ok(labels) = read.map(|platform| platform.labels.clone()) else { return };
            known.clone_from(&labels);
            if let Some(labels) = labels {
                found(Discovery::Labels(labels)).await;
            }
        }
    };
    tokio::join!(follow_names(seeds, resolver, decides, platform, &found), labels);
    // Fixed targets need no more work, but no task of a bot may end.
    std::future::pending::<()>().await;
}

async fn follow_names(
    seeds: Vec<Seed>,
    resolver: Resolver,
    decides: bool,
    platform: watch::Receiver<Platform>,
    found: &impl AsyncFn(Discovery),
) {
    let is_name = |target: &Target| target.host().parse::<std::net::IpAddr>().is_err();
    let name = |seed: &Seed| match seed {
        Seed::Dns(name) => Some((name.clone(), true)),
        Seed::Fixed(target) => is_name(target).then(|| (target.clone(), false)),
    };
    let names = seeds.iter().filter_map(name);
    let mut names: Vec<_> =
        names.map(|(name, is_joined)| Name { name, is_joined, addresses: Vec::new() }).collect();
    let targets = |names: &[Name]| {
        let of = |seed: &Seed| match seed {
            Seed::Fixed(target) => vec![target.clone()],
            Seed::Dns(name) => {
                let known = names.iter().find(|known| known.is_joined && known.name == *name);
                known.map(|known| known.addresses.clone()).unwrap_or_default()
            }
        };
        seeds.iter().flat_map(of).collect()
    };
    found(Discovery::Targets(targets(&names))).await;
    for round in 0_u32.. {
        if names.is_empty() {
            return;
        }
        let (mut changed, mut missing) = (false, false);
        // A single target is resolved whenever it is dialled. Here, only the number of its
        // addresses matters.
        let is_due = |name: &Name| name.is_joined || round.is_multiple_of(FIXED_ROUNDS);
        for name in names.iter_mut().filter(|name| is_due(name)) {
            match lookup(&name.name, &resolver).await {
                Ok(addresses) => {
                    if name.is_joined || addresses.len() > 1 {
                        resolver.remember(&name.name, &addresses);
                    }
                    changed |= name.is_joined && name.addresses != addresses;
                    name.addresses = addresses;
                }
                Err(why) => {
                    // Keep the known addresses: while the resolver is down, they are still the best
                    // information.
                    let target = &name.name;
                    tracing::debug!(%target, why, "the DNS lookup for join targets failed");
                    missing |= name.is_joined;
                    let peers = platform.borrow().peers.clone();
                    if name.is_joined && target.host().ends_with(".svc") && !peers.is_empty() {
                        changed |= name.addresses != peers;
                        name.addresses = peers;
                    }
                    // A name that never resolved becomes a target itself. So it is reported and
                    // counted as a target that does not admit this bot.
                    if name.is_joined && name.addresses.is_empty() {
                        name.addresses.push(name.name.clone());
                        changed = true;
                    }
                }
            }
        }
        if changed {
            found(Discovery::Targets(targets(&names))).await;
        }
        if !missing {
            let decides = decides && !platform.borrow().has_nodes;
            let listing = |name: &Name| Listing {
                source: name.name.clone(),
                addresses: name.addresses.clone(),
                decides: decides && name.is_joined,
                is_joined: name.is_joined,
            };
            found(Discovery::Listings(names.iter().map(listing).collect())).await;
        }
        tokio::time::sleep(if missing { LOOKUP_RETRY } else { LOOKUP_INTERVAL }).await;
    }
}

async fn lookup(name: &Target, resolver: &Resolver) -> Result<Vec<Target>, String> {
    let addresses =
        resolver.resolve(name, LOOKUP_TIMEOUT).await.map_err(|error| error.to_string())?;
    let mut targets: Vec<_> = addresses
        .iter()
        .filter_map(|address| Target::new(&address.ip().to_string(), address.port()).ok())
        .collect();
    targets.sort_unstable();
    targets.dedup();
    Ok(targets)
}

#[cfg(test)]
mod tests {
    use crate::Bot;

    #[tokio::test]
    async fn a_bot_is_not_ready_before_it_has_asked_its_target() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let seed = silent.local_addr().unwrap().to_string().parse().unwrap();
        let bot = Bot::builder("swan".parse().unwrap()).seed(seed).start().await.unwrap();
        assert!(!bot.snapshot().settled);
    }
}
