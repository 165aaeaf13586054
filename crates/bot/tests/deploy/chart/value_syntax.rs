//! Tests chart values in the forms that users write.

use std::collections::BTreeMap;
use std::process::Command;

use serde_json::{Map, Value};

use super::{CHART, config_file, of_kind, parsed, render, render_by, tools_are_there, workload};
use crate::support::bot_command;
use crate::support::pki::Directory;
use crate::support::tools::{helm, helm_3, said};

pub(super) fn render_values(text: &str) -> (bool, String) {
    let directory = Directory::new();
    render(&["-f", &directory.write("values.yaml", text)])
}

fn lint_values(text: &str, more: &[&str]) -> (bool, String) {
    let directory = Directory::new();
    let values = directory.write("values.yaml", text);
    said(helm().unwrap().args(["lint", CHART, "-f", &values]).args(more))
}

pub(super) fn manifests(text: &str) -> Vec<Value> {
    let (done, manifests) = render_values(text);
    assert!(done, "{text}\n{manifests}");
    parsed(&manifests)
}

/// The variables of a bot from the ConfigMap and the Secret.
pub(super) fn settings(manifests: &[Value]) -> BTreeMap<String, String> {
    let secrets = of_kind(manifests, "Secret").into_iter().map(|secret| &secret["stringData"]);
    let data = of_kind(manifests, "ConfigMap").into_iter().take(1).map(|map| &map["data"]);
    let pairs = data.chain(secrets).filter_map(Value::as_object).flatten();
    pairs.map(|(key, value)| (key.clone(), value.as_str().unwrap().to_owned())).collect()
}

#[test]
fn one_value_turns_on_both_families() {
    if !tools_are_there() {
        return;
    }
    assert!(!settings(&manifests("networks: []")).contains_key("MESH_NETWORK"));

    let all = manifests("{dualStack: true, networks: [storage=10.5.0.0/24]}");
    let networks = &settings(&all)["MESH_NETWORK"];
    assert_eq!(networks, "storage=10.5.0.0/24,ipv4=0.0.0.0/0,ipv6=::/0");
    let (works, why) = said(bot_command().arg("--dry-run").env("MESH_NETWORK", networks));
    assert!(works, "{why}");
}

#[test]
fn the_defaults_fit_platforms_with_restrictive_rules() {
    if !tools_are_there() {
        return;
    }
    for (arguments, present, absent) in [
        ("--set auth.token=x", "runAsUser: 65532", "namespace: kube-system"),
        ("--api-versions security.openshift.io/v1", "openshift-dns/dns-default", "65532"),
        (
            "--api-versions security.openshift.io/v1 --set podSecurityContext.fsGroup=7",
            "fsGroup: 7",
            "65532",
        ),
        ("--api-versions auto.gke.io/v1", "key: kubernetes.io/os", "key: type"),
        ("--api-versions auto.gke.io/v1", "ephemeral-storage: 600Mi", "ephemeral-storage: 1Gi"),
        (
            "--api-versions auto.gke.io/v1 --set resources.limits.ephemeral-storage=1Gi",
            "ephemeral-storage: 1Gi",
            "600Mi",
        ),
        ("--set auth.token=x", "value: 0 65535", "2147483647"),
        ("--set omitPingSysctl=true", "runAsUser: 65532", "sysctls"),
        ("--set hostNetwork=true", "runAsUser: 65532", "sysctls"),
        ("--set podSecurityContext.runAsGroup=70000", "value: 0 70000", "65535"),
        ("--api-versions security.openshift.io/v1", "2147483647", "65535"),
        ("--set hostNetwork=true,mesh.MESH_LISTEN_ADDRESS=0.0.0.0", "0.0.0.0", "ON_LOOPBACK"),
        ("--set rbac.namespaced=true", "CANARY_DNS_SERVICE: \"none\"", "ClusterRole"),
        ("--set auth.token=x,podSecurityContext.fsGroup=null", "defaultMode: 0444", "0440"),
    ] {
        let (done, text) = render(&arguments.split(' ').collect::<Vec<_>>());
        assert!(done && text.contains(present) && !text.contains(absent), "{arguments}: {text}");
    }
}

#[test]
fn rules_reach_the_bot_and_helm_test_can_be_the_acceptance_test() {
    if !tools_are_there() {
        return;
    }
    let arguments =
        |all: &[Value]| of_kind(all, "Pod")[0]["spec"]["containers"][0]["args"].to_string();
    let all = manifests(&std::fs::read_to_string(format!("{CHART}/ci/rules.yaml")).unwrap());
    let rules = "never = [\"zone=a->zone=c:5432\"]\n\
                 reach = [\"same:zone\",\"zone=a <-> zone=b#rtt=5ms&loss=0.1%\"]";
    assert!(config_file(&all).unwrap().contains(rules), "{:?}", config_file(&all));
    assert!(
        arguments(&all).starts_with(r#"["status","--wait","2m","--nodes","40","--token-file""#)
    );

    let all = manifests("reach: []");
    assert!(!config_file(&all).unwrap().contains("reach") && arguments(&all).contains("check"));
    for (values, advice) in [
        ("{test: {nodes: 3}, mesh: {MESH_TOKEN: x}}", "need the API token"),
        ("{never: [a->b], mesh: {MESH_NEVER: a->c}}", "remove one of them"),
    ] {
        let (done, why) = render_values(values);
        assert!(!done && why.contains(advice), "{values}: {why}");
    }
}

#[test]
fn settings_reach_the_bot_as_they_were_typed() {
    if !tools_are_there() {
        return;
    }
    for (setting, typed, wanted) in [
        ("MESH_UI", "off", "off"),
        ("MESH_UI", "\"on\"", "on"),
        ("MESH_UI", "\"false\"", "off"),
        ("MESH_METRICS_LEVEL", "off", "off"),
        ("MESH_METRICS_LEGACY", "no", "off"),
        ("MESH_CLIENT_AUTH", "off", "off"),
        ("MESH_DEBUG", "yes", "true"),
        ("MESH_CLEANUP-NODES", "true", "true"),
        ("MESH_PROBE_RATE_MAX", "0.5", "0.5"),
        ("MESH_GOSSIP_RATE_MAX", "25600000", "25600000"),
        ("MESH_TOKEN", "1234567890123456", "1234567890123456"),
        ("MESH_MESH_TOKEN", "\"12345678901234567890\"", "12345678901234567890"),
        ("MESH_NAME", "\"0123\"", "0123"),
        ("MESH_MESH_NAME", "|\n    2026.10", "2026.10"),
        ("MESH_LISTEN_PORT", "\"09081\"", "9081"),
    ] {
        let all = manifests(&format!("mesh:\n  {setting}: {typed}\n"));
        assert_eq!(settings(&all)[setting], wanted, "{setting}: {typed}");
    }
    for (tag, wanted) in [("1234567", "1234567"), ("\"1.10\"", "1.10"), ("0.0.2", "0.0.2")] {
        let all = manifests(&format!("image:\n  tag: {tag}\n"));
        let image = &workload(&all)["spec"]["template"]["spec"]["containers"][0]["image"];
        assert!(image.as_str().unwrap().ends_with(&format!(":{wanted}")), "{tag}: {image}");
    }
    // Values from `--set` keep their form.
    let (done, made) = render(&["--set", "mesh.MESH_NAME=83,image.tag=1.10,mesh.MESH_UI=off"]);
    assert!(done && made.contains(r#"MESH_NAME: "83""#) && made.contains("canary-bot:1.10"));
    assert!(made.contains(r#"MESH_UI: "off""#));
}

#[test]
fn values_that_yaml_changed_are_refused_with_the_advice_to_quote_them() {
    if !tools_are_there() {
        return;
    }
    for (values, name) in [
        ("mesh: { MESH_MESH_TOKEN: 12345678901234567890 }", "mesh.MESH_MESH_TOKEN"),
        ("mesh: { MESH_TOKEN: 1234567890123456789 }", "mesh.MESH_TOKEN"),
        ("auth: { token: 12345678901234567890 }", "auth.token"),
        ("meshToken: { existingSecret: { name: no } }", "meshToken.existingSecret.name"),
        ("image: { tag: 1.10 }", "image.tag"),
        ("image: { tag: 1234e56 }", "image.tag"),
        ("mesh: { MESH_NAME: no }", "mesh.MESH_NAME"),
        ("mesh: { MESH_MESH_NAME: 2026.10 }", "mesh.MESH_MESH_NAME"),
        ("fullnameOverride: 1.10", "fullnameOverride"),
    ] {
        // Newer versions of Helm write `auth.token` as `/auth/token`.
        let is_named = |why: &str| why.contains(name) || why.contains(&name.replace('.', "/"));
        let (done, why) = render_values(values);
        assert!(!done && is_named(&why) && why.contains("in quotes"), "{values}: {why}");
        // `helm lint` checks only the schema.
        if !name.starts_with("mesh.") {
            let (done, why) = lint_values(values, &[]);
            assert!(!done && is_named(&why) && why.contains("in quotes"), "{values}: {why}");
        }
    }
    for port in ["eighty", "0", "65536", "8081.5"] {
        let (done, why) = render_values(&format!("mesh: {{ MESH_LISTEN_PORT: \"{port}\" }}"));
        assert!(!done && why.contains("use a port from 1 to 65535"), "{port}: {why}");
    }
}

#[test]
fn a_port_is_the_same_everywhere_however_it_is_written() {
    if !tools_are_there() {
        return;
    }
    let normal = manifests("mesh: { MESH_LISTEN_PORT: 9081, MESH_API_PORT: 9080 }");
    let ports = workload(&normal)["spec"]["template"]["spec"]["containers"][0]["ports"].to_string();
    assert!(ports.contains("9080") && ports.contains("9081"), "{ports}");
    assert!(settings(&normal)["MESH_TARGET"].ends_with(":9081"), "{:?}", settings(&normal));
    for other in [
        "mesh: { MESH_LISTEN_PORT: \"09081\", MESH_API_PORT: \" 9080\" }",
        "mesh:\n  MESH_LISTEN_PORT: |\n    9081\n  MESH_API_PORT: >\n    9080\n",
    ] {
        assert_eq!(manifests(other), normal, "{other}");
    }
}

/// Returns the default values of the chart that apply if a file leaves them out. Kubernetes objects
/// are not included, because a file can remove them with `null`, and neither is `replicaCount`.
fn defaults(values: &Value, schema: &Value) -> Value {
    let mut kept = Map::new();
    for (key, value) in values.as_object().unwrap() {
        let schema = &schema["properties"][key];
        let is_section = schema["additionalProperties"] == false;
        if is_section {
            kept.insert(key.clone(), defaults(value, schema));
        } else if key != "replicaCount" && value.as_object().is_none_or(Map::is_empty) {
            kept.insert(key.clone(), value.clone());
        }
    }
    kept.into()
}

#[test]
fn a_section_whose_lines_are_all_comments_has_its_defaults() {
    if !tools_are_there() {
        return;
    }
    let read = |name: &str| std::fs::read_to_string(format!("{CHART}/{name}")).unwrap();
    let schema: Value = serde_json::from_str(&read("values.schema.json")).unwrap();
    let defaults = defaults(&parsed(&read("values.yaml"))[0], &schema);
    let made = format!("{defaults:#}\n");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(format!("{CHART}/files/defaults.json"), &made).unwrap();
    }
    assert!(
        read("files/defaults.json") == made,
        "files/defaults.json is not what values.yaml says; run again with UPDATE_GOLDEN=1"
    );
    // Helm can render the templates in any order, and each of them must see the same values.
    for folder in ["templates", "templates/tests"] {
        for entry in std::fs::read_dir(format!("{CHART}/{folder}")).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|extension| extension != "tpl") {
                let text = std::fs::read_to_string(&path).unwrap();
                assert!(text.starts_with("{{- include \"canary-bot.values\" . }}\n"), "{path:?}");
            }
        }
    }
    let (mut sections, mut below) = (String::new(), String::new());
    // A switch without a value is off.
    let is_on = |value: &Value| *value == true;
    for (key, value) in defaults.as_object().unwrap().iter().filter(|(_, value)| !is_on(value)) {
        sections.push_str(&format!("{key}:\n#  all: comments\n"));
        if value.as_object().is_some_and(|value| !value.is_empty()) {
            below.push_str(&format!("{key}:\n"));
        }
        for (key, _) in value.as_object().into_iter().flatten().filter(|(_, value)| !is_on(value)) {
            below.push_str(&format!("  {key}:\n  #  all: comments\n"));
        }
    }
    // Helm 3 and Helm 4 treat null values differently.
    let directory = Directory::new();
    for helm in [helm, helm_3] {
        let unchanged = render_by(helm().unwrap(), &[]);
        assert!(unchanged.0, "{}", unchanged.1);
        for values in [&sections, &below] {
            let file = directory.write("values.yaml", values);
            assert_eq!(render_by(helm().unwrap(), &["-f", &file]), unchanged, "{values}");
        }
    }
    let (done, why) = lint_values("mesh:\nauth:\ningress:\ntls:\n", &["--strict"]);
    assert!(done, "{why}");
}

#[test]
fn external_peers_are_refused_by_the_chart_if_a_bot_would_refuse_them() {
    if !tools_are_there() {
        return;
    }
    let accepts = |peer: &str, mode: &str| {
        let values = format!("mesh: {{ MESH_TLS: {mode} }}\nexternalPeers: [\"{peer}\"]");
        let (rendered, why) = render_values(&values);
        assert!(rendered || why.contains("externalPeers"), "{peer}: {why}");
        let mut bot = bot_command();
        bot.args(["run", "--dry-run", "--listen-address", "127.0.0.1", "--tls", mode, "-t", peer]);
        (rendered, said(&mut bot).0)
    };
    for peer in [
        "other.example:8081",
        "OTHER.example.:08081",
        "dns:other.example:8081",
        "192.0.2.1:1",
        "[2001:db8::1]:65535",
        "http://other.example:8081/",
    ] {
        assert_eq!(accepts(peer, "none"), (true, true), "{peer}");
    }
    assert_eq!(accepts("https://other.example:443", "edge"), (true, true));
    for (peer, is_address) in [
        ("192.0.2.256:8081", false),
        ("192.0.2.010:8081", false),
        ("dns:192.0.2:8081", false),
        ("192.0.2.10:8081", true),
        ("1.example:8081", true),
        ("dns:192:8081", false),
    ] {
        assert_eq!(render_values(&format!("externalPeers: [\"{peer}\"]")).0, is_address, "{peer}");
    }
    for (peer, mode) in [
        ("other.example", "none"),
        ("other.example:0", "none"),
        ("other.example:65536", "none"),
        ("other..example:8081", "none"),
        ("2001:db8::1:8081", "none"),
        ("http://other.example:8081/path", "none"),
        ("ftp://other.example:8081", "none"),
        ("https://other.example:443", "none"),
        ("http://other.example:8081", "edge"),
    ] {
        assert_eq!(accepts(peer, mode), (false, false), "{peer}");
    }
}

#[test]
fn the_chart_accepts_a_tls_mode_that_other_settings_may_give() {
    if !tools_are_there() {
        return;
    }
    let gateway = "gateway: { mesh: { enabled: true, parentRefs: [{ name: a }] } }";
    for values in ["externalPeers: [\"https://other.example:443\"]", gateway] {
        for elsewhere in [
            "addEnv: [{ name: MESH_TLS, value: edge }]",
            "addEnv: [{ name: MESH_CA_CERT, value: x }]",
            "addEnv: [{ name: MESH_CA_CERT_PATH, value: /etc/ca.crt }]",
            "mesh: { MESH_CONFIG: /etc/canary.toml }",
        ] {
            manifests(&format!("{values}\n{elsewhere}"));
        }
        for other in [
            "addEnv: [{ name: TZ, value: UTC }]",
            "mesh: { MESH_CONFIG: /etc/canary.toml, MESH_TLS: none }",
        ] {
            let (done, why) = render_values(&format!("{values}\n{other}"));
            assert!(!done && why.contains("set mesh.MESH_TLS=edge"), "{values}, {other}: {why}");
        }
    }
}

#[test]
fn an_added_variable_replaces_the_one_that_the_chart_sets() {
    if !tools_are_there() {
        return;
    }
    let variables = |values: &str| {
        let all = manifests(&format!("hostNetwork: true\nauth: {{ token: x }}\n{values}"));
        workload(&all)["spec"]["template"]["spec"]["containers"][0]["env"].clone()
    };
    let mut added = Vec::new();
    for variable in variables("").as_array().unwrap() {
        added.push(serde_json::json!({ "name": variable["name"], "value": "added" }));
    }
    assert!(added.len() >= 6, "{added:?}");
    let added = Value::from(added);
    assert_eq!(variables(&format!("addEnv: {added}")), added);
}

#[test]
fn the_number_of_bots_may_be_left_to_an_autoscaler() {
    if !tools_are_there() {
        return;
    }
    for (count, replicas) in [("null", None), ("0", Some(0)), ("1", Some(1)), ("3", Some(3))] {
        let all = manifests(&format!("kind: Deployment\nreplicaCount: {count}"));
        let spec = &workload(&all)["spec"];
        assert_eq!(spec.get("replicas"), replicas.map(Value::from).as_ref(), "{count}");
        // Only a single bot has a configured name. Otherwise, each bot has the name of its pod.
        let is_single = replicas == Some(1);
        assert_eq!(settings(&all).contains_key("MESH_NAME"), is_single, "{count}");
        let variables = spec["template"]["spec"]["containers"][0]["env"].to_string();
        assert_eq!(variables.contains("metadata.name"), !is_single, "{count}");
    }
}

#[test]
fn a_switch_without_a_value_is_off() {
    if !tools_are_there() {
        return;
    }
    // Without roles, there's no hook Job to create tokens, and no service account for it.
    let tokens = "auth: {token: x}\nmesh: {MESH_MESH_TOKEN: x, MESH_TLS: none}";
    for (values, kind) in [
        ("rbac: {create: null}", "ClusterRole"),
        ("rbac: {create: false}\nserviceAccount: {create: null}", "ServiceAccount"),
        ("zoneFromNode: null", "ClusterRole"),
    ] {
        let values = &format!("{values}\n{tokens}");
        assert!(of_kind(&manifests(values), kind).is_empty(), "{values}");
    }
}

#[test]
fn a_parent_chart_keeps_its_values() {
    if !tools_are_there() {
        return;
    }
    let parent = std::env::temp_dir().join(format!("canary-parent-{}", std::process::id()));
    std::fs::create_dir_all(parent.join("templates")).unwrap();
    std::fs::create_dir_all(parent.join("charts")).unwrap();
    let write = |name: &str, text: &str| std::fs::write(parent.join(name), text).unwrap();
    write("Chart.yaml", "apiVersion: v2\nname: parent\nversion: 1.0.0\n");
    let values = "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: parent }\n\
                  data: { values: {{ index .Values \"canary-bot\" | toJson | quote }} }\n";
    write("templates/values.yaml", values);
    assert!(said(Command::new("cp").args(["-r", CHART]).arg(parent.join("charts"))).0);
    let set = "canary-bot.mesh.MESH_DEBUG=false,canary-bot.mesh.MESH_UI=off";
    let (done, made) = said(helm().unwrap().args(["template", "x", "--set", set]).arg(&parent));
    std::fs::remove_dir_all(&parent).unwrap();
    assert!(done, "{made}");
    let all = parsed(&made);
    let maps = of_kind(&all, "ConfigMap");
    let map = maps.iter().find(|map| map["metadata"]["name"] == "parent").unwrap();
    let seen: Value = serde_json::from_str(map["data"]["values"].as_str().unwrap()).unwrap();
    assert_eq!(seen["mesh"], serde_json::json!({ "MESH_DEBUG": false, "MESH_UI": "off" }));
}

#[test]
fn a_name_of_digits_is_noted_since_yaml_may_have_changed_it() {
    if !tools_are_there() {
        return;
    }
    assert_eq!(settings(&manifests("mesh: { MESH_NAME: 83 }"))["MESH_NAME"], "83");
    let directory = Directory::new();
    for (name, is_noted) in [("83", true), ("'83'", false), ("owl", false)] {
        let values = directory.write("values.yaml", &format!("mesh: {{ MESH_NAME: {name} }}"));
        // `helm template` does not render the notes.
        let install = ["install", "canary", CHART, "--dry-run=client", "-f", &values];
        let (done, notes) = said(helm().unwrap().args(install));
        assert!(done, "{notes}");
        assert_eq!(notes.contains("NOTE: mesh.MESH_NAME is 83"), is_noted, "{name}: {notes}");
    }
}

#[test]
fn a_certificate_has_the_join_address_as_the_kind_of_name_that_it_is() {
    if !tools_are_there() {
        return;
    }
    for (address, host, key) in [
        ("192.0.2.7:8081", "192.0.2.7", "ipAddresses"),
        ("192.0.2.7", "192.0.2.7", "ipAddresses"),
        ("[2001:db8::7]:8081", "2001:db8::7", "ipAddresses"),
        ("[2001:db8::7]", "2001:db8::7", "ipAddresses"),
        ("2001:db8::7", "2001:db8::7", "ipAddresses"),
        ("site-a.example:443", "site-a.example", "dnsNames"),
        ("site-a.example.:443", "site-a.example", "dnsNames"),
        ("site-a.example", "site-a.example", "dnsNames"),
    ] {
        let all = manifests(&format!(
            "mesh: {{ MESH_NAME: a, MESH_JOIN_ADDRESS: \"{address}\" }}\n\
             tls: {{ certManager: {{ enabled: true, issuerRef: {{ name: ca }} }} }}"
        ));
        let spec = &of_kind(&all, "Certificate")[0]["spec"];
        assert_eq!(spec[key][0], host, "{address}: {spec}");
        let addresses = spec["ipAddresses"].as_array().map_or(0, Vec::len);
        assert_eq!(addresses, usize::from(key == "ipAddresses"), "{address}: {spec}");
    }
}

#[test]
fn two_routes_of_which_a_gateway_accepts_only_one_are_refused() {
    if !tools_are_there() {
        return;
    }
    let both = |api: &str, mesh: &str| {
        render_values(&format!(
            "mesh: {{ MESH_TLS: edge }}\ngateway:\n  api: {{ enabled: true, {api} }}\n  mesh: {{ enabled: true, {mesh} }}"
        ))
    };
    for (api, mesh) in [
        ("parentRefs: [{ name: a }]", "parentRefs: [{ name: a }]"),
        ("parentRefs: [{ name: a }]", "parentRefs: [{ name: a, sectionName: https }]"),
        ("parentRefs: [{ name: a }], hostnames: [x.example]", "parentRefs: [{ name: a }]"),
        (
            "parentRefs: [{ name: a }], hostnames: [x.example]",
            "parentRefs: [{ name: a }], hostnames: [\"*.example\"]",
        ),
    ] {
        let (done, why) = both(api, mesh);
        assert!(
            !done && why.contains("gateway.*.hostnames") && why.contains("a sectionName for each"),
            "{api} | {mesh}: {why}"
        );
    }
    for (api, mesh) in [
        ("parentRefs: [{ name: a }]", "parentRefs: [{ name: b }]"),
        ("parentRefs: [{ name: a, port: 80 }]", "parentRefs: [{ name: a, port: 443 }]"),
        (
            "parentRefs: [{ name: a, sectionName: api }]",
            "parentRefs: [{ name: a, sectionName: mesh }]",
        ),
        (
            "parentRefs: [{ name: a }], hostnames: [x.example]",
            "parentRefs: [{ name: a }], hostnames: [y.example]",
        ),
    ] {
        let (done, why) = both(api, mesh);
        assert!(done, "{api} | {mesh}: {why}");
    }
}

#[test]
fn pods_opt_out_of_service_meshes_unless_the_values_opt_in() {
    if !tools_are_there() {
        return;
    }
    let keys = [
        ("labels", "sidecar.istio.io/inject", "false"),
        ("labels", "istio.io/dataplane-mode", "none"),
        ("annotations", "linkerd.io/inject", "disabled"),
    ];
    let normal = manifests("");
    for pod in [&workload(&normal)["spec"]["template"], of_kind(&normal, "Pod")[0]] {
        for (place, key, value) in keys {
            assert_eq!(pod["metadata"][place][key], value);
        }
    }
    let wanted = manifests(
        "podLabels: { sidecar.istio.io/inject: \"true\", istio.io/dataplane-mode: ambient }\n\
         podAnnotations: { linkerd.io/inject: enabled }",
    );
    let metadata = &workload(&wanted)["spec"]["template"]["metadata"];
    for ((place, key, _), value) in keys.into_iter().zip(["true", "ambient", "enabled"]) {
        assert_eq!(metadata[place][key], value);
    }
    // For Istio, the label has priority over the annotation.
    let annotated = manifests("podAnnotations: { sidecar.istio.io/inject: \"true\" }");
    let metadata = &workload(&annotated)["spec"]["template"]["metadata"];
    assert_eq!(metadata["annotations"]["sidecar.istio.io/inject"], "true");
    assert_eq!(metadata["labels"].get("sidecar.istio.io/inject"), None);
}

#[test]
fn the_values_of_the_manual_work() {
    if !tools_are_there() {
        return;
    }
    let manual =
        std::fs::read_to_string(format!("{CHART}/../../docs/start/install-kubernetes.md")).unwrap();
    let blocks = manual.split("```yaml\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let values: Vec<_> = blocks.filter(|block| block.starts_with("mesh:")).collect();
    assert!(!values.is_empty());
    for values in values {
        assert_eq!(of_kind(&manifests(values), "GRPCRoute").len(), 1, "{values}");
    }
    let tables = manual.split("```yaml\n").find(|block| block.starts_with("checks:")).unwrap();
    let all = manifests(tables.split("```").next().unwrap());
    assert!(config_file(&all).unwrap().contains("[[receiver]]"), "{tables}");
}

#[test]
fn only_the_service_of_the_chart_decides_that_a_dead_host_is_gone() {
    if !tools_are_there() {
        return;
    }
    for (values, expected) in [
        ("{}", Some("true")),
        // A registry may leave out hosts that are only broken.
        ("externalPeers: ['dns:canary.service.example:8081']", None),
        ("kind: Deployment\nexternalPeers: ['dns:canary.service.example:8081']", None),
    ] {
        let settings = settings(&manifests(values));
        let found = settings.get("MESH_REMOVE_UNLISTED").map(String::as_str);
        assert_eq!(found, expected, "{values}");
    }
}

#[test]
fn the_pods_of_a_deployment_find_each_other_if_an_autoscaler_counts_them() {
    if !tools_are_there() {
        return;
    }
    let settings = settings(&manifests("kind: Deployment\nreplicaCount: null"));
    assert!(settings["MESH_TARGET"].starts_with("dns:canary-"), "{settings:?}");
}

#[test]
fn a_pod_whose_tls_settings_the_chart_does_not_know_is_probed_by_a_connection() {
    if !tools_are_there() {
        return;
    }
    let variable = "addEnv: [{ name: MESH_SERVER_CERT_PATH, value: /certificate }]";
    for (values, kind) in [(variable, "tcpSocket"), ("{}", "httpGet")] {
        let manifests = manifests(values);
        let container = &workload(&manifests)["spec"]["template"]["spec"]["containers"][0];
        assert_eq!(container["readinessProbe"][kind]["port"], "apiport", "{values}");
        for probe in ["startupProbe", "livenessProbe"] {
            let command = &container[probe]["exec"]["command"];
            assert_eq!(command[1], "check", "{values}: {probe}");
            assert_eq!(command[3] == "--liveness", values == variable, "{values}: {probe}");
        }
    }
}

#[test]
fn the_case_of_the_tls_mode_does_not_matter() {
    if !tools_are_there() {
        return;
    }
    let manifests = manifests("mesh: { MESH_TLS: Mutual }");
    let container = &workload(&manifests)["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(container["readinessProbe"]["httpGet"]["scheme"], "HTTPS");
}
