//! Finds all that a program can reach from a crate, and describes each fact in one line.
//!
//! An item is reachable if the crate exports it, or if the line of a reachable item mentions it.
//! An `impl` block is reachable if all types and traits in its first line are.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::crates::{Crates, Definition, Item, elements, text, unknown, variant};
use super::signature::{Printer, enclosed};

/// The automatic traits that are listed. The others are unstable, or change with the toolchain.
const AUTO_TRAITS: [&str; 2] = ["Send", "Sync"];
/// Unstable traits that `derive` implements in some toolchains.
const COMPILER_TRAITS: [&str; 2] = ["StructuralPartialEq", "TrivialClone"];

/// The lines for the crate `library` without the modules `left_out`, in any order.
pub(super) fn lines(
    crates: &Crates,
    library: &str,
    left_out: &[&str],
) -> Result<Vec<String>, String> {
    let mut exports = Vec::new();
    add_exports(crates, crates.root(library)?, "", left_out, &mut exports)?;
    // An item with several names is described under the one that it was defined with.
    exports.sort_by_key(|export| (export.is_renamed(), export.path.clone()));
    let mut names = BTreeMap::new();
    let mut lines = Vec::new();
    for Export { path, definition } in exports {
        if !crates.contains(&definition) {
            lines.push(format!("{path} = use {}", definition.short_name()));
        } else if let Some(first) = names.get(&definition) {
            lines.push(format!("{path} = use {first}"));
        } else {
            names.insert(definition, path);
        }
    }
    let mut search = Search { crates, names: &names, reached: BTreeSet::new(), lines };
    search.reach(names.keys().cloned().collect())?;
    search.reach_impls()?;
    Ok(search.lines)
}

/// A name in the library.
struct Export {
    path: String,
    definition: Definition,
}

impl Export {
    fn is_renamed(&self) -> bool {
        self.path.rsplit("::").next() != Some(self.definition.name())
    }
}

fn add_exports(
    crates: &Crates,
    module: Item<'_>,
    prefix: &str,
    left_out: &[&str],
    exports: &mut Vec<Export>,
) -> Result<(), String> {
    for item in module.children(&module.details()["items"]) {
        let (name, id) = match item.kind() {
            "use" => (text(&item.details()["name"]), &item.details()["id"]),
            _ => (item.name(), &item.json["id"]),
        };
        let path = format!("{prefix}{name}");
        if left_out.contains(&path.as_str()) {
            continue;
        }
        if item.details()["is_glob"] == true {
            return Err(format!("replace `pub use {path}::*` by a list of names"));
        }
        let definition = item.home.definition(id);
        if crates.contains(&definition) {
            let target = crates.find(&definition)?;
            if target.kind() == "module" {
                add_exports(crates, target, &format!("{path}::"), left_out, exports)?;
            }
        }
        exports.push(Export { path, definition });
    }
    Ok(())
}

/// Follows signatures from the exported items.
struct Search<'a> {
    crates: &'a Crates,
    names: &'a BTreeMap<Definition, String>,
    /// The items of the workspace that have their lines.
    reached: BTreeSet<Definition>,
    lines: Vec<String>,
}

impl Search<'_> {
    /// Describes these items, and all that they mention.
    fn reach(&mut self, mut open: Vec<Definition>) -> Result<(), String> {
        while let Some(definition) = open.pop() {
            if !self.crates.contains(&definition) || !self.reached.insert(definition.clone()) {
                continue;
            }
            let item = self.crates.find(&definition)?;
            let mut description = Description::new(item, self.names);
            let name = description.printer.name(&definition);
            description.add_item(&name, item)?;
            self.lines.extend(description.lines);
            open.extend(description.printer.mentioned);
        }
        Ok(())
    }

    /// Describes the reachable `impl` blocks. Each of them can make further ones reachable.
    fn reach_impls(&mut self) -> Result<(), String> {
        let mut waiting = self.crates.impls();
        loop {
            let count_before = waiting.len();
            for block in std::mem::take(&mut waiting) {
                if !self.is_reachable(block)? {
                    waiting.push(block);
                    continue;
                }
                let mut description = Description::new(block, self.names);
                description.add_impl(block)?;
                self.lines.extend(description.lines);
                self.reach(description.printer.mentioned)?;
            }
            if waiting.len() == count_before {
                return Ok(());
            }
        }
    }

    fn is_reachable(&self, block: Item<'_>) -> Result<bool, String> {
        let details = block.details();
        let mut printer = Printer::new(block.home, self.names);
        printer.type_of(&details["for"])?;
        if !details["trait"].is_null() {
            printer.path(&details["trait"])?;
        }
        let mut mentioned = printer.mentioned;
        mentioned.retain(|definition| self.crates.contains(definition));
        Ok(mentioned.iter().all(|definition| self.reached.contains(definition)))
    }
}

/// The lines of one item or `impl` block.
struct Description<'a> {
    printer: Printer<'a>,
    lines: Vec<String>,
}

impl<'a> Description<'a> {
    fn new(item: Item<'a>, names: &'a BTreeMap<Definition, String>) -> Self {
        Self { printer: Printer::new(item.home, names), lines: Vec::new() }
    }

    fn add_item(&mut self, name: &str, item: Item<'_>) -> Result<(), String> {
        let details = item.details();
        let mut summary = match item.kind() {
            "module" => "mod".to_owned(),
            "function" => self.printer.function(details)?,
            "constant" | "assoc_const" => {
                format!("const {}", self.printer.type_of(&details["type"])?)
            }
            "static" => format!("static {}", self.printer.type_of(&details["type"])?),
            "type_alias" | "assoc_type" => self.alias(details)?,
            "struct" => {
                self.printer.self_type = name.to_owned();
                let generics = self.printer.generics(&details["generics"])?;
                format!("struct{generics}{}", self.add_fields(name, item)?)
            }
            "variant" => format!("variant{}", self.add_fields(name, item)?),
            "enum" => {
                self.printer.self_type = name.to_owned();
                for child in item.children(&details["variants"]) {
                    self.add_item(&format!("{name}::{}", child.name()), child)?;
                }
                format!("enum{}", self.printer.generics(&details["generics"])?)
            }
            "trait" => self.add_trait(name, item)?,
            _ => return Err(unknown(item.json)),
        };
        if item.is_non_exhaustive() {
            summary += ", non_exhaustive";
        }
        if details["has_body"] == false {
            summary += ", required";
        }
        self.lines.push(format!("{name} = {summary}"));
        Ok(())
    }

    fn alias(&mut self, details: &Value) -> Result<String, String> {
        let mut summary = format!("type{}", self.printer.generics(&details["generics"])?);
        summary += &enclosed(": ", &self.printer.bounds(&details["bounds"])?, "");
        if !details["type"].is_null() {
            summary += &format!(" {}", self.printer.type_of(&details["type"])?);
        }
        Ok(summary)
    }

    /// Adds the public fields of a struct or a variant, and returns its shape.
    fn add_fields(&mut self, name: &str, item: Item<'_>) -> Result<String, String> {
        let (shape, ids) = match variant(&item.details()["kind"]) {
            ("unit" | "plain", Value::Null) => return Ok(String::new()),
            ("tuple", ids) => ("(..)", ids),
            ("plain" | "struct", data) => (" {..}", &data["fields"]),
            _ => return Err(unknown(item.json)),
        };
        let fields = item.children(ids);
        for field in &fields {
            let field_type = self.printer.type_of(field.details())?;
            self.lines.push(format!("{name}.{}: {field_type}", field.name()));
        }
        let has_private_fields = fields.len() < elements(ids).len();
        Ok(if has_private_fields { ", private fields" } else { shape }.to_owned())
    }

    /// Adds the items of a trait, and returns its summary.
    fn add_trait(&mut self, name: &str, item: Item<'_>) -> Result<String, String> {
        let details = item.details();
        for child in item.children(&details["items"]) {
            self.add_item(&format!("{name}::{}", child.name()), child)?;
        }
        let generics = self.printer.generics(&details["generics"])?;
        let supertraits = enclosed(": ", &self.printer.bounds(&details["bounds"])?, "");
        Ok(format!("trait{generics}{supertraits}"))
    }

    fn add_impl(&mut self, block: Item<'_>) -> Result<(), String> {
        let details = block.details();
        let owner = self.printer.type_of(&details["for"])?;
        self.printer.self_type = owner.clone();
        if details["trait"].is_null() {
            let generics = enclosed(", in impl", &self.printer.generics(&details["generics"])?, "");
            for child in block.children(&details["items"]) {
                self.add_item(&format!("{owner}::{}", child.name()), child)?;
                if let Some(line) = self.lines.last_mut() {
                    line.push_str(&generics);
                }
            }
            return Ok(());
        }
        let name = self.printer.path(&details["trait"])?;
        if details["is_synthetic"] == true {
            // The conditions of an automatic trait follow from private fields, so they are left out.
            if AUTO_TRAITS.contains(&name.as_str()) && details["is_negative"] == false {
                self.lines.push(format!("{owner} impl {name}"));
            }
        } else if !COMPILER_TRAITS.contains(&name.as_str()) {
            let generics = enclosed(", in impl", &self.printer.generics(&details["generics"])?, "");
            self.lines.push(format!("{owner} impl {name}{generics}"));
            // The trait fixes the signatures of its methods, but not its associated types.
            for child in block.children(&details["items"]) {
                if child.kind() == "assoc_type" {
                    self.add_item(&format!("{owner} impl {name}, {}", child.name()), child)?;
                }
            }
        }
        Ok(())
    }
}
