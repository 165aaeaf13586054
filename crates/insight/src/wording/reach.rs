//! The sentences about rules, and about failing pairs that no single cause fits.

use std::time::Duration;

use canary_core::reach::{Rule, Side};

use super::pairs::how_they_fail;
use super::sentence::Draft;
use crate::format::{
    capitalized, count, inflect, list, list_and_more, rounded_percent, two_digits,
};
use crate::read::NamedPair;
use crate::types::facts::reach::{Breaches, Exceeded, Excess, Pattern, ReachProblem, RuleProblem};

/// The most pairs that one line of evidence lists.
const PAIRS_LISTED: usize = 12;

/// The advice about pairs that have never worked, in a mesh without rules.
const MAY_BE_DESIGN: &str = "open the firewall or, if this is intended, describe your network \
                             with --reach or --never (`canary-bot reach suggest` drafts the rules)";
/// The same in a mesh with rules.
const MAY_BE_WRONG_RULE: &str =
    "your reachability rules require these paths, so open the firewall or correct the rules";

pub(super) fn describe(problem: &ReachProblem) -> Draft {
    match problem {
        ReachProblem::Breaches(breaches) => describe_breaches(breaches),
        ReachProblem::Excess(excess) => describe_excess(excess),
    }
}

fn describe_breaches(breaches: &Breaches) -> Draft {
    let Breaches { rule, port, listed, open, closed } = breaches;
    let NamedPair { source, target } = &listed[0];
    let rule = match rule {
        Some(rule) => format!("the --never rule {}", quoted(rule)),
        None => "one of its own --never rules".to_owned(),
    };
    let mut draft = Draft::new(
        format!("{source} has been able to connect to {target}"),
        format!("That violates {rule}. Check the firewall between them"),
    );
    let more = (*open > 1).then(|| format!("{} in total", count(*open, "open path")));
    let details: Vec<_> = port.map(|port| format!("port {port}")).into_iter().chain(more).collect();
    draft.detail = details.join(", ");
    draft.evidence.push(format!("open paths: {}", pairs(listed, *open)));
    draft.evidence.push(format!(
        "{} covered by the rule {} blocked",
        count(*closed, "path"),
        are(*closed)
    ));
    draft
}

fn describe_excess(Excess { rule, exceeded, listed, all }: &Excess) -> Draft {
    let way = match &listed[..] {
        [NamedPair { source, target }] => format!("from {source} to {target}"),
        _ => format!("on {} of {all} paths", listed.len()),
    };
    let head = match exceeded {
        Exceeded::Rtt(rtt) => {
            format!("Round trips {way} have been taking about {}", exact_time(*rtt))
        }
        Exceeded::Loss(share) => {
            let lost = rounded_percent(two_digits(share * 100.0));
            format!("About {lost} of packets {way} have been lost")
        }
    };
    Draft::new(
        head,
        format!(
            "That exceeds the limit in the reachability rule {}. Check the links involved",
            quoted(rule)
        ),
    )
    .with_evidence(format!("affected paths: {}", pairs(listed, listed.len())))
}

pub(super) fn describe_pattern(pattern: &Pattern) -> Draft {
    let Pattern { failing, all, .. } = *pattern;
    let mut parts: Vec<_> = pattern.parts.iter().map(way).collect();
    if pattern.left_out > 0 {
        parts.push(format!("and {}", count(pattern.left_out, "more path")));
    }
    let have = inflect(failing, "has", "have");
    let state = if pattern.never_worked { "never worked" } else { "been failing" };
    let mut draft = Draft::new(
        format!("{failing} of {all} paths {have} {state}"),
        format!("This affects connections {}", parts.join(", ")),
    );
    draft.has_since = !pattern.never_worked;
    draft.append(match pattern.never_worked {
        true => capitalized(never_worked_advice(pattern.has_rules).to_owned()),
        false => "No single cause fits. Check for a new firewall rule or a route change".to_owned(),
    });
    draft.with_evidence(how_they_fail(&pattern.failures))
}

/// Says that the pairs of one cause have never worked.
pub(super) fn add_never_worked(has_rules: bool, draft: &mut Draft) {
    draft.append("These connections haven't worked since their bots started");
    draft.evidence.push(never_worked_advice(has_rules).to_owned());
}

fn never_worked_advice(has_rules: bool) -> &'static str {
    if has_rules { MAY_BE_WRONG_RULE } else { MAY_BE_DESIGN }
}

/// The pairs of a rule, such as `from tier=db to all nodes`.
fn way(rule: &Rule) -> String {
    match rule.sides() {
        None => format!("within each {}", rule.same_key().unwrap_or_default()),
        Some([one, other]) if one == other => format!("among {}", side_name(one)),
        Some([one, other]) if rule.is_both_ways() => {
            format!("between {} and {}", side_name(one), side_name(other))
        }
        Some([from, to]) => format!("from {} to {}", side_name(from), side_name(to)),
    }
}

fn side_name(side: &Side) -> String {
    if *side == Side::All { "all nodes".to_owned() } else { side.to_string() }
}

/// A rule in the text of an incident. Chat services take `<` and `>` for markup, and rules may have
/// these arrows as well.
fn quoted(rule: &Rule) -> String {
    format!("'{rule}'").replace("<->", "↔").replace("->", "→")
}

/// The first of so many pairs in `all`.
fn pairs(listed: &[NamedPair], all: usize) -> String {
    let shown = listed.iter().take(PAIRS_LISTED);
    let shown: Vec<_> = shown.map(|pair| format!("{} → {}", pair.source, pair.target)).collect();
    list_and_more(&shown, all.saturating_sub(shown.len()))
}

/// A limit may be below a millisecond.
fn exact_time(time: Duration) -> String {
    format!("{} ms", two_digits(time.as_secs_f64() * 1000.0))
}

fn are(number: usize) -> &'static str {
    inflect(number, "is", "are")
}

/// A mistake in the rules, and how to correct it.
pub(crate) fn problem(problem: &RuleProblem) -> String {
    match problem {
        RuleProblem::Split { me, apart, left } if left.is_empty() => format!(
            "The reachability rules split the mesh: no required path leads from {me} to {}. Add a \
             rule, correct their labels, or remove them with `canary-bot forget`.",
            list(apart)
        ),
        RuleProblem::Split { me, apart, left } => format!(
            "{me} is cut off from {}, because {} left the mesh and the reachability rules allow no other path.",
            list(apart),
            list(left)
        ),
        RuleProblem::Differ { me, has_rules, differing } => {
            let have = inflect(differing.len(), "has", "have");
            let difference = match has_rules {
                true => format!("different reachability rules from {me}"),
                false => format!("reachability rules, but {me} has none"),
            };
            format!("{} {have} {difference}. Give all bots the same rules.", list(differing))
        }
        RuleProblem::TooOld(old) => format!(
            "{} {} too old to support reachability rules, and {} to every node. Upgrade {}.",
            list(old),
            are(old.len()),
            inflect(old.len(), "connects", "connect"),
            inflect(old.len(), "it", "them")
        ),
        RuleProblem::Unmatched { rule, side } => format!(
            "The --{} rule '{rule}' has no effect: no node matches {side}.",
            rule.kind().as_str()
        ),
    }
}
