//! Starts the bots of the further networks, and follows their addresses and their peers.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::task::{Context, Poll};
use std::time::Duration;

use canary_insight::roll;
use canary_net::Alarm;
use canary_node::{Bot, Builder, Reader, StartError};
use tracing::{info, warn};

use crate::daemon::small_files::{self, SmallFiles};
use crate::settings::Settings;
use crate::settings::networks::Network;

const FILE: &str = "network-addresses";
const ADDRESS_INTERVAL: Duration = Duration::from_secs(5);
const ROLL_INTERVAL: Duration = Duration::from_secs(1);

/// The latest address of this host for each `--network`, by the text of the setting.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Addresses(BTreeMap<String, IpAddr>);

impl Addresses {
    /// Those of the previous run.
    pub(crate) fn stored(directory: Option<&Path>) -> Self {
        let read = |line: &str| {
            let (network, address) = line.split_once(' ')?;
            Some((network.to_owned(), address.parse().ok()?))
        };
        Self(SmallFiles::new(directory).read(FILE).lines().filter_map(read).collect())
    }

    pub(crate) fn of(&self, network: &Network) -> Option<IpAddr> {
        self.0.get(&network.to_string()).copied()
    }

    /// The addresses to use now. This blocks.
    pub(crate) fn updated(&self, settings: &Settings) -> Self {
        let main = settings.join.host();
        let networks: Vec<_> = settings.networks.iter().filter(|of| !of.is_main(&main)).collect();
        if networks.is_empty() {
            return Self::default();
        }
        let own = canary_node::own_addresses().unwrap_or_default();
        let find = |network: &Network| {
            Some((network.to_string(), network.address(&own, self.of(network))?))
        };
        Self(networks.into_iter().filter_map(find).collect())
    }

    pub(crate) fn log(&self, settings: &Settings) {
        for network in settings.networks.iter().filter(|of| !of.is_main(&settings.join.host())) {
            let Network { name, prefix } = network;
            match self.of(network) {
                Some(address) => info!(%name, %address, "measuring a further network"),
                None => info!(%name, %prefix, "this host has no address in a further network"),
            }
        }
    }

    /// Stores the addresses, and waits until they should be others. This blocks its thread.
    pub(crate) async fn changed(self, settings: Settings) {
        let directory = settings.content.history.directory.as_deref();
        let mut alarm = Alarm::default();
        alarm.after(ADDRESS_INTERVAL).await;
        // The history has created the directory by now.
        if let Some(path) = directory.filter(|_| Self::stored(directory) != self) {
            let line = |(network, address)| format!("{network} {address}\n");
            small_files::replace(&path.join(FILE), &self.0.iter().map(line).collect::<String>());
        }
        if settings.networks.is_empty() {
            return std::future::pending().await;
        }
        while self.updated(&settings) == self {
            alarm.after(ADDRESS_INTERVAL).await;
        }
        warn!("this host has a new address in a further network: the bot starts again");
    }
}

/// One `--network` of a running bot.
#[derive(Clone, Debug)]
pub(crate) struct Further {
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
) -> Result<(Bot, Vec<Bot>, Vec<Further>), StartError> {
    let with_address =
        settings.networks.iter().filter_map(|of| Some((&*of.name, addresses.of(of)?)));
    let (main, bots) = builder.start_with_networks(&Vec::from_iter(with_address)).await?;
    let mut readers = bots.iter().map(Bot::reader);
    let further = settings.networks.iter().map(|network| Further {
        network: network.clone(),
        is_main: network.is_main(&settings.join.host()),
        reader: addresses.of(network).and_then(|_| readers.next()),
    });
    let further = further.collect();
    Ok((main, bots, further))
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

/// Lets the members of a further network follow those of the main mesh. Never returns.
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
