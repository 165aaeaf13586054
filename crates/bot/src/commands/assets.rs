//! Files that are embedded in the program for other tools: dashboards, alerts, a systemd unit, and
//! descriptions of the interfaces.

use std::io;
use std::io::Write as _;
use std::path::{Path, PathBuf};

/// An embedded file.
#[derive(Clone, Copy, Debug)]
struct File {
    name: &'static str,
    text: &'static str,
}

macro_rules! embedded {
    ($($name:literal = $path:literal),* $(,)?) => {
        &[$(File { name: $name, text: include_str!(concat!("../../../../", $path)) }),*]
    };
}

/// All embedded files, by the kind that a user can ask for.
const ALL: &[(&str, &[File])] = &[
    (
        "dashboards",
        embedded![
            "canary-bot-mesh.json" = "charts/canary-bot/files/dashboards/mesh.json",
            "canary-bot-pair.json" = "charts/canary-bot/files/dashboards/pair.json",
            "canary-bot-node.json" = "charts/canary-bot/files/dashboards/node.json",
            "canary-bot-bots.json" = "charts/canary-bot/files/dashboards/bots.json",
        ],
    ),
    ("rules", embedded!["canary-bot-alerts.yaml" = "charts/canary-bot/files/alerts.yaml"]),
    (
        "systemd",
        embedded![
            "canary-bot.service" = "deploy/systemd/canary-bot.service",
            "config.toml" = "deploy/systemd/config.toml"
        ],
    ),
    ("openapi", &[File { name: "openapi.json", text: canary_api::OPENAPI }]),
    (
        "proto",
        embedded![
            "api/v1/api.proto" = "proto/api/v1/api.proto",
            "mesh/v1/mesh.proto" = "proto/mesh/v1/mesh.proto",
            "mesh/v2/mesh.proto" = "proto/mesh/v2/mesh.proto",
        ],
    ),
];

/// Why an embedded file could not be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write {path}; if it already exists, use --force to overwrite it")]
pub(crate) struct AssetsError {
    path: PathBuf,
    #[source]
    source: io::Error,
}

/// The kinds that a user can ask for.
pub(crate) fn kinds() -> impl Iterator<Item = &'static str> {
    ALL.iter().map(|(kind, _)| *kind)
}

/// Writes all files of a kind into a directory, and returns their paths. It is an error if a file
/// exists, unless `replaces` is set. The alerting rules only link to runbooks if there's a
/// `base_url`.
pub(crate) fn write(
    kind: &str,
    directory: &Path,
    base_url: Option<&str>,
    replaces: bool,
) -> Result<Vec<PathBuf>, AssetsError> {
    let files = ALL.iter().find(|(known, _)| *known == kind).map_or(&[][..], |(_, files)| files);
    let mut written = Vec::new();
    for File { name, text } in files {
        let path = directory.join(name);
        let text = match base_url {
            Some(url) => text.replace("# runbook_url: BASE_URL", &format!("runbook_url: {url}")),
            None => (*text).to_owned(),
        };
        let put = || {
            std::fs::create_dir_all(path.parent().unwrap_or(directory))?;
            let mut options = std::fs::OpenOptions::new();
            options.write(true).truncate(replaces).create(replaces).create_new(!replaces);
            options.open(&path)?.write_all(text.as_bytes())
        };
        put().map_err(|source| AssetsError { path: path.clone(), source })?;
        written.push(path);
    }
    Ok(written)
}
