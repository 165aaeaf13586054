//! Finds the ways in which a new revision would make the mesh hear less.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::reach::{Need, Rules};
use canary_core::{CheckEdit, CheckList, NodeName, Record, ServiceCheck, Snapshot};
use canary_delivery::alerts::{AlertReceiver, receiver_label};
use canary_insight::format::list;
use canary_insight::rollout;
use canary_insight::silences::covers_node;
use canary_mesh_file::Document;
use canary_net::Live;
use canary_node::CheckSetting;

use crate::entries::Entries;
use crate::identity::Identity as _;
use crate::local::Local;
use crate::merge::{Merged, check_labels};

/// What is probably a mistake in a revision.
#[derive(Debug, Default)]
pub struct Risks {
    pub warnings: Vec<String>,
    /// The names that the administrator has to confirm. A problem that the previous revision had
    /// too only gets its warning.
    pub to_confirm: BTreeSet<String>,
}

impl Risks {
    /// Compares the revision in force with a new one, as this bot sees the mesh.
    pub fn of(old: &Document, new: &Document, local: &Local, snapshot: &Snapshot) -> Self {
        let edit = Edit::new(old, new, local, snapshot);
        let mut risks = Self::default();
        if new.is_empty() && !old.is_empty() {
            risks.add("the file is empty, so it removes everything".to_owned(), ["everything"]);
        }
        risks.add_removed_receivers(&edit);
        risks.add_edited_receivers(&edit);
        risks.add_removed_failures(&edit);
        risks.add_checks_without_nodes(&edit);
        risks.add_unmatched_names(&edit);
        if new.reach != old.reach {
            risks.add_split(&edit);
        }
        risks.add_double_receivers(&edit);
        risks
    }

    fn add(&mut self, warning: String, to_confirm: impl IntoIterator<Item: ToString>) {
        self.warnings.push(warning);
        self.to_confirm.extend(to_confirm.into_iter().map(|name| name.to_string()));
    }

    fn add_removed_receivers(&mut self, edit: &Edit<'_>) {
        let mut removed = Vec::from_iter(&edit.old.receivers);
        let mut added = Vec::from_iter(&edit.new.receivers);
        // The names come first, because two receivers may swap their destinations.
        for is_same in [has_same_name, AlertReceiver::is_equal, AlertReceiver::is_same] {
            removed.retain(|old| {
                let successor = added.iter().position(|new| is_same(old, new));
                successor.map(|at| added.remove(at)).is_none()
            });
        }
        for receiver in removed {
            let title = receiver.name().unwrap_or_else(|| receiver.url().to_string());
            self.add(format!("the receiver {title} would get no more alerts"), [title]);
        }
    }

    fn add_edited_receivers(&mut self, edit: &Edit<'_>) {
        let outdated = rollout::awaiting_upgrade(edit.snapshot);
        for new in edit.new.receivers.iter().filter(|_| !outdated.is_empty()) {
            let mut namesakes = edit.old.receivers.iter().filter(|old| has_same_name(old, new));
            if namesakes.any(|old| !old.has_destination_of(new)) {
                self.warnings.push(format!(
                    "{} has changed, and 0.6.0 may end its open alerts too early; if it has any, \
                     upgrade {} first",
                    receiver_label(new),
                    list(&outdated)
                ));
            }
        }
    }

    fn add_removed_failures(&mut self, edit: &Edit<'_>) {
        let mut failing = edit.snapshot.checks();
        failing.retain(|_, by| by.results.iter().any(|(_, result)| result.state.is_failed()));
        let failing = BTreeSet::from_iter(failing.keys().map(ServiceCheck::title));
        let mut removed = BTreeSet::from_iter(checks(&edit.old).map(title));
        for kept in edit.predecessors.values() {
            removed.remove(kept.as_str());
        }
        for title in removed.intersection(&failing) {
            self.add(format!("the check {title} is failing, and would be removed"), [title]);
        }
    }

    fn add_checks_without_nodes(&mut self, edit: &Edit<'_>) {
        let (before, after) = (edit.without_nodes(&edit.old), edit.without_nodes(&edit.new));
        if after.is_empty() {
            return;
        }
        let checks = list(after.iter().map(|title| format!("check {title}")));
        let new = after.iter().filter(|title| {
            edit.predecessors.get(**title).is_none_or(|old| !before.contains(old.as_str()))
        });
        self.add(
            format!("no node would run {checks}, because `from` doesn't match any name or label"),
            new,
        );
    }

    fn add_unmatched_names(&mut self, edit: &Edit<'_>) {
        let (before, after) = (edit.unmatched_names(&edit.old), edit.unmatched_names(&edit.new));
        if after.is_empty() {
            return;
        }
        let names = list(&after);
        self.add(
            format!(
                "no node or check matches {names}; check the spelling in only, except and covers"
            ),
            after.difference(&before),
        );
    }

    fn add_split(&mut self, edit: &Edit<'_>) {
        let mesh = Entries { rules: edit.new.rules.clone(), ..Entries::default() };
        let rules = Merged::new(edit.local.clone(), mesh, None).rules;
        let apart = apart(&rules, edit.snapshot);
        if !apart.is_empty() {
            let (me, others) = (&edit.snapshot.me.name, list(apart));
            self.add(
                format!(
                    "the reach rules would split the mesh: nothing connects {me} with {others}"
                ),
                ["reach"],
            );
        }
    }

    /// A slip in a secret URL turns a receiver that should move into a second one.
    fn add_double_receivers(&mut self, edit: &Edit<'_>) {
        for own in &edit.local.receivers {
            let mut at_same_server = Vec::from_iter(&edit.new.receivers);
            at_same_server.retain(|of| of.url().authority() == own.url().authority());
            if !at_same_server.is_empty() && !at_same_server.iter().any(|of| own.is_same(of)) {
                self.warnings.push(format!(
                    "{} also has the local receiver {}, whose URL or secret isn't in the file; if \
                     that's a mistake, it will be notified twice",
                    edit.snapshot.me.name,
                    receiver_label(own)
                ));
            }
        }
    }
}

/// Two revisions, and the mesh that they're for.
struct Edit<'a> {
    old: Entries,
    new: Entries,
    local: Entries,
    /// For the title of each check that stays, its title so far.
    predecessors: BTreeMap<String, String>,
    snapshot: &'a Snapshot,
}

impl<'a> Edit<'a> {
    fn new(old: &Document, new: &Document, local: &Local, snapshot: &'a Snapshot) -> Self {
        let [old, new] = [old, new].map(|document| Entries::of(document, Some(&snapshot.me)));
        let (predecessors, local) = (predecessors(&old, &new), local.entries(&Live::default()));
        Self { old, new, local, predecessors, snapshot }
    }

    /// The titles of the checks that no node would run. A node that's down counts, but an old (Go)
    /// bot doesn't.
    fn without_nodes<'e>(&self, file: &'e Entries) -> BTreeSet<&'e str> {
        let mut runners = Vec::from_iter(self.snapshot.nodes());
        runners.retain(|member| member.takes_part);
        let others = file.other_checks.iter();
        let unmatched =
            others.filter(|check| !runners.iter().any(|member| check.runs_on(&member.record)));
        unmatched.map(title).collect()
    }

    /// The values of `only`, `except` and `covers` that match no node or check while this file is in
    /// force, such as `team=bda`.
    fn unmatched_names(&self, file: &Entries) -> BTreeSet<String> {
        let mut names = BTreeSet::from_iter(file.windows.iter().flat_map(|of| &of.covers).cloned());
        for receiver in file.receivers.iter().chain(&self.local.receivers) {
            let selection = receiver.selection();
            names.extend(selection.only.into_iter().chain(selection.except));
        }
        let labels = check_labels(&self.local.checks, file);
        // The other running checks are local or discovered ones, which no file removes.
        let of_old_file = BTreeSet::from_iter(checks(&self.old).map(title));
        let mut running = self.snapshot.checks();
        running.retain(|check, _| !of_old_file.contains(check.title()));
        names.retain(|name| {
            !self.nodes().any(|node| covers_node(name, node))
                && !labels.checks().chain(running.keys()).any(|check| labels.matches(name, check))
        });
        names
    }

    fn nodes(&self) -> impl Iterator<Item = &Record> {
        self.snapshot.nodes().map(|member| &*member.record).chain([&*self.snapshot.me])
    }
}

fn has_same_name(one: &AlertReceiver, other: &AlertReceiver) -> bool {
    one.name().is_some() && one.name() == other.name()
}

fn checks(file: &Entries) -> impl Iterator<Item = &CheckSetting> {
    file.checks.iter().chain(&file.other_checks)
}

fn title(check: &CheckSetting) -> &str {
    check.check().title()
}

fn predecessors(old: &Entries, new: &Entries) -> BTreeMap<String, String> {
    let [mut removed, after] = [old, new].map(|file| check_labels(&[], file).list());
    let (mut predecessors, mut added) = (BTreeMap::new(), CheckList::new());
    for (check, hidden) in after {
        if removed.remove(&check).is_some() {
            predecessors.insert(check.title().to_owned(), check.title().to_owned());
        } else {
            added.insert(check, hidden);
        }
    }
    for CheckEdit { old, new } in CheckEdit::take_from(&mut removed, &mut added) {
        predecessors.insert(new.title().to_owned(), old.title().to_owned());
    }
    predecessors
}

/// The live nodes that no chain of required paths connects with this one.
fn apart<'a>(rules: &Rules, snapshot: &'a Snapshot) -> Vec<&'a NodeName> {
    let mut by_role: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for member in snapshot.present() {
        by_role.entry(rules.role(&member.record)).or_default().push(&member.record.name);
    }
    let mut connected = vec![rules.role(&snapshot.me)];
    while let Some(own) = connected.pop() {
        by_role.retain(|other, _| {
            let is_linked =
                [rules.need(&own, other), rules.need(other, &own)].contains(&Need::Required);
            connected.extend(is_linked.then(|| other.clone()));
            !is_linked
        });
    }
    by_role.into_values().flatten().collect()
}
