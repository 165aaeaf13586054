//! The stored form of a receiver that has left the settings, but still has alerts to end.

use canary_core::Secret;
use canary_net::Definition;

use super::receiver::AlertReceiver;

/// Has one receiver on each line, with its secrets.
pub const FILE: &str = "former-receivers.secret";

pub(super) fn line(receiver: &AlertReceiver) -> Secret {
    let url = receiver.url();
    let address = format!("{}://{}{}", url.scheme(), url.authority(), url.path());
    Definition::new(&address, url.options().clone()).line()
}

/// `None` if the line is damaged. This may block.
pub fn read(line: &str) -> Option<AlertReceiver> {
    Some(AlertReceiver::new(&Definition::parse(line)).ok()?.identified(None))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_stored_receiver_keeps_its_destination_and_options() {
        let key = canary_net::files::embed(b"0123456789abcdef0123456789abcdef");
        for text in [
            "http://alerts:9093".to_owned(),
            "https://chat/hooks/a@b?token=c%20d#name=a%20%26%0Ab&severity=critical".to_owned(),
            "smtp://mail#to=a@example.net&to=b@example.net&only=team=dba".to_owned(),
            format!("https://events.pagerduty.com/v2/enqueue#token-file={key}"),
        ] {
            let receiver = read(&text).unwrap();
            let stored = read(line(&receiver).reveal()).unwrap();
            assert!(stored.has_destination_of(&receiver), "{text}");
            assert!(stored.has_options_of(&receiver), "{text}");
        }
    }
}
