//! Detects that this host is overloaded, and reduces the number of probes while it is.

use std::time::Duration;

use crate::context::output::{Order, ProbeId};
use crate::limits::{
    OVERLOAD_CALM, OVERLOAD_DELAY, OVERLOAD_DISCARDED, OVERLOAD_STRETCH, PROBE_WINDOW_FIRST,
    PROBES_IN_FLIGHT_MAX, Stretch,
};

/// The load of this host, as its probes show it.
#[derive(Debug)]
pub(crate) struct Load {
    /// The factor by which the pair interval is stretched. 1 while the host is not overloaded.
    stretch: f64,
    /// Number of checks in a row without overload.
    calm: u32,
    /// Since the last check: the longest delay of a turn, the number of probes that ended, and the
    /// number of those that this host discarded (it could not carry them out in time).
    delay_max: Duration,
    ended: u32,
    discarded: u32,
    window: Window,
}

impl Default for Load {
    fn default() -> Self {
        Self {
            stretch: 1.0,
            calm: 0,
            delay_max: Duration::ZERO,
            ended: 0,
            discarded: 0,
            window: Window::new((PROBE_WINDOW_FIRST, PROBES_IN_FLIGHT_MAX as f64)),
        }
    }
}

/// Limit of orders in flight. Like a congestion window, it grows while they are carried out in
/// time, and is halved when one is not, so that many bots on one host do not overload it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window {
    size: f64,
    size_max: f64,
    /// Slow-start threshold: below it the window grows by 1 per order, above it by 1 per window.
    slowly_from: f64,
    /// Orders up to this number were in flight when the window was halved. If they fail as well,
    /// the window is not halved again.
    halved_at: Order,
}

impl Window {
    /// A window with the first and the largest size.
    pub(crate) fn new((first, size_max): (f64, f64)) -> Self {
        Self { size: first, size_max, slowly_from: size_max, halved_at: Order::default() }
    }

    /// How many may be in flight at once.
    pub(crate) fn size(&self) -> usize {
        self.size as usize
    }

    pub(crate) fn grow(&mut self) {
        let step = if self.size < self.slowly_from { 1.0 } else { 1.0 / self.size };
        self.size = (self.size + step).min(self.size_max);
    }

    /// Handles an order that failed because of overload. `order` is its number, and `latest` that
    /// of the latest order.
    pub(crate) fn shrink(&mut self, order: Order, latest: Order) {
        if order > self.halved_at {
            self.size = (self.size / 2.0).max(1.0);
            self.slowly_from = self.size;
            self.halved_at = latest;
        }
    }
}

impl Load {
    /// Checks the load, once a second. Returns whether the factor became smaller.
    pub(crate) fn look(&mut self) -> bool {
        let before = self.stretch;
        let Stretch { up, longest, down, down_fast } = OVERLOAD_STRETCH;
        let discarded = f64::from(self.discarded) > OVERLOAD_DISCARDED * f64::from(self.ended);
        let overloaded = discarded || self.delay_max > OVERLOAD_DELAY;
        self.calm = if overloaded { 0 } else { self.calm.saturating_add(1) };
        let factor = match self.calm {
            0 => up,
            1..=OVERLOAD_CALM => down,
            _ => down_fast,
        };
        self.stretch = (self.stretch * factor).clamp(1.0, longest);
        *self =
            Self { stretch: self.stretch, calm: self.calm, window: self.window, ..Self::default() };
        self.stretch < before
    }

    /// Stretches a pause by the current factor.
    pub(crate) fn stretched(&self, pause: Duration) -> Duration {
        pause.mul_f64(self.stretch)
    }

    /// Whether the host is not overloaded, so that no pause is stretched.
    pub(crate) fn keeps_up(&self) -> bool {
        self.stretch <= 1.0
    }

    /// How many scheduled probes may be in flight at once.
    pub(crate) fn window(&self) -> usize {
        self.window.size()
    }

    /// Records that the bot handled a turn `delay` after it was due.
    pub(crate) fn began_late(&mut self, delay: Duration) {
        self.delay_max = self.delay_max.max(delay);
    }

    /// Records that a probe ended. `under_way` scheduled probes were in flight at that time.
    /// `latest` is the number of the latest order.
    pub(crate) fn ended(&mut self, id: ProbeId, discarded: bool, under_way: usize, latest: Order) {
        self.ended += 1;
        if discarded {
            self.discarded += 1;
            self.window.shrink(id.0, latest);
        } else if 2 * under_way >= self.window() {
            // If less of the window was used, success does not show that the host can handle more.
            self.window.grow();
        }
    }
}
