//! Tests of Telegram and of the settings for e-mail. The program's tests have a real mail server.

use canary_net::Definition;
use canary_net::files::embed;

use super::*;

fn review(url: &str) -> Result<Vec<String>, String> {
    let url = url.replace("=LOGIN", &format!("={}", embed(b"me:secret")));
    let url = url.replace("=WORD", &format!("={}", embed(b"secret")));
    AlertReceiver::new(&Definition::parse(&url)).map_err(|error| error.to_string())?.review(false)
}

#[test]
fn settings_that_cannot_work_are_refused_with_the_right_form() {
    for (url, why) in [
        ("mailto:dba@example.net", "as in smtp://mail.example.net:587#to=dba@example.net"),
        ("smtp://mail/dba", "as in smtp://"),
        ("smtp://me:secret@mail#to=a@b", "must not contain a user name"),
        ("smtp://mail", "needs a recipient"),
        ("smtp://mail#to=a@b&to=c@d,e@f", "recipient 2 is invalid"),
        ("smtp://mail#to=a@b%0D%0ABcc:c@d", "recipient 1 is invalid"),
        ("smtp://mail#to=a@b&from=a%0D%0ABcc:%20%3Cc@d%3E", "from must be an address"),
        ("smtp://mail#to=a@b&tls=maybe", "on or off"),
        ("smtps://mail#to=a@b&tls=off", "always uses TLS"),
        ("smtp://mail#to=a@b&tls=off&token-file=LOGIN", "in plain text"),
        ("smtp://mail#to=a@b&token-file=WORD", "USER:PASSWORD"),
        ("smtp://mail#to=a@b&format=slack", "only one format"),
        ("smtp://mail#to=a@b&chat=1", "only for Telegram"),
        ("https://chat/secret#to=a@b", "only for e-mail"),
        ("https://api.telegram.org/bot1:secret", "needs a chat"),
        ("https://api.telegram.org/bot1:secret#chat=ops", "must be a number"),
        ("https://api.telegram.org/bot1:secret#chat=1&topic=ops", "topic must be a number"),
        ("https://api.telegram.org#chat=1", "needs the token"),
        ("https://api.telegram.org#chat=1&token-file=WORD", "needs the token"),
    ] {
        let error = review(url).unwrap_err();
        assert!(error.contains(why) && !error.contains("secret"), "{url}: {error}");
    }
    let plain = AlertReceiver::new(&Definition::parse("smtp://mail#to=a@b&tls=off")).unwrap();
    assert!(plain.review(false).is_ok() && plain.review(true).is_err());
    for url in [
        "smtp://mail:587#to=a@b&to=c@d&token-file=LOGIN",
        "SMTPS://[fd00::1]#to=a@b&from=Bot%20%3Cc@d%3E",
        "smtp://localhost:25#to=a@b&tls=off&token-file=LOGIN",
        "https://api.telegram.org/bot1:secret/sendMessage#chat=@ops&topic=7",
    ] {
        assert_eq!(review(url), Ok(Vec::new()), "{url}");
    }
}

#[test]
fn recipients_and_chats_tell_receivers_apart() {
    for (server, one, other, is_same) in [
        ("smtp://mail", "to=a@x", "to=b@x", false),
        ("smtp://mail", "to=a@x&to=b@x", "to=B@x&to=a@x&from=c@x", true),
        ("https://api.telegram.org", "chat=1", "chat=2", false),
        ("https://api.telegram.org", "chat=1", "chat=1&topic=2", false),
    ] {
        let [one, other] = [one, other].map(|options| {
            AlertReceiver::new(&Definition::parse(&format!("{server}#{options}"))).unwrap()
        });
        assert_eq!(one.id() == other.id(), is_same, "{one:?}");
        assert_eq!(one.has_destination_of(&other), is_same, "{one:?}");
    }
}

#[tokio::test]
async fn telegram_gets_escaped_html_and_its_token_in_the_path() {
    let (mesh, node) = (MeshName::default(), "<b>&@all www.example.net".parse().unwrap());
    let file = format!("#token-file={}&", embed(b"12:se-cret\n"));
    for token in [&file, "/bot12:se-cret#", "/bot12:se-cret/sendMessage#"] {
        let (address, got) = mock(|_| "200 OK\n\n{\"ok\":true,\"result\":{}}".to_owned()).await;
        let options = "format=telegram&chat=-1001234567890&topic=7&page=https://canary.example";
        let receiver =
            AlertReceiver::new(&Definition::parse(&format!("http://{address}{token}{options}")))
                .unwrap();
        receiver.test(&mesh, &node, "1").await.unwrap();
        let got = &got.lock().unwrap()[0];
        assert_eq!(got.request, "POST /bot12:se-cret/sendMessage HTTP/1.1");
        assert!(!got.headers.contains_key("authorization"));
        let expected = json!({
            "chat_id": -1_001_234_567_890_i64,
            "message_thread_id": 7,
            "parse_mode": "HTML",
            "link_preview_options": { "is_disabled": true },
            "text": "<b>Warning: test alert</b>\nThis is a test alert from canary-bot on \
                <code>&lt;b&gt;&amp;@all</code> www.example.net. Nothing is wrong.\n\
                <a href=\"https://canary.example/\">Open dashboard</a> · \
                <a href=\"https://canary.example/runbooks\">Runbook</a>",
        });
        assert_eq!(got.json(), expected);
    }
}

#[test]
fn a_long_text_fits_telegram_and_a_link_that_it_would_drop_is_written_out() {
    let (mesh, node) = (MeshName::default(), "owl".parse().unwrap());
    let mut long = message::test(MessageKind::Opened, &node, Wall::default());
    Arc::make_mut(&mut long.incident).text.summary = "a".repeat(9000);
    long.headline = "b".repeat(9000);
    let from = Reporter::new(&mesh, &node, Some("http://localhost:8080/".to_owned()));
    let url = "https://api.telegram.org#chat=@ops".parse().unwrap();
    let body = telegram::Chat::of(&url).unwrap().body(&chat::Notice::of(&long, &from));
    let text = body["text"].as_str().unwrap();
    assert!(text.len() < 4096 && text.contains("<code>http://localhost:8080/</code>"), "{text}");
    assert_eq!(body["chat_id"], "@ops");
}

#[tokio::test]
async fn telegram_says_why_it_refuses_and_how_long_to_wait() {
    let (mesh, node) = (MeshName::default(), "owl".parse().unwrap());
    let message = message::test(MessageKind::Opened, &node, Wall::default());
    for (status, description, parameters, why, pause) in [
        (429, "Too Many Requests", json!({ "retry_after": 31 }), "429 Too Many Requests", Some(31)),
        (403, "Forbidden: bot was kicked", Value::Null, "403 Forbidden: bot was kicked", None),
        (400, "upgraded", json!({ "migrate_to_chat_id": -7 }), "400 upgraded; set chat=-7", None),
        (404, "no /bot1:secret/sendMessage", Value::Null, "404 no (hidden)", None),
    ] {
        let body = json!({ "ok": false, "description": description, "parameters": parameters });
        let (address, _) = mock(move |_| format!("{status} No\n\n{body}")).await;
        let url = format!("http://{address}/bot1:secret#format=telegram&chat=1");
        let from = Reporter::new(&mesh, &node, None);
        let receiver = AlertReceiver::new(&Definition::parse(&url)).unwrap();
        let problem = receiver.send(&message, &from, "1", &mut Link::default()).await.unwrap_err();
        assert_eq!((&*problem.why, problem.wait), (why, pause.map(Duration::from_secs)));
        assert_eq!(problem.failure(), DeliveryFailure::Refused(status));
        assert_eq!(problem.is_temporary, status == 429);
    }
}

#[tokio::test]
async fn discords_url_for_slack_gets_discords_format_and_keeps_its_digest() {
    let url = "https://discord.com/api/webhooks/1/x/slack";
    let [now, before] = ["", "#format=slack"]
        .map(|of| AlertReceiver::new(&Definition::parse(&format!("{url}{of}"))));
    assert_eq!(receivers_digest(now.ok().as_ref()), receivers_digest(before.ok().as_ref()));
    let (address, got) = mock(|_| "200 OK".to_owned()).await;
    let receiver = with_token(&format!("http://{address}/x/slack?thread_id=2#format=discord"));
    receiver.test(&MeshName::default(), &"owl".parse().unwrap(), "1").await.unwrap();
    assert_eq!(got.lock().unwrap()[0].request, "POST /x?thread_id=2&wait=true HTTP/1.1");
}

#[tokio::test]
async fn a_token_that_a_receiver_quotes_back_is_hidden() {
    let (mesh, node) = (MeshName::default(), "owl".parse().unwrap());
    for (format, token, encoded) in [
        ("json", "4f9c2e71d0b8", "4f9c"),
        ("json", "me:4f9c2e71d0b8", "bWU6NGY5"),
        ("pagerduty", "4f9c2e71d0b8", "4f9c"),
        ("telegram&chat=1", "12:4f9c2e71d0b8", "4f9c"),
    ] {
        for status in ["401 No", "200 OK"] {
            let (address, _) = mock(move |got| {
                let (header, body) = (got.headers.get("authorization"), got.json());
                let quoted = json!(["refused", got.request, header, body["routing_key"]]);
                format!("{status}\n\n{}", json!({ "error": quoted }))
            })
            .await;
            let file = embed(token.as_bytes());
            let url = format!("http://{address}/x#format={format}&token-file={file}");
            let receiver = AlertReceiver::new(&Definition::parse(&url)).unwrap();
            let why = receiver.test(&mesh, &node, "1").await.unwrap_err();
            assert!(why.contains("refused") && !why.contains(encoded), "{format}: {why}");
        }
    }
}
