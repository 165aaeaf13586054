//! Reads `mesh.toml` on the administrator's machine.

use std::collections::BTreeSet;
use std::path::Path;

use canary_core::reach::{Rule, RuleKind};
use canary_mesh_file::{Document, Entry, UNPACKED_BYTES_MAX};
use canary_net::options::did_you_mean;
use toml::de::{DeTable, DeValue};

use crate::entries::Entries;
use crate::flags::Key;
use crate::review;
use crate::sources::{SettingError, file};
use crate::subject::Subject;
use crate::tables::Resolver;
use crate::variables::Variables;

/// The keys at the top of the file.
const KEYS: [&str; 6] = ["check", "receiver", "maintenance", "watchdog-url", "reach", "never"];
/// One mistake often repeats throughout a generated file.
const PROBLEMS_MAX: usize = 20;

/// A valid mesh file.
#[derive(Debug, Default)]
pub struct MeshFile {
    pub document: Document,
    /// What is valid, but probably not intended.
    pub warnings: BTreeSet<String>,
}

/// Reads the file, its variables and the files that it names, or returns everything that's wrong.
pub fn read(path: &Path, variables: Variables<'_>) -> Result<MeshFile, Vec<SettingError>> {
    let located = |what: String| SettingError(format!("{} {what}", path.display()));
    let text =
        file::read_up_to(path, UNPACKED_BYTES_MAX as u64).map_err(|why| vec![located(why)])?;
    // A value of several lines mustn't depend on how git has checked the file out.
    let text = text.replace("\r\n", "\n");
    let resolver = Resolver::of_mesh_file(path, variables);
    let mut reader = Reader {
        resolver,
        file: MeshFile::default(),
        parsed: Entries::default(),
        mistakes: Vec::new(),
    };
    for part in file::parts(&text) {
        let table =
            file::parse(&part).map_err(|all| Vec::from_iter(all.into_iter().map(located)))?;
        reader.read(&table);
    }
    let Reader { file, mut mistakes, parsed: _compiled, .. } = reader;
    mistakes.sort_by_key(|(at, _)| *at);
    let mut problems = Vec::new();
    for (at, why) in mistakes.into_iter().take(PROBLEMS_MAX) {
        let line = file::line_at(&text, at);
        problems.push(SettingError(format!("{}, line {line}: {why}", path.display())));
    }
    if problems.is_empty() {
        let invalid = review::validate(&file.document).err();
        problems.extend(invalid.map(|why| SettingError(format!("{}: {why}", path.display()))));
    }
    if problems.is_empty() { Ok(file) } else { Err(problems) }
}

struct Reader<'a> {
    resolver: Resolver<'a>,
    file: MeshFile,
    parsed: Entries,
    /// Each with its offset in the text.
    mistakes: Vec<(usize, String)>,
}

impl Reader<'_> {
    fn read(&mut self, table: &DeTable<'_>) {
        for (key, value) in table {
            if !KEYS.contains(&&**key.get_ref()) {
                self.mistakes.push((key.span().start, unknown(key.get_ref())));
                continue;
            }
            let items = match value.get_ref() {
                DeValue::Array(items) if key.get_ref() != "watchdog-url" => &items[..],
                DeValue::Table(_) => {
                    self.mistakes.push((key.span().start, file::not_a_table(key.get_ref())));
                    continue;
                }
                _ => std::slice::from_ref(value),
            };
            for item in items {
                if self.mistakes.len() >= PROBLEMS_MAX {
                    return;
                }
                if let Err(why) = self.add(key.get_ref(), item.get_ref()) {
                    self.mistakes.push((item.span().start, why));
                }
            }
        }
    }

    fn add(&mut self, key: &str, value: &DeValue<'_>) -> Result<(), String> {
        match key {
            "check" => {
                self.entry(Subject::Check, value).map(|of| self.file.document.checks.push(of))
            }
            "receiver" => {
                self.entry(Subject::Receiver, value).map(|of| self.file.document.receivers.push(of))
            }
            "maintenance" => self
                .entry(Subject::Maintenance, value)
                .map(|of| self.file.document.windows.push(of)),
            "reach" => {
                self.rule(RuleKind::Reach, value).map(|of| self.file.document.reach.push(of))
            }
            "never" => {
                self.rule(RuleKind::Never, value).map(|of| self.file.document.never.push(of))
            }
            _ => self
                .entry(Subject::Watchdog, value)
                .map(|of| self.file.document.watchdog = Some(of)),
        }
    }

    fn entry(&mut self, subject: Subject, value: &DeValue<'_>) -> Result<Entry, String> {
        let invalid = |why| format!("invalid {}: {why}", subject.name());
        let entry = self.resolver.entry(subject, value).map_err(invalid)?;
        let reviewed = self.parsed.add(subject, &entry);
        let mut warnings = reviewed.map_err(|why| invalid(self.resolver.without_secrets(why)))?;
        // This machine's proxy has nothing to do with the bots.
        warnings.retain(|warning| !warning.contains("_PROXY"));
        warnings.append(&mut self.resolver.warnings);
        for warning in warnings {
            self.file.warnings.insert(self.resolver.without_secrets(warning));
        }
        Ok(entry)
    }

    fn rule(&mut self, kind: RuleKind, value: &DeValue<'_>) -> Result<String, String> {
        let DeValue::String(text) = value else {
            return Err(format!("{} must be a list of strings", kind.as_str()));
        };
        let rule = Rule::parse(kind, &self.resolver.fill(text)?);
        let rule = rule.map_err(|why| self.resolver.without_secrets(why.to_string()));
        rule.map(|rule| rule.to_string()).map_err(|why| format!("invalid rule: {why}"))
    }
}

fn unknown(key: &str) -> String {
    match Key::named(key) {
        Some(Key::AlertUrl) => "use a [[receiver]] table instead of alert-url".to_owned(),
        Some(key) => format!("{key} is a setting of each bot, and can't be in the mesh file"),
        None => match did_you_mean(key, key.len(), KEYS.into_iter().map(str::to_owned)) {
            hint if hint.is_empty() => format!("unknown key; the keys are {}", KEYS.join(", ")),
            hint => format!("unknown key {key}{hint}"),
        },
    }
}

#[cfg(test)]
mod tests;
