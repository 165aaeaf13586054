//! A check, a receiver or a watchdog as data, whichever source it comes from.

use std::net::Ipv4Addr;

use canary_core::{Secret, one_line};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::options::Options;

/// An address and its options. Any part of it may be a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    address: Secret,
    options: Options,
    /// The text that it was parsed from.
    written: Option<Secret>,
}

impl Definition {
    /// For a source that has the parts separately, such as a table.
    pub fn new(address: &str, options: Options) -> Self {
        Self { address: address.into(), options, written: None }
    }

    /// Reads the one-line form. Whoever uses the result decides whether it's valid.
    pub fn parse(text: &str) -> Self {
        // A password may contain a `#`. The address keeps all of it, so that it gets refused.
        let (address, options) =
            if has_login(text) { (text, Options::default()) } else { split(text) };
        Self { written: Some(text.into()), ..Self::new(address, options) }
    }

    /// The URL or the target.
    pub fn address(&self) -> &Secret {
        &self.address
    }

    /// Its options.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// The one-line form, for a message that hides its secrets and quotes the rest.
    pub fn line(&self) -> Secret {
        if let Some(written) = &self.written {
            return written.clone();
        }
        let (mut line, mut separator) = (self.address.reveal().to_owned(), '#');
        for (name, value) in self.options.iter() {
            line += &format!("{separator}{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC));
            separator = '&';
        }
        line.into()
    }
}

/// The address and the decoded options of a one-line form, which may still have variables in it.
pub fn split(text: &str) -> (&str, Options) {
    let mut options = Options::default();
    for option in one_line::options(text) {
        let Some((name, value)) = option.split_once('=') else {
            options.push_bare(option);
            continue;
        };
        options.push(name, &percent_decode_str(value).decode_utf8_lossy());
    }
    (one_line::address(text), options)
}

/// Whether a URL looks like `USER:PASSWORD@HOST`.
///
/// A password with an unescaped `/`, `?` or `#` ends the authority early, so a parser would take
/// `http://me:2031/x@shop` for a path on the host `me`, and we would publish it.
pub fn has_login(url: &str) -> bool {
    let Some((_, rest)) = url.split_once("://") else { return false };
    let (authority, tail) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    let (host, port) = authority.rsplit_once(':').unwrap_or((authority, "80"));
    if authority.contains('@') {
        return true;
    }
    if authority.starts_with('[') || host.parse::<Ipv4Addr>().is_ok() {
        // No user has such a name.
        return false;
    }
    if port.parse::<u16>().is_err() {
        return tail.contains('@');
    }
    tail.match_indices('@').any(|(at, _)| {
        let (before, after) = (&tail[..at], &tail[at + 1..]);
        let is_value = before.split_once(['?', '#']).is_some_and(|(_, keys)| keys.contains('='));
        let next = after.split('/').next().unwrap_or_default();
        // As in `/@scope/package`.
        let is_handle = before.ends_with('/') && !next.contains(['.', ':']);
        (authority.contains(':') || before.contains(':')) && !is_value && !is_handle
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_and_its_parts_give_the_same_options_and_neither_prints_them() {
        let parsed = Definition::parse("https://chat/hush#contains=hush%20%26%23&to=a#to=b");
        let options = Options::from_iter([("contains", "hush &#"), ("to", "a"), ("to", "b")]);
        let built = Definition::new("https://chat/hush", options);
        for definition in [&built, &Definition::parse(built.line().reveal())] {
            assert_eq!(definition.address(), parsed.address());
            assert_eq!(definition.options(), parsed.options());
            assert!(!format!("{definition:?}").contains("hush"), "{definition:?}");
        }
    }
}
