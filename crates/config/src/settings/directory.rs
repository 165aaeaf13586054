//! Checks the directory in which a bot stores its data.

use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use canary_core::{MeshName, NodeName};
use canary_net::url::encoded;
use rustix::fs::{Access, access, statvfs};

/// Tests whether this user can store files in a directory, or create it. Writes nothing, because the
/// bot may run as another user.
pub(super) fn test_directory(path: &Path) -> io::Result<()> {
    let path = std::path::absolute(path)?;
    for existing in path.ancestors() {
        match fs::metadata(existing) {
            Ok(found) if found.is_dir() => {
                access(existing, Access::WRITE_OK | Access::EXEC_OK)?;
                // Root has access to /proc, too, but such a file system has no blocks.
                return match statvfs(existing)?.f_bavail {
                    0 => Err(io::Error::other("its file system has no free space")),
                    _ => Ok(()),
                };
            }
            Ok(_) => return Err(io::ErrorKind::NotADirectory.into()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// The directory for a node that has no `--data-dir`. One host can run several bots with the same
/// name, so the mesh and the port tell them apart.
pub(super) fn default_directory(name: &NodeName, mesh: &MeshName, port: u16) -> Option<PathBuf> {
    let absolute =
        |variable| env::var_os(variable).map(PathBuf::from).filter(|at| at.is_absolute());
    let state =
        absolute("XDG_STATE_HOME").or_else(|| Some(absolute("HOME")?.join(".local/state")))?;
    let node = match mesh.as_str() {
        "" => encoded(name.as_str()),
        mesh => format!("{}@{}", encoded(name.as_str()), encoded(mesh)),
    };
    Some(state.join("canary-bot").join(format!("{node}_{port}")))
}

/// Creates a directory that only this user can enter, as the XDG specification asks.
pub(super) fn create_private(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    test_directory(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_in_a_file_system_of_the_kernel_is_refused() {
        assert!(test_directory(Path::new("/proc/x")).is_err());
        assert!(test_directory(&env::temp_dir().join("x")).is_ok());
    }
}
