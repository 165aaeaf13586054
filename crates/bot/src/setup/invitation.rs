//! The invitation: the secrets that all hosts of a mesh share, as one word.

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use canary_mesh_file::PublicKey;
use canary_net::Token;
use canary_net::tls::ApiAuthority;

/// The start of every invitation, with the version of its format.
pub(crate) const PREFIX: &str = "canary1_";
/// Bytes of the checksum, which finds mistakes of copying.
const CHECK_BYTES: usize = 4;

/// The secrets of a mesh.
#[derive(Clone, Debug)]
pub(crate) struct Invitation {
    pub(crate) mesh_token: Token,
    /// One token that reads the API of every bot, for people and Prometheus.
    pub(crate) api_token: Token,
    /// The secret of the CA for the API ports, if the mesh serves HTTPS.
    pub(crate) api_ca_secret: Option<Token>,
    /// The key whose mesh files the bots accept, if there is one.
    pub(crate) admin_key: Option<PublicKey>,
}

/// Why a text is no invitation. No message contains a part of it.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvitationError {
    #[error(
        "no invitation was provided; pass it on standard input, with --invitation-file or in \
         CANARY_INVITATION. To get it, run `sudo canary-bot init --print-invitation` on a host in \
         the mesh"
    )]
    Missing,
    #[error(
        "this is not an invitation: invitations start with {PREFIX}. To get it, run `sudo \
         canary-bot init --print-invitation` on a host in the mesh"
    )]
    Foreign,
    #[error("the invitation is incomplete or mistyped; copy it again")]
    Damaged,
}

impl Invitation {
    /// The invitation of a new mesh. An error says why the system gives no random numbers.
    pub(crate) fn generate(admin_key: Option<PublicKey>) -> Result<Self, String> {
        let token = || Token::generate().map_err(|error| error.to_string());
        let mesh_token = token()?;
        let secret = ApiAuthority::secret_for(&mesh_token).map_err(|error| error.to_string())?;
        Ok(Self { mesh_token, api_token: token()?, api_ca_secret: Some(secret), admin_key })
    }

    /// The invitation as text. It is a secret.
    pub(crate) fn reveal(&self) -> String {
        let tokens = [&self.mesh_token, &self.api_token].into_iter().chain(&self.api_ca_secret);
        let admin_key = self.admin_key.map(|key| key.to_string());
        let tokens =
            Vec::from_iter(tokens.map(Token::reveal).chain(admin_key.as_deref())).join(" ");
        let check = digest(&SHA256, tokens.as_bytes());
        let bytes = [tokens.as_bytes(), &check.as_ref()[..CHECK_BYTES]].concat();
        format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Finds the invitation in a text. It may stand in quotes or among other lines, and may be
    /// broken into several lines.
    pub(crate) fn find(text: &str) -> Result<Self, InvitationError> {
        if text.trim().is_empty() {
            return Err(InvitationError::Missing);
        }
        let (_, rest) = text.split_once(PREFIX).ok_or(InvitationError::Foreign)?;
        let mut word = String::new();
        let is_between = |c: char| !c.is_ascii_alphanumeric() && !matches!(c, '-' | '_');
        // Even the longest tokens make fewer lines.
        let mut parts = rest.split(is_between).filter(|part| !part.is_empty()).take(100);
        let found = parts.find_map(|part| {
            word.push_str(part);
            Self::decode(&word)
        });
        found.ok_or(InvitationError::Damaged)
    }

    fn decode(word: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(word).ok()?;
        let (tokens, check) = bytes.split_last_chunk::<CHECK_BYTES>()?;
        digest(&SHA256, tokens).as_ref().starts_with(check).then_some(())?;
        let mut words = Vec::from_iter(str::from_utf8(tokens).ok()?.split(' '));
        let admin_key = words.last()?.parse().ok();
        words.pop_if(|_| admin_key.is_some());
        let mut tokens = words.into_iter().map(Token::new);
        Some(Self {
            mesh_token: tokens.next()?.ok()?,
            api_token: tokens.next()?.ok()?,
            api_ca_secret: tokens.next().transpose().ok()?,
            admin_key,
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use canary_mesh_file::AdminKey;

    use super::*;

    #[test]
    fn the_key_and_the_secret_of_the_ca_are_both_optional() {
        let key = AdminKey::new([7; 32]).public();
        for (admin_key, has_ca) in
            [(None, false), (None, true), (Some(key), false), (Some(key), true)]
        {
            let mut invitation = Invitation::generate(admin_key).unwrap();
            invitation.api_ca_secret.take_if(|_| !has_ca);
            let found = Invitation::find(&invitation.reveal()).unwrap();
            assert_eq!((found.admin_key, found.api_ca_secret.is_some()), (admin_key, has_ca));
        }
    }

    #[test]
    fn an_invitation_is_found_however_it_was_copied_and_refused_if_it_is_damaged() {
        let word = Invitation::generate(Some(AdminKey::new([7; 32]).public())).unwrap().reveal();
        let (start, end) = word.split_at(80);
        for copied in [
            format!("{word}\r\n"),
            format!("CANARY_INVITATION=\"{word}\""),
            format!("The invitation:\n\n  {word}\n\nMore text"),
            format!("{start}\n  {end}"),
        ] {
            assert_eq!(Invitation::find(&copied).unwrap().reveal(), word);
        }
        for (text, expected) in [
            (" \n", InvitationError::Missing),
            ("a-mesh-token", InvitationError::Foreign),
            (start, InvitationError::Damaged),
            (&format!("{start}AAAA{end}"), InvitationError::Damaged),
        ] {
            assert_eq!(Invitation::find(text).unwrap_err(), expected);
        }
    }
}
