//! What's expected of a pager once its receiver has been edited to lead to another one.

use canary_alerts::MessageKind;

use super::alert::second;
use super::company::Company;
use super::record::Record;
use super::violation::{Kind, Violation};

/// The pagers that a receiver has led to after this one.
pub(super) fn successors(record: &Record, mut pager: usize) -> Vec<usize> {
    let mut all = Vec::new();
    while let Some(moved) = record.moves.iter().find(|moved| moved.from == pager) {
        pager = moved.to;
        all.push(pager);
    }
    all
}

/// Corrects a violation at a pager that the bots no longer have. `None` if it's intended.
pub(super) fn review(
    mut violation: Violation,
    company: &Company,
    record: &Record,
) -> Option<Violation> {
    let Some(moved) = record.moves.iter().find(|moved| moved.from == violation.receiver) else {
        return Some(violation);
    };
    match violation.kind {
        // The bots send it nothing more, so an Alertmanager lets its alerts expire.
        Kind::EarlyEnd | Kind::ResolvedWhileDown if !is_sent_end(&violation, record) => {
            return None;
        }
        Kind::NoEnd if company.hosts().all(|host| has_restarted(host, moved.at, record)) => {
            violation.kind = Kind::OldFormForgotten;
        }
        Kind::Unnamed | Kind::Untold if has_larger_side_moved(&violation, record) => {
            violation.kind = Kind::OldFormUntold;
        }
        _ => {}
    }
    Some(violation)
}

/// Whether a larger side than any that has the old pager reaches a later one. That side decides
/// what's down for the receiver, and the later pager is judged by it.
fn has_larger_side_moved(violation: &Violation, record: &Record) -> bool {
    let moment = record.moment(violation.at);
    let size = moment.best_sender(violation.receiver).map(|host| moment.side_size(host));
    let later = successors(record, violation.receiver).into_iter();
    later.filter_map(|pager| moment.best_sender(pager)).any(|of| Some(moment.side_size(of)) > size)
}

/// Whether a bot sent a resolution in the second of the violation, or one arrived then.
fn is_sent_end(violation: &Violation, record: &Record) -> bool {
    record.confirmed[violation.receiver].iter().any(|message| {
        message.alert.kind == MessageKind::Ended
            && (second(message.sent)..=second(message.arrived)).contains(&violation.at)
    })
}

/// Whether a host was down in the second `at`, or has stopped since.
fn has_restarted(host: usize, at: usize, record: &Record) -> bool {
    !record.moment(at).free_bots.contains(&host)
        || record.stops.iter().any(|stop| stop.host == host && stop.at >= at)
}
