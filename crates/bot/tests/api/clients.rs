//! Tests a bot with third-party clients of the old (Go) bot's API: REST, gRPC, gRPC-Web, Connect
//! and Prometheus.

use std::process::Command;

use crate::support::pki::{Authority, Directory, mutual};
use crate::support::tools::{
    Running, buf, node, openapi_spec_validator, program, python, run_with_input, said, schemathesis,
};
use crate::support::{
    Bot, TOKEN, assert_contains, beside_others, eventually, free_port_at, get, get_with, mesh,
    mesh_of, own_address, secs, stderr, stdout, wait_patiently,
};

const PROTO: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../proto");
/// The arguments of buf for a call of gRPC without TLS.
const GRPC_CALL: [&str; 4] = ["curl", "--http2-prior-knowledge", "--protocol", "grpc"];

fn all_names(text: &str, bots: &[Bot]) -> bool {
    bots.iter().all(|bot| text.contains(bot.name()))
}

#[test]
fn buf_calls_the_api_by_reflection_over_all_protocols_and_only_with_the_token() {
    let _turn = beside_others();
    if buf().is_none() {
        return;
    }
    let bots = mesh(3);
    let api = bots[0].api();
    let call = |protocol: &str, token: Option<&str>, method: &str, more: &[&str]| {
        let mut command = buf().unwrap();
        command
            .args(["curl", "--http2-prior-knowledge", "--protocol", protocol, "--data", "{}"])
            .args(more);
        if let Some(token) = token {
            let header = format!("Authorization: Bearer {token}");
            command.args(["-H", &header]);
            if more.is_empty() {
                command.args(["--reflect-header", &header]);
            }
        }
        said(command.arg(format!("http://{api}/{method}")))
    };
    for protocol in ["grpc", "grpcweb", "connect"] {
        for more in [&["--schema", PROTO][..], &[]] {
            let (done, text) = call(protocol, Some(TOKEN), "api.v1.ApiService/ListNodes", more);
            assert!(done && all_names(&text, &bots), "{protocol}: {text}");
            let (done, text) = call(protocol, Some(TOKEN), "api.v1.ApiService/ListSamples", more);
            assert!(done && all_names(&text, &bots), "{protocol}: {text}");
            assert_contains(&text, &["rtt_total", "rtt_request"]);
        }
        for (token, words) in [(None, "no token provided"), (Some("wrong"), "auth failed")] {
            let (done, text) =
                call(protocol, token, "api.v1.ApiService/ListNodes", &["--schema", PROTO]);
            assert!(
                !done && text.contains("unauthenticated") && text.contains(words),
                "{protocol}: {text}"
            );
        }
    }
    let header = format!("Authorization: Bearer {TOKEN}");
    let list = ["--list-services", "--reflect-header", &header, &format!("http://{api}")];
    let (done, text) = said(buf().unwrap().args(GRPC_CALL).args(list));
    assert!(done && text.contains("api.v1.ApiService"), "{text}");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn grpcio_calls_the_api_and_asks_for_its_health_over_tls() {
    let _turn = beside_others();
    if python().is_none() {
        return;
    }
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let ca = directory.write("ca.pem", &authority.pem());
    let bots = mesh_of(&mutual(&directory, &authority, 2));
    let script = directory.write(
        "call.py",
        r#"
import sys, grpc
target, ca, token, method = sys.argv[1:]
channel = grpc.secure_channel(target, grpc.ssl_channel_credentials(root_certificates=open(ca, "rb").read()))
metadata = [("authorization", "Bearer " + token)] if token else []
try:
    print(channel.unary_unary(method)(b"", metadata=metadata, timeout=5))
except grpc.RpcError as error:
    print(error.code(), error.details())
    sys.exit(1)
"#,
    );
    let call = |token: &str, method: &str| {
        said(python().unwrap().args([&script, &bots[0].api().to_string(), &ca, token, method]))
    };
    let (done, text) = call(TOKEN, "/api.v1.ApiService/ListNodes");
    assert!(done && all_names(&text, &bots), "{text}");
    let (done, text) = call(TOKEN, "/api.v1.ApiService/ListSamples");
    assert!(done && text.contains("rtt_request"), "{text}");
    assert_eq!(
        call("", "/api.v1.ApiService/ListNodes"),
        (false, "StatusCode.UNAUTHENTICATED no token provided\n".to_owned())
    );
    assert_eq!(
        call("wrong", "/api.v1.ApiService/ListNodes"),
        (false, "StatusCode.UNAUTHENTICATED auth failed\n".to_owned())
    );
    assert!(call(TOKEN, "/api.v1.ApiService/Nothing").1.contains("UNIMPLEMENTED"));
    // The response is SERVING, and needs no token.
    assert_eq!(call("", "/grpc.health.v1.Health/Check"), (true, "b'\\x08\\x01'\n".to_owned()));
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn connect_for_node_calls_the_api_by_all_three_protocols() {
    let _turn = beside_others();
    let (Some(mut node), Some(mut buf)) = (node(), buf()) else { return };
    let bots = mesh(2);
    let directory = Directory::new();
    let descriptors = directory.path("api.binpb");
    let (done, text) = said(buf.args(["build", PROTO, "-o", &descriptors]));
    assert!(done, "{text}");
    let script = directory.write(
        "call.mjs",
        r#"
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
const require = createRequire(process.env.CANARY_TEST_TOOLS + "/");
const { createFileRegistry, fromBinary } = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");
const { createClient } = require("@connectrpc/connect");
const { createConnectTransport, createGrpcTransport, createGrpcWebTransport } = require("@connectrpc/connect-node");
const [descriptors, baseUrl, token] = process.argv.slice(2);
const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(descriptors)));
const service = registry.getService("api.v1.ApiService");
const bearer = (next) => (request) => { request.header.set("Authorization", "Bearer " + token); return next(request); };
const options = { baseUrl, httpVersion: "2", interceptors: [bearer] };
for (const [name, transport] of [
  ["connect", createConnectTransport(options)],
  ["connect, binary", createConnectTransport({ ...options, useBinaryFormat: true })],
  ["connect, HTTP/1.1", createConnectTransport({ ...options, httpVersion: "1.1" })],
  ["grpc", createGrpcTransport(options)],
  ["grpc-web", createGrpcWebTransport(options)],
]) {
  const client = createClient(service, transport);
  try {
    const { nodes } = await client.listNodes({});
    const { samples } = await client.listSamples({});
    console.log(name, nodes.join(), samples.length, samples.every((s) => s.from && s.to && s.type && s.value && s.ts));
  } catch (error) {
    console.log(name, error.code, error.rawMessage);
  }
}
process.exit(0);
"#,
    );
    let url = format!("http://{}", bots[0].api());
    let (done, text) = said(node.args([&script, &descriptors, &url, TOKEN]));
    assert!(done, "{text}");
    for name in ["connect", "connect, binary", "connect, HTTP/1.1", "grpc", "grpc-web"] {
        assert!(text.contains(&format!("{name} bot-00,bot-01 4 true\n")), "{name}: {text}");
    }
    let (_, text) =
        said(crate::support::tools::node().unwrap().args([&script, &descriptors, &url, "wrong"]));
    assert_eq!(text.matches("16 auth failed").count(), 5, "{text}");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn curl_reads_the_documentation_and_calls_connect_only_by_post() {
    let _turn = beside_others();
    if program("curl").is_none() {
        return;
    }
    let bots = mesh(2);
    let api = bots[0].api();
    let ask = |path: &str, more: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--max-time", "5", "-w", " %{http_code} %{content_type}"]);
        said(curl.args(more).arg(format!("http://{api}{path}"))).1
    };
    assert!(ask("/", &["-H", "Accept: text/html"]).ends_with("200 text/html; charset=utf-8"));
    assert!(ask("/v1/", &[]).contains(" 200 "));
    let page = ask("/", &["-H", "Accept: text/html"]);
    assert!(
        !page.contains("src=\"http") && !page.contains("href=\"http"),
        "the page needs the internet: {page}"
    );
    let swagger = ask("/v1/api.swagger.json", &[]);
    assert!(swagger.ends_with("200 application/json"), "{swagger}");
    let token = format!("Authorization: Bearer {TOKEN}");
    let post = ["-H", &token, "-H", "Content-Type: application/json", "-d", "{}"];
    let nodes = r#"{"nodes":["bot-00","bot-01"]}"#;
    assert_eq!(ask("/api.v1.ApiService/ListNodes", &post), format!("{nodes} 200 application/json"));
    assert_eq!(ask("/api/v1/nodes", &["-H", &token]), format!("{nodes} 200 application/json"));
    assert!(
        ask("/api.v1.ApiService/ListNodes?encoding=json&message=%7B%7D", &["-H", &token])
            .contains(" 405 ")
    );
    let refused = ask("/api.v1.ApiService/ListNodes", &post[2..]);
    assert_eq!(
        refused,
        r#"{"code":"unauthenticated","message":"no token provided"} 401 application/json"#
    );
    let refused = ask("/api/v1/nodes", &["-H", "Authorization: Bearer wrong"]);
    assert_eq!(refused, r#"{"code":16,"message":"auth failed"} 401 application/json"#);
    assert!(ask("/metrics", &[]).starts_with("Unauthorized\n 401"));
}

#[test]
fn metrics_are_what_promtool_and_the_strict_parser_take() {
    let _turn = beside_others();
    let bots = mesh(2);
    let as_form = |accept: &str| {
        let headers = format!("Authorization: Bearer {TOKEN}\r\nAccept: {accept}\r\n");
        get_with(bots[0].api(), "/metrics", &headers).unwrap().body
    };
    let directory = Directory::new();
    if let Some(mut promtool) = program("promtool") {
        let metrics = as_form("text/plain;version=0.0.4");
        let output = run_with_input(promtool.args(["check", "metrics"]), metrics.as_bytes());
        let text = stdout(&output) + &stderr(&output);
        // The only complaints are about metric names of old (Go) bots, which must not change.
        let wishes: Vec<_> = text
            .lines()
            .filter(|line| !line.starts_with("node_count ") && !line.starts_with("rtt "))
            .collect();
        assert!(wishes.is_empty(), "{text}");
    }
    if let Some(mut python) = python() {
        let file =
            directory.write("openmetrics", &as_form("application/openmetrics-text;version=1.0.0"));
        let script = "import sys\nfrom prometheus_client.openmetrics.parser import text_string_to_metric_families as parse\nprint(len(list(parse(open(sys.argv[1]).read()))))";
        let (done, text) = said(python.args(["-c", script, &file]));
        assert!(done && text.trim().parse::<u32>().is_ok_and(|families| families > 20), "{text}");
    }
}

/// A Prometheus that scrapes these bots every second.
struct Prometheus {
    _process: Running,
    _directory: Directory,
    listen: String,
}

impl Prometheus {
    fn start(bots: &[Bot], more: &[&str]) -> Option<Self> {
        let (mut prometheus, _) = (program("prometheus")?, program("promtool")?);
        let directory = Directory::new();
        let targets: Vec<_> = bots.iter().map(|bot| format!("'{}'", bot.api())).collect();
        let config = format!(
            "global: {{scrape_interval: 1s}}\nscrape_configs:\n- job_name: canary\n  authorization: {{credentials: {TOKEN}}}\n  static_configs:\n  - targets: [{}]\n",
            targets.join(", ")
        );
        let config = directory.write("prometheus.yml", &config);
        let listen = free_port_at(own_address()).to_string();
        prometheus.arg(format!("--config.file={config}"));
        prometheus.arg(format!("--storage.tsdb.path={}", directory.path("data")));
        prometheus.arg(format!("--web.listen-address={listen}")).args(more);
        Some(Self { _process: Running::start(&mut prometheus), _directory: directory, listen })
    }

    fn query(&self, expression: &str) -> Option<String> {
        let url = format!("http://{}", self.listen);
        let (done, text) =
            said(Command::new("promtool").args(["query", "instant", &url, expression]));
        done.then_some(text.trim().to_owned())
            .filter(|text| !text.is_empty() && !text.contains("NaN"))
    }

    fn answered(&self, expression: &str) -> String {
        let answer = wait_patiently(secs(60), || self.query(expression).is_some())
            .and_then(|_| self.query(expression));
        answer.unwrap_or_else(|| panic!("no answer to {expression}"))
    }

    /// Returns the value of the only series in the result.
    fn value(&self, expression: &str) -> f64 {
        let answer = self.answered(expression);
        let value = answer.split("=> ").nth(1).and_then(|rest| rest.split_whitespace().next());
        value.and_then(|value| value.parse().ok()).unwrap_or_else(|| panic!("{answer}"))
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn prometheus_stores_native_histograms_and_the_buckets_of_old_bots_beside_them() {
    let _turn = beside_others();
    let bots = mesh(2);
    let Some(prometheus) = Prometheus::start(&bots, &["--enable-feature=native-histograms"]) else {
        return;
    };
    // The query has no `_bucket` suffix, so only a native histogram can answer it.
    let seconds = prometheus.value(
        "histogram_quantile(0.9, sum(rate(canary_probe_duration_seconds{probe=\"total\"}[1m])))",
    );
    assert!((1e-5..1.0).contains(&seconds), "{seconds}");
    let counted = prometheus
        .answered("sum(histogram_count(canary_probe_duration_seconds{probe=\"request\"}))");
    assert!(counted.contains("=> ") && !counted.contains("=> 0 "), "{counted}");
    prometheus.answered("histogram_quantile(0.95, sum(rate(rtt_bucket[1m])) by (le))");
    prometheus.answered("sum by (phase) (canary_probe_phase_duration_seconds_sum)");
    prometheus.answered("sum by (result) (rate(canary_probes_total[1m]))");
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn prometheus_scrapes_with_the_token_and_answers_the_dashboard_of_old_bots() {
    let _turn = beside_others();
    let bots = mesh(3);
    let Some(prometheus) = Prometheus::start(&bots, &[]) else { return };
    let answered = |expression: &str| prometheus.answered(expression);
    let seconds = prometheus.value("histogram_quantile(0.95, sum(rate(rtt_bucket[1m])) by (le))");
    assert!((1e-5..1.0).contains(&seconds), "{seconds}");
    assert!(answered("sum by (type) (rtt_count)").contains("rtt_total"));
    assert!(answered("node_count").contains("=> 2 "));
    assert!(answered("sum(up)").contains("=> 3 "));
    assert!(answered("sum by (result) (rate(canary_probes_total[1m]))").contains("success"));
    // The series of a node that left disappear. The series of a dead node stay for alerts, except
    // for those with the names of old (Go) bots.
    let text = get(bots[0].api(), "/metrics").unwrap().body;
    assert_contains(&text, &["to=\"bot-02\""]);
    bots[2].signal("TERM");
    let gone = || !get(bots[0].api(), "/metrics").unwrap().body.contains("to=\"bot-02\"");
    eventually!(secs(10), gone);
    let counts = || prometheus.query("sum(node_count) by (instance)").unwrap_or_default();
    eventually!(secs(30), || counts().contains("=> 1 "));
}

#[test]
fn the_protocols_of_old_bots_are_unchanged() {
    let frozen = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/api/clients/old_protocols");
    let Some(_) = buf() else { return };
    let breaking = |input: &str| {
        let rules = r#"{"version":"v2","breaking":{"use":["FILE","WIRE_JSON"]}}"#;
        let mut command = buf().unwrap();
        command.args(["breaking", input, "--against", frozen, "--config", rules]);
        said(command.args(["--against-config", r#"{"version":"v2"}"#]))
    };
    let (kept, text) = breaking(PROTO);
    assert!(kept, "{text}");
    // The check must also detect incompatible changes.
    let directory = Directory::new();
    for (file, change) in [
        ("api/v1/api.proto", ("string value = 4;", "string value = 6;")),
        ("mesh/v1/mesh.proto", ("int64 ts = 5;", "int32 ts = 5;")),
    ] {
        let text = std::fs::read_to_string(format!("{frozen}/{file}")).unwrap();
        let changed = text.replace(change.0, change.1);
        assert_ne!(text, changed);
        std::fs::create_dir_all(directory.0.join(file).parent().unwrap()).unwrap();
        std::fs::write(directory.0.join(file), changed).unwrap();
        assert!(!breaking(&directory.path("")).0, "{file}: nobody notices {change:?}");
    }
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn the_mesh_port_has_reflection_and_a_health_service() {
    let _turn = beside_others();
    let (Some(mut list), Some(mut check), Some(mut rtt)) = (buf(), buf(), buf()) else { return };
    let bots = mesh(2);
    let mesh = format!("http://{}", bots[0].plan.target());
    let (done, text) = said(list.args(GRPC_CALL).args(["--list-services", &mesh]));
    assert!(done, "{text}");
    assert_contains(&text, &["mesh.v1.MeshService", "mesh.v2.MeshService"]);
    let health = r#"syntax="proto3"; package grpc.health.v1; service Health { rpc Check(Request) returns (Response); } message Request { string service = 1; } message Response { int32 status = 1; }"#;
    let directory = Directory::new();
    let file = directory.write("health.proto", health);
    check.args(GRPC_CALL).args([
        "--schema",
        &file,
        "--data",
        r#"{"service":"mesh.v1.MeshService"}"#,
    ]);
    let (done, text) = said(check.arg(format!("{mesh}/grpc.health.v1.Health/Check")));
    assert!(done && text.contains("\"status\": 1") || text.contains("\"status\":1"), "{text}");
    let method = format!("{mesh}/mesh.v1.MeshService/Rtt");
    let (done, text) = said(rtt.args(GRPC_CALL).args(["--data", "{}", &method]));
    assert!(done, "{text}");
}

#[test]
fn the_documents_of_the_api_are_valid() {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    for document in ["docs/openapi.json", "crates/api/assets/api.swagger.json"] {
        let Some(mut validator) = openapi_spec_validator() else { return };
        let (done, text) = said(validator.arg(format!("{root}/{document}")));
        assert!(done, "{text}");
    }
}

/// The OpenAPI document cannot describe which page tokens are valid, or that invisible characters
/// are rejected. It is therefore correct to reject some requests that the document allows, so the
/// check `positive_data_acceptance` is off.
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn schemathesis_finds_no_fault_in_api_v2() {
    let _turn = beside_others();
    let Some(mut schemathesis) = schemathesis() else { return };
    let bots = mesh(3);
    let url = format!("http://{}", bots[0].api());
    let directory = Directory::new();
    let refusals = "checks.negative_data_rejection.expected-statuses = [\"400\", \"401\", \"404\", \"405\", \"406\", \"413\", \"415\", \"422\"]\n";
    schemathesis.args(["--config-file", &directory.write("schemathesis.toml", refusals)]);
    schemathesis.args(["run", &format!("{url}/openapi.json"), "--url", &url]);
    schemathesis.args(["-H", &format!("Authorization: Bearer {TOKEN}")]);
    // The stream never ends, and has its own tests.
    schemathesis.args(["--exclude-path-regex", "stream"]);
    schemathesis.args(["--exclude-checks", "positive_data_acceptance"]);
    schemathesis.args(["--max-examples", "25", "--seed", "1", "--no-color"]);
    let (done, text) = said(schemathesis.current_dir(std::env::temp_dir()));
    assert!(done, "{text}");
}
