//! Which addresses checks may connect to. This file opens no socket.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// Servers of clouds with credentials of the host, outside the link-local networks: Google, Azure,
/// Alibaba, Oracle and Scaleway. Some also have other services, which are not checked either.
const METADATA: [IpAddr; 5] = [
    IpAddr::V6(Ipv6Addr::new(0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254)),
    IpAddr::V4(Ipv4Addr::new(168, 63, 129, 16)),
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    IpAddr::V4(Ipv4Addr::new(192, 0, 0, 192)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0x42, 0, 0, 0, 0, 0, 0x42)),
];

/// The port of name servers.
pub(crate) const DNS_PORT: u16 = 53;

/// The purpose of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Purpose<'a> {
    /// A DNS query to a name server of this host. `servers` are those in its `resolv.conf`.
    Dns { servers: &'a [IpAddr] },
    /// An empty packet to a next hop of this host. For IPv6 that is usually a link-local address.
    Gateway,
    /// Any other connection. `host` is the name or address that the setting has.
    Service { host: &'a str },
}

/// Why an address is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Forbidden {
    /// It is link-local, or a server with credentials of the host.
    #[error("it is a link-local or metadata address, which checks never connect to")]
    Metadata,
    /// It is an address of this host that the setting does not name.
    #[error("it points to this host itself, which the check doesn't name explicitly")]
    Loopback,
    /// No single host has it.
    #[error("it is not a host address")]
    NoHost,
}

/// Checks the address of a connection. Call this after the name was resolved, with the address that
/// is connected to.
pub(crate) fn allow(address: SocketAddr, purpose: Purpose<'_>) -> Result<(), Forbidden> {
    let ip = meant(address.ip());
    if let Purpose::Dns { servers } = purpose
        && address.port() == DNS_PORT
        && servers.iter().any(|server| meant(*server) == ip)
        && !is_no_host(ip)
    {
        return Ok(());
    }
    let names_loopback = match purpose {
        Purpose::Dns { .. } | Purpose::Gateway => false,
        Purpose::Service { host } => is_loopback_name(host),
    };
    match ip {
        ip if is_no_host(ip) => Err(Forbidden::NoHost),
        IpAddr::V6(_) if is_link_local(ip) && matches!(purpose, Purpose::Gateway) => Ok(()),
        ip if is_link_local(ip) || is_metadata(ip) => Err(Forbidden::Metadata),
        ip if ip.is_loopback() && !names_loopback => Err(Forbidden::Loopback),
        _ => Ok(()),
    }
}

/// Checks a host as a setting has it, so that a mistake is reported at the start. A name may have any
/// address later.
pub(crate) fn allow_host(host: &str) -> Result<(), Forbidden> {
    match host.parse::<IpAddr>() {
        Ok(ip) => allow(SocketAddr::new(ip, 1), Purpose::Service { host }),
        Err(_) => Ok(()),
    }
}

/// The IPv4 address inside an IPv6 address that leads to it: mapped and compatible addresses (RFC
/// 4291 section 2.5.5), NAT64 (RFC 6052) and 6to4 (RFC 3056). Otherwise the address itself.
fn meant(ip: IpAddr) -> IpAddr {
    let IpAddr::V6(v6) = ip else { return ip };
    let v4 = |high: u16, low: u16| {
        let ([a, b], [c, d]) = (high.to_be_bytes(), low.to_be_bytes());
        IpAddr::V4(Ipv4Addr::new(a, b, c, d))
    };
    match v6.segments() {
        // These are the unspecified address and loopback.
        [0, 0, 0, 0, 0, 0, 0, 0 | 1] => ip,
        [0, 0, 0, 0, 0, 0 | 0xffff, high, low] => v4(high, low),
        [0x64, 0xff9b, 0, 0, 0, 0, high, low] => v4(high, low),
        [0x2002, high, low, ..] => v4(high, low),
        _ => ip,
    }
}

/// Whether a cloud serves credentials of the host there, or may do so. AWS has several such servers in
/// `fd00:ec2::/32`.
fn is_metadata(ip: IpAddr) -> bool {
    let is_aws = matches!(ip, IpAddr::V6(v6) if v6.segments()[..2] == [0xfd00, 0xec2]);
    is_aws || METADATA.contains(&ip)
}

/// Whether clouds give this name to such a server. A proxy may know it, even if this host does not.
pub(crate) fn is_metadata_name(host: &str) -> bool {
    let name = host.trim_end_matches('.').to_ascii_lowercase();
    matches!(&*name, "metadata" | "metadata.goog" | "metadata.google.internal")
        || name.split('.').next() == Some("instance-data")
}

fn is_link_local(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(v4) => v4.is_link_local(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    }
}

/// Whether no single host has the address. Linux connects `0.0.0.0` to this host.
fn is_no_host(ip: IpAddr) -> bool {
    ip.is_multicast()
        || ip.is_unspecified()
        || matches!(ip, IpAddr::V4(v4) if v4.is_broadcast() || v4.octets()[0] == 0)
}

/// Whether a setting names an address of this host (RFC 6761 section 6.3).
fn is_loopback_name(host: &str) -> bool {
    let name = host.trim_end_matches('.').to_ascii_lowercase();
    name == "localhost"
        || name.ends_with(".localhost")
        || host.parse::<IpAddr>().is_ok_and(|ip| meant(ip).is_loopback())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn service(address: &str, host: &str) -> Result<(), Forbidden> {
        allow(address.parse().unwrap(), Purpose::Service { host })
    }

    #[test]
    fn no_check_connects_to_a_link_local_or_metadata_address() {
        for address in [
            "169.254.169.254",
            "169.254.0.1",
            "169.254.20.10",
            "168.63.129.16",
            "100.100.100.200",
            "192.0.0.192",
            "fe80::1",
            "febf::1",
            "fd00:ec2::254",
            "fd00:ec2::23",
            "fd20:ce::254",
            "fd00:42::42",
            "::ffff:169.254.169.254",
            "::169.254.169.254",
            "64:ff9b::169.254.169.254",
            "2002:a9fe:a9fe::1",
            "::ffff:168.63.129.16",
        ] {
            let ip: IpAddr = address.parse().unwrap();
            for port in [53, 80, 443] {
                for host in ["db.example", "localhost", address] {
                    let refused = allow(SocketAddr::new(ip, port), Purpose::Service { host });
                    assert_eq!(refused, Err(Forbidden::Metadata), "{address} {port} {host}");
                }
            }
            assert_eq!(allow_host(address), Err(Forbidden::Metadata), "{address}");
        }
    }

    #[test]
    fn loopback_is_allowed_only_if_the_setting_names_it() {
        for (address, host, is_allowed) in [
            ("127.0.0.1:80", "127.0.0.1", true),
            ("127.0.0.1:80", "LOCALHOST", true),
            ("[::1]:80", "localhost.", true),
            ("[::1]:80", "db.localhost", true),
            ("[::ffff:127.0.0.1]:80", "::ffff:127.0.0.1", true),
            ("127.0.0.1:80", "db.example", false),
            ("127.0.1.1:80", "owl", false),
            ("[::1]:80", "db.example", false),
            ("[::ffff:127.0.0.1]:80", "db.example", false),
            ("127.0.0.1:80", "notlocalhost", false),
        ] {
            let expected = if is_allowed { Ok(()) } else { Err(Forbidden::Loopback) };
            assert_eq!(service(address, host), expected, "{address} {host}");
        }
    }

    #[test]
    fn addresses_of_no_single_host_are_refused_and_all_others_allowed() {
        for address in [
            "0.0.0.0:80",
            "0.1.2.3:80",
            "[::]:80",
            "255.255.255.255:80",
            "224.0.0.1:80",
            "[ff02::1]:80",
        ] {
            assert_eq!(service(address, "localhost"), Err(Forbidden::NoHost), "{address}");
        }
        for address in
            ["10.0.0.1:53", "192.0.2.1:80", "100.64.0.1:80", "[fd00::1]:80", "[2001:db8::1]:1"]
        {
            assert_eq!(service(address, "db.example"), Ok(()), "{address}");
        }
        assert_eq!(allow_host("db.example"), Ok(()));
    }

    #[test]
    fn name_servers_of_this_host_are_allowed_for_dns_alone() {
        let servers =
            ["127.0.0.53", "169.254.20.10", "168.63.129.16", "::1", "10.0.0.2", "0.0.0.0"]
                .map(|server| server.parse().unwrap());
        let dns =
            |address: &str| allow(address.parse().unwrap(), Purpose::Dns { servers: &servers });
        for address in
            ["127.0.0.53:53", "169.254.20.10:53", "168.63.129.16:53", "[::1]:53", "10.0.0.2:53"]
        {
            assert_eq!(dns(address), Ok(()), "{address}");
        }
        for (address, why) in [
            ("127.0.0.53:80", Forbidden::Loopback),
            ("127.0.0.1:53", Forbidden::Loopback),
            ("169.254.20.10:80", Forbidden::Metadata),
            ("169.254.169.254:53", Forbidden::Metadata),
            ("0.0.0.0:53", Forbidden::NoHost),
        ] {
            assert_eq!(dns(address), Err(why), "{address}");
        }
        // The exception is for queries, not for a check that names the same address.
        assert_eq!(service("169.254.20.10:53", "169.254.20.10"), Err(Forbidden::Metadata));
        assert_eq!(service("127.0.0.53:53", "db.example"), Err(Forbidden::Loopback));
    }
}
