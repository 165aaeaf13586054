//! The CPU time of one check beside that of the same probe in `blackbox_exporter`.
//!
//! Each bot runs one kind of check, and all its work counts, including diagnosis and history. The
//! exporter's includes answering the scrape. Both get about 100 requests a second at the same time.

use std::net::SocketAddr;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::AtomicU16;
use std::time::{Duration, Instant};

use crate::checks::cpu;
use crate::support::lab::{Lab, NameServer};
use crate::support::pki::{Authority, Directory, GOOD};
use crate::support::tools::Running;
use crate::support::web::{secured, serve};
use crate::support::{Bot, Plan, counted, cpu_of, free_port_at, get, own_address, wait};

pub(crate) const ARGUMENT: &str = "exporter";
const EXPORTER: &str = "prometheus-blackbox-exporter";
/// With `every=2s`, a bot runs this many checks in two seconds.
const CHECKS: usize = 200;
const PAUSE: Duration = Duration::from_millis(10);
const LOOK: Duration = Duration::from_secs(30);

/// The same work for both programs.
struct Kind {
    name: &'static str,
    check: String,
    module: String,
    target: String,
}

fn kinds(server: SocketAddr, ca: &str) -> [Kind; 4] {
    let (address, plain) = (server.ip(), format!("http://{server}/"));
    let secure = format!("https://{address}:8443/");
    let tls = format!("{{ca_file: {ca}, server_name: web.example}}");
    [
        Kind { name: "HTTP", check: format!("{plain}#"), module: "http".into(), target: plain },
        Kind {
            name: "HTTPS",
            check: format!("{secure}#server-name=web.example&"),
            module: format!("http, http: {{tls_config: {tls}}}"),
            target: secure,
        },
        Kind {
            name: "DNS",
            check: format!("dns:web.example#type=A&server={address}&"),
            module: "dns, dns: {query_name: web.example, query_type: A}".into(),
            target: address.to_string(),
        },
        Kind {
            name: "TCP",
            check: format!("tcp:{server}#"),
            module: "tcp".into(),
            target: server.to_string(),
        },
    ]
}

pub(crate) fn look() {
    let Some(lab) = Lab::build(1) else { return };
    let server = SocketAddr::new(lab.address(254), 8000);
    let _name_server = NameServer::start(&lab, |_| vec![254]);
    let (directory, authority) = (Directory::new(), Authority::new("checks"));
    let status = Arc::new(AtomicU16::new(200));
    let tls = secured(&authority.issue("web", &["web.example"], GOOD));
    serve(server, None, &status);
    serve(SocketAddr::new(server.ip(), 8443), Some(tls), &status);
    let ca = directory.write("ca.pem", &authority.pem());
    for kind in kinds(server, &ca) {
        let bot = start_bot(&lab, &kind, &ca, &directory);
        let config = directory
            .write("exporter.yaml", &format!("modules: {{it: {{prober: {}}}}}", kind.module));
        let address = free_port_at(own_address());
        let mut command = Command::new(EXPORTER);
        command
            .args([format!("--config.file={config}"), format!("--web.listen-address={address}")]);
        let exporter =
            Running::start(command.env_clear().env("PATH", std::env::var("PATH").unwrap()));
        let path = format!("/probe?module=it&target={}", kind.target);
        let probe = || get(address, &path).is_ok_and(|of| of.body.contains("probe_success 1"));
        assert!(wait(LOOK, probe).is_some(), "the exporter's {} probe fails", kind.name);

        let (own_before, sent_before) = (cpu(&bot), requests(&bot));
        let (other_before, begun) = (cpu_of(exporter.id()), Instant::now());
        let mut probes = 0_u32;
        while begun.elapsed() < LOOK {
            assert!(probe());
            probes += 1;
            #[expect(clippy::disallowed_methods, reason = "it sets the rate of the probes")]
            std::thread::sleep((PAUSE * probes).saturating_sub(begun.elapsed()));
        }
        let own = (cpu(&bot) - own_before) / (requests(&bot) - sent_before) * 1000.0;
        let other = (cpu_of(exporter.id()) - other_before) / f64::from(probes) * 1000.0;
        let ratio = own / other;
        println!(
            "{}: {own:.3} ms, the exporter {other:.3} ms, ratio {ratio:.2} (goal: 0.5)",
            kind.name
        );
    }
}

fn start_bot(lab: &Lab, kind: &Kind, ca: &str, directory: &Directory) -> Bot {
    let checks = (0..CHECKS).map(|number| format!("--check={}every=2s&name=c{number}", kind.check));
    let mut more = Vec::from_iter(checks);
    more.push(format!("--data-dir={}", directory.path(kind.name)));
    more.extend((kind.name == "HTTPS").then(|| format!("--push-ca-cert-path={ca}")));
    let (name, address) = ("host-1".to_owned(), lab.address(1));
    let plan = Plan { name, address, mesh_port: 8081, api_port: 8080, seeds: Vec::new(), more };
    let bot = plan.start_by(lab.command(1));
    assert!(wait(LOOK, || counted(&bot, "canary_check_ok") >= CHECKS as f64).is_some());
    bot
}

/// The connections and datagrams that have left the bot's host so far.
fn requests(bot: &Bot) -> f64 {
    let table = std::fs::read_to_string(format!("/proc/{}/net/snmp", bot.pid())).unwrap();
    let lines = Vec::from_iter(table.lines());
    let counters = lines.chunks(2).flat_map(|pair| pair[0].split(' ').zip(pair[1].split(' ')));
    let sent = counters.filter(|(name, _)| ["ActiveOpens", "OutDatagrams"].contains(name));
    sent.map(|(_, count)| count.parse::<f64>().unwrap()).sum()
}
