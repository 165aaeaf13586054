//! Generates the endpoint sections of `docs/reference/api.md`. Its introduction is hand-written.

use std::fs;
use std::path::Path;

use serde_json::Value;

const PAGE: &str = "docs/reference/api.md";
const OPENAPI: &str = "docs/openapi.json";
/// The list of all routes that a bot serves. A test of `canary-api` keeps it up to date.
const ROUTES: &str = "crates/api/tests/golden/words.txt";
/// Everything below this line of the page is generated.
const MARK: &str = "<!-- `cargo xtask api` generates the rest of this page. -->\n";

/// Updates the page.
pub(crate) fn write(root: &Path) -> bool {
    let written = generate(root).and_then(|page| {
        fs::write(root.join(PAGE), page).map_err(|error| format!("{PAGE}: {error}"))
    });
    written.inspect_err(|error| eprintln!("{error}")).is_ok()
}

/// Reports the page if it's out of date.
pub(crate) fn problems(root: &Path) -> Vec<String> {
    match generate(root) {
        Ok(page) if read(root, PAGE).is_ok_and(|committed| committed == page) => Vec::new(),
        Ok(_) => vec![format!("{PAGE} is out of date; run cargo xtask api")],
        Err(error) => vec![error],
    }
}

fn read(root: &Path, path: &str) -> Result<String, String> {
    fs::read_to_string(root.join(path)).map_err(|error| format!("{path}: {error}"))
}

fn generate(root: &Path) -> Result<String, String> {
    let page = read(root, PAGE)?;
    let (introduction, _) =
        page.split_once(MARK).ok_or_else(|| format!("{PAGE} lacks the line {}", MARK.trim()))?;
    let openapi: Value = serde_json::from_str(&read(root, OPENAPI)?)
        .map_err(|error| format!("{OPENAPI}: {error}"))?;

    let mut text = format!("{introduction}{MARK}\n## Endpoints outside v2\n\n");
    text += &other_routes(&read(root, ROUTES)?)?;
    text += "\n## Endpoints in v2\n";
    for (path, methods) in openapi["paths"].as_object().into_iter().flatten() {
        for method in ["get", "post", "delete"] {
            if let Some(operation) = methods.get(method) {
                text += &format!("\n### `{} {path}`\n", method.to_uppercase());
                text += &endpoint(operation, &openapi);
            }
        }
    }
    Ok(text)
}

/// Returns a table of the routes that the OpenAPI document doesn't cover.
fn other_routes(routes: &str) -> Result<String, String> {
    let (open, protected) = routes
        .split_once("\nwith a token:\n")
        .ok_or_else(|| format!("{ROUTES} doesn't say which routes need a token"))?;
    let mut table = String::from("| Endpoint | Token | Description |\n|---|---|---|\n");
    for (lines, token) in [(open, "No"), (protected, "Yes")] {
        for line in lines.lines() {
            if let [method, path, about @ ..] = &Vec::from_iter(line.split_whitespace())[..]
                && path.starts_with('/')
                && !path.starts_with("/api/v2/")
            {
                table += &format!("| `{method} {path}` | {token} | {} |\n", about.join(" "));
            }
        }
    }
    Ok(table)
}

fn endpoint(operation: &Value, openapi: &Value) -> String {
    let mut text = String::new();
    for paragraph in ["summary", "description"].iter().filter_map(|key| operation[key].as_str()) {
        text += &format!("\n{paragraph}\n");
    }

    let mut rows = String::new();
    for parameter in operation["parameters"].as_array().into_iter().flatten() {
        rows += &row(&Input {
            name: parameter["name"].as_str().unwrap_or_default(),
            place: parameter["in"].as_str().unwrap_or_default(),
            is_required: parameter["required"] == true,
            description: &parameter["description"],
            schema: &parameter["schema"],
        });
    }
    let body = resolve(&operation["requestBody"]["content"]["application/json"]["schema"], openapi);
    for (name, field) in body["properties"].as_object().into_iter().flatten() {
        rows += &row(&Input {
            name,
            place: "JSON body",
            is_required: body["required"].as_array().into_iter().flatten().any(|key| key == name),
            description: &field["description"],
            schema: resolve(field, openapi),
        });
    }
    if !rows.is_empty() {
        text += &format!("\n| Parameter | In | Description |\n|---|---|---|\n{rows}");
    }
    text
}

/// Follows a schema's `$ref`, if it has one.
fn resolve<'a>(schema: &'a Value, openapi: &'a Value) -> &'a Value {
    let pointer = schema["$ref"].as_str().and_then(|reference| reference.strip_prefix('#'));
    pointer.and_then(|pointer| openapi.pointer(pointer)).unwrap_or(schema)
}

/// A parameter of a request, or a field of its body.
struct Input<'a> {
    name: &'a str,
    place: &'a str,
    is_required: bool,
    description: &'a Value,
    schema: &'a Value,
}

fn row(input: &Input<'_>) -> String {
    let text = input.description.as_str().unwrap_or_default();
    let mut description = text.replace('\n', " ").replace('|', "\\|");
    if let Some(values) = input.schema["enum"].as_array() {
        let values: Vec<_> = values.iter().filter_map(Value::as_str).collect();
        description += &format!(" Values: `{}`.", values.join("`, `"));
    }
    let required = if input.is_required { " (required)" } else { "" };
    format!("| `{}`{required} | {} | {description} |\n", input.name, input.place)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_route_makes_the_page_stale_until_it_is_written_again() {
        let root = std::env::current_exe().unwrap().with_extension("api");
        for (path, text) in [
            (PAGE, format!("# API\n\n{MARK}")),
            (OPENAPI, r#"{"paths": {"/api/v2/new": {"post": {"summary": "New."}}}}"#.to_owned()),
            (ROUTES, "open:\n  GET /livez  Up\n\nwith a token:\n  GET /version  Ours\n".to_owned()),
        ] {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), text).unwrap();
        }
        assert_eq!(problems(&root), [format!("{PAGE} is out of date; run cargo xtask api")]);

        assert!(write(&root));
        assert!(problems(&root).is_empty());
        let page = read(&root, PAGE).unwrap();
        for expected in [
            "# API\n",
            "| `GET /livez` | No | Up |\n| `GET /version` | Yes | Ours |\n",
            "### `POST /api/v2/new`\n\nNew.\n",
        ] {
            assert!(page.contains(expected), "{expected} is not in {page}");
        }
    }
}
