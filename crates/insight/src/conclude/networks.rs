//! Gives the incidents of an additional network their own ids and words.

use std::sync::Arc;

use crate::find::networks::MainNetwork;
use crate::types::assessment::Assessment;
use crate::types::incident::Kind;
use crate::wording::networks as wording;

/// Makes an assessment that of the additional network with this name.
pub(crate) fn name_incidents(assessment: &mut Assessment, network: &str, main: MainNetwork<'_>) {
    assessment.network = Some(network.to_owned());
    let now = assessment.now.wall;
    let Assessment { open, closed, events, waiting, .. } = assessment;
    let of_events = events.iter_mut().map(|event| &mut event.incident);
    for incident in open.iter_mut().chain(closed).chain(of_events) {
        let incident = Arc::make_mut(incident);
        incident.id = incident.id.translate(network);
        let main_works = incident.is_open() && main.works_for(incident, network);
        // Only the main network shows the state of a host and of its bot.
        if matches!(incident.kind, Kind::BotDown | Kind::HostCutOff) {
            incident.kind = Kind::NodeUnreachable;
        }
        wording::add_to_incident(network, main_works, now, incident);
    }
    for finding in waiting {
        finding.id = finding.id.translate(network);
    }
}
