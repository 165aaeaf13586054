//! The module `insight`.

use canary_bot::insight::{expiry, pulse, recorded};

use super::*;

#[test]
fn a_program_can_explain_the_mesh() {
    let _: fn(&NodeName, &NodeName, Option<&Route>, Option<&Route>) -> String =
        canary_bot::insight::route_text;
    let _: [Duration; 2] = [limits::OBSERVE_INTERVAL, limits::CLOSED_KEPT];
    let _: [usize; 4] =
        [limits::OPEN_MAX, limits::CLOSED_MAX, limits::EVENTS_MAX, limits::QUALITY_PAIRS_MAX];

    frozen_struct! { AlertMessage:
        incident: Arc<Incident>, kind: MessageKind, severity: Severity,
        severity_before: Option<Severity>,
    }
    traits! { AlertMessage: Clone, Debug }

    traits! { AlertPlanner: Debug }
    let _: fn(u64, bool) -> AlertPlanner = AlertPlanner::new;
    let _: fn(&mut AlertPlanner, &Snapshot, &Report) -> Vec<AlertMessage> = AlertPlanner::due;
    let _: fn(&mut AlertPlanner, &AlertMessage, Time) = AlertPlanner::sent;
    let _: fn(&mut AlertPlanner, &AlertMessage, Time) = AlertPlanner::failed;
    let _: fn(&mut AlertPlanner, &AlertMessage, Time) = AlertPlanner::refused;
    let _: fn(&AlertPlanner, &Snapshot) -> SentAlerts = AlertPlanner::published;
    let _: fn(&AlertPlanner) -> usize = AlertPlanner::waiting;
    let _: fn(&AlertPlanner) -> u64 = AlertPlanner::dropped;

    frozen_enum! { Change: Opened, Changed, Closed }
    traits! { Change: Copy, Debug, Eq }
    let _: fn(Change) -> &'static str = Change::as_str;

    frozen_enum! { Confidence: Low, Medium, High }
    traits! { Confidence: Copy, Debug, Ord }
    let _: fn(Confidence) -> &'static str = Confidence::as_str;

    has_fields! { Coverage: nodes: usize, ok: usize, failed: usize }
    traits! { Coverage: Copy, Debug, Default, Eq }
    let _: fn(&Coverage) -> usize = Coverage::pairs;
    let _: fn(&Coverage, Unmeasured) -> usize = Coverage::unmeasured;
    let _: fn(&Coverage) -> usize = Coverage::not_measured;
    let _: fn(&Coverage) -> String = Coverage::summary;

    frozen_enum! { Culprit:
        Node(NodeName), Nodes(Group), Path { source: NodeName, target: NodeName, both_ways: bool },
        Groups { from: Group, to: Group, both_ways: bool }, Target(String),
    }
    traits! { Culprit: Clone, Debug, Ord, Display }

    frozen_struct! { Event: sequence: u64, at: Wall, change: Change, incident: Arc<Incident> }
    traits! { Event: Clone, Debug }

    frozen_struct! { Group: label: Option<String>, is_rest: bool, nodes: Vec<NodeName> }
    traits! { Group: Clone, Debug, Ord, Display }

    let _ = |Id(number): Id| -> (u64, Id) { (number, Id(number)) };
    traits! { Id: Copy, Debug, Ord, Hash, Display }

    frozen_struct! { Incident:
        id: Id, kind: Kind, subkind: Option<Subkind>, culprit: Culprit, since: Wall, opened: Wall,
        closed: Option<Wall>, is_replaced: bool, severity: Severity, confidence: Confidence,
        pairs: Pairs, evidence: Vec<String>, summary: String, advice: String, reopened: u32,
    }
    traits! { Incident: Clone, Debug, Eq }
    let _: fn(&Incident) -> &'static str = Incident::kind_name;
    let _: fn(&Incident) -> bool = Incident::is_open;

    traits! { Insight: Debug, Default }
    let _: fn() -> Insight = Insight::new;
    let _: fn(&mut Insight, BTreeMap<Id, Wall>, Now) = Insight::resume;
    let _: fn(&mut Insight, &Snapshot) -> Report = Insight::observe;

    frozen_enum! { Kind:
        BotDown, NodeUnreachable, HostCutOff, InboundBroken, OutboundBroken, Partition, OneWay,
        PathFailing, NodeLossy, GroupLossy, PathLossy, NodeSlow, GroupSlow, PathSlow,
        ObserverUnreliable, CertificateExpiring, NameConflict, TargetUnanswered, VersionSkew,
        OriginalStuck,
    }
    traits! { Kind: Copy, Debug, Ord, Hash }
    let _ = || items::<Kind>(Kind::all());
    let _: fn(Kind) -> &'static str = Kind::as_str;
    let _: fn(Kind) -> Severity = Kind::severity;

    frozen_enum! { MessageKind: Opened, Repeated, Ended }
    traits! { MessageKind: Copy, Debug, Eq }

    frozen_struct! { Pairs:
        sources: Vec<NodeName>, targets: Vec<NodeName>, both_ways: bool, explained: usize,
        contradicting: usize,
    }
    traits! { Pairs: Clone, Debug, Default, Eq }

    frozen_struct! { Report:
        now: Now, verdict: String, is_green: bool, open: Vec<Arc<Incident>>,
        closed: Vec<Arc<Incident>>, events: Vec<Event>, sight: Sight, coverage: Coverage,
    }
    traits! { Report: Clone, Debug }
    let _: fn(&Report, Duration) -> Report = Report::outdated;

    frozen_enum! { Severity: Warning, Critical }
    traits! { Severity: Copy, Debug, Ord, Hash }
    let _: [Severity; 2] = Severity::ALL;
    let _: fn(Severity) -> &'static str = Severity::as_str;

    frozen_struct! { Sight: nodes: usize, visible: usize, ok: usize, failed: usize, unknown: usize }
    traits! { Sight: Copy, Debug, Default, Eq }

    has_variants! { Subkind:
        NodeRefused, LargePacketsLost, ClockWrong, NamesNotResolved, NoNewConnections,
        SomeConnectionsFail, AddressConflict, CertificateExpired, CheckFailed,
    }
    traits! { Subkind: Copy, Debug, Ord, Hash }
    let _: &[Subkind] = Subkind::KINDS;
    let _: fn(Subkind) -> &'static str = Subkind::as_str;
}

#[test]
fn the_additions_up_to_release_0_3_stay() {
    let _: fn(AlertPlanner, u64) -> AlertPlanner = AlertPlanner::with_receiver_bits;

    let _: fn(&Coverage) -> usize = Coverage::not_required;

    let _: fn(&Culprit) -> bool = Culprit::is_shared;

    let _: fn(&Incident) -> Option<&str> = Incident::planned;

    let _: fn(&Insight) -> Arc<pulse::View> = Insight::pulse;

    has_variants! { Subkind:
        BeatsLost, ConnectionsCut, ForbiddenConnection, HostExhausted, LimitExceeded,
        MachinePaused, ManyPairsFail, NeverWorked, NodeNotBack, ShortBreaks, TransfersSlow,
    }

    frozen_enum! { recorded::Weight: Chance, Fault, Suspect }
    traits! { recorded::Weight: Copy, Debug, Ord }

    let _: fn(Option<Duration>) -> Duration = expiry::warning;

    let _: fn(Duration, Duration) -> Duration = canary_bot::insight::pause_after;

    let _: fn(f64, f64, f64) -> bool = recorded::fail_by_chance;
    let _: fn(f64, f64, f64, f64) -> recorded::Weight = recorded::weigh;
}
