//! Pagination of lists. A page ends after `limit` entries, and its token marks the start of the
//! next page.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Deserializer, de};

use super::response::ApiError;

/// The maximum number of entries on a page.
pub(crate) const LIMIT_MAX: usize = 10_000;
/// The default number of entries on a page.
pub(crate) const LIMIT_DEFAULT: usize = 1_000;
/// The maximum length of a token, which has up to two names and a separator.
const TOKEN_BYTES_MAX: usize = 2_048;

/// How many entries a page has, from 1 to [`LIMIT_MAX`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Limit(pub(crate) usize);

impl Default for Limit {
    fn default() -> Self {
        Self(LIMIT_DEFAULT)
    }
}

impl<'de> Deserialize<'de> for Limit {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let limit = usize::deserialize(deserializer)?;
        if (1..=LIMIT_MAX).contains(&limit) {
            Ok(Self(limit))
        } else {
            Err(de::Error::custom(format!("limit must be from 1 to {LIMIT_MAX}")))
        }
    }
}

/// Encodes the key of the last entry of a page as an opaque token. The next page starts after this
/// key, even if entries were added or removed in the meantime.
pub(crate) fn token_after(key: &[&str]) -> String {
    URL_SAFE_NO_PAD.encode(key.join("\0"))
}

/// Decodes a token to a key with this number of parts.
pub(crate) fn key_of<const PARTS: usize>(
    token: Option<&str>,
) -> Result<Option<[String; PARTS]>, ApiError> {
    let Some(token) = token else { return Ok(None) };
    let read = || {
        let bytes = URL_SAFE_NO_PAD
            .decode(Some(token).filter(|token| token.len() <= TOKEN_BYTES_MAX)?)
            .ok()?;
        let parts: Vec<_> = String::from_utf8(bytes).ok()?.split('\0').map(str::to_owned).collect();
        parts.try_into().ok()
    };
    let refused = || {
        ApiError::bad_request(
            "page_token is not valid for this endpoint; omit it to start from the beginning",
        )
    };
    read().map(Some).ok_or_else(refused)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_page_token_contains_its_key() {
        let token = token_after(&["owl", "duck é"]);
        assert_eq!(
            key_of::<2>(Some(&token)).unwrap(),
            Some(["owl".to_owned(), "duck é".to_owned()])
        );
        assert_eq!(key_of::<2>(None).unwrap(), None);
        for token in ["", "!", "b3ds", &"A".repeat(4_000)] {
            assert!(key_of::<2>(Some(token)).is_err(), "{token}");
        }
    }
}
