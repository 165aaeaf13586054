//! The public library: this module compiles as long as everything that a program can reach from
//! `canary_bot` is as it was released. A type that has no name in `canary_bot` is named through its
//! own crate. Such a type may be renamed, but not changed.
//!
//! If this no longer compiles, programs of users do not compile either. Do not adapt the test:
//! "Change the library" in crates/bot/README.md says where new things go.

#![expect(clippy::type_complexity, reason = "signatures are spelled out")]

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::ops::{Add, AddAssign};
use std::path::PathBuf;
use std::pin::Pin;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use canary_bot::insight::{
    AlertMessage, AlertPlanner, Change, Confidence, Coverage, Culprit, Event, Group, Id, Incident,
    Insight, Kind, MessageKind, Pairs, Report, Severity, Sight, Subkind, limits,
};
use canary_bot::origin::{DialError, Origin, OriginError};
use canary_bot::tls::{
    CertificateDer, ClientAuth, Facts, Material, Materials, Mode, PeerNames, PlainText, Set,
    SharedError, TlsError, Validity,
};
use canary_bot::{
    AlertProtocol, AlertReceiver, Attempt, Bot, Builder, Config, Content, End, Failure, Guard,
    HistoryConfig, Labels, Live, MemberView, Metrics, MetricsLevel, NodeName, Pair, Protocol, Push,
    PushProtocol, Reader, Record, Row, Seed, Snapshot, StartError, State, Status, Target, Timing,
    Token, Tokens,
};
use canary_core::pulse::{Counter, Hindrance, IdleLimit};
use canary_core::reach::{
    Limits, Need, Role, Rule, RuleError, RuleId, RuleKind, Rules, Side, TooManyRules,
};
use canary_core::{
    Attempts, BothEnds, Breach, Cell, CellNews, CellView, CheckId, CheckKind, CheckNote,
    CheckResult, CheckState, CheckTextError, CheckedBy, Client, ConfigError, DatedTrace, Delay,
    Detail, EventKind, Events, ExpectedNode, FailingPorts, FailureDetail, Flaw, Flow, Frame,
    Histogram, Hop, HostChecks, Incarnation, Instance, JitterCode, JoinFailure, KernelTiming,
    LabelError, LatencyCode, Lost, MemberList, Merge, MeshName, MeshNameError, NameError, Native,
    NeverOutcome, NoTrace, NotRemoved, Now, PackError, PackedRoster, Patch, PendingJoin, PortShare,
    ProbeKind, ReachOutcome, Refusal, Refusals, RefusedFor, RefusedHost, Release, Roster, RosterId,
    Route, RowEntry, RowState, Secured, SentAlert, SentAlerts, Series, ServiceCheck, Setting,
    SilentAddress, Slower, Standing, Summary, TargetError, Time, Topic, Trace, TraceEnd,
    Unmeasured, Value, Wall,
};
use canary_net::token::Verdict;
use canary_net::{Failures, IpNet, RefusedClient, RefusedClients, Reloads, Stats, TokenError};
use canary_node::{
    Check, CheckError, CheckSetting, CheckSettingError, ChecksError, DescribeError, Described,
    Direction, Forbidden, Historian, Mark, Meter, NodeStats, Part, Platform, Recall, RecallError,
    Traffic, WayBack,
};
use http::HeaderValue;
use http_body_util::Full;
use hyper::client::conn::http1::SendRequest;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::UnixTime;
use rustls::{ClientConfig, ServerConfig};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The struct has these public fields. It may have others.
macro_rules! has_fields {
    ($name:ty: $($field:ident: $kind:ty),* $(,)?) => {
        let _ = |value: $name| {
            $(let _: $kind = value.$field;)*
        };
    };
}

/// The struct has exactly these fields: a literal without `..` compiles.
macro_rules! frozen_struct {
    ($name:ty: $($field:ident: $kind:ty),* $(,)?) => {{
        has_fields! { $name: $($field: $kind),* }
        type This = $name;
        let _ = |$($field: $kind),*| This { $($field),* };
    }};
}

/// The enum has these variants, with exactly these fields. It may have others.
macro_rules! has_variants {
    ($name:ty: $(
        $variant:ident $(($($kind:ty),*))? $({ $($field:ident: $field_kind:ty),* })?
    ),* $(,)?) => {{
        type This = $name;
        $(
            $(let _: fn($($kind),*) -> This = This::$variant;)?
            let _ = |$($($field: $field_kind),*)?| This::$variant $({ $($field),* })?;
        )*
    }};
}

/// The enum has exactly these variants: a match without an arm `_` compiles.
macro_rules! frozen_enum {
    ($name:ty: $($variant:ident $(($($kind:tt)*))? $({ $($field:tt)* })?),* $(,)?) => {{
        has_variants! { $name: $($variant $(($($kind)*))? $({ $($field)* })?),* }
        type This = $name;
        let _ = |value: This| match value {
            $(This::$variant { .. } => {})*
        };
    }};
}

/// The type has these traits, and threads can share it.
macro_rules! traits {
    ($name:ty: $($bound:path),* $(,)?) => {{
        fn has<T: Send + Sync + 'static $(+ $bound)*>() {}
        has::<$name>();
    }};
}

mod bots;
mod cluster;
mod incidents;
mod pairs;
mod pulse;
mod routes_and_checks;
mod rows;
mod rules;
mod security;
mod settings;
mod silences;
mod snapshots;

/// A future that `tokio::spawn` accepts.
fn task<T>(_: impl Future<Output = T> + Send) {}

fn items<T>(_: impl Iterator<Item = T>) {}
