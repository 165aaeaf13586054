//! The decision logic of a canary bot. It tracks the state of the mesh and decides what the bot
//! does next. It does no I/O.
//!
//! # The model
//!
//! A [`Core`] is the whole state of one bot in a plain struct. It opens no sockets, reads no clock
//! and spawns no tasks. A driver passes inputs and the current time to it, and executes its
//! outputs:
//!
//! 1. Pass an input: [`Core::handle_request`], [`Core::handle_response`], [`Core::handle_probe`],
//!    [`Core::handle_seeds`], [`Core::handle_listings`], [`Core::handle_pending`],
//!    [`Core::handle_refused`], [`Core::handle_sent_alerts`], [`Core::handle_planned_checks`],
//!    [`Core::handle_check`], [`Core::handle_connect`], [`Core::handle_trace`],
//!    [`Core::handle_timeout`] or [`Core::leave`], each with [`Now`].
//!    [`Core::handle_secured`] and [`Core::handle_unresolved`] need no time.
//! 2. Drain [`Core::poll_output`] and execute each output. Report each probe and each call when it
//!    ends.
//! 3. Sleep until [`Core::poll_timeout`], or until the next input.
//!
//! The same inputs at the same times give the same outputs on every machine: all randomness comes
//! from a seed that is passed at the start. So a simulation runs a mesh of a thousand cores in one
//! thread, faster than real time, and can repeat every run.
//!
//! # What it decides
//!
//! * **Membership.** A [`Record`] holds the name, the target (address) and the incarnation of a
//!   node. A joining node becomes a member once it answers at its target. A member is alive while
//!   there is evidence of it. It is suspected when an attempt to reach it fails, and it is
//!   considered dead if no bot finds newer evidence in time ([`liveness`]).
//! * **Probe schedule.** A pair is this bot and one other node. The bot measures every pair at the
//!   [`Core::pair_interval`], within a budget of probes per second, and records the results in a
//!   [`Pair`].
//! * **Replication.** Each bot publishes one [`Row`] with a cell for each of its pairs. No other
//!   bot writes this row. Rows travel by push-pull gossip, as immutable [`Frame`]s (whole versions)
//!   and [`Patch`]es (changes). A [`Roster`] defines the order of the cells, so a cell needs no
//!   name and takes a few bytes.
//! * **Service checks.** Bots with the same check of a service outside the mesh, such as a name
//!   server, share the work ([`ServiceCheck`]).
//! * **Rules.** A bot connects only to the nodes that it must reach, and tests that it cannot
//!   connect to those that it must not ([`reach`]).
//! * **Views.** Readers get a [`Snapshot`]. It shares rows and pairs instead of copying them.
//!
//! Everything that a peer can make grow has a bound in [`limits`]. [`Refusals`] counts what was
//! refused.
//!
//! `docs/start/concepts.md` explains the terms.

mod check_edits;
mod check_labels;
mod config;
mod context;
mod core;
mod detector;
mod gossip;
mod identity;
pub mod limits;
mod measure;
mod membership;
mod message;
mod never;
mod pair;
mod publisher;
pub mod pulse;
pub mod reach;
mod route;
mod row;
mod service_check;
mod util;

pub use core::freshness::{RowState, Unmeasured, unmeasured};
pub use core::{CheckedBy, Core, MemberView, Snapshot};

pub use check_edits::{CheckEdit, CheckEdits, CheckList, Kept};
pub use check_labels::CheckLabels;
pub use config::{Config, ConfigError, Kind, Setting, Value};
pub use context::counters::{Event, EventKind, Events, Refusal, Refusals};
pub use context::liveness;
pub use context::liveness::Status;
pub use context::log_throttle::LogThrottle;
pub use context::output::{
    BurstId, CallError, CallId, ConnectId, Output, ProbeId, ProbeReport, RequestId, TraceId,
};
pub use context::outside_gossip::OutsideGossip;
pub use identity::{
    Incarnation, Instance, LabelError, Labels, MeshName, MeshNameError, NameError, NodeName,
    Record, Target, TargetError, ZONE, is_invisible,
};
pub use membership::member_list::{ExpectedNode, MemberList};
pub use membership::{JoinFailure, Listing, NotRemoved, SilentAddress, Standing};
pub use message::digest::{Entry, Line, Lines, pack_entries, unpack_entries};
pub use message::{
    Answer, Exchange, Heard, InstanceRange, JoinAnswer, Request, Response, RowNews, Suspicion,
};
pub use pair::baseline::{is_slow, is_unusual};
pub use pair::packets::Packets;
pub use pair::series::{Attempt, BothEnds, KernelTiming, Outcome, Series, Timing};
pub use pair::{Detail, Pair};
pub use route::ecmp::flows::{FlowTable, TraceTurn};
pub use route::ecmp::search::SearchOrder;
pub use row::addresses;
pub use row::cell::{Cell, Failure, PackError, Reader, State, put_varint};
pub use row::check_kind::{CheckKind, CheckProfile, CheckTarget};
pub use row::check_path::{self, CheckReport};
pub use row::entries::{RowEntry, Topic};
pub use row::latency_code::{JitterCode, LatencyCode};
pub use row::notes::CheckNote;
pub use row::ping_loss;
pub use row::roster::{PackedRoster, Roster, RosterId};
pub use row::route::ecmp_ports::{FailingPorts, PortResult, PortShare};
pub use row::route::flow_counts::{FlowCount, PairCounts, SearchCounts};
pub use row::route::trace::{DatedTrace, Flow, Hop, NoTrace, Route, Trace, TraceEnd};
pub use row::section::alerts::{SentAlert, SentAlerts};
pub use row::section::attempts::{Attempts, Flaw};
pub use row::section::failure_detail::FailureDetail;
pub use row::section::lost::Lost;
pub use row::section::pending_joins::PendingJoin;
pub use row::section::reach::{Breach, NeverOutcome, ReachOutcome};
pub use row::section::refused_hosts::{Client, RefusedFor, RefusedHost, name_taken};
pub use row::section::release::Release;
pub use row::section::removal::End;
pub use row::section::slower::Delay;
pub use row::section::slower::Slower;
pub use row::section::tls::Secured;
pub use row::service_check::{
    CheckId, CheckResult, CheckState, CheckTextError, HostChecks, ServiceCheck,
};
pub use row::site::Site;
pub use row::{CellNews, CellView, Frame, Merge, Patch, Row, Version};
pub use service_check::schedule::PlannedCheck;
pub use util::duration::parse_duration;
pub use util::hash::{rendezvous, stable_hash};
pub use util::histogram::{BUCKETS_SECONDS, Histogram, NATIVE_SCHEMA, Native, Summary};
pub use util::secret::Secret;
pub use util::time::{ActiveTime, Moment, Now, Time, Wall};
pub use util::token_bucket::Bucket;
pub use util::{joiners, one_line};
