//! The reasons why a fault got no message, in words.

use canary_alerts::{Exception, Reason, UnsentFault, Wait};
use canary_core::Time;
use canary_insight::Severity;
use canary_queries::json::{UnsentAlert, time};

pub(super) fn unsent(fault: &UnsentFault, now: Time) -> UnsentAlert {
    let incident = fault.incident.as_ref();
    let is_over = incident.is_some_and(|incident| !incident.is_open() || incident.seems_over);
    let (reason, detail) = match &fault.reason {
        Reason::WaitingUntil(_, Wait::Lasting) if is_over => {
            ("too_short", "it recovered within this receiver's wait time".to_owned())
        }
        Reason::WaitingUntil(_, Wait::Batch) if is_over => (
            "batched",
            "it recovered while waiting for a batch, so it won't get a page of its own".to_owned(),
        ),
        Reason::WaitingUntil(..) if is_over => {
            ("too_short", "it recovered before it was this bot's turn to send".to_owned())
        }
        Reason::Sent | Reason::Failed(_) if is_over => {
            ("failed", "delivery failed while the fault lasted".to_owned())
        }
        reason => (reason.name(), detail(reason, now)),
    };
    UnsentAlert {
        incident: incident.map(|incident| incident.id.to_string()),
        subject: fault.subject.clone(),
        severity: incident.map_or(Severity::Critical, |of| of.severity).as_str().to_owned(),
        since: incident.map(|incident| time(incident.since)),
        reason: reason.to_owned(),
        detail,
    }
}

fn detail(reason: &Reason, now: Time) -> String {
    match reason {
        Reason::Sent => "this bot is sending it".to_owned(),
        Reason::WaitingUntil(until, wait) => {
            format!("{}{}", of_wait(*wait), time_left(*until, now))
        }
        Reason::CoveredBy(alert) => format!("it is covered by alert {alert}"),
        Reason::SilencedBy(silence) => silence.clone(),
        Reason::Excepted(exception) => of_exception(*exception).to_owned(),
        Reason::Filtered => "this receiver's only or except option leaves it out".to_owned(),
        Reason::BelowSeverity => "this receiver only gets critical alerts".to_owned(),
        Reason::Failed(until) => {
            format!("delivery failed, and this bot will retry{}", time_left(*until, now))
        }
    }
}

fn time_left(until: Time, now: Time) -> String {
    match until.since(now).as_secs() {
        0 => String::new(),
        seconds => format!(" ({seconds} s left)"),
    }
}

fn of_wait(wait: Wait) -> &'static str {
    match wait {
        Wait::Lasting => "this bot hasn't seen it last as long as this receiver's wait time yet",
        Wait::Batch => {
            "three recent critical alerts are still open, so it will go out with the next batch"
        }
        Wait::Diagnosis => "the diagnosis may still find its cause",
        Wait::LargerSide => "this bot is cut off, and the larger side of the partition sends first",
        Wait::LoneBots => "bots that can't reach each other take turns sending",
        Wait::Turn => "other bots get their turn to send first",
    }
}

fn of_exception(exception: Exception) -> &'static str {
    match exception {
        Exception::Gone => "it has left or was removed, is restarting, or has no recent result",
        Exception::NodeMayBeRemoved => "Kubernetes may be adding or removing the node",
        Exception::PodMayBeReplaced => "Kubernetes may be replacing the pod",
        Exception::Hidden => "it is only reachable through a host that is down",
        Exception::Unreliable => "this bot was paused, or is starved of CPU",
        Exception::SilencedSide => "this bot can only reach silenced nodes",
        Exception::OtherSide => "the other side of the partition reports it",
        Exception::Consequence => "it is a consequence of another critical fault",
    }
}
