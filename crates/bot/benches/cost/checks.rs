//! The cost of the measurements of ten checks: a bot that carries out all of them, compared with a
//! bot that has none. Neither has a peer. The example `checks_cost` of the simulator measures what
//! the results of other bots cost.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU16;
use std::time::{Duration, Instant};

use crate::support::lab::{Lab, NameServer, ResolverFile, ip};
use crate::support::pki::{Authority, Directory, GOOD};
use crate::support::web::{secured, serve};
use crate::support::{Bot, Plan, counted, wait};

pub(crate) const ARGUMENT: &str = "checks";
/// Each check is measured twelve times.
const LOOK: Duration = Duration::from_secs(120);

/// The CPU time of all threads of a bot in seconds, more exact than [`Bot::cpu`].
pub(crate) fn cpu(bot: &Bot) -> f64 {
    let threads = std::fs::read_dir(format!("/proc/{}/task", bot.pid())).unwrap();
    let nanos = threads.filter_map(|thread| {
        let text = std::fs::read_to_string(thread.ok()?.path().join("schedstat")).ok()?;
        text.split(' ').next()?.parse::<f64>().ok()
    });
    nanos.sum::<f64>() / 1e9
}

pub(crate) fn look() {
    let Some(lab) = Lab::build(3) else { return };
    let at = |port| SocketAddr::new(lab.address(254), port);
    assert!(ip(&format!("-n {} route add default via {}", lab.hosts[0], lab.address(3))));
    let _resolver = ResolverFile::write(&lab, &lab.hosts[0], "");
    let _name_server = NameServer::start(&lab, |_| vec![254]);
    let (directory, authority) = (Directory::new(), Authority::new("checks"));
    let status = Arc::new(AtomicU16::new(200));
    serve(at(8000), None, &status);
    serve(at(8443), Some(secured(&authority.issue("web", &["web.example"], GOOD))), &status);
    let checks = "host,dns:db.example,dns:web.example,tcp:db.example:8000,tcp:web.example:8000,\
                  closed:db.example:2323,http://web.example:8000/,\
                  https://web.example:8443/a,https://web.example:8443/b";
    let ca = directory.write("ca.pem", &authority.pem());
    let start = |number: u8, more: &[&str]| {
        let (name, address) = (format!("host-{number}"), lab.address(number));
        let (seeds, more) = (Vec::new(), more.iter().map(|flag| (*flag).to_owned()).collect());
        Plan { name, address, mesh_port: 8081, api_port: 8080, seeds, more }
            .start_by(lab.command(number))
    };
    let bots = [start(1, &["--check", checks, "--push-ca-cert-path", &ca]), start(2, &[])];
    assert!(wait(LOOK, || counted(&bots[0], "canary_check_ok") > 9.5).is_some());
    let (before, begun) = (bots.each_ref().map(cpu), Instant::now());
    wait(LOOK, || false);
    let [with, without] =
        [0, 1].map(|bot| (cpu(&bots[bot]) - before[bot]) / begun.elapsed().as_secs_f64() * 100.0);
    println!("ten checks: {with:.3}% of a core, none: {without:.3}%");
}
