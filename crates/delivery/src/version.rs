//! Compares version numbers, of other bots and of receivers.

/// Whether a version such as `0.25.0` or `v0.29.1-rc.0` has a lower major and minor number than
/// `other`. It is false for any other text.
pub fn is_before(version: &str, other: [u32; 2]) -> bool {
    let mut numbers = version.trim_start_matches('v').split('.').map(str::parse);
    match (numbers.next(), numbers.next()) {
        (Some(Ok(major)), Some(Ok(minor))) => [major, minor] < other,
        _ => false,
    }
}
