//! Settings from `MESH_` variables: those of the process, and those in a file for the service.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;

use super::environment::{self, ADDED_CHECKS};
use super::{Given, Origin, PREFIX, SettingError, Sources, did_you_mean, values};
use crate::flags::{FLAGS, Flag, Key};
use crate::text::SourceKind;

impl Sources {
    /// The variables of a process.
    pub(super) fn of_process(
        environment: impl IntoIterator<Item = (OsString, OsString)>,
        problems: &mut Vec<SettingError>,
    ) -> Self {
        let mut empty = Vec::new();
        let variables = variables(environment, problems, &mut empty);
        Self { empty, ..Self::of_variables(&variables, "") }
    }

    /// The variables in the text of a file.
    pub fn of_variable_file(path: &Path, text: &str) -> Self {
        let assignments = environment::assignments(text).into_iter();
        let mut variables: BTreeMap<_, _> =
            assignments.map(|one| (one.name.to_owned(), one.value)).collect();
        variables.retain(|_, value| !value.is_empty());
        Self::of_variables(&variables, &format!(" in {}", path.display()))
    }

    /// `place` follows the name of a variable in messages.
    fn of_variables(variables: &BTreeMap<String, String>, place: &str) -> Self {
        let mut layer = Self::default();
        for flag in FLAGS {
            if let Some(given) = given(flag, &names_of(flag), variables, place) {
                layer.given.insert(flag.key, given);
            }
        }
        layer.added_checks = given(Key::Check.flag(), &[ADDED_CHECKS.to_owned()], variables, place);
        layer
    }

    /// The variables of these settings that are set to an empty value.
    pub(crate) fn empty_variables(&self, keys: &[Key]) -> Vec<&str> {
        let variables: Vec<_> = keys.iter().flat_map(|key| names_of(key.flag())).collect();
        self.empty.iter().filter(|name| variables.contains(name)).map(String::as_str).collect()
    }
}

/// The value of the first of these variables that is set.
fn given(
    flag: &Flag,
    names: &[String],
    variables: &BTreeMap<String, String>,
    place: &str,
) -> Option<Given> {
    let (name, value) = names.iter().find_map(|name| variables.get_key_value(name))?;
    let origin = Origin::Variable(format!("{name}{place}"));
    Some(Given { values: values(flag, value, SourceKind::Variable), origin })
}

/// The variables that are settings of this program. A variable that cannot be read, or that belongs
/// to no setting, is an error. If it counted as unset, it could open what it should close.
fn variables(
    environment: impl IntoIterator<Item = (OsString, OsString)>,
    problems: &mut Vec<SettingError>,
    empty: &mut Vec<String>,
) -> BTreeMap<String, String> {
    let known: Vec<_> = FLAGS.iter().flat_map(names_of).collect();
    let mut variables = BTreeMap::new();
    for (name, value) in environment {
        let name = name.to_string_lossy().into_owned();
        let is_known = known.contains(&name) || name == ADDED_CHECKS;
        if !is_known && !name.starts_with(PREFIX) {
            continue;
        }
        let Ok(value) = value.into_string() else {
            problems.push(SettingError(format!(
                "{name}: the value is not valid UTF-8, so it can't be used"
            )));
            continue;
        };
        if value.is_empty() {
            empty.push(name);
            continue;
        }
        if is_service_link(&name, &value) {
            continue;
        }
        if !is_known {
            let hint = did_you_mean(&name, FLAGS.iter().map(Flag::variable));
            let unset = if hint.is_empty() { "; unset it" } else { " If not, unset it" };
            problems.push(SettingError(format!("{name}: unknown variable{hint}{unset}")));
            continue;
        }
        variables.insert(name, value);
    }
    variables
}

/// The names of a setting's variable. The chart of the Go program sets MESH_DEBUG-GRPC,
/// with the dash.
fn names_of(flag: &Flag) -> [String; 2] {
    [flag.variable(), format!("{PREFIX}{}", flag.name.to_uppercase())]
}

/// Whether Kubernetes injected a variable for a Service whose name begins with `mesh`, as in
/// MESH_PORT=tcp://… and MESH_API_SERVICE_HOST.
fn is_service_link(name: &str, value: &str) -> bool {
    let ends = ["_SERVICE_HOST", "_SERVICE_PORT"].iter().any(|end| name.ends_with(end));
    let of_port = |protocol: &str| name.contains(protocol) && name.contains("_PORT_");
    ends || name.contains("_SERVICE_PORT_")
        || (name.ends_with("_PORT") && value.contains("://"))
        || ["_TCP", "_UDP", "_SCTP"].into_iter().any(of_port)
}
