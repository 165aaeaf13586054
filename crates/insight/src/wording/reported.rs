//! The sentences about problems that nodes report, and that no pair shows.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{NodeName, RefusedFor, Release, Wall};

use super::sentence::{Clause, Draft};
use crate::format::{clock, count, dated, inflect, list, rounded_length};
use crate::types::facts::reported::{
    JoinProblem, JoinerIdentity, RefusedJoiner, Reported, UnansweredJoins, WhyAlone,
};
use crate::types::incident::Culprit;

pub(super) fn describe(problem: &Reported, culprit: &Culprit, now: Wall) -> Draft {
    match problem {
        Reported::LateResults => Draft::new(
            format!("{culprit} has been too busy to run its probes on time"),
            "Check the host's load and CPU limits. Its results are still shown, but not used for diagnosis",
        )
        .with_evidence(format!(
            "{culprit} is up, but most of its results are several probe intervals old"
        )),
        Reported::WrongClock { ahead_millis } => wrong_clock(culprit, *ahead_millis),
        Reported::CertificateExpires(at) => certificate_expires(culprit, *at)
            .with_evidence(format!("it's valid until {}", dated(*at))),
        Reported::CertificateOutOfDate(at) => {
            Draft::new(format!("The certificate for {culprit} has been outside its validity period"), "Renew it")
                .with_evidence(format!("it's valid until {}", dated(*at)))
        }
        Reported::CertificateRefused(at) => Draft::new(
            format!("The certificate for {culprit} has expired, and other nodes have been rejecting it"),
            "Renew it, then restart the bot if it runs as a systemd service",
        )
        .with_evidence(format!("it was valid until {}", dated(*at))),
        Reported::NameConflict { other } => Draft::new(
            format!("Two running nodes have been using the name {culprit}"),
            format!("One of them is at {other}. Rename either with --name"),
        )
        .with_evidence(format!("the other one is at {other}")),
        Reported::StuckOldBot(reports) => stuck_old_bot(culprit, reports),
        Reported::JoinTarget { bot, why } => Draft::new(
            format!("The bot on {bot} has been unable to join through {culprit}"),
            match why {
                Some(why) => format!("Check that address in --target. The last attempt failed: {why}"),
                None => "That address hasn't responded yet. Check that a bot is running there".into(),
            },
        ),
        Reported::DnsListing { dns_name, left: Some(node) } => Draft::new(
            format!("{node} left the mesh, but {dns_name} still lists {culprit}, where no bot has responded"),
            "Remove the address from DNS, or start the bot",
        ),
        Reported::DnsListing { dns_name, left: None } => Draft::new(
            format!("{dns_name} lists {culprit}, but no bot has responded there"),
            "Start a bot there, or remove the address from DNS",
        ),
        Reported::UnresolvedNames { reporting } => unresolved_names(culprit, *reporting),
        Reported::VersionSkew { common, nodes_by_release } => {
            version_skew(culprit, common, nodes_by_release)
        }
        Reported::Alone { why, problems } => {
            let mut draft =
                Draft::new(format!("{culprit} hasn't reached any other node"), why_alone(why));
            draft.evidence.extend(problems.iter().map(join_problem));
            draft
        }
        Reported::NotBack => not_back(culprit),
        Reported::RefusedHost(joiner) => refused_host(joiner, now),
    }
}

/// The certificate of a node or a service expires soon.
pub(super) fn certificate_expires(owner: &Culprit, at: Wall) -> Draft {
    let head = format!("The certificate for {owner} expires at {}", dated(at));
    let mut draft = Draft::new(head, "Renew it");
    draft.has_since = false;
    draft
}

fn not_back(culprit: &Culprit) -> Draft {
    let nodes = culprit.nodes();
    let has = inflect(nodes.len(), "has", "have");
    let it_is = inflect(nodes.len(), "it's", "they're");
    Draft::new(
        format!("{} shut down, and {has} been offline", list(nodes)),
        format!(
            "Check that the host is up, then run `journalctl -u canary-bot` there. If {it_is} gone \
             for good, run `canary-bot forget {}`",
            arguments(nodes)
        ),
    )
    .with_evidence(
        "this incident stays open until the bot is back, or you run `canary-bot forget`".to_owned(),
    )
}

/// The names for a command that people will paste, or a placeholder if a shell might act on them.
fn arguments(nodes: &[NodeName]) -> String {
    const LISTED_MAX: usize = 12;
    let names = Vec::from_iter(nodes.iter().map(NodeName::as_str));
    let are_plain = names.iter().all(|name| {
        !name.starts_with('-') && name.chars().all(|of| of.is_alphanumeric() || ".-_".contains(of))
    });
    if are_plain && names.len() <= LISTED_MAX { names.join(" ") } else { "NODE...".to_owned() }
}

fn wrong_clock(node: &Culprit, ahead_millis: i64) -> Draft {
    let offset = rounded_length(Duration::from_millis(ahead_millis.unsigned_abs()));
    let way = if ahead_millis > 0 { "ahead" } else { "behind" };
    Draft::new(
        format!("The clock on {node} has been {offset} {way}"),
        "Timestamps in its logs and samples are wrong. Check NTP on that host",
    )
    .with_evidence(format!("it differs by {offset} from the time that most nodes agree on"))
}

fn stuck_old_bot(bot: &Culprit, reports: &[UnansweredJoins]) -> Draft {
    let mut draft = Draft::new(
        format!("The Go bot on {bot} still responds, but has been stuck"),
        "It isn't measuring anything or letting nodes join. Restart it",
    );
    for UnansweredJoins { caller, calls } in reports {
        let calls = count(*calls, "JoinMesh call");
        draft.evidence.push(format!(
            "it answers Ping and Rtt calls from {caller}, but left {calls} unanswered"
        ));
    }
    draft
}

fn unresolved_names(culprit: &Culprit, reporting: usize) -> Draft {
    let nodes = culprit.nodes();
    let (location, advice) = match nodes.len() {
        1 => (list(nodes), "Check its DNS resolver"),
        all if all == reporting => (format!("all {all} nodes"), "Check the DNS server"),
        some => (
            format!("{some} of {reporting} nodes ({})", list(nodes)),
            "Check their DNS server and the path to it",
        ),
    };
    Draft::new(
        format!("DNS lookups have been failing on {location}"),
        format!("{advice}. Meanwhile, the bots use the last addresses they resolved"),
    )
}

fn version_skew(culprit: &Culprit, common: &Release, counts: &BTreeMap<Release, usize>) -> Draft {
    let all: usize = counts.values().sum();
    let others = culprit.nodes();
    let advice = format!(
        "{} of {all} nodes run {common}, but {} {}. Finish the upgrade, or roll it back",
        all - others.len(),
        list(others),
        inflect(others.len(), "doesn't", "don't")
    );
    let mut draft = Draft::new(
        format!("The mesh has been running {} different versions", counts.len()),
        advice,
    );
    for (release, nodes) in counts {
        draft.evidence.push(format!("{} on version {release}", count(*nodes, "node")));
    }
    draft
}

fn why_alone(why: &WhyAlone) -> String {
    let (targets, all_refuse) = match why {
        WhyAlone::Problem(problem) => return format!("Joining failed: {}", join_problem(problem)),
        WhyAlone::Silence { targets, all_refuse } => (*targets, *all_refuse),
    };
    let others = if all_refuse {
        "Either no bot is running there, or a firewall is refusing connections"
    } else {
        "Either the other bots are down or haven't started yet, or this host is cut off"
    };
    match targets {
        1 => format!("Its join target isn't responding. {others}"),
        many => format!("None of its {many} join targets is responding. {others}"),
    }
}

/// Why a target does not admit this bot. The text contains the target.
pub(super) fn join_problem(JoinProblem { target, why }: &JoinProblem) -> String {
    // Most errors already contain the address.
    if why.contains(&target.to_string()) {
        return why.clone();
    }
    format!("{target} refused it: {why}")
}

fn refused_host(joiner: &RefusedJoiner, now: Wall) -> Draft {
    let address = joiner.address;
    let host = match &joiner.identity {
        JoinerIdentity::Left(name, at) => {
            format!("{name} left at {}, and a host at {address}", clock(*at, now))
        }
        JoinerIdentity::Lost(name, at) => {
            format!("{name} went down at {}, and a host at {address}", clock(*at, now))
        }
        JoinerIdentity::Named(name) => format!("{name}, last seen at {address},"),
        JoinerIdentity::BehindProxy => format!("A client behind the proxy {address}"),
        JoinerIdentity::Unknown => format!("A host at {address}"),
    };
    let mut draft =
        Draft::new(format!("{host} has been unable to join the mesh"), refusal_remedy(joiner.why));
    draft.prepend(Clause::Found(match &joiner.name_holder {
        Some((name, target)) => format!("the name {name} is already used by the node at {target}"),
        None => refusal_reason(joiner.why, now),
    }));
    draft.evidence.push(format!("its join requests are refused by {}", list(&joiner.by)));
    if joiner.last_request.is_some() {
        draft.append("It has stopped trying, and never joined");
        draft.evidence.push("this incident stays open until it joins, or for a day".to_owned());
    }
    draft
}

fn refusal_reason(why: RefusedFor, now: Wall) -> String {
    let reason = match why {
        RefusedFor::CertificateExpired(at) => {
            return format!("its certificate expired at {}", clock(at, now));
        }
        RefusedFor::TokenMissing => "it has no mesh token",
        RefusedFor::TokenWrong => "its mesh token is wrong",
        RefusedFor::CertificateEarly => "its certificate isn't valid yet",
        RefusedFor::CertificateMissing => "it presents no certificate",
        RefusedFor::AuthorityUnknown => {
            "its certificate is from a CA that the other nodes don't trust"
        }
        RefusedFor::CertificateInvalid => "its certificate was rejected",
        RefusedFor::Distrusts => "it doesn't trust the other nodes' certificates",
        RefusedFor::Plain => "it isn't using TLS",
        RefusedFor::Impostor => "its certificate is for a different host",
        RefusedFor::OtherMesh => "it belongs to another mesh",
        RefusedFor::Unreachable => "the other nodes can't connect to it",
        RefusedFor::NameTaken(_) => "another node has its name",
        _ => "a node with a newer version refused it",
    };
    reason.to_owned()
}

fn refusal_remedy(why: RefusedFor) -> &'static str {
    match why {
        RefusedFor::TokenMissing | RefusedFor::TokenWrong => {
            "Give it the same mesh token as the other nodes"
        }
        RefusedFor::CertificateExpired(_) => "Renew it",
        RefusedFor::CertificateEarly => "Check the clocks",
        RefusedFor::CertificateMissing => {
            "Give it a certificate from the same CA as the other nodes"
        }
        RefusedFor::AuthorityUnknown => "Compare --ca-cert-path on both sides",
        RefusedFor::CertificateInvalid => "Run `canary-bot doctor` there",
        RefusedFor::Distrusts => "Compare --ca-cert-path and the clocks on both sides",
        RefusedFor::Plain => "Give it --tls shared or a certificate, like the other nodes",
        RefusedFor::Impostor => "Compare the certificate with its --name and --join-address",
        RefusedFor::OtherMesh => "Compare --mesh-name on both sides",
        RefusedFor::Unreachable => "Open its mesh port, or correct its --join-address",
        RefusedFor::NameTaken(_) => "If one is a clone, rename it with --name",
        _ => "That node's log has the reason",
    }
}
