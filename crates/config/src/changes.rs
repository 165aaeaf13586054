//! Finds out whether the files of a running bot have other settings than those in force.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use canary_api::FileReview;
use canary_net::files::{self, copy_name};

use crate::flags::{FLAGS, Key};
use crate::local::Local;
use crate::named_files::{self, NamedFiles};
use crate::settings::Settings;
use crate::sources::file::Tables;
use crate::sources::{Origin, SettingError, Sources, variables_beside, written_beside};

/// The advice for settings that work for a command, and not for the running bot.
pub const UNREADABLE_REMEDY: &str = "the service has its own user and environment; to \
    give it access to a secret file, run `canary-bot join` or `init` again";

/// The configuration file of a bot, and the settings with which the bot started.
#[derive(Debug)]
pub struct ConfigFiles {
    path: PathBuf,
    started_with: Sources,
    /// The state of the files that systemd reads for the bot, at its start.
    handed_over: Vec<Option<Stamp>>,
    /// The files that it could read then, each with whether it saw more than a copy.
    readable: BTreeMap<PathBuf, bool>,
}

/// Shows a change of a file that the bot may not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    inode: u64,
    modified: i64,
    modified_nanos: i64,
    bytes: u64,
}

/// Those of the configuration file, and of the one that `init` and `join` write beside it.
pub type Stamps = [Option<Stamp>; 2];

impl ConfigFiles {
    /// `None` if the bot has no file that can be read again.
    pub fn of(sources: &Sources) -> Option<Self> {
        let path = std::path::absolute(sources.get(Key::Config)?.values.last()?).ok()?;
        let handed_over = handed_over(&path, sources);
        let named = named_files::all(sources).into_iter().flat_map(|named| named.paths);
        let readable = named.map(PathBuf::from).filter(|path| files::read(path, 0).is_ok());
        let readable = readable.map(|path| (path.clone(), path.exists())).collect();
        path.is_file().then(|| Self { path, started_with: sources.clone(), handed_over, readable })
    }

    /// Changes whenever either file does.
    pub fn stamps(&self) -> Stamps {
        [stamp(&self.path), stamp(&written_beside(&self.path))]
    }

    /// Reads the files again. Also returns the settings that should replace those `in_force`, if
    /// the files are valid and have others. This blocks for as long as their file system does.
    pub fn review(&self, in_force: &Local) -> (FileReview, Option<Local>) {
        let (sources, problems) = self.read();
        let differs = |key| values(&sources, key) != values(&self.started_with, key);
        let keys = FLAGS.iter().map(|flag| flag.key);
        let at_restart = Vec::from_iter(keys.filter(|key| !key.is_reloadable() && differs(*key)));
        let has_problems = !problems.is_empty() || !sources.tables.problems.is_empty();
        let has_new_entries = !in_force.is_from(&sources);
        let mut errors = match has_problems || has_new_entries || !at_restart.is_empty() {
            true => Settings::parse(&sources, problems).err().unwrap_or_default(),
            false => Vec::new(),
        };
        if errors.is_empty() {
            errors = self.unreadable_files(&sources);
        }
        let may_reload = has_new_entries && errors.is_empty();
        let local = may_reload.then(|| self.reloaded(sources, &at_restart)).flatten();
        let review = FileReview {
            path: Some(self.path.display().to_string()),
            needs_restart: has_problems
                || !at_restart.is_empty()
                || has_new_entries && local.is_none()
                || handed_over(&self.path, &self.started_with) != self.handed_over,
            errors: errors.iter().map(ToString::to_string).collect(),
        };
        (review, local)
    }

    fn read(&self) -> (Sources, Vec<SettingError>) {
        let (mut sources, mut problems) = (self.started_with.clone(), Vec::new());
        for flag in FLAGS {
            if sources.get(flag.key).is_some_and(|given| matches!(given.origin, Origin::File(..))) {
                sources.forget(flag.key);
            }
        }
        sources.tables = Tables::default();
        sources.add_files(&self.path, &mut problems);
        (sources, problems)
    }

    /// The new entries, if they also work with the old values of the settings that need a restart.
    fn reloaded(&self, mut sources: Sources, at_restart: &[Key]) -> Option<Local> {
        // That secret is for the first receiver, which may be a different one now.
        if at_restart.contains(&Key::AlertTokenFile) && sources.get(Key::AlertTokenFile).is_some() {
            return None;
        }
        for key in at_restart.iter().filter(|key| **key != Key::AlertTokenFile) {
            match self.started_with.get(*key) {
                Some(given) => drop(sources.set(*key, given.clone())),
                None => sources.forget(*key),
            }
        }
        Some(Local::new(&Settings::parse(&sources, Vec::new()).ok()?, &sources))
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
    paths.iter().map(|path| stamp(path)).collect()
}

fn stamp(path: &Path) -> Option<Stamp> {
    let file = std::fs::metadata(path).ok()?;
    Some(Stamp {
        inode: file.ino(),
        modified: file.mtime(),
        modified_nanos: file.mtime_nsec(),
        bytes: file.len(),
    })
}
