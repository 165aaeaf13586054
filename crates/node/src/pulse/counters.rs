//! Reads the counters in which Linux notes why it dropped a packet. This needs no privileges.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::Path;

use canary_core::Time;
use canary_core::pulse::{Counter, Rise};

use super::kernel;
use crate::netlink;

/// Entries expire all the time, so a table that drops connections may lack a few when it is read.
/// This applies on hosts without `/proc/net/stat/nf_conntrack`, such as Ubuntu.
const FULL_PERCENT: u64 = 99;
const INTERFACES: &str = "/sys/class/net";
/// A host may have a virtual interface for each container.
const INTERFACES_MAX: usize = 16;
/// Interfaces are listed again after so many readings.
const LISTED_EVERY: u32 = 12;
/// The files of an interface. `rx_dropped` is left out, because it counts harmless packets, too.
const OF_INTERFACE: [(Counter, &str); 3] = [
    (Counter::LinkDown, "carrier_down_count"),
    (Counter::Damaged, "statistics/rx_crc_errors"),
    (Counter::ReceiveQueue, "statistics/rx_missed_errors"),
];

/// Whether the bot runs in a pod with a network of its own. Only the first network of a host has
/// the counters of the ARP table.
pub(super) fn are_hidden() -> bool {
    std::env::var_os("KUBERNETES_SERVICE_HOST").is_some()
        && !Path::new("/proc/net/stat/arp_cache").exists()
}

/// One reading.
#[derive(Debug, Default)]
pub(super) struct Counters {
    at: Time,
    readings: u32,
    interfaces: Vec<Interface>,
    /// By counter and index of the interface, or 0.
    values: BTreeMap<(Counter, u64), u64>,
}

#[derive(Debug)]
struct Interface {
    name: String,
    index: u64,
    /// Whether it is one of EC2. Other drivers may have to ask their firmware for statistics.
    has_allowances: bool,
}

impl Counters {
    /// The next reading, and the counters that rose since this one.
    pub(super) fn read_again(self, now: Time) -> (Self, Vec<Rise>) {
        self.read_from(Path::new("/proc"), now)
    }

    fn read_from(self, proc: &Path, now: Time) -> (Self, Vec<Rise>) {
        let interfaces =
            if self.readings.is_multiple_of(LISTED_EVERY) { interfaces() } else { self.interfaces };
        let mut values = read(proc, &interfaces);
        let table = ["count", "max"].map(|of| {
            number(proc.join(format!("sys/net/netfilter/nf_conntrack_{of}"))).unwrap_or(0)
        });
        // Some kernels, such as those of Ubuntu, do not show the drops. There the readings that find
        // the table full are counted instead.
        if !values.contains_key(&(Counter::ConntrackFull, 0)) {
            let [used, size] = table;
            let is_full = size > 0 && used * 100 >= size * FULL_PERCENT;
            let key = (Counter::ConntrackFull, 1);
            let before = self.values.get(&key).copied().unwrap_or(0);
            values.insert(key, before + u64::from(is_full));
        }
        let rise = |counter: Counter| {
            let all = values.range((counter, 0)..=(counter, u64::MAX));
            let by = all.filter_map(|(key, value)| value.checked_sub(*self.values.get(key)?)).sum();
            let table = if counter == Counter::ConntrackFull { table } else { [0; 2] };
            (by > 0).then_some(Rise { counter, since: self.at, until: now, by, table })
        };
        let rises = Counter::ALL.into_iter().filter_map(rise).collect();
        (Self { at: now, readings: self.readings.wrapping_add(1), interfaces, values }, rises)
    }
}

/// The interfaces that have a device, or else the virtual ones.
fn interfaces() -> Vec<Interface> {
    let entries = std::fs::read_dir(INTERFACES).into_iter().flatten().flatten();
    let paths = entries.map(|entry| entry.path()).filter(|path| !path.ends_with("lo"));
    let (real, others): (Vec<_>, Vec<_>) = paths.partition(|path| path.join("device").exists());
    let interface = |path: &Path| {
        Some(Interface {
            name: path.file_name()?.to_str()?.to_owned(),
            index: number(path.join("ifindex"))?,
            has_allowances: path
                .join("device/driver")
                .read_link()
                .is_ok_and(|of| of.ends_with("ena")),
        })
    };
    let chosen = if real.is_empty() { others } else { real };
    chosen.iter().filter_map(|path| interface(path)).take(INTERFACES_MAX).collect()
}

/// The counters that can be read.
fn read(proc: &Path, interfaces: &[Interface]) -> BTreeMap<(Counter, u64), u64> {
    let [conntrack, arp, ndisc, softnet, netstat, snmp] = [
        "stat/nf_conntrack",
        "stat/arp_cache",
        "stat/ndisc_cache",
        "softnet_stat",
        "netstat",
        "snmp",
    ]
    .map(|name| text(proc.join("net").join(name)).unwrap_or_default());
    let mut values = vec![
        (Counter::ConntrackFull, 0, table_full(&conntrack)),
        (Counter::ConntrackRace, 0, column(&conntrack, "insert_failed")),
        (Counter::NeighboursFull, 0, column(&arp, "table_fulls")),
        (Counter::NeighboursFull, 1, column(&ndisc, "table_fulls")),
        (Counter::Backlog, 0, sum_of_cpus(softnet.lines(), 1)),
        (Counter::ListenQueue, 0, field(&netstat, "TcpExt:", "ListenOverflows")),
        (Counter::ReversePath, 0, field(&netstat, "TcpExt:", "IPReversePathFilter")),
        (Counter::Checksum, 0, field(&snmp, "Tcp:", "InCsumErrors")),
    ];
    let queues = netlink::queue_drops().unwrap_or_default();
    for Interface { name, index, has_allowances } in interfaces {
        values.extend(OF_INTERFACE.map(|(counter, file)| {
            (counter, *index, number(format!("{INTERFACES}/{name}/{file}")))
        }));
        let queue = queues.iter().find(|(of, _)| u64::from(*of) == *index);
        values.push((Counter::SendQueue, *index, queue.map(|(_, drops)| u64::from(*drops))));
        if *has_allowances {
            values.push((
                Counter::Allowance,
                *index,
                kernel::driver_statistic(name, "_allowance_exceeded"),
            ));
        }
    }
    values
        .into_iter()
        .filter_map(|(counter, index, value)| Some(((counter, index), value?)))
        .collect()
}

/// `drop` also counts the connections that could not be inserted.
fn table_full(conntrack: &str) -> Option<u64> {
    let [dropped, evicted, raced] =
        ["drop", "early_drop", "insert_failed"].map(|name| column(conntrack, name));
    Some(dropped?.saturating_sub(raced?) + evicted?)
}

/// These files report no size, so a small buffer would need many reads.
fn text(path: impl AsRef<Path>) -> Option<String> {
    let mut text = String::with_capacity(8192);
    std::fs::File::open(path).ok()?.read_to_string(&mut text).ok()?;
    Some(text)
}

fn number(path: impl AsRef<Path>) -> Option<u64> {
    text(path)?.trim().parse().ok()
}

/// The sum of a column in a table with a heading.
fn column(table: &str, name: &str) -> Option<u64> {
    let mut lines = table.lines();
    let index = lines.next()?.split_whitespace().position(|of| of == name)?;
    sum_of_cpus(lines, index)
}

fn sum_of_cpus<'a>(lines: impl Iterator<Item = &'a str>, column: usize) -> Option<u64> {
    let value = |line: &str| u64::from_str_radix(line.split_whitespace().nth(column)?, 16).ok();
    lines.filter_map(value).reduce(u64::saturating_add)
}

/// A value in a file that has a line of names and a line of values for each protocol.
fn field(file: &str, protocol: &str, name: &str) -> Option<u64> {
    let mut lines =
        file.lines().filter(|line| line.starts_with(protocol)).map(str::split_whitespace);
    lines.next()?.zip(lines.next()?).find(|(of, _)| *of == name)?.1.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_found_by_name_and_added_over_cpus() {
        let conntrack =
            "entries insert_failed drop early_drop\n10 00000002 0000000c 0\n10 0 1 00000010\n";
        assert_eq!(table_full(conntrack), Some(27));
        assert_eq!(table_full(""), None);
        let snmp = "Icmp: InCsumErrors\nIcmp: 9\nTcp: MaxConn InCsumErrors\nTcp: -1 4\n";
        assert_eq!(field(snmp, "Tcp:", "InCsumErrors"), Some(4));
    }

    #[test]
    fn a_full_table_of_connections_is_found_with_and_without_its_statistics() {
        let proc = std::env::temp_dir().join(format!("canary-counters-{}", std::process::id()));
        let write = |name: &str, text: &str| {
            let path = proc.join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let mut counters = Counters::default();
        // The entries of the table, its size, its drops, and whether it is reported as full.
        for (used, size, drops, is_full) in [
            (0, 0, None, false),
            (900, 1000, None, false),
            (1000, 1000, None, true),
            (995, 1000, None, true),
            (10, 1000, None, false),
            (10, 0, None, false),
            (1000, 1000, Some(7), false),
            (1000, 1000, Some(7), false),
            (900, 1000, Some(8), true),
        ] {
            write("sys/net/netfilter/nf_conntrack_count", &format!("{used}\n"));
            write("sys/net/netfilter/nf_conntrack_max", &format!("{size}\n"));
            if let Some(drops) = drops {
                let statistics = format!("insert_failed drop early_drop\n0 {drops} 0\n");
                write("net/stat/nf_conntrack", &statistics);
            }
            let (next, rises) = counters.read_from(&proc, Time::default());
            counters = next;
            let rise = rises.iter().find(|rise| rise.counter == Counter::ConntrackFull);
            let expected = is_full.then_some([used, size]);
            assert_eq!(rise.map(|rise| rise.table), expected, "{used} of {size}, {drops:?} drops");
        }
        std::fs::remove_dir_all(&proc).unwrap();
    }
}
