//! Gossip: exchanges digests with one peer after another, answers the digests of peers, and pushes
//! news to a few peers at once.
//!
//! [`Gossip`] owns the rows of all nodes, the waiting broadcasts, and the limits of what this bot
//! sends. It decides what a message contains. What a received message changes is decided by
//! [`Core`](crate::Core) and the other machines.

mod answer;
mod anti_entropy;
mod broadcasts;
mod calm;
mod neighbours;
pub(crate) mod replication;
mod uneven;
mod watchers;
mod zones;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use self::broadcasts::{Broadcast, CREDIT_MIN, Waiting};
use self::calm::Calm;
use self::neighbours::Neighbours;
use self::zones::Zones;
use crate::config::Config;
use crate::context::counters::Refusal;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::per_member::PerMember;
use crate::context::request_budget::Priority;
use crate::context::{CallPurpose, Context, Fact, Leg, PeerDeadline, SentExchange, Timer};
use crate::gossip::replication::Replication;
use crate::identity::{Instance, Record};
use crate::limits::{
    ANSWERS_RATE_SHARE, BUSY_TARGET_WAIT, EXCHANGE_CONTENT_BYTES_MAX, EXCHANGE_TIMEOUT,
    EXCHANGES_TOGETHER_FROM, GOSSIP_PAUSE_MAX, NEIGHBOURS_MAX, ROW_PUSHES, Rate,
};
use crate::membership::missing_list::{digest_of, missing};
use crate::message::{Exchange, InstanceRange, Request};
use crate::row::Row;
use crate::util::time::Time;
use crate::util::token_bucket::Bucket;

pub(crate) use self::anti_entropy::is_accepted_by_peers;
pub(crate) use self::uneven::rows_for;

/// The rows of all nodes, the peers to exchange them with, and how many bytes gossip may send.
#[derive(Debug)]
pub(crate) struct Gossip {
    /// The rows of all nodes.
    pub(crate) rows: Replication,
    /// Whether fewer digests are enough.
    pub(crate) calm: Calm,
    pub(crate) zones: Zones,
    rate: Bucket,
    /// The share of `rate` for rows in answers.
    answers: Bucket,
    /// The share of `rate` for exchanges that this bot begins. Requests of peers cannot use it up.
    own: Bucket,
    neighbours: Neighbours,
    /// Peers that have not been contacted in this round, in random order.
    partners: VecDeque<Slot>,
    /// Whether an exchange with each member is under way.
    exchanging: PerMember<bool>,
    /// The budget for answers to each member. `None` before its first request.
    askers: PerMember<Option<Bucket>>,
    broadcasts: BTreeMap<Broadcast, Waiting>,
    /// How many regular exchanges of this interval may still follow the latest one at once.
    following: u64,
    pushed_at: Time,
    /// Limits the pushes of the rows of others.
    row_pushes: Bucket,
    /// Where the next digest of a large mesh begins.
    cursor: Instance,
    /// The same for digests to other roles. They alternate with the regular ones, so with one
    /// cursor each kind would always cover the same half.
    other_role_cursor: Instance,
    /// When the next digest to a crowded partner is due.
    hub_digest_at: Time,
    /// How many watchers got the latest call.
    watchers_called: usize,
}

impl Gossip {
    pub(crate) fn new(config: &Config, now: Time) -> Self {
        let rate = config.gossip_rate_max as f64;
        let burst = (rate * 2.0).max(2.0 * EXCHANGE_CONTENT_BYTES_MAX as f64);
        let share = |share: f64| Rate { per_second: rate * share, burst: burst * share };
        Self {
            rows: Replication::new(config.retain_samples),
            calm: Calm::new(now),
            zones: Zones::default(),
            rate: Bucket::new(share(1.0), now),
            answers: Bucket::new(share(ANSWERS_RATE_SHARE), now),
            own: Bucket::new(share(1.0 - ANSWERS_RATE_SHARE), now),
            neighbours: Neighbours::default(),
            partners: VecDeque::new(),
            exchanging: PerMember::default(),
            askers: PerMember::default(),
            broadcasts: BTreeMap::new(),
            following: 0,
            pushed_at: Time::ZERO,
            row_pushes: Bucket::new(ROW_PUSHES, now),
            cursor: InstanceRange::ALL.low(),
            other_role_cursor: InstanceRange::ALL.low(),
            hub_digest_at: now,
            watchers_called: 0,
        }
    }

    /// The rows of all partners, and of the present members that this bot does not dial.
    pub(crate) fn partner_rows(&self, cx: &Context) -> Vec<(Arc<Record>, Arc<Row>)> {
        let partners = cx.members.others().filter(|(_, of)| of.is_present() && of.is_trusted());
        let row = |(slot, member): (Slot, &Member)| {
            Some((Arc::clone(&member.record), Arc::clone(self.rows.row(slot)?)))
        };
        partners.filter_map(row).collect()
    }

    /// Begins the next regular exchange. `may_exchange` is false while another node has the name of
    /// this bot.
    pub(crate) fn tick(&mut self, may_exchange: bool, cx: &mut Context) {
        let fanout = cx.config.gossip_fanout.div_ceil(if self.calm.holds(cx) { 2 } else { 1 });
        let pause = cx.config.gossip_interval.div_f64(fanout as f64);
        let pause = uneven::digest_pause(pause, cx).mul_f64(0.9 + 0.2 * cx.rng.f64());
        // The timer is still set if this exchange is early.
        let due = cx.deadlines.timers.at(Timer::Tick);
        self.following = match due {
            Some(_) => self.following.saturating_sub(1),
            None => fanout.saturating_sub(1),
        };
        cx.deadlines.timers.set(Timer::Tick, due.unwrap_or(cx.now.time) + pause);
        if !may_exchange {
            return;
        }
        if !cx.may_send(Priority::Changes) {
            return;
        }
        if self.own_credit(cx.now.time) < CREDIT_MIN {
            return cx.refuse(Refusal::GossipRate);
        }
        self.exchange_with_hub(cx);
        self.exchange_with_other_role(cx);
        let Some(partner) = self.next_partner(cx) else { return };
        self.begin_exchange(partner, cx);
        // This partner cannot pass news on. Start a second exchange with one that can, so that such
        // nodes do not slow down the spread of news.
        if !cx.members.get(partner).is_some_and(|member| member.can_gossip) {
            let gossipers = self.gossipers(cx);
            if !gossipers.is_empty() {
                let chosen = cx.rng.usize(..gossipers.len());
                self.begin_exchange(gossipers[chosen], cx);
            }
        }
    }

    /// Whether the next regular exchange should begin now, right after one was answered. This saves
    /// a wake-up. In a small mesh, exchanges are spread over the interval, because they are the
    /// first to notice a crash.
    pub(crate) fn may_follow(&self, cx: &Context) -> bool {
        self.following > 0
            && cx.members.rules().is_empty()
            && cx.members.present_gossipers() >= EXCHANGES_TOGETHER_FROM
            && cx.config.gossip_interval <= GOSSIP_PAUSE_MAX
            && cx.load.keeps_up()
    }

    /// The peers to which this bot passes on news.
    fn gossipers(&self, cx: &Context) -> Vec<Slot> {
        let fit = |member: &Member| {
            member.can_gossip && !member.is_crowded && !member.is_spared(cx.now.time)
        };
        let (near, far) = self.zones.near_and_far(cx.members.partners(fit), &cx.members);
        self.neighbours.among(near, far, &cx.members)
    }

    fn next_partner(&mut self, cx: &mut Context) -> Option<Slot> {
        for refill in [false, true] {
            if refill {
                self.neighbours.move_on(&cx.members);
                let mut partners = if visits_all(cx) {
                    cx.members.partners(|member| !member.is_crowded)
                } else {
                    self.gossipers(cx)
                };
                cx.rng.shuffle(&mut partners);
                self.partners = partners.into();
            }
            while let Some(slot) = self.partners.pop_front() {
                let is_free = |member: &Member| {
                    member.is_partner()
                        && !member.is_crowded
                        && !self.is_exchanging(slot)
                        && !member.is_spared(cx.now.time)
                };
                if slot != ME && cx.members.get(slot).is_some_and(is_free) {
                    return Some(slot);
                }
            }
        }
        None
    }

    /// Adds a new partner to the current round, if that has room.
    pub(crate) fn partner_found(&mut self, slot: Slot, cx: &mut Context) {
        if self.partners.len() < NEIGHBOURS_MAX || visits_all(cx) {
            let index = cx.rng.usize(..=self.partners.len());
            self.partners.insert(index, slot);
        }
        self.seek_watcher(cx);
        self.schedule_push(cx);
    }

    /// Whether this bot may begin more exchanges now.
    pub(crate) fn may_begin(&mut self, cx: &Context) -> bool {
        cx.budget.allows(Priority::Changes, cx.now.time)
            && self.own_credit(cx.now.time) >= CREDIT_MIN
    }

    /// Sends a digest to the member that admitted this bot. If the bot `waited` long for that, the
    /// member is busy with other newcomers, and is spared for a while.
    pub(crate) fn begin_first_exchange(&mut self, slot: Slot, waited: Duration, cx: &mut Context) {
        let Some(member) = cx.members.get_mut(slot) else { return };
        let is_first = member.spared_until == Time::ZERO && member.pair.main().latest().is_none();
        if is_first && waited > EXCHANGE_TIMEOUT {
            // The newcomers must not all turn to it again at the same time.
            let pause = waited.min(BUSY_TARGET_WAIT).mul_f64(2.0 + 2.0 * cx.rng.f64());
            member.spared_until = cx.now.time + pause.min(2 * BUSY_TARGET_WAIT);
        }
        self.begin_exchange(slot, cx);
    }

    /// Sends a digest to a member, unless an exchange with it is under way.
    pub(crate) fn begin_exchange(&mut self, slot: Slot, cx: &mut Context) {
        let Some(member) = cx.members.get(slot) else {
            return;
        };
        if std::mem::replace(self.exchanging.get_mut(slot), true) {
            return;
        }
        // An exchange with a node outside gossip is followed at once by one with a gossiping node.
        // Only the second one moves on to the next range. Otherwise, with two ranges, each kind of
        // node would always get the same half.
        let advances = member.can_gossip;
        // A node outside gossip has no rosters.
        let wants_rosters =
            if advances { self.rows.missing_rosters(cx.now.time) } else { Vec::new() };
        let exchange = Exchange {
            missing_digest: digest_of(&missing(cx)),
            suspicions: anti_entropy::recent_suspicions(cx),
            wants_rosters,
            ..self.digest(advances, cx)
        };
        self.send_exchange(slot, exchange, Leg::Digest, cx);
    }

    pub(crate) fn is_exchanging(&self, slot: Slot) -> bool {
        self.exchanging.get(slot)
    }

    /// Handles the end of an exchange with a member. A restart of the member ends it, too.
    pub(crate) fn exchange_ended(&mut self, slot: Slot) {
        self.exchanging.reset(slot);
    }

    /// Sends a gossip message to a member.
    pub(crate) fn send_exchange(
        &mut self,
        slot: Slot,
        mut exchange: Exchange,
        leg: Leg,
        cx: &mut Context,
    ) {
        let (from, now) = (cx.record().instance, cx.now);
        let Some(member) = cx.members.get(slot) else {
            return;
        };
        let (instance, peer) = (member.record.instance, Arc::clone(&member.record));
        let verify_after = member.pair.verify_after(cx.config.probe_timeout);
        let timeout = if member.is_spared(now.time) { BUSY_TARGET_WAIT } else { EXCHANGE_TIMEOUT };
        exchange.from = Some(from);
        exchange.to = Some(instance);
        let bytes = exchange.packed_len() as f64;
        self.rate.charge(bytes, now.time);
        self.own.charge(bytes, now.time);
        let purpose = CallPurpose::Exchange(SentExchange {
            instance,
            leg,
            range: exchange.range,
            sent_at: now.time,
        });
        let id = cx.call(&peer, purpose, Request::Exchange(Box::new(exchange)), timeout);
        cx.budget.sent(id, now.time + verify_after);
        cx.deadlines.peers.set(PeerDeadline::SlowCall(id), now.active + verify_after);
    }

    /// Forgets the requests of a message that is not sent, so that another peer is asked.
    pub(crate) fn withdraw(&mut self, slot: Slot, unsent: &Exchange, cx: &mut Context) {
        for (source, _) in &unsent.wants_rows {
            if let Some(source) = cx.members.of_instance(*source) {
                self.rows.record_request(source, 0, cx.now.time);
            }
        }
        self.rows.withdraw_rosters(&unsent.wants_rosters);
        if !unsent.missing.is_empty() {
            cx.add(Fact::MissingListWithheld(slot));
        }
    }

    /// Sends a removed node its removal. The node ran behind a partition, and then comes back in
    /// another incarnation.
    pub(crate) fn tell_removed(&mut self, slot: Slot, cx: &mut Context) {
        let removed = cx.members.get(slot).filter(|member| member.removed && !member.is_present());
        if let Some(member) = removed {
            let left = member.entry(0, cx.now.time);
            let exchange = Exchange { entries: vec![left], ..Exchange::default() };
            self.send_exchange(slot, exchange, Leg::Push, cx);
        }
    }

    /// How many bytes this bot may send in exchanges that it begins: the rest of the whole rate, or
    /// of its own share if that is more.
    pub(crate) fn own_credit(&mut self, now: Time) -> f64 {
        self.rate.level(now).max(self.own.level(now))
    }
}

/// Whether a round has all partners, and not only the neighbours. A node outside gossip gets the
/// row of each bot from that bot itself, and a mute node gossips only when it is called.
fn visits_all(cx: &Context) -> bool {
    cx.members.present_gossipers() < cx.members.present_known() || uneven::dials_mute_nodes(cx)
}
