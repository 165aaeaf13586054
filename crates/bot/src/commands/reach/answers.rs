//! `canary-bot reach`: the rules in force, the rule that decides a pair, and rules that fit the
//! network.

use std::io::{self, Write};

use canary_client::{AskError, Client, Reply};
use canary_core::reach::Rule;
use canary_core::{Labels, NodeName};
use canary_insight::format;
use canary_insight::reach::{LabelledNode, suggest};
use canary_net::url::query;
use canary_queries::json::{Column, Matrix, PairRules, Reach, RulesState};
use serde_json::{Value, json};

use crate::lookup::{meant, node_names};
use crate::render::list::{Form, List};
use crate::render::short_names::folded;
use crate::text::{printable, some_of};

pub(super) const PATH: &str = "/api/v2/reach";

/// Writes a table of the rules, and their problems.
pub(crate) fn write_rules(
    RulesState { rules, problems }: &RulesState,
    room: Option<usize>,
    out: &mut impl Write,
) -> io::Result<()> {
    let mut text = String::new();
    if rules.is_empty() {
        text += "This node has no reachability rules, so every path must work.\n\
            If some are blocked by design, run `canary-bot reach suggest` for rules that fit.\n";
    } else {
        let columns = &["KIND", "RULE", "PATHS", "OK", "BROKEN", "NOT MEASURED", "UNTESTABLE"];
        let rows = rules.iter().map(|of| {
            let counts = [of.pairs, of.holding, of.broken, of.not_measured, of.untestable];
            let mut row = vec![of.kind.clone(), of.rule.clone()];
            row.extend(counts.map(|count| count.to_string()));
            row
        });
        List::of(columns, rows, Vec::new()).write(Form::Table, room, out)?;
        if problems.is_empty() {
            text += "\nproblems   none\n";
        }
    }
    if !problems.is_empty() {
        text += "\n";
    }
    for problem in problems {
        text += &format!("problem    {}\n", printable(problem));
    }
    out.write_all(folded(&text, room).as_bytes())
}

/// The rules for both directions between two nodes.
#[derive(Debug)]
pub(crate) struct Decision {
    pub(crate) text: String,
    pub(crate) json: Value,
}

impl Decision {
    pub(crate) async fn of(server: &Client, [one, other]: [String; 2]) -> Result<Self, AskError> {
        let nodes = node_names(server).await?;
        let (one, other) = (meant(&nodes, one)?, meant(&nodes, other)?);
        let mut decision = Self { text: String::new(), json: json!({}) };
        for (key, source, target) in [("there", &one, &other), ("back", &other, &one)] {
            let pair = [("source", Some(source.as_str())), ("target", Some(target.as_str()))];
            let mut reply: Reply<Reach> = server.reply(&query(PATH, &pair)).await?;
            let pair =
                reply.shape.pair.ok_or_else(|| server.unreadable("the pair field is missing"))?;
            decision.text += &format!("{}\n", printable(&sentence(&pair)));
            decision.json[key] = reply.json["pair"].take();
        }
        Ok(decision)
    }
}

fn sentence(PairRules { source, target, need, decided_by, further_rules }: &PairRules) -> String {
    let why = match (need.as_str(), decided_by) {
        ("forbidden", Some(rule)) => format!(" by the never rule '{rule}'"),
        (_, Some(rule)) => format!(" by the reach rule '{rule}'"),
        ("required", None) => ": there are no reach rules, so every path must work".to_owned(),
        (_, None) => ": no reach rule matches it".to_owned(),
    };
    let mut text = format!("{source} → {target} is {}{why}.", need.replace('_', " "));
    for additional in further_rules {
        text += &format!(" The {} rule '{}' also applies.", additional.kind, additional.rule);
    }
    text
}

/// Reach rules that require exactly the pairs that work now.
#[derive(Debug, Default)]
pub(crate) struct Suggestion {
    pub(crate) rules: Vec<Rule>,
    /// Sentences for the person who checks the rules.
    pub(crate) notes: Vec<String>,
    /// Whether the results are too few for a final answer.
    pub(crate) is_incomplete: bool,
}

impl Suggestion {
    pub(crate) async fn of(server: &Client) -> Result<Self, AskError> {
        // A bot that is too old for rules has a matrix, too, but would refuse the suggested flags.
        let Reach { state, .. } = server.get(PATH).await?;
        let matrix: Matrix = server.get("/api/v2/matrix").await?;
        let (mut present, mut absent) = (Vec::new(), Vec::new());
        for (index, Column { name, state, visible, labels }) in matrix.head.nodes.iter().enumerate()
        {
            if !visible || state == "dead" {
                absent.push(name.clone());
                continue;
            }
            let name = name.parse::<NodeName>().map_err(|why| server.unreadable(why))?;
            let labels = Labels::new(labels.clone()).map_err(|why| server.unreadable(why))?;
            present.push(Present { index, name, labels });
        }
        let mut suggestion = Self::fitting(&present, &matrix, !state.rules.is_empty());
        if !absent.is_empty() {
            let note =
                format!("Left out because they're dead or not visible: {}.", some_of(&absent));
            suggestion.notes.insert(0, note);
        }
        Ok(suggestion)
    }

    fn fitting(present: &[Present], matrix: &Matrix, has_rules: bool) -> Self {
        let state = |source: usize, target: usize| {
            let row = matrix.rows.get(present[source].index);
            row.and_then(|row| row.states.get(present[target].index)).map_or("unknown", |of| &**of)
        };
        let (mut all, mut working, mut unmeasured) = (0, 0, 0);
        for source in 0..present.len() {
            for target in (0..present.len()).filter(|target| *target != source) {
                all += 1;
                working += usize::from(state(source, target) == "ok");
                unmeasured += usize::from(matches!(state(source, target), "unknown" | "stale"));
            }
        }
        let (mut rules, mut notes) = (Vec::new(), Vec::new());
        if has_rules {
            notes.push(
                "This node already has reachability rules. Paths they don't require aren't \
                 measured, so they count as not working."
                    .to_owned(),
            );
        }
        if unmeasured > 0 {
            notes.push(format!(
                "No results yet for {unmeasured} of {all} paths. They count as not working, so try \
                 again in a minute."
            ));
        }
        if working == 0 {
            notes.push("No paths are working, so there are no rules to suggest.".to_owned());
        } else if working == all {
            notes.push(format!("All {all} paths work, so you don't need any rules."));
        } else {
            let nodes =
                present.iter().map(|of| LabelledNode { name: &of.name, labels: &of.labels });
            let nodes: Vec<_> = nodes.collect();
            let cover = suggest(&nodes, |source, target| state(source, target) == "ok");
            if cover.left_out > 0 {
                notes.push(format!(
                    "Left out {} that would need too many rules. Add labels to the nodes, such as \
                     --label role=hub.",
                    format::count(cover.left_out, "working path")
                ));
            }
            notes.push(format!(
                "{working} of {all} paths work. Review these rules before you roll them out to all \
                 nodes: a path that's blocked by mistake looks the same as one that's blocked by \
                 design."
            ));
            rules = cover.rules;
        }
        Self { rules, notes, is_incomplete: working == 0 || unmeasured > 0 }
    }

    pub(crate) fn json(&self) -> Value {
        let rules: Vec<_> = self.rules.iter().map(ToString::to_string).collect();
        json!({ "reach": rules, "complete": !self.is_incomplete, "notes": self.notes })
    }
}

/// A node whose results are current.
struct Present {
    /// Its row and its column in the matrix.
    index: usize,
    name: NodeName,
    labels: Labels,
}
