//! How much a planted fault hurts applications, and so which message it deserves. This follows from
//! the fault and the network alone, and not from anything that a bot measures.

use std::time::Duration;

use canary_insight::Severity;

use crate::generate::case::{Case, Location, Pattern, Planted};
use crate::world::Effect;

/// From this share of failing connections, a fault must wake somebody.
const FAILING_CRITICAL: f64 = 0.5;
/// Below this share, it must not.
const FAILING_WARNING: f64 = 0.05;
/// From this loss of packets, a fault needs a message.
const LOSS_HIGH_IMPACT: f64 = 0.02;
/// Up to this loss, it must have none, unless its lines lose no packets by themselves.
const LOSS_LOW_IMPACT: f64 = 0.01;
/// The same on such clean lines.
const LOSS_LOW_IMPACT_IF_CLEAN: f64 = 0.005;
/// Inside a data centre, a packet takes less than this.
const LOCAL_DELAY_MAX: Duration = Duration::from_millis(1);
/// How often a connection sends its first packet before the application gives up.
const CONNECT_TRIES: i32 = 3;

/// Whether people need a message about a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// No application feels it.
    Nothing,
    /// Good engineers would disagree.
    Optional,
    Message,
}

/// The right reaction to a fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct RightReaction {
    pub(super) need: Need,
    /// The severity that a message must have. `None` if both are right.
    pub(super) severity: Option<Severity>,
}

impl RightReaction {
    pub(super) fn new(case: &Case, fault: &Planted) -> Self {
        let active = case.share(fault.location) * fault.duty();
        let low_impact = low_impact_loss(case, fault);
        let mut impact = match fault.effect {
            Some(Effect::Drop(loss)) => {
                let lost = 1.0 - (1.0 - loss).powi(directions(fault));
                Self::of_loss(loss * active, lost.powi(CONNECT_TRIES) * active, low_impact)
            }
            Some(Effect::Block(_)) => Self::of_loss(active, active, low_impact),
            Some(Effect::Delay(delay)) => Self::warning(delay_need(case, fault, delay, active)),
            // Spikes leave the median as it is.
            Some(Effect::Spikes(delay)) => Self::warning(delay_need(case, fault, delay, 0.0)),
            Some(Effect::SizeLimit(_)) => Self { need: Need::Message, severity: None },
            None => Self::warning(Need::Message),
        };
        // One path has few connections, however many of them fail.
        if matches!(fault.location, Location::Path(..))
            && impact.severity == Some(Severity::Critical)
        {
            impact.severity = None;
        }
        // Unless all connections fail, a minute or two is not yet lasting impact.
        if fault.pattern == Pattern::Once && !case.is_total(fault) && impact.need == Need::Message {
            impact.need = Need::Optional;
        }
        impact
    }

    fn warning(need: Need) -> Self {
        Self { need, severity: Some(Severity::Warning) }
    }

    /// From the shares of the packets that are lost, and of the connections that fail.
    fn of_loss(lost: f64, failing: f64, low_impact: f64) -> Self {
        let need = match lost {
            LOSS_HIGH_IMPACT.. => Need::Message,
            _ if lost <= low_impact => Need::Nothing,
            _ => Need::Optional,
        };
        let severity = match failing {
            FAILING_CRITICAL.. => Some(Severity::Critical),
            ..FAILING_WARNING => Some(Severity::Warning),
            _ => None,
        };
        Self { need, severity }
    }
}

/// Whether a fault must become an incident. On a LAN each one must, and on a WAN only lasting impact.
pub(super) fn needs_incident(case: &Case, fault: &Planted) -> bool {
    let is_lan = case.link.delay < LOCAL_DELAY_MAX && case.lines.are_local();
    is_lan || RightReaction::new(case, fault).need == Need::Message
}

/// The loss that no application feels on the paths of a fault.
fn low_impact_loss(case: &Case, fault: &Planted) -> f64 {
    for from in 0..case.hosts() {
        for to in (0..case.hosts()).filter(|to| case.covers(fault.location, from, *to)) {
            if case.link.loss == 0.0 && case.lines.are_clean(from, to) {
                return LOSS_LOW_IMPACT_IF_CLEAN;
            }
        }
    }
    LOSS_LOW_IMPACT
}

/// How many directions of a round trip a fault affects.
fn directions(fault: &Planted) -> i32 {
    if matches!(fault.location, Location::FromHost(_) | Location::ToHost(_)) { 1 } else { 2 }
}

/// A delay needs a message if it doubles most round trips of most of its pairs. It affects the share
/// `active` of the requests.
fn delay_need(case: &Case, fault: &Planted, delay: Duration, active: f64) -> Need {
    let added = delay * directions(fault).unsigned_abs();
    let sites = case.hosts() + usize::from(fault.location == Location::Service);
    let mut pairs = 0;
    let mut hurt = 0;
    for from in 0..case.hosts() {
        for to in (0..sites).filter(|to| case.covers(fault.location, from, *to)) {
            let baseline = case.link.delay * 2 + case.lines.baseline_round_trip(from, to);
            pairs += 1;
            if added >= baseline {
                hurt += 1;
            }
        }
    }
    match hurt {
        0 => Need::Nothing,
        _ if hurt * 2 > pairs && active > 0.5 => Need::Message,
        _ => Need::Optional,
    }
}
