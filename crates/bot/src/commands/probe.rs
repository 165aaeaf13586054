//! `canary-bot probe`: measures other bots, or runs a service check once.

mod check;
mod ping;
mod trial;

use std::io::{self, Write as _};
use std::net::{IpAddr, SocketAddr};
use std::process::ExitCode;
use std::time::Duration;

use canary_client::local_bot::Access;
use canary_client::{AskError, local_bot, read_token};
use canary_config::sources::SettingError;
use canary_config::tokens::{Purpose, TokenSource};
use canary_config::{own_address, time};
use canary_core::Target;
use canary_daemon::log;
use canary_daemon::secrets::SecretsError;
use canary_net::Token;
use canary_net::tls::{Material, Materials, Mode, PlainText, Set};
use canary_node::Prober;
use clap::{Arg, ArgMatches, Command, value_parser};

use self::ping::Ping;
use crate::args::{option, switch};
use crate::error::RunError;
use crate::invocation::{FAILED, chosen, drive, refuse, request};
use crate::lookup;

pub(super) fn command() -> Command {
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

fn network(matches: &ArgMatches) -> Option<String> {
    chosen(matches, "network").map(|name| name.trim().to_ascii_lowercase())
}

/// The address of this host in an additional network. `None` if the main network stands for it.
async fn source_in(network: &str) -> Result<Option<IpAddr>, AskError> {
    let own = local_bot::client(Access::Read).verdict(None).await?.shape.node;
    let address_in = async |network| {
        let nodes =
            lookup::node_targets(&local_bot::client(Access::Read).in_network(network)).await?;
        let target = nodes.into_iter().find(|(name, _)| *name == own);
        Ok::<_, AskError>(target.and_then(|(_, target)| target.parse::<SocketAddr>().ok()))
    };
    let main = address_in(None).await?;
    let additional = address_in(Some(network)).await?;
    Ok(additional.filter(|_| additional != main).map(|address| address.ip()))
}

/// The certificates and the mesh tokens for `probe`: the given ones, or else those of the bot on
/// this host.
fn credentials(
    matches: &ArgMatches,
    is_shared: bool,
    are_known: bool,
) -> Result<(Materials, Vec<Token>), AskError> {
    let file = |name: &str| matches.get_one::<String>(name).map(|path| Material::File(path.into()));
    let token = matches.get_one::<String>("mesh-token-file");
    if token.is_none() && file("ca-cert-path").is_none() {
        let local = local_bot::settings().and_then(|bot| Ok((bot.mesh_tokens.load()?, bot)));
        let (tokens, materials) = match local {
            // The certificates of such a bot are those of its API port.
            Ok((tokens, bot)) if bot.shared.is_some() => (tokens, Materials::default()),
            Ok((tokens, bot)) => (tokens, bot.tls),
            Err(problems) => {
                let _ = writeln!(
                    io::stderr(),
                    "probing without the local bot's certificates and mesh token: {problems}"
                );
                Default::default()
            }
        };
        // Without mutual TLS, any host could be at the target and read the token.
        let is_verified = is_shared || materials.mode == Mode::Mutual;
        let may_have_it = tokens.is_empty() || is_verified || are_known;
        if !may_have_it {
            let _ = writeln!(
                io::stderr(),
                "probing without a mesh token, because the bot on this host knows no node at \
                 this address; pass --mesh-token-file to send one"
            );
        }
        return Ok((materials, if may_have_it { tokens } else { Vec::new() }));
    }
    let (ca, certificate) = (file("ca-cert-path"), file("server-cert-path"));
    let mode = match (&ca, &certificate) {
        (_, Some(_)) => Mode::Mutual,
        (Some(_), None) => Mode::Edge,
        (None, None) => Mode::None,
    };
    let materials = Materials {
        mode,
        ca: ca.into_iter().collect(),
        certificate,
        key: file("server-key-path"),
        ..Materials::default()
    };
    // During a rotation, the target may have a certificate of any token in the file.
    let all = |path: &String| {
        let source =
            TokenSource { file: Some(path.into()), purpose: Purpose::Mesh, given: Vec::new() };
        source.load().ok().filter(|_| is_shared)
    };
    let tokens = match token.and_then(all) {
        Some(tokens) => tokens,
        None => Vec::from_iter(token.map(|path| read_token(path)).transpose()?),
    };
    Ok((materials, tokens))
}

/// The targets of `probe`, and whether the bot on this host knows a node at each of them.
fn targets(matches: &ArgMatches) -> Result<(Vec<Target>, bool), RunError> {
    let server = local_bot::client(Access::Read).in_network(network(matches).as_deref());
    let known = request(lookup::node_targets(&server)).unwrap_or_default();
    let names: Vec<_> = known.iter().map(|(name, _)| name.clone()).collect();
    let target = |text: &String| {
        let name = lookup::meant(&names, text.clone()).ok();
        let address =
            known.iter().find(|(of, _)| Some(of) == name.as_ref()).map_or(text, |of| &of.1);
        let shares = |of: &&(String, String)| of.1 == *address && Some(&of.0) != name.as_ref();
        if let Some((other, _)) = known.iter().find(shares).filter(|_| address != text) {
            log::say(format!(
                "canary-bot: warning: {other} also has the address {address}; each line shows \
                 which node responded"
            ));
        }
        canary_config::target(address).map_err(|why| {
            let text = canary_config::shown(text);
            RunError::Usage(
                format!(
                    "{text:?} is neither a node known to the local bot nor a valid address: {why}"
                )
                .into(),
            )
        })
    };
    let given = matches.get_many("target").into_iter().flatten();
    let targets: Vec<Target> = given.map(target).collect::<Result<_, _>>()?;
    let are_known = targets.iter().all(|target| known.iter().any(|of| of.1 == target.to_string()));
    Ok((targets, are_known))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    if matches.get_many::<String>("target").into_iter().flatten().any(|text| check::is_check(text))
    {
        return check::run(matches);
    }
    let is_shared = match chosen(matches, "tls") {
        Some(mode) => mode == "shared",
        None => chosen(matches, "ca-cert-path").is_none() && local_bot::dials_shared(),
    };
    let network = network(matches);
    let source = match &network {
        Some(name) => request(source_in(name))?,
        None => None,
    };
    let (targets, are_known) = targets(matches)?;
    let (materials, tokens) = credentials(matches, is_shared, are_known)?;
    let tls = match is_shared {
        true => Set::shared(&tokens, PlainText::Refuse)
            .map_err(|error| SecretsError(error.to_string()))?,
        false if chosen(matches, "tls").is_some() => Set::default(),
        false => materials.load().map_err(AskError::from)?,
    };
    let is_unasked = tls.client.is_none() && chosen(matches, "tls").is_none();
    let is_remote = targets.iter().any(|target| !own_address::is_loopback(target.host()));
    if is_unasked && is_remote && chosen(matches, "mesh-token-file").is_some() {
        let why = "the mesh token would cross the network in plain text; add --tls shared, or --tls \
            none if the mesh uses plain text (see \"Choose a TLS mode\" in the changelog)";
        return Ok(refuse(&[SettingError(why.to_owned())]));
    }
    let guard = canary_net::Guard {
        tls: canary_net::Live::new(tls),
        tokens: canary_net::Live::new(canary_net::Tokens::new(tokens)),
        ..canary_net::Guard::default()
    };
    let time = |name| matches.get_one::<Duration>(name).copied().unwrap_or_default();
    let mut prober = Prober::new(time("timeout"), guard);
    if let Some((name, source)) = network.as_deref().zip(source) {
        prober = prober.in_network(name, source);
    }
    let ping = Ping {
        targets,
        count: matches.get_one("count").copied(),
        // Without a pause, the requests would flood the target.
        interval: time("interval").max(Duration::from_millis(10)),
        prober,
        json: matches.get_flag("json"),
    };
    let interrupted = async { drop(tokio::signal::ctrl_c().await) };
    let answered = drive(async {
        if matches.get_flag("size") {
            return ping.sizes(&mut io::stdout().lock()).await.map_err(RunError::Stdout);
        }
        ping.run(interrupted, &mut io::stdout().lock()).await.map_err(RunError::Stdout)
    })?;
    Ok(if answered { ExitCode::SUCCESS } else { ExitCode::from(FAILED) })
}
