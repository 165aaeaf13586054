//! Finds out whether the files of a running bot have other settings than those in force.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use canary_api::FileReview;
use canary_core::stable_hash;
use canary_net::files::{self, copy_name};
use canary_node::CheckSetting;

use super::flags::{FLAGS, Key};
use super::named_files::NamedFiles;
use super::sources::{Origin, SettingError, Sources, variables_beside, written_beside};
use super::{Settings, named_files};

/// The advice for settings that work for a command, and not for the running bot.
pub(crate) const UNREADABLE_REMEDY: &str = "the service has its own user and environment; to \
    give it access to a secret file, run `canary-bot join` or `init` again";

/// The configuration file of a bot, and the settings with which the bot started.
#[derive(Debug)]
pub(crate) struct ConfigFiles {
    path: PathBuf,
    started_with: Sources,
    /// The state of the files that systemd reads for the bot, at its start.
    handed_over: Vec<Option<Stamp>>,
    /// The files that it could read then, each with whether it saw more than a copy.
    readable: BTreeMap<PathBuf, bool>,
}

/// Shows a change of a file that the bot may not read.
#[derive(Debug, PartialEq, Eq)]
struct Stamp {
    modified: i64,
    modified_nanos: i64,
    bytes: u64,
}

impl ConfigFiles {
    /// `None` if the bot has no file that can be read again.
    pub(crate) fn of(sources: &Sources) -> Option<Self> {
        let path = std::path::absolute(sources.get(Key::Config)?.values.last()?).ok()?;
        let handed_over = handed_over(&path, sources);
        let named = named_files::all(sources).into_iter().flat_map(|named| named.paths);
        let readable = named.map(PathBuf::from).filter(|path| files::read(path, 0).is_ok());
        let readable = readable.map(|path| (path.clone(), path.exists())).collect();
        path.is_file().then(|| Self { path, started_with: sources.clone(), handed_over, readable })
    }

    /// Reads the files again. This blocks for as long as their file system does.
    pub(crate) fn review(&self) -> FileReview {
        let (mut sources, mut problems) = (self.started_with.clone(), Vec::new());
        for flag in FLAGS {
            if sources.get(flag.key).is_some_and(|given| matches!(given.origin, Origin::File(..))) {
                sources.forget(flag.key);
            }
        }
        sources.add_file(&self.path, &mut problems);
        if written_beside(&self.path).exists() {
            sources.add_file(&written_beside(&self.path), &mut problems);
        }
        let differs = |key| values(&sources, key) != values(&self.started_with, key);
        let has_changed = !problems.is_empty() || FLAGS.iter().any(|flag| differs(flag.key));
        let mut errors = match has_changed {
            true => Settings::parse(&sources, problems).err().unwrap_or_default(),
            false => Vec::new(),
        };
        if errors.is_empty() {
            errors = self.unreadable_files(&sources);
        }
        FileReview {
            path: Some(self.path.display().to_string()),
            needs_restart: has_changed
                || handed_over(&self.path, &self.started_with) != self.handed_over,
            errors: errors.iter().map(ToString::to_string).collect(),
        }
    }

    /// The files that the bot could read at its start, and could not read at the next one.
    fn unreadable_files(&self, sources: &Sources) -> Vec<SettingError> {
        let mut errors = Vec::new();
        for NamedFiles { origin, paths } in named_files::all(sources) {
            let needed =
                paths.iter().map(Path::new).filter(|path| self.readable.contains_key(*path));
            for path in needed {
                // The bot still reads the copy of a file that is gone.
                let is_gone = self.readable[path] && !path.exists();
                let gone = is_gone.then(|| io::ErrorKind::NotFound.into());
                if let Some(error) = files::read(path, 0).err().or(gone) {
                    errors.push(SettingError(format!("{origin}: cannot read a file: {error}")));
                }
            }
        }
        errors
    }
}

fn values(sources: &Sources, key: Key) -> Option<&[String]> {
    sources.get(key).map(|given| given.values.as_slice())
}

/// The files from which systemd takes variables and credentials. It does so only when the service
/// starts.
fn handed_over(config: &Path, sources: &Sources) -> Vec<Option<Stamp>> {
    let mut paths = BTreeSet::from([variables_beside(config)]);
    if let Some(copies) = std::env::var_os("CREDENTIALS_DIRECTORY").map(PathBuf::from) {
        let all = std::fs::read_dir(&copies).into_iter().flatten().flatten();
        paths.extend(all.map(|copy| config.with_file_name(copy.file_name())));
        let named = named_files::all(sources).into_iter().flat_map(|named| named.paths);
        paths.extend(named.map(PathBuf::from).filter(|path| copies.join(copy_name(path)).exists()));
    }
    let stamp = |path| {
        let file = std::fs::metadata(path).ok()?;
        Some(Stamp { modified: file.mtime(), modified_nanos: file.mtime_nsec(), bytes: file.len() })
    };
    paths.into_iter().map(stamp).collect()
}

impl Settings {
    /// A digest of the checks. Their order, and the paths of their secret files, do not count.
    pub(crate) fn checks_digest(&self) -> u32 {
        checks_digest(&self.checks)
    }
}

fn checks_digest(checks: &[CheckSetting]) -> u32 {
    let texts: BTreeSet<_> = checks.iter().map(CheckSetting::compared_text).collect();
    // 0 sorts first, so a tie between bots with checks and bots without names the latter.
    match texts.is_empty() {
        true => 0,
        false => stable_hash(Vec::from_iter(texts).join("\n").bytes()) as u32,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Don't update this text: bots of different releases would report that their checks differ.
    #[test]
    fn the_digest_of_checks_never_changes() {
        let checks =
            ["tcp:db:5432#name=db", "https://shop/health"].map(|text| text.parse().unwrap());
        let hashed = "https://shop/health {}\ntcp:db:5432#name=db";
        assert_eq!(checks_digest(&checks), stable_hash(hashed.bytes()) as u32);
    }
}
