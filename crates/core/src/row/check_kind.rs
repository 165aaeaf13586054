//! The kinds of service check, each described once. Other code asks for these properties.

/// The kind of a service check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum CheckKind {
    /// The default gateway of a host.
    Gateway,
    /// A DNS server of a host.
    NameServer,
    /// The API server of Kubernetes.
    ApiServer,
    /// A name that the host's DNS servers must know.
    Dns,
    /// A name that one particular DNS server must know. It says nothing about the host's own DNS.
    DnsAtServer,
    /// A TCP port that must accept connections.
    Tcp,
    /// A TCP port that must not accept connections.
    Closed,
    /// A URL.
    Http,
    /// A port that must complete a TLS handshake.
    Tls,
    /// A server with gRPC's standard health service.
    Grpc,
    /// A time server.
    Ntp,
    /// A device that must respond to ping.
    Ping,
    /// The Kubernetes Service of the bots, by its cluster address.
    Service,
    /// The NodePort of that Service on one node.
    NodePort,
    /// The kube-proxy on the node of each bot.
    KubeProxy,
    /// One endpoint of cluster DNS.
    DnsPod,
    /// The own address of a Kubernetes node whose bot is not reached.
    Node,
    /// A kind from a later release.
    Other,
}

/// What a kind of check tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckTarget {
    /// A TCP port of the host that the check names.
    Port,
    /// That host, without TCP.
    Device,
    /// A DNS name, whose host isn't contacted.
    Name,
    /// The firewall in front of a port.
    Firewall,
    /// Something that the bots find by themselves, such as a gateway.
    Discovered,
}

/// The properties of a kind of check.
#[derive(Clone, Copy, Debug)]
pub struct CheckProfile {
    kind: CheckKind,
    /// The text of such a check starts with one of these.
    schemes: &'static [&'static str],
    /// The lower-case name, as in APIs.
    pub name: &'static str,
    /// What it tests.
    pub target: CheckTarget,
    /// What its attempts are called, followed by the service: "pings to".
    pub attempts: &'static str,
    /// The round trips of one attempt in which a lost packet shows. Zero if it measures no loss.
    pub round_trips: u8,
    /// Whether a program responds, and not only the kernel.
    pub has_server: bool,
    /// Whether its responses can fill a packet.
    pub has_large_packets: bool,
    /// What to do if the service responds, but not as expected.
    pub advice: &'static str,
}

const OTHER: CheckProfile = CheckProfile {
    kind: CheckKind::Other,
    schemes: &[],
    name: "other",
    target: CheckTarget::Discovered,
    attempts: "probes to",
    round_trips: 0,
    has_server: true,
    has_large_packets: false,
    advice: "The server is up, but returns errors. Check its logs",
};

const HTTP: CheckProfile = CheckProfile {
    kind: CheckKind::Http,
    schemes: &["http://", "https://"],
    name: "http",
    target: CheckTarget::Port,
    attempts: "requests to",
    round_trips: 3,
    has_large_packets: true,
    ..OTHER
};

const DNS: CheckProfile = CheckProfile {
    kind: CheckKind::Dns,
    schemes: &["dns:"],
    name: "dns",
    target: CheckTarget::Name,
    attempts: "DNS lookups of",
    round_trips: 1,
    ..OTHER
};

static PROFILES: [CheckProfile; 17] = [
    HTTP,
    DNS,
    CheckProfile {
        kind: CheckKind::DnsAtServer,
        schemes: &[],
        advice: "The DNS server is up. Check its zone and its settings",
        ..DNS
    },
    CheckProfile {
        kind: CheckKind::Tcp,
        schemes: &["tcp:"],
        name: "tcp",
        target: CheckTarget::Port,
        attempts: "connections to",
        round_trips: 1,
        has_server: false,
        ..OTHER
    },
    CheckProfile {
        kind: CheckKind::Tls,
        schemes: &["tls:"],
        name: "tls",
        attempts: "TLS connections to",
        round_trips: 2,
        advice: "Check its TLS settings",
        ..HTTP
    },
    CheckProfile {
        kind: CheckKind::Grpc,
        schemes: &["grpc:"],
        name: "grpc",
        attempts: "health checks of",
        round_trips: 2,
        advice: "The server is up, but isn't healthy. Check its logs",
        ..HTTP
    },
    CheckProfile {
        kind: CheckKind::Ping,
        schemes: &["ping:"],
        name: "ping",
        target: CheckTarget::Device,
        attempts: "pings to",
        round_trips: 1,
        has_server: false,
        ..OTHER
    },
    CheckProfile {
        kind: CheckKind::Ntp,
        schemes: &["ntp:"],
        name: "ntp",
        target: CheckTarget::Device,
        attempts: "time queries to",
        round_trips: 1,
        has_server: false,
        advice: "Check its time sources, and the clocks of those nodes",
        ..OTHER
    },
    CheckProfile {
        kind: CheckKind::Closed,
        schemes: &["closed:"],
        name: "closed",
        target: CheckTarget::Firewall,
        attempts: "connections to",
        ..OTHER
    },
    CheckProfile {
        kind: CheckKind::Gateway,
        schemes: &["gateway:"],
        name: "gateway",
        has_server: false,
        ..OTHER
    },
    CheckProfile {
        kind: CheckKind::NameServer,
        schemes: &["name-server:"],
        name: "name_server",
        attempts: "queries to",
        round_trips: 1,
        ..OTHER
    },
    CheckProfile {
        kind: CheckKind::ApiServer,
        schemes: &["api-server:"],
        name: "api_server",
        target: CheckTarget::Discovered,
        ..HTTP
    },
    CheckProfile {
        kind: CheckKind::Service,
        schemes: &["service:"],
        name: "service",
        attempts: "connections to",
        ..OTHER
    },
    CheckProfile {
        kind: CheckKind::NodePort,
        schemes: &["node-port:"],
        name: "node_port",
        attempts: "connections to",
        ..OTHER
    },
    CheckProfile {
        kind: CheckKind::KubeProxy,
        schemes: &["kube-proxy:"],
        name: "kube_proxy",
        attempts: "requests to",
        ..OTHER
    },
    CheckProfile {
        kind: CheckKind::DnsPod,
        schemes: &["dns-pod:"],
        name: "dns_pod",
        attempts: "queries to",
        ..OTHER
    },
    CheckProfile { kind: CheckKind::Node, schemes: &["node:"], name: "node", ..OTHER },
];

impl CheckKind {
    /// The kind of the check with this text.
    pub(crate) fn of(text: &str) -> Self {
        let mut profiles = PROFILES.iter();
        let found = profiles.find(|of| of.schemes.iter().any(|scheme| text.starts_with(scheme)));
        match found.unwrap_or(&OTHER).kind {
            Self::Dns if text.contains("server=") => Self::DnsAtServer,
            kind => kind,
        }
    }

    /// Its properties.
    pub fn profile(self) -> &'static CheckProfile {
        PROFILES.iter().find(|profile| profile.kind == self).unwrap_or(&OTHER)
    }

    /// What it tests.
    pub fn target(self) -> CheckTarget {
        self.profile().target
    }

    /// Whether it needs the host that it names to respond.
    pub fn reaches_host(self) -> bool {
        matches!(self.target(), CheckTarget::Port | CheckTarget::Device)
    }
}
