//! Checks, receivers and rules reach the bots in a file, so that they can change without a restart.

use serde_json::{Value, json};

use super::value_syntax::{manifests, render_values, settings};
use super::{CHART, config_file, of_kind, tools_are_there, workload};
use crate::support::pki::Directory;
use crate::support::tools::{python, run_with_input, said};
use crate::support::{bot_command, stderr};

/// Each of these is a whole set of values.
const RELOADABLE: [&str; 9] = [
    "checks: []",
    "checks: [host, 'ping:10.0.0.1', 'https://shop.example/?a=1,2#name=shop']",
    "checks: [{name: db, target: 'tcp:db:5432', every: 30s}]",
    "receivers: [{name: chat, url: 'https://chat.example/a-secret', token-file: key}]",
    "{reach: ['same:zone'], never: ['zone=a->zone=c:5432']}",
    "mesh: {MESH_CHECK: 'host,ping:nas', MESH_REACH: 'a->b', MESH_NEVER: 'a->c'}",
    "mesh: {MESH_ALERT_URL: 'https://a.example/a-secret https://b.example/'}",
    "mesh: {MESH_WATCHDOG_URL: 'https://ping.example/a-secret'}",
    "mesh: {MESH_ADMIN_PUBLIC_KEY: a-public-key}",
];

fn pod_template(values: &str) -> Value {
    workload(&manifests(values))["spec"]["template"].clone()
}

/// Runs a command of the bot with the chart's file, beside a file named `key`.
fn run_with_file(values: &str, arguments: &[&str]) -> (bool, String) {
    let directory = Directory::new();
    directory.write("key", "the-token-of-a-receiver");
    let file = directory.write("config.toml", config_file(&manifests(values)).unwrap());
    let mut bot = bot_command();
    said(bot.args(arguments).env("MESH_CONFIG", file).env("MESH_OPEN_MESH", "true"))
}

#[test]
fn reloadable_settings_change_only_the_secret_with_the_file() {
    if !tools_are_there() {
        return;
    }
    let others = |mut all: Vec<Value>| {
        all.retain(|manifest| manifest["metadata"]["name"] != "canary-canary-bot-config");
        all
    };
    let plain = manifests("");
    for values in RELOADABLE {
        let changed = manifests(values);
        assert_ne!(config_file(&changed), config_file(&plain), "{values}");
        assert_eq!(others(changed), others(plain.clone()), "{values}");
    }
    assert_eq!(
        pod_template("mesh: {MESH_TOKEN: x}"),
        pod_template("mesh: {MESH_TOKEN: x, MESH_ALERT_URL: 'http://a'}")
    );
}

#[test]
fn other_settings_restart_the_pods() {
    if !tools_are_there() {
        return;
    }
    for name in ["MESH_PROBE_INTERVAL", "MESH_TOKEN", "MESH_ALERT_TOKEN_FILE"] {
        let with = |value: &str| pod_template(&format!("mesh: {{{name}: {value}}}"));
        assert_ne!(with("1s"), with("2s"), "{name}");
    }
}

#[test]
fn the_file_is_mounted_as_a_directory_and_no_old_variable_can_override_it() {
    if !tools_are_there() {
        return;
    }
    let pod = pod_template("{filesSecret: mine, mesh: {MESH_TOKEN: x}}");
    let container = &pod["spec"]["containers"][0];
    let mount =
        json!({ "name": "chart-config", "mountPath": "/etc/canary-bot/chart", "readOnly": true });
    assert!(container["volumeMounts"].as_array().unwrap().contains(&mount), "{container}");
    let sources = json!([
        { "secret": { "name": "mine", "optional": true } },
        { "secret": { "name": "canary-canary-bot-config" } },
    ]);
    assert_eq!(pod["spec"]["volumes"][1]["projected"]["sources"], sources);
    // After an upgrade from 0.5.0, the Secret with the variables still has MESH_ALERT_URL.
    assert_eq!(container["envFrom"], json!([{ "configMapRef": { "name": "canary-canary-bot" } }]));
    assert!(container["env"].to_string().contains(r#""key":"MESH_TOKEN""#), "{container}");
}

#[test]
fn the_bot_accepts_the_file() {
    if !tools_are_there() {
        return;
    }
    let examples = ["tables", "rules"]
        .map(|name| std::fs::read_to_string(format!("{CHART}/ci/{name}.yaml")).unwrap());
    let mixed = "mesh: {MESH_CHECK: 'host,http://a/?b=1', MESH_ALERT_URL: 'http://a'}\n\
                 checks: [{target: 'http://b/', contains: '${HOME}', json.db.up: true}]\n\
                 receivers: [{url: 'http://b/${HOME}'}]";
    let with_real_keys = RELOADABLE.into_iter().filter(|values| !values.contains("ADMIN"));
    for values in with_real_keys.chain(examples.iter().map(String::as_str)).chain([mixed]) {
        let (works, why) = run_with_file(values, &["config", "check"]);
        assert!(works, "{values}: {why}");
    }
    let (works, why) = run_with_file("checks: ['tcp:no-port']", &["config", "check"]);
    assert!(!works && why.contains("config.toml"), "{why}");
}

#[test]
fn text_stays_text() {
    if !tools_are_there() {
        return;
    }
    let text = "\"a\" 'b' \\d+, #c & <é😀> {{ x }}\t\u{7f}\n[[check]] ";
    let values = json!({
        "mesh": { "MESH_ALERT_URL": "http://a/${b}\\\"#name=c" },
        "receivers": [{ "url": "http://b/", "name": "${A} $${B}" }],
        "checks": [{
            "target": "http://c/",
            "contains": [text, "007"],
            "status": 200,
            "json": { "a \"b\"": { "c": 25_600_000, "d": false } },
        }],
    });
    // YAML only allows DEL as an escape.
    let all = manifests(&values.to_string().replace('\u{7f}', "\\u007f"));
    let script = "import json,sys,tomllib\njson.dump(tomllib.load(sys.stdin.buffer), sys.stdout)";
    let file = config_file(&all).unwrap();
    let output = run_with_input(python().unwrap().args(["-c", script]), file.as_bytes());
    assert!(output.status.success(), "{file}\n{}", stderr(&output));
    let expected = json!({
        "alert-url": values["mesh"]["MESH_ALERT_URL"],
        "receiver": [{ "url": "http://b/", "name": "$${A} $$${B}" }],
        "check": values["checks"],
    });
    assert_eq!(serde_json::from_slice::<Value>(&output.stdout).unwrap(), expected);
}

#[test]
fn with_a_file_of_your_own_the_settings_are_variables() {
    if !tools_are_there() {
        return;
    }
    for own in [
        "mesh: {MESH_CONFIG: /mine.toml, MESH_ALERT_URL: 'http://a'}",
        "mesh: {MESH_ALERT_URL: 'http://a'}\naddEnv: [{name: MESH_CONFIG, value: /mine.toml}]",
    ] {
        let all = manifests(&format!("{own}\nchecks: [host, 'tcp:db:1']\nreach: [a->b, c->d]"));
        let variables = settings(&all);
        let found = ["MESH_CHECK", "MESH_REACH", "MESH_ALERT_URL"].map(|name| &variables[name]);
        assert_eq!(found, ["host,tcp:db:1", "a->b,c->d", "http://a"], "{own}");
        assert!(of_kind(&all, "ConfigMap")[0]["data"]["MESH_ALERT_URL"].is_null(), "{own}");
        assert!(!workload(&all).to_string().contains("chart-config"), "{own}");
    }
}

#[test]
fn mistakes_in_tables_are_refused_before_they_reach_a_bot() {
    if !tools_are_there() {
        return;
    }
    let receivers = "receivers: [{url: 'http://a/a-secret'}]";
    for (values, words) in [
        ("checks: [{name: db}]", "target"),
        ("checks: [{target: 'http://a', contain: b}]", "contain"),
        ("checks: [{target: 'http://a', name: no}]", "name"),
        ("checks: [{target: 'http://a', name: ''}]", "checks[0].name is empty"),
        ("checks: [{target: 'http://a', json: {version: 1.10}}]", "put it in quotes"),
        ("receivers: [{url: 'http://a/a-secret', severity: high}]", "severity"),
        (&format!("{receivers}\nmesh: {{MESH_CONFIG: /mine.toml}}"), "move them to your file"),
        (&format!("{receivers}\nmesh: {{MESH_ALERT_TOKEN_FILE: /key}}"), "set token-file"),
        (&format!("{receivers}\nmesh: {{MESH_TLS: edge}}"), "anyone could join"),
    ] {
        let (done, why) = render_values(values);
        assert!(!done && why.contains(words) && !why.contains("a-secret"), "{values}: {why}");
    }
}

#[test]
fn the_network_policy_lets_the_bots_reach_what_the_tables_name() {
    if !tools_are_there() {
        return;
    }
    for (values, is_open) in [
        ("checks: [host]", false),
        ("checks: [{target: 'tcp:db:5432'}]", true),
        ("receivers: [{url: 'http://a'}]", true),
        ("mesh: {MESH_ADMIN_PUBLIC_KEY: a-public-key}", true),
    ] {
        let all = manifests(&format!("networkPolicy: {{enabled: true}}\n{values}"));
        let policies = of_kind(&all, "NetworkPolicy");
        let egress = policies[0]["spec"]["egress"].as_array().unwrap();
        assert_eq!(egress.contains(&json!({})), is_open, "{values}");
    }
}

#[test]
fn the_schema_has_the_keys_of_the_mesh_file() {
    let chart = std::fs::read_to_string(format!("{CHART}/values.schema.json")).unwrap();
    let chart: Value = serde_json::from_str(&chart).unwrap();
    let printed = bot_command().args(["config", "schema"]).output().unwrap();
    let file: Value = serde_json::from_slice(&printed.stdout).unwrap();
    for subject in ["check", "receiver"] {
        let mut expected = file["properties"][subject]["items"]["anyOf"][0]["properties"].clone();
        for key in expected.as_object_mut().unwrap().values_mut() {
            key.as_object_mut().unwrap().remove("description");
            // The other alternative is a variable, which a bot's own file can't have.
            *key = key["anyOf"].get(0).unwrap_or(key).clone();
        }
        let mut found = chart["definitions"][subject]["properties"].clone();
        for key in found.as_object_mut().unwrap().values_mut() {
            let shared = key["$ref"].as_str().and_then(|path| chart.pointer(&path[1..]));
            *key = shared.unwrap_or(key).clone();
        }
        assert_eq!(found, expected, "update definitions.{subject} in values.schema.json");
    }
}
