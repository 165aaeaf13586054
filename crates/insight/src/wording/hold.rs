//! Why a finding is no incident yet.

use crate::types::assessment::WaitingFinding;
use crate::types::facts::Hold;

impl WaitingFinding {
    /// Its kind, its culprit and why it waits, in one sentence.
    pub fn summary(&self) -> String {
        let reasons: Vec<_> = self.holds.iter().map(|hold| hold.explanation()).collect();
        let reasons = reasons.join("; ");
        format!(
            "A possible {} ({}) isn't an incident yet: {reasons}.",
            self.kind_name(),
            self.culprit
        )
    }
}

impl Hold {
    /// The reason as a part of a sentence.
    fn explanation(self) -> &'static str {
        match self {
            Self::TooNew => "it hasn't lasted long enough",
            Self::MayBeChance => "too few measurements show it",
            Self::ResultsMissing => "results that could rule it out haven't arrived",
            Self::CulpritUnclear => "another culprit explains it almost as well",
            Self::MayBeLoss => "the failures may be part of wider packet loss",
            Self::MayBeOutage => "its paths haven't worked since, so it may be an outage",
            Self::TooMild => "this much loss or delay can occur on a healthy network",
            Self::NotLasting => "a healthy WAN link can be this bad for a short time",
            Self::MayBeOver => "the latest measurements don't show it",
            Self::MayBeRepaired => "it may be left over from a fault that has been fixed",
            Self::HostsBusy => {
                "several hosts are starved of CPU, so the network may not be the cause"
            }
            Self::ServiceMayBeNew => "cluster DNS may not know the new Service yet",
            Self::NodeNotChecked => "it isn't known yet whether the node itself responds",
            Self::NodeMayBeRemoved => "Kubernetes may be adding, draining or deleting the node",
            Self::PodMayBeReplaced => "Kubernetes may be replacing a DNS or kube-proxy pod",
        }
    }
}
