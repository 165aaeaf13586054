//! Publishes the own row: as a whole in a frame, and urgent changes in a patch.

pub(crate) mod attempt_log;
mod budget;
mod sections;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use self::budget::{likely_nodes, time_to_send, unanswered};
use crate::context::member::Member;
use crate::context::members::Slot;
use crate::context::per_member::PerMember;
use crate::context::{Context, Timer};
use crate::identity::Instance;
use crate::limits::{
    FIRSTS_PUSHED_MAX, JUMP_INTERVAL, NEIGHBOURS_MAX, NEWS_PAUSE, PATCH_INTERVAL, PATCHES,
    PATCHES_MAX, ROSTER_FRAME_INTERVAL, ROSTER_PAUSES_MAX, ROSTER_WAIT_MAX, UNANSWERED_LISTED,
    YOUNG, YOUNG_EXTENSION_MAX,
};
use crate::pair::Urgency;
use crate::pair::series::Attempt;
use crate::row::cell::{Failure, TICK};
use crate::row::entries::{Entries, RowEntry, Topic};
use crate::row::roster::{Roster, RosterId};
use crate::row::route::ecmp_ports::PortShare;
use crate::row::route::trace::Trace;
use crate::row::section::alerts::SentAlerts;
use crate::row::section::attempts::Flaw;
use crate::row::section::pending_joins::PendingJoin;
use crate::row::section::reach::NeverOutcome;
use crate::row::section::refused_hosts::RefusedHost;
use crate::row::section::release::Release;
use crate::row::section::removal::End;
use crate::row::section::tls::Secured;
use crate::row::service_check::{CheckResult, HostChecks};
use crate::row::{Frame, Merge, Patch, Row, Version};
use crate::util::time::{Moment, Time, Wall};
use crate::util::token_bucket::Bucket;
use attempt_log::AttemptLog;

/// Typical size of a packed cell in bytes, used until the own frame shows the real size.
const CELL_BYTES: usize = 4;

/// A regular frame that is this late has lost its place in the interval.
const FRAME_LATE: Duration = Duration::from_secs(3);

/// A new version of the own row.
#[derive(Debug)]
pub(crate) struct Published {
    pub(crate) row: Arc<Row>,
    /// Push the changes after this version to peers at once. `None` if the next exchanges are soon
    /// enough.
    pub(crate) push_since: Option<Version>,
}

/// Nodes that this bot no longer expects, as its own row publishes them.
#[derive(Debug)]
pub(crate) struct NotExpected {
    /// Dead nodes that this bot removed from the mesh.
    pub(crate) ends: Vec<End>,
    /// Dead nodes that the deciding names no longer list. `None` if no name decides.
    pub(crate) unlisted: Option<Vec<Instance>>,
}

/// The published state of the own row, and the changes that are still to be published.
#[derive(Debug)]
pub(crate) struct Publisher {
    /// The latest version. `None` before the first one.
    row: Option<Arc<Row>>,
    version: Version,
    roster: Arc<Roster>,
    /// The index of each member in the roster, indexed by the member's slot.
    indices: Vec<Option<(Slot, u32)>>,
    /// Until this time, a new roster also lists members that have not answered yet.
    young_until: Time,
    /// Whether the current roster lists members that have not answered yet.
    lists_all: bool,
    /// Members came or went since the roster was made, or another part of the frame changed that
    /// other bots must receive soon.
    roster_stale: bool,
    /// When such a change first and last happened since the roster was made.
    roster_stale_since: Time,
    roster_stale_at: Time,
    /// The next frame gets a new roster. This alone does not make the frame earlier.
    roster_shrank: bool,
    /// Pairs with changes that other bots must receive soon.
    changed: BTreeSet<Slot>,
    /// At least one of these pairs changed its state, or has its first result.
    change_is_state: bool,
    /// At least one of these changes is pushed to peers at once. A latency that jumped is not
    /// pushed, and travels with the next digest exchange: on a noisy host latencies jump all the
    /// time, and every bot passes every push on.
    push_patch: bool,
    /// A patch left out changed pairs that the roster does not list. The next frame includes them.
    change_is_unlisted: bool,
    /// The newest version that peers have, or will request themselves.
    announced: Version,
    /// The latest version in which a pair changed its state; 0 if none did.
    changed_in: Version,
    /// Some changed pairs are not in the roster yet. They are first published by the next frame,
    /// which is due soon.
    push_frame: bool,
    secured: Option<Secured>,
    /// When the certificate of each peer expires, if this bot has none of its own.
    peer_certificates: PerMember<Option<u64>>,
    attempts: AttemptLog,
    /// Since when host names have not been resolved.
    unresolved: Option<Time>,
    release: Option<Release>,
    pending: Vec<PendingJoin>,
    refused: Vec<RefusedHost>,
    /// `None` if this bot sends no alerts.
    sent_alerts: Option<SentAlerts>,
    entries: Entries,
    /// Traces of routes to nodes that this bot does not reach.
    routes: Vec<(Slot, Time, Arc<Trace>)>,
    /// Pairs in which the same source ports fail every time.
    ports: Vec<(Slot, Time, PortShare)>,
    checks: HostChecks,
    never: Vec<NeverOutcome>,
    framed_at: Time,
    /// The pair interval at that time.
    framed_interval: Duration,
    /// How many publish intervals after the latest frame the next regular one is due.
    turn: f64,
    published_at: Time,
    /// Limits the patches.
    patches: Bucket,
}

impl Publisher {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            row: None,
            version: 0,
            roster: Roster::new([]),
            indices: Vec::new(),
            young_until: now + YOUNG,
            lists_all: false,
            roster_stale: true,
            roster_stale_since: now,
            roster_stale_at: now,
            roster_shrank: false,
            changed: BTreeSet::new(),
            change_is_state: false,
            push_patch: false,
            change_is_unlisted: false,
            announced: 0,
            changed_in: 0,
            push_frame: false,
            secured: None,
            peer_certificates: PerMember::default(),
            attempts: AttemptLog::new(now),
            unresolved: None,
            release: None,
            pending: Vec::new(),
            refused: Vec::new(),
            sent_alerts: None,
            entries: Entries::default(),
            routes: Vec::new(),
            ports: Vec::new(),
            checks: HostChecks::default(),
            never: Vec::new(),
            framed_at: now,
            framed_interval: Duration::ZERO,
            turn: 1.0,
            published_at: now,
            patches: Bucket::new(PATCHES, now),
        }
    }

    pub(crate) fn set_secured(&mut self, secured: Secured) {
        self.secured = Some(secured);
    }

    pub(crate) fn set_peer_certificate(&mut self, slot: Slot, expires: u64) {
        *self.peer_certificates.get_mut(slot) = Some(expires);
    }

    /// Counts a scheduled probe, unless this host could not carry it out.
    pub(crate) fn attempted(&mut self, slot: Slot, flaw: Option<Flaw>, is_long: bool, now: Time) {
        if flaw != Some(Flaw::Failed(Failure::Local)) {
            self.attempts.add(slot, flaw, is_long, now);
        }
    }

    /// Counts a wake-up that came `delay` after its time.
    pub(crate) fn woke_up(&mut self, delay: Duration) {
        self.attempts.woke_up(delay);
    }

    pub(crate) fn set_unresolved(&mut self, since: Option<Time>) {
        self.unresolved = since;
    }

    pub(crate) fn set_release(&mut self, release: Release) {
        self.release = Some(release);
    }

    /// Sets the traces and the failing ports that the next frame publishes. They are no reason for
    /// an earlier frame.
    pub(crate) fn set_routes(
        &mut self,
        routes: Vec<(Slot, Time, Arc<Trace>)>,
        ports: Vec<(Slot, Time, PortShare)>,
    ) {
        (self.routes, self.ports) = (routes, ports);
    }

    /// Drops the row and resets the versions, because a new incarnation starts with the first one.
    pub(crate) fn restart(&mut self) {
        self.row = None;
        (self.version, self.announced, self.changed_in) = (0, 0, 0);
        self.roster_shrank = true;
    }

    /// The index of a member in the own row. `None` until the first frame after the member became
    /// known.
    pub(crate) fn index_of(&self, slot: Slot) -> Option<u32> {
        let (held, index) = (*self.indices.get(slot.index())?)?;
        (held == slot).then_some(index)
    }

    /// Handles a new member. The first one causes the first frame, even if no roster lists it.
    pub(crate) fn member_added(&mut self, slot: Slot, has_answered: bool, cx: &mut Context) {
        let is_listed = match cx.members.get(slot).is_some_and(|member| member.is_dialled) {
            true => has_answered || self.lists_all(cx),
            false => self.row.is_none(),
        };
        if is_listed {
            self.request_frame(cx);
        }
    }

    /// Requests a new roster if a dialled member is known, and the present roster lacks it.
    pub(crate) fn list(&mut self, slot: Slot, cx: &mut Context) {
        let belongs = cx.members.get(slot).is_some_and(|member| member.is_dialled && member.known);
        if belongs && self.index_of(slot).is_none() && !self.roster_stale {
            self.request_frame(cx);
        }
    }

    /// Notes that a member left for good, so that the next frame has a roster without it.
    pub(crate) fn roster_shrank(&mut self) {
        self.roster_shrank = true;
    }

    pub(crate) fn roster(&self) -> RosterId {
        self.roster.id()
    }

    /// The latest version in which a pair changed its state. 0 if none did.
    pub(crate) fn changed_in(&self) -> Version {
        self.changed_in
    }

    /// Interval at which the whole row is published. It is the configured interval, or longer if
    /// the pair interval is longer or the gossip rate does not allow that.
    pub(crate) fn interval(&self, cx: &Context) -> Duration {
        self.interval_with(cx.full_interval(), cx)
    }

    fn interval_with(&self, pair_interval: Duration, cx: &Context) -> Duration {
        let rows = cx.members.present_known() + 1;
        // Estimates the size of the next frame. In a mesh that starts, nearly all of its content
        // was sent in patches. After that, patches replace cells and add none.
        let typical = CELL_BYTES * rows;
        let row_bytes = self
            .row
            .as_ref()
            .map_or(typical, |row| row.packed_len().min(row.frame().packed_len().max(typical)));
        cx.config.publish_interval.max(pair_interval).max(time_to_send(rows * row_bytes, cx))
    }

    /// When the next regular frame is due, if the mesh does not change.
    fn frame_due(&self, cx: &Context) -> Time {
        // An overload delays only the frames after the one that tells other bots of it.
        let pair_interval = cx.full_interval().min(self.framed_interval).max(cx.planned_interval());
        self.framed_at + self.interval_with(pair_interval, cx).mul_f64(self.turn)
    }

    /// Handles a change of the list of names. Rows soon need a new roster, but not one for each of
    /// a thousand new members.
    pub(crate) fn request_frame(&mut self, cx: &mut Context) {
        let now = cx.now;
        if !self.roster_stale {
            self.roster_stale_since = now.time;
        }
        self.roster_stale = true;
        self.roster_stale_at = now.time;
        let due = self.roster_due(cx);
        cx.deadlines.timers.set_earlier(Timer::Publish, due.max(now.time));
    }

    /// When a stale roster is replaced. This waits for a pause after the latest frame, and until
    /// the names have not changed for a while. If they keep changing, the wait ends after a limit,
    /// which leaves gossip the time to carry a row of each bot. Without the wait, each bot of a
    /// mesh that starts would receive a roster from nearly every other bot.
    fn roster_due(&self, cx: &Context) -> Time {
        let quiet = self.news_pause(cx);
        let pause = ROSTER_FRAME_INTERVAL.max(quiet);
        let Self { framed_at, roster_stale_since, roster_stale_at, .. } = *self;
        let all_rows = time_to_send(CELL_BYTES * likely_nodes(cx).pow(2), cx);
        // Peers wait for the news in a frame that is pushed.
        let wait_max = if self.push_frame { Duration::ZERO } else { ROSTER_WAIT_MAX };
        let longest = (pause * ROSTER_PAUSES_MAX).max(all_rows.min(wait_max));
        let quiet_at = (roster_stale_at + quiet).min(roster_stale_since + longest);
        quiet_at.max(framed_at + pause)
    }

    /// Publishes in the own row where this bot waits to be admitted. Other bots receive it soon,
    /// and need not call the same addresses.
    pub(crate) fn publish_pending(&mut self, pending: Vec<PendingJoin>, cx: &mut Context) {
        self.pending = pending;
        self.push_frame = true;
        self.request_frame(cx);
    }

    /// Publishes which dead nodes this bot ended, and why. Other bots receive it soon.
    pub(crate) fn publish_ends(&mut self, cx: &mut Context) {
        self.push_frame = true;
        self.request_frame(cx);
    }

    /// Publishes in the own row which hosts this bot refuses, if that changed. Other bots receive
    /// it soon.
    pub(crate) fn publish_refused(&mut self, refused: Vec<RefusedHost>, cx: &mut Context) {
        let said = |host: &RefusedHost| (host.client, host.why, host.node.clone());
        if !self.refused.iter().map(said).eq(refused.iter().map(said)) {
            self.refused = refused;
            self.push_frame = true;
            self.request_frame(cx);
        }
    }

    /// Publishes in the own row which alerts a receiver has, if that changed. Other bots receive it
    /// soon, and do not send the same alerts.
    pub(crate) fn publish_sent_alerts(&mut self, alerts: Option<SentAlerts>, cx: &mut Context) {
        let is_same = match (&self.sent_alerts, &alerts) {
            (Some(before), Some(alerts)) => before.says_the_same(alerts),
            (before, alerts) => before.is_none() && alerts.is_none(),
        };
        if !is_same {
            self.sent_alerts = alerts;
            self.push_frame = true;
            self.request_frame(cx);
        }
    }

    /// Replaces an entry. Other bots receive it with the next frame, which comes soon if it is
    /// urgent.
    pub(crate) fn publish_entry(&mut self, entry: RowEntry, is_urgent: bool, cx: &mut Context) {
        self.entries.replace(entry, cx.now.time);
        if is_urgent {
            self.push_frame = true;
            self.request_frame(cx);
        }
    }

    /// Replaces the results of service checks. Other bots receive them with the next frame, which
    /// comes soon if they are urgent.
    pub(crate) fn publish_checks(&mut self, checks: HostChecks, is_urgent: bool, cx: &mut Context) {
        // Only a peer causes the first row. A bot that has none shows its results all the same.
        let is_alone = self.row.is_none() && cx.members.others().next().is_none();
        let is_first = is_alone && checks.results.iter().any(CheckResult::is_measured);
        self.checks = checks;
        if is_urgent || is_first {
            self.push_frame = true;
            self.request_frame(cx);
        }
    }

    /// Replaces the outcomes of the never rules. Other bots receive them with the next frame, which
    /// comes soon if they are urgent.
    pub(crate) fn publish_never(
        &mut self,
        outcomes: Vec<NeverOutcome>,
        is_urgent: bool,
        cx: &mut Context,
    ) {
        self.never = outcomes;
        if is_urgent {
            (self.push_frame, self.change_is_state) = (true, true);
            self.request_frame(cx);
        }
    }

    /// Whether this bot has announced that it will return after its goodbye.
    pub(crate) fn is_returning(&self) -> bool {
        self.entries.has(Topic::Returning)
    }

    /// Applies a shorter publish interval.
    pub(crate) fn publish_sooner(&self, cx: &mut Context) {
        let due = self.frame_due(cx).max(cx.now.time);
        cx.deadlines.timers.set_earlier(Timer::Publish, due);
    }

    /// Schedules a patch if the new result of a pair is urgent.
    pub(crate) fn pair_changed(&mut self, slot: Slot, urgency: Urgency, cx: &mut Context) {
        let least = match urgency {
            Urgency::State | Urgency::First => PATCH_INTERVAL,
            Urgency::Detail => JUMP_INTERVAL.0,
            Urgency::Jump => JUMP_INTERVAL.0.max(JUMP_INTERVAL.1 * likely_nodes(cx) as u32),
            Urgency::None => return,
        };
        // An overloaded host takes more time to report that pairs work, but not that they fail.
        let latest = cx.members.get(slot).and_then(|member| member.pair.latest());
        let pause = least.max(match latest {
            Some((Attempt::Ok(_), _)) => cx.load.stretched(self.news_pause(cx)),
            _ => self.news_pause(cx),
        });
        self.changed.insert(slot);
        self.change_is_state |= matches!(urgency, Urgency::State | Urgency::First);
        self.push_patch |=
            urgency == Urgency::State || urgency == Urgency::First && self.pushes_firsts(cx);
        let due = cx.now.time + self.patches.wait(1.0, cx.now.time);
        cx.deadlines.timers.set_earlier(Timer::Publish, due.max(self.published_at + pause));
    }

    /// Whether a new roster lists members that have not answered yet. Bots that start together know
    /// all names long before they have measured all pairs. Until then each bot would have a
    /// different roster, and these rosters would take more bytes than the rows.
    pub(crate) fn lists_all(&self, cx: &Context) -> bool {
        let is_untried = |(slot, member): (Slot, &Member)| {
            !member.known
                && member.pair.main().latest().is_none()
                && member.is_present()
                && member.learned_at < self.young_until
                && !cx.probes.is_scheduled(slot)
        };
        let late = cx.now.time.since(self.young_until);
        let is_young = cx.now.time < self.young_until
            || late < YOUNG_EXTENSION_MAX && cx.members.others().any(is_untried);
        is_young && unanswered(cx) <= UNANSWERED_LISTED
    }

    /// Pause between two patches. It grows with the mesh, so that the patches of all bots fit the
    /// gossip rate.
    fn news_pause(&self, cx: &Context) -> Duration {
        NEWS_PAUSE * likely_nodes(cx) as u32
    }

    /// Whether the first answer of a pair is pushed to peers. A host that is overloaded leaves it
    /// to the next digests.
    fn pushes_firsts(&self, cx: &Context) -> bool {
        likely_nodes(cx) <= FIRSTS_PUSHED_MAX && cx.load.keeps_up()
    }

    /// Postpones the next publication, while another node has the name of this bot.
    pub(crate) fn postpone(&self, cx: &mut Context) {
        let due = cx.now.time + self.interval(cx);
        cx.deadlines.timers.set(Timer::Publish, due);
    }

    /// Publishes a frame or a patch, if there is anything to publish. `share` returns the stored
    /// copy of an equal roster, because peers often have the same one.
    pub(crate) fn publish(
        &mut self,
        not_expected: &NotExpected,
        share: impl FnOnce(Arc<Roster>) -> Arc<Roster>,
        cx: &mut Context,
    ) -> Option<Published> {
        let now = cx.now;
        let in_turn = self.row.is_some() && now.time >= self.frame_due(cx);
        let whole = self.row.as_ref().is_some_and(|row| row.patches().len() >= PATCHES_MAX)
            || in_turn
            || self.is_returning()
            || self.roster_stale && now.time >= self.roster_due(cx);
        let push_since = if whole {
            // After a pause or an overload, the frames of many bots are late together.
            let is_punctual = now.time.since(self.frame_due(cx)) < FRAME_LATE;
            Some(self.publish_frame(in_turn && is_punctual, not_expected, share, cx))
        } else if self.changed.is_empty() {
            None
        } else {
            self.publish_patch(not_expected, share, cx)
        };
        let mut next = self.frame_due(cx);
        if self.roster_stale {
            next = next.min(self.roster_due(cx));
        }
        cx.deadlines.timers.set(Timer::Publish, next.max(now.time + PATCH_INTERVAL));
        let row = Arc::clone(self.row.as_ref()?);
        push_since.map(|push_since| Published { row, push_since })
    }

    /// The time label of a row that is published now. It is a multiple of the tick of our own
    /// clock, so that a sample keeps its label from row to row.
    fn label(now: Moment) -> (Time, Wall) {
        let into_tick = Duration::from_micros(now.time.micros() % TICK.as_micros() as u64);
        (now.time, now.wall.back(into_tick))
    }

    /// Publishes the whole row. Returns the version after which peers get the changes at once.
    fn publish_frame(
        &mut self,
        in_turn: bool,
        not_expected: &NotExpected,
        share: impl FnOnce(Arc<Roster>) -> Arc<Roster>,
        cx: &mut Context,
    ) -> Option<Version> {
        let now = cx.now;
        let all = self.lists_all(cx);
        let is_stale = self.roster_stale || self.roster_shrank;
        // After a goodbye, no peer can ask for a new roster.
        let is_last = self.is_returning() && self.row.is_some();
        if (is_stale || self.lists_all != all) && !is_last {
            let listed = |slot| {
                cx.members.get(slot).is_some_and(|member| {
                    // This includes the bot itself, so that bots with equal roles share a roster.
                    cx.members.requires(cx.members.me(), member)
                        && (member.known || all && member.is_present())
                        && !member.left_long_ago(now.time)
                })
            };
            let (names, slots): (Vec<_>, Vec<_>) = cx
                .members
                .by_name()
                .filter(|(_, slot)| listed(*slot))
                .map(|(name, slot)| (name.clone(), slot))
                .unzip();
            self.indices.clear();
            self.indices
                .resize(slots.iter().map(|slot| slot.index() + 1).max().unwrap_or_default(), None);
            for (index, slot) in slots.into_iter().enumerate() {
                self.indices[slot.index()] = Some((slot, index as u32));
            }
            // Peers can read a row only with a shared roster, even if that is empty.
            if self.row.is_none() || *names != *self.roster.names() {
                self.roster = share(Roster::new(names));
            }
            (self.roster_stale, self.roster_shrank) = (false, false);
            self.lists_all = all;
        }
        let (label, wall) = Self::label(now);
        let cells = self.cells(label, cx);
        self.version += 1;
        let traces = self.routes.iter().map(|(slot, at, trace)| (*slot, *at, &**trace));
        let traces = self.indexed(traces, now.time);
        let ports = self.indexed(self.ports.iter().copied(), now.time);
        let presented = |(slot, _)| Some((self.index_of(slot)?, self.peer_certificates.get(slot)?));
        let presented =
            cx.members.others().filter(|(_, member)| member.is_present()).filter_map(presented);
        let frame = Frame::new(self.version, self.roster.id(), wall, &cells)
            .with_secured(self.secured)
            .with_unresolved(self.unresolved.map(|since| label.since(since)))
            .with_release(self.release.clone())
            .with_pending(self.pending.clone())
            .with_ends(&not_expected.ends)
            .with_unlisted(not_expected.unlisted.as_deref())
            .with_refused(&self.refused, now.time)
            .with_slower(self.slower(cx).as_deref())
            .with_notes(self.details(cx))
            .with_sent_alerts(self.sent_alerts.as_ref(), now.time)
            .with_checks(&self.checks, now.time)
            .with_lost(self.lost(cx))
            .with_entries(&self.entries, now.time)
            .with_routes(&traces, &ports)
            .with_reach(&self.reach(cx), now.time)
            .with_peer_certificates(presented.collect());
        let log = std::mem::replace(&mut self.attempts, AttemptLog::new(now.time));
        let frame = log.add_to(frame, |slot| self.index_of(slot), now.time);
        let row =
            Row::new(Arc::new(frame), Some(Arc::clone(&self.roster)), Duration::ZERO, now.time);
        self.row = Some(Arc::new(row));
        let others = cx.members.others().filter(|(_, member)| member.pair.has_lost());
        for slot in others.map(|(slot, _)| slot).collect::<Vec<_>>() {
            if let Some(member) = cx.members.get_mut(slot) {
                Arc::make_mut(&mut member.pair).reset_lost();
            }
        }
        // All rosters grow when a node joins. If all bots then published their rows in step, the
        // rows would take the whole gossip rate at once, so the next turn is random. A young bot
        // waits longer: its new results travel in patches, and a whole row would mostly repeat
        // them.
        let is_young = now.time < self.young_until;
        // While most nodes are dead, the interval is short. When they return it becomes long, and
        // without a random turn all bots would then publish within a few seconds. Such a bot also
        // waits longer, because its pairs recover in patches.
        let is_cut_off =
            cx.members.len() > NEIGHBOURS_MAX && 2 * cx.members.present() < cx.members.len();
        self.turn = if in_turn && !is_cut_off {
            1.0
        } else if is_young || is_cut_off {
            1.0 + cx.rng.f64()
        } else {
            0.5 + cx.rng.f64()
        };
        self.framed_interval = cx.full_interval();
        self.framed_at = now.time;
        self.published_at = now.time;
        self.changed.clear();
        let [is_state, is_unlisted] =
            [&mut self.change_is_state, &mut self.change_is_unlisted].map(std::mem::take);
        if is_state || is_unlisted {
            self.changed_in = self.version;
        }
        let is_news = [&mut self.push_frame, &mut self.push_patch].map(std::mem::take);
        self.announced = self.version;
        is_news.contains(&true).then(|| self.version - 1)
    }

    /// Publishes the changed pairs. Returns `None` if there is nothing to publish, and otherwise
    /// the version after which peers get the changes at once, if they do.
    fn publish_patch(
        &mut self,
        not_expected: &NotExpected,
        share: impl FnOnce(Arc<Roster>) -> Arc<Roster>,
        cx: &mut Context,
    ) -> Option<Option<Version>> {
        let now = cx.now;
        let (label, wall) = Self::label(now);
        let (mut changes, mut details, mut is_unlisted) = (Vec::new(), Vec::new(), false);
        let [is_state, is_news] =
            [&mut self.change_is_state, &mut self.push_patch].map(std::mem::take);
        for slot in std::mem::take(&mut self.changed) {
            let Some(member) = cx.members.get(slot) else { continue };
            match self.index_of(slot) {
                Some(index) => {
                    changes.push((index, member.pair.cell(label)));
                    details.extend(member.pair.note().map(|detail| (index, detail)));
                }
                // Ignore members that the next roster does not list either, because they never
                // answered.
                None => is_unlisted |= member.known || self.lists_all,
            }
        }
        if is_unlisted && !self.roster_stale {
            self.request_frame(cx);
        }
        self.push_frame |= is_news && is_unlisted;
        self.change_is_unlisted |= is_state && is_unlisted;
        if changes.is_empty() {
            return None;
        }
        changes.sort_unstable_by_key(|(position, _)| *position);
        details.sort_unstable_by_key(|(position, _)| *position);
        let patch = Patch::new(self.version + 1, wall, &changes);
        let patch = Arc::new(patch.with_urgency(is_news).with_notes(details));
        let merged = self
            .row
            .as_mut()
            .map_or(Merge::Gap, |row| Arc::make_mut(row).extend(&patch, Duration::ZERO, now.time));
        if merged != Merge::Taken {
            self.change_is_state |= is_state;
            self.push_patch |= is_news;
            return Some(self.publish_frame(false, not_expected, share, cx));
        }
        self.version += 1;
        self.published_at = now.time;
        self.patches.charge(1.0, now.time);
        if is_state {
            self.changed_in = self.version;
        }
        // Include the patches that were not pushed, because peers can read this one only after
        // them.
        let push_since = is_news.then_some(self.announced);
        if is_news || is_state {
            self.announced = self.version;
        }
        Some(push_since)
    }
}
