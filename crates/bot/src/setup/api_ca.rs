//! The files of the CA for `--api-tls`.

use std::path::{Path, PathBuf};

use canary_client::local_bot::API_CA;
use canary_config::sources::SettingError;
use canary_config::tokens::TokenSource;
use canary_net::Token;
use canary_net::tls::ApiAuthority;

use super::changes::{PRIVATE, PUBLIC};
use super::error::SetupError;
use super::invitation::Invitation;

/// The CA's secret has its own file, so that rotating the mesh token doesn't change it.
pub(super) const API_CA_KEY: &str = "/etc/canary-bot/api-ca-key";

/// Adds the files that are missing, and returns the CA's secret. A host keeps its secret for as
/// long as it stays in its mesh. If the invitation has none either, every host derives the same one
/// from the mesh token.
pub(super) fn plan(
    invitation: &Invitation,
    stays_in_mesh: bool,
    files: &mut Vec<(PathBuf, Vec<u8>, u32)>,
) -> Result<Token, SetupError> {
    let is_stored = stays_in_mesh && Path::new(API_CA_KEY).exists();
    let secret = match &invitation.api_ca_secret {
        _ if is_stored => TokenSource::first(API_CA_KEY.as_ref()).map_err(failed)?,
        Some(secret) => secret.clone(),
        None => ApiAuthority::secret_for(&invitation.mesh_token).map_err(failed)?,
    };
    if !is_stored {
        files.push((API_CA_KEY.into(), format!("{}\n", secret.reveal()).into(), PRIVATE));
    }
    let authority = ApiAuthority::new(&secret).map_err(failed)?;
    if !authority.is_in(Path::new(API_CA)) {
        files.push((API_CA.into(), authority.pem().into(), PUBLIC));
    }
    Ok(secret)
}

fn failed(error: impl std::fmt::Display) -> SetupError {
    SetupError::Settings(vec![SettingError(error.to_string())])
}
