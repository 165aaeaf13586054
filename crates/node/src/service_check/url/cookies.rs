//! The cookies of one attempt. Some sites redirect until they get theirs back.

use std::collections::BTreeMap;

use http::{HeaderMap, header};
use url::Url;

const PER_RESPONSE_MAX: usize = 32;

/// By domain and name. Paths and lifetimes don't matter within one attempt.
#[derive(Debug, Default)]
pub(super) struct Cookies(BTreeMap<(String, String), Cookie>);

#[derive(Debug)]
struct Cookie {
    value: String,
    has_subdomains: bool,
    is_secure: bool,
}

impl Cookies {
    pub(super) fn keep(&mut self, url: &Url, headers: &HeaderMap) {
        let host = url.host_str().unwrap_or_default();
        for line in headers.get_all(header::SET_COOKIE).iter().take(PER_RESPONSE_MAX) {
            let mut parts = line.to_str().unwrap_or_default().split(';').map(str::trim);
            let Some((name, value)) = parts.next().and_then(|pair| pair.split_once('=')) else {
                continue;
            };
            let attributes = Vec::from_iter(parts.map(str::to_ascii_lowercase));
            let domain = attributes.iter().find_map(|attribute| attribute.strip_prefix("domain="));
            let domain = domain.map(|domain| domain.trim_start_matches('.'));
            if domain.is_none_or(|domain| is_within(host, domain)) {
                let is_secure = attributes.iter().any(|attribute| attribute == "secure");
                let cookie =
                    Cookie { value: value.to_owned(), has_subdomains: domain.is_some(), is_secure };
                self.0.insert((domain.unwrap_or(host).to_owned(), name.to_owned()), cookie);
            }
        }
    }

    pub(super) fn header(&self, url: &Url) -> Option<String> {
        let host = url.host_str()?;
        let mut pairs = Vec::new();
        for ((domain, name), cookie) in &self.0 {
            let is_for_host = host == domain || cookie.has_subdomains && is_within(host, domain);
            if is_for_host && (!cookie.is_secure || url.scheme() == "https") {
                pairs.push(format!("{name}={}", cookie.value));
            }
        }
        (!pairs.is_empty()).then(|| pairs.join("; "))
    }
}

/// Whether a host is a domain itself, or below it.
pub(super) fn is_within(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_cookie_goes_where_a_browser_would_send_it() {
        for (line, next, is_sent) in [
            ("a=b", "https://shop.test/", true),
            ("a=b", "http://www.shop.test/", false),
            ("a=b; Domain=.Shop.test", "http://www.shop.test/", true),
            ("a=b; Domain=shop.test", "http://myshop.test/", false),
            ("a=b; Domain=other.test", "http://other.test/", false),
            ("a=b; Secure", "http://shop.test/", false),
        ] {
            let mut cookies = Cookies::default();
            let headers = HeaderMap::from_iter([(header::SET_COOKIE, line.parse().unwrap())]);
            cookies.keep(&"http://shop.test/".parse().unwrap(), &headers);
            let sent = cookies.header(&next.parse().unwrap());
            assert_eq!(sent.as_deref(), is_sent.then_some("a=b"), "{line} {next}");
        }
    }
}
