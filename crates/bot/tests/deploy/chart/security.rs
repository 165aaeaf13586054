//! The chart closes its mesh, unless the values choose something else.

use serde_json::Value;

use super::{of_kind, parsed, render, tools_are_there, workload};

/// The TLS mode, the tokens that the chart creates, and whether its hook refuses a plain-text release.
fn security(manifests: &[Value]) -> String {
    let mut facts = vec![of_kind(manifests, "ConfigMap")[0]["data"]["MESH_TLS"].as_str()];
    let volumes = workload(manifests)["spec"]["template"]["spec"]["volumes"].as_array().unwrap();
    for secret in volumes.iter().map(|volume| &volume["secret"]) {
        if secret["secretName"] == "canary-bot-tokens" {
            facts.push(secret["items"][0]["key"].as_str());
        }
    }
    let hook = format!("{:?}", of_kind(manifests, "Job"));
    assert_eq!(hook.contains("CANARY_TOKENS_SECRET"), facts.len() > 1, "{hook}");
    facts.push(hook.contains("CANARY_IF_PLAIN_TEXT").then_some("guard"));
    facts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_chart_adds_the_tls_and_the_tokens_that_the_values_leave_out() {
    if !tools_are_there() {
        return;
    }
    let own_token = "meshToken.existingSecret.name=mine";
    for (set, expected) in [
        ("kind=", "shared api-token mesh-token operator-token guard"),
        ("tls.shared=true", "shared api-token mesh-token operator-token"),
        (own_token, "shared api-token operator-token guard"),
        (&format!("{own_token},mesh.MESH_OPEN_MESH=true"), "shared api-token operator-token guard"),
        (&format!("{own_token},mesh.MESH_TLS=none"), "none api-token operator-token"),
        (&format!("{own_token},auth.token=x,operatorToken.create=false,tls.shared=true"), "shared"),
        ("mesh.MESH_OPEN_MESH=true", "api-token operator-token"),
        ("mesh.MESH_OPEN_MESH=false,mesh.MESH_TOKEN=x", "shared mesh-token operator-token guard"),
        (
            "addEnv[0].name=MESH_OPEN_MESH,addEnv[0].value=no",
            "shared api-token mesh-token operator-token guard",
        ),
        // A bot without credentials would refuse to start with an operator token.
        ("mesh.MESH_TLS=edge", "edge api-token"),
        ("mesh.MESH_MESH_PROTOCOL=v1", "api-token"),
        ("kind=Deployment,tls.existingSecret=x", "api-token operator-token"),
        ("mesh.MESH_CONFIG=/config.toml", ""),
    ] {
        let (done, manifests) = render(&["--set", set]);
        assert!(done, "{set}: {manifests}");
        assert_eq!(security(&parsed(&manifests)), expected, "{set}");
    }
}

#[test]
fn no_role_can_read_a_secret_or_change_more_than_the_state() {
    if !tools_are_there() {
        return;
    }
    let manifests = parsed(&render(&[]).1);
    let roles = of_kind(&manifests, "Role").into_iter().chain(of_kind(&manifests, "ClusterRole"));
    let mut risky = Vec::new();
    for rule in roles.flat_map(|role| role["rules"].as_array().unwrap()) {
        let mut verbs = rule["verbs"].as_array().unwrap().iter();
        if rule["resources"][0] == "secrets" || verbs.any(|verb| verb != "get" && verb != "list") {
            risky
                .push(format!("{} {} {}", rule["verbs"], rule["resources"], rule["resourceNames"]));
        }
    }
    risky.sort();
    let expected = [
        r#"["create"] ["secrets"] null"#,
        r#"["get","update"] ["configmaps"] ["canary-canary-bot-state"]"#,
    ];
    assert_eq!(risky, expected);
}

#[test]
fn values_that_could_break_a_running_release_are_refused() {
    if !tools_are_there() {
        return;
    }
    for (set, advice) in [
        ("rbac.create=false,meshToken.existingSecret.name=m,auth.token=x", "tls.shared=true"),
        ("mesh.MESH_API_TLS=on", "remove mesh.MESH_API_TLS"),
    ] {
        let (done, error) = render(&["--set", set]);
        assert!(!done && error.contains(advice), "{set}: {error}");
    }
}
