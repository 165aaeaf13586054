//! Tests pushed metrics with a real Prometheus, a real VictoriaMetrics, and an OTLP receiver that
//! uses the official message classes.

use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::support::pki::{Authority, Directory, GOOD};
use crate::support::tools::{Running, otlp, program, said};
use crate::support::{
    Bot, assert_contains, base64, beside_others, bot_command, counted, eventually, free_port_at,
    get_with, mesh_of, own_address, plans, plans_with, secs, wait,
};
use serde_json::Value;

const PATIENCE: Duration = secs(20);

/// Starts a mesh of two bots that push every second.
fn sending(more: &[&str]) -> Vec<Bot> {
    mesh_of(&plans_with(2, &[more, &["--push-interval", "1s"]].concat()))
}

/// The number of samples that a bot pushed by this protocol with this result.
fn pushed(bot: &Bot, protocol: &str, result: &str) -> f64 {
    let labels = format!("{{protocol=\"{protocol}\",result=\"{result}\"}}");
    counted(bot, &format!("canary_push_samples_total{labels}"))
}

/// Prepares a Prometheus that accepts remote write at `server`.
fn prometheus(directory: &Directory, server: SocketAddr) -> Option<Command> {
    let mut prometheus = program("prometheus")?;
    let config = directory.write("prometheus.yml", "global: {}\n");
    prometheus.args([format!("--config.file={config}"), format!("--web.listen-address={server}")]);
    prometheus.args([
        format!("--storage.tsdb.path={}", directory.path("data")),
        "--web.enable-remote-write-receiver".to_owned(),
    ]);
    Some(prometheus)
}

/// Returns the number of series in the result of a query to a server with the Prometheus API.
fn series(server: SocketAddr, headers: &str, query: &str) -> Option<usize> {
    let encoded: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
    let answer = get_with(server, &format!("/api/v1/query?query={encoded}"), headers).ok()?;
    let answer: Value = serde_json::from_str(&answer.body).ok()?;
    Some(answer["data"]["result"].as_array()?.len())
}

fn has(server: SocketAddr, headers: &str, query: &str, count: usize) {
    let found = wait(PATIENCE, || series(server, headers, query) == Some(count));
    assert!(found.is_some(), "{query}: {:?} series, not {count}", series(server, headers, query));
}

#[test]
fn prometheus_accepts_pushed_samples_waiting_ones_and_the_end_of_a_series() {
    let _turn = beside_others();
    let (directory, server) = (Directory::new(), free_port_at(own_address()));
    let Some(mut prometheus) = prometheus(&directory, server) else { return };
    let url = format!("http://{server}/api/v1/write");
    let mut bots =
        sending(&["--remote-write-url", &url, "--label", "instance=mine", "--label", "empty="]);
    // The receiver does not run yet. Samples wait, and every failure is counted.
    let waits =
        |bot: &Bot| counted(bot, "canary_push_waiting_bytes{protocol=\"remote_write\"}") > 0.0;
    eventually!(PATIENCE, || bots.iter().all(waits));
    assert!(counted(&bots[0], "canary_push_failures_total{protocol=\"remote_write\"}") > 0.0);
    let _prometheus = Running::start(&mut prometheus);
    has(server, "", "canary_probes_total{result=\"success\"} > 0", 2);
    // Checks one series of each type of metric, under the name that a scrape would use.
    for (query, count) in [
        ("canary_probe_duration_seconds_bucket{le=\"+Inf\",probe=\"total\",job=\"canary-bot\"}", 2),
        ("rtt_bucket{le=\"1.0\",type=\"rtt_total\"}", 2),
        ("canary_probe_phase_duration_seconds_count{phase=\"connect\"}", 2),
        ("process_resident_memory_bytes > 1e6", 2),
        ("count by (instance) (canary_mesh_node_up)", 2),
        (
            "count by (instance) (canary_node_info{exported_instance=\"mine\",job=\"canary-bot\"})",
            2,
        ),
    ] {
        has(server, "", query, count);
    }
    // Delayed samples keep the time at which they were measured.
    let nothing_waits =
        |bot: &Bot| counted(bot, "canary_push_waiting_bytes{protocol=\"remote_write\"}") == 0.0;
    eventually!(PATIENCE, || nothing_waits(&bots[0]));
    let of = |result| pushed(&bots[0], "remote_write", result);
    eventually!(PATIENCE, || of("sent") > 1_000.0, "{}", of("sent"));
    assert_eq!([of("refused"), of("dropped")], [0.0; 2]);
    // The series of a node that left end immediately, not after the five minutes that Prometheus
    // waits.
    let gone = bots.pop().unwrap();
    has(server, "", &format!("canary_mesh_node_up{{node=\"{}\"}}", gone.name()), 1);
    gone.signal("TERM");
    has(server, "", &format!("canary_mesh_node_up{{node=\"{}\"}}", gone.name()), 0);
    has(server, "", &format!("canary_node_info{{node=\"{}\"}}", gone.name()), 0);
    has(server, "", &format!("canary_node_info{{node=\"{}\"}}", bots[0].name()), 1);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn bots_of_one_name_in_two_meshes_have_series_of_their_own() {
    let _turn = beside_others();
    let (directory, server) = (Directory::new(), free_port_at(own_address()));
    let Some(mut prometheus) = prometheus(&directory, server) else { return };
    let _prometheus = Running::start(&mut prometheus);
    let url = format!("http://{server}/api/v1/write");
    let _bots = ["north", "south"].map(|mesh| {
        let more = ["--mesh-name", mesh, "--push-interval", "1s", "--remote-write-url", &url];
        plans_with(1, &more)[0].start()
    });
    for (query, count) in [
        ("canary_build_info{instance=\"bot-00\"}", 2),
        ("canary_build_info{instance=\"bot-00\",mesh=\"north\"}", 1),
        ("canary_build_info{instance=\"bot-00\",mesh=\"south\"}", 1),
    ] {
        has(server, "", query, count);
    }
}

/// A library that shifts the clock of a program by the number of seconds in a file.
const CLOCK: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

int clock_gettime(clockid_t clock, struct timespec *now) {
    static int (*system_clock)(clockid_t, struct timespec *);
    if (!system_clock) system_clock = dlsym(RTLD_NEXT, "clock_gettime");
    int result = system_clock(clock, now);
    FILE *file = clock == CLOCK_REALTIME ? fopen(getenv("CLOCK_SET_BY"), "r") : NULL;
    int seconds = 0;
    if (file && fscanf(file, "%d", &seconds) == 1) now->tv_sec += seconds;
    if (file) fclose(file);
    return result;
}
"#;

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn prometheus_takes_all_samples_after_the_clock_was_set_back() {
    let _turn = beside_others();
    let (directory, server) = (Directory::new(), free_port_at(own_address()));
    let Some(mut prometheus) = prometheus(&directory, server) else { return };
    let Some(mut compiler) = program("cc") else { return };
    let (source, library) = (directory.write("clock.c", CLOCK), directory.path("clock.so"));
    let (done, text) = said(compiler.args(["-shared", "-fPIC", "-o", &library, &source, "-ldl"]));
    assert!(done, "{text}");
    let _prometheus = Running::start(&mut prometheus);
    let mut plan = plans(1).remove(0);
    let url = format!("http://{server}/api/v1/write");
    plan.add(&["--push-interval", "1s", "--remote-write-url", &url]);
    let set_by = directory.write("seconds", "0");
    let mut command = bot_command();
    command.env("LD_PRELOAD", &library).env("CLOCK_SET_BY", &set_by);
    let bot = plan.start_by(command);
    let samples = |result| pushed(&bot, "remote_write", result);
    let sends_more = |than: f64| wait(PATIENCE, || samples("sent") > than).is_some();
    assert!(sends_more(0.0), "{}", bot.logged());
    directory.write("seconds", "-60");
    let (sent, refused) = (samples("sent"), samples("refused"));
    // Waits for some rounds, which end long before the clock has caught up.
    assert!(sends_more(sent * 3.0 + 1_000.0), "{}", bot.logged());
    assert_eq!(samples("refused"), refused, "{}", bot.logged());
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn victoria_metrics_accepts_samples_with_its_password() {
    let _turn = beside_others();
    let Some(mut victoria) = program("victoria-metrics") else { return };
    let (directory, server) = (Directory::new(), free_port_at(own_address()));
    victoria.arg(format!("-httpListenAddr={server}"));
    victoria.arg(format!("-storageDataPath={}", directory.path("data")));
    victoria.args(["-httpAuth.username=owl", "-httpAuth.password=hush-9"]);
    victoria.arg("-search.latencyOffset=0s");
    let _victoria = Running::start(&mut victoria);
    let file = directory.write("password", "owl:wrong\n");
    let url = format!("http://{server}/api/v1/write");
    let bots = sending(&["--remote-write-url", &url, "--remote-write-token-file", &file]);
    // Rejected samples are counted and dropped. The bot reloads a corrected file by itself.
    let refused = |bot: &Bot| pushed(bot, "remote_write", "refused") > 0.0;
    eventually!(PATIENCE, || bots.iter().all(refused));
    assert_contains(&bots[0].logged(), &["401"]);
    directory.write("password", "owl:hush-9\n");
    let password = format!("Authorization: Basic {}\r\n", base64("owl:hush-9"));
    has(server, &password, "canary_probes_total{result=\"success\"} > 0", 2);
    has(server, &password, "canary_mesh_node_up == 1", 2);
    assert!(!bots.iter().any(|bot| bot.logged().contains("hush-9")), "{}", bots[0].logged());
}

/// Receives requests over TLS, parses them with the official OTLP classes, and prints each metric.
const RECEIVER: &str = r#"
import gzip, http.server, ssl, sys
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import ExportMetricsServiceRequest, ExportMetricsServiceResponse
from google.protobuf.unknown_fields import UnknownFieldSet

def strict(message):
    assert len(UnknownFieldSet(message)) == 0, message
    for field, value in message.ListFields():
        if field.type == field.TYPE_MESSAGE:
            for one in value if hasattr(value, "add") else [value]:
                strict(one)

class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        assert self.path == "/v1/metrics" and self.headers["Content-Type"] == "application/x-protobuf", self.path
        assert self.headers["Authorization"] == "Bearer a-secret", self.headers
        body = gzip.decompress(self.rfile.read(int(self.headers["Content-Length"])))
        request = ExportMetricsServiceRequest.FromString(body)
        strict(request)
        for resource in request.resource_metrics:
            of = {a.key: a.value.string_value for a in resource.resource.attributes}
            for metric in (metric for scope in resource.scope_metrics for metric in scope.metrics):
                kind = metric.WhichOneof("data")
                points = getattr(metric, kind).data_points
                for point in points:
                    assert point.time_unix_nano > 1.7e18 and point.start_time_unix_nano <= point.time_unix_nano, point
                    if kind == "histogram":
                        assert len(point.bucket_counts) == len(point.explicit_bounds) + 1 and sum(point.bucket_counts) == point.count, point
                    elif kind in ("gauge", "sum"):
                        assert point.WhichOneof("value") == "as_double", point
                ended = all(point.flags == 1 for point in points)
                print(of["service.name"], of["service.instance.id"], "ended" if ended else kind, metric.name, metric.unit or "-", len(points), flush=True)
        answer = ExportMetricsServiceResponse()
        answer.partial_success.rejected_data_points = 1
        answer.partial_success.error_message = "one is too old"
        answer = answer.SerializeToString()
        self.send_response(200)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

host, port, certificate = sys.argv[1:]
server = http.server.ThreadingHTTPServer((host, int(port)), Receiver)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(certificate)
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
"#;

#[test]
fn the_collector_of_opentelemetry_accepts_otlp_over_tls() {
    let _turn = beside_others();
    let Some(mut python) = otlp() else { return };
    let (directory, server, authority) =
        (Directory::new(), free_port_at(own_address()), Authority::new("receivers"));
    let (certificate, key) = authority.issue("receiver", &[&server.ip().to_string()], GOOD);
    let pair = directory.write("receiver.pem", &format!("{certificate}{key}"));
    let (ca, token) =
        (directory.write("ca.pem", &authority.pem()), directory.write("token", "a-secret\n"));
    let (said, wrong) = (directory.path("said"), directory.path("wrong"));
    let open = |path: &str| Stdio::from(std::fs::File::create(path).unwrap());
    let script = directory.write("receiver.py", RECEIVER);
    python.args([&script, &server.ip().to_string(), &server.port().to_string(), &pair]);
    let _receiver = Running::saying(&mut python, open(&said), open(&wrong));
    let url = format!("https://{server}/v1/metrics");
    let mut bots =
        sending(&["--otlp-url", &url, "--otlp-token-file", &token, "--push-ca-cert-path", &ca]);
    let read = |path: &str| std::fs::read_to_string(path).unwrap();
    let lines = |bot: &Bot| {
        [
            format!("canary-bot {} sum canary_probes_total - ", bot.name()),
            format!("canary-bot {} histogram canary_probe_duration_seconds s 2", bot.name()),
            format!("canary-bot {} summary canary_probe_phase_duration_seconds s 4", bot.name()),
            format!("canary-bot {} gauge canary_mesh_node_up - 1", bot.name()),
            format!("canary-bot {} gauge process_resident_memory_bytes By 1", bot.name()),
        ]
    };
    let whole = wait(PATIENCE, || {
        let said = read(&said);
        bots.iter().all(|bot| lines(bot).iter().all(|line| said.contains(line)))
    });
    assert!(whole.is_some(), "{}\n{}\n{}", read(&said), read(&wrong), bots[0].logged());
    let counts = || ["sent", "refused"].map(|result| pushed(&bots[0], "otlp", result));
    eventually!(PATIENCE, || counts()[0] > 100.0 && counts()[1] >= 1.0, "{:?}", counts());
    assert_contains(&bots[0].logged(), &["one is too old"]);
    assert!(!read(&wrong).contains("Error"), "{}", read(&wrong));
    // A node that leaves ends its own series. Other nodes end their series about it.
    let gone = bots.pop().unwrap();
    gone.signal("TERM");
    let ended = [&gone, &bots[0]]
        .map(|bot| format!("canary-bot {} ended canary_mesh_node_up - 1", bot.name()));
    let arrived = wait(PATIENCE, || ended.iter().all(|line| read(&said).contains(line)));
    assert!(
        arrived.is_some() && !read(&wrong).contains("Error"),
        "{}\n{}",
        read(&said),
        read(&wrong)
    );
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn settings_that_cannot_work_are_refused_and_repeat_no_secret() {
    let directory = Directory::new();
    let token = directory.write("token", "a-secret\n");
    for (args, words) in [
        (&["--remote-write-url", "http://a:99999/write"][..], "use http://HOST:PORT"),
        (
            &["--remote-write-url", "http://owl:a-secret@a/write"],
            "pass the credentials with --remote-write-token-file",
        ),
        (
            &["--otlp-url", "collector:4318/?key=a-secret"],
            "use http://HOST:PORT or https://HOST:PORT",
        ),
        (&["--otlp-token-file", &token], "this has no effect without --otlp-url"),
        (&["--alert-url", "a:9093/?key=a-secret"], "use http://HOST:PORT"),
        (
            &["--alert-url", "http://owl:a-secret@a/hook"],
            "pass the credentials with --alert-token-file",
        ),
        (&["--otlp-url", "http://a", "--push-interval", "10ms"], "must be between 1s and 1h"),
        (
            &["--otlp-url", "http://a", "--push-ca-cert-path", &token],
            "no receiver or service check uses https",
        ),
        (&["--otlp-url", "https://a", "--push-ca-cert-path", &token], "contains no certificate"),
    ] {
        let mut command = bot_command();
        let output =
            command.args(["run", "--dry-run", "--name", "owl"]).args(args).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(2) && said.contains(words) && !said.contains("a-secret"),
            "{args:?}: {said}"
        );
    }
}
