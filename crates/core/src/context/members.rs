//! All known nodes, including this bot. Each has a slot, which stays the same as long as the name
//! is known.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::context::counters::Refusal;
use crate::context::liveness::{Liveness, Status};
use crate::context::member::Member;
use crate::context::outside_gossip::OutsideGossip;
use crate::identity::{Instance, NodeName, Record, Target};
use crate::limits::{
    HEARD_PER_INTRODUCER_MAX, HUB_ROUNDS_PER_HEARTBEAT, MEMBERS_MAX, RETIRED_MAX, UNPROVEN_MAX,
};
use crate::message::InstanceRange;
use crate::message::digest::Entry;
use crate::reach::shape::Shape;
use crate::reach::{Need, Rules};
use crate::util::sorted_map::SortedMap;
use crate::util::time::{Moment, Time};

/// The position of a member in [`Members`]. If the position is reused for another name, its
/// generation changes, so an old slot finds no member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Slot {
    index: u32,
    /// How often the position was reused.
    generation: u32,
}

impl Slot {
    pub(crate) fn index(self) -> usize {
        self.index as usize
    }
}

/// The slot of this bot itself.
pub(crate) const ME: Slot = Slot { index: 0, generation: 0 };

/// A position that holds at most one member.
#[derive(Debug, Default)]
struct Seat {
    generation: u32,
    member: Option<Member>,
    /// The member's part of the totals: 0 or 1 each, in the order of [`Members::count`].
    counted: [usize; 4],
}

/// The order in which members are evicted, the first ones first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Left,
    NeverAnswered,
    Dead,
}

#[derive(Debug)]
pub(crate) struct Members {
    seats: Vec<Seat>,
    free: Vec<Slot>,
    by_name: SortedMap<NodeName, Slot>,
    by_instance: SortedMap<Instance, Slot>,
    /// Former instances of known nodes. They let this bot recognize entries of outdated digests,
    /// instead of requesting their records. The queue orders them by age.
    retired: BTreeMap<Instance, Slot>,
    retired_order: std::collections::VecDeque<Instance>,
    /// How many unproven members each introducer reported first.
    introduced: BTreeMap<Instance, usize>,
    /// How many other members are alive or suspected.
    present: usize,
    /// How many of them are known: they answered this bot once, or other members reach them.
    present_known: usize,
    /// How many of these take part in gossip.
    present_gossipers: usize,
    /// How many dialled members have not answered in their present incarnation.
    unproven: usize,
    /// The facts about members that take no part in gossip.
    pub(crate) outside_gossip: OutsideGossip,
    rules: Arc<Rules>,
    shape: Shape,
    /// Whether members came or went since the shape was found.
    is_shape_stale: bool,
}

impl Members {
    pub(crate) fn new(me: Arc<Record>, now: Moment) -> Self {
        let mut members = Self {
            seats: Vec::new(),
            free: Vec::new(),
            by_name: SortedMap::default(),
            by_instance: SortedMap::default(),
            retired: BTreeMap::new(),
            retired_order: std::collections::VecDeque::new(),
            introduced: BTreeMap::new(),
            present: 0,
            present_known: 0,
            present_gossipers: 0,
            unproven: 0,
            outside_gossip: OutsideGossip::NONE,
            rules: Arc::default(),
            shape: Shape::default(),
            is_shape_stale: false,
        };
        members.put(ME, me, Liveness::new(1, Duration::ZERO, now), None, now.time);
        members
    }

    /// How long the successes of a member stay valid if it measures at intervals of its own.
    pub(crate) fn results_valid_for(&self, member: &Member) -> Option<Duration> {
        (!member.can_gossip).then(|| (self.outside_gossip.results_valid_for)(self.len() - 1))
    }

    fn put(
        &mut self,
        slot: Slot,
        record: Arc<Record>,
        liveness: Liveness,
        introducer: Option<Instance>,
        now: Time,
    ) {
        if let Some(introducer) = introducer {
            *self.introduced.entry(introducer).or_default() += 1;
        }
        self.by_name.insert(record.name.clone(), slot);
        self.by_instance.insert(record.instance, slot);
        let can_gossip = !(self.outside_gossip.contains)(&record);
        let member = Member::new(record, can_gossip, liveness, introducer, now);
        if slot.index() == self.seats.len() {
            self.seats.push(Seat::default());
        }
        self.seats[slot.index()].member = Some(member);
        self.apply_rules(slot);
    }

    /// Updates the totals for the member in this slot. Call it when the member is new, is removed,
    /// or changes its status.
    pub(crate) fn count(&mut self, slot: Slot) {
        let Some(seat) = self.seats.get_mut(slot.index()) else { return };
        if seat.generation != slot.generation || slot == ME {
            return;
        }
        let now = seat.member.as_ref().map_or([0; 4], |member| {
            let present = member.is_present();
            let known = present && member.known;
            [present, known, known && member.can_gossip, !member.is_trusted()].map(usize::from)
        });
        let before = std::mem::replace(&mut seat.counted, now);
        self.is_shape_stale |= before != now;
        let totals = [
            &mut self.present,
            &mut self.present_known,
            &mut self.present_gossipers,
            &mut self.unproven,
        ];
        for ((total, before), now) in totals.into_iter().zip(before).zip(now) {
            *total = *total + now - before;
        }
    }

    /// Adds a member with a new name. `introducer` is `None` if its address is already proven.
    /// Returns its slot, and the member that was evicted for it, if any.
    pub(crate) fn insert(
        &mut self,
        record: Arc<Record>,
        liveness: Liveness,
        introducer: Option<Instance>,
        now: Time,
    ) -> Result<(Slot, Option<(Slot, Member)>), Refusal> {
        // A member that this bot does not dial can never be proven.
        let unproven_by = introducer.filter(|_| self.dials(&record));
        if let Some(introducer) = unproven_by
            && self
                .introduced
                .get(&introducer)
                .is_some_and(|count| *count >= HEARD_PER_INTRODUCER_MAX)
        {
            return Err(Refusal::IntroducerFull);
        }
        if unproven_by.is_some() && self.unproven >= UNPROVEN_MAX {
            return Err(Refusal::UnprovenFull);
        }
        let evicted = if self.by_name.len() >= MEMBERS_MAX {
            let victim = self.dispensable(introducer.is_none()).ok_or(Refusal::MembersFull)?;
            self.remove(victim).map(|member| (victim, member))
        } else {
            None
        };
        let slot =
            self.free.pop().unwrap_or(Slot { index: self.seats.len() as u32, generation: 0 });
        self.put(slot, record, liveness, introducer, now);
        Ok((slot, evicted))
    }

    /// The member to evict: one that left, else one that never answered, else a dead one. The
    /// oldest of each kind goes first. An unproven newcomer replaces only members that left, or
    /// died without ever answering.
    fn dispensable(&self, newcomer_proven: bool) -> Option<Slot> {
        let rank = |member: &Member| match member.liveness.status() {
            Status::Left => Some(Rank::Left),
            _ if !member.known && (newcomer_proven || !member.is_present()) => {
                Some(Rank::NeverAnswered)
            }
            Status::Dead if newcomer_proven => Some(Rank::Dead),
            _ => None,
        };
        self.others()
            .filter_map(|(slot, member)| Some((rank(member)?, member.liveness.since(), slot)))
            .min()
            .map(|(_, _, slot)| slot)
    }

    /// Replaces the incarnation of a known name.
    pub(crate) fn replace(
        &mut self,
        slot: Slot,
        record: Arc<Record>,
        liveness: Liveness,
        introducer: Option<Instance>,
        now: Time,
    ) {
        self.unlist_introduction(slot);
        let Some(former) = self.get(slot).map(|member| member.record.instance) else {
            return;
        };
        self.unlist_instance(former, slot);
        self.by_instance.insert(record.instance, slot);
        let can_gossip = !(self.outside_gossip.contains)(&record);
        let Some(member) = self.get_mut(slot) else {
            return;
        };
        member.can_gossip = can_gossip;
        if member.record.target != record.target {
            Arc::make_mut(&mut member.pair).moved();
        }
        member.record = record;
        member.liveness = liveness;
        member.proven = introducer.is_none();
        member.known |= introducer.is_none();
        member.introducer = introducer;
        member.spared_until = Time::ZERO;
        member.lost_at = None;
        (member.removed, member.ended_at) = (false, None);
        member.changed_at = now;
        if let Some(introducer) = introducer {
            *self.introduced.entry(introducer).or_default() += 1;
        }
        self.apply_rules(slot);
        self.retire(former, slot);
    }

    fn retire(&mut self, former: Instance, slot: Slot) {
        if self.retired.insert(former, slot).is_none() {
            self.retired_order.push_back(former);
        }
        while self.retired_order.len() > RETIRED_MAX {
            if let Some(oldest) = self.retired_order.pop_front() {
                self.retired.remove(&oldest);
            }
        }
    }

    pub(crate) fn remove(&mut self, slot: Slot) -> Option<Member> {
        self.unlist_introduction(slot);
        let seat =
            self.seats.get_mut(slot.index()).filter(|seat| seat.generation == slot.generation)?;
        let member = seat.member.take()?;
        self.count(slot);
        let seat = &mut self.seats[slot.index()];
        seat.generation += 1;
        let generation = seat.generation;
        self.by_name.remove(&member.record.name);
        self.unlist_instance(member.record.instance, slot);
        self.retired.retain(|_, held| *held != slot);
        self.retired_order.retain(|instance| self.retired.contains_key(instance));
        self.free.push(Slot { generation, ..slot });
        Some(member)
    }

    fn unlist_instance(&mut self, instance: Instance, slot: Slot) {
        if self.by_instance.get(&instance) == Some(&slot) {
            self.by_instance.remove(&instance);
        }
    }

    /// The slot of a member with another name that has this instance, or had it in a former
    /// incarnation.
    pub(crate) fn holder_elsewhere(&self, record: &Record) -> Option<Slot> {
        let holder =
            self.of_instance(record.instance).or_else(|| self.formerly(record.instance))?;
        self.get(holder).is_some_and(|member| member.record.name != record.name).then_some(holder)
    }

    /// The slot of the name of a record. The search by instance comes first because it is faster
    /// than the search by name.
    pub(crate) fn holder_of(&self, record: &Record) -> Option<Slot> {
        let of_instance = self
            .of_instance(record.instance)
            .filter(|slot| self.get(*slot).is_some_and(|member| member.record.name == record.name));
        of_instance.or_else(|| self.named(&record.name))
    }

    /// Marks the address of a member as proven. Returns whether it was not proven before.
    pub(crate) fn prove(&mut self, slot: Slot) -> bool {
        self.unlist_introduction(slot);
        let Some(member) = self.get_mut(slot) else {
            return false;
        };
        if !member.is_dialled {
            return false;
        }
        member.known = true;
        member.vouched = false;
        let is_news = !std::mem::replace(&mut member.proven, true);
        self.count(slot);
        is_news
    }

    /// Marks a member as known because other members reach it.
    pub(crate) fn vouch(&mut self, slot: Slot) {
        if let Some(member) = self.get_mut(slot) {
            member.known = true;
            member.vouched = true;
        }
        self.count(slot);
    }

    /// Marks a member as known because two other members expect it.
    pub(crate) fn expect(&mut self, slot: Slot) {
        if let Some(member) = self.get_mut(slot) {
            member.known = true;
        }
        self.count(slot);
    }

    fn unlist_introduction(&mut self, slot: Slot) {
        let Some(introducer) = self.get_mut(slot).and_then(|member| member.introducer.take())
        else {
            return;
        };
        if let Some(count) = self.introduced.get_mut(&introducer) {
            *count -= 1;
            if *count == 0 {
                self.introduced.remove(&introducer);
            }
        }
    }

    pub(crate) fn get(&self, slot: Slot) -> Option<&Member> {
        self.seats
            .get(slot.index())
            .filter(|seat| seat.generation == slot.generation)?
            .member
            .as_ref()
    }

    pub(crate) fn get_mut(&mut self, slot: Slot) -> Option<&mut Member> {
        self.seats
            .get_mut(slot.index())
            .filter(|seat| seat.generation == slot.generation)?
            .member
            .as_mut()
    }

    pub(crate) fn me(&self) -> &Member {
        self.seats[0].member.as_ref().expect("slot 0 is this bot and is never removed")
    }

    pub(crate) fn me_mut(&mut self) -> &mut Member {
        self.seats[0].member.as_mut().expect("slot 0 is this bot and is never removed")
    }

    pub(crate) fn named(&self, name: &NodeName) -> Option<Slot> {
        self.by_name.get(name).copied()
    }

    /// The member that has this name.
    pub(crate) fn member_named(&self, name: &NodeName) -> Option<&Member> {
        self.get(self.named(name)?)
    }

    /// The member that runs as this instance.
    pub(crate) fn member_of_instance(&self, instance: Instance) -> Option<&Member> {
        self.get(self.of_instance(instance)?)
    }

    pub(crate) fn of_instance(&self, instance: Instance) -> Option<Slot> {
        self.by_instance.get(&instance).copied()
    }

    /// The member that had `instance` in a former incarnation.
    pub(crate) fn formerly(&self, instance: Instance) -> Option<Slot> {
        self.retired.get(&instance).copied()
    }

    /// A member with this target.
    pub(crate) fn at(&self, target: &Target) -> Option<Slot> {
        self.others().find(|(_, member)| member.record.target == *target).map(|(slot, _)| slot)
    }

    /// All members in order of their slots, including this bot.
    pub(crate) fn all(&self) -> impl Iterator<Item = (Slot, &Member)> {
        self.seats.iter().enumerate().filter_map(|(index, seat)| {
            let slot = Slot { index: index as u32, generation: seat.generation };
            Some((slot, seat.member.as_ref()?))
        })
    }

    /// All members but this bot, in order of their slots.
    pub(crate) fn others(&self) -> impl Iterator<Item = (Slot, &Member)> {
        self.all().filter(|(slot, _)| *slot != ME)
    }

    /// Members with an instance in `range`, in order of their instances.
    pub(crate) fn in_range(&self, range: InstanceRange) -> impl Iterator<Item = Slot> + '_ {
        self.by_instance.range(range.bounds()).iter().map(|(_, slot)| *slot)
    }

    /// All names in order.
    pub(crate) fn by_name(&self) -> impl Iterator<Item = (&NodeName, Slot)> {
        self.by_name.entries().iter().map(|(name, slot)| (name, *slot))
    }

    pub(crate) fn len(&self) -> usize {
        self.by_name.len()
    }

    /// The slots of all other members, for loops that change members.
    pub(crate) fn other_slots(&self) -> Vec<Slot> {
        self.others().map(|(slot, _)| slot).collect()
    }

    /// Gossip partners that `fit` accepts. Only partners that this bot reaches are returned, or all
    /// of them if it reaches none.
    pub(crate) fn partners(&self, fit: impl Fn(&Member) -> bool) -> Vec<Slot> {
        let partners = || self.others().filter(|(_, member)| member.is_partner() && fit(member));
        let reached: Vec<_> = partners()
            .filter(|(_, member)| member.pair.failing_since().is_none())
            .map(|(slot, _)| slot)
            .collect();
        if reached.is_empty() { partners().map(|(slot, _)| slot).collect() } else { reached }
    }

    /// How many other members are alive or suspected.
    pub(crate) fn present(&self) -> usize {
        self.present
    }

    /// How many of them are known. Names that other members only report must not stretch the pair
    /// interval.
    pub(crate) fn present_known(&self) -> usize {
        self.present_known
    }

    /// How many of these take part in gossip.
    pub(crate) fn present_gossipers(&self) -> usize {
        self.present_gossipers
    }

    /// How many dialled members have not answered this bot in their present incarnation.
    pub(crate) fn unproven(&self) -> usize {
        self.unproven
    }

    /// Finds the member of each entry. `entries` must be in order of instances: one pass over both
    /// lists replaces a search per entry.
    pub(crate) fn resolve<'a>(&self, entries: &'a [Entry]) -> Vec<(&'a Entry, Option<Slot>)> {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
            return Vec::new();
        };
        if entries.len() * 8 < self.by_instance.len() {
            return entries.iter().map(|entry| (entry, self.of_instance(entry.instance))).collect();
        }
        let mut held = self.by_instance.range(first.instance..=last.instance).iter().peekable();
        let slot_of = |entry: &'a Entry| {
            while held.next_if(|(instance, _)| *instance < entry.instance).is_some() {}
            let slot = held
                .peek()
                .filter(|(instance, _)| *instance == entry.instance)
                .map(|(_, slot)| *slot);
            (entry, slot)
        };
        entries.iter().map(slot_of).collect()
    }

    /// Members with an instance in `range` that are not among `entries`, which are in order of
    /// instances.
    pub(crate) fn missing_in(&self, entries: &[Entry], range: InstanceRange) -> Vec<Slot> {
        let mut listed = entries.iter().map(|entry| entry.instance).peekable();
        let held = self.by_instance.range(range.bounds()).iter();
        let missing = held.filter(|(instance, _)| {
            while listed.next_if(|listed| listed < instance).is_some() {}
            listed.peek() != Some(instance)
        });
        missing.map(|(_, slot)| *slot).collect()
    }
}

/// The rules, applied to the members.
impl Members {
    pub(crate) fn rules(&self) -> &Arc<Rules> {
        &self.rules
    }

    pub(crate) fn set_rules(&mut self, rules: Rules) {
        let rules = Arc::new(rules);
        self.rules = Arc::clone(&rules);
        for member in self.seats.iter_mut().filter_map(|seat| seat.member.as_mut()) {
            member.role = rules.role(&member.record);
            (member.is_crowded, member.is_mute) = (false, false);
        }
        for slot in self.other_slots() {
            self.decide_pairs(slot);
        }
        self.shape = Shape::default();
        self.is_shape_stale = true;
    }

    /// Whether this bot must reach a node.
    pub(crate) fn dials(&self, node: &Record) -> bool {
        self.rules.need(&self.me().role, &self.rules.role(node)) == Need::Required
    }

    /// Whether one member must reach another.
    pub(crate) fn requires(&self, source: &Member, target: &Member) -> bool {
        self.rules.need(&source.role, &target.role) == Need::Required
    }

    /// Decides the pairs with a member that has a new record. That of this bot changes all pairs.
    fn apply_rules(&mut self, slot: Slot) {
        let rules = Arc::clone(&self.rules);
        if !rules.is_empty()
            && let Some(member) = self.get_mut(slot)
        {
            member.role = rules.role(&member.record);
            let changed = if slot == ME { self.other_slots() } else { vec![slot] };
            changed.into_iter().for_each(|slot| self.decide_pairs(slot));
            self.is_shape_stale = true;
        }
        self.count(slot);
    }

    fn decide_pairs(&mut self, slot: Slot) {
        let Some(member) = self.get(slot) else { return };
        let is_dialled = self.requires(self.me(), member);
        let is_caller = self.requires(member, self.me());
        let Some(member) = self.get_mut(slot) else { return };
        (member.is_dialled, member.is_caller) = (is_dialled, is_caller);
        if !is_dialled {
            (member.proven, member.known, member.vouched) = (false, true, false);
            member.pair = Arc::default();
            self.unlist_introduction(slot);
        }
        self.count(slot);
    }

    /// Finds the crowded and the mute members again, if members came or went. Runs once a second.
    pub(crate) fn update_shape(&mut self) {
        if !std::mem::take(&mut self.is_shape_stale) || self.rules.is_empty() {
            return;
        }
        let expected = self.all().filter(|(_, member)| member.is_expected());
        self.shape = Shape::new(&self.rules, expected.map(|(_, member)| &member.role));
        for member in self.seats.iter_mut().filter_map(|seat| seat.member.as_mut()) {
            member.is_crowded = self.shape.is_crowded(&member.role, &self.rules);
            member.is_mute = self.shape.is_mute(&member.role, &self.rules);
        }
    }

    pub(crate) fn shape(&self) -> &Shape {
        &self.shape
    }

    /// How much later than usual a heartbeat may arrive that passes a hub.
    pub(crate) fn heartbeat_delay(&self) -> Duration {
        self.shape.hub_round() * HUB_ROUNDS_PER_HEARTBEAT
    }
}
