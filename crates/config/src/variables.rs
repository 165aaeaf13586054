//! Fills in `${VARIABLES}` on the administrator's machine.

use std::collections::BTreeMap;

use canary_core::one_line;

/// A value this short isn't a secret, and may well appear in a message by chance.
const SECRET_CHARS_MIN: usize = 4;

/// The environment, and the variables that have been used so far.
pub struct Variables<'a> {
    look_up: &'a dyn Fn(&str) -> Option<String>,
    used: BTreeMap<String, String>,
}

impl<'a> Variables<'a> {
    pub fn new(look_up: &'a dyn Fn(&str) -> Option<String>) -> Self {
        Self { look_up, used: BTreeMap::new() }
    }

    /// Replaces the values in a message with the names of their variables.
    pub(crate) fn hide_in(&self, mut message: String) -> String {
        for (name, value) in self.used.iter().filter(|(_, value)| value.len() >= SECRET_CHARS_MIN) {
            // A message has a URL without its query and options.
            let start =
                one_line::address(value).split('?').next().filter(|start| start.contains("://"));
            message = message.replace(start.unwrap_or(value), &format!("${{{name}}}"));
        }
        message
    }

    fn value(&mut self, name: &str) -> Result<&str, String> {
        let Some(value) = (self.look_up)(name) else {
            return Err(format!(
                "the variable {name} isn't set; with sudo, pass it on with --preserve-env={name}"
            ));
        };
        // A secret store often adds a line end.
        let value = value.trim();
        if value.is_empty() {
            return Err(format!("the variable {name} is empty"));
        }
        Ok(self.used.entry(name.to_owned()).or_insert_with(|| value.to_owned()))
    }
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '_')
}

/// Whether a text has anything to fill in.
pub(crate) fn has_any(text: &str) -> bool {
    text.replace("$${", "").contains("${")
}

/// Whether a text has any letter or digit outside its variables.
pub(crate) fn has_text_beside(text: &str) -> bool {
    let mut parts = text.split("${");
    let start = parts.next();
    let rest = parts.map(|part| part.split_once('}').map_or(part, |(_, after)| after));
    start.into_iter().chain(rest).any(|part| part.contains(char::is_alphanumeric))
}

/// Replaces each `${NAME}` with its value, and each `$${` with `${`. Without `variables`, the
/// former is an error.
pub(crate) fn fill(
    text: &str,
    mut variables: Option<&mut Variables<'_>>,
) -> Result<String, String> {
    let (mut filled, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("${") {
        if let Some(before) = before.strip_suffix('$') {
            filled += before;
            filled += "${";
            rest = after;
            continue;
        }
        let Some((name, after)) = after.split_once('}').filter(|(name, _)| is_name(name)) else {
            return Err("a variable must look like ${NAME}; write a literal ${ as $${".to_owned());
        };
        let Some(variables) = &mut variables else {
            return Err(format!(
                "only `config apply` fills in ${{{name}}}; use the actual value in this file"
            ));
        };
        filled += before;
        filled += variables.value(name)?;
        rest = after;
    }
    Ok(filled + rest)
}
