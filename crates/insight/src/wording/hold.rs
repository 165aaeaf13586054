//! Why a finding is no incident yet.

use crate::types::assessment::WaitingFinding;
use crate::types::facts::Hold;

impl WaitingFinding {
    /// Its kind, its culprit and why it waits, in one sentence.
    pub fn summary(&self) -> String {
        let reasons: Vec<_> = self.holds.iter().map(|hold| hold.explanation()).collect();
        let reasons = reasons.join("; ");
        format!("A possible {} ({}) is no incident yet: {reasons}.", self.kind_name(), self.culprit)
    }
}

impl Hold {
    /// The reason as a part of a sentence.
    fn explanation(self) -> &'static str {
        match self {
            Self::TooNew => "it has not lasted long enough",
            Self::MayBeChance => "too few measurements show it",
            Self::ResultsMissing => "results that could contradict it have not arrived",
            Self::CulpritUnclear => "another culprit explains it almost as well",
            Self::MayBeLoss => "its failures may be a part of a wider loss of packets",
            Self::MayBeOutage => "its pairs have not worked since, so it may be an outage",
            Self::TooMild => "a healthy network may lose or delay as much",
            Self::NotLasting => "a working line may be as bad for a short time",
            Self::MayBeOver => "the latest measurements do not show it",
            Self::MayBeRepaired => "it may be left over from a fault that was repaired",
            Self::HostsBusy => "several hosts lack CPU time, so the network may not be the cause",
            Self::ServiceMayBeNew => "cluster DNS may not know the new Service yet",
            Self::NodeNotChecked => "it is not known yet whether the node itself answers",
            Self::NodeMayBeRemoved => "Kubernetes may be adding, draining or deleting the node",
            Self::PodMayBeReplaced => "Kubernetes may be replacing a pod of DNS or kube-proxy",
        }
    }
}
