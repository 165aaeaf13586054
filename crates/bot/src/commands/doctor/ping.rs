//! Checks that the kernel lets the bot send ping.

use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::path::Path;

use canary_client::local_bot;
use canary_config::Settings;
use canary_node::CheckSetting;

use super::FindingWriter;

/// The groups that may open the socket. It also decides for IPv6.
const SYSCTL: &str = "/proc/sys/net/ipv4/ping_group_range";
/// The groups from which systemd takes that of a service with `DynamicUser`.
const DYNAMIC_GROUPS: RangeInclusive<u32> = 61184..=65519;

impl<W: Write> FindingWriter<'_, W> {
    pub(super) fn about_ping(&mut self, settings: &Settings) -> io::Result<()> {
        if !settings.checks.iter().any(CheckSetting::is_ping) {
            return Ok(());
        }
        let Some(allowed) = allowed_groups() else {
            return self.warn(
                "ping",
                "this system doesn't support ping sockets",
                "use `tcp:` checks instead",
            );
        };
        let own = rustix::process::getegid().as_raw();
        let is_service = own == 0 && Path::new(local_bot::CONFIG).exists();
        let needed = if is_service { DYNAMIC_GROUPS } else { own..=own };
        if allowed.contains(needed.start()) && allowed.contains(needed.end()) {
            return self.ok("ping", "allowed by the kernel");
        }
        // Groups that may send ping already keep that right.
        let kept = if allowed.is_empty() { needed.clone() } else { allowed };
        let (first, last) = (kept.start().min(needed.start()), kept.end().max(needed.end()));
        let remedy = format!(
            "echo 'net.ipv4.ping_group_range = {first} {last}' | sudo tee /etc/sysctl.d/99-canary-bot.conf | sudo sysctl -p -"
        );
        self.problem(
            "ping",
            "not allowed by the kernel, so `ping:` checks are not measured",
            &remedy,
        )
    }
}

fn allowed_groups() -> Option<RangeInclusive<u32>> {
    let text = std::fs::read_to_string(SYSCTL).ok()?;
    let mut numbers = text.split_whitespace().map(str::parse);
    Some(numbers.next()?.ok()?..=numbers.next()?.ok()?)
}
