//! The sentences about services that work, but lose packets, are slow, or fail at times.

use canary_core::{CheckKind, Failure};

use super::{error_text, service, site_advice};
use crate::format::{count, inflect, list, rounded_latency, rounded_percent};
use crate::model::limits::CHECKS_LISTED;
use crate::types::facts::service_check::{
    CheckLocation, Delay, ImpairedCheck, ImpairedChecks, RecentResults,
};
use crate::types::incident::Impairment;
use crate::wording::rates::loss_percent;
use crate::wording::sentence::Draft;

pub(super) fn describe(ImpairedChecks { impairment, all }: &ImpairedChecks) -> Draft {
    let first = &all[0];
    let titles = list(all.iter().map(|one| one.check.title()));
    let (subject, title) = match all.len() {
        1 => (service(&first.check), titles),
        many => (format!("{many} services ({titles})"), format!("{many} services")),
    };
    let hosts = hosts(first);
    let mut advice = advice(*impairment, first, all.len());
    if let Some(address) = first.signs.new_address {
        advice = format!("{} has the new address {address}; {advice}", first.check.host());
    }
    let bad: f64 = all.iter().map(|one| one.results.failed).sum();
    let share = bad / all.iter().map(|one| one.results.all).sum::<f64>();
    let mut draft = match first.delay {
        None if *impairment == Impairment::Errors => {
            let percent = loss_percent(share, 1.0);
            let head = format!(
                "about {} of the requests of {hosts} to {subject} have failed",
                rounded_percent(percent)
            );
            let mut draft = Draft::new(head, advice);
            draft.detail.extend(first.signs.error.map(|error| error_text(&first.check, error)));
            draft
        }
        None if *impairment == Impairment::DeadAddress => Draft::new(
            format!("{} of {subject} has not worked for {hosts}", dead_address(first)),
            advice,
        ),
        None => {
            let share = format!("{} of the packets", rounded_percent(loss_percent(share, 2.0)));
            let head = format!("about {share} between {hosts} and {subject} have been lost");
            let mut draft = Draft::new(head, advice);
            draft.loss = Some(format!("{share} between {hosts} and {title}"));
            draft.detail = if first.has_limit { "more than its limit" } else { "" }.to_owned();
            draft
        }
        Some(delay) => {
            let latency = latency(delay, first.has_limit);
            let has = inflect(all.len(), "has", "have");
            let head = if *impairment == Impairment::SlowPath && !first.has_limit {
                format!(
                    "the network between {hosts} and {subject} has been slow, {latency} for a round trip,"
                )
            } else if *impairment == Impairment::SlowLookUp {
                format!("the look-up of {subject} has been slow for {hosts}, {latency},")
            } else {
                format!("{subject} {has} been slow to answer {hosts}, {latency},")
            };
            let mut draft = Draft::new(head, advice);
            draft.latency = Some(latency);
            draft
        }
    };
    draft.impairment = Some(*impairment);
    draft.evidence.extend(all.iter().take(CHECKS_LISTED).map(|one| evidence(*impairment, one)));
    if all.len() > CHECKS_LISTED {
        draft.evidence.push(format!("{} alike", count(all.len() - CHECKS_LISTED, "more check")));
    }
    draft
}

fn latency(Delay { took, usual }: Delay, has_limit: bool) -> String {
    let at_most = if has_limit { "at most " } else { "" };
    format!("about {} instead of {at_most}{}", rounded_latency(took), rounded_latency(usual))
}

fn dead_address(one: &ImpairedCheck) -> String {
    one.signs
        .dead_address
        .map_or("an address".to_owned(), |address| format!("the address {address}"))
}

/// The hosts that suffer.
fn hosts(one: &ImpairedCheck) -> String {
    match (&one.scope, &one.hosts[..]) {
        (_, [host]) => host.to_string(),
        (CheckLocation::Service, _) => "all hosts".to_owned(),
        (CheckLocation::Label(label), _) => label.replacen('=', " ", 1),
        (_, hosts) => format!("{} ({})", count(hosts.len(), "host"), list(hosts)),
    }
}

/// Each line begins with its check, as readers of stored incidents expect.
fn evidence(impairment: Impairment, one: &ImpairedCheck) -> String {
    let RecentResults { failed, all } = one.results;
    let flaw = match one.delay {
        Some(delay) => format!("measurements took {}", latency(delay, one.has_limit)),
        None if impairment == Impairment::Errors => "requests failed".to_owned(),
        None if impairment == Impairment::DeadAddress => {
            format!("measurements gave up {}", dead_address(one))
        }
        None => "round trips lost a packet".to_owned(),
    };
    let hosts = format!("{} of {} hosts", one.hosts.len(), one.measured);
    format!("{} for {hosts}: {failed} of {all:.0} {flaw}", one.check)
}

/// If two causes cannot be told apart, it names both.
fn advice(impairment: Impairment, first: &ImpairedCheck, checks: usize) -> String {
    let kind = first.check.kind();
    let is_of_path = impairment != Impairment::SlowAnswer;
    let advice = match impairment {
        _ if first.is_of_site => return site_advice(&first.hosts),
        Impairment::SlowLookUp => "look at the name servers",
        Impairment::DeadAddress => {
            "another address works, but clients may wait or fail; look at that server and the path to it, or remove the address from the name"
        }
        Impairment::Errors if first.signs.error.is_some_and(|of| of.failure == Failure::Dns) => {
            "look at the name servers"
        }
        Impairment::Errors if first.signs.error.is_some_and(|of| of.failure.is_answer()) => {
            "look at the server, and at each backend behind it"
        }
        Impairment::SlowAnswer if first.has_round_trip && first.signs.may_hide_loss => {
            "small packets pass in time; look at the server; a link that drops its large packets looks the same"
        }
        Impairment::SlowAnswer if first.has_round_trip => {
            "the network to it is fine; look at the server, and at the services behind it"
        }
        _ if is_of_path && first.scope != CheckLocation::Service => {
            "other hosts do not suffer; look at the path from there"
        }
        _ if is_of_path && checks > 1 => "look at the links that they share",
        Impairment::Loss => match kind {
            CheckKind::Ping => "look at the links to it, and at its limit for pings",
            CheckKind::Dns | CheckKind::NameServer => {
                "look at the links to the name server, and at whether it drops questions; a slow one that answers only the repeat looks the same"
            }
            _ if first.has_round_trip => {
                "look at the links to it; a full accept queue of the server, or of a proxy in front of it, looks the same"
            }
            _ => "look at the links to the proxy; a full accept queue of the proxy looks the same",
        },
        Impairment::SlowPath if kind == CheckKind::Ping => {
            "look at the links to it; a busy device looks the same"
        }
        Impairment::SlowPath if !first.has_limit => "look at the links to it",
        _ => "look at the server, and at the network to it",
    };
    advice.to_owned()
}
