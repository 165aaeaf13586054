//! `canary-bot silence`: sets, lists and ends silences.

use std::io::Write as _;
use std::process::ExitCode;

use canary_client::Reply;
use canary_client::local_bot::Access;
use canary_insight::silences::EVERYTHING;
use canary_net::url::encoded;
use canary_queries::json::{NewSilence, Silence, Silences};
use clap::{Arg, ArgMatches, Command};
use http::{Method, StatusCode};
use serde_json::json;

use crate::args::{form_args, network_args, option, server_args, switch, with_help};
use crate::error::RunError;
use crate::invocation::{author, chosen, form, print, request, room, server};
use crate::lookup;
use crate::render::list::List;
use crate::text::{escaped, printable};

const PATH: &str = "/api/v2/silences";

pub(super) fn command() -> Command {
    let words = "What to silence (nodes, labels such as zone=b, service checks or the ID \
        of an open alert or incident), followed by the reason";
    let from = "When the silence starts, such as 22:00, \"tomorrow 06:00 Europe/Berlin\" or +2h. \
        Times are in UTC unless you add a time zone [default: now]";
    let length = "How long the silence lasts, such as 2h (at most 7 days) [default for an ID: \
        until the fault is over]";
    let receiver = "The receiver whose alert you mean, if receivers were told different things \
        under one ID";
    let by = || {
        option(
            "by",
            "WHO",
            "Who is making this change, as shown on every node [default: USER at HOST]",
        )
    };
    let id = Arg::new("id").required(true).value_name("ID").help("ID of the silence");
    let no_end = |_: &str| Err::<String, _>("use --for to set a duration, as in --for 2h");
    let until = Arg::new("until").long("until").alias("to").hide(true).value_parser(no_end);
    Command::new("silence")
        .about("Silence alerts, for example during planned maintenance")
        .arg(Arg::new("words").required(true).num_args(1..).value_name("WHAT").help(words))
        .arg(switch("all", "Silence the whole mesh"))
        .arg(option("for", "TIME", length))
        .arg(option("from", "TIME", from).allow_hyphen_values(true))
        .arg(option("receiver", "NAME", receiver))
        .args([until, by(), switch("json", "Print JSON")])
        .args(network_args())
        .mut_args(with_help(
            "network",
            "Only silence this additional network [default: all networks]",
        ))
        .subcommands([
            Command::new("list")
                .about("List active and scheduled silences")
                .args(form_args())
                .args(server_args()),
            Command::new("end").about("End a silence").args([id, by()]).args(server_args()),
        ])
        .args_conflicts_with_subcommands(true)
        .arg_required_else_help(true)
        .override_usage(
            "canary-bot silence [OPTIONS] --for <TIME> <WHAT>... <REASON>\n       \
             canary-bot silence [OPTIONS] <ID> <REASON>\n       \
             canary-bot silence <COMMAND>",
        )
        .after_help(
            "Incidents are still detected, recorded and shown, but marked as silenced. If one \
             outlasts the silence, its alert is sent then. Silencing by ID acknowledges that \
             fault: it only covers what the alert names, up to its severity. Requires a token from the bot's \
             --operator-token-file. If you installed the package, run this command with sudo.\n\n\
             Examples:\n  \
             canary-bot silence zone=b --for 2h \"new uplink\"\n  \
             canary-bot silence --all --from 22:00 --for 30m \"core router\"\n  \
             canary-bot silence 42ceebe991fc33d1 \"repair in the morning\"\n  \
             canary-bot silence end 5f3a09c1\n\n\
             Exit codes: 0 success, 1 the request to the bot failed, 2 usage error.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    match matches.subcommand() {
        Some(("list", matches)) => show(matches)?,
        Some((_, matches)) => end(matches)?,
        None => set(matches)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn set(matches: &ArgMatches) -> Result<(), RunError> {
    let mut words: Vec<String> = matches.get_many("words").into_iter().flatten().cloned().collect();
    let reason = words.pop().unwrap_or_default();
    words.extend(matches.get_flag("all").then(|| EVERYTHING.to_owned()));
    let duration = chosen(matches, "for").map(str::to_owned);
    if duration.is_none() && (words.is_empty() || !words.iter().all(|word| may_be_id(word))) {
        let problem = "use --for to set a duration, as in --for 2h, or give the ID of an alert \
            and a reason";
        return Err(RunError::Usage(problem.into()));
    }
    let server = server(matches, Access::Operate)?;
    let silence: Silence = request(async {
        let nodes = lookup::node_names(&server).await?;
        // A list shows names without their domain.
        let whole = |word: String| lookup::meant(&nodes, word.clone()).unwrap_or(word);
        let new = NewSilence {
            covers: words.into_iter().map(whole).collect(),
            reason: whole(reason),
            is_reason_explicit: false,
            receiver: chosen(matches, "receiver").map(str::to_owned),
            duration,
            from: chosen(matches, "from").map(str::to_owned),
            by: Some(author(matches)),
        };
        let answer =
            server.request(Method::POST, PATH, Some(json!(new)), StatusCode::CREATED).await?;
        serde_json::from_slice(&answer).map_err(|why| server.unreadable(why))
    })?;
    let (id, subject, [from, until]) = (&silence.id, silence.subject(), silence.period());
    let done = match silence.ends_at_recovery {
        true => {
            format!("Acknowledged {subject} until the fault is over, or {until} UTC at the latest")
        }
        false => format!("Silenced {subject} from {from} to {until} UTC"),
    };
    let text = match matches.get_flag("json") {
        true => escaped(&format!("{:#}", json!(silence))),
        false => printable(&format!("{done}. To end it early, run: canary-bot silence end {id}")),
    };
    print(|out| writeln!(out, "{text}"))?;
    Ok(())
}

fn may_be_id(word: &str) -> bool {
    word.len() == 16 && u64::from_str_radix(word, 16).is_ok()
}

fn show(matches: &ArgMatches) -> Result<(), RunError> {
    let server = server(matches, Access::Read)?;
    let Reply { shape, json }: Reply<Silences> = request(server.reply(PATH))?;
    let row = |silence: &Silence| {
        let (Silence { id, state, reason, by, .. }, [from, until]) =
            (silence.clone(), silence.period());
        let until = if silence.ends_at_recovery { "recovery".to_owned() } else { until };
        let every = silence.every.as_ref().map(|every| format!(" (every {every})"));
        vec![id, state, silence.subject(), from, until, by, reason + &every.unwrap_or_default()]
    };
    let columns = &["ID", "STATE", "COVERS", "FROM (UTC)", "UNTIL (UTC)", "BY", "REASON"];
    let entries = json["silences"].as_array().cloned().unwrap_or_default();
    let list = List::of(columns, shape.silences.iter().map(row), entries);
    print(|out| list.write(form(matches), room(), out))?;
    Ok(())
}

fn end(matches: &ArgMatches) -> Result<(), RunError> {
    let server = server(matches, Access::Operate)?;
    let id = chosen(matches, "id").unwrap_or_default();
    let path = format!("{PATH}/{}?by={}", encoded(id), encoded(&author(matches)));
    request(server.request(Method::DELETE, &path, None, StatusCode::NO_CONTENT))?;
    print(|out| {
        writeln!(out, "Ended the silence. Incidents that are still open will now trigger alerts.")
    })
}
