//! Hides secrets in a server's response. Servers quote what they refuse: whole, shortened, masked
//! or escaped.

use std::collections::BTreeSet;

use canary_net::origin::Origin;
use http::HeaderValue;

/// So many bytes in a row don't match a secret by chance.
const RUN_BYTES: usize = 8;
/// A masked token usually shows this many characters. Hiding shorter words would garble the response.
const WORD_BYTES_MIN: usize = 4;
const HIDDEN: &str = "(hidden)";

/// The secrets of one request.
#[derive(Default)]
pub(crate) struct Secrets {
    credentials: Vec<String>,
    /// A secret path and query. They also have ordinary words, such as `services`.
    path: String,
}

impl Secrets {
    pub(crate) fn of_url(url: &Origin) -> Self {
        let mut secrets = Self::default();
        if !url.has_secret_path() {
            return secrets;
        }
        url.path().clone_into(&mut secrets.path);
        let (path, query) = url.path().split_once('?').unwrap_or((url.path(), ""));
        let values = query.split('&').map(|pair| pair.split_once('=').map_or(pair, |of| of.1));
        let parts = values.chain(path.split('/').rfind(|segment| !segment.is_empty()));
        for part in parts.filter(|part| part.len() >= WORD_BYTES_MIN) {
            secrets.add(part);
        }
        secrets
    }

    /// Adds a token, a password, or `USER:PASSWORD`.
    pub(crate) fn add(&mut self, secret: &str) {
        self.credentials.push(secret.to_owned());
        self.credentials.extend(secret.split_once(':').map(|(_, password)| password.to_owned()));
    }

    /// Adds the credentials in an `Authorization` header, as they're encoded there.
    pub(crate) fn add_header(&mut self, header: Option<HeaderValue>) {
        let text = header.as_ref().and_then(|header| header.to_str().ok());
        if let Some((_scheme, credentials)) = text.and_then(|text| text.split_once(' ')) {
            self.add(credentials);
        }
    }

    /// Replaces every part of a secret.
    pub(crate) fn hide_in(&self, text: &str) -> String {
        let mut is_secret = vec![false; text.len()];
        self.mark_runs(text, &mut is_secret);
        self.mark_words(text, &mut is_secret);
        let mut shown = String::new();
        for (at, character) in text.char_indices() {
            if !is_secret[at] {
                shown.push(character);
            } else if !shown.ends_with(HIDDEN) {
                shown.push_str(HIDDEN);
            }
        }
        shown
    }

    /// Marks whole secrets, and any long part of one.
    fn mark_runs(&self, text: &str, is_secret: &mut [bool]) {
        let mut runs = BTreeSet::new();
        for secret in self.credentials.iter().chain([&self.path]).filter(|of| of.len() > 1) {
            runs.extend(secret.as_bytes().windows(RUN_BYTES));
            for (at, _) in text.match_indices(secret.as_str()) {
                is_secret[at..at + secret.len()].fill(true);
            }
        }
        for (at, run) in text.as_bytes().windows(RUN_BYTES).enumerate() {
            if runs.contains(run) {
                is_secret[at..at + RUN_BYTES].fill(true);
            }
        }
    }

    /// Marks the shorter parts that stand alone, as in `****f3a9`.
    fn mark_words(&self, text: &str, is_secret: &mut [bool]) {
        let mut at = 0;
        for piece in text.split_inclusive(|character: char| !character.is_alphanumeric()) {
            let word = piece.trim_end_matches(|character: char| !character.is_alphanumeric());
            if word.len() >= WORD_BYTES_MIN && self.has_word(word) {
                is_secret[at..at + word.len()].fill(true);
            }
            at += piece.len();
        }
    }

    fn has_word(&self, word: &str) -> bool {
        let is_ordinary = word.bytes().all(|byte| byte.is_ascii_lowercase());
        self.credentials.iter().any(|secret| secret.contains(word))
            || !is_ordinary && self.path.contains(word)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn any_part_of_a_secret_is_hidden_and_the_reason_stays() {
        let url: Origin = "https://chat/services/T024/hush?token=k7Qm2xW9pL".parse().unwrap();
        let mut secrets = Secrets::of_url(&url.with_secret_path());
        secrets.add("sk-4f9c2e71d0b8f3a9");
        secrets.add("bot:pw1");
        for (response, shown) in [
            ("invalid token: sk-4f9c2e71d0b8f3a9.", "invalid token: (hidden)."),
            ("unknown key sk-4f9c2e…", "unknown key (hidden)…"),
            ("wrong key ****f3a9", "wrong key ****(hidden)"),
            ("no /services/T024/hush?token=k7Qm2xW9pL here", "no (hidden) here"),
            ("team T024 has no hook hush", "team (hidden) has no hook (hidden)"),
            ("%3Ftoken%3Dk7Qm2xW9pL", "%3Ftoken%3D(hidden)"),
            ("pw1 is wrong", "(hidden) is wrong"),
            ("no_service für Sie", "no_service für Sie"),
        ] {
            assert_eq!(secrets.hide_in(response), shown);
        }
    }
}
