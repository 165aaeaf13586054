//! `canary-bot assets`: files that are embedded in the program for other tools, such as dashboards,
//! alerting rules and a systemd unit.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use canary_net::origin::{Origin, OriginError};
use clap::builder::PossibleValuesParser;
use clap::{Arg, ArgMatches, Command};

use crate::args::switch;
use crate::error::RunError;
use crate::invocation::chosen;

pub(super) fn command() -> Command {
    let known = PossibleValuesParser::new(kinds().collect::<Vec<_>>());
    let kind = Arg::new("kind").required(true).value_name("KIND").help("Which files to write");
    let directory = Arg::new("directory").value_name("PATH").default_value(".");
    Command::new("assets")
        .about(
            "Write bundled files to disk: Grafana dashboards, alerting rules, a systemd unit or \
             API definitions",
        )
        .arg(kind.value_parser(known))
        .arg(directory.help("Output directory"))
        .arg(switch("force", "Overwrite existing files"))
        .arg(
            Arg::new("runbook-base-url")
                .long("runbook-base-url")
                .value_name("URL")
                .value_parser(base_url)
                .help("URL of a bot's dashboard. Each alerting rule links to its runbook there"),
        )
}

fn base_url(text: &str) -> Result<String, OriginError> {
    Ok(text.parse::<Origin>()?.to_string().trim_end_matches('/').to_owned())
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let directory = chosen(matches, "directory").unwrap_or(".");
    let kind = chosen(matches, "kind").unwrap_or_default();
    let base_url = chosen(matches, "runbook-base-url");
    for path in write(kind, directory.as_ref(), base_url, matches.get_flag("force"))
        .map_err(RunError::failed)?
    {
        writeln!(io::stdout(), "{}", path.display()).map_err(RunError::Stdout)?;
    }
    Ok(ExitCode::SUCCESS)
}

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
struct AssetsError {
    path: PathBuf,
    #[source]
    source: io::Error,
}

/// The kinds that a user can ask for.
fn kinds() -> impl Iterator<Item = &'static str> {
    ALL.iter().map(|(kind, _)| *kind)
}

/// Writes all files of a kind into a directory, and returns their paths. It is an error if a file
/// exists, unless `replaces` is set. The alerting rules only link to runbooks if there's a
/// `base_url`.
fn write(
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
