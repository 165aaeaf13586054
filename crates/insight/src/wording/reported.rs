//! The sentences about problems that nodes report, and that no pair shows.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{RefusedFor, Release, Wall};

use super::sentence::{Clause, Draft};
use crate::format::{clock, count, dated, inflect, list, rounded_length};
use crate::types::facts::reported::{
    JoinProblem, JoinerIdentity, RefusedJoiner, Reported, UnansweredJoins, WhyAlone,
};
use crate::types::incident::Culprit;

pub(super) fn describe(problem: &Reported, culprit: &Culprit, now: Wall) -> Draft {
    match problem {
        Reported::LateResults => Draft::new(
            format!("{culprit} has had no time to measure"),
            "look for a starved or throttled host; its results are shown, but not used",
        )
        .with_evidence(format!(
            "most results of {culprit} are several probe intervals old, although it is alive"
        )),
        Reported::WrongClock { ahead_millis } => wrong_clock(culprit, *ahead_millis),
        Reported::CertificateExpires(at) => certificate_expires(culprit, *at)
            .with_evidence(format!("its validity ends at {}", dated(*at))),
        Reported::CertificateOutOfDate(at) => {
            Draft::new(format!("the certificate of {culprit} has been out of date"), "renew it")
                .with_evidence(format!("its validity ends at {}", dated(*at)))
        }
        Reported::CertificateRefused(at) => Draft::new(
            format!("the certificate of {culprit} has expired, and others have refused it"),
            "renew it; if the bot is a systemd service, restart it then",
        )
        .with_evidence(format!("it was valid until {}", dated(*at))),
        Reported::NameConflict { other } => Draft::new(
            format!("two running nodes have been called {culprit}"),
            "give one of them another name by --name",
        )
        .with_evidence(format!("the other one is at {other}")),
        Reported::StuckOldBot(reports) => stuck_old_bot(culprit, reports),
        Reported::JoinTarget { why } => Draft::new(
            format!("the target {culprit} has not admitted this bot"),
            why.as_deref().unwrap_or("it has not answered yet"),
        ),
        Reported::DnsListing { dns_name, left: Some(node) } => Draft::new(
            format!("{node} left, and {dns_name} still lists {culprit}: no bot has answered there"),
            "remove the address, or start the bot",
        ),
        Reported::DnsListing { dns_name, left: None } => Draft::new(
            format!("{culprit} is listed by {dns_name}, and no bot has answered there"),
            "start a bot there, or remove the address",
        ),
        Reported::UnresolvedNames { reporting } => unresolved_names(culprit, *reporting),
        Reported::VersionSkew { usual, nodes_by_release } => {
            version_skew(culprit, usual, nodes_by_release)
        }
        Reported::Alone { why, problems } => {
            let mut draft =
                Draft::new(format!("{culprit} has reached no other node"), why_alone(why));
            draft.evidence.extend(problems.iter().map(join_problem));
            draft
        }
        Reported::NotBack => not_back(culprit),
        Reported::RefusedHost(joiner) => refused_host(joiner, now),
    }
}

/// The certificate of a node or a service expires soon.
pub(super) fn certificate_expires(owner: &Culprit, at: Wall) -> Draft {
    let head = format!("the certificate of {owner} expires at {}", dated(at));
    let mut draft = Draft::new(head, "renew it");
    draft.has_since = false;
    draft
}

fn not_back(culprit: &Culprit) -> Draft {
    let nodes = culprit.nodes();
    let has = inflect(nodes.len(), "has", "have");
    Draft::new(
        format!("{} stopped for a restart or a reboot, and {has} been away", list(nodes)),
        "see whether the host is up, and read `journalctl -u canary-bot` there",
    )
    .with_evidence("this incident ends when the bot is back, or by `canary-bot forget`".to_owned())
}

fn wrong_clock(node: &Culprit, ahead_millis: i64) -> Draft {
    let offset = rounded_length(Duration::from_millis(ahead_millis.unsigned_abs()));
    let way = if ahead_millis > 0 { "ahead" } else { "behind" };
    Draft::new(
        format!("the clock of {node} has been {offset} {way}"),
        "set it by NTP; times in its log and its samples are wrong",
    )
    .with_evidence(format!("it is {offset} {way} of the clock that most nodes agree on"))
}

fn stuck_old_bot(bot: &Culprit, reports: &[UnansweredJoins]) -> Draft {
    let mut draft = Draft::new(
        format!("{bot} answers, but its own loops have been stuck"),
        "it measures nothing and admits no node; restart it",
    );
    for UnansweredJoins { caller, calls } in reports {
        let calls = count(*calls, "call");
        draft.evidence.push(format!(
            "it answers Ping and Rtt to {caller}, and left {calls} of JoinMesh without an answer"
        ));
    }
    draft
}

fn unresolved_names(culprit: &Culprit, reporting: usize) -> Draft {
    let nodes = culprit.nodes();
    let (location, advice) = match nodes.len() {
        1 => (list(nodes), "look at its resolver"),
        all if all == reporting => (format!("any of the {all} nodes"), "look at the name server"),
        some => (
            format!("{some} of {reporting} nodes ({})", list(nodes)),
            "look at their name server and the path to it",
        ),
    };
    Draft::new(
        format!("host names have not been resolved on {location}"),
        format!("{advice}; the bots use the addresses that they resolved last"),
    )
}

fn version_skew(culprit: &Culprit, usual: &Release, counts: &BTreeMap<Release, usize>) -> Draft {
    let all: usize = counts.values().sum();
    let others = culprit.nodes();
    let advice = format!(
        "{} of {all} run {usual}, and {} {} another; finish the upgrade, or roll it back",
        all - others.len(),
        list(others),
        inflect(others.len(), "runs", "run")
    );
    let mut draft = Draft::new(format!("the mesh has run {} releases", counts.len()), advice);
    for (release, nodes) in counts {
        draft.evidence.push(format!("{} of release {release}", count(*nodes, "node")));
    }
    draft
}

fn why_alone(why: &WhyAlone) -> String {
    let (targets, all_refuse) = match why {
        WhyAlone::Problem(problem) => return join_problem(problem),
        WhyAlone::Silence { targets, all_refuse } => (*targets, *all_refuse),
    };
    let others = if all_refuse {
        "the bots there are not running, or a firewall refuses the connections"
    } else {
        "the others are down or not started yet, or this host is cut off"
    };
    match targets {
        1 => format!("its target does not answer: {others}"),
        many => format!("none of its {many} targets answers: {others}"),
    }
}

/// Why a target does not admit this bot. The text contains the target.
pub(super) fn join_problem(JoinProblem { target, why }: &JoinProblem) -> String {
    // Most errors already contain the address.
    if why.contains(&target.to_string()) {
        return why.clone();
    }
    format!("{target} does not admit it: {why}")
}

fn refused_host(joiner: &RefusedJoiner, now: Wall) -> Draft {
    let address = joiner.address;
    let host = match &joiner.identity {
        JoinerIdentity::Left(name, at) => format!("{name} left at {}; {address}", clock(*at, now)),
        JoinerIdentity::Lost(name, at) => {
            format!("{name} was lost at {}; {address}", clock(*at, now))
        }
        JoinerIdentity::Named(name) => format!("{name}, last seen at {address},"),
        JoinerIdentity::BehindProxy => format!("a client behind the proxy {address}"),
        JoinerIdentity::Unknown => format!("a host at {address}"),
    };
    let mut draft = Draft::new(format!("{host} has been refused"), refusal_remedy(joiner.why));
    draft.prepend(Clause::Found(match &joiner.name_holder {
        Some((name, target)) => format!("it's called {name}, and so is the node at {target}"),
        None => refusal_reason(joiner.why, now),
    }));
    draft.evidence.push(format!("it asks to be admitted, and is refused by {}", list(&joiner.by)));
    if joiner.last_request.is_some() {
        draft.append("it has stopped asking, and was never admitted");
        draft.evidence.push("this incident ends when it is admitted, or after a day".to_owned());
    }
    draft
}

fn refusal_reason(why: RefusedFor, now: Wall) -> String {
    let reason = match why {
        RefusedFor::CertificateExpired(at) => {
            return format!("its certificate expired at {}", clock(at, now));
        }
        RefusedFor::TokenMissing => "it has no mesh token",
        RefusedFor::TokenWrong => "wrong mesh token",
        RefusedFor::CertificateEarly => "its certificate is not valid yet",
        RefusedFor::CertificateMissing => "it presents no certificate",
        RefusedFor::AuthorityUnknown => "its certificate is from a CA that the others do not trust",
        RefusedFor::CertificateInvalid => "its certificate is not accepted",
        RefusedFor::Distrusts => "it does not trust the certificates of the others",
        RefusedFor::Plain => "it does not speak TLS",
        RefusedFor::Impostor => "its certificate names another host",
        RefusedFor::OtherMesh => "it belongs to another mesh",
        RefusedFor::Unreachable => "the others cannot connect to it",
        RefusedFor::NameTaken(_) => "another node has its name",
        _ => "a node of a later release knows the reason",
    };
    reason.to_owned()
}

fn refusal_remedy(why: RefusedFor) -> &'static str {
    match why {
        RefusedFor::TokenMissing | RefusedFor::TokenWrong => "give it that of the others",
        RefusedFor::CertificateExpired(_) => "renew it",
        RefusedFor::CertificateEarly => "compare the clocks",
        RefusedFor::CertificateMissing => "give it one from the CA of the others",
        RefusedFor::AuthorityUnknown => "compare --ca-cert-path",
        RefusedFor::CertificateInvalid => "run `canary-bot doctor` there",
        RefusedFor::Distrusts => "compare --ca-cert-path and the clocks",
        RefusedFor::Plain => "give it --tls shared or a certificate, as the others have",
        RefusedFor::Impostor => "compare its --name and --join-address with it",
        RefusedFor::OtherMesh => "compare --mesh-name",
        RefusedFor::Unreachable => "open its mesh port, or correct its --join-address",
        RefusedFor::NameTaken(_) => "if one is a clone, rename it with --name",
        _ => "its log has it",
    }
}
