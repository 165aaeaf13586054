//! Says when two checks, or two receivers, are the same one.
//!
//! Merging with the mesh file, labels, `config apply`, `config add` and `config remove` all ask here.

use canary_delivery::alerts::{AlertReceiver, receiver_name};
use canary_node::CheckSetting;

/// How two entries of one kind relate. Some of these read the entries' files, so they may block.
pub trait Identity {
    /// The name that people gave it.
    fn name(&self) -> Option<String>;

    /// Whether they're one entry, perhaps in two versions. A bot only runs one of them.
    fn is_same(&self, other: &Self) -> bool;

    /// Whether they're one entry, and it makes no difference which version runs.
    fn is_equal(&self, other: &Self) -> bool;

    /// Whether this could be the other one with different options. `config add` takes it that way.
    fn is_variant_of(&self, other: &Self) -> bool;
}

impl Identity for CheckSetting {
    fn name(&self) -> Option<String> {
        self.check().name().map(str::to_owned)
    }

    /// People know a check by its title: its name, or else its target.
    fn is_same(&self, other: &Self) -> bool {
        self.check().title() == other.check().title() || self.is_equal(other)
    }

    fn is_equal(&self, other: &Self) -> bool {
        !are_named_apart(self, other) && self.does_the_same_as(other)
    }

    fn is_variant_of(&self, other: &Self) -> bool {
        !are_named_apart(self, other) && self.has_target_of(other)
    }
}

/// Two names make two checks, as for two virtual hosts behind one address.
fn are_named_apart(one: &CheckSetting, other: &CheckSetting) -> bool {
    one.check().name().zip(other.check().name()).is_some_and(|(one, other)| one != other)
}

impl Identity for AlertReceiver {
    fn name(&self) -> Option<String> {
        receiver_name(self)
    }

    /// Unlike a check, a destination is one receiver under any name, or it would hear everything
    /// twice.
    fn is_same(&self, other: &Self) -> bool {
        self.has_destination_of(other) || self.name().is_some_and(|name| other.name() == Some(name))
    }

    fn is_equal(&self, other: &Self) -> bool {
        self.has_destination_of(other) && self.has_options_of(other)
    }

    fn is_variant_of(&self, other: &Self) -> bool {
        self.has_destination_of(other) && self.url().scheme() == other.url().scheme()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use canary_net::Definition;

    use super::*;

    /// Two entries, and whether they are the same, equal, and variants.
    type Case = (&'static str, &'static str, [bool; 3]);

    fn assert_relations<T: Identity>(cases: &[Case], build: fn(&Definition) -> T) {
        for (one, other, expected) in cases {
            let [a, b] = [one, other].map(|text| build(&Definition::parse(text)));
            for (a, b) in [(&a, &b), (&b, &a)] {
                let found = [a.is_same(b), a.is_equal(b), a.is_variant_of(b)];
                assert_eq!(found, *expected, "{one} and {other}");
            }
        }
    }

    #[test]
    fn checks_are_the_same_by_their_title_or_by_all_that_they_do() {
        let cases = [
            ("tcp:db:1", "TCP:DB:1#name=db", [true, true, true]),
            ("host", "host#from=owl", [true, true, true]),
            ("tcp:db:1#name=db", "tcp:db:1#every=1m&name=db", [true, false, true]),
            ("tcp:db:1#name=db", "tcp:db:2#name=db", [true, false, false]),
            ("tcp:db:1#name=db", "tcp:db:1#every=1m", [false, false, true]),
            ("tcp:db:1#name=a", "tcp:db:1#name=b", [false, false, false]),
            ("ping:a#size=1400", "ping:a", [false, false, false]),
            ("http://a/?x#name=a", "http://a/?y", [false, false, false]),
            ("http://a/1#hide=path&name=a", "http://a/2#hide=path", [false, false, false]),
        ];
        assert_relations(&cases, |definition| CheckSetting::new(definition).unwrap());
    }

    #[test]
    fn receivers_are_the_same_by_their_name_or_their_destination() {
        let cases = [
            ("https://chat/a#name=a", "https://chat/a#name=b", [true, true, true]),
            ("http://alerts:9093", "http://alerts:9093/api/v2/alerts", [true, true, true]),
            ("https://chat/a", "http://chat/a", [true, true, false]),
            ("https://chat/a", "https://chat/a#wait=1m", [true, false, true]),
            ("https://chat/a#name=a", "https://chat/b#name=a", [true, false, false]),
            ("https://chat/a#token-file=/a", "https://chat/a#token-file=/b", [false, false, false]),
            ("smtp://mail#to=a@x", "smtp://mail#to=b@x", [false, false, false]),
        ];
        assert_relations(&cases, |definition| AlertReceiver::new(definition).unwrap());
    }
}
