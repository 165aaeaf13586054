//! Makes whole bots of the cores of a world. Each gets the [`Monitor`] that the daemon has, a data
//! directory if wanted, and connections to simulated pagers.

mod additional;
mod archive;
mod bot;
mod directory;
mod inbox;
mod pager;
mod watchdog;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_alerts::{Monitor, Receiver};
use canary_core::{Core, MemberList, RowEntry, Topic};
use canary_insight::{Assessment, NetworkSetting, Observation, Observer};
use canary_queries::HistorySource;

pub use self::additional::AdditionalNetwork;
use self::archive::Stores;
use self::bot::{Bot, Route};
use self::directory::DataDirectory;
pub use self::inbox::{Behaviour, Message};
pub use self::pager::{Condition, Form, Pager};
pub use self::watchdog::Watchdog;
use crate::world::{HostId, World};

/// The timers of real bots are not in step. A bot learns of a message that another one has sent a
/// quarter of a second before, because it gets a snapshot four times a second.
const PHASES: usize = 4;

/// The parts of all bots beside their cores.
#[derive(Debug, Default)]
pub struct Bots {
    /// Each bot sends to all of them.
    pub pagers: Vec<Pager>,
    /// `None` if the bots call none.
    pub watchdog: Option<Watchdog>,
    /// `None` if the hosts have only the main network.
    pub additional: Option<AdditionalNetwork>,
    /// Whether the search of each bot that starts returns nothing.
    pub find_nothing: bool,
    stores: Option<[Stores; 2]>,
    running: BTreeMap<HostId, Bot>,
    directories: BTreeMap<HostId, DataDirectory>,
}

impl Bots {
    /// No bot runs yet, and no host has a data directory.
    pub fn new(pagers: Vec<Pager>) -> Self {
        Self { pagers, ..Self::default() }
    }

    /// The same with one receiver that shows each message.
    pub fn with_chat() -> Self {
        Self::new(vec![Pager::new(0, Behaviour::Chat)])
    }

    /// Lets each bot that starts from now on record its history.
    pub fn record_history(&mut self) {
        self.stores = Some(Default::default());
    }

    /// Ends the histories of the running bots, and returns them for questions.
    pub fn close_histories(&mut self) -> Vec<Arc<dyn HistorySource>> {
        self.running.values_mut().filter_map(Bot::close_history).collect()
    }

    /// Gives a host an empty data directory, in place of the one that it has.
    pub fn give_directory(&mut self, host: HostId) {
        self.directories.insert(host, DataDirectory::default());
    }

    /// Starts a bot on a host that runs none. It continues with the data directory of the host.
    pub fn start(&mut self, world: &mut World, host: HostId, seeds: &[HostId]) {
        let directory = self.directories.get(&host);
        start_core(world, host, seeds, directory, None);
        if let Some(additional) = self.additional.as_mut().filter(|of| of.hosts.contains(&host)) {
            start_core(&mut additional.world, host, &[], directory, Some(&additional.name));
        }
        self.attach(world, host);
    }

    /// Makes a whole bot of the core that runs on a host, unless it is one already.
    pub fn attach(&mut self, world: &World, host: HostId) {
        if self.running.get(&host).is_some_and(|bot| bot.run == world.run_of(host)) {
            return;
        }
        let Some(snapshot) = world.snapshot(host) else { return };
        let networks = self.additional.iter().map(|additional| NetworkSetting {
            name: additional.name.clone(),
            prefix: "10.200.0.0/16".to_owned(),
            is_main: false,
        });
        let (pagers, receivers) = self.receivers_of(host);
        let mut monitor = Monitor::new(&receivers);
        let mut routes = BTreeMap::from_iter(pagers.into_iter().enumerate());
        if let Some(directory) = self.directories.get(&host) {
            for (pager, receiver) in &directory.former {
                let route = Route { pager: *pager, identity: receiver.identity };
                routes.extend(monitor.add_former_receiver(receiver.clone()).map(|of| (of, route)));
            }
            directory.restore(&mut monitor, snapshot.now);
        }
        let mut bot = Bot::new(host, monitor, Observer::new(networks.collect()), world);
        bot.pagers = routes;
        bot.finds_nothing = self.find_nothing;
        bot.stores.clone_from(&self.stores);
        self.running.insert(host, bot);
    }

    /// Gives a running bot the receivers that it would start with now.
    pub fn reload(&mut self, host: HostId) {
        let (pagers, receivers) = self.receivers_of(host);
        if let Some(bot) = self.running.get_mut(&host) {
            bot.pagers.extend(bot.monitor.set_receivers(&receivers).into_iter().zip(pagers));
        }
    }

    /// The routes to a host's pagers, and their settings.
    fn receivers_of(&self, host: HostId) -> (Vec<Route>, Vec<Receiver>) {
        let all = self.pagers.iter().enumerate();
        let own = all.filter(|(_, pager)| pager.is_known_to(host));
        own.map(|(pager, of)| (Route { pager, identity: of.form.identity() }, of.receiver()))
            .unzip()
    }

    /// Stops a bot for a restart. Its goodbye says that it will return, and may take some seconds.
    pub fn stop(&mut self, world: &mut World, host: HostId) {
        if let Some(mut bot) = self.running.remove(&host) {
            bot.stop(world, self.additional.as_ref(), self.directories.get_mut(&host));
        }
        let entry = RowEntry::new(Topic::Returning, vec![1]).expect("the entry is short");
        world.tell(host, |core, now| core.handle_entry(entry, false, now));
        world.leave(host);
        if let Some(additional) = &mut self.additional {
            additional.world.leave(host);
        }
    }

    /// Ends a bot without a goodbye.
    pub fn kill(&mut self, world: &mut World, host: HostId) {
        self.running.remove(&host);
        world.crash(host);
        if let Some(additional) = &mut self.additional {
            additional.world.crash(host);
        }
    }

    /// Lets one second pass, in which each bot reads its snapshots and sends its messages.
    pub fn run_second(&mut self, world: &mut World) {
        for phase in 0..PHASES {
            world.run(Duration::from_secs(1) / PHASES as u32);
            self.work(world, |host| host.0 % PHASES == phase);
        }
    }

    /// Lets all bots do that work at once, in a world whose time passes in longer steps.
    pub fn observe(&mut self, world: &mut World) {
        self.work(world, |_| true);
    }

    fn work(&mut self, world: &mut World, is_due: impl Fn(HostId) -> bool) {
        if let Some(additional) = &mut self.additional {
            additional.world.run(world.elapsed().saturating_sub(additional.world.elapsed()));
        }
        self.pagers.iter_mut().for_each(|pager| pager.forget(world.elapsed()));
        self.running.retain(|host, bot| bot.run == world.run_of(*host));
        for (host, bot) in self.running.iter_mut().filter(|(host, _)| is_due(**host)) {
            if let Some(watchdog) = &mut self.watchdog {
                watchdog.serve(*host, &mut bot.monitor, world);
            }
            let directory = self.directories.get_mut(host);
            bot.work(world, self.additional.as_mut(), &mut self.pagers, directory);
        }
    }

    /// The latest assessment of a bot; `None` if none runs, or before its first one.
    pub fn assessment(&self, host: HostId) -> Option<&Assessment> {
        Some(&self.observation(host)?.main.assessment)
    }

    /// The same for all its networks, and with the facts of the pulse.
    pub fn observation(&self, host: HostId) -> Option<&Observation> {
        self.running.get(&host)?.observation.as_ref()
    }

    /// The monitor of a bot, for the requests of operators; `None` if none runs.
    pub fn monitor(&mut self, host: HostId) -> Option<&mut Monitor> {
        Some(&mut self.running.get_mut(&host)?.monitor)
    }
}

/// Starts the core of one network, which is `None` for the main one.
fn start_core(
    world: &mut World,
    host: HostId,
    seeds: &[HostId],
    directory: Option<&DataDirectory>,
    network: Option<&str>,
) {
    let Some(directory) = directory else { return world.start(host, seeds) };
    match directory.members(network, world.wall()) {
        Some(members) => {
            world.start_with(host, seeds, |core| core.awaiting_stored().with_same_targets());
            world.tell(host, |core, now| core.handle_stored(members, now));
        }
        None => {
            world.start_with(host, seeds, Core::awaiting_stored);
            world.tell(host, |core, now| core.handle_stored(MemberList::default(), now));
        }
    }
}
