//! Checks whether other nodes reach this host, without joining them.
//!
//! Before a node admits a bot, it connects to the target that the bot claims, and asks for a name.
//! Here, a mesh port answers with another name than the bot has. So the node does not admit the
//! bot, and everything that the mesh knows of this host stays as it is.
//!
//! A node whose rules do not require it to reach this host does not try, and says so. Callers with
//! rules first [identify](Prober::identify) a node, and do not ask such a one.

use std::sync::Arc;

use canary_core::limits::{JOIN_TIMEOUT, WAY_BACK_INCARNATION, WAY_BACK_NAME};
use canary_core::reach::Rule;
use canary_core::{
    Config, Core, Incarnation, JoinAnswer, Labels, MeshName, Record, Request, Response, Target,
};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::{Builder, StartError};
use crate::channels::Identity;
use crate::clock;
use crate::connect::resolve::Resolver;
use crate::prober::Prober;
use crate::transport::traffic::{Direction, Kind, Traffic};
use crate::transport::{Links, MeshService, serve};

/// The answer of a node that reached the claimed target and found another name there. Bots of all
/// releases send this text.
const ANOTHER_ANSWERS: &str = "another answers there";

/// The way from another node to this host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WayBack {
    /// The node connected to this host.
    Works,
    /// The node did not reach this host, for this reason.
    Fails(String),
    /// The node did not try to connect to this host, for this reason.
    Refused(String),
    /// The node belongs to the mesh of this name.
    OtherMesh(MeshName),
    /// Another living node, at this target, has the name of this bot.
    NameTaken(Target),
}

impl Prober {
    /// Asks the node at a target for its record. `None` if it does not answer with one.
    pub async fn identify(&self, target: &Target) -> Option<Arc<Record>> {
        let links = self.links_to(target)?;
        let asked = async { links.ask_v2(target, Request::Identify).await.map_err(|of| of.call) };
        match links.within(target, JOIN_TIMEOUT, asked).await {
            Ok(Response::Identify(record)) => Some(record),
            _ => None,
        }
    }

    /// Asks the node at a target for its reachability rules. `None` if it does not tell.
    pub async fn rules_at(&self, target: &Target) -> Option<Vec<Rule>> {
        let links = self.links_to(target)?;
        tokio::time::timeout(JOIN_TIMEOUT, links.list_rules(target)).await.ok()?
    }

    /// Asks the node at a target whether its API has HTTPS from the mesh's own CA. `None` if it
    /// does not answer. A 0.6.0 bot always says no.
    pub async fn has_api_ca_at(&self, target: &Target) -> Option<bool> {
        let links = self.links_to(target)?;
        let answer = tokio::time::timeout(JOIN_TIMEOUT, links.ask_rules(target)).await.ok()??;
        Some(answer.has_api_ca)
    }

    /// Links belong to a bot. This one never runs, and no request says anything about it.
    fn links_to(&self, target: &Target) -> Option<Links> {
        let (name, now) = (WAY_BACK_NAME.parse().ok()?, clock::now());
        let core = Core::new(Config::default(), name, target.clone(), Labels::default(), 0, now);
        let snapshot = watch::channel(Arc::new(core.snapshot(now))).1;
        Some(Links::new(Resolver::for_operator(), self.guard.clone(), Arc::default(), snapshot))
    }
}

impl Builder {
    /// Asks the node at each target to connect to this host, and stops at the `failures_max`-th
    /// that does not. For this time, the mesh port must be free.
    ///
    /// # Errors
    ///
    /// If a bot with these settings would not start.
    pub async fn ways_back(
        self,
        targets: &[Target],
        failures_max: usize,
    ) -> Result<Vec<WayBack>, StartError> {
        let (listener, _, core) = self.open().await?;
        let snapshot = watch::channel(Arc::new(core.snapshot(clock::now()))).1;
        let traffic = Arc::<Traffic>::default();
        let links = Links::new(
            Resolver::for_operator(),
            self.guard.clone(),
            Arc::clone(&traffic),
            snapshot.clone(),
        );
        let name = WAY_BACK_NAME.parse().expect("the name is valid");
        let mut other = Record::clone(core.record());
        other.name = name;
        let other = Arc::new(other);
        let incarnation = Incarnation(WAY_BACK_INCARNATION);
        let mut joiner = Record::clone(core.record());
        joiner.incarnation = incarnation;
        let joiner = Arc::new(joiner);
        let me = watch::channel(Identity { me: Arc::clone(&other), introduction: other }).1;
        let (requests_in, mut requests) = mpsc::channel(1);
        let port = Arc::<canary_net::Stats>::default();
        let (guard, refused) = (self.guard.clone(), Arc::clone(&port.refused));
        let service =
            MeshService::new(me, snapshot, requests_in, Arc::clone(&traffic), guard, refused);
        let stop = CancellationToken::new();
        let open = stop.clone().drop_guard();
        let serving =
            canary_net::spawn(serve(listener, service, None, None, self.guard, port, stop));
        // A request without a reply fails, as if no bot ran here.
        drop(canary_net::spawn(async move { while requests.recv().await.is_some() {} }));

        let (mut ways, mut failures) = (Vec::new(), 0);
        // One after the other, so that a request for a name belongs to the node that is asked.
        for target in targets {
            let identified = || traffic.messages(Kind::Identify, Direction::In);
            let before = identified();
            let asked = links.ask_v2(target, Request::Join(Arc::clone(&joiner)));
            let asked = async { asked.await.map_err(|error| error.call) };
            let answer = links.within(target, JOIN_TIMEOUT, asked).await;
            let way = match answer {
                Ok(Response::Join(JoinAnswer::NameTaken(holder))) => {
                    WayBack::NameTaken(holder.target.clone())
                }
                // The node first calls the last known target of this name, which may lead here as
                // well. So a request for a name does not prove that the claimed target works.
                Ok(Response::Join(JoinAnswer::Unreachable(why))) if why != ANOTHER_ANSWERS => {
                    WayBack::Fails(why)
                }
                _ if identified() > before => WayBack::Works,
                Ok(Response::Join(JoinAnswer::Unreachable(why))) => WayBack::Fails(why),
                Ok(Response::Join(JoinAnswer::OtherMesh(mesh))) => WayBack::OtherMesh(mesh),
                Ok(_) => WayBack::Refused("it is too busy".to_owned()),
                Err(error) => WayBack::Refused(error.detail),
            };
            failures += usize::from(way != WayBack::Works);
            ways.push(way);
            if failures >= failures_max {
                break;
            }
        }
        // The caller may start a bot on the port next.
        drop(open);
        let _ = serving.await;
        Ok(ways)
    }
}
