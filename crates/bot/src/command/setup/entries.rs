//! The settings that are lists: checks, receivers and rules.

use canary_config::flags::Key;
use canary_config::sources::{SettingError, Sources};
use canary_core::ServiceCheck;
use canary_core::reach::{Rule, RuleKind};
use canary_delivery::alerts::AlertReceiver;
use canary_delivery::alerts::{receiver_label, receiver_name};
use canary_node::CheckSetting;

use crate::text::printable;

/// One such setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum List {
    Checks,
    Receivers,
    Rules(RuleKind),
}

/// A change of single entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Edit {
    Add,
    Remove,
}

impl List {
    pub(crate) const ALL: [Self; 4] =
        [Self::Checks, Self::Receivers, Self::Rules(RuleKind::Reach), Self::Rules(RuleKind::Never)];

    pub(crate) fn key(self) -> Key {
        match self {
            Self::Checks => Key::Check,
            Self::Receivers => Key::AlertUrl,
            Self::Rules(kind) => kind.into(),
        }
    }

    /// The entries that its flag replaces.
    pub(super) fn entries(self, sources: &Sources) -> Vec<String> {
        let given = match self {
            Self::Checks => sources.added_checks.as_ref(),
            _ => sources.get(self.key()),
        };
        let values = given.into_iter().flat_map(|given| &given.values);
        values.filter(|value| !value.is_empty()).cloned().collect()
    }

    /// An entry as the commands list it, without secrets. `None` if it is invalid.
    fn shown(self, entry: &str) -> Option<String> {
        Some(match self {
            Self::Checks => entry.parse::<CheckSetting>().ok()?.to_string(),
            Self::Receivers => receiver_label(&AlertReceiver::new(entry).ok()?),
            Self::Rules(kind) => Rule::parse(kind, entry).ok()?.to_string(),
        })
    }

    fn describe(self, entry: &str) -> String {
        let shown = printable(&self.shown(entry).unwrap_or_else(|| "(invalid)".to_owned()));
        match self {
            Self::Checks => format!("the check {shown}"),
            Self::Receivers => format!("the receiver {shown}"),
            Self::Rules(kind) => format!("the rule --{} {shown}", kind.as_str()),
        }
    }

    pub(super) fn describe_all(self, entries: &[String]) -> String {
        let all = Vec::from_iter(entries.iter().map(|entry| self.describe(entry)));
        if all.is_empty() { "none".to_owned() } else { all.join(", ") }
    }

    /// The parts that tell an entry from others. Its further options may change. `None` if it is invalid.
    fn identity(self, entry: &str) -> Option<String> {
        let address = entry.split('#').next().unwrap_or_default();
        let (key, address) = match self {
            // The services of a pager differ only in their keys, and mailboxes in their recipients.
            Self::Receivers => {
                let audience = AlertReceiver::new(entry).map(|receiver| receiver.audience());
                ("token-file=", format!("{address} {}", audience.unwrap_or_default()))
            }
            // A list leaves the query out.
            Self::Checks => {
                ("size=", self.shown(address)? + address.split_once('?').unwrap_or_default().1)
            }
            Self::Rules(_) => return self.shown(address),
        };
        Some(format!("{address}#{}", option(entry, key).unwrap_or_default()))
    }

    fn is_same(self, one: &str, other: &str) -> bool {
        let has_same_identity =
            self.identity(one).is_some_and(|one| Some(one) == self.identity(other));
        one == other || has_same_identity && !self.are_separate_checks(one, other)
    }

    /// Checks with different names can share a URL, as for two virtual hosts behind one address.
    fn are_separate_checks(self, one: &str, other: &str) -> bool {
        let names = [one, other].map(|entry| option(entry, "name="));
        self == Self::Checks && matches!(names, [Some(one), Some(other)] if one != other)
    }

    /// Whether people may mean an entry by a shorter text: as it is listed, by its name, or without options.
    fn is_called(self, entry: &str, text: &str) -> bool {
        let Some(shown) = self.shown(entry) else { return entry == text };
        if self.are_separate_checks(entry, text) {
            return false;
        }
        let bare = entry.split('#').next().unwrap_or_default();
        let check = shown.parse::<ServiceCheck>().ok().filter(|_| self == Self::Checks);
        let receiver = AlertReceiver::new(entry).ok().filter(|_| self == Self::Receivers);
        shown == text
            || receiver.is_some_and(|receiver| is_receiver_called(&receiver, text))
            || self.is_same(entry, text)
            || self.is_same(bare, text)
            || check.is_some_and(|of| of.is_called(text))
    }

    /// The position of the entry that people mean.
    pub(super) fn find(
        self,
        entries: &[String],
        text: &str,
    ) -> Result<Option<usize>, SettingError> {
        if let Some(position) = entries.iter().position(|entry| entry == text) {
            return Ok(Some(position));
        }
        let called: Vec<_> =
            (0..entries.len()).filter(|at| self.is_called(&entries[*at], text)).collect();
        match called[..] {
            [] | [_] => Ok(called.first().copied()),
            _ => Err(SettingError(format!(
                "--{}: {} entries match; pass the full text of one, exactly as it was added",
                self.key(),
                called.len()
            ))),
        }
    }

    /// Fails if `text` is one of several `entries` with its name.
    pub(super) fn check_name<'a>(
        self,
        text: &str,
        entries: impl Iterator<Item = &'a String>,
    ) -> Result<(), SettingError> {
        let Some(name) = self.name(text) else { return Ok(()) };
        let mut others = entries.filter(|entry| *entry != text);
        match others.find(|entry| self.name(entry).as_ref() == Some(&name)) {
            None => Ok(()),
            Some(other) => Err(SettingError(format!(
                "--{}: {} is already called {}; remove it first, or choose a different name",
                self.key(),
                self.describe(other),
                printable(&name)
            ))),
        }
    }

    fn name(self, entry: &str) -> Option<String> {
        match self {
            Self::Checks => entry.parse::<CheckSetting>().ok()?.check().name().map(str::to_owned),
            Self::Receivers => receiver_name(&AlertReceiver::new(entry).ok()?),
            Self::Rules(_) => None,
        }
    }

    /// Adds an entry, or replaces the same one in its place. All bots need one order of receivers.
    pub(super) fn add(self, entries: &mut Vec<String>, text: &str) -> Result<(), SettingError> {
        if entries.iter().any(|entry| entry == text) {
            return Ok(());
        }
        if entries.iter().filter(|entry| self.is_same(entry, text)).count() > 1 {
            return Err(SettingError(format!(
                "--{}: several checks have this address; add #name= to say which one to replace",
                self.key()
            )));
        }
        match entries.iter_mut().find(|entry| self.is_same(entry, text)) {
            Some(same) => text.clone_into(same),
            None => entries.push(text.to_owned()),
        }
        Ok(())
    }
}

/// Whether `text` is the name of a receiver, or its URL as commands show it.
fn is_receiver_called(receiver: &AlertReceiver, text: &str) -> bool {
    receiver_name(receiver).is_some_and(|name| name == text) || receiver.url().to_string() == text
}

/// The option of an entry that begins with this key.
fn option<'a>(entry: &'a str, key: &str) -> Option<&'a str> {
    entry.split_once('#')?.1.split('&').find(|option| option.starts_with(key))
}

/// The entries that `one` has and `other` lacks, in words.
pub(super) fn difference(one: &Sources, other: &Sources) -> Vec<String> {
    let mut lacking = Vec::new();
    for list in List::ALL {
        let others = list.entries(other);
        let mut entries = list.entries(one);
        entries.retain(|entry| !others.contains(entry));
        lacking.extend(entries.iter().map(|entry| list.describe(entry)));
    }
    lacking
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_with_one_url_replace_each_other_unless_their_names_differ() {
        let mut entries = Vec::new();
        for options in ["name=shop&every=60s", "name=api", "name=shop"] {
            List::Checks.add(&mut entries, &format!("http://lb.example/#{options}")).unwrap();
        }
        assert!(List::Checks.add(&mut entries, "http://lb.example/").is_err());
        assert_eq!(entries, ["http://lb.example/#name=shop", "http://lb.example/#name=api"]);
        assert_eq!(List::Checks.find(&entries, "api"), Ok(Some(1)));
        assert_eq!(List::Checks.find(&entries[..1], "http://lb.example/#name=api"), Ok(None));
    }

    #[test]
    fn a_receiver_is_found_by_its_name_and_renamed_in_place() {
        let mut entries = Vec::new();
        for url in ["https://chat/a#name=team", "https://chat/b", "https://chat/b#name=oncall"] {
            List::Receivers.add(&mut entries, url).unwrap();
        }
        assert_eq!(entries, ["https://chat/a#name=team", "https://chat/b#name=oncall"]);
        assert_eq!(List::Receivers.find(&entries, "oncall"), Ok(Some(1)));
        assert_eq!(List::Receivers.find(&entries[..1], "https://chat"), Ok(Some(0)));
    }

    #[test]
    fn a_second_team_on_one_mail_server_does_not_replace_the_first() {
        let mut entries = Vec::new();
        for url in ["smtp://mail#to=a@x", "smtp://mail#to=b@x", "smtp://mail#to=a@x&wait=1m"] {
            assert!(List::Receivers.add(&mut entries, url).is_ok());
        }
        assert_eq!(entries, ["smtp://mail#to=a@x&wait=1m", "smtp://mail#to=b@x"]);
    }
}
