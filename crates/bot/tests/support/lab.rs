//! Hosts in network namespaces, with links that can be cut, and a name server.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use super::{Bot, Plan, kernel, settle};

/// Hosts in network namespaces on one bridge. They are removed on drop.
pub struct Lab {
    pub bridge: String,
    pub hosts: Vec<String>,
    pub network: [u8; 3],
}

pub fn ip(arguments: &str) -> bool {
    let status = Command::new("ip")
        .args(arguments.split(' '))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    status.is_ok_and(|status| status.success())
}

/// Returns a network that no interface of this machine uses. A test that was killed leaves its
/// bridge behind, and a second bridge with the same network would get no packets.
///
/// 198.18.0.0/15 is reserved for network benchmarks (RFC 2544), so no real network uses it.
pub fn free_network(id: u32) -> [u8; 3] {
    let used = Command::new("ip").args(["-4", "-o", "addr"]).output();
    let used = used.map(|done| String::from_utf8_lossy(&done.stdout).into_owned());
    let used = used.unwrap_or_default();
    // Tests that run at the same time have consecutive numbers. Steps of 100 keep them apart.
    let mut candidates = (0..256).map(|step| [198, 18, ((id + 100 * step) % 250) as u8]);
    let is_free = |[a, b, c]: &[u8; 3]| !used.contains(&format!(" {a}.{b}.{c}."));
    candidates.find(is_free).expect("a free network in 198.18.0.0/16")
}

impl Lab {
    /// Returns `None` and reports a skipped test if the system does not allow network namespaces.
    pub fn build(count: u8) -> Option<Self> {
        static BUILT: AtomicU32 = AtomicU32::new(0);
        if kernel::lacks(&[kernel::NETWORK_NAMESPACES]) {
            return None;
        }
        // Names of links have at most 15 characters. The links of an earlier lab may still exist
        // for a moment.
        let built = BUILT.fetch_add(1, Ordering::Relaxed);
        let id = std::process::id() % 1000 * 100 + built % 100;
        let network = free_network(id);
        let mut lab = Self { bridge: format!("cb{id}"), hosts: Vec::new(), network };
        let [a, b, c] = network;
        let bridge = lab.bridge.clone();
        for step in [
            format!("link add {bridge} type bridge"),
            format!("addr add {a}.{b}.{c}.254/24 dev {bridge}"),
            format!("link set {bridge} up"),
        ] {
            assert!(ip(&step), "ip {step} failed");
        }
        for number in 1..=count {
            let (host, outside, inside) =
                (format!("cb{id}h{number}"), lab.link(number), format!("cb{id}i{number}"));
            lab.hosts.push(host.clone());
            let built = [
                format!("netns add {host}"),
                format!("link add {outside} type veth peer name {inside}"),
                format!("link set {inside} netns {host}"),
                format!("link set {outside} master {bridge} up"),
                format!("-n {host} addr add {a}.{b}.{c}.{number}/24 dev {inside}"),
                format!("-n {host} link set {inside} up"),
                format!("-n {host} link set lo up"),
            ];
            for step in built {
                assert!(ip(&step), "ip {step} failed");
            }
        }
        Some(lab)
    }

    pub fn link(&self, number: u8) -> String {
        format!("{}o{number}", self.bridge)
    }

    pub fn address(&self, number: u8) -> IpAddr {
        let [a, b, c] = self.network;
        IpAddr::from([a, b, c, number])
    }

    pub fn start(&self, number: u8) -> Bot {
        self.start_with(number, &[])
    }

    /// Starts the bot of a host with additional flags.
    pub fn start_with(&self, number: u8, more: &[String]) -> Bot {
        let seeds = (1..=2).map(|seed| format!("{}:8081", self.address(seed))).collect();
        let mut plan = Plan::at(&format!("host-{number}"), self.address(number));
        (plan.seeds, plan.more) = (seeds, more.to_vec());
        plan.start_by(self.command(number))
    }

    /// Starts the bots of all hosts, and waits until their mesh is complete.
    pub fn mesh(&self) -> Vec<Bot> {
        let bots: Vec<_> = (1..).take(self.hosts.len()).map(|number| self.start(number)).collect();
        settle(&bots);
        bots
    }

    /// The program on a host.
    pub fn command(&self, number: u8) -> Command {
        bot_inside(&self.hosts[usize::from(number) - 1])
    }

    /// Drops packets from one host to another that are larger than `bytes_max`, or stops doing so.
    pub fn narrow(&self, from: u8, to: u8, bytes_max: u16, is_narrow: bool) {
        let host = &self.hosts[usize::from(from) - 1];
        // Without this setting, hosts pass several packets at once to such a link.
        let device = format!("{}i{from}", self.bridge);
        let act = if is_narrow { "-A" } else { "-D" };
        let (source, first) = (self.address(from), bytes_max + 1);
        assert!(ip(&format!("-n {host} link set dev {device} gso_max_segs 1")));
        self.iptables(
            to,
            &format!("{act} INPUT -s {source} -m length --length {first}:65535 -j DROP"),
        );
    }

    /// Changes the firewall of a host.
    #[track_caller]
    pub fn iptables(&self, number: u8, arguments: &str) {
        let command = format!("iptables -w {arguments}");
        assert!(inside(&self.hosts[usize::from(number) - 1], &command), "{command} failed");
    }

    /// Number of packets that the firewall of a host has dropped.
    pub fn dropped(&self, number: u8) -> u64 {
        let host = &self.hosts[usize::from(number) - 1];
        let arguments = ["netns", "exec", host, "iptables", "-L", "INPUT", "-n", "-v", "-x"];
        let listed = Command::new("ip").args(arguments).output().unwrap().stdout;
        let listed = String::from_utf8_lossy(&listed);
        let rules = listed.lines().filter(|line| line.contains(" DROP "));
        rules.filter_map(|rule| rule.split_whitespace().next()?.parse::<u64>().ok()).sum()
    }

    /// Cuts the link of a host, or restores it.
    pub fn cut(&self, number: u8, cut: bool) {
        assert!(ip(&format!("link set {} {}", self.link(number), if cut { "down" } else { "up" })));
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        for (number, host) in (1..).zip(&self.hosts) {
            // The kernel removes a namespace when its last connection ends. The link is removed
            // immediately.
            ip(&format!("link del {}", self.link(number)));
            ip(&format!("netns del {host}"));
        }
        ip(&format!("link del {}", self.bridge));
    }
}

/// An iptables match for an exact share of the packets, because the random match can't be seeded.
/// Use a prime, or it may always hit the same packet of a repeated exchange.
pub fn one_packet_in(count: u8) -> String {
    format!("-m statistic --mode nth --every {count} --packet 0")
}

/// The program in a namespace.
pub fn bot_inside(namespace: &str) -> Command {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", namespace, env!("CARGO_BIN_EXE_canary-bot")]);
    super::without_settings(&mut command);
    command
}

/// Runs a command in the namespace of a host.
pub fn inside(host: &str, arguments: &str) -> bool {
    let arguments = format!("netns exec {host} {arguments}");
    ip(&arguments)
}

/// A name server at the address of the lab that answers queries for addresses. It can be silenced.
pub struct NameServer(Arc<AtomicBool>);

impl NameServer {
    /// `hosts` returns the numbers of the hosts for a name. A name without hosts does not exist.
    pub fn start(lab: &Lab, hosts: impl Fn(&str) -> Vec<u8> + Send + 'static) -> Self {
        let [a, b, c] = lab.network;
        let socket = UdpSocket::bind(SocketAddr::from(([a, b, c, 254], 53))).unwrap();
        let silent = Arc::new(AtomicBool::new(false));
        let is_silent = Arc::clone(&silent);
        std::thread::spawn(move || {
            let mut packet = [0; 512];
            while let Ok((len, from)) = socket.recv_from(&mut packet) {
                if is_silent.load(Ordering::Relaxed) {
                    continue;
                }
                let query = &packet[..len];
                // The header (RFC 1035 section 4.1.1), one question, and addresses if it
                // has type A.
                let end = 12 + query[12..].iter().position(|byte| *byte == 0).unwrap() + 5;
                let is_a = query[end - 4..end - 2] == [0, 1];
                let numbers = hosts(&name_of(&query[12..]));
                let count = if is_a { numbers.len() as u8 } else { 0 };
                let code = if numbers.is_empty() { 3 } else { 0 };
                let mut answer =
                    [&query[..2], &[0x84, code, 0, 1, 0, count, 0, 0, 0, 0], &query[12..end]]
                        .concat();
                for number in numbers.iter().filter(|_| is_a) {
                    answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, a, b, c, *number]);
                }
                let _ = socket.send_to(&answer, from);
            }
        });
        Self(silent)
    }

    pub fn fall_silent(&self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Returns the name in a query, with dots between its labels.
fn name_of(mut query: &[u8]) -> String {
    let mut labels = Vec::new();
    while let Some((length, rest)) = query.split_first().filter(|(length, _)| **length > 0) {
        let (label, rest) = rest.split_at(usize::from(*length));
        labels.push(String::from_utf8_lossy(label).to_lowercase());
        query = rest;
    }
    labels.join(".")
}

/// The resolver configuration for the programs of a namespace. It is deleted on drop.
pub struct ResolverFile(PathBuf);

impl ResolverFile {
    pub fn write(lab: &Lab, host: &str, more: &str) -> Self {
        let [a, b, c] = lab.network;
        let directory = Path::new("/etc/netns").join(host);
        std::fs::create_dir_all(&directory).unwrap();
        let text = format!("nameserver {a}.{b}.{c}.254\n{more}");
        std::fs::write(directory.join("resolv.conf"), text).unwrap();
        Self(directory)
    }
}

impl Drop for ResolverFile {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
