//! Reads in the text of a check how it is measured, judged and recorded.

use std::net::IpAddr;
use std::time::Duration;

use crate::identity::NodeName;
use crate::limits::{CHECK_INTERVAL, CHECK_INTERVALS, CHECK_RESULT_MAX};
use crate::reach::{Limits, read_limits};
use crate::row::check_kind::{CheckKind, CheckTarget};
use crate::row::service_check::ServiceCheck;
use crate::util::one_line;

/// The option with which a check only works or fails.
pub const UP_ONLY: &str = "judge=up";

/// The round trips of one measurement in which a lost packet is noticed. Zero if it shows no loss.
pub fn round_trips(check: &ServiceCheck) -> u8 {
    let lacks_tls = check.as_str().starts_with("http:");
    check.kind().profile().round_trips - u8::from(lacks_tls)
}

/// Whether the path of a check is published. A gateway has one, although it is not judged.
pub fn has_path(check: &ServiceCheck) -> bool {
    round_trips(check) > 0 || check.kind() == CheckKind::Gateway
}

/// Whether a program on its target answers, and not only the kernel.
pub fn has_server(check: &ServiceCheck) -> bool {
    check.kind().profile().has_server
}

/// The interval that its option `every` sets.
pub fn interval(check: &ServiceCheck) -> Option<Duration> {
    let text = options(check).find_map(|option| option.strip_prefix("every="))?;
    let interval = Duration::from_secs(text.strip_suffix('s')?.parse().ok()?);
    CHECK_INTERVALS.contains(&interval).then_some(interval)
}

/// How many usual intervals its own one has, at least one. All times that wait for its results are so
/// many times as long.
pub fn stretch(check: &ServiceCheck) -> u32 {
    interval(check).map_or(1, |own| own.as_secs().div_ceil(CHECK_INTERVAL.as_secs()) as u32)
}

/// For how long one of its results is valid.
pub fn result_max(check: &ServiceCheck) -> Duration {
    CHECK_RESULT_MAX * stretch(check)
}

/// The own limits of a check. `None` if only its failures count.
pub fn limits(check: &ServiceCheck) -> Option<Limits> {
    if round_trips(check) == 0 || options(check).any(|option| option == UP_ONLY) {
        return None;
    }
    let limits: Vec<_> = options(check).filter(|option| is_judging(option)).collect();
    Some(read_limits(&limits.join("&")).unwrap_or_default())
}

/// The name under which a service takes the place of a node, in the history and in requests for
/// routes. It lacks the options that only say how often the check is measured, and how it is judged.
pub fn target_name(check: &ServiceCheck) -> NodeName {
    name_with("check:", check)
}

/// The name under which the history has the times of its server.
pub fn server_name(check: &ServiceCheck) -> NodeName {
    name_with("server:", check)
}

/// The name under which the history has its look-ups. 0.5.0 takes any other prefix for that of
/// a node. `None` if it needs no look-up, or if its text is too long.
pub fn look_up_name(check: &ServiceCheck) -> Option<NodeName> {
    if check.kind().target() == CheckTarget::Name || check.host().parse::<IpAddr>().is_ok() {
        return None;
    }
    format!("{}#dns", server_name(check)).parse().ok().filter(is_of_service)
}

/// The check that has this [`target_name`].
pub fn of_target(name: &NodeName) -> Option<ServiceCheck> {
    name.as_str().strip_prefix("check:")?.parse().ok().filter(has_path)
}

/// Whether a name is a [`target_name`] or a [`server_name`], and not that of a node.
pub fn is_of_service(name: &NodeName) -> bool {
    let Some((prefix, check)) = name.as_str().split_once(':') else { return false };
    matches!(prefix, "check" | "server") && check.parse().is_ok_and(|check| has_path(&check))
}

fn name_with(prefix: &str, check: &ServiceCheck) -> NodeName {
    let mut text = prefix.to_owned() + one_line::address(check.as_str());
    let kept = options(check).filter(|option| !is_judging(option) && !option.starts_with("every="));
    for (index, option) in kept.enumerate() {
        text.push(if index == 0 { '#' } else { '&' });
        text.push_str(option);
    }
    text.parse().expect("a check is shorter than a name, and has only visible characters")
}

fn options(check: &ServiceCheck) -> impl Iterator<Item = &str> {
    one_line::options(check.as_str())
}

fn is_judging(option: &str) -> bool {
    option == UP_ONLY || option.starts_with("rtt=") || option.starts_with("loss=")
}
