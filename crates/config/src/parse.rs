//! One parser for each kind of value that a person writes. The types of the core crate parse the
//! data of other bots, and accept everything that 0.5.0 accepts.

use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytesize::ByteSize;
use canary_core::{CheckTarget, Target, one_line};
use canary_net::definition::has_login;
use canary_net::origin::OriginError;
use canary_net::url::encoded;
use canary_net::{Definition, IpNet};
use canary_node::{CheckSetting, Seed};
use dns_lookup::LookupErrorKind;

use crate::flags::{self, Key};
use crate::text::{trimmed, unquoted};

/// Parses a duration, for settings and for arguments of commands.
pub fn time(text: &str) -> Result<Duration, String> {
    let text = trimmed(text);
    // Units may be in capitals, as in `S` and `MS`. Only `M` is another unit than `m`.
    let units = text.split_inclusive(|c: char| !c.is_alphabetic()).map(|part| {
        let unit = part.trim_end_matches(|c: char| !c.is_alphabetic());
        if unit == "M" { part.replace('M', "months") } else { part.to_lowercase() }
    });
    canary_core::parse_duration(&units.collect::<String>())
        .ok_or_else(|| "not a duration; use a value such as 3s, 500ms or 24h".to_owned())
}

/// Advice about a duration whose unit may differ from the one that the user meant.
pub(crate) fn unit_to_check(text: &str) -> Option<&'static str> {
    let mut units = text.split(|c: char| !c.is_alphabetic());
    units.any(|unit| unit == "M").then_some("M means months; for minutes, use m, as in 5m")
}

/// Parses a whole number, which programs also write as `8081.0`.
pub(crate) fn whole<T: TryFrom<u64>>(text: &str) -> Option<T> {
    let number = text.parse::<u64>().ok().or_else(|| {
        let number: f64 = text.parse().ok()?;
        // Above this, floating-point numbers cannot represent every whole number.
        let is_whole = number.fract() == 0.0 && (0.0..=9e15).contains(&number);
        is_whole.then_some(number as u64)
    });
    number?.try_into().ok()
}

/// Parses a size in bytes, such as `500MB`, `2 GiB` or `64Mi`.
pub(crate) fn size(text: &str) -> Option<u64> {
    let ByteSize(bytes) = trimmed(text).parse().ok()?;
    // The library saturates on overflow.
    (bytes < u64::MAX).then_some(bytes)
}

/// One of the few values of a setting, as the table spells it. YAML turns `off` into `false`.
pub(crate) fn choice(key: Key, text: &str) -> Option<&'static str> {
    let is_same = |choice: &str| match choice {
        "on" => flags::boolean(text) == Some(true),
        "off" => flags::boolean(text) == Some(false),
        choice => choice.eq_ignore_ascii_case(text),
    };
    key.choices().iter().copied().find(|choice| is_same(choice))
}

/// The text of a value for a message. Anything before an `@` may be a password, and a URL's query
/// may have a key. Neither must reach the log.
pub fn shown(value: &str) -> Cow<'_, str> {
    let shown = without_login(value);
    let (url, options) = shown.split_at(one_line::address(&shown).len());
    match url.split_once('?').filter(|(start, _)| start.contains("://")) {
        Some((start, _)) => Cow::Owned(format!("{start}?(hidden){options}")),
        None => shown,
    }
}

fn without_login(value: &str) -> Cow<'_, str> {
    let Some((login, host)) = value.rsplit_once('@').filter(|(login, _)| login.contains(':'))
    else {
        return Cow::Borrowed(value);
    };
    match login.split_once("://").filter(|(scheme, _)| !scheme.contains(':')) {
        Some((scheme, _)) => Cow::Owned(format!("{scheme}://(hidden)@{host}")),
        None => Cow::Owned(format!("(hidden)@{host}")),
    }
}

/// Refuses a host that the system would read as another address, and a host that cannot exist.
pub fn check_host(host: &str) -> Result<(), String> {
    if !host.is_ascii() {
        return Err(format!(
            "{host} contains non-ASCII characters; use its Punycode form, which starts with xn--"
        ));
    }
    let is_numeric = host.bytes().all(|sign| sign.is_ascii_digit() || b".-".contains(&sign));
    if is_numeric && host.contains('-') && host.matches('.').count() >= 3 {
        return Err(format!("{host} is an address range; list each address separately"));
    }
    let labels: Vec<_> = host.trim_end_matches('.').split('.').collect();
    let is_number = |label: &&str| {
        let (digits, radix) = label.strip_prefix("0x").map_or((*label, 10), |hex| (hex, 16));
        !digits.is_empty() && digits.chars().all(|c| c.is_digit(radix))
    };
    if !labels.iter().all(is_number) || host.parse::<Ipv4Addr>().is_ok() {
        return Ok(());
    }
    // The system reads a number with a leading zero as octal, but inventories mean a decimal
    // number.
    let parts: Option<Vec<u8>> = labels.iter().map(|label| label.parse().ok()).collect();
    let meant = parts.and_then(|parts| <[u8; 4]>::try_from(parts).ok()).map(Ipv4Addr::from);
    Err(meant.map_or_else(
        || {
            format!(
                "{host} is not a valid IPv4 address; use four numbers from 0 to 255, as in \
                 192.0.2.10"
            )
        },
        |meant| format!("{host} is not a valid IPv4 address; use {meant}, without leading zeros"),
    ))
}

/// `HOST:PORT`.
pub fn target(text: &str) -> Result<Target, String> {
    match seed(text)? {
        Seed::Fixed(target) => Ok(target),
        Seed::Dns(_) => Err("specify a single host as HOST:PORT".to_owned()),
    }
}

/// `HOST:PORT` or `dns:NAME:PORT`.
pub(crate) fn seed(text: &str) -> Result<Seed, String> {
    let text = unquoted(text);
    let host = text.rsplit_once(':').map_or("", |(host, _)| host);
    let is_dns = host.get(..4).is_some_and(|scheme| scheme.eq_ignore_ascii_case("dns:"));
    let host = if is_dns { &host[4..] } else { host };
    if !host.contains(':') {
        check_host(host)?;
    }
    text.parse::<Seed>().map_err(|error| error.to_string())
}

/// Builds a check of a service outside the mesh, with advice about common mistakes.
pub fn check(definition: &Definition) -> Result<CheckSetting, String> {
    let text = definition.address().reveal();
    if has_login(text) {
        return Err(
            "the URL contains a username or password; put the credentials in a file and add \
             #token-file=PATH to the URL, or write an @ in its path as %40"
                .to_owned(),
        );
    }
    let (scheme, host) = text.split_once(':').unwrap_or_default();
    match scheme.to_ascii_lowercase().as_str() {
        "http" | "https" => {}
        _ if CheckSetting::has_scheme(text) && host.starts_with("//") => {
            return Err("remove the //".to_owned());
        }
        "dns" if host.contains(':') => {
            return Err("remove the port and use dns:NAME, or dns:NAME#server=HOST:PORT".to_owned());
        }
        "ping" if host.parse::<IpNet>().is_ok() => {
            return Err(format!("{host} is a network; list each address separately"));
        }
        "ping" if host.contains('%') => {
            return Err(
                "the address can't include an interface; use one that is not link-local".to_owned()
            );
        }
        "icmp" => return Err("use ping:HOST".to_owned()),
        _ => {}
    }
    let check = CheckSetting::new(definition).map_err(|error| error.to_string())?;
    if check.check().kind().target() != CheckTarget::Name {
        check_host(check.check().host())?;
    }
    Ok(check)
}

/// Parses an address to listen on. If a name has several addresses, an IPv4 address is preferred,
/// as in the Go program.
pub(crate) fn address(text: &str) -> Result<IpAddr, NoAddress> {
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    if let Ok(ip) = bare.parse::<IpAddr>() {
        return Ok(ip);
    }
    if bare.parse::<SocketAddr>().is_ok() {
        let why = "leave out the port, which has its own setting";
        return Err(NoAddress::Mistake(why.to_owned()));
    }
    check_host(bare).map_err(NoAddress::Mistake)?;
    let answers =
        dns_lookup::getaddrinfo(Some(bare), None, None).map_err(|error| match error.kind() {
            LookupErrorKind::Again | LookupErrorKind::System => NoAddress::DnsFails(error.into()),
            _ => NoAddress::Unknown(error.into()),
        })?;
    let found: Vec<_> = answers.flatten().map(|answer| answer.sockaddr.ip()).collect();
    let found = found.iter().find(|ip| ip.is_ipv4()).or(found.first());
    found
        .copied()
        .ok_or_else(|| NoAddress::Mistake("the name doesn't resolve to any address".to_owned()))
}

/// Why a setting gives no address to listen on.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoAddress {
    #[error("{0}")]
    Mistake(String),
    #[error(
        "not an IP address or a name that this host can resolve ({0}); use one of this host's \
         addresses, or 0.0.0.0 or :: for all of them"
    )]
    Unknown(std::io::Error),
    #[error(
        "no DNS server responded for this name ({0}); check the resolver, or use one of this \
         host's addresses, or 0.0.0.0 or :: for all of them"
    )]
    DnsFails(std::io::Error),
}

/// Parses an address, or a network with its prefix length.
pub(crate) fn network(text: &str) -> Result<IpNet, String> {
    check_host(text.split_once('/').map_or(text, |(address, _)| address))?;
    let address = || text.parse::<IpAddr>().ok().map(IpNet::from);
    text.parse().ok().or_else(address).ok_or_else(|| "not an IP address or network".to_owned())
}

/// Explains why a text is no URL of an HTTP server. The rest of the text may be a secret, so the
/// message has at most the host, the number of a port, and the index of a character.
pub(crate) fn why_no_url(text: &str, error: &OriginError) -> String {
    let has_scheme = |(scheme, _): &(&str, &str)| {
        ["http", "https"].iter().any(|known| known.eq_ignore_ascii_case(scheme))
    };
    let Some((_, rest)) = text.split_once("://").filter(has_scheme) else {
        return format!("it must start with http:// or https://; {error}");
    };
    if *error != OriginError::Form || rest.contains('@') {
        return error.to_string();
    }
    let is_refused = |c: char| c.is_whitespace() || c.is_ascii_control() || "\"<>\\^`".contains(c);
    if let Some((index, c)) = text.chars().enumerate().find(|(_, c)| is_refused(*c)) {
        let spelled = encoded(&c.to_string());
        return format!("character {} is not allowed in a URL; encode it as {spelled}", index + 1);
    }
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let (host, port) = match authority.rsplit_once(']') {
        Some((host, rest)) => (host.trim_start_matches('['), rest.strip_prefix(':')),
        None if authority.matches(':').count() > 1 => {
            return format!("IPv6 addresses must be in brackets, as in [::1]; {error}");
        }
        None => match authority.split_once(':') {
            Some((host, port)) => (host, Some(port)),
            None => (authority, None),
        },
    };
    if let Err(why) = check_host(host) {
        return why;
    }
    let is_number = |port: &str| port.bytes().all(|digit| digit.is_ascii_digit());
    let mistake = match port {
        _ if host.is_empty() => "the host is missing".to_owned(),
        Some("") => "the port is missing after the colon".to_owned(),
        Some(port) if !is_number(port) => "the port is not a number".to_owned(),
        Some(port) if port.parse::<u16>().is_ok_and(|port| port > 0) => {
            format!("{host} is not a valid host name")
        }
        Some(port) => format!("{port} is not a valid port (1 to 65535)"),
        None => format!("{host} is not a valid host name"),
    };
    format!("{mistake}; {error}")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use canary_net::origin::Origin;

    use super::*;

    #[test]
    fn an_invalid_address_is_refused_in_every_setting_with_a_host() {
        let url =
            |text: &str| text.parse::<Origin>().map(drop).map_err(|error| why_no_url(text, &error));
        let said = |host: &str| {
            let by_all = [
                seed(&format!("{host}:8081")).map(drop),
                seed(&format!("dns:{host}:8081")).map(drop),
                target(&format!("{host}:8081")).map(drop),
                address(host).map(drop).map_err(|error| error.to_string()),
                network(host).map(drop),
                url(&format!("http://{host}:8080/x")),
            ];
            let mut said = by_all.map(|read| read.unwrap_err()).to_vec();
            said.dedup();
            said
        };
        for (host, remedy) in [
            ("127.0.0.010", "use 127.0.0.10"),
            ("010.0.0.1", "use 10.0.0.1"),
            ("10.0.0.256", "from 0 to 255"),
            ("127.1", "four numbers"),
            ("2130706433", "four numbers"),
            ("0x7f.0.0.1", "four numbers"),
            ("süd.example", "xn--"),
        ] {
            let said = said(host);
            assert!(said.len() == 1 && said[0].contains(remedy), "{host}: {said:?}");
        }
        for host in ["127.0.0.10", "node.1", "1a", "owl.example.net.", "[::1]", "0xowl"] {
            assert!(seed(&format!("{host}:8081")).is_ok(), "{host}");
        }
        // In these texts, only the port is wrong.
        for text in ["8081", "fe80::10:8081"] {
            assert!(seed(text).unwrap_err().contains("needs a port"), "{text}");
        }
    }

    #[test]
    fn the_mistake_in_a_url_is_named_without_its_secrets() {
        for (text, mistake) in [
            ("owl:9093/secret", "must start with http://"),
            ("htps://owl/secret", "must start with http://"),
            ("http:/owl/secret", "must start with http://"),
            ("http:///secret", "the host is missing"),
            ("http://:9093/secret", "the host is missing"),
            ("http://owl:/secret", "the port is missing after the colon"),
            ("http://owl:x9093/secret", "the port is not a number"),
            ("http://owl:99999/secret", "99999 is not a valid port"),
            ("http://owl:0/secret", "0 is not a valid port"),
            ("http://owl..net/secret", "owl..net is not a valid host name"),
            ("http://::1:9093/secret", "in brackets"),
            ("http://owl/secret hook", "character 18 is not allowed in a URL; encode it as %20"),
            ("http://owl:se cret@owl/", "must not contain a user"),
            ("http://me:secret@owl/", "must not contain a user"),
        ] {
            let said = why_no_url(text, &text.parse::<Origin>().unwrap_err());
            assert!(said.contains(mistake), "{text}: {said}");
            assert!(!said.contains("secret") && !said.contains("cret@"), "{text}: {said}");
        }
    }

    #[test]
    fn a_whole_number_is_read_as_programs_write_it() {
        for text in ["8081", "08081", "+8081", "8081.0", "8.081e3"] {
            assert_eq!(whole::<u16>(text), Some(8081), "{text}");
        }
        for text in ["80.81", "8,081", "-1", "65536", "inf", "NaN", "8081/tcp", ""] {
            assert_eq!(whole::<u16>(text), None, "{text}");
        }
    }

    #[test]
    fn a_size_has_the_units_of_kubernetes_and_of_people() {
        for (text, bytes) in [
            ("500MB", Some(500_000_000)),
            (" 2 GiB ", Some(2 << 30)),
            ("64Mi", Some(64 << 20)),
            ("64M", Some(64_000_000)),
            ("64m", Some(64_000_000)),
            ("256mb", Some(256_000_000)),
            ("1000000", Some(1_000_000)),
            ("1.5GB", Some(1_500_000_000)),
            ("1TB", Some(1_000_000_000_000)),
            ("1.5.0GB", None),
            ("MB", None),
            ("-1MB", None),
            ("99999999999GB", None),
        ] {
            assert_eq!(size(text), bytes, "{text}");
        }
    }

    #[test]
    fn no_unit_of_time_is_taken_for_another() {
        assert_eq!(time("3S").unwrap(), Duration::from_secs(3));
        assert_eq!(time(" 5 Min\r").unwrap(), Duration::from_secs(300));
        assert_eq!(time("1h30m").unwrap(), Duration::from_secs(5400));
        assert_eq!(time("500ms").unwrap(), time("500 MS").unwrap());
        assert_eq!(time("1M").unwrap(), time("1 month").unwrap());
        assert_eq!(time("1M 2H").unwrap(), time("1 month 2h").unwrap());
        for text in ["3", "1,5s", "PT3S", ""] {
            assert!(time(text).unwrap_err().contains("; use"), "{text}");
        }
    }
}
