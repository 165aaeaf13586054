//! Keeps a secret with its receiver when `init`, `join` or `config` change the receivers.
//!
//! A setting such as `alert-token-file` belongs to the first URL of another setting. If that URL moves
//! or goes away, the next one must not inherit the secret.

use canary_config::flags::{Flag, Key};
use canary_config::identity::Identity as _;
use canary_config::sources::{Given, Origin, SettingError, Sources};
use canary_delivery::alerts::AlertReceiver;
use canary_net::Definition;

/// Each setting with URLs, and the setting with the secret of its first one.
const PAIRS: [(Key, Key); 3] = [
    (Key::AlertUrl, Key::AlertTokenFile),
    (Key::RemoteWriteUrl, Key::RemoteWriteTokenFile),
    (Key::OtlpUrl, Key::OtlpTokenFile),
];

/// Adds the removal of orphaned secrets to the `flags`, and returns a sentence about each. `before` has all
/// settings of the host, and `written` those that a command may change.
pub(super) fn follow(
    flags: &mut Vec<(&'static Flag, Given)>,
    before: &Sources,
    written: &Sources,
) -> Result<Vec<String>, SettingError> {
    let mut notes = Vec::new();
    for (url_key, secret_key) in PAIRS {
        let Some(secret) = before.get(secret_key) else { continue };
        if flags.iter().any(|(flag, _)| flag.key == secret_key) {
            continue;
        }
        let Some((flag, urls)) = flags.iter().find(|(flag, _)| flag.key == url_key) else {
            continue;
        };
        let owner = before.get(url_key).and_then(|given| given.counted(flag).first());
        let (Some(owner), Some(path)) = (owner, secret.values.last()) else { continue };
        let position =
            urls.counted(flag).iter().position(|url| can_keep_secret(url_key, url, owner));
        let remedy = match position {
            Some(0) => continue,
            None if written.get(secret_key) == Some(secret) => {
                notes.push(format!(
                    "Removed --{secret_key} {path} together with its receiver. If a new receiver \
                     needs that secret, pass the flag again"
                ));
                flags.push(removal(secret_key));
                continue;
            }
            None => "remove that line first".to_owned(),
            Some(_) => format!(
                "keep its receiver first in the list, or add #token-file={path} to that URL and \
                 remove the setting"
            ),
        };
        return Err(SettingError(format!(
            "{} holds the secret for the first --{url_key}, and after this change a different \
             receiver could get it; {remedy}",
            secret.origin
        )));
    }
    Ok(notes)
}

/// Whether a URL is that of the `owner`, and has no secret of its own.
fn can_keep_secret(key: Key, url: &str, owner: &str) -> bool {
    let [url, owner] = [url, owner].map(Definition::parse);
    let is_respelled = match [&url, &owner].map(AlertReceiver::new) {
        [Ok(url), Ok(owner)] => key == Key::AlertUrl && url.is_variant_of(&owner),
        _ => false,
    };
    (url.address() == owner.address() || is_respelled) && url.options().last("token-file").is_none()
}

/// The flag that removes a setting.
fn removal(key: Key) -> (&'static Flag, Given) {
    (key.flag(), Given { values: vec![String::new()], origin: Origin::Flag(key) })
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGER: &str = "https://pager.example/#format=pagerduty";
    const CHAT: &str = "https://chat.example/";

    fn given(key: Key, values: &[&str]) -> Given {
        let values = values.iter().map(ToString::to_string).collect();
        Given { values, origin: Origin::Flag(key) }
    }

    /// A host whose pager comes first, and has the secret.
    fn host() -> Sources {
        let mut sources = Sources::default();
        sources.set(Key::AlertUrl, given(Key::AlertUrl, &[PAGER, CHAT]));
        sources.set(Key::AlertTokenFile, given(Key::AlertTokenFile, &["/etc/key"]));
        sources
    }

    /// The values of the flags after a command that sets these receivers.
    fn change(urls: &[&str], written: &Sources) -> Result<Vec<Vec<String>>, SettingError> {
        let flag = Key::AlertUrl.flag();
        let mut flags = vec![(flag, given(Key::AlertUrl, urls))];
        let notes = follow(&mut flags, &host(), written)?;
        assert_eq!(notes.len(), flags.len() - 1, "each adjustment is reported");
        Ok(flags.into_iter().map(|(_, given)| given.values).collect())
    }

    #[test]
    fn a_secret_stays_while_its_receiver_is_first() {
        for urls in
            [&[PAGER][..], &["https://pager.example/#wait=1m", CHAT, "https://new.example/"]]
        {
            assert_eq!(change(urls, &host()).unwrap(), [urls]);
        }
    }

    #[test]
    fn a_secret_follows_another_spelling_of_its_url_but_never_to_plain_text() {
        let owner = "https://alerts:9093";
        for (url, keeps_it) in [
            ("https://alerts:9093/#name=main", true),
            ("https://alerts:9093/api/v2/alerts", true),
            ("http://alerts:9093", false),
            ("https://alerts:9093/other", false),
        ] {
            assert_eq!(can_keep_secret(Key::AlertUrl, url, owner), keeps_it, "{url}");
        }
        assert!(!can_keep_secret(Key::OtlpUrl, "https://alerts:9093/api/v2/alerts", owner));
    }

    #[test]
    fn a_secret_goes_away_with_its_receiver() {
        for urls in [&[CHAT][..], &[""], &["https://pager.example/#token-file=/etc/other"]] {
            assert_eq!(change(urls, &host()).unwrap(), [urls, &[""]]);
        }
    }

    #[test]
    fn a_change_is_refused_if_it_moves_the_receiver_or_the_secret_is_in_a_file_of_the_user() {
        for (urls, written) in [(&[CHAT, PAGER][..], host()), (&[CHAT], Sources::default())] {
            let refusal = change(urls, &written).unwrap_err();
            assert!(refusal.0.contains("a different receiver could get it"), "{refusal}");
        }
    }
}
