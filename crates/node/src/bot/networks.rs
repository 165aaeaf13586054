//! Starts a further bot for each additional network of a host. All share the mesh port.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::{IpAddr, SocketAddr};

use canary_core::{MeshName, Target};
use canary_net::{Door, Preamble, Switch};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tracing::error;

use super::{Bot, Builder, StartError};
use crate::cluster::Platform;
use crate::connect::via::Via;
use crate::old_bots::Protocol;

/// So much of the name of the main mesh fits before that of a network.
const MESH_NAME_BYTES: usize = 40;

impl Builder {
    /// Like [`Self::start`], and starts a bot for each of these networks, at the given address of
    /// this host. Such a bot finds its peers through [`super::Reader::call_roll`].
    #[doc(hidden)]
    pub async fn start_with_networks(
        self,
        networks: &[(&str, IpAddr)],
    ) -> Result<(Bot, Vec<Bot>), StartError> {
        let (listener, main, core) = self.open().await?;
        let is_served_by_main = |address: IpAddr| {
            let own = main.ip();
            own == address || own.is_unspecified() && (own.is_ipv6() || address.is_ipv4())
        };
        let mut switches = BTreeMap::new();
        let main_door = if networks.iter().any(|(_, address)| is_served_by_main(*address)) {
            switches.entry(main).or_insert(Switch::new(listener)).lane(None)
        } else {
            Door::from(listener)
        };
        let mut bots = Vec::new();
        for (name, source) in networks {
            let address = SocketAddr::new(*source, main.port());
            let listened = if is_served_by_main(*source) { main } else { address };
            let switch = match switches.entry(listened) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(Switch::new(listen(address)?)),
            };
            let door = switch.lane(Some(Preamble::new(name)));
            let builder = self.for_network(name, address)?;
            let core = builder.core(address)?;
            // The level keeps the name in all lines of the log.
            let span = tracing::error_span!("network", name = %name);
            bots.push(span.in_scope(|| builder.assemble(door, address, core)));
        }
        let guard = self.guard.clone();
        let bot = self.assemble(main_door, main, core);
        for (address, switch) in switches {
            let switching = bot.stop.clone().run_until_cancelled_owned(switch.run(guard.clone()));
            canary_net::spawn(async move {
                if let Some(Err(error)) = switching.await {
                    error!(%address, %error, "cannot listen for connections");
                }
            });
        }
        Ok((bot, bots))
    }

    fn for_network(&self, name: &str, address: SocketAddr) -> Result<Self, StartError> {
        let target = Target::new(&address.ip().to_string(), address.port())
            .map_err(|source| StartError::Target { address, source })?;
        let mut builder = Self {
            target: Some(target),
            via: Some(Via { source: address.ip(), preamble: Some(Preamble::new(name)) }),
            protocol: Protocol::V2,
            seeds: Vec::new(),
            checks: Vec::new(),
            platform: watch::channel(Platform::default()).1,
            ..self.clone()
        };
        builder.config.mesh_name = mesh_name(&self.config.mesh_name, name);
        Ok(builder)
    }
}

fn mesh_name(main: &MeshName, network: &str) -> MeshName {
    let main: String = main.as_str().chars().take(MESH_NAME_BYTES).collect();
    let name = if main.is_empty() { network.to_owned() } else { format!("{main}.{network}") };
    name.parse().unwrap_or_default()
}

/// The host may have lost the address, and get it back later.
fn listen(address: SocketAddr) -> Result<TcpListener, StartError> {
    let listener = canary_net::bind_absent(address)
        .and_then(TcpListener::from_std)
        .map_err(|source| StartError::Listen { address, source })?;
    if address.is_ipv6() {
        crate::connect::tcp_info::fix_flow_label(&listener);
    }
    Ok(listener)
}
