//! Services outside the mesh, and what they depend on.
//!
//! A host reaches every service through its gateway. It needs one of its name servers for a service
//! that has a name. So one fault makes several checks fail, as on a real host.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use canary_core::check_path::{self, Measurement, Phase};
use canary_core::{
    CheckKind, CheckLabels, CheckReport, CheckTarget, Failure, Kept, Labels, PlannedCheck,
    ServiceCheck, Time, stable_hash,
};
use fastrand::Rng;

use super::input::{Checked, Input};
use super::server::Server;
use super::{HostId, World, set_or_remove};

/// How long a service takes to answer.
const ANSWER_TIME: Duration = Duration::from_millis(2);
/// How long a real bot waits for a service, for a look-up, and for its gateway.
const TIMEOUT: Duration = Duration::from_secs(5);
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(4);
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(1);
/// A lost packet is sent again after this time.
const PACKET_REPEAT: Duration = Duration::from_secs(1);
/// See [`Server::limit`].
const LIMIT_WINDOW: Duration = Duration::from_secs(30);
const BAD_GATEWAY: u16 = 502;

/// The checks of all hosts, and the faults of their services.
#[derive(Debug, Default)]
pub(super) struct Services {
    checks: BTreeMap<HostId, Vec<ServiceCheck>>,
    labels: BTreeMap<ServiceCheck, Labels>,
    /// The labelled checks in each host's revision of the mesh file, if revisions are simulated.
    files: BTreeMap<HostId, Vec<ServiceCheck>>,
    faults: BTreeMap<(HostId, ServiceCheck), Failure>,
    /// The servers that take another time than [`ANSWER_TIME`].
    answer_times: BTreeMap<ServiceCheck, Duration>,
    servers: BTreeMap<ServiceCheck, Server>,
    /// When each host has connected to those.
    connections: BTreeMap<(HostId, ServiceCheck), Vec<Time>>,
}

impl World {
    /// Sets the checks of a host, for its present process and for later ones.
    pub fn set_checks(&mut self, id: HostId, checks: Vec<ServiceCheck>) {
        self.services.checks.insert(id, checks);
        self.plan_checks(id);
        if !self.services.labels.is_empty() {
            self.give_labels_to_all();
        }
    }

    /// Tells all bots a check's labels, including those that start later.
    pub fn label_check(&mut self, check: &ServiceCheck, labels: &Labels) {
        self.services.labels.insert(check.clone(), labels.clone());
        self.give_labels_to_all();
    }

    /// Limits the labelled checks that a host knows of, from its next [`Self::set_checks`] on.
    pub(crate) fn set_file_checks(&mut self, id: HostId, checks: Vec<ServiceCheck>) {
        self.services.files.insert(id, checks);
    }

    fn give_labels_to_all(&mut self) {
        for host in Vec::from_iter(self.running()) {
            self.give_labels(host);
        }
    }

    /// A bot's settings have its own checks. Like a mesh file, they also have the labelled checks of
    /// other hosts, unless those are other forms of its own.
    fn give_labels(&mut self, id: HostId) {
        let Services { checks, labels, files, .. } = &self.services;
        let own = checks.get(&id).map_or(&[][..], Vec::as_slice);
        let mut known = CheckLabels::default();
        for check in own.iter().filter(|check| check.kind().target() != CheckTarget::Discovered) {
            known.add(check, &Labels::default());
        }
        for (check, labels) in labels {
            let is_other_form = own.iter().any(|other| Kept::between(check, other).is_some());
            let is_run = checks.values().any(|all| all.contains(check));
            let is_in_file = files.get(&id).map(|file| file.contains(check));
            if own.contains(check) || is_in_file.unwrap_or(is_run && !is_other_form) {
                known.add(check, labels);
            }
        }
        self.tell(id, |core, _| core.set_check_labels(known));
    }

    /// A service fails for a host in this way, or works again.
    pub fn fail_service(&mut self, id: HostId, check: &ServiceCheck, how: Option<Failure>) {
        set_or_remove(&mut self.services.faults, (id, check.clone()), how);
    }

    /// A server takes this long for each answer, or its baseline time again.
    pub fn slow_service(&mut self, check: &ServiceCheck, answer_time: Option<Duration>) {
        set_or_remove(&mut self.services.answer_times, check.clone(), answer_time);
    }

    /// The habits of a service, which the caller may change.
    pub fn server(&mut self, check: &ServiceCheck) -> &mut Server {
        self.services.servers.entry(check.clone()).or_default()
    }

    /// When a host has connected to such a [`Self::server`].
    pub fn connections_to(&self, id: HostId, check: &ServiceCheck) -> &[Time] {
        self.services.connections.get(&(id, check.clone())).map_or(&[], Vec::as_slice)
    }

    /// All services work again for all hosts.
    pub fn repair_services(&mut self) {
        self.services.faults.clear();
    }

    /// Passes the checks of a host to its bot.
    pub(super) fn plan_checks(&mut self, id: HostId) {
        self.give_labels(id);
        let Some(checks) = self.services.checks.get(&id) else { return };
        let plan = |check: &ServiceCheck| PlannedCheck {
            check: check.clone(),
            is_implied: matches!(
                check.kind(),
                CheckKind::Gateway | CheckKind::NameServer | CheckKind::ApiServer
            ),
        };
        let planned = checks.iter().map(plan).collect();
        self.tell(id, |core, now| core.handle_planned_checks(planned, now));
    }

    /// Measures a service for a host.
    pub(super) fn check(&mut self, id: HostId, check: ServiceCheck) {
        let mut measurement = Measurement::default();
        let failure = self
            .service_failure(id, &check)
            .or_else(|| self.request_service(id, &check, &mut measurement).err());
        let taken = match (failure, check.kind()) {
            (Some(_), CheckKind::Gateway) => GATEWAY_TIMEOUT,
            (Some(Failure::Timeout), _) => TIMEOUT,
            (Some(Failure::Dns), _) if !self.resolves(id) => LOOK_UP_TIMEOUT,
            _ => ANSWER_TIME,
        };
        let outcome = match (check.kind(), failure) {
            // A port counts as closed unless it accepts the connection.
            (CheckKind::Closed, Some(Failure::Dns)) => None,
            (CheckKind::Closed, Some(Failure::PortOpen)) => Some(Err(Failure::PortOpen)),
            (CheckKind::Closed, _) => Some(Ok(None)),
            (_, Some(failure)) => Some(Err(failure)),
            (_, None) => Some(Ok(Some(taken))),
        };
        let status = (failure == Some(Failure::Protocol) && check.kind() == CheckKind::Http)
            .then_some(BAD_GATEWAY);
        let report =
            outcome.map(|outcome| CheckReport { outcome, status, expires: None, measurement });
        self.schedule(self.now + taken, id, Input::Checked(Box::new(Checked { check, report })));
    }

    /// One request to a service that can be reached.
    fn request_service(
        &mut self,
        id: HostId,
        check: &ServiceCheck,
        measurement: &mut Measurement,
    ) -> Result<(), Failure> {
        let [there, back] = self.service_links(id);
        let loss = 1.0 - (1.0 - there.loss) * (1.0 - back.loss);
        // These numbers are not those of the world, so that they change no other event.
        let salt = stable_hash(check.as_str().bytes().chain(id.0.to_le_bytes()));
        let mut rng = Rng::with_seed(self.now.micros() ^ salt);
        let lost = (0..check_path::round_trips(check)).filter(|_| rng.f64() < loss).count() as u8;
        let round_trip = [there, back].map(|link| link.delay + link.jitter.mul_f64(rng.f64()));
        let mut round_trip: Duration = round_trip.into_iter().sum();
        if let Some(server) = self.services.servers.get(check) {
            let times = self.services.connections.entry((id, check.clone())).or_default();
            times.push(self.now);
            if server.refuses_one_in.is_some_and(|turns| times.len().is_multiple_of(turns)) {
                return Err(Failure::Refused);
            }
            let recent = times.iter().rev().take_while(|at| self.now.since(**at) < LIMIT_WINDOW);
            round_trip += server.connect(recent.count(), measurement, &mut rng)?;
        }
        measurement.lost = lost;
        let first = round_trip + PACKET_REPEAT * lost.into();
        let answer = self.services.answer_times.get(check).copied().unwrap_or(ANSWER_TIME);
        if matches!(check.kind(), CheckKind::Dns | CheckKind::NameServer) {
            measurement.phases.add(Phase::Answer, first + answer);
            return Ok(());
        }
        measurement.round_trip = (lost == 0).then_some(round_trip);
        measurement.phases.add(Phase::Connection, first);
        if check.kind() == CheckKind::Http {
            measurement.phases.add(Phase::Answer, round_trip + answer);
        }
        Ok(())
    }

    /// How a check fails, by a fault of its own or of a service that it needs.
    fn service_failure(&self, id: HostId, check: &ServiceCheck) -> Option<Failure> {
        let host = &self.hosts[id.0];
        let fault = |check: &ServiceCheck| self.services.faults.get(&(id, check.clone())).copied();
        let has_gateway = !host.silent
            && host.island == 0
            && self.checks_of(id, CheckKind::Gateway).all(|gateway| fault(gateway).is_none());
        let has_way = has_gateway && host.outbound != Some(Failure::Timeout);
        let has_name = check.host().parse::<IpAddr>().is_err();
        let is_unknown = |name: &ServiceCheck| {
            name.service() == check.host() && fault(name) == Some(Failure::Dns)
        };
        match check.kind() {
            CheckKind::Gateway => (!has_gateway).then_some(Failure::Unreachable),
            CheckKind::Dns if !self.resolves(id) => Some(Failure::Timeout),
            _ if has_name && !self.resolves(id) => Some(Failure::Dns),
            _ if self.checks_of(id, CheckKind::Dns).any(is_unknown) => Some(Failure::Dns),
            _ if !has_way => Some(Failure::Timeout),
            _ => fault(check).or_else(|| self.impaired_service(id)),
        }
    }

    /// Whether a name server answers a host. One that no check names always does.
    fn resolves(&self, id: HostId) -> bool {
        let mut servers = self.checks_of(id, CheckKind::NameServer).peekable();
        servers.peek().is_none() || servers.any(|server| self.service_failure(id, server).is_none())
    }

    fn checks_of(&self, id: HostId, kind: CheckKind) -> impl Iterator<Item = &ServiceCheck> {
        let checks = self.services.checks.get(&id).into_iter().flatten();
        checks.filter(move |check| check.kind() == kind)
    }
}
