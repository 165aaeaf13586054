//! Remembers the targets that do not support fast probes.

use std::collections::HashMap;
use std::sync::Mutex;

use canary_core::Target;

/// If a target does not support fast probes, this many probes use HTTP/2: six minutes at the
/// default interval.
pub(super) const FALLBACK_PROBES: u32 = 128;
/// Most targets to remember that do not support fast probes. A mesh has fewer members.
const FALLBACK_TARGETS_MAX: usize = 8192;

/// Targets that do not support fast probes: proxies, and bots of other releases. For a number of
/// probes, the bot uses only HTTP/2 for them.
#[derive(Debug, Default)]
pub(super) struct Http2Fallback(pub(super) Mutex<HashMap<Target, FallbackState>>);

#[derive(Debug, Default)]
pub(super) struct FallbackState {
    /// Number of HTTP/2 probes until the next fast probe.
    left: u32,
    /// Number of fast probes in a row without any answer.
    silent: u32,
}

impl Http2Fallback {
    pub(super) fn may_use_fast_probe(&self, target: &Target) -> bool {
        let mut all = canary_net::lock(&self.0);
        let Some(state) = all.get_mut(target) else { return true };
        let may = state.left == 0;
        state.left = state.left.saturating_sub(1);
        may
    }

    /// Whether the next probe uses HTTP/2.
    pub(super) fn needs_http2(&self, target: &Target) -> bool {
        canary_net::lock(&self.0).get(target).is_some_and(|state| state.left > 0)
    }

    /// Records that the target does not support fast probes: it sent some other answer.
    pub(super) fn record(&self, target: &Target) {
        self.change(target, |state| state.left = FALLBACK_PROBES);
    }

    /// Records that the target did not answer. The cause can be an outage, or a firewall that drops
    /// fast probes. After each such failure in a row, the number of HTTP/2 probes doubles.
    pub(super) fn record_silent(&self, target: &Target) {
        self.change(target, |state| {
            state.left = 1_u32.checked_shl(state.silent).unwrap_or(FALLBACK_PROBES);
            state.left = state.left.min(FALLBACK_PROBES);
            state.silent += 1;
        });
    }

    pub(super) fn forget(&self, target: &Target) {
        canary_net::lock(&self.0).remove(target);
    }

    fn change(&self, target: &Target, change: impl FnOnce(&mut FallbackState)) {
        let mut all = canary_net::lock(&self.0);
        if all.len() >= FALLBACK_TARGETS_MAX {
            all.clear();
        }
        change(all.entry(target.clone()).or_default());
    }
}
