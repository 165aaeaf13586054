//! Tests meshes behind third-party proxies: two bots that reach each other only through nginx,
//! HAProxy or Caddy.
//!
//! If a program is missing, its test is skipped. In CI, it fails.

use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};

use crate::support::kernel;
use crate::support::lab::{Lab, inside};
use crate::support::pki::{Authority, Directory, GOOD};
use crate::support::{beside_others, eventually, free_ports, mesh_of, plans, secs};

/// A proxy process, which is stopped on drop.
struct Proxy(Child);

impl Drop for Proxy {
    fn drop(&mut self) {
        // SIGTERM lets the proxy stop its own child processes.
        let _ = Command::new("kill").arg(self.0.id().to_string()).status();
        let _ = self.0.wait();
    }
}

/// Starts two bots that have only the proxy addresses of each other. `configure` writes the proxy
/// configuration for pairs of (front, back) addresses.
fn form_a_mesh_behind(
    program: &str,
    arguments: impl Fn(&str) -> Vec<String>,
    configure: impl Fn(&Directory, &[(SocketAddr, SocketAddr)]) -> String,
) {
    if crate::support::tools::program(program).is_none() {
        return;
    }
    let _turn = beside_others();
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let mut plans = plans(2);
    let address = plans[0].address;
    let (certificate, key) = authority.issue("edge", &[&address.to_string()], GOOD);
    directory.write("edge.pem", &certificate);
    directory.write("edge-key.pem", &key);
    directory.write("both.pem", &format!("{certificate}{key}"));
    let ca = directory.write("ca.pem", &authority.pem());
    let fronts = free_ports(address, 2);
    let routes: Vec<_> = plans
        .iter()
        .zip(&fronts)
        .map(|(plan, port)| (SocketAddr::new(address, *port), plan.mesh()))
        .collect();
    let file = directory.write("edge.conf", &configure(&directory, &routes));
    let home = directory.path("");
    let child = Command::new(program)
        .args(arguments(&file))
        .envs([("HOME", &home), ("XDG_DATA_HOME", &home), ("XDG_CONFIG_HOME", &home)])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let _proxy = Proxy(child);
    for (plan, (front, _)) in plans.iter_mut().zip(&routes) {
        plan.seeds = routes.iter().map(|(front, _)| front.to_string()).collect();
        plan.add(&["--ca-cert-path", &ca, "--join-address", &front.to_string()]);
        plan.add(&["--mesh-token", "of-the-mesh"]);
    }
    let bots = mesh_of(&plans);
    for bot in &bots {
        let through_tls = || bot.metric("canary_probe_phase_duration_seconds_sum", "tls") > 0.0;
        eventually!(secs(10), through_tls, "{} measured no TLS", bot.name());
    }
}

#[test]
fn behind_nginx() {
    let configure = |directory: &Directory, routes: &[(SocketAddr, SocketAddr)]| {
        let servers: String = routes
            .iter()
            .map(|(front, back)| {
                format!("server {{ listen {front} ssl http2; ssl_certificate edge.pem; ssl_certificate_key edge-key.pem; location / {{ grpc_pass grpc://{back}; }} }}\n")
            })
            .collect();
        format!(
            "daemon off; pid {pid}; error_log stderr; worker_processes 1; events {{}}\nhttp {{ access_log off;\n{servers}}}\n",
            pid = directory.path("nginx.pid")
        )
    };
    form_a_mesh_behind("nginx", |file| vec!["-c".to_owned(), file.to_owned()], configure);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn behind_haproxy() {
    let configure = |directory: &Directory, routes: &[(SocketAddr, SocketAddr)]| {
        let listens: String = routes
            .iter()
            .enumerate()
            .map(|(number, (front, back))| {
                let pem = directory.path("both.pem");
                format!("listen bot{number}\n  bind {front} ssl crt {pem} alpn h2\n  server bot {back} proto h2\n")
            })
            .collect();
        format!(
            "defaults\n  mode http\n  timeout connect 5s\n  timeout client 60s\n  timeout server 60s\n{listens}"
        )
    };
    form_a_mesh_behind(
        "haproxy",
        |file| ["-db", "-f", file].map(str::to_owned).to_vec(),
        configure,
    );
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn behind_caddy() {
    let configure = |directory: &Directory, routes: &[(SocketAddr, SocketAddr)]| {
        let (certificate, key) = (directory.path("edge.pem"), directory.path("edge-key.pem"));
        let sites: String = routes
            .iter()
            .map(|(front, back)| {
                format!("https://{front} {{\n  bind {}\n  tls {certificate} {key}\n  reverse_proxy h2c://{back}\n}}\n", front.ip())
            })
            .collect();
        format!("{{\n  admin off\n  auto_https off\n}}\n{sites}")
    };
    form_a_mesh_behind(
        "caddy",
        |file| ["run", "--adapter", "caddyfile", "--config", file].map(str::to_owned).to_vec(),
        configure,
    );
}

/// A SYN proxy accepts data only after the complete handshake. Linux delays the last part of the
/// handshake for a client that is about to send.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "full tier: another test covers the wiring"]
fn behind_a_syn_proxy() {
    let _turn = beside_others();
    if kernel::lacks(&[kernel::SYNPROXY]) {
        return;
    }
    let Some(lab) = Lab::build(2) else { return };
    let rules = [
        "sysctl -q -w net.netfilter.nf_conntrack_tcp_loose=0",
        "iptables -t raw -A PREROUTING -p tcp --dport 8081 --syn -j CT --notrack",
        "iptables -A INPUT -p tcp --dport 8081 -m conntrack --ctstate INVALID,UNTRACKED -j SYNPROXY --sack-perm --timestamp --wscale 7 --mss 1460",
    ];
    for rule in rules {
        assert!(inside(&lab.hosts[0], rule), "{rule}");
    }
    let _bot = lab.start(1);
    // A delayed packet would arrive 200 ms later or never.
    let probe = format!(
        "{} probe --count 5 --interval 200ms --timeout 150ms {}:8081",
        env!("CARGO_BIN_EXE_canary-bot"),
        lab.address(1)
    );
    assert!(inside(&lab.hosts[1], &probe), "no probe gets through in time");
}
