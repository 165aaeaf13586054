//! Tests the Helm chart: renders it with real Helm, validates the manifests, checks that invalid
//! values are rejected, and runs the result.

#![cfg(target_os = "linux")]

mod config;
mod security;
mod value_syntax;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use crate::support::lab::{Lab, NameServer, ResolverFile};
use crate::support::pki::Directory;
use crate::support::tools::{
    helm, helm_3, kubernetes_validate, node_with, program, python, run_with_input, said,
};
use crate::support::{
    Bot, Plan, TOKEN, alone, assert_contains, bot_command, get_json, patience, secs, stderr,
    wait_patiently,
};
use serde_json::Value;

const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../charts/canary-bot");

/// The oldest and the newest Kubernetes version that the chart supports.
const KUBERNETES: [&str; 2] = ["1.25", "1.37"];

/// Whether all tools for these tests are installed.
fn tools_are_there() -> bool {
    helm().is_some() && helm_3().is_some() && kubernetes_validate().is_some() && python().is_some()
}

/// All value files that the tests render.
fn value_files() -> Vec<PathBuf> {
    let files =
        std::fs::read_dir(format!("{CHART}/ci")).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<_> =
        files.filter(|path| !path.to_string_lossy().contains("_test.")).collect();
    files.sort();
    files
}

fn render(more: &[&str]) -> (bool, String) {
    render_by(helm().unwrap(), more)
}

fn render_by(mut helm: Command, more: &[&str]) -> (bool, String) {
    said(helm.args(["template", "canary", CHART, "--namespace", "probes"]).args(more))
}

/// Parses manifests.
fn parsed(manifests: &str) -> Vec<Value> {
    // Rejects duplicate keys, because some parsers use the first one and others the last one.
    let script = "import json,sys,yaml\nclass Strict(yaml.SafeLoader): pass\n\
                  def once(loader, node):\n keys=[loader.construct_object(k) for k,_ in node.value]\n assert len(keys)==len(set(keys)), keys\n return yaml.SafeLoader.construct_mapping(loader, node, deep=True)\n\
                  Strict.add_constructor('tag:yaml.org,2002:map', once)\njson.dump([d for d in yaml.load_all(sys.stdin, Strict) if d], sys.stdout)";
    let output = run_with_input(python().unwrap().args(["-c", script]), manifests.as_bytes());
    assert!(output.status.success(), "this is no YAML: {}\n{manifests}", stderr(&output));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn of_kind<'a>(manifests: &'a [Value], kind: &str) -> Vec<&'a Value> {
    manifests.iter().filter(|manifest| manifest["kind"] == kind).collect()
}

/// Returns the only workload in the manifests.
fn workload(manifests: &[Value]) -> &Value {
    manifests
        .iter()
        .find(|manifest| matches!(manifest["kind"].as_str(), Some("DaemonSet" | "Deployment")))
        .unwrap()
}

/// The configuration file that the chart gives the bots.
fn config_file(manifests: &[Value]) -> Option<&str> {
    let mut secrets = of_kind(manifests, "Secret").into_iter();
    secrets.find_map(|secret| secret["stringData"]["config.toml"].as_str())
}

/// Whether the network policies of a mesh allow one bot to reach a port of another, given by name
/// or number. Without policies, all traffic is allowed.
fn policies_admit(policies: &[&Value], bot: &Value, port: &Value) -> bool {
    let selects = |selector: &Value| {
        let wanted = selector["matchLabels"].as_object();
        wanted.is_none_or(|wanted| wanted.iter().all(|(key, value)| bot["labels"][key] == *value))
    };
    let holding: Vec<_> =
        policies.iter().filter(|policy| selects(&policy["spec"]["podSelector"])).collect();
    let admits = |rule: &Value| {
        let ports = rule["ports"].as_array();
        let port_fits = ports.is_none_or(|ports| {
            ports.iter().any(|of| of["port"] == port["name"] || of["port"] == port["containerPort"])
        });
        let from = rule["from"].as_array();
        port_fits
            && from.is_none_or(|from| {
                from.iter()
                    .any(|peer| peer["podSelector"].is_object() && selects(&peer["podSelector"]))
            })
    };
    holding.is_empty()
        || holding.iter().any(|policy| {
            policy["spec"]["ingress"].as_array().is_some_and(|rules| rules.iter().any(admits))
        })
}

/// Whether any client can reach a port. This is the case without policies, or if a policy names the
/// port.
fn policies_name(policies: &[&Value], port: &Value) -> bool {
    let names = |rule: &Value| {
        rule["ports"]
            .as_array()
            .is_some_and(|ports| ports.iter().any(|of| of["port"] == port["name"]))
    };
    policies.is_empty()
        || policies.iter().any(|policy| {
            policy["spec"]["ingress"].as_array().is_some_and(|rules| rules.iter().any(names))
        })
}

#[test]
fn every_value_file_renders_the_same_twice_by_both_helms_and_is_valid_from_the_oldest_to_the_newest_kubernetes()
 {
    if !tools_are_there() {
        return;
    }
    let files = value_files();
    assert!(files.len() >= 10, "{files:?}");
    let directory = Directory::new();
    for file in &files {
        let path = file.to_str().unwrap();
        let (done, lint) = said(helm().unwrap().args(["lint", "--strict", CHART, "-f", path]));
        assert!(done, "{path}: {lint}");
        let (done, manifests) = render(&["-f", path]);
        assert!(done, "{path}: {manifests}");
        assert_eq!(render(&["-f", path]).1, manifests, "{path}: not the same twice");
        let written = directory.write("manifests.yaml", &manifests);
        for version in KUBERNETES {
            let (done, why) = said(
                kubernetes_validate().unwrap().args(["--strict", "-k", version]).arg(&written),
            );
            assert!(done, "{path} for Kubernetes {version}: {why}");
        }
        let all = parsed(&manifests);
        let (done, by_helm_3) = render_by(helm_3().unwrap(), &["-f", path]);
        assert!(done, "{path}: {by_helm_3}");
        assert_eq!(parsed(&by_helm_3), all, "{path}: Helm 3 and Helm 4 differ");
        let pod = &workload(&all)["spec"]["template"];
        let container = &pod["spec"]["containers"][0];
        assert_eq!(pod["spec"]["enableServiceLinks"], false, "{path}");
        assert_eq!(container["securityContext"]["allowPrivilegeEscalation"], false, "{path}");
        assert_eq!(pod["spec"]["securityContext"]["runAsNonRoot"], true, "{path}");
        for mount in container["volumeMounts"].as_array().into_iter().flatten() {
            assert!(mount["mountPath"].as_str().unwrap().starts_with('/'), "{path}: {mount}");
        }
        // All probes must use the same scheme as the ports.
        let served = container["readinessProbe"]["httpGet"]["scheme"].as_str().unwrap();
        let is_mutual = ["site-tls", "site-existing-tls", "own-certificates"]
            .iter()
            .any(|name| path.contains(name));
        assert_eq!(served, if is_mutual { "HTTPS" } else { "HTTP" }, "{path}");
        for probe in ["startupProbe", "livenessProbe"] {
            let command = &container[probe]["exec"]["command"];
            assert!(command[1] == "check" && (command[3] == "--liveness") == is_mutual, "{path}");
        }
        let monitors =
            of_kind(&all, "PodMonitor").into_iter().chain(of_kind(&all, "ServiceMonitor"));
        for monitor in monitors {
            let endpoint = ["podMetricsEndpoints", "endpoints"]
                .iter()
                .find_map(|key| monitor["spec"][key].get(0))
                .unwrap();
            assert_eq!(endpoint["scheme"], served.to_lowercase(), "{path}");
            let credentials = &endpoint["authorization"]["credentials"];
            let secret = of_kind(&all, "Secret")
                .into_iter()
                .find(|secret| secret["metadata"]["name"] == credentials["name"]);
            let token = secret
                .map(|secret| secret["stringData"][credentials["key"].as_str().unwrap()].clone());
            assert!(
                token.is_none_or(|token| token
                    .as_str()
                    .is_some_and(|token| !token.is_empty() && !token.contains(','))),
                "{path}: {credentials}"
            );
        }
        for value in of_kind(&all, "ConfigMap")[0]["data"].as_object().unwrap().values() {
            assert!(
                !value.as_str().unwrap().contains("e+"),
                "{path}: {value} is no number that a bot reads"
            );
        }
        let policies = of_kind(&all, "NetworkPolicy");
        for port in container["ports"].as_array().unwrap() {
            // Bots reach each other at the mesh port. The values decide who can reach the API.
            let is_open = if port["name"] == "meshport" {
                policies_admit(&policies, &pod["metadata"], port)
            } else {
                policies_name(&policies, port)
            };
            assert!(is_open, "{path}: policies cut {port}");
        }
        // Secrets must not be in a ConfigMap or in the workload.
        for manifest in all.iter().filter(|manifest| manifest["kind"] != "Secret") {
            for secret in ["of-the-api", "between-bots", "a-secret"] {
                assert!(!manifest.to_string().contains(secret), "{path}: {manifest}");
            }
        }
    }
}

/// API groups of custom resources, and the packages with their type definitions.
const CUSTOM: [(&str, &str); 3] = [
    ("cert-manager.io/", "@kubernetes-models/cert-manager"),
    ("gateway.networking.k8s.io/", "@kubernetes-models/gateway-api"),
    ("monitoring.coreos.com/", "@kubernetes-models/prometheus-operator"),
];

/// Checks custom resources against their definitions, and returns the errors. The compiler finds
/// unknown fields, and the validators find all other errors.
fn custom_resources_are_valid(manifests: &[Value]) -> (bool, String) {
    let (mut imports, mut checks) = (BTreeSet::new(), String::new());
    for manifest in manifests {
        let (version, kind) =
            (manifest["apiVersion"].as_str().unwrap(), manifest["kind"].as_str().unwrap());
        let Some((_, package)) = CUSTOM.iter().find(|(group, _)| version.starts_with(group)) else {
            continue;
        };
        imports.insert(format!("import {{ {kind} }} from \"{package}/{version}/{kind}\";\n"));
        // The class sets these two fields itself.
        let mut rest = manifest.as_object().unwrap().clone();
        rest.retain(|key, _| key != "apiVersion" && key != "kind");
        checks.push_str(&format!("new {kind}({}).validate();\n", Value::from(rest)));
    }
    // The file is next to the packages, so that its imports are found.
    let tools = PathBuf::from(std::env::var_os("CANARY_TEST_TOOLS").unwrap());
    let folder = tools.join(format!("manifests-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(folder.join("check.mts"), imports.into_iter().collect::<String>() + &checks)
        .unwrap();
    let options =
        ["--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "check.mts"];
    let compiler = tools.join("node_modules/typescript/bin/tsc");
    let mut result =
        said(program("node").unwrap().current_dir(&folder).arg(compiler).args(options));
    if result.0 {
        result = said(program("node").unwrap().current_dir(&folder).arg("check.mjs"));
    }
    std::fs::remove_dir_all(folder).unwrap();
    result
}

#[test]
fn custom_resources_are_what_their_authors_define() {
    if !tools_are_there()
        || CUSTOM.iter().any(|(_, package)| node_with(package).is_none())
        || node_with("typescript").is_none()
    {
        return;
    }
    let mut all: Vec<Value> = value_files()
        .iter()
        .flat_map(|file| parsed(&render(&["-f", file.to_str().unwrap()]).1))
        .collect();
    let kinds: BTreeSet<_> = all.iter().filter_map(|manifest| manifest["kind"].as_str()).collect();
    for kind in
        ["Certificate", "GRPCRoute", "HTTPRoute", "PodMonitor", "ServiceMonitor", "PrometheusRule"]
    {
        assert!(kinds.contains(kind), "no value file makes a {kind}");
    }
    let (valid, why) = custom_resources_are_valid(&all);
    assert!(valid, "{why}");
    // The check must find an unknown field and a value of the wrong type.
    let monitor = all.iter().position(|manifest| manifest["kind"] == "PodMonitor").unwrap();
    let (mut unknown, mut wrong) = (all.swap_remove(monitor), Value::Null);
    wrong.clone_from(&unknown);
    unknown["spec"]["podMetricsEndpoints"][0]["interva"] = "1s".into();
    wrong["spec"]["podMetricsEndpoints"][0]["interval"] = "often".into();
    for (manifest, words) in [(unknown, "interva"), (wrong, "pattern")] {
        let (valid, why) = custom_resources_are_valid(&[manifest]);
        assert!(!valid && why.contains(words), "{words}: {why}");
    }
}

#[test]
fn the_checker_of_policies_fails_on_the_chart_of_old_bots() {
    let bot = serde_json::json!({ "labels": { "app.kubernetes.io/name": "canary-bot" } });
    let port =
        |name: &str, number: u16| serde_json::json!({ "name": name, "containerPort": number });
    // The chart of the old (Go) bot allowed only the API port as soon as a ServiceMonitor was
    // enabled.
    let policy = serde_json::json!({ "spec": {
        "podSelector": { "matchLabels": { "app.kubernetes.io/name": "canary-bot" } },
        "ingress": [{ "ports": [{ "port": 8080 }], "from": [{ "namespaceSelector": {} }, { "podSelector": {} }] }],
    } });
    assert!(policies_admit(&[&policy], &bot, &port("apiport", 8080)));
    assert!(!policies_admit(&[&policy], &bot, &port("meshport", 8081)));
    assert!(policies_admit(&[], &bot, &port("meshport", 8081)));
}

#[test]
fn values_that_cannot_work_are_refused_with_what_to_do() {
    if !tools_are_there() {
        return;
    }
    for (set, words) in [
        ("kind=DaemonSet,mesh.MESH_NAME=owl", "remove it (each bot is named after its node)"),
        ("replicaCount=2,mesh.MESH_NAME=owl", "remove the name"),
        ("tls.existingSecret=x", "remove them to use shared TLS"),
        ("kind=Deployment,replicaCount=3,tls.existingSecret=x", "remove them to use shared TLS"),
        ("kind=Deployment,tls.existingSecret=x,mesh.MESH_TLS=edge", "remove one of them"),
        ("tls.shared=false", "set mesh.MESH_OPEN_MESH=true"),
        ("tls.shared=false,meshToken.existingSecret.name=x", "set mesh.MESH_TLS=none"),
        ("mesh.MESH_TLS=edge,mesh.MESH_ALERT_URL=http://pager", "anyone could join"),
        ("mesh.MESH_TLS=none,checks={host,tcp:db:5432}", "anyone could join"),
        ("rbac.create=false,auth.token=x,tls.shared=true", "set meshToken.existingSecret.name"),
        ("tls.shared=true,mesh.MESH_TLS=edge", "remove one of them"),
        ("ingress.api.enabled=true", "add a host"),
        ("gateway.mesh.enabled=true", "set mesh.MESH_TLS=edge"),
        ("serviceMonitor.create=true,serviceMonitor.token=x", "set auth.existingSecret.name"),
        ("mesh.MESH_PROBE_INTERVALL=1s", "MESH_PROBE_INTERVALL"),
        ("externalPeers={other.example}", "externalPeers"),
        ("podMonitor.create=true,mesh.MESH_CONFIG=/config.toml", "doesn't know the API token"),
        ("podMonitor.create=true,serviceMonitor.create=true,auth.token=x", "choose one"),
        ("kind=Deployment,tls.certManager.enabled=true", "issuerRef"),
        ("mesh.PROBE_INTERVAL=1s", "PROBE_INTERVAL"),
    ] {
        let (done, why) = render(&["--set", set]);
        assert!(!done && why.contains(words), "{set}: {why}");
    }
    for (set, key) in [("no.such=value", "no"), ("ingress.api.host=x", "host")] {
        let (done, why) = render(&["--set", set]);
        // The words depend on the version of Helm.
        let is_named = why.contains(&format!("additional properties '{key}' not allowed"))
            || why.contains(&format!("Additional property {key} is not allowed"));
        assert!(!done && is_named, "{set}: {why}");
    }
}

#[test]
fn the_helm_commands_of_old_bots_make_two_bots_that_find_each_other() {
    if !tools_are_there() {
        return;
    }
    let mut services = Vec::new();
    let mut wanted = Vec::new();
    for (release, other) in [("canary-00", "canary-01"), ("canary-01", "canary-00")] {
        let join = format!("{release}-canary-bot-mesh:8081");
        let target = format!("{other}-canary-bot-mesh:8081");
        let settings = format!(
            "mesh.MESH_NAME={release},mesh.MESH_JOIN_ADDRESS={join},mesh.MESH_TARGET={target}"
        );
        let (done, manifests) =
            said(helm().unwrap().args(["template", release, CHART, "--set", &settings]));
        assert!(done, "{manifests}");
        let all = parsed(&manifests);
        assert_eq!(workload(&all)["kind"], "Deployment");
        let data = &of_kind(&all, "ConfigMap")[0]["data"];
        assert_eq!(
            (&data["MESH_NAME"], &data["MESH_TARGET"], &data["MESH_JOIN_ADDRESS"]),
            (&release.into(), &target.clone().into(), &join.into())
        );
        wanted.push(target);
        for service in of_kind(&all, "Service") {
            for port in service["spec"]["ports"].as_array().unwrap() {
                let name = service["metadata"]["name"].as_str().unwrap();
                services.push(format!("{name}:{}", port["port"]));
            }
        }
    }
    assert!(
        wanted.iter().all(|target| services.contains(target)),
        "{wanted:?} not in {services:?}"
    );
}

#[test]
fn manifests_for_those_without_helm_are_what_the_chart_makes() {
    if !tools_are_there() {
        return;
    }
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/kubernetes/canary-bot.yaml");
    let secrets = "auth.existingSecret.name=canary-api,meshToken.existingSecret.name=canary-mesh,\
        operatorToken.create=false,tls.shared=true";
    let mut command = helm().unwrap();
    command.args(["template", "canary", CHART, "--namespace", "canary", "--skip-tests"]);
    let (done, manifests) = said(command.args(["--set", secrets]));
    assert!(done, "{manifests}");
    let text = format!(
        "# Generated from charts/canary-bot by the chart.rs test with UPDATE_GOLDEN=1.\n\
         # See deploy/kubernetes/README.md for how to use it.\n{manifests}"
    );
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(file, &text).unwrap();
    }
    assert!(
        std::fs::read_to_string(file).unwrap_or_default() == text,
        "{file} is not what the chart makes; run again with UPDATE_GOLDEN=1"
    );
}

/// Starts the container of a pod on a host of the lab, with the same arguments, variables, user and
/// mounts.
fn start_pod(lab: &Lab, number: u8, manifests: &[Value]) -> Bot {
    let pod = &workload(manifests)["spec"]["template"]["spec"];
    let container = &pod["containers"][0];
    let node = format!("node-{number}");
    let mut variables: BTreeMap<String, String> = BTreeMap::new();
    for source in container["envFrom"].as_array().unwrap() {
        let name = &source["configMapRef"]["name"];
        let maps = of_kind(manifests, "ConfigMap");
        let map = maps.iter().find(|map| map["metadata"]["name"] == *name).unwrap();
        for (key, value) in map["data"].as_object().unwrap() {
            variables.insert(key.clone(), value.as_str().unwrap().to_owned());
        }
    }
    for variable in container["env"].as_array().unwrap() {
        let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
            Some("spec.nodeName") => node.clone(),
            Some("status.hostIP") => lab.address(number).to_string(),
            Some(other) => panic!("the field {other} is not known here"),
            None => variable["value"].as_str().unwrap().to_owned(),
        };
        variables.insert(variable["name"].as_str().unwrap().to_owned(), value);
    }
    variables.insert("CHART_CONFIG".to_owned(), config_file(manifests).unwrap().to_owned());
    // `ip netns exec` creates a mount namespace, so these mounts exist only there. Nothing is
    // written to the real root.
    let mut mounts = String::from("mount -t tmpfs -o mode=755 none /etc/canary-bot");
    for mount in container["volumeMounts"].as_array().unwrap() {
        let mut volumes = pod["volumes"].as_array().unwrap().iter();
        let volume = volumes.find(|volume| volume["name"] == mount["name"]).unwrap();
        // The history is optional, so this bot runs without its volume.
        if volume["emptyDir"].is_object() {
            continue;
        }
        let path = mount["mountPath"].as_str().unwrap();
        if volume["projected"].is_object() {
            let file = format!("{path}/config.toml");
            let mode = format!("{:o}", volume["projected"]["defaultMode"].as_u64().unwrap());
            mounts.push_str(&format!(
                " && mkdir -p {path} && printenv CHART_CONFIG > {file} && chown 0:65532 {file} && chmod {mode} {file}"
            ));
            continue;
        }
        // These stand for the tokens that the hook creates.
        let secret = match volume["secret"]["items"][0]["key"].as_str().unwrap() {
            "api-token" => TOKEN.to_owned(),
            key => format!("the-{key}-of-the-bots-in-this-test"),
        };
        let file = volume["secret"]["items"][0]["path"].as_str().unwrap();
        let mode = format!("{:o}", volume["secret"]["defaultMode"].as_u64().unwrap());
        mounts.push_str(&format!(
            " && mkdir -p {path} && echo {secret} > {path}/{file} && chown 0:65532 {path}/{file} && chmod {mode} {path}/{file}"
        ));
    }
    let user = pod["securityContext"]["runAsUser"].as_u64().unwrap();
    let program = env!("CARGO_BIN_EXE_canary-bot");
    let arguments: Vec<String> = serde_json::from_value(container["args"].clone()).unwrap();
    let run = format!(
        "{mounts} && exec setpriv --reuid {user} --regid {user} --clear-groups --bounding-set=-all --no-new-privs {program} {}",
        arguments.join(" ")
    );
    let mut command = Command::new("ip");
    command
        .args(["netns", "exec", &lab.hosts[usize::from(number) - 1], "sh", "-c", &run])
        .env_clear()
        .envs(&variables);
    command.env("PATH", std::env::var_os("PATH").unwrap_or_default());
    command.stderr(Stdio::piped());
    Plan::at(&node, lab.address(number)).start_bare(command)
}

#[test]
fn the_schema_knows_every_variable_of_the_bot_and_no_other() {
    let schema = std::fs::read_to_string(format!("{CHART}/values.schema.json")).unwrap();
    let schema: Value = serde_json::from_str(&schema).unwrap();
    let known = schema["properties"]["mesh"]["propertyNames"]["enum"].clone();
    let known: BTreeSet<String> = serde_json::from_value(known).unwrap();
    let (done, help) = said(bot_command().args(["run", "--help"]));
    let words = help.split(|c: char| !c.is_ascii_uppercase() && c != '_');
    // The chart of the old (Go) bot writes some names with a dash.
    let spelled =
        ["MESH_DEBUG-GRPC", "MESH_CLEANUP-NODES", "MESH_CLEANUP-SAMPLES"].map(str::to_owned);
    let ours: BTreeSet<_> =
        words.filter(|word| word.starts_with("MESH_")).map(str::to_owned).chain(spelled).collect();
    assert!(done && known == ours, "{:?}", known.symmetric_difference(&ours).collect::<Vec<_>>());
}

#[test]
fn the_family_ipv6_listens_on_both_families_also_in_the_network_of_the_node() {
    if helm().is_none() {
        return;
    }
    let (done, manifests) = render(&["--set", "hostNetwork=true,ipFamily=IPv6"]);
    assert!(done && manifests.contains("MESH_LISTEN_ADDRESS: \"::\""), "{manifests}");
    assert!(!manifests.contains("name: MESH_LISTEN_ADDRESS"), "{manifests}");
}

#[test]
fn the_url_of_the_watchdog_goes_into_a_secret() {
    if helm().is_none() || python().is_none() {
        return;
    }
    let (done, manifests) = render(&["--set", "mesh.MESH_WATCHDOG_URL=https://ping.example/key"]);
    assert!(done, "{manifests}");
    let mut holders = parsed(&manifests);
    holders.retain(|manifest| manifest.to_string().contains("ping.example/key"));
    assert!(!of_kind(&holders, "Secret").is_empty() && of_kind(&holders, "ConfigMap").is_empty());
}

mod exclusive {
    use super::*;

    #[test]
    fn the_pods_of_a_daemon_set_find_each_other_by_the_headless_service_and_measure() {
        let _turn = alone();
        if !tools_are_there() || program("setpriv").is_none() {
            return;
        }
        let Some(lab) = Lab::build(3) else { return };
        let (done, manifests) = render(&[]);
        assert!(done, "{manifests}");
        let manifests = parsed(&manifests);
        let headless = of_kind(&manifests, "Service")
            .into_iter()
            .find(|service| service["spec"]["clusterIP"] == "None")
            .unwrap();
        assert_eq!(headless["spec"]["publishNotReadyAddresses"], true);
        assert!(
            !format!("{manifests:?}").contains("h2c"),
            "a Service says that the mesh port is plain"
        );
        // The name server of the cluster resolves the headless Service only by its full name.
        let _server = NameServer::start(&lab, |name| {
            if name == "canary-canary-bot-peers.probes.svc.cluster.local" {
                vec![1, 2, 3]
            } else {
                Vec::new()
            }
        });
        let search =
            "search probes.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n";
        let _files: Vec<_> =
            lab.hosts.iter().map(|host| ResolverFile::write(&lab, host, search)).collect();
        let made = std::fs::create_dir("/etc/canary-bot").is_ok();
        let mut bots: Vec<_> = (1..=3).map(|number| start_pod(&lab, number, &manifests)).collect();
        let whole = wait_patiently(secs(30), || {
            bots.iter().all(|bot| {
                let verdict = get_json(bot.api(), "/api/v2/verdict").unwrap_or_default();
                verdict["pairs"]["ok"] == 6 && verdict["nodes"]["known"] == 3
            })
        });
        eprintln!("three pods measure each other after {whole:.1?}");
        let logs: Vec<_> = bots.iter().map(Bot::logged).collect();
        if made {
            let _ = std::fs::remove_dir("/etc/canary-bot");
        }
        assert!(whole.is_some(), "{logs:#?}");
        assert_contains(
            &logs[0],
            &["name=node-1", "tls=shared", "mesh_token=\"yes\"", "this isn't a Kubernetes pod"],
        );
        assert!(!logs[0].contains("other users on this host can"), "{}", logs[0]);
        // Kubernetes stops a container with SIGTERM and waits.
        for bot in &mut bots {
            bot.signal("TERM");
            assert!(
                bot.ended(patience(secs(3))).is_some_and(|status| status.success()),
                "{}",
                bot.logged()
            );
        }
    }

    #[test]
    fn a_pod_in_the_network_of_its_node_listens_only_at_the_node_and_on_loopback() {
        let _turn = alone();
        if !tools_are_there() || program("setpriv").is_none() {
            return;
        }
        let Some(lab) = Lab::build(1) else { return };
        let (done, manifests) = render(&["--set", "hostNetwork=true"]);
        assert!(done, "{manifests}");
        let made = std::fs::create_dir("/etc/canary-bot").is_ok();
        let bot = start_pod(&lab, 1, &parsed(&manifests));
        let answers = wait_patiently(secs(30), || {
            said(lab.command(1).args(["check", "--server", "http://127.0.0.1:8080"])).0
        });
        if made {
            let _ = std::fs::remove_dir("/etc/canary-bot");
        }
        assert!(answers.is_some(), "{}", bot.logged());
        let (_, sockets) =
            said(Command::new("ip").args(["netns", "exec", &lab.hosts[0], "ss", "-Hltn"]));
        let listening: BTreeSet<_> =
            sockets.lines().filter_map(|line| line.split_whitespace().nth(3)).collect();
        let node = lab.address(1);
        let expected = format!("127.0.0.1:8080 {node}:8080 {node}:8081");
        assert_eq!(listening, expected.split(' ').collect());
    }
}
