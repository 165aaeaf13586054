//! Finds the edits in a bot's own settings and in its mesh file.

use std::sync::Arc;

use canary_core::{CheckEdit, CheckLabels, CheckList};

/// These start the lines of the two lists in the file, which continue with a digest and a check.
const LISTED: &str = "check";
const REMOVED: &str = "removed";

#[derive(Debug, Default)]
pub(super) struct OwnChecks {
    read: Option<Arc<CheckLabels>>,
    listed: CheckList,
    /// Those removed since a check was last added. `config remove` and `config add` rename a check
    /// in two steps.
    removed: CheckList,
}

impl OwnChecks {
    /// The edits since the last call. `None` if the checks are the same.
    pub(super) fn read(&mut self, settings: &Arc<CheckLabels>) -> Option<Vec<CheckEdit>> {
        let before = self.read.replace(Arc::clone(settings));
        if before.is_some_and(|before| Arc::ptr_eq(&before, settings)) {
            return None;
        }
        let listed = settings.list();
        (listed != self.listed).then(|| self.replace(listed))
    }

    fn replace(&mut self, listed: CheckList) -> Vec<CheckEdit> {
        let mut dropped = std::mem::replace(&mut self.listed, listed);
        let mut added = self.listed.clone();
        added.retain(|check, _| {
            dropped.remove(check).is_none() && self.removed.remove(check).is_none()
        });
        if added.is_empty() {
            self.removed.append(&mut dropped);
            return Vec::new();
        }
        let mut edits = CheckEdit::take_from(&mut dropped, &mut added);
        edits.extend(CheckEdit::take_from(&mut self.removed, &mut added));
        self.removed = dropped;
        edits
    }

    pub(super) fn stored(&self) -> String {
        let mut lines = Vec::new();
        for (word, checks) in [(LISTED, &self.listed), (REMOVED, &self.removed)] {
            lines.extend(checks.iter().map(|(check, hidden)| format!("{word} {hidden} {check}\n")));
        }
        lines.concat()
    }

    /// Reads one line of [`Self::stored`]. `None` if it's invalid.
    pub(super) fn restore(&mut self, line: &str) -> Option<()> {
        let (word, rest) = line.split_once(' ')?;
        let (hidden, check) = rest.split_once(' ')?;
        let checks = match word {
            LISTED => &mut self.listed,
            REMOVED => &mut self.removed,
            _ => return None,
        };
        checks.insert(check.parse().ok()?, hidden.parse().ok()?);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use canary_core::{CheckEdits, Labels, ServiceCheck};

    use super::*;

    /// `db@1` stands for the check db of port 1, and `db@1?2` also has a hidden query.
    fn check(short: &str) -> (ServiceCheck, u16) {
        let (short, hidden) = short.split_once('?').unwrap_or((short, "0"));
        let (name, port) = short.split_once('@').unwrap();
        let (port, every) = port.split_once('/').unwrap_or((port, "10"));
        let text = format!("tcp:server:{port}#every={every}s&name={name}");
        (text.trim_end_matches("&name=").parse().unwrap(), hidden.parse().unwrap())
    }

    /// What a bot knows after these settings, with a restart before each.
    fn after(settings: &str) -> CheckLabels {
        let (mut known, mut edits, mut stored) =
            (CheckLabels::default(), CheckEdits::default(), String::new());
        for checks in settings.split(',') {
            let mut next = CheckLabels::default();
            for (check, hidden) in checks.split_whitespace().map(check) {
                let team = ("team".to_owned(), check.name().unwrap_or("none").to_owned());
                next.add(&check, &Labels::new([team]).unwrap());
                next.set_hidden(&check, hidden);
            }
            next.succeed(&known);
            known = next;
            let mut own = OwnChecks::default();
            stored.lines().for_each(|line| own.restore(line).unwrap());
            for edit in own.read(&Arc::new(known.clone())).unwrap_or_default() {
                edits.add(edit);
            }
            stored = own.stored();
        }
        known.set_edits(Arc::new(edits));
        known
    }

    #[test]
    fn a_check_stays_the_same_by_its_name_or_else_by_an_unambiguous_target() {
        for (settings, last, expected) in [
            ("db@1, db@2", "db@2", "db@1"),
            ("db@1, orders@1", "orders@1", "db@1"),
            ("db@1, orders@1/30", "orders@1/30", "db@1"),
            ("@1, db@1", "db@1", "@1"),
            ("db@1, orders@1, orders@2", "orders@2", "orders@1 db@1"),
            ("db@1, orders@1, db@1", "db@1", "orders@1"),
            ("db@1, , orders@1", "orders@1", "db@1"),
            ("db@1 twin@1, orders@1 twin@1", "orders@1", "db@1"),
            ("db@1 twin@1, db@1, orders@1", "orders@1", "db@1"),
            ("db@1?7 twin@1?8, orders@1?7 other@1?8", "orders@1", "db@1"),
            ("a@1 b@2, a@2 b@1", "a@2", "a@1"),
            ("db@1, orders@2", "orders@2", ""),
            ("db@1?7, orders@1?8", "orders@1", ""),
            ("db@1, db@2 orders@1", "orders@1", ""),
            ("db@1, one@1 two@1", "one@1", ""),
            ("db@1 twin@1, orders@1", "orders@1", ""),
            ("db@1, db@1 orders@1, orders@1", "orders@1", ""),
            ("db@1, , shop@2, shop@2 orders@1", "orders@1", ""),
            ("db@1, orders@1, orders@1 db@1", "orders@1", ""),
        ] {
            let expected = Vec::from_iter(expected.split_whitespace().map(|of| check(of).0));
            let known = after(settings);
            assert_eq!(
                known.earlier_forms(&check(last).0),
                Vec::from_iter(&expected),
                "{settings}"
            );
        }
    }

    #[test]
    fn names_and_labels_reach_every_form_until_another_check_takes_the_name() {
        for (settings, text, form, expected) in [
            ("db@1, orders@1", "db", "orders@1", true),
            ("db@1, orders@1", "orders", "db@1", true),
            ("db@1, orders@1", "team=orders", "db@1", true),
            ("db@1, orders@1", "team=db", "orders@1", false),
            ("db@1, shop@2, other@3", "team=db", "db@1", true),
            ("db@1, orders@1, orders@1 db@2", "db", "orders@1", false),
        ] {
            assert_eq!(
                after(settings).matches(text, &check(form).0),
                expected,
                "{settings} {text}"
            );
        }
    }
}
