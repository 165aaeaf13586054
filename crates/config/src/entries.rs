//! The settings that change while a bot runs, and how its own combine with those of the mesh file.

use std::collections::BTreeSet;

use canary_alerts::{RECEIVERS_MAX, Window};
use canary_core::limits::MESH_FILE_CHECKS_MAX;
use canary_core::reach::{Rule, RuleKind, Rules, Side};
use canary_core::{CheckLabels, Record, Snapshot, stable_hash};
use canary_delivery::alerts::watchdog::Watchdog;
use canary_delivery::alerts::{AlertReceiver, receiver_label};
use canary_insight::silences::covers_node;
use canary_mesh_file::{Document, Entry};
use canary_net::files;
use canary_node::CheckSetting;

use crate::identity::Identity;
use crate::subject::{self, Subject};
use crate::windows::{WINDOWS_MAX, window};

/// Every bot compiles each of them when a file arrives.
const EXPRESSIONS_MAX: usize = 256;

/// Checks, receivers, a watchdog and reachability rules.
#[derive(Clone, Debug, Default)]
pub struct Entries {
    pub(crate) checks: Vec<CheckSetting>,
    /// Each is a single receiver.
    pub receivers: Vec<AlertReceiver>,
    pub(crate) watchdog: Option<Watchdog>,
    pub(crate) rules: Vec<Rule>,
    pub(crate) windows: Vec<Window>,
    /// The checks of the mesh file that only other nodes run.
    pub(crate) other_checks: Vec<CheckSetting>,
    /// The different values of the option `matches` among the checks from the mesh file.
    pub(crate) expressions: BTreeSet<String>,
}

impl Entries {
    /// The entries of a valid mesh file for one node. The rules don't depend on the node.
    pub fn of(document: &Document, node: Option<&Record>) -> Self {
        let mut entries = Self::default();
        let checks = document.checks.iter().filter(|_| node.is_some());
        let all = checks
            .map(|check| (Subject::Check, check))
            .chain(document.windows.iter().map(|window| (Subject::Maintenance, window)))
            .chain(document.receivers.iter().map(|receiver| (Subject::Receiver, receiver)))
            .chain(document.watchdog.iter().map(|watchdog| (Subject::Watchdog, watchdog)));
        for (subject, entry) in all {
            // The whole file was validated when it arrived.
            let _ = entries.add(subject, entry);
        }
        let others =
            entries.checks.extract_if(.., |check| node.is_none_or(|of| !check.runs_on(of)));
        entries.other_checks = others.collect();
        entries.rules = rules(document).flatten().collect();
        entries
    }

    /// Adds an entry of the mesh file, and returns warnings about it.
    pub(crate) fn add(&mut self, subject: Subject, entry: &Entry) -> Result<Vec<String>, String> {
        // The administrator configures the bots, but can't make them send their hosts' files
        // anywhere.
        let mut named = entry.options.iter().filter(|(name, _)| name.ends_with("-file"));
        let has_path =
            named.any(|(_, values)| values.iter().any(|of| !files::is_embedded(of.text.reveal())));
        let has_odd_name = entry.options.keys().any(|name| name.contains(['&', '#', '=']));
        if has_path || entry.address.text.reveal().contains('#') || has_odd_name {
            return Err("it names a file instead of containing it".to_owned());
        }
        let definition = subject::definition(entry);
        match subject {
            Subject::Check => {
                self.expressions.extend(entry.option("matches").map(str::to_owned));
                if self.expressions.len() > EXPRESSIONS_MAX {
                    return Err(format!(
                        "a file can have {EXPRESSIONS_MAX} different regular expressions; use \
                         contains"
                    ));
                }
                let check = crate::parse::check(&definition)?;
                let warnings = check.review()?;
                self.checks.push(check);
                Ok(warnings)
            }
            Subject::Receiver => {
                let receiver =
                    AlertReceiver::new(&definition).map_err(|error| error.to_string())?;
                let warnings = receiver.review(false)?;
                let receiver = receiver.identified(None);
                if self.receivers.iter().any(|of| of.is_equal(&receiver)) {
                    return Err("it's in the file twice; remove one of them".to_owned());
                }
                self.receivers.push(receiver);
                Ok(warnings)
            }
            Subject::Watchdog => {
                let watchdog = Watchdog::new(&definition).map_err(|error| error.to_string())?;
                self.watchdog.insert(watchdog).review()
            }
            Subject::Maintenance => {
                self.windows.push(window(entry)?);
                Ok(Vec::new())
            }
        }
    }
}

/// The nodes that a check's `from` names.
pub struct Selection(Vec<Side>);

impl Selection {
    pub fn of(check: &Entry) -> Self {
        Self(check.option("from").filter_map(Side::parse).collect())
    }

    pub fn has(&self, node: &Record) -> bool {
        self.0.is_empty() || self.0.iter().any(|side| side.has(node))
    }
}

/// The checks that none of these nodes would run, such as `check printer`.
pub fn unmatched(document: &Document, nodes: &[&Record]) -> Vec<String> {
    let mut unmatched = Vec::new();
    for check in &document.checks {
        let selection = Selection::of(check);
        if !nodes.iter().any(|node| selection.has(node)) {
            unmatched.push(format!("check {}", check.title));
        }
    }
    unmatched
}

fn rules(document: &Document) -> impl Iterator<Item = Result<Rule, String>> {
    let reach = document.reach.iter().map(|text| Rule::parse(RuleKind::Reach, text));
    let never = document.never.iter().map(|text| Rule::parse(RuleKind::Never, text));
    reach.chain(never).map(|rule| rule.map_err(|why| why.to_string()))
}

/// Says why the bots can't use a mesh file.
pub fn validate(document: &Document) -> Result<(), String> {
    let mut all = Entries::default();
    for (subject, entries, count_max) in [
        (Subject::Check, &document.checks[..], MESH_FILE_CHECKS_MAX),
        (Subject::Receiver, &document.receivers, RECEIVERS_MAX),
        (Subject::Watchdog, document.watchdog.as_slice(), 1),
        (Subject::Maintenance, &document.windows, WINDOWS_MAX),
    ] {
        let noun = subject.name();
        if entries.len() > count_max {
            return Err(format!("it has {} {noun}s, but the limit is {count_max}", entries.len()));
        }
        let mut titles = BTreeSet::new();
        for entry @ Entry { title, .. } in entries {
            let added = all.add(subject, entry);
            added.map_err(|why| format!("the {noun} {title} is invalid: {why}"))?;
            // The webhooks of one chat tool all look the same without their secret paths.
            let may_repeat = subject == Subject::Receiver && entry.option("name").next().is_none()
                || subject == Subject::Maintenance;
            if !titles.insert(title) && !may_repeat {
                return Err(format!("two {noun}s are called {title}; give each its own name"));
            }
        }
    }
    verify_filters(all.receivers.iter())?;
    let rules = rules(document).collect::<Result<Vec<_>, _>>()?;
    Rules::new(rules).map(drop).map_err(|why| why.to_string())
}

/// Says so if some failures would reach none of the receivers, or if two filters share a
/// destination. It couldn't tell their alerts apart, so one could resolve the other's.
pub(crate) fn verify_filters<'a>(
    receivers: impl Iterator<Item = &'a AlertReceiver>,
) -> Result<(), String> {
    let all = Vec::from_iter(receivers);
    let mut filtered = all.clone();
    filtered.retain(|receiver| !receiver.selection().is_everything());
    if !all.is_empty() && filtered.len() == all.len() {
        return Err("every receiver has only or except, so some alerts would reach nobody; add \
                    one that has neither"
            .to_owned());
    }
    for receiver in filtered {
        if all.iter().filter(|other| other.has_destination_of(receiver)).count() > 1 {
            return Err(format!(
                "{} has a filter, but shares its destination with another receiver; combine them \
                 into one",
                receiver_label(receiver)
            ));
        }
    }
    Ok(())
}

/// The values of `only`, `except` and `covers` that match no node or check, such as `team=bda`.
pub fn unmatched_names(
    document: &Document,
    snapshot: &Snapshot,
    nodes: &[&Record],
) -> BTreeSet<String> {
    let mesh = Entries::of(document, Some(&snapshot.me));
    let mut names = BTreeSet::from_iter(mesh.windows.iter().flat_map(|of| &of.covers).cloned());
    for selection in mesh.receivers.iter().map(AlertReceiver::selection) {
        names.extend(selection.only.into_iter().chain(selection.except));
    }
    let labels = check_labels(&[], &mesh);
    let running = snapshot.checks();
    names.retain(|name| {
        !nodes.iter().any(|node| covers_node(name, node))
            && !labels.checks().chain(running.keys()).any(|check| labels.matches(name, check))
    });
    names
}

/// A local check also has the labels of its counterpart in the mesh file, so that all bots agree.
fn check_labels(local: &[CheckSetting], mesh: &Entries) -> CheckLabels {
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
    labels
}

/// What a bot runs.
#[derive(Debug, Default)]
pub struct Merged {
    pub checks: Vec<CheckSetting>,
    pub receivers: Vec<AlertReceiver>,
    pub watchdog: Option<Watchdog>,
    pub rules: Rules,
    pub windows: Vec<Window>,
    pub check_labels: CheckLabels,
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
        let mut merged = Self { check_labels, windows: mesh.windows, ..Self::default() };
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
