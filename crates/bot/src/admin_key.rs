//! The file with the administrator's key, which signs the mesh file.

use std::path::Path;

use canary_mesh_file::AdminKey;
use canary_net::files;

/// Where `init` puts the key of a new mesh.
pub(crate) const PATH: &str = "/etc/canary-bot/admin-key";
/// Has the key itself, for a pipeline.
pub(crate) const VARIABLE: &str = "CANARY_ADMIN_KEY";
/// Leaves room for any comments.
const FILE_BYTES_MAX: u64 = 64 * 1024;

/// A new key. An error says why the system gives no random numbers.
pub(crate) fn generate() -> Result<AdminKey, String> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(|error| error.to_string())?;
    Ok(AdminKey::new(seed))
}

/// The contents of its file.
pub(crate) fn file_text(key: &AdminKey) -> String {
    format!(
        "# Signs the mesh file for `canary-bot config apply`. Keep it secret, and back it up.\n\
         # The bots only need: admin-public-key = \"{}\"\n\
         {}\n",
        key.public(),
        key.reveal()
    )
}

/// The key in the `given` file, or else in the variable, or else in the file from `init`.
pub(crate) fn find(given: Option<&str>) -> Result<AdminKey, String> {
    let variable = std::env::var(VARIABLE).ok().filter(|text| !text.trim().is_empty());
    match (given, variable) {
        // The message has no path, because somebody may have passed the key itself.
        (Some(path), _) => read(path.as_ref()).map_err(|why| format!("--key-file: {why}")),
        (None, Some(text)) => text.parse().map_err(|why| format!("{VARIABLE}: {why}")),
        (None, None) if Path::new(PATH).exists() => {
            let advice = if rustix::process::geteuid().is_root() { "" } else { "; try sudo" };
            read(PATH.as_ref()).map_err(|why| format!("{PATH}: {why}{advice}"))
        }
        (None, None) => Err(format!(
            "this needs the administrator's key; pass it with --key-file or in {VARIABLE}. It's in \
             {PATH} on the host where `init` created the mesh. If the mesh has none, run \
             `canary-bot config new-key`"
        )),
    }
}

pub(crate) fn read(path: &Path) -> Result<AdminKey, String> {
    let bytes = files::read(path, FILE_BYTES_MAX)
        .map_err(|error| format!("cannot read the file: {error}"))?;
    files::lossy_text(&bytes).parse::<AdminKey>().map_err(|why| why.to_string())
}
