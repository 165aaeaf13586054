//! Tests of the messages, of their delivery and of the URLs of receivers.
#![allow(clippy::unwrap_used)]

mod services;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;

use canary_alerts::{AlertLabels, MessageKind, RoutedAlert};
use canary_core::{MeshName, NodeName, Wall};
use canary_net::Definition;
use futures_util::FutureExt as _;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};

use super::*;

#[test]
fn the_path_of_the_url_tells_an_alertmanager_from_a_webhook() {
    use AlertProtocol::{Alertmanager, Webhook};
    for (url, protocol, path, shown) in [
        ("http://am:9093", Alertmanager, "/api/v2/alerts", "http://am:9093/api/v2/alerts"),
        ("http://am:9093/", Alertmanager, "/api/v2/alerts", "http://am:9093/api/v2/alerts"),
        ("https://a/am/api/v2/alerts", Alertmanager, "/am/api/v2/alerts", "https://a"),
        ("https://chat/hooks/secret", Webhook, "/hooks/secret", "https://chat"),
        ("https://chat/?key=secret", Webhook, "/?key=secret", "https://chat"),
    ] {
        let receiver = AlertReceiver::new(&Definition::parse(url)).unwrap();
        assert_eq!((receiver.protocol, receiver.url.path()), (protocol, path), "{url}");
        assert_eq!(receiver.url.to_string(), shown, "{url}");
    }
    assert!(AlertReceiver::new(&Definition::parse("am:9093")).is_err());
}

#[test]
fn a_name_is_shown_but_does_not_change_which_receiver_it_is() {
    let unnamed = AlertReceiver::new(&Definition::parse("https://chat/hooks/secret")).unwrap();
    for (options, label) in [
        ("name=oncall", "oncall (https://chat)"),
        ("name=on%20call%0A%1B", "on call (https://chat)"),
        ("name=", "https://chat"),
    ] {
        let named =
            AlertReceiver::new(&Definition::parse(&format!("https://chat/hooks/secret#{options}")))
                .unwrap();
        assert_eq!(receiver_label(&named), label);
        assert_eq!(named.review(false), Ok(Vec::new()));
        assert_eq!(receivers_digest(Some(&named)), receivers_digest(Some(&unnamed)));
    }
}

#[test]
fn two_bots_give_an_alert_the_same_labels_and_its_end_follows_its_start() {
    let now = Wall::from_unix_millis(1_700_000_000_000);
    let message = message::test(MessageKind::Ended, &"owl".parse().unwrap(), now);
    let mesh: MeshName = "prod".parse().unwrap();
    let alert = |node: &str, now| {
        let node = node.parse().unwrap();
        let from = Reporter::new(&mesh, &node, None);
        alertmanager::body(&message, &from, now, 0)[0].clone()
    };
    let labels = json!({
        "alertname": "CanaryIncident", "severity": "warning",
        "incident": "0000000000000000", "mesh": "prod",
    });
    assert_eq!([&alert("owl", now)["labels"], &alert("duck", now)["labels"]], [&labels; 2]);
    // Alertmanager refuses an alert that ends before it starts. The clock was set back here.
    let early = alert("owl", now.back(Duration::from_secs(60)));
    assert_eq!(early["startsAt"], early["endsAt"]);
}

#[test]
fn an_alert_that_becomes_critical_replaces_the_warning() {
    let now = Wall::from_unix_millis(1_700_000_000_000);
    let owl = "owl".parse().unwrap();
    let test = message::test(MessageKind::Opened, &owl, now.back(Duration::from_secs(60)));
    let message = Notification {
        severity: canary_insight::Severity::Critical,
        severity_before: Some(canary_insight::Severity::Warning),
        ..test
    };
    let mesh = MeshName::default();
    let from = Reporter::new(&mesh, &owl, None);
    let sent = alertmanager::body(&message, &from, now, 0);
    let alerts = sent.as_array().unwrap().iter();
    let alerts: Vec<_> =
        alerts.map(|alert| (&alert["labels"]["severity"], &alert["endsAt"])).collect();
    let (never, now) = (Value::Null, json!("2023-11-14T22:13:20.000Z"));
    assert_eq!(alerts, [(&json!("critical"), &never), (&json!("warning"), &now)]);
    let summary = sent[1]["annotations"]["summary"].as_str().unwrap();
    assert!(summary.starts_with("Not resolved, but now critical: "), "{summary}");
}

#[test]
fn a_webhook_gets_a_text_that_chat_tools_do_not_interpret() {
    let name = "<!channel>".parse().unwrap();
    let message = message::test(MessageKind::Opened, &name, Wall::default());
    let mesh = "prod".parse().unwrap();
    let sent = chat::Notice::of(&message, &Reporter::new(&mesh, &name, None)).for_webhook();
    assert_eq!(
        sent["text"],
        "Warning in prod: test alert. This is a test alert from canary-bot on ‹!channel>. \
         Nothing is wrong."
    );
    assert_eq!(
        (&sent["event"], &sent["incident"]["state"]),
        (&json!("incident_opened"), &json!("open"))
    );
}

#[test]
fn the_url_or_its_option_selects_the_format() {
    use AlertProtocol::*;
    for (url, protocol) in [
        ("https://hooks.slack.com/services/T0/B0/x", Slack),
        ("https://hooks.slack.com/triggers/T0/1/x", Webhook),
        ("https://chat.example/team/hooks/u2x8rkfugj8zbqby9pw3huqnyc", Mattermost),
        ("https://prod-1.westeurope.logic.azure.com:443/workflows/1?sig=x", Teams),
        ("https://a.1.environment.api.powerplatform.com/powerautomate/x", Teams),
        ("https://DISCORD.com./api/webhooks/1/x?thread_id=2", Discord),
        ("https://discord.com/api/webhooks/1/x/slack", Discord),
        ("https://api.telegram.org", Telegram),
        ("https://api.telegram.org/bot1:x/sendMessage?chat_id=2", Webhook),
        ("smtp://mail.example", Mail),
        ("https://notdiscord.com/api/webhooks/1/x", Webhook),
        ("https://chat.googleapis.com/v1/spaces/a/messages?key=x", GoogleChat),
        ("https://events.eu.pagerduty.com/v2/enqueue", PagerDuty),
        ("https://ntfy.sh/topic", Ntfy),
        ("https://push.example/topic#format=NTFY", Ntfy),
        ("https://ntfy.sh/topic#format=json", Webhook),
        ("https://hook.example#format=json", Webhook),
        ("https://hook.example?key=x", Webhook),
        ("http://am:9093/#/alerts", Alertmanager),
    ] {
        assert_eq!(
            AlertReceiver::new(&Definition::parse(url)).unwrap().protocol,
            protocol,
            "{url}"
        );
    }
}

#[test]
fn options_that_cannot_work_or_are_unknown_are_refused() {
    let review = |url: &str| AlertReceiver::new(&Definition::parse(url)).unwrap().review(false);
    for (url, why) in [
        ("https://a/secret#format=irc", "use one of alertmanager, json, slack"),
        ("https://a/secret#page=canary", "use page=https://HOST/"),
        ("https://a/secret#token-file=/no/secret", "cannot use the token-file"),
        ("https://a/secret#token-file=/dev/zero", "not a regular file"),
        ("https://a/secret#severity=high", "use warning or critical"),
        ("https://a/secret#fromat=slack", "did you mean format?"),
        ("https://a/secret#wait=30", "for example, wait=30s"),
        ("https://a/secret#wait=30h", "the maximum is 1h"),
        ("https://a/secret#format=pagerduty", "needs the integration key"),
    ] {
        let error = review(url).unwrap_err();
        assert!(error.contains(why) && !error.contains("secret"), "{url}: {error}");
    }
    for options in ["severity=Critical&wait=0", "wait=1m30s", "severity=warning&wait=0s"] {
        assert_eq!(review(&format!("https://a/b#{options}")), Ok(Vec::new()), "{options}");
    }
    assert_eq!(review("https://a/b#/room"), Ok(Vec::new()));
}

/// A request that a mock has got.
#[derive(Debug)]
struct Got {
    /// The first line.
    request: String,
    headers: BTreeMap<String, String>,
    body: String,
}

impl Got {
    fn json(&self) -> Value {
        assert_eq!(self.headers["content-type"], "application/json");
        serde_json::from_str(&self.body).unwrap()
    }
}

/// Starts a server. `answer` returns the status and further headers, and perhaps an empty line
/// and a body.
async fn mock(
    answer: impl Fn(&Got) -> String + Send + 'static,
) -> (SocketAddr, Arc<Mutex<Vec<Got>>>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, all) = (listener.local_addr().unwrap(), Arc::<Mutex<Vec<Got>>>::default());
    let store = Arc::clone(&all);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (mut lines, mut headers) = (BufReader::new(stream).lines(), BTreeMap::new());
            let request = lines.next_line().await.unwrap().unwrap();
            while let Some(line) = lines.next_line().await.unwrap().filter(|line| !line.is_empty())
            {
                headers.extend(
                    line.split_once(": ").map(|(name, value)| (name.to_owned(), value.to_owned())),
                );
            }
            let mut stream = lines.into_inner();
            let mut body =
                vec![0; headers.get("content-length").map_or(0, |of| of.parse().unwrap())];
            stream.read_exact(&mut body).await.unwrap();
            let got = Got { request, headers, body: String::from_utf8(body).unwrap() };
            let answer = answer(&got);
            let (head, body) = answer.split_once("\n\n").unwrap_or((&answer, ""));
            let response = format!("HTTP/1.1 {head}\r\nConnection: close\r\n\r\n{body}");
            store.lock().unwrap().push(got);
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    (address, all)
}

fn with_token(url: &str) -> AlertReceiver {
    let tokens = canary_net::Tokens::new([canary_net::Token::new("the-key").unwrap()]);
    AlertReceiver::new(&Definition::parse(url)).unwrap().secured(Live::new(tokens), Live::default())
}

/// The colour that goes with the title of a test alert: yellow, or green once it's resolved.
fn colour(title: &Value) -> &'static str {
    if title.as_str().unwrap().contains("Resolved") { "#2eb67d" } else { "#ecb22e" }
}

/// The text that a tool shows, with its links. It panics if the request breaks a rule of the
/// page that this crate's README names for the tool.
fn shown(format: &str, got: &Got) -> String {
    let text = |value: &Value, chars_max: usize| {
        let text = value.as_str().unwrap().to_owned();
        assert!((1..=chars_max).contains(&text.chars().count()), "{format}: {text}");
        text
    };
    let only = |keys: &[&str]| {
        let body = got.json();
        assert!(body.as_object().unwrap().keys().all(|key| keys.contains(&&**key)), "{body}");
        body
    };
    match format {
        "slack" => {
            let body = only(&["text", "blocks", "attachments"]);
            let attachment = &body["attachments"][0];
            assert_eq!(attachment["color"], colour(&body["text"]));
            let blocks = [&body["blocks"], &attachment["blocks"]];
            let blocks = blocks.into_iter().flat_map(|all| all.as_array().unwrap()).map(|block| {
                text(&block["text"]["text"], if block["type"] == "header" { 150 } else { 3000 })
            });
            blocks.collect::<Vec<_>>().join("\n") + &text(&body["text"], 4000)
        }
        "mattermost" => {
            let body = only(&["text", "attachments"]);
            let attachment = &body["attachments"][0];
            assert_eq!(attachment["color"], colour(&body["text"]));
            text(&attachment["fallback"], 16383);
            text(&body["text"], 16383) + "\n" + &text(&attachment["text"], 16383)
        }
        "google-chat" => text(&only(&["text"])["text"], 4096),
        "discord" => {
            let body = only(&["content", "allowed_mentions", "embeds"]);
            assert_eq!(body["allowed_mentions"], json!({ "parse": [] }));
            let embed = &body["embeds"][0];
            assert_eq!(
                format!("#{:06x}", embed["color"].as_u64().unwrap()),
                colour(&body["content"])
            );
            text(&body["content"], 2000) + "\n" + &text(&embed["description"], 4096)
        }
        "teams" => {
            let body = only(&["type", "summary", "attachments"]);
            let (attachment, card) = (&body["attachments"][0], &body["attachments"][0]["content"]);
            assert_eq!(attachment["contentType"], "application/vnd.microsoft.card.adaptive");
            assert!(
                body["type"] == "message"
                    && card["type"] == "AdaptiveCard"
                    && got.body.len() < 28_000
            );
            let actions = card["actions"].as_array().unwrap();
            assert!(actions.iter().all(|action| action["type"] == "Action.OpenUrl"));
            let blocks = card["body"].as_array().unwrap().iter();
            let runs = blocks.flat_map(|block| block["inlines"].as_array().unwrap());
            let texts = runs.map(|run| &run["text"]);
            texts
                .chain(actions.iter().map(|action| &action["url"]))
                .map(|one| text(one, 9999))
                .collect()
        }
        "pagerduty" => {
            let body = only(&["routing_key", "event_action", "dedup_key", "payload", "links"]);
            assert!(body["routing_key"] == "the-key" && !got.headers.contains_key("authorization"));
            let (payload, summary) = (&body["payload"], text(&body["payload"]["summary"], 1024));
            let action = if summary.starts_with("Resolved") { "resolve" } else { "trigger" };
            assert!(body["event_action"] == action && payload["severity"] == "warning");
            assert_eq!(text(&body["dedup_key"], 255), "canary-bot/prod/0000000000000000");
            text(&payload["source"], 255);
            let links =
                body["links"].as_array().unwrap().iter().map(|link| text(&link["href"], 999));
            summary + &links.collect::<String>()
        }
        _ => {
            assert!(
                got.body.len() <= 4096 && got.headers["content-type"].starts_with("text/plain")
            );
            assert!(("1"..="5").contains(&&*got.headers["priority"]));
            assert_eq!(got.headers["authorization"], "Bearer the-key");
            format!("{}\n{}", got.headers["title"], got.body)
        }
    }
}

#[tokio::test]
async fn each_tool_gets_its_format_with_the_state_first() {
    let name = "@all <!here> [a](https://b.example) www.c.example &#64;d";
    let (mesh, node): (MeshName, NodeName) = ("prod".parse().unwrap(), name.parse().unwrap());
    for format in ["slack", "mattermost", "teams", "discord", "google-chat", "pagerduty", "ntfy"] {
        let (address, got) = mock(|_| "200 OK".to_owned()).await;
        let receiver =
            with_token(&format!("http://{address}/x#format={format}&page=https://canary.example"));
        receiver.test(&mesh, &node, "1").await.unwrap();
        let mut long = message::test(MessageKind::Opened, &node, Wall::default());
        Arc::make_mut(&mut long.incident).text.summary = "ü @ ".repeat(9000);
        let from = Reporter::new(&mesh, &node, receiver.page());
        receiver.send(&long, &from, "1", &mut Link::default()).await.unwrap();
        let got = got.lock().unwrap();
        assert_eq!(got.len(), 3);
        for (got, state) in got.iter().zip(["Warning", "Resolved", "Warning"]) {
            let text = shown(format, got);
            assert!(
                text.trim_start_matches('*').starts_with(&format!("{state} in prod: test alert")),
                "{text}"
            );
            assert!(text.contains("https://canary.example/runbooks"), "{text}");
        }
    }
}

#[tokio::test]
async fn names_and_addresses_arrive_unchanged_and_mention_nobody() {
    let name = "www.a.example http://[fd00:100::1]/ @all <!here>";
    let as_code = "www.a.example `http://[fd00:100::1]/` `@all` `‹!here>`";
    let (mesh, node) = (MeshName::default(), name.parse().unwrap());
    for (format, field, expected) in [
        ("slack", "/attachments/0/blocks/0/text/text", name),
        ("slack", "/text", "www.a.example http://[fd00:100::1]/ ＠all ‹!here&gt;"),
        ("mattermost", "/attachments/0/text", as_code),
        ("discord", "/embeds/0/description", as_code),
        ("google-chat", "/text", as_code),
        ("teams", "/attachments/0/content/body/1/inlines/1/text", "http://[fd00:100::1]/"),
        ("pagerduty", "/payload/summary", name),
        ("json", "/text", "www.a.example http://[fd00:100::1]/ ＠all ‹!here>"),
        ("alertmanager", "/0/annotations/summary", "example http://[fd00:100::1]/ ＠all ‹!here>"),
        ("alertmanager", "/0/labels/node", name),
    ] {
        let (address, got) = mock(|_| "200 OK".to_owned()).await;
        let receiver = with_token(&format!("http://{address}/x#format={format}"));
        let mut message = message::test(MessageKind::Opened, &node, Wall::default());
        message.labels.node = name.to_owned();
        let from = Reporter::new(&mesh, &node, None);
        receiver.send(&message, &from, "1", &mut Link::default()).await.unwrap();
        let got = &got.lock().unwrap()[0];
        let text = got.json().pointer(field).unwrap().to_string();
        assert!(text.contains(expected), "{format}: {text}");
        assert_eq!(got.request == "POST /x?wait=true HTTP/1.1", format == "discord");
    }
}

#[tokio::test]
async fn an_error_in_the_body_of_an_answer_refuses_the_message() {
    let (mesh, node) = (MeshName::default(), "owl".parse().unwrap());
    for (body, is_accepted) in [
        ("ok", true),
        (r#"{"ok":true,"error":""}"#, true),
        (r#"{"errcode":0,"errmsg":"ok"}"#, true),
        (r#"{"status":"success"}"#, true),
        (r#"{"ok":false,"error":"invalid_auth"}"#, false),
        (r#"{"code":200,"errors":[],"error":{"code":0,"message":null}}"#, true),
        (r#"{"success":false}"#, false),
        (r#"{"error":true}"#, false),
        (r#"{"error":{"code":401}}"#, false),
        (r#"{"errors":["bad key"]}"#, false),
        (r#"{"status":"failed"}"#, false),
        (r#"{"code":403,"msg":"token invalid"}"#, false),
        (r#"{"code":1000,"msg":"ok"}"#, true),
        (r#"{"errcode":310000,"errmsg":"keywords not in content"}"#, false),
        ("Webhook message delivery failed with error: 413", false),
    ] {
        let (address, _) = mock(move |_| format!("200 OK\n\n{body}")).await;
        let result = with_token(&format!("http://{address}/x")).test(&mesh, &node, "1").await;
        assert_eq!(result.is_ok(), is_accepted, "{body}");
        assert!(result.err().is_none_or(|why| why.contains(body)), "{body}");
    }
}

#[tokio::test]
async fn a_test_waits_if_the_receiver_limits_the_rate() {
    let count = std::sync::atomic::AtomicUsize::new(0);
    let limited = move |_: &Got| match count.fetch_add(1, Relaxed) {
        1 => "429 Too Many Requests".to_owned(),
        _ => "200 OK".to_owned(),
    };
    let (address, got) = mock(limited).await;
    let receiver = with_token(&format!("http://{address}/x#format=google-chat"));
    let answers = receiver.test(&MeshName::default(), &"owl".parse().unwrap(), "1").await;
    assert_eq!((answers.unwrap().len(), got.lock().unwrap().len()), (2, 3));
}

#[tokio::test]
async fn an_alert_fires_and_ends_by_the_clock_of_the_alertmanager() {
    let (mesh, node) = (MeshName::default(), "owl".parse().unwrap());
    let (ten_minutes, now) = (Duration::from_secs(600), std::time::SystemTime::now());
    let clocks = [now - ten_minutes, now, now + ten_minutes];
    for (there, behind) in
        clocks.into_iter().flat_map(|at| [(at, -600_000), (at, 0), (at, 600_000)])
    {
        let own = canary_net::clock::now();
        let wall = Wall::from_unix_millis(own.wall.unix_millis().saturating_add_signed(behind));
        let clock_behind_millis = message::behind_millis(own, canary_core::Now { wall, ..own });
        for kind in [MessageKind::Opened, MessageKind::Ended] {
            let date = httpdate::fmt_http_date(there);
            let (address, got) = mock(move |_| format!("200 OK\r\nDate: {date}")).await;
            let labels = AlertLabels {
                node: "swan".to_owned(),
                zone: "b".to_owned(),
                of_checks: Vec::new(),
            };
            let message = Notification { labels, ..message::test(kind, &node, wall) };
            let from = Reporter { clock_behind_millis, ..Reporter::new(&mesh, &node, None) };
            let receiver =
                AlertReceiver::new(&Definition::parse(&format!("http://{address}"))).unwrap();
            receiver.send(&message, &from, "1", &mut Link::default()).await.unwrap();
            let alert = got.lock().unwrap().last().unwrap().json()[0].clone();
            let is_now = |at: &Value| {
                let at = humantime::parse_rfc3339(at.as_str().unwrap()).unwrap();
                (there - ten_minutes / 10..there + ten_minutes / 10).contains(&at)
            };
            assert!(is_now(&alert["startsAt"]), "{alert}");
            assert_eq!(
                alert.get("endsAt").map(is_now),
                (kind == MessageKind::Ended).then_some(true)
            );
            assert!(alert["labels"]["node"] == "swan" && alert["labels"]["zone"] == "b");
        }
    }
}

#[test]
fn receivers_have_one_order_on_all_bots_and_keep_their_secrets() {
    let [one, other] = ["https://a/x", "https://b/x"]
        .map(|url| AlertReceiver::new(&Definition::parse(url)).unwrap());
    let ids = |receivers: AlertReceiver| {
        Vec::from_iter(receiver_settings(Some(&receivers)).iter().map(|receiver| receiver.id))
    };
    assert_eq!(ids(one.clone().and(other.clone())), ids(other.clone().and(one)));
    let all = with_token("https://a/x").and(other);
    let has_token = |receiver: &AlertReceiver| {
        let tokens = receiver.tokens(&mut Link::default()).now_or_never().unwrap();
        !tokens.unwrap().is_empty()
    };
    let has_token: Vec<_> = all.all().map(has_token).collect();
    assert_eq!(has_token, [true, false]);
}

#[tokio::test]
async fn pagerduty_gets_a_new_key_for_a_raise_and_an_end_for_every_key() {
    use MessageKind::{Ended, Opened};
    let (mesh, node) = ("prod".parse().unwrap(), "owl".parse().unwrap());
    for (kind, prefixes, raises, expected) in [
        (Opened, &[][..], None, "trigger prod/ID"),
        (Opened, &[], Some(7), "trigger prod/ID/7, resolve prod/ID"),
        (Ended, &[], Some(7), "resolve prod/ID/7, resolve prod/ID"),
        (Opened, &["prod/a"], None, "trigger prod/a/ID"),
        (Opened, &["prod/a", "prod/b"], None, "trigger prod/a/ID"),
        (Ended, &["renamed/a", "renamed/b"], None, "resolve renamed/a/ID, resolve renamed/b/ID"),
        (
            Ended,
            &["prod", "prod/b"],
            Some(7),
            "resolve prod/ID/7, resolve prod/ID, resolve prod/b/ID/7, resolve prod/b/ID",
        ),
    ] {
        let (address, got) = mock(|_| "202 Accepted".to_owned()).await;
        let mut message = message::test(kind, &node, Wall::default());
        message.raises.extend(raises);
        message.key_prefixes.extend(prefixes.iter().map(ToString::to_string));
        let receiver = with_token(&format!("http://{address}/v2/enqueue#format=pagerduty"));
        let from = Reporter::new(&mesh, &node, None);
        receiver.send(&message, &from, "1", &mut Link::default()).await.unwrap();
        let mut events = Vec::new();
        for event in got.lock().unwrap().iter().map(Got::json) {
            let key = event["dedup_key"].as_str().unwrap().strip_prefix("canary-bot/").unwrap();
            let key = key.replace("0000000000000000", "ID");
            events.push(format!("{} {key}", event["event_action"].as_str().unwrap()));
        }
        assert_eq!(events.join(", "), expected);
    }
}

/// Sends 150 hosts to an Alertmanager whose status has this body. Returns the number of alerts in each
/// request, and whether they have their true start.
async fn requests_to_alertmanager(status: &'static str) -> Vec<(usize, bool)> {
    let (mesh, node) = (MeshName::default(), "owl".parse().unwrap());
    let (address, got) = mock(move |got| match got.request.starts_with("GET /am/api/v2/status ") {
        true => format!("200 OK\n\n{status}"),
        false => "200 OK".to_owned(),
    })
    .await;
    let mut message = message::test(MessageKind::Opened, &node, Wall::default());
    for host in 0..150 {
        let labels = AlertLabels {
            node: format!("host-{host}"),
            zone: String::new(),
            of_checks: Vec::new(),
        };
        let incident = Arc::clone(&message.incident);
        message.routed.push(RoutedAlert { labels, incident, is_new: true, is_over: false });
    }
    let receiver =
        AlertReceiver::new(&Definition::parse(&format!("http://{address}/am/api/v2/alerts")))
            .unwrap();
    let from = Reporter::new(&mesh, &node, None);
    receiver.send(&message, &from, "1", &mut Link::default()).await.unwrap();
    let mut requests = Vec::new();
    for post in got.lock().unwrap().iter().filter(|got| got.request.starts_with("POST")) {
        let alerts = post.json();
        let is_dated = alerts[0]["startsAt"].as_str().unwrap().starts_with("1970");
        requests.push((alerts.as_array().unwrap().len(), is_dated));
    }
    requests
}

#[tokio::test]
async fn an_older_alertmanager_has_all_hosts_before_it_learns_when_they_died() {
    let requests = requests_to_alertmanager(r#"{"versionInfo": {"version": "0.29.0"}}"#).await;
    assert_eq!(requests, [(100, false), (50, false), (100, true), (50, true)]);
}

#[tokio::test]
async fn any_other_alertmanager_gets_the_true_start_in_its_first_request() {
    for status in [
        r#"{"versionInfo": {"version": "0.30.0"}}"#,
        r#"{"versionInfo": {"version": "1.0.0"}}"#,
        r#"{"versionInfo": {"version": ""}}"#,
        "<html>",
    ] {
        assert_eq!(requests_to_alertmanager(status).await, [(100, true), (50, true)], "{status}");
    }
}

#[test]
fn a_page_from_a_pod_says_how_to_reach_the_dashboard_and_keeps_its_page_url() {
    let (mesh, node) = (MeshName::default(), "owl".parse().unwrap());
    let command = "kubectl -n canary port-forward daemonset/bots 8080".to_owned();
    let from = Reporter {
        tunnel: Some(message::Tunnel {
            command: command.clone(),
            page: "http://localhost:8080/".to_owned(),
        }),
        ..Reporter::new(&mesh, &node, Some("http://10.244.4.5:8080/".to_owned()))
    };
    for kind in [MessageKind::Opened, MessageKind::Ended] {
        let message = message::test(kind, &node, Wall::default());
        let sent = chat::Notice::of(&message, &from).for_webhook();
        assert_eq!(sent["page_url"], "http://10.244.4.5:8080/");
        let text = sent["text"].as_str().unwrap();
        let has_hint = text.contains(&command) && text.contains("http://localhost:8080/");
        assert_eq!(has_hint, kind == MessageKind::Opened, "{text}");
    }
}

/// Don't update these values: bots compare them, and the name of a stored ledger contains one.
#[test]
fn the_ids_of_receivers_never_change() {
    let url = "https://chat:8443/hooks/secret";
    let receiver =
        AlertReceiver::new(&Definition::parse(&format!("{url}#format=slack&token-file=/t")))
            .unwrap();
    let settings = &receiver_settings(Some(&receiver))[0];
    assert_eq!(settings.id, 0xa76a_3869_d5a3_daff);
    assert_eq!(settings.ledger_file(), "alerts-ledger-f96ed10f389e4212");
    assert_eq!(receivers_digest(Some(&receiver)), 0xe5c6_ebf6);
    assert_eq!(watchdog::Watchdog::new(&Definition::parse(url)).unwrap().digest(), 0xd5a3_daff);
}
