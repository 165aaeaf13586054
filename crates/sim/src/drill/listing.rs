//! Compares the messages that each bot lists with those that a receiver has accepted.

use canary_insight::{Effect, NotificationRecord};

use super::alert::{describe, second};
use super::company::Company;
use super::record::{Listing, Record};
use super::step::Damage;
use super::violation::{Kind, Violation};
use crate::bots::Message;

/// A bot has heard another one if both have run on one side of all cuts for so many seconds, without
/// a loss. A mesh needs 30 s to become one again.
const HEARD_WITHIN: usize = 40;
/// A sender that stops so soon after a message may have told no other bot.
const PUBLISHED_WITHIN: usize = 2;
/// The estimates of one time differ by fewer seconds.
const SAME_TIME: u64 = 10;

pub(super) fn judge(company: &Company, record: &Record, receiver: usize) -> Vec<Violation> {
    let confirmed = &record.confirmed[receiver];
    let mut violations: Vec<Violation> = Vec::new();
    for listing in record.listings.iter().filter(|listing| listing.receiver == receiver) {
        let mut mistakes = Vec::new();
        for message in
            confirmed.iter().filter(|message| must_list(listing, message, company, record))
        {
            if !listing.messages.iter().any(|listed| is_same(listed, message, company)) {
                mistakes.push((Kind::NotListed, describe(message, company)));
            }
        }
        for listed in listing.messages.iter().filter(|listed| listed.effect != Effect::Dropped) {
            let copies = listing.messages.iter().filter(|of| {
                (&of.sender, of.alert, of.effect) == (&listed.sender, listed.alert, listed.effect)
            });
            let sent = confirmed.iter().filter(|message| is_alike(listed, message, company));
            if copies.count() > sent.count() {
                mistakes.push((Kind::ListedUnsent, listed.headline.clone()));
            }
        }
        for (kind, text) in mistakes {
            // Most bots make the same mistake, at each look.
            if !violations.iter().any(|known| known.text.starts_with(&text)) {
                let text = format!("{text}, on {}", company.name(listing.host));
                violations.push(Violation { kind, at: listing.at, receiver, fault: None, text });
            }
        }
    }
    violations
}

fn must_list(listing: &Listing, message: &Message, company: &Company, record: &Record) -> bool {
    let sender = message.sender.0;
    let accepted = second(message.arrived);
    if message.alert.effect().is_none() || accepted + HEARD_WITHIN > listing.at {
        return false;
    }
    let has_heard = record.moments[listing.at - HEARD_WITHIN..listing.at].iter().all(|moment| {
        moment.are_together(listing.host, sender)
            && [listing.host, sender].iter().all(|host| moment.free_bots.contains(host))
            && moment.impacts.iter().all(|impact| !matches!(impact.damage, Damage::Loss(_)))
    });
    let stop = record
        .stops
        .iter()
        .find(|stop| stop.host == sender && (accepted..=listing.at).contains(&stop.at));
    let has_stopped =
        stop.is_some_and(|stop| stop.at <= accepted + PUBLISHED_WITHIN || stop.heard_at < accepted);
    let may_be_lost = has_stopped && !company.has_data_directories;
    has_heard
        && !listing.strangers.contains(&sender)
        && !may_be_lost
        && !record.has_memory_loss(accepted, listing.at)
}

fn is_alike(listed: &NotificationRecord, message: &Message, company: &Company) -> bool {
    listed.sender.as_str() == company.name(message.sender.0)
        && listed.alert == message.alert.incident.id
        && Some(listed.effect) == message.alert.effect()
}

fn is_same(listed: &NotificationRecord, message: &Message, company: &Company) -> bool {
    let accepted = message.wall.unix_millis() / 1000 + (message.arrived - message.sent).as_secs();
    is_alike(listed, message, company)
        && accepted.abs_diff(listed.at.unix_millis() / 1000) < SAME_TIME
}
