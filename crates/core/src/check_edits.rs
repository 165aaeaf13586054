//! Says which checks are the same one before and after an edit.
//!
//! Rows, alerts and records know a check by its text, which most edits change. Each such text is a
//! *form* of the check. It's the same check if it keeps its name, or if it's renamed and keeps its
//! target, unless that's ambiguous.

use std::collections::{BTreeMap, VecDeque};

use crate::limits::MESH_FILE_CHECKS_MAX;
use crate::row::check_path::target_name;
use crate::row::service_check::ServiceCheck;

/// Enough to edit every check of the largest mesh file twice.
const EDITS_MAX: usize = 2 * MESH_FILE_CHECKS_MAX;
/// A check is followed through this many edits in each direction.
const FORMS_MAX: usize = 64;

/// Checks, each with a digest of the part of its target that its text hides, such as a URL's query.
pub type CheckList = BTreeMap<ServiceCheck, u16>;

/// One change to the text of a check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CheckEdit {
    /// Its form before.
    pub old: ServiceCheck,
    /// Its form afterwards.
    pub new: ServiceCheck,
}

/// What a check must keep to stay the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kept {
    /// Its name, which counts first.
    Name,
    /// What it measures, however often and with whichever limits.
    Target,
}

impl Kept {
    const ALL: [Self; 2] = [Self::Name, Self::Target];

    /// What two different texts have in common, if one could be an edit of the other.
    pub fn between(old: &ServiceCheck, new: &ServiceCheck) -> Option<Self> {
        // Most checks have nothing in common, which is quick to tell.
        let may_be_alike =
            old.name().is_some() && old.name() == new.name() || old.service() == new.service();
        let mut all = Self::ALL.into_iter().filter(|_| may_be_alike && old != new);
        all.find(|kept| kept.of(old).is_some_and(|value| Some(value) == kept.of(new)))
    }

    /// This part of a check, if it has one.
    pub fn of(self, check: &ServiceCheck) -> Option<String> {
        match self {
            Self::Name => check.name().map(str::to_owned),
            Self::Target => Some(target_name(&check.without_name().parse().ok()?).to_string()),
        }
    }

    fn group(self, checks: &CheckList) -> BTreeMap<(String, u16), Vec<ServiceCheck>> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (check, hidden) in checks {
            let hidden = if self == Self::Target { *hidden } else { 0 };
            if let Some(value) = self.of(check) {
                groups.entry((value, hidden)).or_default().push(check.clone());
            }
        }
        groups
    }
}

impl CheckEdit {
    /// Finds the checks that were only edited, and takes their forms out of both lists.
    pub fn take_from(removed: &mut CheckList, added: &mut CheckList) -> Vec<Self> {
        let mut edits = Vec::new();
        for kept in Kept::ALL {
            let candidates = kept.group(added);
            for (value, old) in kept.group(removed) {
                if let ([old], Some([new])) = (&old[..], candidates.get(&value).map(Vec::as_slice))
                {
                    removed.remove(old);
                    added.remove(new);
                    edits.push(Self { old: old.clone(), new: new.clone() });
                }
            }
        }
        edits
    }
}

/// The edits that a bot knows of. It's a plain set, so those of several bots merge in any order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckEdits {
    /// In the order in which this bot learned of them.
    all: VecDeque<CheckEdit>,
    pub(crate) earlier: Links,
    pub(crate) later: Links,
}

impl CheckEdits {
    /// Adds an edit, and forgets the oldest one if there are too many.
    pub fn add(&mut self, edit: CheckEdit) {
        if self.has(&edit) {
            return;
        }
        self.later.add(&edit.old, &edit.new);
        self.earlier.add(&edit.new, &edit.old);
        self.all.push_back(edit);
        if self.all.len() > EDITS_MAX
            && let Some(CheckEdit { old, new }) = self.all.pop_front()
        {
            self.later.remove(&old, &new);
            self.earlier.remove(&new, &old);
        }
    }

    /// Whether it has this edit.
    pub fn has(&self, edit: &CheckEdit) -> bool {
        self.later.of(&edit.old).contains(&edit.new)
    }

    /// All of them, the oldest first.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = &CheckEdit> {
        self.all.iter()
    }
}

/// Leads from each form to the next ones in one direction. Two hosts may edit one check differently.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Links(BTreeMap<ServiceCheck, Vec<ServiceCheck>>);

impl Links {
    fn of(&self, check: &ServiceCheck) -> &[ServiceCheck] {
        self.0.get(check).map_or(&[], Vec::as_slice)
    }

    fn add(&mut self, from: &ServiceCheck, to: &ServiceCheck) {
        self.0.entry(from.clone()).or_default().push(to.clone());
    }

    fn remove(&mut self, from: &ServiceCheck, to: &ServiceCheck) {
        let mut rest = self.0.remove(from).unwrap_or_default();
        rest.retain(|other| other != to);
        if !rest.is_empty() {
            self.0.insert(from.clone(), rest);
        }
    }

    /// The forms that a check leads to, the nearest first. It stops short of any that `is_apart`.
    pub(crate) fn follow(
        &self,
        check: &ServiceCheck,
        is_apart: impl Fn(&ServiceCheck) -> bool,
    ) -> Vec<&ServiceCheck> {
        let mut forms: Vec<&ServiceCheck> = Vec::new();
        let (mut next, mut followed) = (self.of(check), 0);
        loop {
            for form in next {
                let is_new = form != check && !forms.contains(&form);
                if forms.len() < FORMS_MAX && is_new && !is_apart(form) {
                    forms.push(form);
                }
            }
            let Some(form) = forms.get(followed) else { return forms };
            next = self.of(form);
            followed += 1;
        }
    }
}
