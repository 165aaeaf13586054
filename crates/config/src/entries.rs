//! The settings that change while a bot runs, and how they're built from a mesh file.

use std::collections::BTreeSet;

use canary_alerts::Window;
use canary_core::Record;
use canary_core::reach::{Rule, RuleKind, Side};
use canary_delivery::alerts::watchdog::Watchdog;
use canary_delivery::alerts::{AlertReceiver, receiver_label};
use canary_mesh_file::{Document, Entry};
use canary_net::files;
use canary_node::CheckSetting;

use crate::identity::Identity as _;
use crate::subject::{self, Subject};
use crate::windows::window;

/// Every bot compiles each of them when a file arrives.
const EXPRESSIONS_MAX: usize = 256;
/// One cause often affects thousands of generated entries, and each gets a line in the log.
const SKIPPED_NAMED_MAX: usize = 20;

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
    /// Why some entries of the mesh file are missing here.
    pub(crate) skipped: Vec<String>,
}

impl Entries {
    /// The entries of a mesh file for one node, without those that this bot can't run. The file may
    /// come from another release. The rules don't depend on the node.
    pub fn of(document: &Document, node: Option<&Record>) -> Self {
        let mut entries = Self::default();
        for subject in Subject::ALL {
            if subject != Subject::Check || node.is_some() {
                entries.add_all(subject, subject.entries(document), node);
            }
        }
        let others =
            entries.checks.extract_if(.., |check| node.is_none_or(|of| !check.runs_on(of)));
        entries.other_checks = others.collect();
        for rule in rules(document) {
            match rule {
                Ok(rule) => entries.rules.push(rule),
                Err(why) => entries.skip("a reachability rule", &why),
            }
        }
        entries
    }

    fn add_all(&mut self, subject: Subject, all: &[Entry], node: Option<&Record>) {
        let (noun, count_max) = (subject.name(), subject.count_max());
        if all.len() > count_max {
            self.skip(&format!("some {noun}s"), &format!("the limit is {count_max}"));
        }
        for entry in all.iter().take(count_max) {
            let Err(why) = self.add(subject, entry) else { continue };
            if subject != Subject::Check || node.is_some_and(|node| Selection::of(entry).has(node))
            {
                self.skip(&format!("the {}", subject.label(entry)), &why);
            }
        }
    }

    fn skip(&mut self, what: &str, why: &str) {
        if self.skipped.len() < SKIPPED_NAMED_MAX {
            self.skipped.push(format!("skipping {what} in the mesh file: {why}"));
        }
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
                let mut new = BTreeSet::from_iter(entry.option("matches").map(str::to_owned));
                new.retain(|expression| !self.expressions.contains(expression));
                if self.expressions.len() + new.len() > EXPRESSIONS_MAX {
                    return Err(format!(
                        "a file can have {EXPRESSIONS_MAX} different regular expressions; use \
                         contains"
                    ));
                }
                self.expressions.extend(new);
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
                let warnings = watchdog.review()?;
                self.watchdog = Some(watchdog);
                Ok(warnings)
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

pub(crate) fn rules(document: &Document) -> impl Iterator<Item = Result<Rule, String>> {
    let reach = document.reach.iter().map(|text| Rule::parse(RuleKind::Reach, text));
    let never = document.never.iter().map(|text| Rule::parse(RuleKind::Never, text));
    reach.chain(never).map(|rule| rule.map_err(|why| why.to_string()))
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
