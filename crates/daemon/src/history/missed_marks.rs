//! Brings each mark to every bot.
//!
//! A bot sends its marks to the present bots, until they take them. A bot that did not run or was
//! cut off asks for them later. So does a bot to which the rules do not let all others connect.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_core::{Instance, MemberView, NodeName, Snapshot, Time, Wall, rendezvous};
use canary_history::{Minute, Wanted};
use canary_node::{Mark, RecallError};
use canary_queries::PeerMark;

use super::{Archive, can_ask, has_history, must_wait};

/// How often to look for members that are back.
const LOOK_INTERVAL: Duration = Duration::from_secs(10);
/// How far back a bot asks after its start.
const MISSED_MAX: Duration = Duration::from_secs(24 * 3600);
/// How many witnesses must answer. One of them may have missed the marks, too.
const WITNESSES: usize = 2;
/// How many members are asked at once. So many answers are enough in any case.
const ASKED_MAX: usize = 8;
/// For so long after its start, a bot may still be catching up with the time before it.
const YOUNG_FOR: Duration = Duration::from_secs(600);
/// A bot asks for so much more than it has missed. The clocks of bots differ.
const MARGIN: Duration = Duration::from_secs(60);
/// A mark that a member did not take is sent again so often, each time after a longer pause. That
/// takes about ten minutes.
const REPEATS: u32 = 10;
/// If some bots cannot send their marks to this one, it asks this often. In a large mesh it asks
/// less often, so that a hub gets about one request in a second.
const POLL_INTERVAL_MIN: Duration = Duration::from_secs(60);
/// A mark may pass so many bots that poll before it can be fetched here.
const POLLS_MAX: u32 = 4;

/// How often this bot must ask for marks. `None` if every other bot sends them here.
fn poll_interval(snapshot: &Snapshot) -> Option<Duration> {
    let sends = |member: &MemberView| snapshot.rules.requires(&member.record, &snapshot.me);
    let by_size = Duration::from_secs(snapshot.members.len() as u64);
    (!snapshot.present().all(sends)).then(|| by_size.max(POLL_INTERVAL_MIN))
}

/// For how long this bot may have missed the marks of a member that it sees for the first time.
fn missed_of_new(member: &MemberView, snapshot: &Snapshot) -> Duration {
    let [started, own_start] =
        [&member.record, &snapshot.me].map(|node| Wall::from_unix_millis(node.incarnation.0));
    // The earlier marks of a node that joins a running mesh are from that mesh.
    if started.since(own_start) > MARGIN {
        return snapshot.now.wall.since(started).min(MISSED_MAX);
    }
    MISSED_MAX
}

/// Whether a member is likely to have the marks of the others. If it went down with this bot, it
/// may only have stored its own.
fn is_witness(member: &MemberView, snapshot: &Snapshot) -> bool {
    let [started, own_start] =
        [&member.record, &snapshot.me].map(|node| Wall::from_unix_millis(node.incarnation.0));
    own_start.since(started) > MARGIN || snapshot.now.wall.since(started) > YOUNG_FOR
}

/// The members that this bot saw.
#[derive(Debug, Default)]
struct Seen(BTreeMap<NodeName, Contact>);

#[derive(Clone, Copy, Debug)]
struct Contact {
    instance: Instance,
    /// Since when the member has been away.
    away: Option<Time>,
    /// For how long this bot may have missed its marks, until some members have answered.
    missed: Option<Duration>,
}

impl Seen {
    /// Reads a snapshot. Returns the members that may have marks which this bot missed, and for how
    /// long it may have missed them.
    fn returned<'a>(&mut self, snapshot: &'a Snapshot) -> (Vec<&'a MemberView>, Duration) {
        let now = snapshot.now.time;
        let (mut returned, mut longest) = (Vec::new(), Duration::ZERO);
        for member in snapshot.present() {
            let (name, instance) = (&member.record.name, member.record.instance);
            let missed = match self.0.get(name) {
                None => Some(missed_of_new(member, snapshot)),
                // A member that was restarted has missed marks itself.
                Some(before) if before.instance != instance => None,
                Some(before) => before.missed.max(before.away.map(|away| now.since(away))),
            };
            self.0.insert(name.clone(), Contact { instance, away: None, missed });
            if let Some(missed) = missed.filter(|_| can_ask(snapshot, member)) {
                returned.push(member);
                longest = longest.max(missed);
            }
        }
        for (name, contact) in &mut self.0 {
            if !snapshot.member(name).is_some_and(MemberView::is_listed) {
                contact.away.get_or_insert(now);
            }
        }
        self.0.retain(|name, contact| {
            snapshot.member(name).is_some()
                && contact.away.is_none_or(|away| now.since(away) < MISSED_MAX)
        });
        (returned, longest)
    }

    /// Notes that any member may have marks of this past time which this bot lacks.
    fn miss(&mut self, time: Duration) {
        self.0.values_mut().for_each(|contact| contact.missed = contact.missed.max(Some(time)));
    }

    /// Notes that a member has no marks that this bot lacks.
    fn settle(&mut self, name: &NodeName) {
        self.0.entry(name.clone()).and_modify(|contact| contact.missed = None);
    }

    /// Notes that some of the members that returned have answered for all of them.
    fn caught_up(&mut self) {
        let present = self.0.values_mut().filter(|contact| contact.away.is_none());
        present.for_each(|contact| contact.missed = None);
    }
}

impl Archive {
    /// Asks members for marks that this bot missed, whenever there may be some. Never returns.
    pub(crate) async fn follow_marks(self: Arc<Self>) {
        let mut seen = Seen::default();
        let mut alarm = canary_net::Alarm::default();
        let (mut looked_at, mut polled_at) = (Instant::now(), Instant::now());
        loop {
            alarm.tick(LOOK_INTERVAL).await;
            let snapshot = self.reader.snapshot();
            if let Some(interval) = poll_interval(&snapshot).filter(|of| polled_at.elapsed() >= *of)
            {
                polled_at = Instant::now();
                seen.miss(interval * POLLS_MAX);
            }
            let (mut returned, missed) = seen.returned(&snapshot);
            if must_wait(&snapshot) {
                continue;
            }
            // After a partition, the bots of one side ask different bots of the other one.
            let me = &snapshot.me.name;
            returned.sort_by_key(|member| rendezvous(me, &member.record.name));
            let now = snapshot.now.wall;
            let waited = std::mem::replace(&mut looked_at, Instant::now()).elapsed();
            let minutes = Minute::of(now.back(missed + waited + MARGIN))..=Minute::of(now);
            let (mut answers, mut witnesses) = (0, 0);
            for member in returned.into_iter().take(ASKED_MAX) {
                match self.fetch_marks(member, minutes.clone()).await {
                    Ok(()) => {
                        answers += 1;
                        witnesses += usize::from(is_witness(member, &snapshot));
                    }
                    Err(RecallError::None(_) | RecallError::Restricted(_)) => {}
                    // The next look asks it again.
                    Err(RecallError::Unanswered(..)) => continue,
                }
                seen.settle(&member.record.name);
                if witnesses == WITNESSES || answers == ASKED_MAX {
                    seen.caught_up();
                    break;
                }
            }
        }
    }

    /// Adds the marks of a member that this bot lacks.
    async fn fetch_marks(
        &self,
        member: &MemberView,
        minutes: RangeInclusive<Minute>,
    ) -> Result<(), RecallError> {
        let (me, source) = (&self.reader.snapshot().me.name, &member.record.name);
        let theirs =
            self.request(member, source, &Wanted::events_of(source, minutes.clone())).await?;
        let theirs = canary_queries::stored::events::marks(&theirs, source);
        if theirs.is_empty() {
            return Ok(());
        }
        let busy =
            || RecallError::Unanswered(me.clone(), "it is handling too many requests".to_owned());
        let near = minutes.start().plus(-1)..=minutes.end().plus(1);
        let own = self.read(Wanted::events_of(me, near)).await.ok_or_else(busy)?;
        let own = canary_queries::stored::events::marks(&own, me);
        canary_net::lock(&self.marks).add_missed(theirs, own);
        Ok(())
    }

    /// Sends a mark to all present bots to which this one may connect.
    pub(crate) fn spread(&self, text: &str) {
        let (snapshot, set) = (self.reader.snapshot(), Instant::now());
        let (node, text) = (snapshot.me.name.clone(), text.to_owned());
        let own = PeerMark { at: snapshot.now.wall, node: node.clone(), text: text.clone() };
        canary_net::lock(&self.marks).remember(own, false);
        let mark = Mark { node, text, age: Duration::ZERO };
        for member in snapshot.present().filter(|of| of.takes_part && snapshot.dials(&of.record)) {
            let (reader, mut member, mut mark) =
                (self.reader.clone(), member.clone(), mark.clone());
            canary_net::spawn(async move {
                for repeat in 1..=REPEATS {
                    let Err(RecallError::Unanswered(name, _)) =
                        reader.mark(&member, mark.clone()).await
                    else {
                        return;
                    };
                    tokio::time::sleep(LOOK_INTERVAL * repeat).await;
                    let snapshot = reader.snapshot();
                    let Some(present) = snapshot.member(&name).filter(|of| has_history(of)) else {
                        return;
                    };
                    (member, mark.age) = (present.clone(), set.elapsed());
                }
                tracing::warn!(node = %member.record.name, "cannot deliver a mark to a node");
            });
        }
    }
}
