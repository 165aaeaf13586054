//! Checks the directory in which a bot stores its data.

use std::path::Path;
use std::{fs, io};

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_in_a_file_system_of_the_kernel_is_refused() {
        assert!(test_directory(Path::new("/proc/x")).is_err());
        assert!(test_directory(&std::env::temp_dir().join("x")).is_ok());
    }
}
