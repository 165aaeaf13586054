//! Changes a small workspace, and reads it with the real toolchain.

use std::fs;
use std::path::PathBuf;

use super::{HEADER, LIST, changes, compare, list};

/// Each workspace has its own build, even if the environment names a common folder.
const COMPILE: [&str; 3] = ["check", "--quiet", "--target-dir=target"];
const BOT: &str = "crates/bot/lib.rs";
const INNER: &str = "crates/inner/lib.rs";
const FILES: [(&str, &str); 5] = [
    ("Cargo.toml", "workspace = { resolver = '3', members = ['crates/*'] }"),
    (
        "crates/bot/Cargo.toml",
        "package = { name = 'canary-bot', edition = '2024' }
        lib.path = 'lib.rs'
        dependencies.canary-inner.path = '../inner'",
    ),
    (
        "crates/inner/Cargo.toml",
        "package = { name = 'canary-inner', edition = '2024' }
        lib.path = 'lib.rs'",
    ),
    (
        BOT,
        "#![allow(unused)]
        pub use canary_inner::{Config, Row, State};
        pub mod cli { pub fn main() {} }",
    ),
    (
        INNER,
        "#![allow(unused)]
        pub use rows::Row;
        mod rows {
            pub struct Row(u8);
            pub struct Roster { size: u8 }
            impl Row { pub fn roster(&self, _limit: u8) -> Option<Roster> { None } }
            impl Roster { fn private() {} }
        }
        pub struct Config { pub size: u8 }
        #[derive(Clone, Copy, PartialEq)] pub enum State { Up }
        pub struct Wiring;",
    ),
];
const LINES: &str = "\
Config = struct {..}
Config impl Send
Config impl Sync
Config.size: u8
Row = struct, private fields
Row impl Send
Row impl Sync
Row::roster = fn(&self, u8) -> Option<canary_inner::Roster>
State = enum
State impl Clone
State impl Copy
State impl PartialEq
State impl Send
State impl Sync
State::Up = variant
canary_inner::Roster = struct, private fields
canary_inner::Roster impl Send
canary_inner::Roster impl Sync
";

struct Workspace(PathBuf);

impl Workspace {
    fn new(name: &str) -> Self {
        let folder = format!("xtask-library-{name}-{}", std::process::id());
        let root = std::env::temp_dir().join(folder);
        for (path, contents) in FILES {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), contents).unwrap();
        }
        fs::write(root.join(LIST), format!("{HEADER}{LINES}")).unwrap();
        Self(root)
    }

    fn replace(&self, path: &str, old: &str, new: &str) {
        let contents = fs::read_to_string(self.0.join(path)).unwrap();
        assert!(contents.contains(old), "{path} does not contain {old}");
        fs::write(self.0.join(path), contents.replace(old, new)).unwrap();
    }

    fn append(&self, path: &str, code: &str) {
        let contents = fs::read_to_string(self.0.join(path)).unwrap();
        fs::write(self.0.join(path), contents + code).unwrap();
    }

    fn changes(&self) -> Vec<String> {
        changes(&format!("{HEADER}{LINES}"), &list(&self.0, &COMPILE).unwrap())
    }
}

impl Drop for Workspace {
    fn drop(&mut self) {
        _ = fs::remove_dir_all(&self.0);
    }
}

#[test]
fn the_check_passes_until_the_library_changes_and_then_names_the_remedy() {
    let workspace = Workspace::new("check");
    let build = ["build", "--quiet", "--target-dir=target"];
    assert_eq!(compare(&workspace.0, &build), Ok(()));
    workspace.replace(INNER, "pub size: u8", "pub size: u16");
    let error = compare(&workspace.0, &build).unwrap_err();
    assert!(error.contains("\n+ Config.size: u16\n- Config.size: u8\n"), "{error}");
    assert!(error.contains("run `cargo xtask library`"), "{error}");
}

#[test]
fn new_methods_are_listed_also_hidden_ones_and_those_of_unnamed_types() {
    let workspace = Workspace::new("methods");
    workspace.replace(INNER, "fn private() {}", "pub fn pack(self) {}");
    workspace.append(INNER, "mod other { impl crate::Row { #[doc(hidden)] pub fn wire() {} } }");
    let expected = ["+ Row::wire = fn()", "+ canary_inner::Roster::pack = fn(self)"];
    assert_eq!(workspace.changes(), expected);
}

#[test]
fn new_fields_and_variants_are_listed() {
    let workspace = Workspace::new("fields");
    workspace.replace(INNER, "pub size: u8", "pub size: u8, #[doc(hidden)] pub name: String");
    workspace.replace(INNER, "{ Up }", "{ Up, Down(u8) }");
    let expected = ["+ Config.name: String", "+ State::Down = variant(..)", "+ State::Down.0: u8"];
    assert_eq!(workspace.changes(), expected);
}

#[test]
fn breaks_without_a_new_name_are_listed() {
    let workspace = Workspace::new("breaks");
    workspace.replace(INNER, "pub size: u8", "pub size: u8, cache: std::cell::Cell<u8>");
    workspace.replace(INNER, ", PartialEq)]", ")] #[non_exhaustive]");
    let expected = [
        "- Config = struct {..}",
        "+ Config = struct, private fields",
        "- Config impl Sync",
        "- State = enum",
        "+ State = enum, non_exhaustive",
        "- State impl PartialEq",
    ];
    assert_eq!(workspace.changes(), expected);
}

#[test]
fn an_associated_type_makes_a_type_reachable() {
    let workspace = Workspace::new("associated");
    let code = "impl std::ops::Deref for Row {
        type Target = Wiring;
        fn deref(&self) -> &Wiring { &Wiring }
    }";
    workspace.append(INNER, code);
    let expected = [
        "+ Row impl Deref",
        "+ Row impl Deref, Target = type canary_inner::Wiring",
        "+ canary_inner::Wiring = struct",
        "+ canary_inner::Wiring impl Send",
        "+ canary_inner::Wiring impl Sync",
    ];
    assert_eq!(workspace.changes(), expected);
}

#[test]
fn an_exported_module_is_listed_with_its_contents() {
    let workspace = Workspace::new("module");
    workspace.append(INNER, "#[doc(hidden)] pub mod limits { pub const MAX: u8 = 1; }");
    workspace.append(BOT, "pub use canary_inner::{Row as Line, limits};");
    let expected = ["+ Line = use Row", "+ limits = mod", "+ limits::MAX = const u8"];
    assert_eq!(workspace.changes(), expected);
}

#[test]
fn items_that_a_program_cannot_reach_change_nothing() {
    let workspace = Workspace::new("unreachable");
    let wiring = "pub fn connect(_: Row) -> Wiring { Wiring }
        impl Wiring { pub fn new() {} }
        impl Row { pub(crate) fn inner() {} }
        impl From<Wiring> for State { fn from(_: Wiring) -> Self { Self::Up } }
        pub trait Wire { fn wire(&self) {} }
        impl Wire for Row {}
        #[allow(non_local_definitions)]
        fn private() {
            struct Local;
            impl From<Local> for State { fn from(_: Local) -> Self { Self::Up } }
        }";
    workspace.append(INNER, wiring);
    workspace.append(BOT, "use canary_inner::Wiring; pub(crate) mod daemon { pub fn run() {} }");
    workspace.replace(BOT, "pub fn main() {}", "pub use canary_inner::Wiring;");
    assert_eq!(workspace.changes(), [""; 0]);
}

#[test]
fn names_of_private_modules_and_of_parameters_change_nothing() {
    let workspace = Workspace::new("moved");
    workspace.replace(INNER, "rows", "table");
    workspace.replace(INNER, "_limit", "_size_max");
    assert_eq!(workspace.changes(), [""; 0]);
}

#[test]
fn an_export_of_all_names_is_refused() {
    let workspace = Workspace::new("glob");
    workspace.append(BOT, "pub use canary_inner::*;");
    let error = list(&workspace.0, &COMPILE).unwrap_err();
    assert_eq!(error, "replace `pub use canary_inner::*` by a list of names");
}

#[test]
fn a_second_equal_line_is_a_change() {
    assert_eq!(changes("a\nb\n", "a\na\n"), ["+ a", "- b"]);
}
