//! Silences that hold only for one additional network.

use super::Silence;

/// The entry of a silence that holds only for one network. The main mesh has all silences.
pub fn only_in(network: &str, entry: &str) -> String {
    format!("{entry}@{network}")
}

/// The silences of the main mesh as they hold for an additional network.
pub fn silences_in(network: &str, silences: &[Silence]) -> Vec<Silence> {
    let mut silences = silences.to_vec();
    let suffix = only_in(network, "");
    for entry in silences.iter_mut().flat_map(|silence| &mut silence.covers) {
        entry.truncate(entry.strip_suffix(&suffix).unwrap_or(entry).len());
    }
    silences
}
