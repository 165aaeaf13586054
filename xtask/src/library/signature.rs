//! Prints types and signatures like Rust code, and records the items that they mention.

use std::collections::BTreeMap;

use serde_json::Value;

use super::crates::{Crate, Definition, elements, text, unknown, variant};

type Printed = Result<String, String>;

/// Prints the signatures of one item.
pub(super) struct Printer<'a> {
    home: &'a Crate,
    /// The names that items have in the library.
    names: &'a BTreeMap<Definition, String>,
    /// The text that replaces `Self`, so that both spellings of a type give the same line.
    pub(super) self_type: String,
    /// The types and traits in all that was printed.
    pub(super) mentioned: Vec<Definition>,
}

impl<'a> Printer<'a> {
    pub(super) fn new(home: &'a Crate, names: &'a BTreeMap<Definition, String>) -> Self {
        Self { home, names, self_type: "Self".to_owned(), mentioned: Vec::new() }
    }

    pub(super) fn name(&self, definition: &Definition) -> String {
        self.names.get(definition).cloned().unwrap_or_else(|| definition.short_name())
    }

    pub(super) fn type_of(&mut self, value: &Value) -> Printed {
        let (kind, data) = variant(value);
        Ok(match kind {
            "generic" if data == "Self" => self.self_type.clone(),
            "generic" | "primitive" => text(data).to_owned(),
            "resolved_path" => self.path(data)?,
            "tuple" if elements(data).len() == 1 => format!("({},)", self.type_of(&data[0])?),
            "tuple" => format!("({})", self.each(data, Self::type_of)?.join(", ")),
            "slice" => format!("[{}]", self.type_of(data)?),
            "array" => format!("[{}; {}]", self.type_of(&data["type"])?, text(&data["len"])),
            "borrowed_ref" => {
                let lifetime = enclosed("", text(&data["lifetime"]), " ");
                let mutable = word_if(&data["is_mutable"], "mut ");
                format!("&{lifetime}{mutable}{}", self.type_of(&data["type"])?)
            }
            "impl_trait" => format!("impl {}", self.bounds(data)?),
            "dyn_trait" => {
                let mut bounds = self.each(&data["traits"], Self::trait_bound)?;
                bounds.extend(data["lifetime"].as_str().map(str::to_owned));
                format!("dyn {}", bounds.join(" + "))
            }
            "function_pointer" => self.function(data)?,
            "qualified_path" => {
                format!("{}::{}", self.type_of(&data["self_type"])?, text(&data["name"]))
            }
            _ => return Err(unknown(value)),
        })
    }

    /// A type or a trait, with its arguments.
    pub(super) fn path(&mut self, path: &Value) -> Printed {
        let definition = self.home.definition(&path["id"]);
        let name = self.name(&definition);
        self.mentioned.push(definition);
        let (kind, data) = variant(&path["args"]);
        match kind {
            "" => Ok(name),
            "angle_bracketed" => {
                let mut arguments = self.each(&data["args"], Self::argument)?;
                arguments.extend(self.each(&data["constraints"], Self::constraint)?);
                Ok(name + &enclosed("<", &arguments.join(", "), ">"))
            }
            "parenthesized" => {
                let inputs = self.each(&data["inputs"], Self::type_of)?.join(", ");
                Ok(format!("{name}({inputs}){}", self.output(&data["output"])?))
            }
            _ => Err(unknown(path)),
        }
    }

    /// A function, without its name and the names of its parameters.
    pub(super) fn function(&mut self, function: &Value) -> Printed {
        let header = &function["header"];
        let qualifiers = [
            word_if(&header["is_const"], "const "),
            word_if(&header["is_async"], "async "),
            word_if(&header["is_unsafe"], "unsafe "),
        ];
        let parameters = self.parameters(&function["generics"])?;
        let inputs = self.each(&function["sig"]["inputs"], Self::input)?.join(", ");
        let output = self.output(&function["sig"]["output"])?;
        let conditions = self.where_clause(&function["generics"])?;
        Ok(format!("{}fn{parameters}({inputs}){output}{conditions}", qualifiers.concat()))
    }

    /// The generic parameters and the `where` clause.
    pub(super) fn generics(&mut self, generics: &Value) -> Printed {
        Ok(self.parameters(generics)? + &self.where_clause(generics)?)
    }

    pub(super) fn bounds(&mut self, bounds: &Value) -> Printed {
        Ok(self.each(bounds, Self::bound)?.join(" + "))
    }

    /// Prints the elements of an array, and leaves out those without a text.
    fn each(
        &mut self,
        array: &Value,
        print: fn(&mut Self, &Value) -> Printed,
    ) -> Result<Vec<String>, String> {
        let mut printed = Vec::new();
        for element in elements(array) {
            printed.push(print(self, element)?);
        }
        printed.retain(|text| !text.is_empty());
        Ok(printed)
    }

    fn input(&mut self, input: &Value) -> Printed {
        let printed = self.type_of(&input[1])?;
        if input[0] != "self" {
            return Ok(printed);
        }
        Ok(match printed.strip_suffix(&self.self_type) {
            Some(reference) => format!("{reference}self"),
            None => format!("self: {printed}"),
        })
    }

    fn output(&mut self, output: &Value) -> Printed {
        if output.is_null() {
            return Ok(String::new());
        }
        Ok(format!(" -> {}", self.type_of(output)?))
    }

    fn argument(&mut self, argument: &Value) -> Printed {
        match variant(argument) {
            ("lifetime", name) if name == "'_" => Ok(String::new()),
            ("lifetime", name) => Ok(text(name).to_owned()),
            ("type", data) => self.type_of(data),
            ("const", data) => Ok(text(&data["expr"]).to_owned()),
            _ => Err(unknown(argument)),
        }
    }

    fn constraint(&mut self, constraint: &Value) -> Printed {
        let name = text(&constraint["name"]);
        match variant(&constraint["binding"]) {
            ("equality", term) => Ok(format!("{name} = {}", self.type_of(&term["type"])?)),
            ("constraint", bounds) => Ok(format!("{name}: {}", self.bounds(bounds)?)),
            _ => Err(unknown(constraint)),
        }
    }

    fn bound(&mut self, bound: &Value) -> Printed {
        match variant(bound) {
            ("trait_bound", data) => self.trait_bound(data),
            ("outlives", lifetime) => Ok(text(lifetime).to_owned()),
            ("use", captured) => {
                let names: Vec<_> =
                    elements(captured).iter().map(|name| text(variant(name).1)).collect();
                Ok(format!("use<{}>", names.join(", ")))
            }
            _ => Err(unknown(bound)),
        }
    }

    fn trait_bound(&mut self, bound: &Value) -> Printed {
        let maybe = if bound["modifier"] == "maybe" { "?" } else { "" };
        Ok(format!("{maybe}{}", self.path(&bound["trait"])?))
    }

    fn parameters(&mut self, generics: &Value) -> Printed {
        Ok(enclosed("<", &self.each(&generics["params"], Self::parameter)?.join(", "), ">"))
    }

    fn parameter(&mut self, parameter: &Value) -> Printed {
        let name = text(&parameter["name"]);
        match variant(&parameter["kind"]) {
            ("lifetime", data) => Ok(format!("{name}{}", outlives(data))),
            // It stands for an `impl Trait` among the inputs.
            ("type", data) if data["is_synthetic"] == true => Ok(String::new()),
            ("type", data) => {
                let mut printed = name.to_owned();
                printed += &enclosed(": ", &self.bounds(&data["bounds"])?, "");
                if !data["default"].is_null() {
                    printed += &format!(" = {}", self.type_of(&data["default"])?);
                }
                Ok(printed)
            }
            ("const", data) => Ok(format!("const {name}: {}", self.type_of(&data["type"])?)),
            _ => Err(unknown(parameter)),
        }
    }

    fn where_clause(&mut self, generics: &Value) -> Printed {
        let predicates = self.each(&generics["where_predicates"], Self::predicate)?;
        Ok(enclosed(" where ", &predicates.join(", "), ""))
    }

    fn predicate(&mut self, predicate: &Value) -> Printed {
        match variant(predicate) {
            ("bound_predicate", data) => {
                Ok(format!("{}: {}", self.type_of(&data["type"])?, self.bounds(&data["bounds"])?))
            }
            ("lifetime_predicate", data) => {
                Ok(format!("{}{}", text(&data["lifetime"]), outlives(data)))
            }
            _ => Err(unknown(predicate)),
        }
    }
}

fn outlives(lifetime: &Value) -> String {
    let others: Vec<_> = elements(&lifetime["outlives"]).iter().map(text).collect();
    enclosed(": ", &others.join(" + "), "")
}

fn word_if(flag: &Value, word: &'static str) -> &'static str {
    if flag == true { word } else { "" }
}

/// The text between `open` and `close`, or nothing if the text is empty.
pub(super) fn enclosed(open: &str, text: &str, close: &str) -> String {
    if text.is_empty() { String::new() } else { format!("{open}{text}{close}") }
}
