//! Combines a bot's own entries with those of the mesh file, which is the lowest of all sources.

use std::collections::BTreeSet;

use canary_alerts::{RECEIVERS_MAX, Window};
use canary_core::reach::Rules;
use canary_core::{CheckLabels, Record, stable_hash};
use canary_delivery::alerts::AlertReceiver;
use canary_delivery::alerts::watchdog::Watchdog;
use canary_node::CheckSetting;

use crate::entries::{Entries, verify_filters};
use crate::identity::Identity as _;

/// What a bot runs.
#[derive(Debug, Default)]
pub struct Merged {
    pub checks: Vec<CheckSetting>,
    pub receivers: Vec<AlertReceiver>,
    pub watchdog: Option<Watchdog>,
    pub rules: Rules,
    pub windows: Vec<Window>,
    pub check_labels: CheckLabels,
    /// The checks of the mesh file that only other nodes run.
    pub other_checks: Vec<CheckSetting>,
    /// A digest of the local checks that the mesh file lacks. It should be the same on all hosts.
    pub local_checks: u32,
    /// The entries of the mesh file that lose to local ones, such as `check shop`.
    pub overridden: Vec<String>,
    /// Why some entries had to be left out.
    pub problems: Vec<String>,
}

impl Merged {
    /// An entry that's in both counts once. If the two differ, the local one wins. `node` is `None`
    /// before the bot has started, when only the rules matter.
    pub fn new(local: Entries, mesh: Entries, node: Option<&Record>) -> Self {
        let check_labels = check_labels(&local.checks, &mesh);
        let mut merged =
            Self { check_labels, windows: mesh.windows, problems: mesh.skipped, ..Self::default() };
        merged.other_checks = mesh.other_checks;
        merged.add_checks(local.checks, mesh.checks, node);
        merged.add_receivers(local.receivers, mesh.receivers);
        let watchdogs = local.watchdog.as_ref().zip(mesh.watchdog.as_ref());
        if watchdogs.is_some_and(|(local, mesh)| !local.has_destination_of(mesh)) {
            merged.overridden.push("watchdog".to_owned());
        }
        merged.watchdog = local.watchdog.or(mesh.watchdog);
        // Rules only make sense together, so a bot never runs some of the file's.
        merged.rules = match Rules::new(local.rules.iter().cloned().chain(mesh.rules)) {
            Ok(rules) => rules,
            Err(why) => {
                merged.problems.push(format!("the mesh file's rules are left out: {why}"));
                Rules::new(local.rules).unwrap_or_default()
            }
        };
        merged
    }

    fn add_checks(
        &mut self,
        local: Vec<CheckSetting>,
        mesh: Vec<CheckSetting>,
        node: Option<&Record>,
    ) {
        let mut only_local = local.clone();
        only_local.retain(|own| !mesh.iter().any(|theirs| own.is_equal(theirs)));
        self.local_checks = checks_digest(&only_local);
        self.checks = local;
        self.checks.retain(|check| node.is_some_and(|node| check.runs_on(node)));
        let locals = self.checks.len();
        let mut is_taken = vec![false; locals];
        for theirs in mesh {
            let title = theirs.check().title();
            let namesake = self.checks[..locals].iter().find(|own| own.check().title() == title);
            let same = (0..locals).find(|at| !is_taken[*at] && self.checks[*at].is_equal(&theirs));
            match (namesake, same) {
                (Some(own), _) if own.is_equal(&theirs) => {}
                (Some(_), _) => self.overridden.push(format!("check {title}")),
                // The check gains a name, or keeps the one that it has here.
                (None, Some(at)) => {
                    is_taken[at] = true;
                    if theirs.check().name().is_some() {
                        self.check_labels.remove(self.checks[at].check());
                        self.checks[at] = theirs;
                    }
                }
                (None, None) => self.checks.push(theirs),
            }
        }
        self.problems
            .extend(CheckSetting::verify_all(&self.checks).err().map(|why| why.to_string()));
    }

    fn add_receivers(&mut self, local: Vec<AlertReceiver>, mesh: Vec<AlertReceiver>) {
        self.receivers = local;
        let mut unmatched = Vec::from_iter(0..self.receivers.len());
        for theirs in mesh {
            let name = theirs.name();
            let found = unmatched.iter().position(|at| self.receivers[*at].is_same(&theirs));
            let Some(at) = found.map(|found| unmatched.remove(found)) else {
                self.receivers.push(theirs);
                continue;
            };
            let own = &mut self.receivers[at];
            if !own.is_equal(&theirs) {
                let title = name.unwrap_or_else(|| theirs.url().to_string());
                self.overridden.push(format!("receiver {title}"));
            } else if own.name().is_none() {
                *own = theirs;
            }
        }
        if self.receivers.len() > RECEIVERS_MAX {
            self.problems.push(format!(
                "there are {} receivers, but the limit is {RECEIVERS_MAX} per bot; remove some \
                 local ones",
                self.receivers.len()
            ));
            self.receivers.truncate(RECEIVERS_MAX);
        }
        if let Err(why) = verify_filters(self.receivers.iter()) {
            self.problems.push(format!("{why}. Until then, they all hear about everything"));
            self.receivers = self.receivers.drain(..).map(AlertReceiver::unfiltered).collect();
        }
    }
}

/// A local check also has the labels of its counterpart in the mesh file, so that all bots agree.
pub(crate) fn check_labels(local: &[CheckSetting], mesh: &Entries) -> CheckLabels {
    let mut labels = CheckLabels::default();
    for theirs in mesh.checks.iter().chain(&mesh.other_checks) {
        labels.add(theirs.check(), theirs.labels());
        for own in local.iter().filter(|own| own.is_same(theirs)) {
            labels.add(own.check(), theirs.labels());
            labels.add(theirs.check(), own.labels());
        }
    }
    for own in local {
        labels.add(own.check(), own.labels());
    }
    for setting in mesh.checks.iter().chain(&mesh.other_checks).chain(local) {
        labels.set_hidden(setting.check(), setting.hidden_digest());
    }
    labels
}

/// Their order, and the paths of their secret files, do not count.
fn checks_digest(checks: &[CheckSetting]) -> u32 {
    let texts: BTreeSet<_> = checks.iter().map(CheckSetting::compared_text).collect();
    // 0 sorts first, so a tie between bots with checks and bots without names the latter.
    match texts.is_empty() {
        true => 0,
        false => stable_hash(Vec::from_iter(texts).join("\n").bytes()) as u32,
    }
}

#[cfg(test)]
mod tests;
