//! The parts of an exported incident that a provider needs to find a link.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use canary_insight::format;
use futures_util::future::join_all;

use super::traces;
use crate::Source;
use crate::html::{element, table, text};
use crate::json::{Incident, LossyPart, NodeRoute, RouteLoss};

/// More routers than these are far from the fault.
const NAMES_MAX: usize = 32;
/// The name server may be behind the fault.
const NAME_TIMEOUT: Duration = Duration::from_secs(2);

/// The sent and lost packets of each route, with the lossy part marked.
pub(super) fn losses(part: &LossyPart) -> String {
    if part.routes.is_empty() {
        return String::new();
    }
    let mut html = element("h2", "Packets by route");
    html += &element(
        "p",
        &format!("The lossy {} has the addresses {}.", part.kind, part.addresses.join(", ")),
    );
    html += "<table><thead><tr><th>Route<th>Uses it<th>Sent<th>Lost<th>Loss<tbody>";
    for RouteLoss { source, target, hops, passes, sent, lost } in &part.routes {
        let mut stops = vec![text(source)];
        stops.extend(hops.iter().map(|hop| match hop {
            Some(address) if *passes && part.addresses.contains(address) => {
                element("mark", address)
            }
            Some(address) => text(address),
            None => "?".to_owned(),
        }));
        stops.push(text(target));
        let passes = if *passes { "<mark>yes</mark>" } else { "no" };
        let share = format::exact_rate((*lost).into(), (*sent).into());
        html += &format!(
            "\n<tr><td class=\"long\">{}<td>{passes}<td>{sent}<td>{lost}<td>{share}",
            stops.join(" → ")
        );
    }
    html + "</table><p><small>Each packet is a TCP SYN with fixed ports, and counts as lost if no reply arrives. \
        Replies may take another route, so a route that avoids the marked part can still show loss.</small></p>\n"
}

/// The table of those routers that have a name in DNS. Empty if none has.
pub(super) async fn names(
    bot: &dyn Source,
    incident: &Incident,
    route: Option<&NodeRoute>,
) -> String {
    let compared = incident.lossy_part.iter().flat_map(|part| &part.routes).flat_map(|of| &of.hops);
    let traced = route.into_iter().flat_map(traces).flat_map(|(_, trace)| &trace.hops);
    let mut addresses = BTreeSet::new();
    for address in compared.chain(traced.map(|hop| &hop.address)).flatten() {
        if addresses.len() < NAMES_MAX {
            addresses.extend(address.parse::<IpAddr>());
        }
    }
    let looking = addresses.into_iter().map(|address| async move {
        let name = tokio::time::timeout(NAME_TIMEOUT, bot.name_of(address)).await.ok()??;
        Some([address.to_string(), name])
    });
    let rows: Vec<_> = join_all(looking).await.into_iter().flatten().collect();
    if rows.is_empty() {
        return String::new();
    }
    element("h2", "Routers") + &table(Some(["Address", "Current DNS name"]), rows)
}
