//! The settings `reach` and `never`.

use canary_core::reach::{Rule, RuleKind, Rules};

use super::Parser;
use crate::sources::SettingError;

impl Parser<'_> {
    pub(super) fn rules(&mut self) -> Rules {
        let mut all = Vec::new();
        for kind in [RuleKind::Reach, RuleKind::Never] {
            let Some(given) = self.sources.get(kind.into()) else { continue };
            for text in &given.values {
                match Rule::parse(kind, text) {
                    Ok(rule) => all.push(rule),
                    Err(error) => {
                        let place = match self.sources.line_of(kind.into(), text) {
                            Some(line) => format!("{}, line {line}", given.origin),
                            None => given.origin.to_string(),
                        };
                        let problem = format!("{place}: {text:?} is invalid: {error}");
                        self.problems.push(SettingError(problem));
                    }
                }
            }
        }
        Rules::new(all).unwrap_or_else(|error| {
            self.problems.push(SettingError(format!("--reach and --never: {error}")));
            Rules::NONE
        })
    }
}
