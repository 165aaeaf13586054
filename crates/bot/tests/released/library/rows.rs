//! The results that other bots publish.

use super::*;

#[test]
fn a_program_can_read_rows() {
    frozen_struct! { Cell: state: State, age_ticks: u32, loss: u8, retransmissions: u8 }
    traits! { Cell: Copy, Debug, Default, Eq }
    let _: fn(&Cell) -> Duration = Cell::age;
    let _: fn(&Cell) -> f64 = Cell::loss_ratio;

    frozen_struct! { CellNews:
        place: usize, cell: Cell, note: Option<FailureDetail>, attempted: Time, is_patch: bool,
        lost: Lost,
    }
    traits! { CellNews: Copy, Debug }

    frozen_struct! { CellView<'static>:
        target: &'static NodeName, cell: Cell, note: Option<FailureDetail>, wall: Wall, lost: Lost,
    }
    traits! { CellView<'static>: Clone, Debug }

    traits! { Client: Copy, Debug, Ord, Hash, Display }
    let _: fn(IpAddr) -> Client = Client::of;

    frozen_struct! { canary_core::End: instance: Instance, why: Arc<str> }
    traits! { canary_core::End: Clone, Debug, Eq }

    has_variants! { FailureDetail: Accepted, Gateway, LargeLost(Option<u16>), Intermittent }
    traits! { FailureDetail: Copy, Debug, Ord, Hash }
    let _: fn(FailureDetail) -> &'static str = FailureDetail::as_str;
    let _: fn(FailureDetail) -> Option<u16> = FailureDetail::packet_bytes_max;
    let _: fn(FailureDetail) -> bool = FailureDetail::is_large_lost;

    traits! { Frame: Debug, Eq }
    let _: fn(Frame, &HostChecks, Time) -> Frame = Frame::with_checks;
    let _: fn(u64, RosterId, Wall, &[Cell]) -> Frame = Frame::new;
    let _: fn(u64, RosterId, Wall, [(u32, &'static [u8]); 1]) -> Result<Frame, PackError> =
        Frame::from_sections;
    let _ = |frame: &Frame| items::<(u32, Cow<'_, [u8]>)>(frame.sections());
    let _: fn(Frame, Option<Release>) -> Frame = Frame::with_release;
    let _: fn(Frame, Vec<PendingJoin>) -> Frame = Frame::with_pending;
    let _: fn(Frame, Option<Secured>) -> Frame = Frame::with_secured;
    let _: fn(Frame, [(ProbeKind, Vec<Cell>); 1]) -> Frame = Frame::with_series;
    let _: fn(Frame, &[canary_core::End]) -> Frame = Frame::with_ends;
    let _: fn(&Frame) -> Vec<canary_core::End> = Frame::ends;
    let _: fn(Frame, Option<&[Instance]>) -> Frame = Frame::with_unlisted;
    let _: fn(&Frame) -> Option<Vec<Instance>> = Frame::unlisted;
    let _: fn(Frame, &[RefusedHost], Time) -> Frame = Frame::with_refused;
    let _: fn(Frame, Option<Duration>) -> Frame = Frame::with_unresolved;
    let _: fn(Frame, Option<&[Slower]>) -> Frame = Frame::with_slower;
    let _: fn(&Frame) -> Option<Vec<Slower>> = Frame::slower;
    let _: fn(Frame, [(u32, FailureDetail); 1]) -> Frame = Frame::with_notes;
    let _: fn(Frame, [(u32, Lost); 1]) -> Frame = Frame::with_lost;
    let _ = |frame: &Frame| items::<ProbeKind>(frame.kinds());
    let _: fn(&Frame) -> Option<Secured> = Frame::secured;
    let _: fn(&Frame) -> Option<Duration> = Frame::unresolved;
    let _: fn(&Frame) -> Option<&Release> = Frame::release;
    let _: fn(&Frame) -> &[PendingJoin] = Frame::pending;
    let _: fn(&Frame) -> u64 = Frame::version;
    let _: fn(&Frame) -> RosterId = Frame::roster;
    let _: fn(&Frame) -> Wall = Frame::wall;
    let _: fn(&Frame) -> usize = Frame::cells_len;
    let _: fn(Frame, Option<&SentAlerts>, Time) -> Frame = Frame::with_sent_alerts;
    let _: fn(Frame, &[(u32, Duration, &Trace)], &[(u32, Duration, PortShare)]) -> Frame =
        Frame::with_routes;

    traits! { JitterCode: Copy, Debug, Ord }
    let _: fn(Duration) -> JitterCode = JitterCode::encode;
    let _: fn(JitterCode) -> Duration = JitterCode::decode;
    let _: fn(JitterCode) -> u8 = JitterCode::get;
    let _: fn(u8) -> Option<JitterCode> = JitterCode::from_raw;

    traits! { LatencyCode: Copy, Debug, Ord }
    let _: fn(Duration) -> LatencyCode = LatencyCode::encode;
    let _: fn(LatencyCode) -> Duration = LatencyCode::decode;
    let _: fn(LatencyCode) -> u16 = LatencyCode::get;
    let _: fn(u16) -> Option<LatencyCode> = LatencyCode::from_raw;

    frozen_enum! { Merge: Taken, Known, Gap }
    traits! { Merge: Copy, Debug, Eq }

    frozen_enum! { PackError: Short, Tag, Range, Count, Long, Order }
    traits! { PackError: Copy, Eq, Error }

    traits! { PackedRoster: Clone, Debug, Eq }
    let _: fn(Vec<u8>) -> Result<PackedRoster, PackError> = PackedRoster::read;
    let _: fn(&PackedRoster) -> RosterId = PackedRoster::id;
    let _: fn(&PackedRoster) -> &[u8] = PackedRoster::as_bytes;
    let _: fn(&PackedRoster, [&'static NodeName; 1]) -> Arc<Roster> = PackedRoster::unpack;

    traits! { Patch: Debug, Eq }
    let _: fn(u64, Wall, &[(u32, Cell)]) -> Patch = Patch::new;
    let _: fn(Patch, bool) -> Patch = Patch::with_urgency;
    let _: fn(Patch, [(u32, FailureDetail); 1]) -> Patch = Patch::with_notes;
    let _: fn(&Patch) -> bool = Patch::is_urgent;
    let _: fn(u64, Wall, [(u32, &'static [u8]); 1]) -> Result<Patch, PackError> =
        Patch::from_sections;
    let _ = |patch: &Patch| items::<(u32, Cow<'_, [u8]>)>(patch.sections());
    let _: fn(&Patch) -> u64 = Patch::version;
    let _: fn(&Patch) -> Wall = Patch::wall;
    let _: fn(&Patch) -> usize = Patch::cells_len;

    frozen_struct! { PendingJoin: target: Target, unanswered: u32 }
    traits! { PendingJoin: Clone, Debug, Eq }
    let _: fn(&PendingJoin) -> bool = PendingJoin::is_stuck;

    has_variants! { RefusedFor:
        Other, TokenMissing, TokenWrong, CertificateExpired(Wall), CertificateEarly,
        CertificateMissing, AuthorityUnknown, CertificateInvalid, Distrusts, Plain, Impostor,
        OtherMesh, Unreachable,
    }
    traits! { RefusedFor: Copy, Debug, Ord, Hash }
    let _: fn(RefusedFor) -> bool = RefusedFor::is_of_a_bot;

    frozen_struct! { RefusedHost:
        client: Client, is_proxy: bool, why: RefusedFor, since: Time, node: Option<NodeName>,
    }
    traits! { RefusedHost: Clone, Debug, Eq }

    traits! { Release: Clone, Debug, Ord, Hash, Display }
    let _: fn(&str) -> Option<Release> = Release::new;
    let _: fn(&Release) -> &str = Release::as_str;

    traits! { Roster: Debug, Eq }
    let _: fn([NodeName; 1]) -> Arc<Roster> = Roster::new;
    let _: fn(&Roster) -> RosterId = Roster::id;
    let _: fn(&Roster) -> &[NodeName] = Roster::names;
    let _: fn(&Roster, &NodeName) -> Option<usize> = Roster::position;
    let _: fn(&Roster) -> PackedRoster = Roster::pack;

    let _ = |RosterId(number): RosterId| -> (u128, RosterId) { (number, RosterId(number)) };
    traits! { RosterId: Copy, Debug, Ord, Hash, Display }

    traits! { Row: Clone, Debug }
    let _: fn(&Row) -> Option<HostChecks> = Row::checks;
    let _: fn(Arc<Frame>, Option<Arc<Roster>>, Duration, Time) -> Row = Row::new;
    let _: fn(&Row) -> u64 = Row::version;
    let _: fn(&Row, Time) -> Duration = Row::age;
    let _: fn(&Row, Time) -> Duration = Row::frame_age;
    let _: fn(&Row, Now) -> i64 = Row::clock_offset_millis;
    let _: fn(&Row) -> Vec<RefusedHost> = Row::refused;
    let _: fn(&Row) -> &Arc<Frame> = Row::frame;
    let _: fn(&Row) -> &[Arc<Patch>] = Row::patches;
    let _: fn(&Row) -> Option<&Arc<Roster>> = Row::roster;
    let _: fn(&mut Row, &Arc<Roster>) -> Result<(), PackError> = Row::supply;
    let _: fn(&mut Row, &Arc<Patch>, Duration, Time) -> Merge = Row::extend;
    let _: fn(&Row, &NodeName) -> Option<Cell> = Row::cell_of;
    let _: for<'a> fn(&'a Row, &NodeName) -> Option<CellView<'a>> = Row::view_of;
    let _: fn(&Row, ProbeKind) -> Vec<CellView<'_>> = Row::series;
    let _ = |row: &Row, since: u64| items::<CellNews>(row.news(since));
    let _: fn(&Row) -> Vec<CellView<'_>> = Row::cells;
    let _: fn(&Row) -> Option<SentAlerts> = Row::sent_alerts;
    let _: fn(&Row, Time) -> Vec<DatedTrace> = Row::routes;
    let _ = |row: &Row| items::<FailingPorts>(row.failing_ports());

    frozen_struct! { Secured: version: u16, group: u16, expires: u64 }
    traits! { Secured: Copy, Debug, Eq }
    let _: fn(&Secured) -> Cow<'static, str> = Secured::version_name;
    let _: fn(&Secured) -> Cow<'static, str> = Secured::group_name;

    frozen_struct! { SentAlert: incident: u64, at: Time, is_open: bool, is_seen: bool }
    traits! { SentAlert: Copy, Debug, Eq }

    frozen_struct! { SentAlerts: receiver: u64, alerts: Vec<SentAlert> }
    traits! { SentAlerts: Clone, Debug, Default, Eq }
    let _: fn(&SentAlerts, &SentAlerts) -> bool = SentAlerts::says_the_same;

    frozen_struct! { Slower: place: u32, suspicion: u8, usual: LatencyCode, delay: Option<Delay> }
    traits! { Slower: Copy, Debug, Eq }

    frozen_enum! { State:
        Unknown,
        Ok { total: LatencyCode, request: Option<LatencyCode>, jitter: Option<JitterCode> },
        Failed(Failure),
    }
    traits! { State: Copy, Debug, Default, Eq }
}

#[test]
fn a_row_returns_the_series_of_its_frame() {
    let roster = Roster::new(["owl".parse().unwrap()]);
    let kind = ProbeKind::new(1);
    let failed = Cell { state: State::Failed(Failure::Timeout), ..Cell::default() };
    let frame = Frame::new(1, roster.id(), Wall::default(), &[Cell::default()]);
    let frame = Arc::new(frame.with_series([(kind, vec![failed])]));
    assert_eq!(frame.kinds().collect::<Vec<_>>(), [kind]);
    let row = Row::new(frame, Some(roster), Duration::ZERO, Time::ZERO);
    assert_eq!(row.series(kind).iter().map(|view| view.cell).collect::<Vec<_>>(), [failed]);
}

#[test]
fn the_additions_up_to_release_0_3_stay() {
    let _: fn(&Row) -> Option<Attempts> = Row::attempts;
    let _: fn(&Row) -> Option<Duration> = Row::certificate_lifetime;
    let _: fn(&Row, &ServiceCheck) -> Option<CheckNote> = Row::check_note;
    let _: fn(&Row, Topic, Time) -> Option<(&[u8], Duration)> = Row::entry;
    let _: fn(&Row) -> &[u8] = Row::long_attempts;
    let _: fn(&Row) -> Option<Vec<(NodeName, u64)>> = Row::peer_certificates;
    let _: fn(&Row) -> Option<ReachOutcome> = Row::reach;
    let _: fn(Row, &Arc<Rules>) -> Row = Row::with_rules;

    frozen_struct! { Attempts:
        count: u32, flaws: Vec<(u32, Duration, Flaw)>, span: Duration, wake_ups: (u32, u32),
    }
    traits! { Attempts: Clone, Debug, Default, Eq }

    frozen_enum! { Flaw:
        Failed(Failure), Retransmitted, Slow { total: LatencyCode, usual: LatencyCode },
    }
    traits! { Flaw: Copy, Debug, Eq }

    let _: fn(Frame, &Attempts) -> Frame = Frame::with_attempts;
    let _: fn(Frame, RowEntry) -> Frame = Frame::with_entry;
    let _: fn(Frame, Vec<(u32, u64)>) -> Frame = Frame::with_peer_certificates;
    let _: fn(Frame, &ReachOutcome, Time) -> Frame = Frame::with_reach;

    traits! { RowEntry: Clone, Debug, Eq }
    let _: fn(Topic, Vec<u8>) -> Option<RowEntry> = RowEntry::new;
    let _: fn(Duration) -> Option<RowEntry> = RowEntry::of_certificate;
    let _ = |notes: Vec<(&ServiceCheck, &CheckNote)>| -> Option<RowEntry> {
        RowEntry::of_checks(notes)
    };

    has_variants! { Topic:
        Addresses, Calm, Certificate, Checks, Cluster, Deliveries, Networks, PingLoss, Pulse,
        Restarts, Returning, Settings, Silences,
    }
    traits! { Topic: Copy, Debug, Ord }
}
