//! Gossip messages: what a received message changes, and what its sender is missing.

use std::sync::Arc;
use std::time::Duration;

use super::Core;
use crate::context::counters::Refusal;
use crate::context::liveness::Status;
use crate::context::members::{ME, Slot};
use crate::context::output::{CallError, CallId, RequestId};
use crate::context::reaction::Reaction;
use crate::context::request_budget::Priority;
use crate::context::{Leg, SentExchange, Timer};
use crate::gossip::replication::{Outdated, Received};
use crate::gossip::{is_accepted_by_peers, rows_for};
use crate::limits::{
    BUSY_RECORDS, ENTRIES_ACCEPTED_MAX, LEAVE_TIME, NEIGHBOURS_MAX, NEW_RECORDS_MAX,
    RECORDS_PER_EXCHANGE_MAX, SUSPICIONS_MAX, UNPROVEN_FORGET_AFTER, WANTS_MAX,
};
use crate::measure::schedule::TurnReason;
use crate::membership::Membership;
use crate::membership::RecordSource;
use crate::message::digest::{Entry, Line, Lines};
use crate::message::{Exchange, Heard, InstanceRange, Response, RowNews};
use crate::row::Row;
use crate::row::cell::Failure;

/// The sender of a message, as far as it decides which rows are exchanged.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
struct Sender {
    /// Its message is a digest.
    is_digest: bool,
    /// The digests of this bot bring its rows without a request.
    comes_by_itself: bool,
    /// It gets new frames from its own zone, and this bot is in another one.
    has_nearer_source: bool,
    /// This bot gets new frames from its own zone, and the sender is in another one.
    is_far: bool,
}

impl Core {
    pub(super) fn handle_exchange(&mut self, id: RequestId, exchange: Exchange) {
        let cx = &mut self.cx;
        let me = cx.record();
        if exchange.to.is_some_and(|to| to != me.instance) {
            let me = Arc::clone(me);
            cx.refuse(Refusal::NotMe);
            return cx.reply(id, Response::NotMe(me));
        }
        let from = exchange
            .from
            .and_then(|instance| cx.members.of_instance(instance))
            .filter(|slot| *slot != ME);
        let admitted = from.filter(|slot| {
            cx.members.get(*slot).is_some_and(|member| member.liveness.status() != Status::Left)
        });
        let Some(from) = admitted else {
            cx.refuse(Refusal::NotAdmitted);
            return cx.reply(id, Response::NotAdmitted);
        };
        if let Some(member) = cx.members.get_mut(from) {
            if self.leaving && !member.is_dialled {
                self.callers_left.retain(|caller| *caller != from);
                if self.callers_left.is_empty() && cx.deadlines.timers.at(Timer::Leave).is_some() {
                    // This answer must still be sent.
                    cx.deadlines.timers.set_earlier(Timer::Leave, cx.now.time + LEAVE_TIME);
                }
                let answer = self.goodbye();
                return self.cx.reply(id, Response::Exchange(Box::new(answer)));
            }
            if exchange.range == Some(InstanceRange::NOBODY) && !exchange.entries.is_empty() {
                member.called_at = Some(cx.now.time);
            }
        }
        let (is_pushed, range) = (!exchange.is_digest(), exchange.range);
        let reaction = self.merge(from, exchange, range, is_pushed);
        let answer = self.gossip.answer(from, reaction, is_pushed, &mut self.cx);
        self.cx.reply(id, Response::Exchange(Box::new(answer)));
    }

    /// The message that this bot leaves. If it will return, its row says so, and no peer could ask
    /// for that row or its roster later.
    pub(super) fn goodbye(&self) -> Exchange {
        let now = self.cx.now.time;
        let mut entry = self.cx.members.me().entry(0, now);
        entry.line.left = true;
        let mut goodbye = Exchange { entries: vec![entry], ..Exchange::default() };
        if let Some(row) = self.gossip.rows.row(ME).filter(|_| self.publisher.is_returning()) {
            goodbye.rows.extend(RowNews::since(entry.instance, row, 0, now));
            goodbye.rosters.extend(row.roster().map(|roster| roster.pack()));
        }
        goodbye
    }

    pub(super) fn exchange_answered(
        &mut self,
        id: CallId,
        sent: SentExchange,
        result: Result<Response, CallError>,
    ) {
        let SentExchange { instance, leg, range, sent_at } = sent;
        let Self { cx, membership, detector, schedule, gossip, .. } = self;
        let Some(slot) = cx.members.of_instance(instance) else {
            return;
        };
        gossip.exchange_ended(slot);
        match result {
            Ok(Response::Exchange(mut answer)) => {
                membership.prove(slot, cx);
                cx.reached_since(slot, sent_at);
                detector.overdue_answered(slot, id.0, cx);
                self.follow();
                // The peer may have created its heartbeat as early as this request was sent.
                for own in answer.entries.iter_mut().filter(|entry| entry.instance == instance) {
                    own.line.age = own.line.age.saturating_add(self.cx.now.time.since(sent_at));
                }
                if leg == Leg::Digest {
                    self.stop_sparing(slot, &answer);
                }
                let reaction = self.merge(slot, *answer, range, false);
                let Self { cx, gossip, .. } = self;
                let credit = gossip.own_credit(cx.now.time);
                let next = gossip.fill_answer(reaction, credit, rows_for(slot, credit, cx), cx);
                if leg == Leg::Inquiry {
                    gossip.spread_liveness(slot, cx);
                }
                // A spared member is only asked for the records of some members.
                let is_spared =
                    cx.members.get(slot).is_some_and(|peer| peer.is_spared(cx.now.time));
                let may_follow = !is_spared || leg == Leg::Digest && !next.wants_records.is_empty();
                match leg.next().filter(|_| may_follow) {
                    Some(leg) if !next.is_empty() && cx.may_send(Priority::WholeRows) => {
                        gossip.send_exchange(slot, next, leg, cx);
                    }
                    _ => gossip.withdraw(slot, &next, cx),
                }
                if leg == Leg::Digest && gossip.may_follow(cx) {
                    self.tick();
                }
            }
            Ok(Response::NotAdmitted) => {
                cx.reached_since(slot, sent_at);
                membership.join_at_member(slot, cx);
            }
            Ok(Response::NotMe(record)) => {
                let held = cx
                    .members
                    .get(slot)
                    .map(|member| (member.record.name.clone(), member.record.target.clone()));
                if held == Some((record.name.clone(), record.target.clone())) {
                    membership.learn(Heard::answered(record), RecordSource::Answered, cx);
                } else {
                    detector.attempt_failed(slot, Failure::Identity, cx);
                }
            }
            // The peer is alive. It is busy, or its answer belongs to a later release.
            Ok(Response::Busy | Response::Unknown) => cx.reached_since(slot, sent_at),
            Ok(_) => detector.attempt_failed(slot, Failure::Protocol, cx),
            Err(error) => {
                // This message may have filled whole packets, and perhaps only large packets are
                // lost. The next probe tests that.
                if error.failure == Failure::Timeout {
                    schedule.try_large(slot);
                }
                detector.attempt_failed(slot, error.failure, cx);
            }
        }
    }

    /// Ends the pause for a member that was slow to admit this bot, if its first answer shows a
    /// small mesh. The cause was then no crowd of newcomers.
    fn stop_sparing(&mut self, slot: Slot, answer: &Exchange) {
        let Self { cx, schedule, .. } = self;
        if cx.members.len().max(answer.entries.len()).max(answer.records.len()) <= NEIGHBOURS_MAX
            && let Some(member) = cx.members.get_mut(slot)
            && member.is_spared(cx.now.time)
        {
            member.spared_until = cx.now.time;
            schedule.give_turn(slot, TurnReason::AtOnce, cx);
        }
    }

    /// Merges a peer's message and returns what the peer is missing. The lines of the message are
    /// about `range`. Only a `pushed` suspicion is refuted by a push: a digest gets the newer
    /// heartbeat in the answer.
    fn merge(
        &mut self,
        from: Slot,
        mut exchange: Exchange,
        range: Option<InstanceRange>,
        pushed: bool,
    ) -> Reaction {
        let mut reaction = Reaction::default();
        self.cx.journal.refuse_many(Refusal::Unreadable, exchange.unread.into());
        let missing = (exchange.missing_digest, std::mem::take(&mut exchange.missing));
        let introducer = self.cx.members.get(from).map(|member| member.record.instance);
        // This bot is catching up, so these records are no news to its peers.
        let are_old = !pushed && exchange.records.len() > NEW_RECORDS_MAX;
        for heard in exchange.records.into_iter().take(RECORDS_PER_EXCHANGE_MAX) {
            if let Some(introducer) = introducer {
                let (instance, left) = (heard.record.instance, heard.left);
                self.membership.learn(heard, RecordSource::Reported(introducer), &mut self.cx);
                self.follow();
                if are_old {
                    self.gossip.cancel_record_push(instance);
                }
                if !left {
                    self.membership.report_end(instance, &mut reaction);
                }
            }
        }
        let is_digest = exchange.range.is_some();
        let mut list = Vec::new();
        if let (Some(lines), Some(range)) = (exchange.lines.take(), range) {
            list = self.gossip.entries_in(range, &self.cx);
            let is_behind = self.cx.local_health.is_behind(self.cx.now.time);
            match lines.named(&list) {
                Some(named) => exchange.entries.extend(named),
                // The lists of members differ, and this bot has no time to compare them. Send some
                // records: a newcomer gets the rest from those members.
                None if is_digest && is_behind && list.len() > BUSY_RECORDS => {
                    exchange.range = None;
                    let first = self.cx.rng.usize(..=list.len() - BUSY_RECORDS);
                    let some = list.drain(..).skip(first).take(BUSY_RECORDS);
                    let members = &self.cx.members;
                    reaction
                        .records
                        .extend(some.filter_map(|entry| members.of_instance(entry.instance)));
                }
                // The peer knows other members than this bot: answer with the entries of the whole
                // range.
                None => {
                    let entries = std::mem::take(&mut list);
                    let range = exchange.range.take();
                    if range.is_some() {
                        reaction.answer = Exchange { range, entries, ..Exchange::default() };
                    }
                }
            }
        }
        // This bot's own digests bring rows only from the nodes that it calls regularly.
        let comes_by_itself = self.cx.members.get(from).is_some_and(|member| member.is_dialled)
            && !self.cx.members.me().is_crowded;
        let zones = &self.gossip.zones;
        let sender = Sender {
            is_digest,
            comes_by_itself,
            has_nearer_source: zones.has_nearer_source(from, ME, &self.cx),
            is_far: zones.has_nearer_source(ME, from, &self.cx),
        };
        // An honest digest is sorted already.
        let mut entries = exchange.entries;
        entries.truncate(ENTRIES_ACCEPTED_MAX);
        entries.sort_unstable_by_key(|entry| entry.instance);
        for (entry, slot) in self.cx.members.resolve(&entries) {
            self.compare(entry, slot, sender, &mut reaction);
            self.follow_facts();
        }
        if is_digest && !list.is_empty() {
            // Keep our own entry out of the lines: the reader adds the age of the answer to it.
            let me = self.cx.record().instance;
            reaction.answer.lines = Lines::drawn(&list, &mut reaction.answer.entries, me);
        }
        if let Some(range) = exchange.range {
            let is_accepted = |slot: &Slot| {
                self.cx
                    .members
                    .get(*slot)
                    .is_some_and(|member| is_accepted_by_peers(member, self.cx.now))
            };
            let lacking =
                self.cx.members.missing_in(&entries, range).into_iter().filter(is_accepted);
            for slot in lacking.filter(|slot| self.gossip.entry(*slot, &self.cx).is_some()) {
                reaction.records.insert(slot);
                reaction.lacks(slot, 0);
            }
        }
        self.follow();
        let missing = (missing.0, missing.1.as_slice());
        let is_whole = range.is_some();
        self.membership.compare_missing(from, missing, is_whole, &mut reaction, &mut self.cx);
        // A roster is accepted only for a row that waits for it, and a goodbye has both.
        for news in exchange.rows.into_iter().take(WANTS_MAX) {
            self.receive_row(&news);
        }
        for roster in exchange.rosters {
            match self.gossip.rows.receive_roster(&roster, &self.cx.members) {
                Ok(misfits) => self.cx.journal.refuse_many(Refusal::RowMismatch, misfits as u64),
                Err(refusal) => self.cx.refuse(refusal),
            }
        }
        for suspicion in exchange.suspicions.into_iter().take(SUSPICIONS_MAX) {
            self.detector.suspicion_reported(suspicion, pushed, &mut self.cx);
            self.follow();
        }
        for instance in exchange.wants_records.into_iter().take(WANTS_MAX) {
            reaction.records.extend(
                self.cx
                    .members
                    .of_instance(instance)
                    .or_else(|| self.cx.members.formerly(instance)),
            );
        }
        for (instance, version) in exchange.wants_rows.into_iter().take(WANTS_MAX) {
            if let Some(slot) = self.cx.members.of_instance(instance) {
                reaction.lacks(slot, version);
            }
        }
        exchange.wants_rosters.truncate(WANTS_MAX);
        reaction.answer.rosters.extend(self.gossip.rows.rosters(&exchange.wants_rosters));
        // The answer to the row of a node outside gossip is not read.
        if self.cx.members.get(from).is_some_and(|member| member.can_gossip) {
            reaction.answer.wants_rosters = self.gossip.rows.missing_rosters(self.cx.now.time);
        }
        reaction
    }

    fn receive_row(&mut self, news: &RowNews) {
        let now = self.cx.now.time;
        if news.patches.iter().any(|patch| patch.is_urgent()) {
            self.gossip.calm.disturb(now);
            self.end_calm();
        }
        match self.gossip.rows.receive_row(news, &self.cx.members, now) {
            Ok(Received { push_since, tells_of_large_lost }) => {
                if tells_of_large_lost {
                    self.schedule.try_large_everywhere(now);
                }
                if let Some(since) = push_since {
                    self.gossip.spread_row(news.source, since, &mut self.cx);
                }
            }
            Err(refusal) => self.cx.refuse(refusal),
        }
    }

    fn compare(
        &mut self,
        &Entry { instance, line }: &Entry,
        slot: Option<Slot>,
        sender: Sender,
        reaction: &mut Reaction,
    ) {
        let digest = sender.is_digest;
        let Self { cx, membership, publisher, gossip, .. } = self;
        let Some(slot) = slot else {
            match cx.members.formerly(instance) {
                Some(slot) => {
                    reaction.records.insert(slot);
                }
                None if line.age <= UNPROVEN_FORGET_AFTER
                    && reaction.answer.wants_records.len() < WANTS_MAX =>
                {
                    reaction.answer.wants_records.push(instance);
                }
                None => {}
            }
            return;
        };
        if slot == ME && membership.yields() {
            // Another node holds the name. This bot takes a larger incarnation when it gets the
            // name back.
            return;
        }
        if slot == ME {
            let heartbeat = cx.members.me().liveness.heartbeat();
            if line.left || line.heartbeat > heartbeat || line.version > gossip.rows.version(ME) {
                // Peers hold this bot as left, or hold a larger heartbeat or version than it ever
                // sent. They would ignore its next heartbeats as old. Only a new incarnation ends
                // that.
                let incarnation = cx.record().incarnation;
                membership.reincarnate(incarnation, cx);
                return;
            }
        } else if line.left {
            Membership::left_reported(slot, line.age, cx);
        } else {
            cx.heartbeat_reported(slot, line.heartbeat, line.changed, line.age);
        }
        let Some(mine) = gossip.entry(slot, cx) else {
            return;
        };
        let changed = cx.members.get(slot).map_or(0, |member| member.liveness.changed());
        if digest && (mine.line.heartbeat > line.heartbeat || (mine.line.left && !line.left)) {
            let line = Line { version: 0, changed, ..mine.line };
            reaction.answer.entries.push(Entry { line, ..mine });
        }
        if !digest && line.version == 0 {
            return;
        }
        let refresh = || match sender.comes_by_itself {
            true if sender.is_far || gossip.calm.holds(cx) => publisher.interval(cx) * 2,
            true => publisher.interval(cx).mul_f64(1.5),
            false => Duration::ZERO,
        };
        let is_on_its_way = || {
            let has_state = line.version >= changed;
            let is_next = |row: &Arc<Row>| row.frame().version() == line.version + 1;
            let is_young = |row: &Arc<Row>| row.frame_age(cx.now.time) < publisher.interval(cx);
            let row = gossip.rows.row(slot).filter(|_| line.version > 0);
            has_state && row.is_some_and(|row| is_next(row) && is_young(row))
        };
        match gossip.rows.compare(slot, line, digest, refresh, cx.now.time) {
            Outdated::Ours(held)
                if slot != ME
                    && reaction.answer.wants_rows.len() < WANTS_MAX
                    && gossip.rows.has_room(slot, &cx.members) =>
            {
                reaction.answer.wants_rows.push((instance, held));
                gossip.rows.record_request(slot, line.version, cx.now.time);
            }
            Outdated::Theirs if sender.has_nearer_source && is_on_its_way() => {}
            Outdated::Theirs => reaction.lacks(slot, line.version),
            Outdated::Ours(_) | Outdated::Neither => {}
        }
    }
}
