//! What 0.6.0 can run of a mesh file. It refuses a whole revision if it doesn't understand a part,
//! so `config apply` has to wait with anything else until every bot is upgraded.
//!
//! These lists never grow, so a new kind of check, option or format is held back without any change
//! here. If you let an old option take more values or raise another limit, add its old range.

use std::collections::BTreeSet;
use std::fmt::Display;

use canary_history::when::Recurrence;
use canary_insight::format::{inflect, list};
use canary_mesh_file::{Document, Entry};

use crate::subject::Subject;

/// Each kind of check, with the options that it has besides [`CHECK_OPTIONS`].
const CHECKS: [(&str, &str); 10] = [
    ("host", ""),
    ("closed", ""),
    ("tcp", ""),
    ("ping", "size"),
    ("ntp", "offset"),
    ("dns", "type server answer"),
    ("tls", "starttls server-name timeout"),
    ("grpc", "service tls server-name timeout"),
    ("http", URL_OPTIONS),
    ("https", URL_OPTIONS),
];
const CHECK_OPTIONS: &str = "from name label every rtt loss judge";
const URL_OPTIONS: &str = "status contains not-contains matches json method body-file header-file \
    token-file server-name redirects timeout hide";
const RECEIVER_SCHEMES: &str = "http https smtp smtps";
const RECEIVER_OPTIONS: &str =
    "format name page severity only except remind token-file wait to from tls chat topic";
/// The options that only take a few values.
const CHOICES: [(&str, &str); 7] = [
    (
        "format",
        "alertmanager json slack mattermost teams discord google-chat pagerduty ntfy telegram",
    ),
    ("severity", "warning critical"),
    ("judge", "up"),
    ("hide", "path content"),
    ("method", "GET HEAD POST PUT PATCH DELETE OPTIONS"),
    ("starttls", "smtp imap ldap postgres postgresql"),
    ("type", "A AAAA CAA CNAME MX NS PTR SOA SRV TXT"),
];

/// Why a file has to wait for the upgrade of these nodes. `None` if it doesn't.
pub fn refusal(document: &Document, nodes: &[impl Display]) -> Option<String> {
    let part = new_part(document).filter(|_| !nodes.is_empty())?;
    let (runs, it) = (inflect(nodes.len(), "runs", "run"), inflect(nodes.len(), "it", "them"));
    Some(format!(
        "{} still {runs} 0.6, which doesn't support {part}; upgrade {it} first",
        list(nodes)
    ))
}

fn new_part(document: &Document) -> Option<String> {
    let expressions =
        BTreeSet::from_iter(document.checks.iter().flat_map(|of| of.option("matches")));
    for (count, count_max, noun) in [
        (document.checks.len(), 6000, "checks"),
        (document.receivers.len(), 16, "receivers"),
        (document.windows.len(), 64, "maintenance windows"),
        (document.reach.len() + document.never.len(), 128, "reachability rules"),
        (expressions.len(), 256, "regular expressions"),
    ] {
        if count > count_max {
            return Some(format!("more than {count_max} {noun}"));
        }
    }
    Subject::ALL.into_iter().find_map(|subject| {
        subject.entries(document).iter().find_map(|entry| new_in_entry(subject, entry))
    })
}

fn new_in_entry(subject: Subject, entry: &Entry) -> Option<String> {
    let label = subject.label(entry);
    let Some(known) = known_options(subject, entry) else { return Some(format!("the {label}")) };
    let starts = entry.address.text.reveal().parse::<Recurrence>();
    if subject == Subject::Maintenance && starts.is_ok_and(|starts| starts.lists_weekdays()) {
        return Some(format!("several weekdays in the {label}"));
    }
    for name in entry.options.keys() {
        if !has(&known, name.split('.').next().unwrap_or(name)) {
            return Some(format!("the option {name} of the {label}"));
        }
        let choices = CHOICES.iter().find(|(option, _)| option == name);
        if choices.is_some_and(|(_, words)| !entry.option(name).all(|value| has(words, value))) {
            return Some(format!("the value of {name} in the {label}"));
        }
    }
    None
}

/// `None` if the kind of entry itself is new.
fn known_options(subject: Subject, entry: &Entry) -> Option<String> {
    let scheme = entry.address.text.reveal().split(':').next().unwrap_or_default();
    match subject {
        Subject::Check => {
            let (_, own) = CHECKS.iter().find(|(known, _)| has(known, scheme))?;
            Some(format!("{CHECK_OPTIONS} {own}"))
        }
        Subject::Receiver => has(RECEIVER_SCHEMES, scheme).then(|| RECEIVER_OPTIONS.to_owned()),
        Subject::Watchdog => Some("token-file".to_owned()),
        Subject::Maintenance => Some("covers for reason".to_owned()),
    }
}

fn has(words: &str, word: &str) -> bool {
    words.split_whitespace().any(|known| known.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use canary_net::Definition;

    use super::*;
    use crate::shown;

    fn document(subject: Subject, line: &str, count: usize) -> Document {
        let entry = Entry { title: "x".into(), ..shown::entry(subject, &Definition::parse(line)) };
        match subject {
            Subject::Check => Document { checks: vec![entry; count], ..Document::default() },
            Subject::Maintenance => Document { windows: vec![entry; count], ..Document::default() },
            _ => Document { receivers: vec![entry; count], ..Document::default() },
        }
    }

    #[test]
    fn only_what_the_last_release_lacks_has_to_wait() {
        use Subject::{Check, Maintenance, Receiver};
        for (subject, line, count, expected) in [
            (Check, "HTTPS://shop/#json.db.up=true&method=post&name=x", 6000, None),
            (Check, "host#from=owl", 1, None),
            (Check, "tls:db:5432#starttls=postgresql", 1, None),
            (Check, "tcp:db:1", 6001, Some("more than 6000 checks")),
            (Check, "udp:db:1", 1, Some("the check x")),
            (Check, "tcp:db:1#timeout=1s", 1, Some("the option timeout of the check x")),
            (Check, "dns:db#type=HTTPS", 1, Some("the value of type in the check x")),
            (Maintenance, "Sundays, 02:00", 1, None),
            (Maintenance, "Sat, Sun 02:00", 1, Some("several weekdays in the maintenance x")),
            (Receiver, "smtp://mail#to=a@x&severity=critical", 16, None),
            (Receiver, "https://chat/a", 17, Some("more than 16 receivers")),
            (
                Receiver,
                "https://chat/a#format=matrix",
                1,
                Some("the value of format in the receiver x"),
            ),
        ] {
            assert_eq!(new_part(&document(subject, line, count)).as_deref(), expected, "{line}");
        }
    }

    #[test]
    fn a_refusal_names_the_nodes_to_upgrade_and_ends_with_the_last_of_them() {
        let file = document(Subject::Check, "udp:db:1", 1);
        let expected =
            "owl and duck still run 0.6, which doesn't support the check x; upgrade them first";
        assert_eq!(refusal(&file, &["owl", "duck"]).as_deref(), Some(expected));
        assert_eq!(refusal(&file, &[""; 0]), None);
    }
}
