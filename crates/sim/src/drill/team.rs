//! Which part of the company a team's receiver hears about.

use canary_alerts::Selection;
use canary_core::Labels;
use fastrand::Rng;

use super::company::{Company, Service, Team};
use super::draw::pick;

impl Team {
    pub(super) fn draw(rng: &mut Rng, company: &Company) -> Self {
        let (host, site) = (rng.usize(company.hosts()), rng.usize(..company.sites.len()));
        let mut teams = vec![Self::Host(host), Self::Site(site), Self::ExceptSite(site)];
        if company.devices.is_some() {
            teams.extend([Self::Database, Self::Database, Self::ExceptDatabase]);
        }
        pick(rng, &teams)
    }

    pub(super) fn selection(self, company: &Company) -> Selection {
        let database = vec!["team=dba".to_owned()];
        let mut selection = Selection::default();
        match self {
            Self::Database => selection.only = database,
            Self::ExceptDatabase => selection.except = database,
            Self::Host(host) => selection.only = [database, vec![company.name(host)]].concat(),
            Self::Site(site) => selection.only = names(site, company),
            Self::ExceptSite(site) => selection.except = names(site, company),
        }
        selection
    }

    pub(super) fn has_host(self, host: usize, company: &Company) -> bool {
        match self {
            Self::Database => false,
            Self::ExceptDatabase => true,
            Self::Host(own) => host == own,
            Self::Site(site) => company.site_of(host) == site,
            Self::ExceptSite(site) => company.site_of(host) != site,
        }
    }

    pub(super) fn has_service(self, service: Service) -> bool {
        match self {
            Self::Database | Self::Host(_) => service == Service::Database,
            Self::ExceptDatabase => service != Service::Database,
            Self::Site(_) => false,
            Self::ExceptSite(_) => true,
        }
    }
}

fn names(site: usize, company: &Company) -> Vec<String> {
    company.hosts_in(site).map(|host| company.name(host)).collect()
}

pub(super) fn labels(service: Service) -> Labels {
    let team = if service == Service::Database { "dba" } else { "office" };
    Labels::new([("team".to_owned(), team.to_owned())]).expect("the label is valid")
}
