//! `dns:NAME`: a name must have a record, and perhaps particular ones.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Instant;

use canary_core::check_path::Phase;
use canary_core::{Failure, Target};
use canary_net::options::{OptionSpec, OptionValue};
use futures_util::future::BoxFuture;
use simple_dns::rdata::RData;
use simple_dns::{Packet, TYPE};

use super::address_policy::DNS_PORT;
use super::dns::{self, Answer, Query, Reply};
use super::options::Options;
use super::probe::{self, Attempt, Destination, Kind, Outcome, Probe};
use super::problem::{MeasureError, quoted};
use super::{LOOK_UP_TIMEOUT, host};

const TYPES: [(&str, TYPE); 10] = [
    ("A", TYPE::A),
    ("AAAA", TYPE::AAAA),
    ("CAA", TYPE::CAA),
    ("CNAME", TYPE::CNAME),
    ("MX", TYPE::MX),
    ("NS", TYPE::NS),
    ("PTR", TYPE::PTR),
    ("SOA", TYPE::SOA),
    ("SRV", TYPE::SRV),
    ("TXT", TYPE::TXT),
];

pub(super) const KIND: Kind = Kind {
    schemes: &["dns:"],
    form: "dns:NAME",
    options: &[
        OptionSpec::new(
            "type",
            OptionValue::Text,
            "DNS record type, such as MX. Default: any address",
        ),
        OptionSpec::new(
            "server",
            OptionValue::Text,
            "DNS server to query instead of the host's own",
        ),
        OptionSpec::new("answer", OptionValue::List, "Values that the response must include"),
    ],
    parse,
};

#[derive(Debug, Default)]
pub(super) struct Record {
    name: String,
    /// `None` stands for an address of either family.
    kind: Option<(&'static str, TYPE)>,
    /// `None` stands for the host's own DNS servers.
    server: Option<Target>,
    answers: Vec<String>,
}

fn parse(text: &str, options: &Options) -> Result<Arc<dyn Probe>, String> {
    let name = probe::after_scheme(text);
    if !host::is_name(name) {
        return Err("it needs a valid domain name; use dns:NAME, such as dns:db.example.net".into());
    }
    let names = TYPES.map(|(name, _)| name).join(", ");
    let kind = options.read("type", &format!("one of {names}"), type_named)?;
    let server =
        options.read("server", "an address or a name, such as server=10.1.0.53", |value| {
            probe::host_with_default_port(value, DNS_PORT)
        })?;
    server.iter().try_for_each(|server| probe::allow_host(server.host()))?;
    let answers = Vec::from_iter(options.all("answer").map(without_quotes));
    let kind = match (kind, answers.first().map(|answer| answer.parse::<IpAddr>())) {
        (None, Some(Ok(address))) => type_named(if address.is_ipv4() { "A" } else { "AAAA" }),
        (None, Some(Err(_))) => {
            return Err("the answer isn't an address; add its type, such as type=CNAME".to_owned());
        }
        (kind, _) => kind,
    };
    let mut addresses = answers.iter().filter_map(|answer| answer.parse::<IpAddr>().ok());
    let is_mixed = match kind {
        Some((_, TYPE::A)) => addresses.any(|address| address.is_ipv6()),
        Some((_, TYPE::AAAA)) => addresses.any(|address| address.is_ipv4()),
        _ => false,
    };
    if is_mixed {
        return Err("a check asks for one type of record; use one for IPv4 and one for IPv6".into());
    }
    if matches!(kind, Some((_, TYPE::PTR))) && name.parse::<Ipv4Addr>().is_ok() {
        let reversed = Vec::from_iter(name.rsplit('.')).join(".");
        return Err(format!("a PTR record has a name; use dns:{reversed}.in-addr.arpa"));
    }
    Ok(Arc::new(Record { name: name.to_ascii_lowercase(), kind, server, answers }))
}

/// dig puts quotes around the parts of a TXT record, and around the value of a CAA record.
fn without_quotes(answer: &str) -> String {
    if answer.ends_with('"') {
        answer.replace("\" \"", "").replace('"', "")
    } else {
        answer.to_owned()
    }
}

fn type_named(name: &str) -> Option<(&'static str, TYPE)> {
    TYPES.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(name))
}

impl Record {
    /// The check that the host's DNS servers have an address for a name.
    pub(super) fn address_of(name: String) -> Self {
        Self { name, ..Self::default() }
    }

    async fn check(&self, attempt: &mut Attempt<'_>) -> Outcome {
        let config = attempt.name_servers;
        let query = Query { name: &self.name, kind: self.kind.map(|(_, kind)| kind), config };
        let Some(server) = &self.server else {
            let (reply, report) = dns::resolve(query, &mut attempt.details.measurement).await?;
            return self.judge(&reply, Failure::Dns, attempt).map(|()| report);
        };
        let found = attempt.look_up(server, LOOK_UP_TIMEOUT).await?;
        let measurement = &mut attempt.details.measurement;
        // These are addresses of the server, which others would take for those of the name.
        measurement.found.clear();
        measurement.phases.failed = Some(Phase::Answer);
        let begun = Instant::now();
        let reply = query.first_reply(&found).await.map_err(|error| match error {
            MeasureError::Failed(Failure::Dns) => {
                MeasureError::unexpected("the server reports a failure")
            }
            error => error,
        })?;
        let report = reply.report(begun, measurement);
        // The host's own DNS isn't at fault, so this mustn't count as a failed lookup.
        self.judge(&reply, Failure::Protocol, attempt).map(|()| report)
    }

    fn judge(
        &self,
        reply: &Reply,
        failure: Failure,
        attempt: &mut Attempt<'_>,
    ) -> Result<(), MeasureError> {
        let kind = self.kind.map_or("address", |(name, _)| name);
        let why = match reply.answer {
            Answer::Found => {
                let Some((_, wanted)) = self.kind else { return Ok(()) };
                let records = records(&reply.packet, wanted);
                let shown = records.iter().map(|record| format!("{kind} {}", quoted(record)));
                attempt.details.remarks.extend(shown);
                let mut answers = self.answers.iter();
                let missing =
                    answers.find(|answer| !records.iter().any(|of| is_same(of, answer, wanted)));
                let Some(missing) = missing.map(|answer| quoted(answer)) else { return Ok(()) };
                match &records[..] {
                    [only] => format!("its {kind} record is {} instead of {missing}", quoted(only)),
                    all => format!("none of its {} {kind} records is {missing}", all.len()),
                }
            }
            Answer::NoName => "the name doesn't exist".to_owned(),
            _ => format!("the name has no {kind} record"),
        };
        Err(MeasureError::Explained(failure, why))
    }
}

/// The records of one type in a response, much as `dig +short` prints them.
fn records(packet: &[u8], kind: TYPE) -> Vec<String> {
    let answers = Packet::parse(packet).map(|packet| packet.answers).unwrap_or_default();
    let mut records = Vec::new();
    for record in answers.into_iter().filter(|record| record.rdata.type_code() == kind) {
        records.push(match record.rdata {
            RData::A(record) => Ipv4Addr::from(record.address).to_string(),
            RData::AAAA(record) => Ipv6Addr::from(record.address).to_string(),
            RData::CAA(record) => {
                format!("{} {} {}", record.flag, record.tag, String::from_utf8_lossy(&record.value))
            }
            RData::CNAME(record) => record.0.to_string(),
            RData::MX(record) => format!("{} {}", record.preference, record.exchange),
            RData::NS(record) => record.0.to_string(),
            RData::PTR(record) => record.0.to_string(),
            RData::SOA(record) => record.mname.to_string(),
            RData::SRV(of) => format!("{} {} {} {}", of.priority, of.weight, of.port, of.target),
            RData::TXT(record) => String::try_from(record).unwrap_or_default(),
            _ => continue,
        });
    }
    records
}

/// An answer may leave out the fields before a host name, such as the preference of an MX record.
fn is_same(record: &str, answer: &str, kind: TYPE) -> bool {
    match (kind, answer.parse::<IpAddr>()) {
        (TYPE::TXT, _) => record == answer,
        (_, Ok(address)) => record.parse() == Ok(address),
        _ => {
            let answer = answer.trim_end_matches('.').to_ascii_lowercase();
            format!(" {record}").to_ascii_lowercase().ends_with(&format!(" {answer}"))
        }
    }
}

impl Probe for Record {
    fn identity(&self) -> String {
        let server =
            self.server.as_ref().map(|server| probe::without_default_port(server, DNS_PORT));
        let options = [
            server.map(|server| format!("server={server}")),
            self.kind.map(|(name, _)| format!("type={name}")),
        ];
        let options = Vec::from_iter(options.into_iter().flatten()).join("&");
        format!("dns:{}#{options}", self.name).trim_end_matches('#').to_owned()
    }

    fn destination(&self) -> Destination {
        self.server.clone().map_or(Destination::NameServer, Destination::Device)
    }

    fn measure<'a>(&'a self, attempt: &'a mut Attempt<'_>) -> BoxFuture<'a, Outcome> {
        Box::pin(self.check(attempt))
    }
}
