//! Messages of old bots that wait for the bridge.

use std::sync::Arc;

use canary_old_bots::OldBotEvent;

/// A message of an old bot, and the place that its push occupies.
pub(crate) type QueuedEvent = (OldBotEvent, Option<Arc<Permit>>);

/// The place that a push occupies from the arrival of its headers until its samples are processed.
pub(crate) type Permit = canary_net::QuotaPermit;
