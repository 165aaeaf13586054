//! `canary-bot events`: what has happened in the mesh.

use std::process::ExitCode;
use std::time::Duration;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client, Reply};
use canary_daemon::log;
use canary_net::url::query;
use canary_queries::json::{Event, Events};
use clap::{ArgMatches, Command};

use crate::args::{form_args, network_args, period, switch};
use crate::error::RunError;
use crate::invocation::{chosen, drive, form, print, put, request, room, server};
use crate::render::list::{List, entries};
use crate::text::summary;

/// How often `events --follow` asks for new events.
const FOLLOW: Duration = Duration::from_secs(1);

pub(super) fn command() -> Command {
    Command::new("events")
        .about("List node, path and incident events, along with marks")
        .args(network_args())
        .args(form_args())
        .args(period().map(|arg| arg.conflicts_with("follow")))
        .arg(switch("follow", "Keep running and print new events as they happen").short('f'))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let form = form(matches);
    let period = [chosen(matches, "from"), chosen(matches, "to")];
    if !matches.get_flag("follow") {
        return put(&request(fetch(&server, 0, period))?.0, form);
    }
    drive(async {
        let (list, mut after) = fetch(&server, 0, period).await?;
        print(|out| list.follow(form, room(), out))?;
        let mut is_broken = false;
        loop {
            // Keep asking while a bot restarts. The numbers of its events continue.
            match fetch(&server, after, [None; 2]).await {
                Ok((list, next)) => {
                    print(|out| list.follow(form, room(), out))?;
                    (after, is_broken) = (next, false);
                }
                Err(error) if !is_broken => {
                    is_broken = true;
                    let error = canary_net::with_causes(&error);
                    log::say(format!("canary-bot: {error}; retrying"));
                }
                Err(_) => {}
            }
            tokio::time::sleep(FOLLOW).await;
        }
    })
}

/// The events after this one, and the number to use in the next request. With a period, its
/// events come from the history.
async fn fetch(
    server: &Client,
    after: u64,
    [from, to]: [Option<&str>; 2],
) -> Result<(List, u64), AskError> {
    let after = after.to_string();
    let parameters =
        [("limit", Some("10000")), ("after", Some(&*after)), ("from", from), ("to", to)];
    let Reply { shape: Events { events, next_after }, json } =
        server.reply(&query("/api/v2/events", &parameters)).await?;
    let mut both: Vec<_> = events.into_iter().zip(entries(json, "events")).collect();
    // The bot numbers events when it learns of them. A mark of another bot may be older. All
    // times have the same form, so the order of their texts is that of time.
    both.sort_by(|(a, _), (b, _)| a.at.cmp(&b.at));
    let (events, entries): (Vec<Event>, _) = both.into_iter().unzip();
    let mentioned = events.iter().filter_map(|event| event.node.clone()).collect();
    let row = |Event { at, kind, node, failure, incident, text, .. }| {
        let what = [node, failure, incident.map(|incident| summary(&incident)), text];
        vec![at, kind, what.into_iter().flatten().collect::<Vec<_>>().join(": ")]
    };
    let list = List::of(&["AT", "KIND", "WHAT"], events.into_iter().map(row), entries);
    Ok((list.mentioning(mentioned), next_after))
}
