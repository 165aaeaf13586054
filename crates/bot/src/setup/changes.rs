//! Changes of files that can be undone.

use std::fs::{OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// The modes of a file that only root may read, and of one for all users.
pub(super) const PRIVATE: u32 = 0o600;
pub(super) const PUBLIC: u32 = 0o644;

/// The files and directories that were changed, in order.
#[derive(Debug, Default)]
pub(super) struct Changes(Vec<(PathBuf, Before)>);

#[derive(Debug)]
enum Before {
    NoFile,
    NoDirectory,
    Contents(Vec<u8>),
    Mode(Permissions),
}

impl Changes {
    /// Gives a file these contents. A new file gets `mode`, whatever the umask is: the service runs
    /// as another user. An existing one keeps its owner, and its mode unless that exposes a secret.
    pub(super) fn write(&mut self, path: &Path, contents: &[u8], mode: u32) -> io::Result<()> {
        if mode == PRIVATE && canary_net::files::exposed(path).is_some() {
            self.0.push((path.to_owned(), Before::Mode(path.metadata()?.permissions())));
            std::fs::set_permissions(path, Permissions::from_mode(mode))?;
        }
        match std::fs::read(path) {
            Ok(before) if before == contents => Ok(()),
            Ok(before) => {
                self.0.push((path.to_owned(), Before::Contents(before)));
                replace(path, contents)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                path.parent().map_or(Ok(()), |parent| self.create_directory(parent))?;
                let file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
                self.0.push((path.to_owned(), Before::NoFile));
                file.set_permissions(Permissions::from_mode(mode))?;
                replace(path, contents)
            }
            Err(error) => Err(error),
        }
    }

    fn create_directory(&mut self, path: &Path) -> io::Result<()> {
        if path.exists() {
            return Ok(());
        }
        path.parent().map_or(Ok(()), |parent| self.create_directory(parent))?;
        std::fs::create_dir(path)?;
        self.0.push((path.to_owned(), Before::NoDirectory));
        std::fs::set_permissions(path, Permissions::from_mode(0o755))
    }

    /// The files that were written.
    pub(super) fn files(&self) -> Vec<String> {
        let files = self.0.iter().filter(|(_, before)| !matches!(before, Before::NoDirectory));
        let mut files: Vec<_> = files.map(|(path, _)| path.display().to_string()).collect();
        files.dedup();
        files
    }

    /// Restores everything. Returns the paths for which that failed.
    pub(super) fn undo(self) -> Vec<String> {
        let failed = self.0.into_iter().rev().filter(|(path, before)| {
            let undone = match before {
                Before::NoFile => std::fs::remove_file(path),
                Before::NoDirectory => std::fs::remove_dir(path),
                Before::Contents(before) => replace(path, before),
                Before::Mode(before) => std::fs::set_permissions(path, before.clone()),
            };
            undone.is_err()
        });
        failed.map(|(path, _)| path.display().to_string()).collect()
    }
}

/// The file is shortened last, so that the former contents still fit if the disk is full.
fn replace(path: &Path, contents: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).open(path)?;
    file.write_all(contents)?;
    file.set_len(contents.len() as u64)?;
    file.sync_all()
}
