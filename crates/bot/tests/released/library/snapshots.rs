//! Snapshots: members, events and time.

use super::*;

#[test]
fn a_program_can_read_the_mesh() {
    frozen_struct! { canary_core::Event: sequence: u64, wall: Wall, kind: EventKind }
    traits! { canary_core::Event: Clone, Debug, PartialEq }

    frozen_enum! { EventKind:
        Joined(NodeName), Restarted(NodeName), Suspected(NodeName), Died(NodeName),
        Revived(NodeName), Left(NodeName), Missing(NodeName), Removed(NodeName, Arc<str>),
        Forgotten(NodeName), PathFailed(NodeName, Failure), PathRecovered(NodeName),
        Stalled(Duration), Isolated, Heard, NameConflict(String), NameRegained, NotLetIn(String),
    }
    traits! { EventKind: Clone, Debug, PartialEq }

    traits! { Events: Clone, Debug, Default }
    let _: fn(&mut Events, fn(u64) -> Arc<canary_core::Event>) -> &Arc<canary_core::Event> =
        Events::push;
    let _: fn(&mut Events, u64) = Events::skip;
    let _: fn(&Events) -> u64 = Events::next;
    let _ = |events: &Events| items::<&Arc<canary_core::Event>>(events.iter());
    let _ = |events: &Events, old: fn(&Arc<canary_core::Event>) -> bool| {
        items::<&Arc<canary_core::Event>>(events.after(old));
    };
    let _ =
        |events: &Events, sequence: u64| items::<&Arc<canary_core::Event>>(events.since(sequence));

    frozen_struct! { ExpectedNode:
        record: Arc<Record>, silence: Duration, usual: Option<LatencyCode>,
    }
    traits! { ExpectedNode: Clone, Debug, Eq }

    let _ =
        |Incarnation(number): Incarnation| -> (u64, Incarnation) { (number, Incarnation(number)) };
    traits! { Incarnation: Copy, Debug, Ord, Hash }
    let _: fn(Incarnation) -> Incarnation = Incarnation::next;
    let _: fn(Incarnation) -> bool = Incarnation::is_inflated;
    let _: fn(Incarnation, bool) -> bool = Incarnation::is_believable;
    let _: fn(Incarnation, Incarnation) -> bool = Incarnation::can_be_outdone_by;

    let _ = |Instance(number): Instance| -> (u64, Instance) { (number, Instance(number)) };
    traits! { Instance: Copy, Debug, Ord, Hash, Display }

    frozen_struct! { JoinFailure: target: Target, failure: Option<Failure>, since: Time }
    traits! { JoinFailure: Clone, Debug, Eq }

    frozen_struct! { MemberList: expected: Vec<ExpectedNode>, ended: Vec<(Instance, Duration)> }
    traits! { MemberList: Clone, Debug, Default, Eq }

    frozen_struct! { MemberView:
        record: Arc<Record>, status: Status, since: Time, evidence_at: Time, proven: bool,
        known: bool, expected: bool, pair: Arc<Pair>, interval: Duration, takes_part: bool,
        results_valid_for: Option<Duration>, reports_missing: bool, row: Option<Arc<Row>>,
        row_holds_at: Time, row_holds: bool, row_is_of_before: bool, version: u64,
    }
    traits! { MemberView: Clone, Debug }
    let _: fn(&MemberView) -> bool = MemberView::is_listed;

    frozen_enum! { NotRemoved: Unknown, Lives, Busy }
    traits! { NotRemoved: Copy, Eq, Error }

    frozen_struct! { Now: time: Time, wall: Wall }
    traits! { Now: Copy, Debug, Default, Eq }

    frozen_struct! { Record:
        mesh: MeshName, name: NodeName, target: Target, labels: Labels, incarnation: Incarnation,
        instance: Instance,
    }
    traits! { Record: Clone, Debug, Eq }
    let _: fn(&Record) -> (Incarnation, Instance) = Record::succession;

    frozen_enum! { Refusal:
        NotAdmitted, NotMe, MembersFull, IntroducerFull, UnprovenFull, InstanceTaken, OtherMesh,
        JoinsFull, JoinUnreachable, NameTaken, ChecksFull, IndirectProbesFull, ExchangesFull,
        GossipRate, UnprovenDial, BroadcastsFull, Unreadable, RowUnknown, RowOld, RowsFull,
        RowMismatch, RosterUnwanted, SeedsFull, ProbeDiscarded, MeasuresFull,
    }
    traits! { Refusal: Copy, Debug, Ord }
    let _: &[Refusal] = Refusal::ALL;
    let _: fn(Refusal) -> &'static str = Refusal::as_str;

    traits! { Refusals: Copy, Debug, Default, Eq }
    let _: fn(&mut Refusals, Refusal) = Refusals::count;
    let _: fn(&Refusals, Refusal) -> u64 = Refusals::of;
    let _ = |refusals: &Refusals| items::<(Refusal, u64)>(refusals.iter());

    frozen_enum! { RowState: Current, Outdated, Silent, Dead }
    traits! { RowState: Copy, Debug, Eq }
    let _: fn(RowState) -> bool = RowState::is_heard;
    let _: fn(RowState) -> Option<Unmeasured> = RowState::unmeasured;

    frozen_struct! { SilentAddress:
        address: Target, source: Target, since: Time, left: Option<NodeName>,
    }
    traits! { SilentAddress: Clone, Debug, Eq }

    frozen_struct! { Snapshot:
        now: Now, me: Arc<Record>, own_row: Option<Arc<Row>>, members: Vec<MemberView>,
        standing: Standing, isolated: bool, targets: Vec<(Target, bool)>, unproven: usize,
        silent_addresses: Vec<SilentAddress>, settled: bool, unconfirmed: usize,
        ended: Arc<BTreeMap<Instance, Time>>, join_problems: Vec<(Target, String)>,
        join_failures: Vec<JoinFailure>, pair_interval: Duration, planned_interval: Duration,
        publish_interval: Duration, refusals: Refusals, schedule_delay: Histogram,
        stalled: Duration, events: Events,
    }
    traits! { Snapshot: Clone, Debug }
    let _: fn(&Snapshot) -> bool = Snapshot::has_failed_check;
    let _: fn(&Snapshot) -> BTreeMap<ServiceCheck, CheckedBy> = Snapshot::checks;
    let _: for<'a> fn(&'a Snapshot, &NodeName) -> Option<&'a MemberView> = Snapshot::member;
    let _ = |snapshot: &Snapshot| items::<&MemberView>(snapshot.nodes());
    let _ = |snapshot: &Snapshot| items::<&MemberView>(snapshot.present());
    let _ = |snapshot: &Snapshot| items::<&MemberView>(snapshot.membership());
    let _ = |snapshot: &Snapshot| items::<(&NodeName, &PendingJoin)>(snapshot.pending());
    let _: fn(&Snapshot, &MemberView) -> bool = Snapshot::measures;
    let _: fn(&Snapshot) -> BTreeSet<&Target> = Snapshot::stuck;
    let _: fn(&Snapshot) -> MemberList = Snapshot::member_list;
    let _: fn(&Snapshot) -> Option<&Target> = Snapshot::name_conflict;
    let _: fn(&Snapshot, &MemberView) -> RowState = Snapshot::row_state;
    let _: fn(&Snapshot, Option<&MemberView>, Option<&MemberView>) -> Duration =
        Snapshot::success_valid_for;

    frozen_enum! { Standing: Starting, Member, Yielded(Arc<Record>) }
    traits! { Standing: Clone, Debug }

    frozen_enum! { Status: Alive, Suspect, Dead, Left }
    traits! { Status: Copy, Debug, Ord, Hash }
    let _: fn(Status) -> bool = Status::is_present;
    let _: fn(Status) -> &'static str = Status::as_str;

    traits! { Time: Copy, Debug, Default, Ord, Hash, Add<Duration, Output = Time> }
    let _: Time = Time::ZERO;
    let _: fn(u64) -> Time = Time::from_micros;
    let _: fn(Time) -> u64 = Time::micros;
    let _: fn(Time, Time) -> Duration = Time::since;
    let _: fn(Time, Duration) -> Time = Time::back;

    frozen_enum! { Unmeasured: SourceDead, SourceSilent, SourceBusy, Never, Old }
    traits! { Unmeasured: Copy, Debug, Ord, Hash }
    let _: [Unmeasured; 5] = Unmeasured::ALL;
    let _: fn(Unmeasured) -> &'static str = Unmeasured::as_str;

    traits! { Wall: Copy, Debug, Default, Ord, Hash, Display }
    let _: fn(u64) -> Wall = Wall::from_unix_millis;
    let _: fn(Wall) -> u64 = Wall::unix_millis;
    let _: fn(Wall, Wall) -> Duration = Wall::since;
    let _: fn(Wall, Duration) -> Wall = Wall::back;
}

#[test]
fn the_additions_up_to_release_0_3_stay() {
    let _ = |mesh: &Snapshot, node: &Record| -> bool { mesh.crowded()(node) };
    let _: fn(&Snapshot, &Record) -> bool = Snapshot::dials;
    let _: fn(&Snapshot) -> bool = Snapshot::is_busy;
    let _: fn(&Snapshot) -> &Rules = Snapshot::rules;

    let _: fn(&Events<u8, 4>) -> u64 = Events::next;
    let _: fn(&mut Events<u8, 4>, u64) = Events::skip;
}
