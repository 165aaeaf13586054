//! Checks a URL as a visitor sees it: it follows redirects, reads the page, and judges the last response.

mod body;
mod content;
mod cookies;
mod files;
mod visit;

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_core::{CheckReport, Failure, Target};
use canary_net::Definition;
use canary_net::definition::has_login;
use canary_net::options::{OptionSpec, OptionValue};
use canary_net::origin::{Origin, OriginError};
use canary_net::outbound::{self, Proxy};
use futures_util::future::BoxFuture;
use http::{HeaderMap, Method, StatusCode, header};
use url::Url;

use self::content::Expectations;
use self::files::Files;
use self::visit::{ProxyOf, Visit};
use super::options::{Options, SERVER_NAME, TIMEOUT_OPTION};
use super::probe::{self, Attempt, Destination, Kind, Outcome, Probe, TlsUse};
use super::problem::{MeasureError, fails, works};

/// Browsers and most servers take URLs of this length.
const URL_CHARS_MAX: usize = 2000;
const REDIRECTS: RangeInclusive<u16> = 300..=399;
const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

pub(super) const KIND: Kind = Kind {
    schemes: &["http:", "https:"],
    form: "an http or https URL",
    options: &[
        OptionSpec::new(
            "status",
            OptionValue::List,
            "Status codes or ranges that count as up. Default: 200-399",
        ),
        OptionSpec::new("contains", OptionValue::List, "Text that the response must contain"),
        OptionSpec::new(
            "not-contains",
            OptionValue::List,
            "Text that the response must not contain",
        ),
        OptionSpec::new(
            "matches",
            OptionValue::List,
            "Regular expression that the response must match",
        ),
        OptionSpec::new(
            "json.",
            OptionValue::Text,
            "Values that fields of a JSON response must have",
        ),
        OptionSpec::new(
            "method",
            OptionValue::Choice(&METHODS),
            "HTTP method. Default: GET, or POST with a body",
        ),
        OptionSpec::new("body-file", OptionValue::File, "File with the request's body"),
        OptionSpec::new(
            "header-file",
            OptionValue::File,
            "File with headers, one NAME: VALUE per line",
        ),
        outbound::TOKEN_FILE,
        SERVER_NAME,
        OptionSpec::new(
            "redirects",
            OptionValue::Switch,
            "Whether to follow redirects. Default: on",
        ),
        TIMEOUT_OPTION,
        OptionSpec::new(
            "hide",
            OptionValue::List,
            "Parts that are secret and never shown: path, content or both",
        ),
    ],
    parse: |text, options| Ok(Arc::new(Page::parse(text, options, environment_proxy)?)),
};

/// A request, and what its response must be.
#[derive(Debug)]
pub(super) struct Page {
    url: Url,
    /// The URL as it was written, if that's valid, with the options that name files.
    written: Origin,
    method: Method,
    server_name: Option<String>,
    statuses: Vec<RangeInclusive<u16>>,
    follows_redirects: bool,
    content: Expectations,
    timeout: Duration,
    proxy_of: ProxyOf,
}

impl Page {
    /// A URL that the bot checks by itself, without a proxy.
    pub(super) fn internal(url: &str, options: &[(&str, &str)]) -> Result<Self, MeasureError> {
        let options = options.iter().copied().chain([("redirects", "off")]).collect();
        let page = Options::new(&options, KIND.options, true)
            .and_then(|options| Self::parse(url, &options, |_| Ok(None)));
        page.map_err(MeasureError::Misconfigured)
    }

    fn parse(text: &str, options: &Options, proxy_of: ProxyOf) -> Result<Self, String> {
        if text.chars().count() > URL_CHARS_MAX {
            return Err(format!("a URL can have at most {URL_CHARS_MAX} characters; shorten it"));
        }
        if has_login(text) {
            return Err(OriginError::UserInfo.to_string());
        }
        let url = Url::parse(text).ok().filter(|_| text.contains("://"));
        let url = url.ok_or(OriginError::Form.to_string())?;
        if text.contains(char::is_whitespace) {
            return Err("a URL can't contain spaces; write them as %20".to_owned());
        }
        let [as_written, normalised] = [text, url.as_str()].map(|address| {
            let files = options.iter().filter(|(name, _)| name.ends_with("-file"));
            Origin::new(&Definition::new(address, files.collect()))
        });
        let written = as_written.or(normalised).map_err(|error| error.to_string())?;
        if options.all("hide").any(|part| !["path", "content"].contains(&part)) {
            return Err("invalid hide; use hide=path or hide=content".to_owned());
        }
        let hides_path = options.all("hide").any(|part| part == "path");
        let written = if hides_path { written.with_secret_path() } else { written };
        probe::allow_host(visit::host(&url))?;

        let given = options.all("status").map(status_range).collect::<Option<Vec<_>>>();
        let given = given
            .ok_or("invalid status; use a code or a range, such as status=401 or status=200-299")?;
        let expects_redirect =
            given.iter().any(|range| range.clone().any(|status| REDIRECTS.contains(&status)));
        let has_body = written.option("body-file").is_some();
        let method =
            options.read("method", &format!("one of {}", METHODS.join(", ")), |value| {
                METHODS.iter().find(|method| method.eq_ignore_ascii_case(value))?.parse().ok()
            })?;
        let content = Expectations::parse(options)?;
        if method == Some(Method::HEAD) && !content.is_empty() {
            return Err("a response to HEAD has no content to test; remove method=HEAD".to_owned());
        }
        Ok(Self {
            url,
            written,
            method: method.unwrap_or(if has_body { Method::POST } else { Method::GET }),
            server_name: options.server_name()?,
            statuses: if given.is_empty() { vec![200..=399] } else { given },
            follows_redirects: options.switch("redirects")?.unwrap_or(!expects_redirect),
            content,
            timeout: options.timeout()?,
            proxy_of,
        })
    }

    /// Its files may be on a mount that hangs.
    async fn files(&self, attempt: &Attempt<'_>) -> Result<Files, MeasureError> {
        if self.written.options().iter().next().is_none() {
            return Ok(Files::default());
        }
        let url = self.written.clone();
        let late = format!("{url}: timed out reading one of its files; check the file system");
        let files = attempt.tools.blocking.run(attempt.check, move || Files::read(&url)).await;
        files.unwrap_or(Err(late)).map_err(MeasureError::Misconfigured)
    }

    pub(super) async fn request(&self, attempt: &mut Attempt<'_>) -> Outcome {
        let files = self.files(attempt).await?;
        let server_name = self.server_name.as_deref();
        let mut visit =
            Visit::new(&self.url, server_name, &self.method, files, self.timeout, self.proxy_of);
        visit.hides_path = self.written.has_secret_path();
        let mut exchange = visit.start(attempt).await?;
        while self.follows_redirects && visit.take_redirect(&exchange.response)? {
            exchange = visit.follow(attempt).await?;
        }
        let took = visit.took();
        let status = exchange.response.status();
        if !self.statuses.iter().any(|range| range.contains(&status.as_u16())) {
            if status == StatusCode::TOO_MANY_REQUESTS {
                attempt.details.retry_after = retry_after(exchange.response.headers());
                return Err(MeasureError::RateLimited);
            }
            return Ok(CheckReport { status: Some(status.as_u16()), ..fails(Failure::Protocol) });
        }
        let deadline: Instant = visit.deadline();
        let body = body::read(&mut exchange.response, deadline, !self.content.is_empty()).await?;
        if !self.content.is_empty() && !body.is_whole {
            attempt.details.remarks.push("only the start of its content was tested".to_owned());
        }
        self.content.verify(body, attempt).await?;
        visit.record(&mut attempt.details.measurement).await;
        Ok(CheckReport { status: Some(status.as_u16()), ..works(Some(took)) })
    }
}

impl Probe for Page {
    fn identity(&self) -> String {
        self.written.to_string()
    }

    fn destination(&self) -> Destination {
        let target = Target::new(visit::host(&self.url), self.written.port());
        target.map_or(Destination::Nowhere, Destination::Port)
    }

    fn measure<'a>(&'a self, attempt: &'a mut Attempt<'_>) -> BoxFuture<'a, Outcome> {
        Box::pin(self.request(attempt))
    }

    fn tls(&self) -> TlsUse {
        match (self.written.is_secure(), self.follows_redirects) {
            (true, _) => TlsUse::Always,
            (false, true) => TlsUse::Possible,
            (false, false) => TlsUse::Never,
        }
    }

    fn review(&self) -> Result<Vec<String>, String> {
        Files::read(&self.written)?;
        let proxy = (self.proxy_of)(&self.written).err();
        let proxy =
            proxy.map(|name| format!("{} fails until {name} is http://HOST:PORT", self.written));
        Ok(outbound::exposed_token(&self.written).into_iter().chain(proxy).collect())
    }
}

fn environment_proxy(url: &Origin) -> Result<Option<Proxy>, &'static str> {
    Proxy::chosen(url, |name| std::env::var(name).ok())
}

fn status_range(text: &str) -> Option<RangeInclusive<u16>> {
    let (from, to) = text.split_once('-').unwrap_or((text, text));
    let (from, to) = (from.parse().ok()?, to.parse().ok()?);
    (200 <= from && from <= to && to < 600).then_some(from..=to)
}

/// The header has either seconds or a date (RFC 9110 section 10.2.3).
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(header::RETRY_AFTER)?.to_str().ok()?.trim();
    match text.parse() {
        Ok(seconds) => Some(Duration::from_secs(seconds)),
        Err(_) => {
            httpdate::parse_http_date(text).ok()?.duration_since(std::time::SystemTime::now()).ok()
        }
    }
}

#[cfg(test)]
mod tests;
