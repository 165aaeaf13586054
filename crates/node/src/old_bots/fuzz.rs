//! For the fuzzer: converts arbitrary messages of old bots to the requests that they cause at the
//! core.

use buffa::{Message as _, MessageView as _};
use canary_core::{Core, NodeName, Record, Request, Roster, Wall};
use std::sync::Arc;
use std::time::Duration;

use canary_old_bots::{Measured, gossip_of, is_old_bot, record_for};

use super::network::valid_nodes;
use super::samples::{pages, read};
use crate::transport::fuzz::OldBotMessages;
use crate::transport::mesh_v1 as pb;

pub(crate) const MESSAGES: OldBotMessages = OldBotMessages { pushed, joined };

/// The requests that a push of `old_bot` causes.
fn pushed(pushed: &pb::SamplesView<'_>, old_bot: &Record, me: &Record, now: Wall) -> Vec<Request> {
    let read =
        |sample: &pb::SampleView<'_>| read(sample, Duration::from_secs(3), now).ok().flatten();
    let mut measured = Measured::default();
    let taken = pushed
        .samples
        .iter()
        .filter_map(read)
        .filter(|sample| measured.take(sample))
        .collect::<Vec<_>>();
    for page in pages(&taken) {
        let bytes = page.encode_to_vec();
        let forwarded = pb::SamplesView::decode_view(&bytes).expect("what was written can be read");
        assert!(
            forwarded.samples.iter().all(|sample| read(sample).is_some()),
            "another host would not take it"
        );
    }
    let names = [old_bot.name.clone(), me.name.clone()];
    measured.retain(|from| *from == old_bot.name, |to| names.contains(to));
    let gossip = gossip_of(&measured, old_bot, 1, Roster::new(names), me.instance);
    gossip.into_iter().map(|exchange| Request::Exchange(Box::new(exchange))).collect()
}

/// The requests that an old bot's answer to a joining bot causes.
fn joined(answer: pb::JoinMeshResponse, core: &Core) -> Vec<Request> {
    let own = answer.my_name.parse::<NodeName>().ok();
    let at = own.and_then(|name| Some((name.clone(), format!("{name}:1").parse().ok()?)));
    let records =
        valid_nodes(answer.nodes).chain(at).map(|(name, target)| record_for(&name, &target, None));
    records
        .inspect(|record| assert!(is_old_bot(record) && record.instance != core.record().instance))
        .map(|record| Request::Join(Arc::new(record)))
        .collect()
}
