//! A problem at one moment. It becomes an incident if it lasts.

use std::time::Duration;

use canary_core::{Failure, Now, Time, Wall};

use crate::incident::{Confidence, Culprit, Kind, Pairs, Severity, Subkind};
use crate::model::Layer;
use crate::search::cause::Cause;
use crate::text::Sentence;

/// A problem that one observation found.
#[derive(Clone, Debug)]
pub(crate) struct Finding {
    /// Identifies the culprit and the layer. It stays the same when the kind changes.
    pub(crate) key: String,
    /// The layer in which it was found, and its cause; `None` if it was not found in the matrix.
    pub(crate) cause: Option<(Layer, Cause)>,
    /// How most of its pairs fail.
    pub(crate) failure: Option<Failure>,
    pub(crate) kind: Kind,
    /// A more exact kind, if `kind` is only the closest one.
    pub(crate) subkind: Option<Subkind>,
    pub(crate) severity: Severity,
    pub(crate) confidence: Confidence,
    /// Why the confidence is not high.
    pub(crate) unsure_because: Vec<String>,
    pub(crate) culprit: Culprit,
    /// When it began; `None` if that is unknown.
    pub(crate) since: Option<Wall>,
    pub(crate) pairs: Pairs,
    pub(crate) evidence: Vec<String>,
    /// The summary, without the time when it began.
    pub(crate) sentence: Sentence,
    /// How long it must blame the same culprit before it becomes an incident.
    pub(crate) unchanged_for: Duration,
    /// Whether the results that could contradict it have arrived. Before that it does not become an
    /// incident.
    pub(crate) is_due: bool,
}

impl Finding {
    /// A problem that needs no search, because a node reports it.
    pub(crate) fn reported(
        kind: Kind,
        culprit: Culprit,
        since: Option<Wall>,
        sentence: Sentence,
        evidence: Vec<String>,
        unchanged_for: Duration,
    ) -> Self {
        Self {
            key: format!("{} {culprit}", kind.as_str()),
            cause: None,
            failure: None,
            kind,
            subkind: None,
            severity: kind.severity(),
            confidence: Confidence::High,
            unsure_because: Vec::new(),
            culprit,
            since,
            pairs: Pairs::default(),
            evidence,
            sentence,
            unchanged_for,
            is_due: true,
        }
    }

    /// Whether it only says that look-ups fail, while the bots use the addresses that they know.
    pub(crate) fn is_of_look_ups(&self) -> bool {
        self.subkind == Some(Subkind::NamesNotResolved) && self.cause.is_none()
    }

    /// Lowers the confidence to this level, for a reason that the evidence names.
    pub(crate) fn doubt(&mut self, confidence_max: Confidence, why: &str) {
        if confidence_max < self.confidence {
            (self.confidence, self.unsure_because) = (confidence_max, Vec::new());
        }
        if confidence_max == self.confidence {
            self.unsure_because.push(format!("{} confidence: {why}", confidence_max.as_str()));
        }
    }
}

/// Lowers the confidence of findings that began `within` this time of another one of their layer,
/// unless that one is far smaller. Two faults rarely do, while the parts of one always do.
pub(crate) fn doubt_coincidences(findings: &mut [Finding], within: Duration) {
    // A starved host is its own witness.
    let begin = |of: &Finding| {
        let since = of.since.filter(|_| of.kind != Kind::ObserverUnreliable)?;
        Some((of.cause.as_ref()?.0, since, of.pairs.explained))
    };
    let all: Vec<_> = findings.iter().filter_map(begin).collect();
    for finding in findings {
        let Some((layer, since, pairs)) = begin(finding) else { continue };
        let together = all.iter().filter(|(of, at, size)| {
            *of == layer && at.since(since).max(since.since(*at)) <= within && 2 * size >= pairs
        });
        if together.count() > 1 {
            finding.doubt(
                Confidence::Medium,
                "another fault began at the same time, so both may have one cause",
            );
        }
    }
}

/// The key of a finding in the matrix. Released bots compute the same ids from it.
pub(crate) fn key(layer: Layer, culprit: &Culprit) -> String {
    let layer = match layer {
        Layer::Failing => "failing",
        Layer::Large => "large",
        Layer::Lossy => "lossy",
        Layer::Slow => "slow",
    };
    format!("{layer} {culprit}")
}

/// The wall-clock time of a point in time.
pub(crate) fn wall(at: Time, now: Now) -> Wall {
    now.wall.back(now.time.since(at))
}
