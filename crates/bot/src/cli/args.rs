//! The commands and their arguments, as the help shows them.

use clap::builder::PossibleValuesParser;
use clap::{Arg, Command, value_parser};

use crate::cli::history::{at, period};
use crate::cli::shared_args::{
    form_args, group, network_args, option, pair, server_args, switch, with_help,
};
use crate::cli::{history, incidents, pulse, reach, setup, silences, tokens};
use crate::command::demo::BOTS_MAX;
use crate::command::{assets, demo};
use crate::render::matrix::METRICS;
use crate::settings::{flags, time};

const EXIT_CODES: &str = "Examples:\n  \
     canary-bot demo\n  \
     canary-bot --name eagle --target bird-owl:8081 --target bird-hawk:8081\n  \
     canary-bot status\n  \
     canary-bot status --server bird-owl:8080 --token-file token\n\n\
     Exit codes: 0 success, 1 failure, 2 usage or configuration error, \
     4 another running node has this name.\n\
     Order of precedence: flag, environment variable, configuration file, default. \
     An empty variable counts as unset.\n\
     Documentation: https://github.com/canary-bot/canary-bot/tree/main/docs";

/// The whole command line.
pub(crate) fn command() -> Command {
    Command::new("canary-bot")
        .version(crate::VERSION)
        .about("Measures the network between your hosts, and names the cause of a fault")
        .after_help(EXIT_CODES)
        .args(settings())
        .args_conflicts_with_subcommands(true)
        .max_term_width(110)
        .subcommands([running(), demonstration()])
        .subcommands(setup::commands())
        .subcommands([status(), routing()])
        .subcommands(history::commands())
        .subcommands(asking())
        .subcommand(incidents::command())
        .subcommands([reach::command(), pulse::command(), silences::command(), forgetting()])
        .subcommands([probing(), doctor(), alerting(), config(), certificates()])
        .subcommands([tokens::command(), files(), completion(), manual()])
}

fn settings() -> impl Iterator<Item = Arg> {
    flags::with_headings().map(|(heading, flag)| flag.arg().help_heading(heading))
}

fn running() -> Command {
    let run = Command::new("run").about("Run the bot");
    run.args(settings()).after_help(EXIT_CODES)
}

fn demonstration() -> Command {
    let count = option("bots", "NUMBER", format!("How many bots, from 2 to {BOTS_MAX}"));
    let ends = "Exit after this time, such as 60s. The exit code is 0 if the matrix was complete, \
        otherwise 1";
    let fault = "Inject a fault after a few seconds and show how the bots report it";
    Command::new("demo")
        .about("Run a mesh of several bots in one process on loopback, and show it")
        .arg(count.default_value("5").value_parser(bots))
        .arg(option("for", "TIME", ends).value_parser(time))
        .arg(option("fault", "FAULT", fault).value_parser(value_parser!(demo::Fault)))
}

fn status() -> Command {
    let wait = "Wait at most this long, such as 2m, until the bot answers and every rule holds";
    let nodes =
        "Require at least this many nodes that are alive and visible [default with --wait: 2]";
    Command::new("status")
        .about("Show the state of the mesh: the verdict, the counts and every open incident")
        .args(network_args())
        .arg(at().conflicts_with_all(["wait", "nodes"]))
        .arg(option("wait", "TIME", wait).value_parser(time))
        .arg(option("nodes", "NUMBER", nodes).value_parser(value_parser!(u32).range(1..)))
        .arg(switch("json", "Write JSON"))
        .after_help(
            "With --wait or --nodes, the command is an acceptance test. It succeeds as soon as the nodes \
             are there and every rule was measured and holds. Without rules, all pairs must work. \
             A failing check or an expiring certificate does not fail this test.\n\n\
             Exit codes: 0 no critical incident is open, 1 the request to the bot failed, \
             2 usage error, 3 a critical incident is open, 5 there is no record of the time of --at, \
             6 the acceptance test failed.",
        )
}

fn routing() -> Command {
    Command::new("route")
        .about("Show which routers packets pass between two nodes, and where they end")
        .args(pair())
        .mut_args(with_help("target", "The other node, or a check"))
        .arg(switch("json", "Write JSON"))
        .args(network_args())
        .after_help(
            "Both nodes trace their direction now. The bots need no privileges for this, but Linux.\n\n\
             Exit codes: 0 packets arrive, 1 the request to the bot failed, 2 usage error, \
             3 packets do not arrive, 5 a direction could not be traced.",
        )
}

fn doctor() -> Command {
    Command::new("doctor")
        .about(
            "Check what the bot needs on this host: settings, addresses, ports, targets, \
             and connections from other hosts",
        )
        .args(settings())
        .arg(switch("no-join", "Do not ask the targets to connect to this host"))
        .arg(switch("json", "Write a JSON object for each finding"))
        .after_help(
            "This command reads the same flags, variables and files as the bot. \
             If that bot is already running, the command uses its results. \
             Otherwise the command asks the targets to connect to this host, and does not join them.\n\
             Exit codes: 0 no problem, 1 the check failed to run, 2 usage error, \
             3 a problem was found.",
        )
}

fn alerting() -> Command {
    group("alert", "List sent alerts or test their receivers").subcommand(super::alerts::list_command()).subcommand(
        Command::new("test")
            .about("Let the running bot send a test alert and its end to each of its receivers, and call its watchdog")
            .arg(
                option("server", "URL", "API of the bot that sends the test [default: the bot on this host]")
                    .env("CANARY_SERVER"),
            )
            .args(settings())
            .after_help(
                "With --alert-url or --watchdog-url, or if no bot runs here, this command sends the test itself. \
                 It reads the same flags, variables and files as the bot.\n\
                     Exit codes: 0 the receivers accepted the alert, 1 one did not or the bot needs a restart, \
                     2 usage or configuration error.",
            ),
    )
}

fn config() -> Command {
    group("config", "Write, check, show or change the configuration of a bot")
        .subcommands(setup::edit_commands())
        .subcommand(
            Command::new("init")
                .about("Write a configuration file to stdout, with every setting commented out"),
        )
        .subcommand(
            Command::new("check")
                .about(
                    "Check the whole configuration, report all errors, and exit. Same as --dry-run",
                )
                .args(settings())
                .after_help("Exit codes: 0 the configuration is valid, 2 it is not."),
        )
        .subcommand(
            Command::new("show")
                .about("Show every setting with its value and its source. Secrets are hidden")
                .args(settings())
                .args(form_args())
                .after_help("Exit codes: 0 success, 2 a setting cannot be read."),
        )
}

fn certificates() -> Command {
    let names = "Names and addresses of one host. The files get the first name";
    let hosts = Arg::new("host").required(true).num_args(1..).value_name("NAME[,NAME]").help(names);
    group("tls", "Make certificates to try TLS with").subcommand(
        Command::new("dev")
            .about("Make a certificate authority for development, and a certificate for each host")
            .arg(hosts)
            .arg(option("directory", "PATH", "Where to write").default_value("tls")),
    )
}

fn files() -> Command {
    let kinds = PossibleValuesParser::new(assets::kinds().collect::<Vec<_>>());
    let kind = Arg::new("kind").required(true).value_name("KIND").help("What to write");
    let directory = Arg::new("directory").value_name("PATH").default_value(".");
    Command::new("assets")
        .about(
            "Write files that the program contains: dashboards, alerts, a systemd unit, \
             the definitions of the interfaces",
        )
        .arg(kind.value_parser(kinds))
        .arg(directory.help("Where to write it"))
        .arg(switch("force", "Overwrite existing files"))
}

fn completion() -> Command {
    let shell = Arg::new("shell").required(true);
    Command::new("completion")
        .about("Write a completion script for a shell")
        .arg(shell.value_parser(value_parser!(clap_complete::Shell)))
}

fn manual() -> Command {
    let command = Arg::new("command").num_args(0..=2).value_name("COMMAND");
    Command::new("man")
        .about("Write the manual page of canary-bot or of one command")
        .arg(command.help("Command to describe, such as status or tls dev"))
}

fn bots(text: &str) -> Result<u64, String> {
    let count = text.parse().ok().filter(|count| (2..=BOTS_MAX as u64).contains(count));
    count.ok_or_else(|| format!("choose from 2 to {BOTS_MAX}"))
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
        one_of("metric", "What to show; loss is failed probes, packets is lost packets", &METRICS)
            .default_value("total")
    };
    [
        command("nodes", "List all known nodes, including dead ones").args(form_args()).arg(
            one_of("state", "Only nodes in this state", &["alive", "suspect", "dead", "left"]),
        ),
        command("pairs", "List all pairs of nodes. Each direction is its own pair")
            .args(form_args())
            .arg(option("source", "NODE", "Only pairs from this node"))
            .arg(option("target", "NODE", "Only pairs to this node"))
            .arg(one_of(
                "state",
                "Only pairs in this state",
                &["ok", "failed", "unknown", "stale", "not_required", "forbidden"],
            )),
        command("matrix", "Print the matrix: each row is a source, each column a target")
            .arg(metric())
            .arg(at())
            .arg(switch("json", "Write JSON")),
        of_bot("checks", "List the checks of services outside the mesh, such as name servers")
            .args(form_args()),
        command("events", "List events of nodes, paths and incidents, and marks")
            .args(form_args())
            .args(period().map(|arg| arg.conflicts_with("follow")))
            .arg(switch("follow", "Continue, and print each new event").short('f')),
        command("top", "Show the matrix, the verdict and the incidents live")
            .arg(metric())
            .arg(at())
            .arg(switch("once", "Print everything once, and exit"))
            .arg(switch("json", "Write everything once as JSON, and exit")),
        of_bot(
            "check",
            "Check that one bot works, for health checks of containers. Ignores other bots",
        )
        .arg(switch("json", "Write JSON"))
        .after_help(
            "Exit codes: 0 the bot works, 2 usage error, 3 it does not work or does not answer.",
        ),
    ]
}

fn forgetting() -> Command {
    Command::new("forget")
        .about("Remove a dead node from the mesh, which ends its incident")
        .arg(Arg::new("node").required(true).value_name("NODE").help("Name of the node"))
        .arg(Arg::new("by").long("by").value_name("WHO").help(
            "Who removes the node. Every bot shows this in its events \
                     [default: USER at HOST]",
        ))
        .args(server_args())
        .after_help(
            "The token must be in the --operator-token-file of the bot. \
             If the bot of the removed node starts again, the node is back in the mesh.\n\
             Exit codes: 0 the node is removed, 1 it is not, 2 usage error.",
        )
}

fn probing() -> Command {
    let path = |name, help| option(name, "PATH", help);
    let length =
        |name, default, help| option(name, "TIME", help).default_value(default).value_parser(time);
    let targets = Arg::new("target").required(true).num_args(1..).value_name("NODE|HOST:PORT");
    let count = option("count", "NUMBER", "Exit after this number of attempts [default: none]");
    Command::new("probe")
        .about("Measure the round-trip time to bots, like ping, without joining the mesh")
        .arg(targets.help("Nodes that the bot on this host knows, or mesh ports of bots"))
        .arg(count.short('c').value_parser(value_parser!(u64).range(1..)))
        .arg(switch("size", "Find the largest packets that arrive, instead of the round-trip time"))
        .arg(option("network", "NAME", "Further network of the bot on this host to measure [default: the main network]"))
        .arg(length("interval", "1s", "Time between two attempts").short('i'))
        .arg(length("timeout", "3s", "How long to wait for an answer"))
        .arg(path("ca-cert-path", "PEM file with the authorities to trust. Enables TLS"))
        .arg(
            path("server-cert-path", "PEM file with the certificate to present")
                .requires("server-key-path")
                .requires("ca-cert-path"),
        )
        .arg(
            path("server-key-path", "PEM file with the key of that certificate")
                .requires("server-cert-path"),
        )
        .arg(path("mesh-token-file", "File whose first line is a mesh token"))
        .arg(
            option("tls", "MODE", "shared: TLS from the mesh token. none: plain text [default: as the bot on this host]")
                .value_parser(["shared", "none"])
                .hide_possible_values(true)
                .conflicts_with("ca-cert-path")
                .requires_if("none", "mesh-token-file"),
        )
        .arg(switch("json", "Write a JSON object for each attempt"))
        .after_help(
            "Without certificates and --mesh-token-file, the command presents those of the bot on \
             this host, if it may read them. Without mutual TLS, only known nodes get the mesh token.\n\n\
             Exit codes: 0 every target answered at least once, 1 a target did not answer, \
             2 usage error. With --size, 1 means that large packets do not reach a target. \
             Ctrl-C stops the command and prints the summary.",
        )
}
