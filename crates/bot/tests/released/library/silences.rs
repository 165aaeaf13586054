//! Planned maintenance.

use canary_bot::insight::silences;

use super::*;

#[test]
fn a_program_can_keep_silences() {
    traits! { silences::Planned: Debug, Default }
    let _: fn(&mut silences::Planned, &mut Report, &[silences::Silence], &Snapshot) =
        silences::Planned::mark;

    frozen_struct! { silences::Silence:
        by: String, covers: Vec<String>, ended: Option<(Time, String)>, from: Time, id: u32,
        reason: String, until: Time,
    }
    traits! { silences::Silence: Clone, Debug, Eq }
    let _: fn(&silences::Silence) -> bool = silences::Silence::has_valid_texts;
    let _: fn(&silences::Silence, Time) -> bool = silences::Silence::is_active;

    traits! { silences::Silences: Debug, Default }
    let _: fn(&mut silences::Silences, silences::Silence) = silences::Silences::add;
    let _: fn(&silences::Silences) -> Vec<silences::Silence> = silences::Silences::all;
    let _: fn(&silences::Silences, Time) -> Vec<u8> = silences::Silences::entry;
    let _: fn(&mut silences::Silences, &Snapshot) -> BTreeSet<(u32, bool)> =
        silences::Silences::exchange;
    let _: fn(&mut silences::Silences, &str, Now) = silences::Silences::restore;
    let _: fn(&silences::Silences, Now) -> String = silences::Silences::stored;

    let _: Duration = silences::AHEAD_MAX;
    let _: &str = silences::EVERYTHING;
    let _: Duration = silences::LENGTH_MAX;
    let _: usize = silences::SILENCES_MAX;
    let _: usize = silences::TEXT_BYTES_MAX;
    let _: fn(&str, &Record) -> bool = silences::covers_node;
    let _ = |mesh: &Snapshot| items::<&NodeName>(silences::ignored_by(mesh));

    let _: fn(&silences::Silence, &Snapshot) -> bool = silences::is_passed_on;
}
