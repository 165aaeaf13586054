//! Brings the edits of a drill to its hosts, as the mesh file spreads: within seconds on one side
//! of a partition, and to the other hosts once they're back.

use std::collections::BTreeMap;

use canary_core::{ServiceCheck, stable_hash};
use fastrand::Rng;

use super::company::{Company, Service};
use super::record::Move;
use super::step::{Change, Edit, Step};
use super::team;
use crate::bots::{Bots, Form};
use crate::world::{HostId, World};

/// How often a check has been edited.
#[derive(Clone, Copy, Debug, Default)]
struct CheckForm {
    names: u8,
    targets: u8,
}

/// One version of the mesh file.
#[derive(Clone, Debug)]
struct Revision {
    checks: BTreeMap<Service, CheckForm>,
    /// The pager of each receiver, and the form that leads there.
    receivers: BTreeMap<usize, (usize, Form)>,
}

impl Revision {
    fn check(&self, service: Service) -> ServiceCheck {
        let form = self.checks.get(&service);
        form.map_or_else(|| service.check(), |form| service.edited(form.names, form.targets))
    }

    /// Whether any check or receiver has lost both its name and its address since an `earlier` one.
    fn replaces_any_of(&self, earlier: &Self) -> bool {
        let mut checks = self.checks.values().zip(earlier.checks.values());
        let mut receivers = self.receivers.values().zip(earlier.receivers.values());
        checks.any(|(new, old)| new.names != old.names && new.targets != old.targets)
            || receivers
                .any(|((_, new), (_, old))| new.name != old.name && new.server != old.server)
    }

    fn form_of(&self, pager: usize) -> Option<&Form> {
        self.receivers.values().find(|(own, _)| *own == pager).map(|(_, form)| form)
    }
}

#[derive(Debug)]
pub(super) struct Rollout {
    revisions: Vec<Revision>,
    /// The revision that each host has stored.
    stored: Vec<usize>,
    /// Whether a pager refuses its old forms once no host has them.
    revokes: bool,
    rng: Rng,
}

impl Rollout {
    /// `None` if the steps have no edit.
    pub(super) fn new(company: &Company, steps: &[Step], bots: &Bots, seed: u64) -> Option<Self> {
        steps.iter().find(|step| matches!(step, Step::Edit(_)))?;
        let mut receivers = BTreeMap::new();
        for (number, pager) in bots.pagers.iter().enumerate() {
            let form = Form { name: Some(format!("receiver-{number}")), ..pager.form.clone() };
            receivers.insert(number, (number, form));
        }
        for step in steps {
            if let Step::Edit(Edit::Receiver { moves_to: Some(spare), .. }) = step {
                receivers.remove(spare);
            }
        }
        let checks = company.device_services().into_iter().map(|of| (of, CheckForm::default()));
        let mut rng = Rng::with_seed(seed);
        Some(Self {
            revisions: vec![Revision { checks: checks.collect(), receivers }],
            stored: vec![0; company.hosts().len()],
            revokes: rng.bool(),
            rng,
        })
    }

    /// The check of a service on one host.
    pub(super) fn check(&self, host: usize, service: Service) -> ServiceCheck {
        self.revisions[self.stored[host]].check(service)
    }

    /// Every check that a service has had.
    pub(super) fn all_checks(&self, service: Service) -> Vec<ServiceCheck> {
        self.revisions.iter().map(|revision| revision.check(service)).collect()
    }

    /// Writes a new revision in the second `at`.
    pub(super) fn edit(&mut self, edit: Edit, at: usize) -> Option<Move> {
        let mut revision = self.revisions.last()?.clone();
        let mut moved = None;
        match edit {
            Edit::CheckName(service) => revision.checks.get_mut(&service)?.names += 1,
            Edit::CheckTarget(service) => revision.checks.get_mut(&service)?.targets += 1,
            Edit::Receiver { number, change, moves_to } => {
                let (pager, form) = revision.receivers.get_mut(&number)?;
                let new = stable_hash(self.rng.u64(..).to_le_bytes().into_iter());
                match change {
                    Change::Secret => form.secret = new,
                    Change::Server => (form.server, form.url) = (new, new),
                    Change::NameAndPath => (form.name, form.url) = (Some(new.to_string()), new),
                }
                moved = moves_to.map(|to| Move { at, from: std::mem::replace(pager, to), to });
            }
        }
        self.revisions.push(revision);
        moved
    }

    /// Gives the latest revision to one of these hosts, and returns it.
    ///
    /// A host that has missed a revision may take two edits for a removal. `config apply` asks about
    /// that, so the operator uses another host.
    pub(super) fn apply(&mut self, hosts: &[usize]) -> Option<usize> {
        let (drawn, latest) = (self.rng.choice(hosts)?, self.revisions.last()?);
        let mut candidates = [drawn].into_iter().chain(hosts);
        let found =
            candidates.find(|of| !latest.replaces_any_of(&self.revisions[self.stored[**of]]));
        let host = *found.unwrap_or(drawn);
        self.stored[host] = self.revisions.len() - 1;
        Some(host)
    }

    /// Lets a second pass, and returns those of the running `hosts` that have got a newer revision.
    pub(super) fn spread(&mut self, hosts: &[usize], sides: &[usize]) -> Vec<usize> {
        let mut updated = Vec::new();
        for &host in hosts {
            let peers = hosts.iter().filter(|peer| sides[**peer] == sides[host]);
            let latest = peers.map(|peer| self.stored[*peer]).max().unwrap_or_default();
            if latest > self.stored[host] && self.rng.bool() {
                self.stored[host] = latest;
                updated.push(host);
            }
        }
        updated
    }

    /// Gives a host the settings that it has stored, for its running bot or its next one.
    pub(super) fn install(
        &self,
        host: usize,
        company: &Company,
        world: &mut World,
        bots: &mut Bots,
    ) {
        let revision = &self.revisions[self.stored[host]];
        let services = company.device_services();
        world
            .set_file_checks(HostId(host), services.iter().map(|of| revision.check(*of)).collect());
        let checks = company.services_of(host).into_iter().map(|service| revision.check(service));
        world.set_checks(HostId(host), checks.collect());
        for service in services {
            world.label_check(&revision.check(service), &team::labels(service));
        }
        let oldest = self.stored.iter().copied().min().unwrap_or_default();
        let (unused, in_use) = self.revisions.split_at(oldest);
        for (number, pager) in bots.pagers.iter_mut().enumerate() {
            pager.not_configured.insert(HostId(host));
            if let Some(form) = revision.form_of(number) {
                pager.not_configured.remove(&HostId(host));
                pager.form = form.clone();
            }
            if let Some(current) = in_use[0].form_of(number).filter(|_| self.revokes) {
                let old = unused.iter().filter_map(|revision| revision.form_of(number));
                pager.revoked.extend(old.filter(|form| *form != current).map(Form::identity));
            }
        }
        bots.reload(HostId(host));
    }
}
