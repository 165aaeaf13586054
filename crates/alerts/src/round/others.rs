//! What one receiver's round knows about the bot's other receivers.

use canary_insight::{Id, Severity};

use crate::down::Down;
use crate::ledger::Ledger;
use crate::ledger::alert::Alert;

/// The other receivers of this bot.
#[derive(Debug, Default)]
pub(crate) struct OtherReceivers<'a> {
    pub(crate) all: Vec<&'a Ledger>,
    /// Those in the settings that may lead to the same destination as this one.
    pub(crate) similar: Vec<&'a Ledger>,
    /// Whether one in the settings is a later form of this receiver.
    pub(crate) has_successor: bool,
}

impl OtherReceivers<'_> {
    /// The critical alerts that they've accepted, open or resolved.
    pub(crate) fn pages(&self) -> impl Iterator<Item = &Alert> {
        let alerts = self.all.iter().flat_map(|ledger| ledger.alerts());
        alerts.filter(|alert| alert.severity == Some(Severity::Critical))
    }

    /// Whether this receiver's destination may still be in use for the alert with this id.
    pub(crate) fn may_continue(&self, id: Id) -> bool {
        self.has_successor || self.open_at_similar(id).next().is_some()
    }

    /// Whether a resolution with this id could close their alert about something that's still down.
    pub(crate) fn still_need(&self, id: Id, down: &Down) -> bool {
        let mut covered = self.open_at_similar(id).flat_map(|alert| alert.cover.covered());
        covered.any(|component| down.goes_on(component))
    }

    fn open_at_similar(&self, id: Id) -> impl Iterator<Item = &Alert> {
        let alerts = self.similar.iter().filter_map(move |ledger| ledger.alert(id));
        alerts.filter(|alert| alert.is_open)
    }
}
