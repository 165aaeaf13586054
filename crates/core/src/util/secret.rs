//! A text that mustn't end up in a log or a message.

use std::fmt;

/// A text that may be a secret, such as the URL of a webhook. It has no `Display`, and `Debug`
/// leaves it out, so only [`Self::reveal`] gives it away.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secret(Box<str>);

impl Secret {
    /// The text. Use it for its purpose, and never in a message.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl<T: Into<Box<str>>> From<T> for Secret {
    fn from(text: T) -> Self {
        Self(text.into())
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}
