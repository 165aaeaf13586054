//! Common parts of requests to servers outside the mesh: the proxy of this host, and credentials
//! that a URL names. Probes, commands and calls to Kubernetes do not use it.

use std::io;
use std::net::IpAddr;

use http::HeaderValue;
use ipnet::IpNet;
use percent_encoding::percent_decode_str;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufReader,
};

use crate::options::{OptionSpec, OptionValue};
use crate::origin::Origin;
use crate::{Stream, Token, Tokens, files};

/// The longest head of a response, as in curl.
const HEAD_BYTES_MAX: u64 = 300 * 1024;
/// The longest file with credentials or headers. Servers refuse longer requests.
pub const FILE_BYTES_MAX: u64 = 64 * 1024;

/// The option that [`token`] reads.
pub const TOKEN_FILE: OptionSpec = OptionSpec::new(
    "token-file",
    OptionValue::File,
    "File with a bearer token, USER:PASSWORD, or the key for PagerDuty or Telegram",
);

/// An HTTP proxy.
#[derive(Clone, Debug)]
pub struct Proxy {
    server: Origin,
    login: Option<HeaderValue>,
}

impl Proxy {
    /// The proxy that the environment has for a URL.
    pub fn of(url: &Origin) -> Option<Self> {
        Self::chosen(url, |name| std::env::var(name).ok()).ok().flatten()
    }

    /// The same for any variables. The error is the name of a variable that is not understood.
    ///
    /// # Errors
    ///
    /// If the proxy is no HTTP proxy.
    pub fn chosen(
        url: &Origin,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Option<Self>, &'static str> {
        let read = |name: &str| {
            let values = [variable(&name.to_ascii_lowercase()), variable(name)];
            values.into_iter().flatten().find(|value| !value.trim().is_empty())
        };
        let name = if url.is_secure() { "HTTPS_PROXY" } else { "HTTP_PROXY" };
        let exempt = read("NO_PROXY").unwrap_or_default() + ",localhost,127.0.0.0/8,::1";
        let is_direct = url.address().is_some()
            || url.is_mail_server()
            || exempt.split([',', ' ']).any(|entry| covers(entry, url));
        let Some(text) = read(name).filter(|_| !is_direct) else { return Ok(None) };
        let (scheme, rest) = text.trim().split_once("://").unwrap_or(("http", text.trim()));
        let (login, server) = rest.rsplit_once('@').unwrap_or(("", rest));
        let server: Origin = format!("{scheme}://{server}").parse().map_err(|_| name)?;
        let colon = if login.contains(':') || login.is_empty() { "" } else { ":" };
        let login = Token::of_another(&(percent_decode_str(login).decode_utf8_lossy() + colon));
        let login = Tokens::new(login.ok()).basic();
        if server.is_secure() { Err(name) } else { Ok(Some(Self { server, login })) }
    }

    /// Its address.
    pub fn server(&self) -> &Origin {
        &self.server
    }

    /// Continues a connection to this proxy as far as an `https` server (RFC 9110 section 9.3.6).
    /// Plain requests need no tunnel, and many proxies refuse one for them.
    ///
    /// # Errors
    ///
    /// If the proxy refuses, or does not reach the server.
    pub async fn tunnel(&self, stream: &mut impl Stream, to: &Origin) -> io::Result<()> {
        if !to.is_secure() {
            return Ok(());
        }
        let (host, port) = (to.host(), to.port());
        let to =
            if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
        let login = self.login.iter().filter_map(|login| login.to_str().ok());
        let login: String =
            login.map(|login| format!("Proxy-Authorization: {login}\r\n")).collect();
        let request = format!("CONNECT {to} HTTP/1.1\r\nHost: {to}\r\n{login}\r\n");
        stream.write_all(request.as_bytes()).await?;
        // The server sends nothing before the client's handshake, so no byte of it is lost.
        match read_status(stream).await? {
            200..300 => Ok(()),
            status => Err(io::Error::other(format!("the proxy responded with status {status}"))),
        }
    }
}

/// Whether an entry of `NO_PROXY` covers a URL: `*`, a domain, an address or a network, perhaps with
/// a port.
fn covers(entry: &str, url: &Origin) -> bool {
    let entry = entry.trim().to_ascii_lowercase();
    let host = url.host().trim_end_matches('.').to_ascii_lowercase();
    let has_port = entry.parse::<IpAddr>().is_err();
    let bare = entry.strip_suffix(&format!(":{}", url.port())).filter(|_| has_port);
    let bare = bare.unwrap_or(&entry).trim_matches(['[', ']', '*', '.']);
    entry == "*"
        || match host.parse::<IpAddr>() {
            Ok(ip) => {
                bare.parse() == Ok(ip) || bare.parse::<IpNet>().is_ok_and(|net| net.contains(&ip))
            }
            Err(_) => !bare.is_empty() && format!(".{host}").ends_with(&format!(".{bare}")),
        }
}

/// The target in the first line of a request, and the value of its `Proxy-Authorization`.
pub fn request_target(url: &Origin, proxy: Option<&Proxy>) -> (String, Option<HeaderValue>) {
    match proxy.filter(|_| !url.is_secure()) {
        Some(proxy) => (format!("http://{}{}", url.authority(), url.path()), proxy.login.clone()),
        None => (url.path().to_owned(), None),
    }
}

/// Reads the head of a response, and returns its final status. It ignores the headers, so it accepts
/// all that any client accepts.
async fn read_status(stream: impl AsyncRead + Unpin) -> io::Result<u16> {
    let mut reader = BufReader::new(stream.take(HEAD_BYTES_MAX));
    let mut status = None;
    loop {
        let mut line = Vec::new();
        if reader.read_until(b'\n', &mut line).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match status {
            None => {
                let line = String::from_utf8_lossy(&line);
                let code =
                    line.strip_prefix("HTTP/").and_then(|rest| rest.split_whitespace().nth(1));
                let code = code.and_then(|code| code.parse().ok());
                let code = code.filter(|code| (100..1000).contains(code));
                status = Some(code.ok_or_else(|| io::Error::other("the response is not HTTP"))?);
            }
            Some(_) if !matches!(&line[..], b"\n" | b"\r\n") => {}
            Some(100 | 102..200) => status = None,
            Some(status) => return Ok(status),
        }
    }
}

/// Sends `USER:PASSWORD` as basic authentication, and anything else as a bearer token. Bearer
/// tokens have no colon (RFC 6750).
pub fn authorization(tokens: &Tokens) -> Option<HeaderValue> {
    tokens.basic().or_else(|| tokens.header())
}

/// The lines of the file that an option of a URL names, without comments.
///
/// # Errors
///
/// If the file cannot be read, or is empty. The text has nothing of its contents, and not its path:
/// a user may have written the secret there.
pub fn lines(url: &Origin, option: &str) -> Result<Vec<String>, String> {
    let Some(path) = url.option(option) else { return Ok(Vec::new()) };
    let fail = |why: &dyn std::fmt::Display| format!("{url}: cannot use the {option}: {why}");
    let bytes = files::read_named(path, FILE_BYTES_MAX).map_err(|error| fail(&error))?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(fail(&format_args!("it is longer than {FILE_BYTES_MAX} bytes")));
    }
    let text = files::text(&bytes).map_err(|error| fail(&error))?;
    let lines =
        text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines: Vec<_> = lines.map(str::to_owned).collect();
    if lines.is_empty() { Err(fail(&"it is empty")) } else { Ok(lines) }
}

/// The credentials in the file that the option `token-file` names.
///
/// # Errors
///
/// If the file cannot be used.
pub fn token(url: &Origin) -> Result<Option<Token>, String> {
    let token = lines(url, "token-file")?.first().map(|line| Token::of_another(line));
    token.transpose().map_err(|error| format!("{url}: cannot use the token-file: {error}"))
}

/// Verifies that a URL only has `known` options, and returns warnings. A fragment from a browser,
/// such as `#top` or `#/login?next=1`, is no option.
///
/// # Errors
///
/// If it has another one.
pub fn review(url: &Origin, known: &[OptionSpec]) -> Result<Vec<String>, String> {
    let mut options =
        url.options().iter().filter(|(name, value)| !value.is_empty() && !name.starts_with('/'));
    if let Some((name, _)) =
        options.find(|(name, _)| !known.iter().any(|spec| spec.is_called(name)))
    {
        return Err(format!("{url}: {}", crate::options::unknown(name, known)));
    }
    let mut warnings = Vec::from_iter(exposed_token(url));
    if let Err(name) = Proxy::chosen(url, |name| std::env::var(name).ok()) {
        warnings.push(format!("{name} is ignored for {url}; set it to http://HOST:PORT"));
    }
    Ok(warnings)
}

/// The warning about a URL whose credentials travel in plain text.
pub fn exposed_token(url: &Origin) -> Option<String> {
    // A mail server gets no password in plain text, except on loopback.
    let is_exposed = url.option("token-file").is_some() && url.scheme() == "http";
    is_exposed.then(|| format!("token-file: the secret is sent to {url} in plain text; use https"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_fragment_from_a_browser_is_no_option() {
        for (fragment, is_valid) in
            [("top", true), ("token-file=a#/login?next=1", true), ("token-file=a#next=1", false)]
        {
            let url = format!("https://localhost/#{fragment}").parse().unwrap();
            assert_eq!(review(&url, &[TOKEN_FILE]).is_ok(), is_valid, "{fragment}");
        }
    }

    #[test]
    fn the_variables_choose_the_proxy() {
        for (url, exempt, expected) in [
            ("https://a.example", "", Some("secure:1")),
            ("http://a.example", "", Some("plain:2")),
            ("http://a.example", "*", None),
            ("http://a.example", "b, .example", None),
            ("http://A.example.", "*.a.example", None),
            ("http://a.example", "ample,a", Some("plain:2")),
            ("http://a.example:81", "a.example:81", None),
            ("http://a.example", "a.example:81", Some("plain:2")),
            ("http://10.1.2.3", "10.0.0.0/8", None),
            ("http://10.1.2.3", "2.3", Some("plain:2")),
            ("http://[fd00::80]", "fd00::80", None),
            ("http://localhost", "", None),
            ("http://127.0.0.9", "", None),
        ] {
            let variables = [
                ("HTTPS_PROXY", "http://secure:1/"),
                ("http_proxy", "plain:2"),
                ("NO_PROXY", exempt),
            ];
            let variable =
                |name: &str| Some(variables.iter().find(|(known, _)| *known == name)?.1.to_owned());
            let proxy = Proxy::chosen(&url.parse().unwrap(), variable).unwrap();
            assert_eq!(
                proxy.as_ref().map(|proxy| proxy.server().authority()),
                expected,
                "{url} {exempt}"
            );
        }
        let socks = |name: &str| (name == "HTTP_PROXY").then(|| "socks5://a:1".to_owned());
        assert_eq!(Proxy::chosen(&"http://a".parse().unwrap(), socks).unwrap_err(), "HTTP_PROXY");
    }
}
