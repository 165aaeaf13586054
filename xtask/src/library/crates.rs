//! Finds items in the JSON of rustdoc, also across crates.

use std::collections::BTreeMap;

use serde_json::Value;

/// The crates of the workspace, by name.
pub(super) struct Crates(BTreeMap<String, Crate>);

/// The description of one crate. Its ids are valid only within it.
pub(super) struct Crate {
    json: Value,
    /// The ids of the items that this crate defines.
    ids: BTreeMap<Definition, String>,
}

/// Where an item is defined. It is the same in the descriptions of all crates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Definition {
    /// The crate, its modules, and the name.
    path: Vec<String>,
    /// A function and a module can have the same path.
    kind: String,
}

/// An item, with the crate in which its ids are valid.
#[derive(Clone, Copy)]
pub(super) struct Item<'a> {
    pub(super) home: &'a Crate,
    pub(super) json: &'a Value,
}

impl Crates {
    pub(super) fn new(descriptions: Vec<Value>) -> Self {
        let mut crates = BTreeMap::new();
        for json in descriptions {
            let mut ids = BTreeMap::new();
            for (id, summary) in json["paths"].as_object().into_iter().flatten() {
                if summary["crate_id"] == 0 {
                    ids.insert(Definition::of(summary), id.clone());
                }
            }
            let described = Crate { json, ids };
            crates.insert(described.root().name().to_owned(), described);
        }
        Self(crates)
    }

    pub(super) fn root(&self, name: &str) -> Result<Item<'_>, String> {
        self.0.get(name).map(Crate::root).ok_or_else(|| format!("Cargo did not compile {name}"))
    }

    /// Whether a crate of the workspace has this definition.
    pub(super) fn contains(&self, definition: &Definition) -> bool {
        self.0.contains_key(definition.crate_name())
    }

    pub(super) fn find(&self, definition: &Definition) -> Result<Item<'_>, String> {
        if let Some(home) = self.0.get(definition.crate_name())
            && let Some(id) = home.ids.get(definition)
            && let Some(json) = home.json["index"].get(id)
        {
            return Ok(Item { home, json });
        }
        Err(format!("rustdoc does not describe {}", definition.path.join("::")))
    }

    /// All `impl` blocks, without the copies of blanket ones that rustdoc adds to each type.
    pub(super) fn impls(&self) -> Vec<Item<'_>> {
        let mut impls = Vec::new();
        for home in self.0.values() {
            for (_, json) in home.json["index"].as_object().into_iter().flatten() {
                let item = Item { home, json };
                let is_own = json["crate_id"] == 0 && item.details()["blanket_impl"].is_null();
                if item.kind() == "impl" && is_own {
                    impls.push(item);
                }
            }
        }
        impls
    }
}

impl Crate {
    fn root(&self) -> Item<'_> {
        self.item(&self.json["root"])
    }

    pub(super) fn item(&self, id: &Value) -> Item<'_> {
        Item { home: self, json: &self.json["index"][id.to_string()] }
    }

    pub(super) fn definition(&self, id: &Value) -> Definition {
        if let Some(summary) = self.json["paths"].get(id.to_string()) {
            return Definition::of(summary);
        }
        // A type inside a function has no path. `Crates::find` fails if the library leads to it.
        let path = vec![self.root().name().to_owned(), self.item(id).name().to_owned()];
        Definition { path, kind: String::new() }
    }
}

impl Definition {
    fn of(summary: &Value) -> Self {
        let path = elements(&summary["path"]).iter().map(text).map(str::to_owned).collect();
        Self { path, kind: text(&summary["kind"]).to_owned() }
    }

    fn crate_name(&self) -> &str {
        self.path.first().map_or("", String::as_str)
    }

    pub(super) fn name(&self) -> &str {
        self.path.last().map_or("", String::as_str)
    }

    /// The name without modules, which change when code moves or the toolchain changes.
    pub(super) fn short_name(&self) -> String {
        let name = self.name();
        match (self.crate_name(), self.path.get(1).map(String::as_str)) {
            ("std" | "core" | "alloc", Some(module @ ("io" | "fmt")))
                if matches!(name, "Error" | "Result") =>
            {
                format!("{module}::{name}")
            }
            ("std" | "core" | "alloc", _) => name.to_owned(),
            (crate_name, _) => format!("{crate_name}::{name}"),
        }
    }
}

impl<'a> Item<'a> {
    pub(super) fn name(self) -> &'a str {
        text(&self.json["name"])
    }

    /// For example `struct` or `function`.
    pub(super) fn kind(self) -> &'a str {
        variant(&self.json["inner"]).0
    }

    /// The data that only this kind of item has.
    pub(super) fn details(self) -> &'a Value {
        variant(&self.json["inner"]).1
    }

    /// The public items in a list of ids.
    pub(super) fn children(self, ids: &Value) -> Vec<Self> {
        let children = elements(ids).iter().map(|id| self.home.item(id));
        // The parts of an enum or a trait have no visibility of their own.
        children
            .filter(|item| matches!(text(&item.json["visibility"]), "public" | "default"))
            .collect()
    }

    pub(super) fn is_non_exhaustive(self) -> bool {
        // Older toolchains write the attribute as in the source.
        let mut attributes = elements(&self.json["attrs"]).iter().map(text);
        attributes.any(|attribute| matches!(attribute, "non_exhaustive" | "#[non_exhaustive]"))
    }
}

/// The name and the data of a variant of an enum in JSON: `"name"` or `{"name": data}`.
pub(super) fn variant(value: &Value) -> (&str, &Value) {
    match value.as_object().and_then(|object| object.iter().next()) {
        Some((name, data)) => (name, data),
        None => (text(value), &Value::Null),
    }
}

/// The elements of an array. Other values have none.
pub(super) fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The text of a string. Other values have an empty one.
pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The error for a part of the JSON that this code cannot read.
pub(super) fn unknown(value: &Value) -> String {
    format!("xtask/src/library cannot read this output of rustdoc; add a case for it: {value}")
}
