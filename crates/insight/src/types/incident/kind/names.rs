//! Translates between a kind and the two names that it has in rows, files and JSON.
//!
//! Those forms have a *kind* from a fixed list, so that other releases and alerting rules know it,
//! and a *subkind* for anything more specific.

use super::{Kind, Listed, PathSymptom};

impl Kind {
    /// The name under which metrics, logs and the `kind` field of JSON list it.
    pub fn listed_name(self) -> &'static str {
        match self.profile().listed {
            Listed::Plain | Listed::ByName => self.as_str(),
            Listed::BySymptom => self.packed_kind().as_str(),
        }
    }

    /// The `subkind` field of JSON.
    pub fn listed_subkind(self) -> Option<&'static str> {
        (self.profile().listed == Listed::BySymptom).then(|| self.as_str())
    }

    /// The plain kind that precedes its own name in a row or a file.
    pub(crate) fn packed_kind(self) -> Self {
        if self.is_plain() {
            return self;
        }
        Self::plain(self.symptom()).unwrap_or(Self::TargetUnanswered)
    }

    /// Reads the names from any of the forms, and ignores one that a later release has added.
    ///
    /// JSON doesn't say which paths a kind affects if it's listed by name, so those are a guess.
    pub fn from_names(kind: &str, subkind: &str) -> Option<Self> {
        let kind = Self::all().find(|known| known.as_str() == kind);
        let subkind = Self::all().find(|known| known.detail() == Some(subkind));
        match (kind, subkind) {
            (Some(kind), Some(subkind)) => Some(subkind.with_symptom(kind.symptom())),
            _ => kind.or(subkind),
        }
    }

    /// The kind with the same name that has this symptom, if there is one.
    fn with_symptom(self, symptom: PathSymptom) -> Self {
        use PathSymptom::{Failing, Lossy, Slow};
        match (self, symptom) {
            (Self::LargePacketsLost(_), Failing(cut)) => Self::LargePacketsLost(cut),
            (Self::NamesNotResolved, Failing(cut)) => Self::PathsNotResolved(cut),
            (Self::HostExhausted(_), Failing(cut)) => Self::HostExhausted(cut),
            (Self::SomeConnectionsFail(_), Lossy(spread)) => Self::SomeConnectionsFail(spread),
            (Self::ShortBreaks(_), Lossy(spread)) => Self::ShortBreaks(spread),
            (Self::ConnectionsCut(_), Lossy(spread)) => Self::ConnectionsCut(spread),
            (Self::MachinePaused(_), Lossy(spread)) => Self::MachinePaused(spread),
            (Self::BeatsLost(_), Lossy(spread)) => Self::BeatsLost(spread),
            (Self::TransfersSlow(_), Lossy(spread)) => Self::TransfersSlow(spread),
            (Self::LossLimitExceeded, Slow(_)) => Self::RttLimitExceeded,
            _ => self,
        }
    }
}
