//! How good the network and the services were: between two nodes, between two groups, or in the
//! whole mesh.

mod bars;
mod hosts;
mod pairs;
mod past;
mod scope;
mod service_check;
mod services;
pub mod whole_mesh;

use canary_core::{NodeName, Wall};
use canary_history::Figures;
use canary_history::when::Calendar;

use self::past::Past;
pub(crate) use self::past::brief;
use self::scope::{ALL, Scope, Services};
pub use self::scope::{ALL_SERVICES, check};
use crate::incidents::{OPEN_BEFORE, events_of, incidents_in};
use crate::json::{NetworkReport, ReportProgress};
use crate::period::{BOTH_VIEWS_MAX, count, minutes};
use crate::reading::Reading;
use crate::service_paths::ServicePaths;
use crate::stored::layout::Layout;
use crate::stored::pulse::PastPulse;
use crate::stored::silences::PastSilence;

/// Receives the progress of a report.
pub type Progress<'a> = &'a (dyn Fn(ReportProgress) + Sync);

/// What a report is asked for.
#[derive(Clone, Debug)]
pub struct Request {
    /// Its two sides. Each is a node, a label or a check, or `None` for all nodes.
    pub names: [Option<String>; 2],
    /// Its start and end.
    pub period: (Wall, Wall),
    /// The time zone of its days.
    pub calendar: Calendar,
}

impl Request {
    /// A request whose days are those of UTC.
    pub fn new(names: [Option<String>; 2], period: (Wall, Wall)) -> Self {
        Self { names, period, calendar: Calendar::default() }
    }
}

/// Makes a report whose names have passed [`check`].
pub async fn make(reading: &Reading, request: &Request, progress: Progress<'_>) -> NetworkReport {
    let (snapshot, period) = (reading.source.snapshot(), request.period);
    // No silence is longer than this time before the period.
    let records = events_of(reading, &snapshot.me.name, period, OPEN_BEFORE).await;
    let layout = Layout::of(reading, &records, period.0..period.1).await;
    let mut past = Past {
        silences: PastSilence::all(&records, &layout.period),
        layout,
        calendar: request.calendar.clone(),
        episodes: Vec::new(),
        incident_gaps: Vec::new(),
        extent: reading.source.extent(),
    };
    let scope = match Scope::of(&request.names, &past.layout, &snapshot) {
        Ok(scope) => scope,
        // The nodes of that time have more checks of this name than the present ones.
        Err(problem) => {
            let empty = NetworkReport::of(&Figures::default(), &[], &past);
            return NetworkReport { note: Some(problem.to_string()), ..empty };
        }
    };
    let pulse = scope.sides.as_ref().map(|sides| {
        let (nodes, layout) = (sides.each_ref().map(|side| &side.nodes), &past.layout);
        PastPulse::of((&records, &reading.source.pulse()), nodes, &layout.period, layout)
    });
    (past.episodes, past.incident_gaps) =
        incidents_in(reading, records, period, &witnesses(&scope, period)).await;

    let (mut paths, mut network) = (ServicePaths::default(), None);
    if let Some((sides, pulse)) = scope.sides.as_ref().zip(pulse) {
        let services = (&mut paths, !matches!(scope.services, Services::None));
        network = Some(pairs::make(reading, sides, (&past, pulse), services, progress).await);
    }
    services::complete(network, paths, reading, (&scope, &past), progress).await
}

/// One node of each side. Their incidents count, too, as they do in an answer about their pair.
fn witnesses(scope: &Scope, period: (Wall, Wall)) -> Vec<&NodeName> {
    let Some(sides) = &scope.sides else { return Vec::from_iter(scope.hosts.host()) };
    let wanted = if count(&minutes(period)) <= BOTH_VIEWS_MAX { 2 } else { 1 };
    let named = sides.iter().filter(|side| side.name != ALL);
    named.filter_map(|side| side.nodes.first()).take(wanted).collect()
}
