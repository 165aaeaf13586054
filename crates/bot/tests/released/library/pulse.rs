//! The results of the pulse.

use canary_bot::insight::pulse;

use super::*;

#[test]
fn a_program_can_read_the_pulse() {
    frozen_enum! { Counter:
        Allowance, Backlog, Checksum, ConntrackFull, ConntrackRace, Damaged, LinkDown, ListenQueue,
        NeighboursFull, ReceiveQueue, ReversePath, SendQueue,
    }
    traits! { Counter: Copy, Debug, Ord }
    let _: [Counter; 12] = Counter::ALL;

    frozen_enum! { Hindrance: NoPeers, Overload, Proxies }
    traits! { Hindrance: Copy, Debug, Eq }

    frozen_struct! { IdleLimit: dropped: Option<Duration>, survived: Duration }
    traits! { IdleLimit: Copy, Debug, Default, Ord }

    has_fields! { pulse::Break:
        at: Wall, kind: pulse::BreakKind, length: Duration, location: pulse::Location, number: u64,
        text: String,
    }
    traits! { pulse::Break: Clone, Debug }

    has_variants! { pulse::BreakKind:
        Cut, MachinePaused, Partial, ProcessPaused, ServiceCut, Stalled,
    }
    traits! { pulse::BreakKind: Copy, Debug, Ord }
    let _: &[pulse::BreakKind] = pulse::BreakKind::ALL;
    let _: fn(pulse::BreakKind) -> &'static str = pulse::BreakKind::as_str;

    has_fields! { pulse::Fact:
        kind: pulse::FactKind, location: pulse::Location, since: Wall, text: String, until: Wall,
    }
    traits! { pulse::Fact: Clone, Debug, Eq }

    has_variants! { pulse::FactKind:
        Bursts, Counter(Counter), CountersHidden, IdleTimeout(Duration), Latency, Loss, Watched,
    }
    traits! { pulse::FactKind: Copy, Debug, Ord }
    let _: fn(pulse::FactKind) -> &'static str = pulse::FactKind::as_str;

    has_variants! { pulse::Location:
        Between(String), Everywhere, Group(Option<String>, Vec<NodeName>), Node(NodeName),
        Path([NodeName; 2]), Sides([Vec<NodeName>; 2]),
    }
    traits! { pulse::Location: Clone, Debug, Ord }
    let _: fn(&pulse::Location) -> Option<String> = pulse::Location::label;
    let _: fn(&pulse::Location) -> &[NodeName] = pulse::Location::nodes;
    let _: fn(&pulse::Location) -> &'static str = pulse::Location::scope;

    has_fields! { pulse::View:
        breaks: Vec<Arc<pulse::Break>>, facts: Vec<pulse::Fact>,
        own_breaks: BTreeMap<pulse::BreakKind, u64>,
    }
    traits! { pulse::View: Clone, Debug, Default }

    let _: fn(Hindrance) -> &'static str = pulse::hindrance_text;
    let _: fn(&str, IdleLimit) -> String = pulse::idle_text;
}
