//! The settings that are lists: checks, receivers and rules.

use canary_config::flags::Key;
use canary_config::identity::Identity;
use canary_config::sources::{SettingError, Sources};
use canary_core::one_line;
use canary_core::reach::{Rule, RuleKind};
use canary_delivery::alerts::{AlertReceiver, receiver_label};
use canary_net::Definition;
use canary_net::options::Options;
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

    /// `None` if the entry is invalid.
    fn item(self, entry: &Definition) -> Option<Item> {
        Some(match self {
            Self::Checks => Item::Check(CheckSetting::new(entry).ok()?),
            Self::Receivers => Item::Receiver(AlertReceiver::new(entry).ok()?),
            Self::Rules(kind) => Item::Rule(Rule::parse(kind, entry.line().reveal()).ok()?),
        })
    }

    fn parse(self, entry: &str) -> Option<Item> {
        self.item(&Definition::parse(entry))
    }

    fn describe(self, entry: &str) -> String {
        let shown = self
            .parse(entry)
            .map_or_else(|| "(invalid)".to_owned(), |item| printable(&item.shown()));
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

    /// Whether adding `text` replaces this entry.
    fn is_replaced(self, entry: &str, text: &str) -> bool {
        let items = self.parse(entry).zip(self.parse(text));
        items.is_some_and(|(old, new)| new.is_variant_of(&old))
    }

    /// Whether people may mean an entry by a shorter text: as it is listed, by its name, or without options.
    pub(super) fn is_called(self, entry: &Definition, text: &str) -> bool {
        let Some(item) = self.item(entry) else { return false };
        let Some(meant) = self.parse(text) else { return item.is_called(text) };
        // A check with another name is another check, even at the same address.
        let names = item.name().zip(meant.name()).filter(|_| self == Self::Checks);
        let is_other_check = names.is_some_and(|(own, other)| own != other);
        let bare = self.item(&Definition::new(entry.address().reveal(), Options::default()));
        item.is_called(text)
            || meant.is_variant_of(&item)
            || !is_other_check && bare.is_some_and(|bare| meant.is_variant_of(&bare))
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
        let called: Vec<_> = (0..entries.len())
            .filter(|at| self.is_called(&Definition::parse(&entries[*at]), text))
            .collect();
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
        self.parse(entry)?.name()
    }

    /// Adds an entry, or replaces the same one in its place. All bots need one order of receivers.
    pub(super) fn add(self, entries: &mut Vec<String>, text: &str) -> Result<(), SettingError> {
        if entries.iter().any(|entry| entry == text) {
            return Ok(());
        }
        let mut replaced =
            Vec::from_iter(entries.iter_mut().filter(|of| self.is_replaced(of, text)));
        // A host may have one receiver in two spellings.
        if self == Self::Receivers && replaced.len() > 1 {
            let new = Definition::parse(text);
            replaced.sort_by_key(|old| Definition::parse(old).address() != new.address());
            replaced.truncate(1);
        }
        match &mut replaced[..] {
            [] => entries.push(text.to_owned()),
            [old] => text.clone_into(old),
            _ => {
                return Err(SettingError(format!(
                    "--{}: several checks have this address; add #name= to say which one to replace",
                    self.key()
                )));
            }
        }
        Ok(())
    }
}

/// A valid entry of a [`List`].
enum Item {
    Check(CheckSetting),
    Receiver(AlertReceiver),
    Rule(Rule),
}

impl Item {
    /// As the commands list it, without secrets.
    fn shown(&self) -> String {
        match self {
            Self::Check(check) => check.to_string(),
            Self::Receiver(receiver) => receiver_label(receiver),
            Self::Rule(rule) => rule.to_string(),
        }
    }

    fn name(&self) -> Option<String> {
        match self {
            Self::Check(check) => check.name(),
            Self::Receiver(receiver) => receiver.name(),
            Self::Rule(_) => None,
        }
    }

    /// Whether any command shows it this way.
    fn is_called(&self, text: &str) -> bool {
        let is_short_form = match self {
            Self::Check(check) => check.check().is_called(text),
            Self::Receiver(receiver) => receiver.url().to_string() == text,
            Self::Rule(_) => false,
        };
        is_short_form || self.shown() == text || self.name().is_some_and(|name| name == text)
    }

    fn is_variant_of(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Check(one), Self::Check(other)) => one.is_variant_of(other),
            (Self::Receiver(one), Self::Receiver(other)) => one.is_variant_of(other),
            // Rules about the same paths may differ in their limits.
            _ => one_line::address(&self.shown()) == one_line::address(&other.shown()),
        }
    }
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
    fn of_two_spellings_of_a_receiver_the_given_one_is_replaced() {
        let mut entries = vec!["http://am:9093".to_owned(), "http://am:9093/#name=am".to_owned()];
        List::Receivers.add(&mut entries, "http://am:9093/#name=am&wait=1m").unwrap();
        assert_eq!(entries, ["http://am:9093", "http://am:9093/#name=am&wait=1m"]);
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
