//! Limits and times, with their reasons.

use std::time::Duration;

/// How often to observe. A shorter interval shows nothing new, because rows change every few
/// seconds.
pub const OBSERVE_INTERVAL: Duration = Duration::from_secs(1);

/// Findings tracked at once, open incidents included. Additional ones are ignored, unless they can
/// replace a less severe one.
pub const OPEN_MAX: usize = 64;
/// Closed incidents that are kept, newest first.
pub const CLOSED_MAX: usize = 128;
/// How long a closed incident is kept.
pub const CLOSED_KEPT: Duration = Duration::from_secs(24 * 3600);
/// Events that are kept. A reader that is further behind misses some, and detects this by their
/// sequence numbers.
pub const EVENTS_MAX: usize = 256;

/// Limits nothing. It is kept for programs that name it.
#[doc(hidden)]
pub const QUALITY_PAIRS_MAX: usize = 1_200 * 1_200;

/// The most causes that one observation finds.
pub(crate) const CAUSES_MAX: usize = 48;
/// The same for loss, and for slowness. Each takes another search. As many may have ended.
pub(crate) const FITTED_CAUSES_MAX: usize = 6;
/// In a mesh with more nodes, groups without a label are searched from one start only. Each start
/// takes time for every pair.
pub(crate) const REGROUPED_MAX: usize = 256;
/// The most groups without a label between which one cause may be.
pub(crate) const SHARED_PARTS_MAX: usize = 8;
/// An open incident with more failing pairs than this is not compared with its rivals again.
pub(crate) const COMPARED_PAIRS_MAX: usize = 2_000;
/// The most candidates of one shape that are scored in one round: those with the most unexplained
/// failures.
pub(crate) const CANDIDATES_MAX: usize = 16;
/// The most bridges of one cut: nodes that reach both sides.
pub(crate) const BRIDGES_MAX: usize = 32;
/// The most groups on the larger side of a block that are reported separately.
pub(crate) const PARTS_MAX: usize = 3;
/// How often the side of a block may change while the search looks for the best explanation.
pub(crate) const REFINEMENTS_MAX: usize = 16;
/// A label with more values than this identifies nodes rather than groups.
pub(crate) const GROUPS_MAX: usize = 64;
/// The most groups of all labels. Keys are read in order of their names, and a key with too many
/// values for the remaining room makes no groups.
pub(crate) const ALL_GROUPS_MAX: usize = 256;

/// An unreachable node counts as alive if there is evidence of it from at least this long after its
/// first failure. An attempt that fails may begin a moment before the fault.
pub(crate) const ALIVE_AFTER: Duration = Duration::from_secs(2);

/// How long a published change takes to arrive. A source publishes at once that a pair works again.
/// So if a failure stands for longer than this, the next attempt failed, too.
pub(crate) const PROPAGATION: Duration = Duration::from_secs(2);
/// Cells, counts and checks round their times, so the times of one attempt differ by up to this much.
pub const TIME_ERROR: Duration = Duration::from_secs(1);
/// After this time a cause is stated even if results are still missing, with low confidence.
pub(crate) const RESULTS_MISSING_MAX: Duration = Duration::from_secs(120);
/// The longest time that an attempt to measure a pair takes, by default.
pub(crate) const ATTEMPT: Duration = Duration::from_secs(3);
/// A repair is known within this time: the next attempt has ended by then, and is published.
pub const REPAIR_KNOWN_WITHIN: Duration = ATTEMPT.saturating_add(PROPAGATION);
/// After a failure, the source repeats the attempt twice within this time.
pub(crate) const REPEATED_WITHIN: Duration = Duration::from_millis(2500);

/// A cause is stated once it has explained the matrix for this long: by then all rows that the
/// fault changes have arrived.
pub(crate) const LASTS_MIN: Duration = Duration::from_secs(4);
/// A cause that blames other nodes from second to second must last this many times as long.
pub(crate) const UNSETTLED_FACTOR: u32 = 3;
/// Without evidence for this long, an unstated finding is dropped and an incident seems over.
pub(crate) const GAP: Duration = Duration::from_secs(3);
/// Like [`LASTS_MIN`], for what nodes report about themselves with their next frame.
pub(crate) const REPORTED_LASTS_MIN: Duration = Duration::from_secs(8);
/// An incident is closed after this time without evidence.
pub const CLOSE_AFTER: Duration = Duration::from_secs(10);
/// An incident that comes back within this time after it was closed is the same one.
pub const REOPENED_WITHIN: Duration = Duration::from_secs(600);
/// After a restart of the bot, an incident that is found within this time is the one from before.
/// By then all rows have arrived.
pub const RESUMED_WITHIN: Duration = Duration::from_secs(60);
/// The longest time without evidence before an incident that keeps coming back is closed.
pub const CLOSE_AFTER_MAX: Duration = Duration::from_secs(120);

/// A host or check has recovered once it has worked for this long. An outage that turns into packet
/// loss shows as such by then.
pub const RECOVERY_TIME: Duration = Duration::from_secs(30);
/// How long an incident waits for the one that replaces it. The times of the two may differ by as
/// much.
pub const REPLACED_WITHIN: Duration = Duration::from_secs(30);

/// How long ended causes are remembered. In a mesh of up to 1,000 nodes, every pair has been
/// measured again and published by then.
pub(crate) const ENDED_KEPT: Duration = Duration::from_secs(180);
/// The most ended causes that are remembered, the latest first: as many as one observation can
/// find.
pub(crate) const ENDED_MAX: usize = CAUSES_MAX;

/// Remaining validity from which an expiring certificate is reported, and from which it is
/// critical.
pub(crate) const EXPIRY_WARNING: Duration = Duration::from_secs(14 * 24 * 3600);
pub(crate) const EXPIRY_CRITICAL: Duration = Duration::from_secs(24 * 3600);
/// How long an old bot must seem stuck before it is an incident. A bot that
/// was only slow has admitted another bot by then.
pub(crate) const STUCK_LASTS_MIN: Duration = Duration::from_secs(10);
/// How long a bot that knows no other node may wait for its targets. Bots that start together, or
/// one after the other, are up by then.
pub(crate) const ALONE_LASTS_MIN: Duration = Duration::from_secs(30);
/// A clock is wrong if it differs by more than this from the clock that most nodes agree on. A
/// larger difference misleads a person who compares two logs.
pub(crate) const CLOCK_WRONG: Duration = Duration::from_secs(5);
/// The fewest clocks among which a wrong one can be found.
pub(crate) const CLOCKS_MIN: usize = 3;
/// How long a node may be away for a restart or a reboot. Large servers need ten minutes.
pub(crate) const RESTART_WAIT: Duration = Duration::from_secs(15 * 60);
/// How long a target may not answer, or two nodes may have one name, before it is an incident.
pub(crate) const SETUP_LASTS_MIN: Duration = Duration::from_secs(60);

/// A service outside the mesh that fails is stated after this time even if some hosts have not measured
/// it since. By then each host has measured it twice, and has published that.
pub const CHECKS_MISSING_MAX: Duration = Duration::from_secs(30);
/// The most results of one such service that are counted: those of six minutes, if all bots measure it.
pub(crate) const CHECK_RESULTS_MAX: usize = 7_200;
/// How often all results of such services are read while none fails. They change no more often, and
/// reading them doubles the cost of an observation.
pub const CHECKS_READ: Duration = Duration::from_secs(10);
/// The longest time that a measurement of such a service takes, with the error of its time.
pub const CHECK_ATTEMPT: Duration = Duration::from_secs(6);
/// The addresses of a service are read from so many hosts. That is enough for names whose addresses
/// change in turn, and cheap in a large mesh.
pub(crate) const RESOLVING_HOSTS_MAX: usize = 8;

/// How long a pair must exceed the round trip that a rule allows, before it is an incident.
pub(crate) const EXCESS_LASTS_MIN: Duration = Duration::from_secs(60);

/// How long the incident about a refused host stays open after the host stopped asking. No command
/// ends it for a host without a name, which may have been switched off for good.
pub(crate) const SILENT_JOINER_KEPT: Duration = Duration::from_secs(24 * 3600);
/// Nodes report a refused host for at most this long after one of them has admitted it.
pub(crate) const REFUSALS_END_WITHIN: Duration = Duration::from_secs(60);

/// How long a DNS name may still list a node that left before it is an incident.
pub(crate) const LEFT_LISTED_LASTS_MIN: Duration = Duration::from_secs(600);

/// How long a mesh may run several releases without any node changing its own before it is an
/// incident. A rolling upgrade that continues is no incident.
pub(crate) const SKEW_LASTS_MIN: Duration = Duration::from_secs(3600);

/// Quorums whose majority a sentence names. Each takes ten words, and hosts choose their labels.
pub(crate) const QUORUMS_LISTED: usize = 4;
/// Checks that a culprit or the evidence of an incident lists.
pub const CHECKS_LISTED: usize = 8;
/// Names that a sentence lists before it counts the rest.
pub const NAMES_LISTED: usize = 3;
