//! The administrator's Ed25519 key, and its two halves as text.

use std::fmt;
use std::str::FromStr;

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use canary_insight::rollout::KeyId;

const SECRET_PREFIX: &str = "canary_secret1_";
const PUBLIC_PREFIX: &str = "canary_public1_";
pub(crate) const KEY_BYTES: usize = 32;
pub(crate) const SIGNATURE_BYTES: usize = 64;
/// Any 32 bytes look like a key, so only a checksum finds a mistake in copying.
const CHECK_BYTES: usize = 4;

/// Why a text isn't a key. No message repeats it, because it may be a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// It's the secret half, where the public one belongs.
    #[error(
        "this is the secret half of the key, which no bot may have; use the public half, which \
         starts with {PUBLIC_PREFIX}"
    )]
    Secret,
    /// It's the public half, where the secret one belongs.
    #[error("this is the public half of the key; the secret half starts with {SECRET_PREFIX}")]
    Public,
    /// It's something else.
    #[error("this isn't a key from `canary-bot init` or `canary-bot config new-key`")]
    Foreign,
    /// Its checksum is wrong.
    #[error("the key is incomplete or mistyped; copy it again")]
    Damaged,
}

/// Signs the mesh file. The bots don't need it.
pub struct AdminKey {
    seed: [u8; KEY_BYTES],
    pair: Ed25519KeyPair,
}

impl AdminKey {
    /// The key that follows from these random bytes.
    pub fn new(seed: [u8; KEY_BYTES]) -> Self {
        let pair = Ed25519KeyPair::from_seed_unchecked(&seed).expect("any 32 bytes are a seed");
        Self { seed, pair }
    }

    /// The half that the bots get.
    pub fn public(&self) -> PublicKey {
        PublicKey(self.pair.public_key().as_ref().try_into().expect("its length is fixed"))
    }

    /// The key as text, which is a secret.
    pub fn reveal(&self) -> String {
        encode(SECRET_PREFIX, &self.seed)
    }

    pub(crate) fn sign(&self, message: &[u8]) -> [u8; SIGNATURE_BYTES] {
        self.pair.sign(message).as_ref().try_into().expect("its length is fixed")
    }
}

impl fmt::Debug for AdminKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AdminKey({})", self.public())
    }
}

impl FromStr for AdminKey {
    type Err = KeyError;

    /// Finds the key among other words, such as the comments in its file.
    fn from_str(text: &str) -> Result<Self, KeyError> {
        match text.split_once(SECRET_PREFIX) {
            Some((_, rest)) => {
                let mut words =
                    rest.split(|sign: char| sign.is_whitespace() || "\"'".contains(sign));
                Ok(Self::new(decode(words.next().unwrap_or_default())?))
            }
            None if text.contains(PUBLIC_PREFIX) => Err(KeyError::Public),
            None => Err(KeyError::Foreign),
        }
    }
}

/// Verifies the mesh file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PublicKey(pub(crate) [u8; KEY_BYTES]);

impl PublicKey {
    /// The short form for rows.
    pub fn id(self) -> KeyId {
        let [a, b, c, d, ..] = self.0;
        KeyId(u32::from_le_bytes([a, b, c, d]))
    }

    pub(crate) fn has_signed(self, message: &[u8], signature: &[u8]) -> bool {
        UnparsedPublicKey::new(&ED25519, self.0).verify(message, signature).is_ok()
    }
}

impl fmt::Display for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&encode(PUBLIC_PREFIX, &self.0))
    }
}

impl FromStr for PublicKey {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        if text.contains(SECRET_PREFIX) {
            return Err(KeyError::Secret);
        }
        decode(text.trim().strip_prefix(PUBLIC_PREFIX).ok_or(KeyError::Foreign)?).map(Self)
    }
}

fn encode(prefix: &str, key: &[u8; KEY_BYTES]) -> String {
    let bytes = [key, &digest(&SHA256, key).as_ref()[..CHECK_BYTES]].concat();
    format!("{prefix}{}", URL_SAFE_NO_PAD.encode(bytes))
}

fn decode(word: &str) -> Result<[u8; KEY_BYTES], KeyError> {
    let bytes = URL_SAFE_NO_PAD.decode(word).map_err(|_| KeyError::Damaged)?;
    let (key, check) = bytes.split_first_chunk().ok_or(KeyError::Damaged)?;
    let is_whole = *check == digest(&SHA256, key).as_ref()[..CHECK_BYTES];
    is_whole.then_some(*key).ok_or(KeyError::Damaged)
}
