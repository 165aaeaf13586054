//! The JSON Schema of the mesh file, which lets an editor complete and check it.

use canary_core::limits::RULES_MAX;
use canary_net::options::{OptionSpec, OptionValue};
use serde_json::{Map, Value, json};

use crate::subject::Subject;

/// The schema as text.
pub fn text() -> String {
    let target = "An http or https URL, tcp:HOST:PORT, tls:HOST:PORT, grpc:HOST:PORT, dns:NAME, \
        ntp:HOST, ping:HOST, closed:HOST:PORT or host";
    let schema = json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "Canary Bot mesh file",
        "description": "Configures a whole mesh. Apply it with canary-bot config apply.",
        "type": "object",
        "additionalProperties": false,
        "properties": {
            "reach": rules("Paths that must work, such as role=hub<->*. Default: all paths"),
            "never": rules("Paths that must be blocked, such as tier=web->tier=db:5432"),
            "watchdog-url": {
                "description": "URL of a dead man's switch that pages you when pings stop",
                "type": "string",
            },
            "check": tables(Subject::Check, target),
            "receiver": tables(
                Subject::Receiver,
                "An Alertmanager, a webhook or a mail server. Put a secret URL in a ${VARIABLE}",
            ),
            "maintenance": tables(
                Subject::Maintenance,
                "When it starts, such as day 02:00, Sunday 02:00 Europe/Berlin or second Tuesday \
                 02:00",
            ),
        },
    });
    format!("{schema:#}\n")
}

fn rules(description: &str) -> Value {
    let list = json!({ "type": "array", "items": { "type": "string" }, "maxItems": RULES_MAX });
    json!({ "description": description, "anyOf": [list, { "type": "string" }] })
}

fn tables(subject: Subject, about_address: &str) -> Value {
    let mut properties = Map::new();
    let address = json!({ "description": about_address, "type": "string" });
    properties.insert(subject.address_key().to_owned(), address);
    for spec in subject.options("") {
        let mut property = values(&spec);
        property["description"] = spec.help.into();
        properties.insert(spec.name.trim_end_matches('.').to_owned(), property);
    }
    let table = json!({
        "type": "object",
        "required": [subject.address_key()],
        "additionalProperties": false,
        "properties": properties,
    });
    json!({
        "type": "array",
        "maxItems": subject.count_max(),
        "items": { "anyOf": [table, { "type": "string" }] },
    })
}

/// A string is always allowed, because it may be a variable.
fn values(spec: &OptionSpec) -> Value {
    let variable = json!({ "type": "string", "pattern": "\\$\\{" });
    match spec.value {
        _ if spec.name.ends_with('.') => json!({ "type": "object" }),
        OptionValue::Text | OptionValue::File => json!({ "type": "string" }),
        OptionValue::Integer => json!({ "type": ["integer", "string"] }),
        OptionValue::Switch => {
            json!({ "anyOf": [{ "enum": [true, false, "on", "off"] }, variable] })
        }
        OptionValue::Choice(words) => json!({ "anyOf": [{ "enum": words }, variable] }),
        OptionValue::List => json!({
            "type": ["array", "string", "integer"],
            "items": { "type": ["string", "integer"] },
            "minItems": 1,
        }),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_manual_has_the_schema() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/mesh.schema.json");
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(path, super::text()).unwrap();
        }
        let written = std::fs::read_to_string(path).unwrap_or_default();
        assert!(written == super::text(), "docs/mesh.schema.json; UPDATE_GOLDEN=1 writes it again");
    }
}
