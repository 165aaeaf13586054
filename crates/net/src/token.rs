//! Bearer tokens: never printed, compared in constant time.

use std::fmt;
use std::sync::Arc;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use subtle::{Choice, ConstantTimeEq};

/// Longest accepted token in bytes; a longer header is refused without being compared.
pub const TOKEN_BYTES_MAX: usize = 1024;
/// Number of letters and digits in a generated token, as in the Go program.
const GENERATED_LEN: usize = 64;
/// The fingerprint of a shorter token would help to guess it.
const FINGERPRINT_LEN_MIN: usize = 32;

/// A secret that gives access to a port. Only [`Token::reveal`] returns its text.
#[derive(Clone)]
pub struct Token(Arc<str>);

/// Why a text is not a valid [`Token`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// It is empty.
    #[error("a token is empty")]
    Empty,
    /// It is too long.
    #[error("a token is longer than {TOKEN_BYTES_MAX} bytes")]
    Long,
    /// A header cannot contain one of its characters. The message does not contain any part of the
    /// secret.
    #[error("character {at} of a token is {what}, which isn't allowed in an HTTP header")]
    Character {
        /// The position of the character, counted from 1.
        at: usize,
        /// The kind of the character.
        what: &'static str,
    },
}

impl TokenError {
    /// Returns an error for the first character of a text that a header cannot contain.
    fn of_characters(text: &str, is_carried: impl Fn(char) -> bool) -> Result<(), Self> {
        let found = text.chars().zip(1..).find(|(c, _)| !is_carried(*c));
        found.map_or(Ok(()), |(c, at)| {
            let what = match c {
                c if c.is_whitespace() => "white space",
                c if c.is_ascii() => "a control character",
                _ => "not ASCII",
            };
            Err(Self::Character { at, what })
        })
    }
}

impl Token {
    /// Accepts a text that an `Authorization` header can contain.
    pub fn new(text: &str) -> Result<Self, TokenError> {
        if text.len() > TOKEN_BYTES_MAX {
            return Err(TokenError::Long);
        }
        Self::carried(text)
    }

    /// A credential for another server: a bearer token without our limit of length, or
    /// `USER:PASSWORD` with any characters except control characters.
    ///
    /// # Errors
    ///
    /// If it is empty, or if a header cannot contain it.
    pub fn of_another(text: &str) -> Result<Self, TokenError> {
        if text.contains(':') && !text.to_ascii_lowercase().starts_with("authorization: ") {
            TokenError::of_characters(text, |c| !c.is_control())?;
            return Ok(Self(text.into()));
        }
        Self::carried(text)
    }

    fn carried(text: &str) -> Result<Self, TokenError> {
        if text.is_empty() {
            return Err(TokenError::Empty);
        }
        TokenError::of_characters(text, |c| c.is_ascii_graphic())?;
        Ok(Self(text.into()))
    }

    /// Generates a token of 64 letters and digits from the system's random numbers.
    pub fn generate() -> Result<Self, getrandom::Error> {
        const ALPHABET: &[u8; 62] =
            b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
        let mut text = String::with_capacity(GENERATED_LEN);
        while text.len() < GENERATED_LEN {
            let mut bytes = [0; GENERATED_LEN];
            getrandom::fill(&mut bytes)?;
            // Skip bytes beyond the last whole alphabet, which would make the first letters more
            // likely.
            let letters = bytes
                .iter()
                .filter(|byte| **byte < 248)
                .map(|byte| char::from(ALPHABET[usize::from(byte % 62)]));
            text.extend(letters.take(GENERATED_LEN - text.len()));
        }
        Ok(Self(text.into()))
    }

    /// The secret itself. Only for the one place that shows it to a user.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Tells the accounts at a receiver apart. Other bots see it, so it mustn't help to guess the
    /// secret: it leaves out a password, and has only two bytes for a short token.
    pub fn account(&self) -> u64 {
        let (name, is_weak) = match self.0.split_once(':') {
            Some((user, _)) => (user, false),
            None => (&*self.0, self.0.len() < FINGERPRINT_LEN_MIN),
        };
        let hash = digest(&SHA256, format!("canary-bot account {name}").as_bytes());
        let number = hash.as_ref().first_chunk().map_or(0, |first| u64::from_be_bytes(*first));
        if is_weak { number >> 48 } else { number }
    }

    /// Whether this is its text. The time that it takes doesn't show where they differ.
    pub fn is(&self, text: &str) -> bool {
        self.0.as_bytes().ct_eq(text.as_bytes()).into()
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token(…)")
    }
}

/// The tokens that are valid now. A request needs one of them.
#[derive(Clone, Debug, Default)]
pub struct Tokens(Vec<Token>);

/// The result of checking a request's `Authorization` header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It contains a valid token.
    Valid,
    /// There is no such header.
    Missing,
    /// It contains none of the valid tokens.
    Invalid,
}

impl Tokens {
    /// Makes exactly these tokens valid.
    pub fn new(tokens: impl IntoIterator<Item = Token>) -> Self {
        Self(tokens.into_iter().collect())
    }

    /// Whether there are no tokens. The owner decides what this means: access without a token, or
    /// no access at all.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The one that is sent.
    pub fn first(&self) -> Option<&Token> {
        self.0.first()
    }

    /// The header with the first token, for requests to other servers.
    pub fn header(&self) -> Option<http::HeaderValue> {
        let mut header =
            http::HeaderValue::try_from(format!("Bearer {}", self.0.first()?.0)).ok()?;
        header.set_sensitive(true);
        Some(header)
    }

    /// The header with the first token for basic authentication (RFC 7617), if it has the form
    /// `USER:PASSWORD`. A bearer token never contains a colon (RFC 6750 section 2.1).
    pub fn basic(&self) -> Option<http::HeaderValue> {
        let text = self.0.first().map(Token::reveal).filter(|text| text.contains(':'))?;
        let encoded = base64::engine::general_purpose::STANDARD.encode(text);
        let mut header = http::HeaderValue::try_from(format!("Basic {encoded}")).ok()?;
        header.set_sensitive(true);
        Some(header)
    }

    /// Checks an `Authorization` header (RFC 6750 section 2.1). It compares every valid token, so
    /// that the time reveals nothing.
    pub fn judge(&self, header: Option<&http::HeaderValue>) -> Verdict {
        let Some(header) = header else {
            return Verdict::Missing;
        };
        let Some((scheme, given)) = split_scheme(header.as_bytes()) else {
            return Verdict::Invalid;
        };
        if !scheme.eq_ignore_ascii_case(b"bearer") || given.len() > TOKEN_BYTES_MAX {
            return Verdict::Invalid;
        }
        let given = padded(given);
        let matches = self
            .0
            .iter()
            .fold(Choice::from(0), |found, token| found | padded(token.0.as_bytes()).ct_eq(&given));
        if bool::from(matches) { Verdict::Valid } else { Verdict::Invalid }
    }
}

/// A number for each token, by which bots compare them. It is 0 for a token that is short
/// enough to be guessed. It is part of the protocol.
pub fn fingerprints(tokens: &Tokens) -> Vec<u32> {
    let mut all = Vec::new();
    for token in tokens.0.iter().map(Token::reveal) {
        let hash = digest(&SHA256, format!("canary-bot fingerprint {token}").as_bytes());
        let first = hash.as_ref().first_chunk().filter(|_| token.len() >= FINGERPRINT_LEN_MIN);
        all.push(first.map_or(0, |first| u32::from_be_bytes(*first)));
    }
    all
}

/// A token with its length, padded to a fixed size. So the time of a comparison reveals neither
/// content nor length.
fn padded(token: &[u8]) -> [u8; TOKEN_BYTES_MAX + 2] {
    let mut padded = [0; TOKEN_BYTES_MAX + 2];
    for (to, from) in padded.iter_mut().zip(token) {
        *to = *from;
    }
    padded[TOKEN_BYTES_MAX..].copy_from_slice(&(token.len() as u16).to_le_bytes());
    padded
}

fn split_scheme(header: &[u8]) -> Option<(&[u8], &[u8])> {
    let space = header.iter().position(|byte| *byte == b' ')?;
    let (scheme, rest) = header.split_at(space);
    Some((scheme, rest.trim_ascii()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn judge(tokens: &Tokens, header: &str) -> Verdict {
        tokens.judge(Some(&header.parse().unwrap()))
    }

    #[test]
    fn one_of_several_tokens_is_enough_and_nothing_near_it() {
        let tokens =
            Tokens::new([Token::new("Bearer-of-news").unwrap(), Token::new("second").unwrap()]);
        assert_eq!(tokens.judge(None), Verdict::Missing);
        for valid in ["Bearer second", "bearer second", "Bearer Bearer-of-news", "Bearer  second"] {
            assert_eq!(judge(&tokens, valid), Verdict::Valid, "{valid}");
        }
        // The Go program accepted any prefix, and tokens with "Bearer" in them broke.
        for invalid in [
            "second",
            "Bearer",
            "Bearer ",
            "Bearer secon",
            "Bearer seconds",
            "Basic second",
            "xBearer second",
            "Bearer second second",
        ] {
            assert_eq!(judge(&tokens, invalid), Verdict::Invalid, "{invalid}");
        }
        assert_eq!(judge(&Tokens::default(), "Bearer "), Verdict::Invalid);
    }

    #[test]
    fn a_token_is_never_shown_by_accident() {
        let token = Token::new("hush").unwrap();
        assert!(!format!("{token:?} {:?}", Tokens::new([token.clone()])).contains("hush"));
        assert_eq!(token.reveal(), "hush");
    }

    #[test]
    fn generated_tokens_are_letters_and_digits_and_differ() {
        let (one, other) = (Token::generate().unwrap(), Token::generate().unwrap());
        assert_eq!(one.reveal().len(), 64);
        assert!(one.reveal().bytes().all(|c| c.is_ascii_alphanumeric()));
        assert_ne!(one.reveal(), other.reveal());
    }

    #[test]
    fn a_token_that_does_not_fit_a_header_is_refused() {
        assert_eq!(Token::new("").unwrap_err(), TokenError::Empty);
        let refused = |text: &str| match Token::new(text).unwrap_err() {
            TokenError::Character { at, what } => (at, what),
            other => panic!("{text:?}: {other}"),
        };
        assert_eq!(refused("a b"), (2, "white space"));
        assert_eq!(refused("a\n"), (2, "white space"));
        assert_eq!(refused("a\u{1}"), (2, "a control character"));
        assert_eq!(refused("süß"), (2, "not ASCII"));
        assert_eq!(Token::new(&"a".repeat(1025)).unwrap_err(), TokenError::Long);
    }
}
