//! The commands and their arguments, as the help shows them.

use canary_config::{flags, time};
use canary_net::origin::{Origin, OriginError};
use clap::builder::PossibleValuesParser;
use clap::{Arg, Command, value_parser};

use crate::args::{form_args, group, network_args, option, pair, server_args, switch, with_help};
use crate::cli::history::{at, period};
use crate::cli::{history, incidents};
use crate::commands::config::apply;
use crate::commands::demo::BOTS_MAX;
use crate::commands::{assets, demo, pulse, reach, silence, token};
use crate::render::matrix::{METRIC_ALIASES, METRICS};
use crate::setup::command_line;

const PAIRS_COLUMNS: &str = "TOTAL is the time to connect and get a response, and REQUEST is the \
    response time alone. FAILURES is the share of the last 64 probes that failed, and AGE is the \
    time since the latest probe. A degraded path works, but has an open incident for packet loss \
    or latency.";

const EXIT_CODES: &str = "Examples:\n  \
    canary-bot demo\n  \
    canary-bot --name eagle --target bird-owl:8081 --target bird-hawk:8081\n  \
    canary-bot status\n  \
    canary-bot status --server bird-owl:8080 --token-file token\n\n\
    Exit codes: 0 success, 1 failure, 2 usage or configuration error, 4 another running node has \
    this name.\n\
    Flags override environment variables, which override the configuration file. An empty \
    variable counts as unset.\n\
    Documentation: https://github.com/canary-bot/canary-bot/tree/main/docs";

/// The whole command line.
pub(crate) fn command() -> Command {
    Command::new("canary-bot")
        .version(crate::VERSION)
        .about("Measures the network between your hosts and pinpoints the cause of faults")
        .after_help(EXIT_CODES)
        .args(settings())
        .args_conflicts_with_subcommands(true)
        .max_term_width(110)
        .subcommands([running(), demonstration()])
        .subcommands(command_line::commands())
        .subcommands([status(), routing()])
        .subcommands(history::commands())
        .subcommands(asking())
        .subcommand(incidents::command())
        .subcommands([reach::command(), pulse::command(), silence::command(), forgetting()])
        .subcommands([probing(), doctor(), alerting(), config(), certificates()])
        .subcommands([token::command(), files(), completion(), manual()])
}

fn settings() -> impl Iterator<Item = Arg> {
    flags::with_headings().map(|(heading, flag)| flag.arg().help_heading(heading))
}

fn running() -> Command {
    let run = Command::new("run").about("Run the bot");
    run.args(settings()).after_help(EXIT_CODES)
}

fn demonstration() -> Command {
    let count = option("bots", "NUMBER", format!("Number of bots, from 2 to {BOTS_MAX}"));
    let ends = "Exit after this long, such as 60s. Exits with 0 if the matrix was complete, and \
        1 otherwise";
    let fault = "Inject a fault after a few seconds and show how the bots report it";
    Command::new("demo")
        .about("Run a demo mesh on loopback, with several bots in one process")
        .arg(count.default_value("5").value_parser(bots))
        .arg(option("for", "TIME", ends).value_parser(time))
        .arg(option("fault", "FAULT", fault).value_parser(value_parser!(demo::Fault)))
}

fn status() -> Command {
    let wait = "Wait up to this long, such as 2m, for the bot to respond and every reachability \
        rule to hold";
    let nodes = "Require at least this many nodes to be alive and visible [default with --wait: 2]";
    Command::new("status")
        .about("Show the health of the mesh: the verdict, the totals and every open incident")
        .args(network_args())
        .arg(at().conflicts_with_all(["wait", "nodes"]))
        .arg(option("wait", "TIME", wait).value_parser(time))
        .arg(option("nodes", "NUMBER", nodes).value_parser(value_parser!(u32).range(1..)))
        .arg(switch("json", "Print JSON"))
        .after_help(
            "With --wait or --nodes, this is an acceptance test. It passes as soon as enough \
             nodes are present and every reachability rule has been measured and holds. If there \
             are no rules, all paths must work. A failing service check or an expiring \
             certificate doesn't fail the test.\n\n\
             Exit codes: 0 no critical incident is open, 1 the request to the bot failed, 2 \
             usage error, 3 a critical incident is open, 5 no data for the --at time, 6 the \
             acceptance test failed.",
        )
}

fn routing() -> Command {
    Command::new("route")
        .about("Trace the route between two nodes, and show where packets stop")
        .args(pair())
        .mut_args(with_help("target", "The other node, or a service check"))
        .arg(switch("json", "Print JSON"))
        .args(network_args())
        .after_help(
            "Each node runs a fresh trace towards the other. The bots must run on Linux, but \
             need no privileges.\n\n\
             Exit codes: 0 packets arrive, 1 the request to the bot failed, 2 usage error, 3 \
             packets don't arrive, 5 a direction couldn't be traced.",
        )
}

fn doctor() -> Command {
    Command::new("doctor")
        .about(
            "Diagnose setup problems on this host: settings, addresses, ports, join targets and \
             inbound connections",
        )
        .args(settings())
        .arg(switch("no-join", "Don't ask the join targets to connect back to this host"))
        .arg(switch("json", "Print one JSON object per finding"))
        .after_help(
            "Reads the same flags, environment variables and files as the bot. If the bot is \
             already running, doctor uses its results. Otherwise it asks the join targets to \
             connect back to this host, without joining the mesh.\n\
             Exit codes: 0 no problems found, 1 the diagnosis couldn't run, 2 usage error, 3 a \
             problem was found.",
        )
}

fn alerting() -> Command {
    let server = "API address of the bot that should send the test [default: the bot on this host]";
    let test = Command::new("test")
        .about(
            "Have the running bot send a test alert and its resolution to each receiver, and \
             ping its watchdog",
        )
        .arg(
            Arg::new("receiver")
                .value_name("RECEIVER")
                .help("Only test the receiver with this name"),
        )
        .arg(option("server", "URL", server).env("CANARY_SERVER"))
        .args(settings())
        .after_help(
            "Run this on the bot's host, with sudo or as its user. From anywhere else, pass an \
             operator token with --token-file.\n\
             \n\
             If you pass --alert-url or --watchdog-url, or no bot is running on this host, the \
             command sends the test itself. It reads the same flags, environment variables and \
             files as the bot.\n\
             Exit codes: 0 every receiver accepted the alert, 1 a receiver didn't or the bot \
             needs a restart, 2 usage or configuration error.",
        );
    group("alert", "List alerts or send a test notification")
        .subcommand(crate::commands::alert::list::list_command())
        .subcommand(test)
}

fn config() -> Command {
    group("config", "Configure the whole mesh, or validate, show or edit this bot's settings")
        .subcommands(apply::commands())
        .subcommands(command_line::edit_commands())
        .subcommand(
            Command::new("init")
                .about("Print a configuration file with every setting commented out"),
        )
        .subcommand(
            Command::new("check")
                .about(
                    "Validate the configuration and report all errors, without starting the bot. \
                     Same as --dry-run",
                )
                .args(settings())
                .after_help("Exit codes: 0 the configuration is valid, 2 it's invalid."),
        )
        .subcommand(
            Command::new("show")
                .about("Show each setting's value and where it comes from. Secrets are hidden")
                .args(settings())
                .args(form_args())
                .after_help("Exit codes: 0 success, 2 a setting couldn't be read."),
        )
}

fn certificates() -> Command {
    let names = "A host's names and addresses. Its files are named after the first one";
    let hosts = Arg::new("host").required(true).num_args(1..).value_name("NAME[,NAME]").help(names);
    let dev = Command::new("dev")
        .about("Create a development CA and a certificate for each host")
        .arg(hosts)
        .arg(option("directory", "PATH", "Output directory").default_value("tls"));
    let ca = Command::new("ca")
        .about("Print the CA certificate that clients need for an API with --api-tls");
    group("tls", "Create certificates, or print the API's CA").subcommands([dev, ca])
}

fn files() -> Command {
    let kinds = PossibleValuesParser::new(assets::kinds().collect::<Vec<_>>());
    let kind = Arg::new("kind").required(true).value_name("KIND").help("Which files to write");
    let directory = Arg::new("directory").value_name("PATH").default_value(".");
    Command::new("assets")
        .about(
            "Write bundled files to disk: Grafana dashboards, alerting rules, a systemd unit or \
             API definitions",
        )
        .arg(kind.value_parser(kinds))
        .arg(directory.help("Output directory"))
        .arg(switch("force", "Overwrite existing files"))
        .arg(
            Arg::new("runbook-base-url")
                .long("runbook-base-url")
                .value_name("URL")
                .value_parser(base_url)
                .help("URL of a bot's dashboard. Each alerting rule links to its runbook there"),
        )
}

fn base_url(text: &str) -> Result<String, OriginError> {
    Ok(text.parse::<Origin>()?.to_string().trim_end_matches('/').to_owned())
}

fn completion() -> Command {
    let shell = Arg::new("shell").required(true);
    Command::new("completion")
        .about("Print a shell completion script")
        .arg(shell.value_parser(value_parser!(clap_complete::Shell)))
}

fn manual() -> Command {
    let command = Arg::new("command").num_args(0..=2).value_name("COMMAND");
    Command::new("man")
        .about("Print the man page for canary-bot or one of its commands")
        .arg(command.help("Command to describe, such as status or tls dev"))
}

fn bots(text: &str) -> Result<u64, String> {
    let count = text.parse().ok().filter(|count| (2..=BOTS_MAX as u64).contains(count));
    count.ok_or_else(|| format!("must be between 2 and {BOTS_MAX}"))
}

/// The commands that send requests to a bot, besides `status`.
fn asking() -> [Command; 7] {
    let command = |name: &'static str, about: &'static str| {
        Command::new(name).about(about).args(network_args())
    };
    let of_bot = |name, about| Command::new(name).about(about).args(server_args());
    let one_of = |name: &'static str, help: &'static str, values: &'static [&'static str]| {
        option(name, name.to_uppercase(), help).value_parser(PossibleValuesParser::new(values))
    };
    let metric = || {
        let help = "Metric to show. Use failures (or loss) for failed probes, and packet-loss \
            (or packets) for packet loss";
        let names = METRICS.into_iter().chain(METRIC_ALIASES.map(|(alias, _)| alias));
        option("metric", "METRIC", help)
            .value_parser(PossibleValuesParser::new(names))
            .default_value("total")
    };
    [
        command("nodes", "List all known nodes, including dead ones").args(form_args()).arg(
            one_of("state", "Only show nodes in this state", &["alive", "suspect", "dead", "left"]),
        ),
        command(
            "pairs",
            "List the path between every pair of nodes. Each direction is listed separately",
        )
        .after_help(PAIRS_COLUMNS)
        .args(form_args())
        .arg(option("source", "NODE", "Only show paths from this node"))
        .arg(option("target", "NODE", "Only show paths to this node"))
        .arg(one_of(
            "state",
            "Only show paths in this state",
            &["ok", "failed", "unknown", "stale", "not_required", "forbidden"],
        )),
        command("matrix", "Show the node-to-node matrix: rows are sources and columns are targets")
            .arg(metric())
            .arg(at())
            .arg(switch("json", "Print JSON")),
        of_bot("checks", "List service checks and their results, such as DNS, TCP and HTTP checks")
            .args(form_args()),
        command("events", "List node, path and incident events, along with marks")
            .args(form_args())
            .args(period().map(|arg| arg.conflicts_with("follow")))
            .arg(switch("follow", "Keep running and print new events as they happen").short('f')),
        command("top", "Show a live view of the mesh: the matrix, the verdict and incidents")
            .arg(metric())
            .arg(at())
            .arg(switch("once", "Print one snapshot and exit"))
            .arg(switch("json", "Print one snapshot as JSON and exit")),
        of_bot(
            "check",
            "Test whether one bot is alive (a container health check). Ignores the rest of the \
             mesh",
        )
        .arg(switch("json", "Print JSON"))
        .after_help(
            "To list service checks, use canary-bot checks. To validate the configuration, use \
             canary-bot config check.\n\n\
             Exit codes: 0 the bot is healthy, 2 usage error, 3 it's unhealthy or not responding.",
        ),
    ]
}

fn forgetting() -> Command {
    Command::new("forget")
        .about("Remove a dead node from the mesh, which resolves its incident")
        .arg(Arg::new("node").required(true).value_name("NODE").help("Node to remove"))
        .arg(Arg::new("by").long("by").value_name("WHO").help(
            "Who is removing the node, as shown in every node's events [default: USER at HOST]",
        ))
        .args(server_args())
        .after_help(
            "Requires a token from the bot's --operator-token-file. If the node's bot starts \
             again, the node rejoins the mesh.\n\
             Exit codes: 0 the node was removed, 1 it wasn't removed, 2 usage error.",
        )
}

fn probing() -> Command {
    let path = |name, help| option(name, "PATH", help);
    let length =
        |name, default, help| option(name, "TIME", help).default_value(default).value_parser(time);
    let targets = Arg::new("target").required(true).num_args(1..).value_name("NODE|HOST:PORT");
    let count = option("count", "NUMBER", "Stop after this many probes [default: none]");
    Command::new("probe")
        .about("Measure the round-trip time to other bots, like ping, or run a service check once")
        .arg(targets.help(
            "Names of nodes that the bot on this host knows, any bot's address and mesh port, or \
             service checks as in --check",
        ))
        .arg(count.short('c').value_parser(value_parser!(u64).range(1..)))
        .arg(switch(
            "size",
            "Find the largest packet size that gets through, instead of measuring round-trip time",
        ))
        .arg(option(
            "network",
            "NAME",
            "Additional network to probe over, as named in the local bot's --network [default: \
             the main network]",
        ))
        .arg(length("interval", "1s", "Time between probes").short('i'))
        .arg(length("timeout", "3s", "How long to wait for a response"))
        .arg(
            path("ca-cert-path", "PEM file with the CAs to trust. Enables TLS")
                .alias("push-ca-cert-path"),
        )
        .arg(
            path("server-cert-path", "PEM file with the certificate to present")
                .requires("server-key-path")
                .requires("ca-cert-path"),
        )
        .arg(
            path("server-key-path", "PEM file with the certificate's private key")
                .requires("server-cert-path"),
        )
        .arg(path("mesh-token-file", "File with a mesh token on its first line"))
        .arg(
            option(
                "tls",
                "MODE",
                "shared: TLS derived from the mesh token. none: plain text [default: same as the \
                 bot on this host]",
            )
            .value_parser(["shared", "none"])
            .hide_possible_values(true)
            .conflicts_with("ca-cert-path")
            .requires_if("none", "mesh-token-file"),
        )
        .arg(switch("json", "Print one JSON object per probe"))
        .after_help(
            "If you pass neither certificates nor --mesh-token-file, the command uses the local \
             bot's, provided it can read them. Without mutual TLS, it only sends that mesh token \
             to known nodes.\n\n\
             A service check runs once at each of its addresses, and shows how long each phase \
             took. Only --ca-cert-path and --json apply to it, and exit code 1 means that it \
             failed.\n\n\
             Exit codes: 0 every target responded at least once, 1 a target never responded, 2 \
             usage error. With --size, 1 means that large packets don't reach a target. Ctrl-C \
             stops the command and prints a summary.",
        )
}
