//! Real bots must call the watchdog exactly while they could page. The simulator tests how they take
//! turns, in `crates/sim/tests/pager.rs`.

use std::time::Duration;

use crate::support::tools::said;
use crate::support::webhook::{Answer, Webhook};
use crate::support::{
    Bot, assert_contains, beside_others, bot_command, eventually, mesh_of, own_address, patience,
    plans_with, secs, throughout, wait_at_rest,
};

const CALLED_WITHIN: Duration = secs(120);
/// Longer than the pause between two calls.
const STOPPED_FOR: Duration = secs(70);

fn flag(watchdog: &Webhook) -> String {
    format!("--watchdog-url=http://{}/ping/a-secret?status=up", watchdog.address)
}

fn await_call(watchdog: &Webhook) {
    let before = watchdog.texts().len();
    eventually!(CALLED_WITHIN, || watchdog.texts().len() > before);
}

fn assert_no_call(watchdog: &Webhook) {
    let before = watchdog.texts().len();
    throughout(STOPPED_FOR, || assert_eq!(watchdog.texts().len(), before));
}

fn listed(bot: &Bot) -> String {
    bot.ask(&["alert", "list"]).1
}

#[test]
fn one_bot_calls_the_watchdog_and_every_bot_shows_who_did_without_logging_the_secret() {
    let _turn = beside_others();
    let watchdog = Webhook::start();
    let bots = mesh_of(&plans_with(3, &[&flag(&watchdog)]));
    eventually!(CALLED_WITHIN, || !watchdog.texts().is_empty());
    assert_eq!(watchdog.got.lock().unwrap()[0]["request"], "GET /ping/a-secret?status=up HTTP/1.1");

    let all_name = |caller: &Bot| {
        let words = format!("{} pinged", caller.name());
        bots.iter().all(|bot| listed(bot).contains(&words))
    };
    eventually!(secs(30), || bots.iter().any(all_name), "{}", listed(&bots[0]));
    assert!(bots.iter().all(|bot| !bot.logged().contains("a-secret")));
}

#[test]
#[ignore = "full tier: waits out five minutes of refusals"]
fn the_calls_stop_if_the_pager_refuses_a_page_for_five_minutes() {
    let _turn = beside_others();
    let (watchdog, chat) = (Webhook::start(), Webhook::start());
    let refusal = Answer { status: "403 Forbidden", ..Answer::OK };
    let pager = Webhook::answering((own_address(), 0).into(), None, refusal);
    let urls = format!(
        "--alert-url=http://{}/hook#severity=critical&wait=5s http://{}/hook",
        pager.address, chat.address
    );
    let mut bots = mesh_of(&plans_with(3, &[&flag(&watchdog), &urls]));
    bots.pop().unwrap().kill();
    for _ in 0..4 {
        await_call(&watchdog);
    }
    let has_stopped = || bots.iter().all(|bot| listed(bot).contains("isn't being pinged"));
    assert!(wait_at_rest(patience(secs(180)), 3, has_stopped).is_some(), "{}", listed(&bots[0]));
    assert_no_call(&watchdog);
    let [pager, chat] = [format!("{}: 0 open", pager.address), format!("{}: 1 open", chat.address)];
    assert_contains(&listed(&bots[1]), &[&pager, &chat, "(HTTP 403 at "]);
}

#[test]
#[ignore = "full tier: another test covers the wiring"]
fn a_test_fails_if_the_watchdog_does_not_know_its_url() {
    for (status, body, is_accepted) in [
        ("200 OK", "OK", true),
        ("200 OK", "OK (not found)", false),
        ("404 Not Found", "no /ping/a-secret here", false),
    ] {
        let answer = Answer { status, body, ..Answer::OK };
        let watchdog = Webhook::answering((own_address(), 0).into(), None, answer);
        let (works, text) =
            said(bot_command().args(["alert", "test", "--name=owl", &flag(&watchdog)]));
        assert!(
            works == is_accepted && text.contains("the watchdog") && !text.contains("a-secret"),
            "{text}"
        );
    }
}
