//! The addresses in a row. They show which checks connect to which node.

use std::net::IpAddr;

use super::Row;
use super::entries::{RowEntry, Topic};
use super::notes::CheckNote;
use crate::row::service_check::ServiceCheck;
use crate::util::time::Time;

/// The most addresses of a host that are published. A load balancer may have thousands.
const ADDRESSES_MAX: usize = 16;
/// The same for a service. One further address shows that it has more.
const SERVICE_ADDRESSES_MAX: usize = 3;

/// The entry with the addresses of this host.
pub fn entry(addresses: &[IpAddr]) -> Option<RowEntry> {
    let texts: Vec<_> = addresses.iter().take(ADDRESSES_MAX).map(IpAddr::to_string).collect();
    RowEntry::new(Topic::Addresses, texts.join(" ").into_bytes())
}

/// The addresses of the source of a row.
pub fn of_host(row: &Row) -> Vec<IpAddr> {
    let (packed, _) = row.entry(Topic::Addresses, Time::ZERO).unwrap_or_default();
    let texts = std::str::from_utf8(packed).unwrap_or_default().split(' ');
    texts.take(ADDRESSES_MAX).filter_map(|text| text.parse().ok()).collect()
}

/// The entry with the address of the NAT of this host.
pub fn nat_entry(address: IpAddr) -> Option<RowEntry> {
    RowEntry::new(Topic::Nat, address.to_string().into_bytes())
}

/// The address of the NAT of the source of a row. `None` if no peer has seen one.
pub(crate) fn of_nat(row: &Row) -> Option<IpAddr> {
    let (packed, _) = row.entry(Topic::Nat, Time::ZERO)?;
    std::str::from_utf8(packed).ok()?.parse().ok()
}

/// The notes with the addresses of a service: the lowest one, and the next ones of its family. There
/// is at least one note.
pub fn notes(mut found: Vec<IpAddr>) -> Vec<CheckNote> {
    found.sort_unstable();
    found.dedup();
    let Some(lowest) = found.first().copied() else { return vec![CheckNote::default()] };
    found.retain(|address| address.is_ipv4() == lowest.is_ipv4());
    let note = |address| CheckNote { address: Some(address), ..CheckNote::default() };
    found.into_iter().take(SERVICE_ADDRESSES_MAX + 1).map(note).collect()
}

/// The addresses of one family that the source of a row has found for a check. Empty if it has found
/// none, or more than its row lists.
pub fn of_check(row: &Row, check: &ServiceCheck) -> Vec<IpAddr> {
    let notes = row.check_notes(check).take(SERVICE_ADDRESSES_MAX + 1);
    let found: Vec<_> = notes.filter_map(|note| note.address).collect();
    if found.len() > SERVICE_ADDRESSES_MAX { Vec::new() } else { found }
}
