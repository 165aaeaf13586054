//! Reads tables such as `[[check]]` and `[[receiver]]`, in the mesh file and in a bot's own file.
//!
//! The keys of a table are the options of the one-line form. Messages never contain a value, because
//! it may be a secret.

pub mod schema;

use std::path::Path;

use canary_mesh_file::{Entry, Value};
use canary_net::options::{self, OptionSpec, OptionValue};
use canary_net::{definition, files, outbound};
use toml::de::{DeTable, DeValue};

use crate::flags::Key;
use crate::shown;
use crate::subject::{self, Subject};
use crate::text::trimmed;
use crate::variables::{self, Variables};

/// The usual error would quote the option, which may be the rest of a secret.
const HASH_IN_VARIABLE: &str = "one of its variables has a #, and what follows isn't a valid \
    option; if the # is part of a secret, write it as %23";

/// An entry as it's written.
struct Written {
    address: String,
    options: Vec<(String, String)>,
}

impl Written {
    fn of_line(line: &str) -> Self {
        let (address, options) = definition::split(trimmed(line));
        // A part such as `#/login` comes from a browser, and is never sent.
        let options = options.iter().filter(|(name, _)| !name.starts_with('/'));
        let options = options.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        Self { address: address.to_owned(), options }
    }

    fn of_table(subject: Subject, table: &DeTable<'_>) -> Result<Self, String> {
        let key = subject.address_key();
        let address = table.iter().find(|(name, _)| name.get_ref() == key);
        let Some(DeValue::String(address)) = address.map(|(_, value)| value.get_ref()) else {
            return Err(format!("it needs {key} = \"...\""));
        };
        let mut written = Self::of_line(address);
        let specs = subject.options("");
        for (name, value) in table.iter().filter(|(name, _)| name.get_ref() != key) {
            written.add(name.get_ref(), value.get_ref(), &specs)?;
        }
        Ok(written)
    }

    /// Dotted keys such as `json.db.up` are nested tables in TOML.
    fn add(&mut self, name: &str, value: &DeValue<'_>, specs: &[OptionSpec]) -> Result<(), String> {
        let takes = specs.iter().find(|spec| spec.is_called(name)).map(|spec| spec.value);
        let text = match value {
            DeValue::Table(table) => {
                for (key, value) in table {
                    self.add(&format!("{name}.{}", key.get_ref()), value.get_ref(), specs)?;
                }
                return Ok(());
            }
            DeValue::Array(items) if items.is_empty() => {
                return Err(format!("{name} is an empty list; add a value, or remove the key"));
            }
            DeValue::Array(items) if matches!(takes, None | Some(OptionValue::List)) => {
                return items.iter().try_for_each(|item| self.add(name, item.get_ref(), specs));
            }
            DeValue::Array(_) => return Err(format!("{name} takes one value, not a list")),
            DeValue::Boolean(is_on) if takes == Some(OptionValue::Switch) => {
                (if *is_on { "on" } else { "off" }).to_owned()
            }
            DeValue::Boolean(value) => value.to_string(),
            DeValue::String(text) => text.to_string(),
            DeValue::Integer(number) => number.to_string(),
            DeValue::Float(number) => number.as_str().to_owned(),
            DeValue::Datetime(_) => return Err(format!("put the value of {name} in quotes")),
        };
        self.options.push((name.to_owned(), text));
        Ok(())
    }
}

/// Turns what is written into entries.
pub(crate) struct Resolver<'a> {
    /// Relative paths start here.
    directory: &'a Path,
    /// `None` for a bot's own file, which has no variables, and whose bot reads the files itself.
    variables: Option<Variables<'a>>,
    /// About the entries that have been read.
    pub(crate) warnings: Vec<String>,
}

impl<'a> Resolver<'a> {
    /// For the bot's own file at this path.
    pub(crate) fn of_local(path: &'a Path) -> Self {
        Self { directory: path.parent().unwrap_or(path), variables: None, warnings: Vec::new() }
    }

    /// For the mesh file at this path.
    pub(crate) fn of_mesh_file(path: &'a Path, variables: Variables<'a>) -> Self {
        Self { variables: Some(variables), ..Self::of_local(path) }
    }

    /// Reads a table, or a string in the one-line form.
    pub(crate) fn entry(&mut self, subject: Subject, value: &DeValue<'_>) -> Result<Entry, String> {
        let written = match value {
            DeValue::Table(table) => Written::of_table(subject, table)?,
            DeValue::String(line) => Written::of_line(line),
            _ => return Err("it must be a table or a string".to_owned()),
        };
        self.variables.iter_mut().for_each(Variables::forget_used);
        self.resolve(subject, written).map_err(|why| self.without_secrets(why))
    }

    fn resolve(&mut self, subject: Subject, written: Written) -> Result<Entry, String> {
        let filled = Written::of_line(&self.fill(&written.address)?);
        let specs = subject.options(&filled.address);
        let address = Value { text: filled.address.into(), shown: written.address };
        let mut entry = Entry { address, ..Entry::default() };
        for (name, value) in written.options {
            let text = self.fill(&value)?;
            let text = self.option(&name, text, &specs)?.into();
            entry.options.entry(name).or_default().push(Value { text, shown: value });
        }
        // A variable may have a whole URL with its options.
        for (name, text) in filled.options {
            let text = self.option(&name, text, &specs).map_err(|_| HASH_IN_VARIABLE)?.into();
            entry.options.entry(name).or_default().push(Value { text, shown: String::new() });
        }
        if subject == Subject::Check {
            shown::hide_variables(&mut entry);
        }
        entry.title = subject.title(&subject::definition(&entry))?;
        shown::hide_literal_secrets(subject, &mut entry);
        Ok(entry)
    }

    /// The value that the bots get for an option.
    fn option(&mut self, name: &str, text: String, specs: &[OptionSpec]) -> Result<String, String> {
        let Some(spec) = specs.iter().find(|spec| spec.is_called(name)) else {
            return Err(match Key::named(name) {
                Some(key) => {
                    format!("it has the setting {key}; move that line above the first table")
                }
                None => options::unknown(name, specs),
            });
        };
        if text.is_empty() {
            return Err(format!("{name} is empty; give it a value, or remove the key"));
        }
        if name.contains(['&', '#', '=']) {
            return Err("the name of a JSON field can't contain &, # or =".to_owned());
        }
        if spec.value != OptionValue::File {
            return Ok(text);
        }
        let path = self.directory.join(&text);
        if self.variables.is_none() {
            let path = std::path::absolute(&path).unwrap_or(path);
            return Ok(path.to_string_lossy().into_owned());
        }
        let contents = read_secret(&path, name == "body-file").map_err(|why| {
            let hint = match Path::new(&text).is_relative() {
                true => "a relative path starts beside this file",
                false => "it must be on the machine that applies this file",
            };
            format!("cannot use the {name}: {why}; {hint}")
        })?;
        if variables::is_expected_in(&String::from_utf8_lossy(&contents)) {
            self.warnings.push(format!(
                "the {name} {text} has a ${{VARIABLE}}, which is sent as it is; only variables in \
                 the mesh file itself are filled in, so write the value into that file"
            ));
        }
        Ok(files::embed(&contents))
    }

    pub(crate) fn fill(&mut self, text: &str) -> Result<String, String> {
        if text.contains(shown::HIDDEN) {
            return Err(format!(
                "it has {}, where `config get` left out a secret; put the secret in a \
                 ${{VARIABLE}}",
                shown::HIDDEN
            ));
        }
        variables::fill(text, self.variables.as_mut())
    }

    pub(crate) fn without_secrets(&self, message: String) -> String {
        let Some(variables) = &self.variables else { return message };
        let specs = Subject::ALL.into_iter().flat_map(|subject| subject.options(""));
        variables.hide_in(message, &Vec::from_iter(specs.map(|spec| spec.name)))
    }
}

/// The contents of a file, in the same form however an editor has saved it.
fn read_secret(path: &Path, keeps_line_ends: bool) -> Result<Vec<u8>, String> {
    let bytes = files::read(path, outbound::FILE_BYTES_MAX).map_err(|error| error.to_string())?;
    if bytes.len() as u64 > outbound::FILE_BYTES_MAX {
        return Err(format!("it is longer than {} bytes", outbound::FILE_BYTES_MAX));
    }
    Ok(match files::text(&bytes) {
        Ok(text) if !keeps_line_ends => text.replace("\r\n", "\n").trim().into(),
        _ => bytes,
    })
}
