//! Answers to gossip messages.

use super::{Gossip, anti_entropy};
use crate::context::Context;
use crate::context::counters::Refusal;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::reaction::Reaction;
use crate::limits::{
    ASKER_RATE_SHARE, BUSY_RECORDS, BUSY_ROW_BYTES, EXCHANGE_CONTENT_BYTES_MAX, RECORD_BYTES_MAX,
    RECORDS_PER_EXCHANGE_MAX, Rate,
};
use crate::membership::missing_list::{digest_of, missing};
use crate::message::Exchange;
use crate::util::token_bucket::Bucket;

impl Gossip {
    /// The answer to a message of a member, as far as the limits allow. `is_pushed` is true if the
    /// message had no digest.
    pub(crate) fn answer(
        &mut self,
        from: Slot,
        mut reaction: Reaction,
        is_pushed: bool,
        cx: &mut Context,
    ) -> Exchange {
        let now = cx.now.time;
        let asker = asker_of(from, cx);
        let credit = self.asker_credit(asker, cx);
        // Without credit, the answer contains only our own heartbeat, which refutes a suspicion.
        let mut answer = Exchange::default();
        if credit > 0.0 {
            let mut for_rows = credit.min(self.rate.level(now));
            // Nearly all messages of a crowded node are answers, so they may take the whole rate.
            if !cx.members.me().is_crowded {
                for_rows = for_rows.min(self.answers.level(now));
            }
            if cx.local_health.is_behind(now) {
                for_rows = for_rows.min(BUSY_ROW_BYTES as f64);
                reaction.records = reaction.records.into_iter().take(BUSY_RECORDS).collect();
            }
            answer = self.fill_answer(reaction, credit, for_rows, cx);
            if !is_pushed {
                answer.suspicions = anti_entropy::recent_suspicions(cx);
                answer.missing_digest = digest_of(&missing(cx));
            }
        } else {
            self.withdraw(from, &reaction.answer, cx);
            cx.refuse(Refusal::GossipRate);
        }
        // Other bots may ask this peer about us. Our own heartbeat refutes a suspicion.
        let mut own = cx.members.me().entry(0, now);
        if answer.is_digest() {
            // In a complete digest, version 0 would mean that we have no row.
            own.line.version = self.rows.version(ME);
        }
        if !answer.entries.iter().any(|entry| entry.instance == own.instance) {
            answer.entries.push(own);
        }
        let bytes = answer.packed_len() as f64;
        self.rate.charge(bytes, now);
        self.answers.charge(bytes, now);
        if let Some(asker) = self.askers.get_mut(asker) {
            asker.charge(bytes, now);
        }
        answer
    }

    /// How many bytes an answer to this peer may have, so that the requests of one peer cannot
    /// delay the answers to others. Records have no other limit, because a new bot needs the
    /// records of all members.
    fn asker_credit(&mut self, asker: Slot, cx: &Context) -> f64 {
        let now = cx.now.time;
        let per_second = cx.config.gossip_rate_max as f64 * ASKER_RATE_SHARE;
        let rate = Rate { per_second, burst: EXCHANGE_CONTENT_BYTES_MAX as f64 };
        self.askers.get_mut(asker).get_or_insert_with(|| Bucket::new(rate, now)).level(now)
    }

    /// Fills an answer with what the peer is missing, as much as one message and the rate allow. A
    /// later message brings the rest.
    pub(crate) fn fill_answer(
        &self,
        reaction: Reaction,
        for_records: f64,
        for_rows: f64,
        cx: &mut Context,
    ) -> Exchange {
        let Reaction { mut answer, rows, records } = reaction;
        let now = cx.now;
        let credit = for_rows.max(0.0) as usize;
        let mut room = EXCHANGE_CONTENT_BYTES_MAX.min(credit);
        let mut record_room = RECORD_BYTES_MAX.min(for_records.max(0.0) as usize);
        answer.records = records
            .into_iter()
            .filter_map(|slot| cx.members.get(slot))
            .filter(|member| member.liveness.silence(now) <= cx.config.retain_nodes)
            .map(|member| member.heard(now.time))
            .take(RECORDS_PER_EXCHANGE_MAX)
            .take_while(|heard| {
                let len = heard.record.packed_len();
                let fits = len <= record_room;
                record_room = record_room.saturating_sub(len);
                fits
            })
            .collect();
        answer.rosters.retain(|roster| {
            let len = roster.packed_len();
            let fits = len <= room;
            room -= if fits { len } else { 0 };
            fits
        });
        let all_fit = self.rows.add_rows(&mut answer, rows, room, &cx.members, now.time);
        if !all_fit && credit < EXCHANGE_CONTENT_BYTES_MAX {
            cx.refuse(Refusal::GossipRate);
        }
        answer
    }
}

/// The member whose budget pays for an answer. Peers that never answered this bot share one budget.
fn asker_of(from: Slot, cx: &Context) -> Slot {
    if cx.members.get(from).is_some_and(Member::is_trusted) { from } else { ME }
}
