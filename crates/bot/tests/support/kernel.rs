//! Checks for the kernel features and privileges that tests need.
//!
//! Each feature has a fixed probe, which runs in a throwaway namespace. A test asks before it
//! starts, and asserts all of its own commands. That way, a mistake in a firewall rule fails the
//! test instead of skipping it.

use std::process::Command;

use super::skip;
use super::tools::{program, said};

/// Something that no package can install.
#[derive(Clone, Copy, Debug)]
pub struct Feature {
    /// Completes the sentence "needs …".
    name: &'static str,
    /// The programs of the probe, which the test needs too.
    programs: &'static [&'static str],
    /// The namespaces of the probe, as flags of `unshare`.
    namespaces: &'static [&'static str],
    /// A shell command that succeeds if the feature is available.
    probe: &'static str,
}

pub const NETWORK_NAMESPACES: Feature = Feature {
    name: "root and network namespaces",
    programs: &["ip"],
    namespaces: &["--net", "--mount"],
    probe: "ip link add type bridge && ip link add type veth",
};

pub const USER_NAMESPACES: Feature = Feature {
    name: "user namespaces",
    programs: &[],
    namespaces: &["--map-root-user", "--mount", "--net", "--pid", "--fork"],
    probe: "true",
};

pub const MOUNTS: Feature = Feature {
    name: "root to mount a file system",
    programs: &["mount"],
    namespaces: &["--mount"],
    probe: "mount -t tmpfs tmpfs /tmp",
};

pub const PACKET_CAPTURE: Feature = Feature {
    name: "root to capture packets",
    programs: &["ip", "tcpdump"],
    namespaces: &["--net"],
    probe: "ip link set lo up && tcpdump --list-data-link-types --interface lo",
};

pub const IPV6_LOOPBACK: Feature = Feature {
    name: "an IPv6 loopback address",
    programs: &[],
    namespaces: &[],
    probe: "grep -q '^0*1 ' /proc/net/if_inet6",
};

/// All namespaces share the table, and each of forty hosts needs an entry for every other one.
pub const LARGE_NEIGHBOUR_TABLE: Feature = Feature {
    name: "net.ipv4.neigh.default.gc_thresh3 of at least 4096",
    programs: &[],
    namespaces: &[],
    probe: "test \"$(cat /proc/sys/net/ipv4/neigh/default/gc_thresh3)\" -ge 4096",
};

pub const FIREWALL: Feature = iptables(
    "root and netfilter",
    "iptables -t raw -A PREROUTING -j DROP && iptables -A INPUT -p tcp -j REJECT",
);

pub const STATISTIC_MATCH: Feature = iptables(
    "root and netfilter's statistic match",
    "iptables -A INPUT -m statistic --mode random --probability 0.1 -j DROP",
);

pub const LENGTH_MATCH: Feature = iptables(
    "root and netfilter's length match",
    "iptables -A INPUT -m length --length 1401:65535 -j DROP",
);

pub const TTL_AND_LIMIT_MATCHES: Feature = iptables(
    "root and netfilter's ttl and limit matches",
    "iptables -t raw -A PREROUTING -m ttl --ttl-eq 3 -m limit --limit 1/hour -j DROP",
);

pub const NAT: Feature =
    iptables("root and NAT", "iptables -t nat -A INPUT -j SNAT --to-source 198.18.0.1");

pub const SYNPROXY: Feature = iptables(
    "root and netfilter's SYNPROXY target",
    "iptables -t raw -A PREROUTING -j CT --notrack && \
     iptables -A INPUT -p tcp -m conntrack --ctstate UNTRACKED -j SYNPROXY --sack-perm",
);

pub const IPV6_FIREWALL: Feature = Feature {
    name: "root and netfilter for IPv6",
    programs: &["ip6tables"],
    namespaces: &["--net"],
    probe: "ip6tables -t raw -A PREROUTING -j DROP && ip6tables -A INPUT -j REJECT",
};

pub const NFTABLES: Feature = Feature {
    name: "root and nftables",
    programs: &["nft"],
    namespaces: &["--net"],
    probe: "nft add table ip probe",
};

const fn iptables(name: &'static str, probe: &'static str) -> Feature {
    Feature { name, programs: &["iptables"], namespaces: &["--net"], probe }
}

/// Whether one of these features is missing. If so, the current test is reported as skipped.
pub fn lacks(features: &[Feature]) -> bool {
    !features.iter().all(Feature::is_available)
}

impl Feature {
    fn is_available(&self) -> bool {
        let mut programs = ["unshare"].iter().chain(self.programs);
        if programs.any(|name| program(name).is_none()) {
            return false;
        }
        let mut probe = Command::new("unshare");
        probe.args(self.namespaces).args(["sh", "-c", self.probe]);
        let (is_available, output) = said(&mut probe);
        if !is_available {
            let detail = output.lines().next().map(|line| format!(" ({line})"));
            skip::missing_feature(&format!("needs {}{}", self.name, detail.unwrap_or_default()));
        }
        is_available
    }
}
