//! Starts the bots of the additional networks, and follows their addresses and their peers.

mod candidates;
mod choice;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::task::{Context, Poll};
use std::time::Duration;

use canary_config::Settings;
use canary_config::networks::Network;
use canary_insight::roll;
use canary_net::Alarm;
use canary_node::{Bot, Builder, Reader, StartError};
use tracing::{info, warn};

pub(crate) use self::candidates::Peers;
use self::choice::Choice;
use crate::small_files::{self, SmallFiles};

const FILE: &str = "network-addresses";
/// Begins a line of the file with an address to which the bot returns.
const FORMER: &str = "former:";
const ADDRESS_INTERVAL: Duration = Duration::from_secs(5);
const ROLL_INTERVAL: Duration = Duration::from_secs(1);

/// The address of this host for each `--network`, by the text of the setting.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Addresses(BTreeMap<String, Choice>);

impl Addresses {
    /// Those of the previous run.
    pub(crate) fn stored(directory: Option<&Path>) -> Self {
        let mut stored = Self::default();
        for line in SmallFiles::new(directory).read(FILE).lines() {
            let Some((key, address)) = line.split_once(' ') else { continue };
            let Ok(address) = address.parse() else { continue };
            match key.strip_prefix(FORMER) {
                Some(key) => stored.0.entry(key.to_owned()).or_default().former.push(address),
                None => stored.0.entry(key.to_owned()).or_default().address = Some(address),
            }
        }
        stored
    }

    /// The text of the file.
    fn text(&self) -> String {
        let mut text = String::new();
        for (network, Choice { address, former }) in &self.0 {
            text.extend(address.map(|address| format!("{network} {address}\n")));
            text.extend(former.iter().map(|address| format!("{FORMER}{network} {address}\n")));
        }
        text
    }

    pub(crate) fn of(&self, network: &Network) -> Option<IpAddr> {
        self.0.get(&network.to_string())?.address
    }

    /// The addresses to use now. This blocks.
    pub(crate) async fn updated(&self, settings: &Settings, peers: &Peers) -> Self {
        let host = settings.join.host();
        let main: Vec<_> = host.parse().into_iter().chain([settings.listen.ip()]).collect();
        let mut updated = Self::default();
        for network in settings.networks.iter().filter(|of| !of.is_main(&host)) {
            let mut choice = self.0.get(&network.to_string()).cloned().unwrap_or_default();
            let mut found = candidates::find(network.prefix, &main, peers);
            if !choice.is_settled() {
                candidates::try_all(&mut found, network.prefix, peers).await;
            }
            choice.update(&found, peers);
            updated.0.insert(network.to_string(), choice);
        }
        updated
    }

    pub(crate) fn log(&self, settings: &Settings) {
        for network in settings.networks.iter().filter(|of| !of.is_main(&settings.join.host())) {
            let Network { name, prefix } = network;
            match self.of(network) {
                Some(address) => info!(%name, %address, "measuring an additional network"),
                None => info!(%name, %prefix, "this host has no address on an additional network"),
            }
        }
    }

    /// Stores the addresses, and returns when the bot needs others. This blocks its thread.
    pub(crate) async fn changed(mut self, settings: Settings, main: Reader) -> Self {
        let directory = settings.content.history.directory.as_deref();
        let mut stored = Self::stored(directory).text();
        let mut alarm = Alarm::default();
        loop {
            alarm.after(ADDRESS_INTERVAL).await;
            // The history has created the directory by now.
            if let Some(path) = directory.filter(|_| stored != self.text()) {
                stored = self.text();
                small_files::replace(&path.join(FILE), &stored);
            }
            if settings.networks.is_empty() {
                return std::future::pending().await;
            }
            let peers = Peers::of(&main.snapshot());
            let updated = self.updated(&settings, &peers).await;
            if settings.networks.iter().any(|network| updated.of(network) != self.of(network)) {
                warn!("this host's address on an additional network changed; restarting");
                return updated;
            }
            self = updated;
        }
    }
}

/// One `--network` of a running bot.
#[derive(Clone, Debug)]
pub struct Additional {
    pub(crate) network: Network,
    /// Whether the main network stands for it.
    pub(crate) is_main: bool,
    /// Its bot. `None` if this host takes no part.
    pub(crate) reader: Option<Reader>,
}

/// Starts the main bot, and one for each network in which this host has an address.
pub(crate) async fn start(
    builder: Builder,
    settings: &Settings,
    addresses: &Addresses,
) -> Result<(Bot, Vec<Bot>, Vec<Additional>), StartError> {
    let with_address =
        settings.networks.iter().filter_map(|of| Some((&*of.name, addresses.of(of)?)));
    let (main, bots) = builder.start_with_networks(&Vec::from_iter(with_address)).await?;
    let mut readers = bots.iter().map(Bot::reader);
    let additional = settings.networks.iter().map(|network| Additional {
        network: network.clone(),
        is_main: network.is_main(&settings.join.host()),
        reader: addresses.of(network).and_then(|_| readers.next()),
    });
    let additional = additional.collect();
    Ok((main, bots, additional))
}

/// Waits until one of these bots ends by itself.
pub(crate) async fn any_ended(bots: &mut [Bot]) {
    let mut ends: Vec<_> = bots.iter_mut().map(|bot| Box::pin(bot.ended())).collect();
    let has_ended =
        |cx: &mut Context<'_>| match ends.iter_mut().any(|end| end.as_mut().poll(cx).is_ready()) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        };
    std::future::poll_fn(has_ended).await;
}

/// Lets the members of an additional network follow those of the main mesh. Never returns.
pub(crate) async fn call_roll(name: String, main: Reader, own: Reader) {
    let mut alarm = Alarm::default();
    loop {
        let (of_main, of_own) = (main.snapshot(), own.snapshot());
        own.call_roll(roll::present(&name, &of_main, &of_own), &of_main.me.labels);
        for node in roll::gone(&name, &of_main, &of_own) {
            // It may be back by now.
            let _ = own.remove(node, "the main mesh".to_owned()).await;
        }
        // Each call reads all members.
        alarm.tick(ROLL_INTERVAL * (1 + of_main.members.len() as u32 / 200)).await;
    }
}
