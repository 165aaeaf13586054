//! Marks that were set while this bot did not run, or while it was cut off.
//!
//! A bot sends its marks only to the bots that it reaches. The others ask for them later.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_api::PeerMark;
use canary_core::{Instance, MemberView, NodeName, Snapshot, Time, rendezvous};
use canary_history::Minute;
use canary_node::RecallError;

use super::{Archive, events_of};

/// How often to look for members that are back.
const LOOK_INTERVAL: Duration = Duration::from_secs(10);
/// How far back a bot asks after its start.
const MISSED_MAX: Duration = Duration::from_secs(24 * 3600);
/// How many members must answer. One of them may have missed the marks, too.
const ANSWERS: usize = 2;
/// How many members are asked at most.
const ASKED_MAX: usize = 8;
/// The most marks that are taken from one member. A malicious one could invent more.
const MARKS_MAX: usize = 64;
/// Two marks with the same text from the same node are the same if their times differ by less than
/// this. The clocks of bots differ.
const SAME_MARK: Duration = Duration::from_secs(60);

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
                // This bot has just started, or it was cut off from this member since then.
                None => Some(MISSED_MAX),
                // A member that was restarted has missed marks itself.
                Some(before) if before.instance != instance => None,
                Some(before) => before.missed.max(before.away.map(|away| now.since(away))),
            };
            self.0.insert(name.clone(), Contact { instance, away: None, missed });
            // Bots of the first release have no marks, and count a request for them as malformed.
            if let Some(missed) = missed.filter(|_| member.reports_missing) {
                returned.push(member);
                longest = longest.max(missed);
            }
        }
        for (name, contact) in &mut self.0 {
            if !snapshot.member(name).is_some_and(MemberView::is_listed) {
                contact.away.get_or_insert(now);
            }
        }
        self.0.retain(|_, contact| contact.away.is_none_or(|away| now.since(away) < MISSED_MAX));
        (returned, longest)
    }

    /// Notes that a member has no marks.
    fn skip(&mut self, name: &NodeName) {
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
        loop {
            alarm.tick(LOOK_INTERVAL).await;
            let snapshot = self.reader.snapshot();
            let (mut returned, missed) = seen.returned(&snapshot);
            // After a partition, the bots of one side ask different bots of the other one.
            let me = &snapshot.me.name;
            returned.sort_by_key(|member| rendezvous(me, &member.record.name));
            let mut answers = 0;
            for member in returned.into_iter().take(ASKED_MAX) {
                match self.fetch_marks(member, missed).await {
                    Ok(()) => answers += 1,
                    // An earlier release has no marks.
                    Err(RecallError::None(_)) => seen.skip(&member.record.name),
                    // The next look asks it again.
                    Err(RecallError::Unanswered(..)) => {}
                }
                if answers == ANSWERS {
                    break;
                }
            }
            if answers > 0 {
                seen.caught_up();
            }
        }
    }

    /// Adds the marks of a member that this bot lacks.
    async fn fetch_marks(&self, member: &MemberView, missed: Duration) -> Result<(), RecallError> {
        let snapshot = self.reader.snapshot();
        let (me, now) = (&snapshot.me.name, snapshot.now.wall);
        let first = Minute::of(now.back(missed + LOOK_INTERVAL + SAME_MARK));
        let events = |node| events_of(node, first..=Minute::of(now));
        let source = &member.record.name;
        let theirs = self.request(member, source, &events(source)).await?;
        let busy = || RecallError::Unanswered(me.clone(), "it has too many requests".to_owned());
        let own = self.read(events(me)).await.ok_or_else(busy)?;
        let mut known = canary_api::marks(&own, me);
        let mut marks = canary_net::lock(&self.marks);
        known.extend(marks.waiting.iter().cloned());
        let is_same = |one: &PeerMark, other: &PeerMark| {
            let apart = one.at.unix_millis().abs_diff(other.at.unix_millis());
            one.text == other.text
                && one.node == other.node
                && u128::from(apart) < SAME_MARK.as_millis()
        };
        let mut missed = canary_api::marks(&theirs, source);
        missed.retain(|mark| !known.iter().any(|known| is_same(known, mark)));
        missed.truncate(MARKS_MAX);
        marks.waiting.append(&mut missed);
        Ok(())
    }
}
