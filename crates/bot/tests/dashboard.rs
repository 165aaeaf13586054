//! Tests the dashboard in a real browser with real bots.

use std::net::SocketAddr;
use std::process::Command;

use crate::support::kernel;
use crate::support::pki::Directory;
use crate::support::tools::{Running, node_with, program, said};
use crate::support::zones::{Zones, on_link};
use crate::support::{Bot, TOKEN, alone, free_ports, mesh_of, plans_with};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/dashboard/page.mjs");
const OPERATOR_TOKEN: &str = "a-token-of-an-operator";

/// The manual's recipe for single sign-on, without TLS. A second server stands in for oauth2-proxy,
/// and signs everyone in as Ada.
fn recipe([front, sign_on]: [SocketAddr; 2], bot: SocketAddr, directory: &Directory) -> String {
    let guide = include_str!("../../../docs/guides/https.md");
    let recipe = guide.split("```nginx\n").nth(1).unwrap().split("```").next().unwrap();
    let is_kept = |line: &&str| !line.contains("ssl_") && !line.contains("backup");
    let token = format!("proxy_set_header Authorization \"Bearer {OPERATOR_TOKEN}\";");
    let recipe = Vec::from_iter(recipe.lines().filter(is_kept))
        .join("\n")
        .replace("canary-1.example.net:8080", &bot.to_string())
        .replace("443 ssl", &front.to_string())
        .replace("https://canary", "http://canary")
        .replace("127.0.0.1:4180", &sign_on.to_string())
        .replace("/etc/nginx/canary-token.conf", &directory.write("token.conf", &token));
    format!(
        "{recipe}
         server {{ listen {sign_on}; absolute_redirect off;
           location = /oauth2/sign_in {{ add_header Set-Cookie 'user=ada; Path=/'; return 302 /; }}
           location = /oauth2/auth {{ if ($cookie_user != ada) {{ return 401; }}
             add_header X-Auth-Request-Email ada@example.net always; return 202; }} }}"
    )
}

/// Starts nginx with four kinds of proxies in front of the API: the manual's recipe, a sign-on that
/// only requires a cookie, a proxy with a password, and one that buffers responses, drops the bot's
/// own headers and serves a subpath. The script uses each URL by its name.
fn proxies(
    nginx: &mut Command,
    bot: SocketAddr,
    directory: &Directory,
) -> (Running, serde_json::Value) {
    let fronts = free_ports(bot.ip(), 5);
    let [sign_on, password, buffering, front, oauth] =
        [0, 1, 2, 3, 4].map(|index| SocketAddr::new(bot.ip(), fronts[index]));
    let recipe = recipe([front, oauth], bot, directory);
    let users = directory.write("users", "reader:{PLAIN}secret\n");
    let servers = format!(
        "server {{ listen {sign_on};
           location = /login {{ add_header Set-Cookie 'session=yes; Path=/; HttpOnly'; return 302 /; }}
           location / {{ if ($cookie_session != yes) {{ return 302 /login; }} proxy_pass http://{bot}; }} }}
         server {{ listen {password}; auth_basic proxy; auth_basic_user_file {users};
           location / {{ proxy_pass http://{bot}; }} }}
         server {{ listen {buffering};
           location /net/canary {{ rewrite ^/net/canary/?(.*) /$1 break;
             proxy_pass http://{bot}; proxy_buffering on;
             proxy_ignore_headers X-Accel-Buffering; proxy_set_header Canary-Authorization ''; }} }}"
    );
    let file = directory.write(
        "nginx.conf",
        &format!(
            "daemon off; master_process off; pid {}; error_log stderr; events {{}}\nhttp {{ access_log off;\n{recipe}\n{servers}\n}}\n",
            directory.path("nginx.pid")
        ),
    );
    let urls = serde_json::json!({
        "recipe": format!("http://{front}"),
        "signOn": format!("http://{sign_on}"),
        "password": format!("http://reader:secret@{password}"),
        "buffering": format!("http://{buffering}/net/canary"),
    });
    (Running::start(nginx.args(["-c", &file])), urls)
}

mod exclusive {
    use super::*;

    #[test]
    fn the_page_works_in_a_browser() {
        let _turn = alone();
        let (Some(node), Some(chrome), Some(mut nginx)) =
            (node_with("playwright-core"), program("chromium"), program("nginx"))
        else {
            return;
        };
        let directory = Directory::new();
        let operators = directory.write("operators", OPERATOR_TOKEN);
        let mut plans = plans_with(5, &["--operator-token-file", &operators]);
        plans[0].add(&["--proxy-address", "127.0.0.0/8"]);
        plans[1].name = "victim".to_owned();
        plans[3].name = "<img src=x onerror=alert(1)>".to_owned();
        for (index, plan) in plans.iter_mut().enumerate() {
            plan.add(&["--label", if index < 3 { "zone=east" } else { "zone=west" }]);
            // These names are also keys of JavaScript objects.
            plan.add(&["--label", if index == 0 { "constructor=x" } else { "__proto__=y" }]);
        }
        let bots = mesh_of(&plans);
        let (_nginx, proxies) = proxies(&mut nginx, bots[0].api(), &directory);
        let pictures = std::env::temp_dir().join(format!("canary-page-{}", std::process::id()));
        std::fs::create_dir_all(&pictures).unwrap();
        let bot = |bot: &Bot| serde_json::json!({ "name": bot.name(), "url": format!("http://{}", bot.api()), "pid": bot.pid() });
        let plan = serde_json::json!({
            "bots": bots.iter().map(bot).collect::<Vec<_>>(),
            "proxies": proxies,
            "token": TOKEN,
            "operator": OPERATOR_TOKEN,
            "chrome": chrome.get_program().to_str().unwrap(),
            "pictures": pictures,
        });
        let mut node: Command = node;
        let (done, text) = said(node.args([SCRIPT, &plan.to_string()]));
        println!("{text}\npictures: {}", pictures.display());
        assert!(done, "{text}");
    }

    #[test]
    #[ignore = "full tier: takes several minutes"]
    fn every_view_follows_a_fault_and_survives_each_failed_request() {
        let _turn = alone();
        let (Some(mut node), Some(chrome)) = (node_with("playwright-core"), program("chromium"))
        else {
            return;
        };
        let directory = Directory::new();
        let operators = directory.write("operators", OPERATOR_TOKEN);
        let mut plans = plans_with(4, &["--token", TOKEN, "--operator-token-file", &operators]);
        plans[1].name = "victim".to_owned();
        plans[0].seeds.clear();
        let mut bots = Vec::new();
        for (plan, zone) in plans.iter_mut().zip(["zone=a", "zone=a", "zone=b", "zone=b"]) {
            plan.add(&["--label", zone]);
            let (url, flags) =
                (format!("http://{}", plan.api()), [plan.flags(), plan.more.clone()]);
            bots.push(
                serde_json::json!({ "name": plan.name, "url": url, "flags": flags.concat() }),
            );
        }
        let pictures = std::env::temp_dir().join(format!("canary-faults-{}", std::process::id()));
        std::fs::create_dir_all(&pictures).unwrap();
        let plan = serde_json::json!({
            "program": env!("CARGO_BIN_EXE_canary-bot"),
            "bots": bots,
            "token": TOKEN,
            "operator": OPERATOR_TOKEN,
            "chrome": chrome.get_program().to_str().unwrap(),
            "pictures": pictures,
        });
        let script = SCRIPT.replace("page.mjs", "faults.mjs");
        let (done, text) = said(node.args([script, plan.to_string()]));
        println!("{text}\npictures: {}", pictures.display());
        assert!(done, "{text}");
    }

    #[test]
    #[ignore = "full tier: needs the whole machine"]
    fn the_link_of_an_alert_shows_its_incident_during_the_fault_and_after_a_restart() {
        let _turn = alone();
        if kernel::lacks(&[kernel::FIREWALL, kernel::STATISTIC_MATCH]) {
            return;
        }
        let (Some(node), Some(chrome)) = (node_with("playwright-core"), program("chromium")) else {
            return;
        };
        let Some(zones) = Zones::build() else { return };
        let (mut hosts, mut bots) = (Vec::new(), Vec::new());
        for (lab, zone) in zones.0.iter().zip(["a", "b"]) {
            for number in [1, 2] {
                hosts.push(lab.hosts[usize::from(number) - 1].clone());
                bots.push(serde_json::json!({
                "zone": zone, "address": lab.address(number), "cable": lab.link(number), "outside": lab.address(254),
            }));
            }
        }
        let pictures =
            std::env::temp_dir().join(format!("canary-incidents-{}", std::process::id()));
        std::fs::create_dir_all(&pictures).unwrap();
        println!("pictures: {}", pictures.display());
        let plan = serde_json::json!({
            "bots": bots,
            "link": { "routers": zones.routers()[..2], "device": "l1", "addresses": [on_link(1, 1), on_link(1, 2)] },
            "chrome": chrome.get_program().to_str().unwrap(),
            "pictures": pictures,
        });
        let script = SCRIPT.replace("page.mjs", "incidents.mjs");
        let step =
            format!("'{}' '{script}' '{plan}' \"${{pids[@]}}\"", node.get_program().display());
        crate::deploy::host_guides::run_on(
            &hosts,
            zones.0[0].network,
            "incidents",
            &[&step],
            "all links last",
        );
    }
}
