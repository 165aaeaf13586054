//! The demo's temporary directory, with a mesh file that visitors can edit and apply.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

use canary_config::{Variables, mesh_file};
use canary_core::MeshName;
use canary_mesh_file::{AdminKey, Header, Revision};

use super::services::Services;
use crate::{Token, admin_key};

pub(super) const MESH_FILE: &str = "mesh.toml";
pub(super) const KEY_FILE: &str = "admin-key";
pub(super) const TOKEN_FILE: &str = "token";

/// Removes the directory when it's dropped.
pub(super) struct Files {
    pub(super) directory: PathBuf,
    pub(super) key: AdminKey,
}

impl Files {
    pub(super) fn create(services: &Services, token: &Token) -> Result<Self, String> {
        let key = admin_key::generate()?;
        let number = getrandom::u32().map_err(|error| error.to_string())?;
        let directory = std::env::temp_dir().join(format!("canary-demo-{number}"));
        let failed = |error| format!("cannot write to {}: {error}", directory.display());
        // This fails if the directory exists, so nobody else can read the secrets.
        DirBuilder::new().mode(0o700).create(&directory).map_err(failed)?;
        let files = Self { directory: directory.clone(), key };
        for (name, text) in [
            (MESH_FILE, mesh_file_text(services)),
            (KEY_FILE, admin_key::file_text(&files.key)),
            (TOKEN_FILE, format!("{}\n", token.reveal())),
        ] {
            fs::write(directory.join(name), text).map_err(failed)?;
        }
        Ok(files)
    }

    /// The mesh file, signed as `config apply` would do it.
    pub(super) fn first_revision(&self) -> Result<Revision, String> {
        let file = mesh_file::read(&self.directory.join(MESH_FILE), Variables::new(&|_| None))
            .map_err(|problems| problems[0].to_string())?;
        let header = Header {
            mesh: MeshName::default(),
            number: 1,
            signed_at: canary_net::clock::wall(),
            author: "the demo".to_owned(),
        };
        Revision::sign(header, file.document, &self.key).map_err(|why| why.to_string())
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.directory);
    }
}

fn mesh_file_text(Services { shop, database, .. }: &Services) -> String {
    format!(
        r#"[[check]]
name = "shop"
target = "http://{shop}/"
contains = "Welcome"
label = ["team=web"]

[[check]]
name = "database"
target = "tcp:{database}"
label = ["team=dba"]

# This endpoint responds with 200, but its status is "DOWN". Remove the # signs below, and apply the
# file to see the check fail.

# [[check]]
# name = "payments"
# target = "http://{shop}/payments"
# json.status = "UP"
# label = ["team=web"]
"#
    )
}
