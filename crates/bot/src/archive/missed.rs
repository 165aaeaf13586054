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

/// The members that this bot saw, and since when each has been away.
#[derive(Debug, Default)]
struct Seen(BTreeMap<NodeName, (Instance, Option<Time>)>);

impl Seen {
    /// Reads a snapshot. Returns the members that may have marks which this bot missed, and for how
    /// long it may have missed them.
    fn returned<'a>(&mut self, snapshot: &'a Snapshot) -> (Vec<&'a MemberView>, Duration) {
        let now = snapshot.now.time;
        let (mut returned, mut longest) = (Vec::new(), Duration::ZERO);
        // Bots of the first release have no marks, and count a request for them as malformed.
        for member in snapshot.present().filter(|member| member.reports_missing) {
            let instance = member.record.instance;
            let away = match self.0.insert(member.record.name.clone(), (instance, None)) {
                // This bot has just started, or it was cut off from this member since then.
                None => MISSED_MAX,
                Some((before, Some(away))) if before == instance => now.since(away),
                // A member that was restarted has missed marks itself.
                Some(_) => continue,
            };
            returned.push(member);
            longest = longest.max(away);
        }
        for (name, (_, away)) in &mut self.0 {
            if !snapshot.member(name).is_some_and(MemberView::is_listed) {
                away.get_or_insert(now);
            }
        }
        self.0.retain(|_, (_, away)| away.is_none_or(|away| now.since(away) < MISSED_MAX));
        (returned, longest)
    }
}

impl Archive {
    /// Asks members for marks that this bot missed, whenever there may be some. Never returns.
    pub(crate) async fn follow_marks(self: Arc<Self>) {
        let mut seen = Seen::default();
        let mut alarm = canary_net::Alarm::default();
        loop {
            alarm.after(LOOK_INTERVAL).await;
            let snapshot = self.reader.snapshot();
            let (mut returned, missed) = seen.returned(&snapshot);
            // After a partition, the bots of one side ask different bots of the other one.
            let me = &snapshot.me.name;
            returned.sort_by_key(|member| rendezvous(me, &member.record.name));
            let (mut answers, mut unanswered) = (0, Vec::new());
            for member in returned.into_iter().take(ASKED_MAX) {
                match self.fetch_marks(member, missed).await {
                    Ok(()) => answers += 1,
                    // An earlier release has no marks.
                    Err(RecallError::None(_)) => {}
                    Err(RecallError::Unanswered(..)) => unanswered.push(&member.record.name),
                }
                if answers == ANSWERS {
                    break;
                }
            }
            if answers == 0 {
                // The next look asks them again.
                for name in unanswered {
                    seen.0.remove(name);
                }
            }
        }
    }

    /// Adds the marks of a member that this bot lacks.
    async fn fetch_marks(&self, member: &MemberView, missed: Duration) -> Result<(), RecallError> {
        let snapshot = self.reader.snapshot();
        let (me, now) = (&snapshot.me.name, snapshot.now.wall);
        let first = Minute::of(now.back(missed + LOOK_INTERVAL + SAME_MARK));
        let notes = |node| events_of(node, first..=Minute::of(now));
        let source = &member.record.name;
        let theirs = self.request(member, source, &notes(source)).await?;
        let busy = || RecallError::Unanswered(me.clone(), "it has too many requests".to_owned());
        let ours = self.read(notes(me)).await.ok_or_else(busy)?;
        let mut known = canary_api::marks(&ours, me);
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
