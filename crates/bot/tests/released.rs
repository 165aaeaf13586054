//! The promise "what worked, works": this version still offers everything that released versions
//! offered.
//!
//! The folder `released` has a list for each kind of thing that users rely on, and the messages of
//! released bots. New things are allowed. `UPDATE_GOLDEN=1` adds them to the lists and never
//! removes a line.

mod messages;
mod stored;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::{Bot, bot_command, get_json, secs, wait};

/// The lines of a list.
type Lines = BTreeSet<String>;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

fn json(path: &str) -> Value {
    serde_json::from_str(&read(path)).unwrap()
}

/// Fails if this version does not offer a line of a released list.
fn assert_offers<const N: usize>(offers: [(&str, Lines); N]) {
    let mut lost = String::new();
    for (list, present) in offers {
        let path = format!("crates/bot/tests/released/{list}");
        let released: Lines = read(&path).lines().map(str::to_owned).collect();
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            let all: String = released.union(&present).map(|line| format!("{line}\n")).collect();
            std::fs::write(root().join(&path), all).unwrap();
        }
        for line in released.difference(&present) {
            // A line that was changed usually differs in its last word.
            let start = line.rsplit_once(' ').map_or(line.as_str(), |(start, _)| start);
            let new = present.difference(&released).find(|new| new.starts_with(start));
            let new = new.map(|new| format!("   (new: {new})")).unwrap_or_default();
            lost.push_str(&format!("{path}: {line}{new}\n"));
        }
    }
    assert!(
        lost.is_empty(),
        "released versions have this, and this version does not:\n{lost}\
         Users rely on it: restore it, and add a new form beside the old one.\n\
         If users must change something, delete the line by hand and describe the change in CHANGELOG.md."
    );
}

/// Whether an answer has all the expected values. Objects may have more fields, because later
/// releases add some. Lists must have the same length, in any order.
fn includes(answer: &Value, expected: &Value) -> bool {
    match (answer, expected) {
        (Value::Object(answer), Value::Object(expected)) => expected
            .iter()
            .all(|(key, value)| answer.get(key).is_some_and(|answer| includes(answer, value))),
        (Value::Array(answer), Value::Array(expected)) => {
            let mut rest = Vec::from_iter(answer);
            for value in expected {
                let Some(place) = rest.iter().position(|answer| includes(answer, value)) else {
                    return false;
                };
                rest.remove(place);
            }
            rest.is_empty()
        }
        _ => answer == expected,
    }
}

/// Waits until the answer of a bot [`includes`] the expected values.
#[track_caller]
fn assert_serves(bot: &Bot, path: &str, expected: &Value) {
    let mut answer = Value::Null;
    let found = wait(secs(30), || {
        answer = get_json(bot.api(), path).unwrap_or_default();
        includes(&answer, expected)
    });
    assert!(found.is_some(), "{path}\nexpected: {expected}\nanswer: {answer}");
}

fn canary_bot(arguments: &[&str]) -> String {
    let output = bot_command().args(arguments).output().unwrap();
    assert!(output.status.success(), "canary-bot {}", arguments.join(" "));
    String::from_utf8(output.stdout).unwrap()
}

/// The help of every command, by command.
fn helps() -> BTreeMap<String, String> {
    let mut helps = BTreeMap::new();
    let mut waiting = vec!["canary-bot".to_owned()];
    while let Some(command) = waiting.pop() {
        let mut words: Vec<_> = command.split(' ').skip(1).collect();
        // -h is the shorter form.
        words.push("-h");
        let help = canary_bot(&words);
        let commands = help.lines().skip_while(|line| *line != "Commands:").skip(1);
        for line in commands.take_while(|line| !line.is_empty()) {
            let name = line.strip_prefix("  ").and_then(|line| line.split(' ').next());
            if let Some(name) = name.filter(|name| !["", "help"].contains(name)) {
                waiting.push(format!("{command} {name}"));
            }
        }
        helps.insert(command, help);
    }
    // Without a command the program is a bot, but only the help of `run` lists the settings.
    let settings = format!("{}  -V, --version\n", helps["canary-bot run"]);
    let completion = canary_bot(&["completion", "bash"]);
    let accepted = completion.lines().find(|line| line.contains("opts=\"-")).unwrap();
    let accepted: Vec<_> = accepted.split([' ', '"']).collect();
    for (written, _) in flags(&settings) {
        let mut names = written.split([' ', ',', '[']).filter(|word| word.starts_with('-'));
        assert!(names.all(|name| accepted.contains(&name)), "{written} needs a command");
    }
    helps.insert("canary-bot".to_owned(), settings);
    helps
}

/// The flags and arguments in a help text, each with its description.
fn flags(help: &str) -> Vec<(String, String)> {
    let mut flags: Vec<(String, String)> = Vec::new();
    for line in help.lines() {
        let text = line.trim_start();
        let (written, about) = text.split_once("  ").unwrap_or((text, ""));
        match line.len() - text.len() {
            2 | 6 if text.starts_with(['-', '<', '[']) => {
                flags.push((without_names(written), about.trim().to_owned()));
            }
            7.. => flags.iter_mut().next_back().into_iter().for_each(|(_, about)| {
                *about = format!("{about} {text}");
            }),
            _ => {}
        }
    }
    flags
}

/// A flag without the name of its value, which is for people: `--target VALUE`.
fn without_names(written: &str) -> String {
    let (open, close) = if written.starts_with('[') { ('[', ']') } else { ('<', '>') };
    match (written.find(open), written.rfind(close)) {
        (Some(start), Some(end)) => {
            let value = if open == '[' { "[VALUE]" } else { "VALUE" };
            format!("{}{value}{}", &written[..start], &written[end + 1..])
        }
        _ => written.to_owned(),
    }
}

/// The note in square brackets that begins with this word.
fn noted<'a>(about: &'a str, word: &str) -> Option<&'a str> {
    Some(about.split_once(&format!("[{word}: "))?.1.split_once(']')?.0)
}

/// The values of settings that have only a few, as the shell completion lists them.
fn choices(settings: &[(String, String)]) -> Lines {
    let script = canary_bot(&["completion", "bash"]);
    let lines: Vec<_> = script.lines().map(str::trim).collect();
    let cases = lines.windows(2).filter_map(|pair| {
        let flag = pair[0].strip_suffix(')').filter(|flag| flag.starts_with("--"))?;
        let values = pair[1].split_once("compgen -W \"")?.1.split('"').next()?;
        let is_setting = settings.iter().any(|(written, _)| written.contains(&format!("{flag} ")));
        is_setting.then_some((flag, values))
    });
    cases
        .flat_map(|(flag, values)| {
            values.split(' ').map(move |value| format!("canary-bot {flag} {value}"))
        })
        .collect()
}

#[test]
fn commands_settings_and_exit_codes_stay() {
    let helps = helps();
    let settings = flags(&helps["canary-bot"]);
    let settings: Vec<_> =
        settings.into_iter().filter(|(_, about)| noted(about, "env").is_some()).collect();
    assert!(settings.len() > 50 && helps.len() > 15);
    let (mut commands, mut codes) = (choices(&settings), Lines::new());
    let (mut variables, mut defaults) = (Lines::new(), Lines::new());
    for (command, help) in &helps {
        commands.insert(command.clone());
        let mut flags = flags(help);
        if command != "canary-bot" && settings.iter().all(|setting| flags.contains(setting)) {
            commands.insert(format!("{command} (every setting)"));
            flags.retain(|flag| !settings.contains(flag));
        }
        for (written, about) in flags.iter().filter(|(written, _)| written != "-h, --help") {
            commands.extend(written.split(", ").map(|form| format!("{command} {form}")));
            // The command line up to the value.
            let name = written.split([' ', '[']).find(|word| word.starts_with("--"));
            let with = name.map_or_else(|| command.clone(), |name| format!("{command} {name}"));
            let values = noted(about, "possible values").into_iter();
            let values = values.flat_map(|values| values.split(", "));
            commands.extend(values.map(|value| format!("{with} {value}")));
            let variable = noted(about, "env").and_then(|variable| variable.split('=').next());
            variables.extend(variable.map(|variable| format!("{variable} {}", name.unwrap())));
            // A default of several words is a description.
            let default = noted(about, "default").filter(|default| !default.contains(' '));
            defaults.extend(default.map(|default| format!("{with} {default}")));
        }
        let described = help.split_once("Exit codes:").map_or("", |(_, text)| text);
        let described = described.split(".\n").next().unwrap_or_default();
        let numbers = described.split_whitespace().filter(|word| word.parse::<u8>().is_ok());
        codes.extend(numbers.map(|code| format!("{command} {code}")));
    }
    assert_offers([
        ("commands.txt", commands),
        ("variables.txt", variables),
        ("defaults.txt", defaults),
        ("exit-codes.txt", codes),
    ]);
}

#[test]
fn keys_of_the_configuration_file_stay() {
    let sample = canary_bot(&["config", "init"]);
    let settings = sample.lines().filter_map(|line| line.strip_prefix('#'));
    let settings: String =
        settings.filter(|line| !line.starts_with(' ')).map(|line| format!("{line}\n")).collect();
    let keys = settings.parse::<toml::Table>().unwrap();
    let keys = keys.iter().map(|(key, value)| format!("{key} {}", value.type_str())).collect();
    assert_offers([("file-keys.txt", keys)]);
}

/// Adds all fields of a JSON schema with their types. `place` is the path to the schema.
fn add_fields(document: &Value, schema: &Value, place: &str, fields: &mut BTreeMap<String, Lines>) {
    if let Some(shared) = schema["$ref"].as_str() {
        let shared = document.pointer(shared.trim_start_matches('#')).unwrap();
        return add_fields(document, shared, place, fields);
    }
    let texts = |value: &Value| -> Vec<String> {
        let one = value.as_str().into_iter();
        let all = one.chain(value.as_array().into_iter().flatten().filter_map(Value::as_str));
        all.map(str::to_owned).collect()
    };
    // The paths of its fields and items tell that a value is an object or an array.
    if schema["properties"].is_null() && schema["items"].is_null() {
        fields.entry(place.to_owned()).or_default().extend(texts(&schema["type"]));
    }
    for value in texts(&schema["enum"]) {
        fields.insert(format!("{place} = {value:?}"), Lines::new());
    }
    for name in texts(&schema["propertyNames"]["enum"]) {
        fields.insert(format!("{place}.{name}"), Lines::new());
    }
    let parts = ["allOf", "oneOf"].iter().filter_map(|key| schema[*key].as_array());
    parts.flatten().for_each(|part| add_fields(document, part, place, fields));
    for (name, schema) in schema["properties"].as_object().into_iter().flatten() {
        add_fields(document, schema, &format!("{place}.{name}"), fields);
    }
    for (key, mark) in [("items", "[]"), ("additionalProperties", ".*")] {
        if schema[key].is_object() {
            add_fields(document, &schema[key], &format!("{place}{mark}"), fields);
        }
    }
}

fn lines_of(fields: BTreeMap<String, Lines>) -> Lines {
    let line = |(place, types): (String, Lines)| {
        let types = types.into_iter().collect::<Vec<_>>().join("|");
        format!("{place} {types}").trim_end().to_owned()
    };
    fields.into_iter().map(line).collect()
}

#[test]
fn routes_and_json_of_the_api_stay() {
    let (mut routes, mut mark) = (Lines::new(), "");
    for line in read("crates/api/tests/golden/words.txt").lines() {
        match line.trim().split_once(' ') {
            Some((method @ ("GET" | "POST" | "DELETE"), rest)) => {
                let path = rest.split_whitespace().next().unwrap();
                routes.insert(format!("{method} {path}{mark}"));
            }
            _ if line.starts_with("open:") => mark = " without a token",
            _ if line.ends_with(':') => mark = "",
            _ => {}
        }
    }
    assert!(routes.len() > 15, "{routes:?}");

    let mut fields = BTreeMap::new();
    for document in ["docs/openapi.json", "crates/api/assets/api.swagger.json"] {
        let document = json(document);
        for (path, methods) in document["paths"].as_object().unwrap() {
            for (method, operation) in methods.as_object().unwrap() {
                let call = format!("{} {path}", method.to_uppercase());
                let parameters = operation["parameters"].as_array().into_iter().flatten();
                for parameter in parameters.filter(|parameter| parameter["in"] == "query") {
                    let place = format!("{call} ?{}", parameter["name"].as_str().unwrap());
                    add_fields(&document, &parameter["schema"], &place, &mut fields);
                }
                let body = &operation["requestBody"]["content"]["application/json"]["schema"];
                add_fields(&document, body, &format!("{call} takes "), &mut fields);
                for (status, answer) in operation["responses"].as_object().unwrap() {
                    let place = match status.as_str() {
                        "200" | "201" => format!("{call} "),
                        // All errors of an API have one form.
                        _ => format!("{} error ", &path[.."/api/v2".len()]),
                    };
                    let shapes = answer["content"].as_object().into_iter().flatten();
                    let shapes = shapes.filter(|(kind, _)| kind.ends_with("json"));
                    let shapes = shapes.map(|(_, content)| &content["schema"]);
                    for shape in shapes.chain(answer.get("schema")) {
                        add_fields(&document, shape, &place, &mut fields);
                    }
                }
            }
        }
    }
    fields.retain(|place, types| !types.is_empty() || place.contains(" = "));
    assert!(fields.len() > 200);
    assert_offers([("routes.txt", routes), ("json.txt", lines_of(fields))]);
}

/// Labels with the same values in every mesh. Alerts and dashboards select by these values.
const FIXED: [&str; 9] =
    ["direction", "kind", "phase", "probe", "reason", "result", "severity", "state", "type"];

#[test]
fn metrics_stay() {
    let mut metrics = Lines::new();
    let mut path = "";
    let document = read("docs/reference/metrics.md");
    for line in document.lines() {
        path = line.strip_prefix("## `").and_then(|line| line.split('`').next()).unwrap_or(path);
        let cells: Vec<_> = line.split(" | ").map(|cell| cell.trim_matches(['|', ' '])).collect();
        let [family, kind, labels, ..] = cells[..] else { continue };
        let Some(family) = family.strip_prefix('`').map(|name| name.trim_end_matches('`')) else {
            continue;
        };
        metrics.insert(format!("{path} {family} {kind}"));
        let labels = labels.split(", ").filter(|label| !label.is_empty());
        metrics
            .extend(labels.map(|label| format!("{path} {family}{{{}}}", label.trim_matches('`'))));
    }
    for (path, served) in [("/metrics", "metrics.txt"), ("/metrics/mesh", "metrics-mesh.txt")] {
        for line in read(&format!("crates/api/tests/golden/{served}")).lines() {
            let Some((series, labels)) = line.split_once('{') else { continue };
            let labels = labels.split(['{', ',', '}']).filter(|label| {
                label.split_once('=').is_some_and(|(label, _)| FIXED.contains(&label))
            });
            metrics.extend(labels.map(|label| format!("{path} {series}{{{label}}}")));
        }
    }
    assert!(metrics.len() > 200);
    assert_offers([("metrics.txt", metrics)]);
}

#[test]
fn values_of_the_chart_stay() {
    let schema = json("charts/canary-bot/values.schema.json");
    let mut fields = BTreeMap::new();
    add_fields(&schema, &schema, "", &mut fields);
    let mut values: Lines =
        lines_of(fields).iter().map(|line| line.trim_start_matches('.').to_owned()).collect();
    let text = read("charts/canary-bot/values.yaml");
    let mut path: Vec<(usize, &str)> = Vec::new();
    for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
        let Some((key, value)) = line.trim_start().split_once(':') else { continue };
        let depth = line.len() - line.trim_start().len();
        path.retain(|(outer, _)| *outer < depth);
        path.push((depth, key));
        if !value.is_empty() {
            let keys: Vec<_> = path.iter().map(|(_, key)| *key).collect();
            values.insert(format!("{} default{value}", keys.join(".")));
        }
    }
    assert!(values.len() > 200);
    // A value may take more types than before.
    let typed = |line: &str| {
        let (place, types) = line.rsplit_once(' ')?;
        Some((place.to_owned(), types.split('|').map(str::to_owned).collect::<Lines>()))
    };
    let now: BTreeMap<_, _> = values.iter().filter_map(|line| typed(line)).collect();
    let still_works = |line: &&str| {
        typed(line)
            .is_some_and(|(place, types)| now.get(&place).is_some_and(|now| types.is_subset(now)))
    };
    let released = read("crates/bot/tests/released/chart.txt");
    values.extend(released.lines().filter(still_works).map(str::to_owned));
    assert_offers([("chart.txt", values)]);
}

#[test]
fn services_and_messages_of_grpc_stay() {
    let mut lines = Lines::new();
    for file in ["proto/mesh/v1/mesh.proto", "proto/mesh/v2/mesh.proto", "proto/api/v1/api.proto"] {
        let text = read(file);
        let code = text.lines().map(|line| line.split("//").next().unwrap_or_default());
        let code = code.collect::<Vec<_>>().join(" ");
        let package = code.split_once("package ").unwrap().1.split(';').next().unwrap();
        let mut scope = vec![package.to_owned()];
        for part in code.split_inclusive(['{', '}', ';']) {
            let words = part.split_whitespace().collect::<Vec<_>>().join(" ");
            let (words, end) = words.split_at(words.len().saturating_sub(1));
            if end == "{" {
                scope.push(words.trim().to_owned());
            } else if end == "}" {
                scope.pop();
            } else if scope.len() > 1 {
                lines.insert(format!("{}: {words}", scope.join(" ")));
            }
        }
    }
    assert!(lines.len() > 100);
    assert_offers([("grpc.txt", lines)]);
}
