//! API v2.

use super::*;

#[tokio::test]
async fn answers_have_the_reviewed_shape() {
    let api = Api::new();
    for (name, path) in [
        ("mesh.json", "/api/v2/mesh"),
        ("nodes.json", "/api/v2/nodes"),
        ("node.json", "/api/v2/nodes/duck"),
        ("pairs.json", "/api/v2/pairs?source=duck"),
        ("pair.json", "/api/v2/pairs/duck/goose"),
        ("pair-silent.json", "/api/v2/pairs/goose/duck"),
        ("matrix.json", "/api/v2/matrix"),
        ("verdict.json", "/api/v2/verdict"),
        ("incidents.json", "/api/v2/incidents"),
    ] {
        golden(name, &api.get(path).await);
    }
}

#[tokio::test]
async fn pages_together_are_the_whole_list() {
    let api = Api::new();
    for (path, list) in [
        ("/api/v2/nodes?limit=", "nodes"),
        ("/api/v2/pairs?limit=", "pairs"),
        ("/api/v2/pairs?state=stale&limit=", "pairs"),
    ] {
        let whole = api.get(&format!("{path}1000")).await;
        let (mut pages, mut token) = (Vec::new(), String::new());
        loop {
            let page = api.get(&format!("{path}1{token}")).await;
            pages.extend(page[list].as_array().unwrap().clone());
            let Some(next) = page["next_page_token"].as_str() else { break };
            token = format!("&page_token={next}");
        }
        assert_eq!(Value::from(pages), whole[list], "{path}");
    }
}

fn packed_latency(code: [u8; 2]) -> f64 {
    1e-9 * ((f64::from(u16::from_le_bytes(code)) - 1.0) * 27.631_021 / 16_383.0).exp()
}

#[tokio::test]
async fn the_packed_matrix_says_what_the_other_form_says() {
    let api = Api::new();
    for metric in ["total", "request", "jitter", "loss"] {
        let json = api.get(&format!("/api/v2/matrix?metric={metric}")).await;
        let packed = api.packed(&format!("/api/v2/matrix?metric={metric}")).await;
        let (magic, rest) = packed.split_at(4);
        let (length, rest) = rest.split_at(4);
        let (head, mut rows) =
            rest.split_at(u32::from_le_bytes(length.try_into().unwrap()) as usize);
        let head: Value = serde_json::from_slice(head).unwrap();
        assert_eq!(
            (magic, &head["nodes"], &head["metric"]),
            (&b"CBM1"[..], &json["nodes"], &Value::from(metric))
        );
        let nodes = json["nodes"].as_array().unwrap().len();
        for row in json["rows"].as_array().unwrap() {
            let (this, after) = rows.split_at(4 + 3 * nodes);
            rows = after;
            for target in 0..nodes {
                let state = this[4 + target];
                let code: [u8; 2] = this[4 + nodes + 2 * target..][..2].try_into().unwrap();
                let word = match state {
                    0x40 => "self",
                    0 => "unknown",
                    state if state & 0x80 != 0 => "stale",
                    1 => "ok",
                    3 => "refused",
                    other => panic!("{other}"),
                };
                assert_eq!(row["states"][target], word);
                if let Some(value) = row["values"][target].as_f64() {
                    let (read, error) = match metric {
                        "loss" => ((f64::from(u16::from_le_bytes(code)) - 1.0) / 10_000.0, 1e-4),
                        _ => (packed_latency(code), 4.2e-6),
                    };
                    assert!(
                        (read - value).abs() <= value * 0.007 + error,
                        "{metric}: {read} {value}"
                    );
                }
            }
        }
        // One pair is slower than usual.
        assert_eq!(json["rows"][1]["slower"][0]["target"], NAMES[3]);
        assert_eq!(json["rows"][1]["slower"].as_array().unwrap().len(), 1);
        let baseline = packed_latency(rows[8..].try_into().unwrap());
        assert_eq!(rows[..8], [1, 0, 0, 0, 0, 0, 0, 0]);
        assert!((baseline - 0.002).abs() < 2e-5, "{baseline}");
    }
}

#[tokio::test]
async fn the_matrix_marks_each_slow_latency_also_if_it_is_a_single_one() {
    let code = |millis| LatencyCode::encode(Duration::from_millis(millis));
    for (case, total, request, retransmissions, suspicion, is_spike) in [
        ("a lost handshake", 1006, 2, 1, None, true),
        ("a lost request", 211, 209, 1, None, true),
        ("a lost packet of a far pair", 800, 200, 1, None, true),
        ("one slow probe", 40, 2, 0, Some(15), true),
        ("a fast probe after a slow one", 4, 2, 0, Some(15), false),
        ("a fast probe after a loss", 4, 2, 1, None, false),
        ("a far pair after a loss", 600, 200, 1, None, false),
        ("a far pair", 1200, 600, 0, None, false),
    ] {
        let (api, mut mesh) = (Api::new(), snapshot(0, REFUSED));
        let roster = Roster::new(["owl".parse().unwrap()]);
        let state = State::Ok { total: code(total), request: Some(code(request)), jitter: None };
        let cell = Cell { state, retransmissions, ..Cell::default() };
        let slower = suspicion.map(|suspicion| Slower {
            place: 0,
            suspicion,
            baseline: code(4),
            delay: None,
        });
        let frame = Frame::new(1, roster.id(), mesh.now.wall, &[cell]);
        let frame = frame.with_slower(Some(slower.as_slice()));
        let row = Row::new(Arc::new(frame), Some(roster), Duration::ZERO, mesh.now.time);
        mesh.members[1].row = Some(Arc::new(row));
        api.mesh.show(mesh);
        let duck = &api.get("/api/v2/matrix").await["rows"][1];
        assert_eq!(duck["spikes"][0] == "owl", is_spike, "{case}");
        assert!(duck["slower"][0].is_null(), "{case}");
        let entry = [1, 0, 0, 0, 3, 0, 0, 0, 0, 0];
        assert_eq!(api.packed("/api/v2/matrix").await.ends_with(&entry), is_spike, "{case}");
    }
}

#[tokio::test]
async fn a_jump_of_a_latency_is_marked_before_the_next_frame() {
    let (api, mut mesh) = (Api::new(), snapshot(0, REFUSED));
    let cell = |millis| {
        let total = LatencyCode::encode(Duration::from_millis(millis));
        Cell { state: State::Ok { total, request: None, jitter: None }, ..Cell::default() }
    };
    let roster = Roster::new(["owl".parse().unwrap()]);
    let frame = Frame::new(1, roster.id(), mesh.now.wall, &[cell(1)]);
    let mut row = Row::new(Arc::new(frame), Some(roster), Duration::ZERO, mesh.now.time);
    let patch = canary_core::Patch::new(2, mesh.now.wall, &[(0, cell(90))]);
    let _ = row.extend(&Arc::new(patch), Duration::ZERO, mesh.now.time);
    mesh.members[1].row = Some(Arc::new(row));
    api.mesh.show(mesh);
    let duck = &api.get("/api/v2/matrix").await["rows"][1];
    assert_eq!(duck["spikes"], serde_json::json!(["owl"]));
}

#[tokio::test]
async fn an_unchanged_answer_is_not_sent_again() {
    let api = Api::new();
    let first = api.send(request("/api/v2/nodes")).await;
    let tag = first.headers()[header::ETAG].clone();
    let ask_again = || api.send(request("/api/v2/nodes").header(header::IF_NONE_MATCH, &tag));
    let again = ask_again().await;
    assert_eq!((again.status(), &again.headers()[header::ETAG]), (StatusCode::NOT_MODIFIED, &tag));
    assert!(bytes(again).await.is_empty());
    api.mesh.show(snapshot(5, REFUSED));
    assert_eq!(ask_again().await.status(), StatusCode::OK);
}

#[tokio::test]
async fn an_answer_is_compressed_if_the_client_accepts_it() {
    let api = Api::new();
    for path in ["/api/v2/matrix", "/api/v1/samples", "/metrics", "/metrics/mesh", "/openapi.json"]
    {
        let plain = api.send(request(path)).await;
        assert!(!plain.headers().contains_key(header::CONTENT_ENCODING), "{path}");
        let asked = request(path).header(header::ACCEPT_ENCODING, "gzip");
        let packed = api.send(asked).await;
        assert_eq!(packed.headers()[header::CONTENT_ENCODING], "gzip", "{path}");
        let (plain, packed) = (bytes(plain).await, bytes(packed).await);
        assert!(packed.len() * 2 < plain.len() && packed.starts_with(&[0x1f, 0x8b]), "{path}");
    }
}

#[tokio::test]
async fn documents_are_not_sent_twice() {
    let api = Api::new();
    for path in ["/openapi.json", "/v1/api.swagger.json", "/ui/app.js"] {
        let first = api.send(Request::get(path)).await;
        let tag = first.headers()[header::ETAG].to_str().unwrap();
        // A proxy cache may have replaced the weak tag by a strong one.
        for known in [tag, tag.trim_start_matches("W/")] {
            let again = Request::get(path).header(header::IF_NONE_MATCH, known);
            let again = api.send(again).await;
            assert_eq!(again.status(), StatusCode::NOT_MODIFIED, "{path}");
            assert_eq!(again.headers()[header::VARY], "accept-encoding", "{path}");
        }
    }
}

#[tokio::test]
async fn marks_are_events_and_do_not_displace_others() {
    let api = Api::new();
    for count in 0..30 {
        let response = api.ask(mark(&format!("kernel on rack {count}"))).await;
        assert_eq!(response.status(), StatusCode::CREATED);
    }
    assert_eq!(api.ask(mark("one more")).await.status(), StatusCode::TOO_MANY_REQUESTS);
    let events = api.get("/api/v2/events").await;
    let texts: Vec<_> = events["events"]
        .as_array()
        .unwrap()
        .iter()
        .map(|event| event["text"].as_str().unwrap())
        .collect();
    assert_eq!((texts.len(), texts[0], texts[29]), (30, "kernel on rack 0", "kernel on rack 29"));
    assert_eq!(api.get("/api/v2/events?topics=node,mark").await, events);
    assert_eq!(api.get("/api/v2/events?topics=node,%20mark,").await, events);
    assert!(api.get("/api/v2/events?topics=node").await["events"].as_array().unwrap().is_empty());
    let fifth = &events["events"][4]["sequence"];
    let later = api.get(&format!("/api/v2/events?after={fifth}&limit=2")).await;
    assert_eq!(
        (&later["events"][0], &later["next_after"]),
        (&events["events"][5], &events["events"][6]["sequence"])
    );
    // One minute later, the next mark is accepted.
    api.mesh.show(snapshot(61, REFUSED));
    let response = api.ask(mark("⚠\u{fe0f} \u{202e}می\u{200c}شود 👩\u{200d}🔧")).await;
    assert_eq!(response.status(), StatusCode::CREATED);
    let marked = json_of(response).await;
    assert_eq!(marked["text"], "⚠\u{fe0f} می\u{200c}شود 👩\u{200d}🔧");
}

/// Reads a stream until it has sent this text.
async fn read_until(body: &mut Body, text: &str) -> String {
    use http_body_util::BodyExt as _;
    let mut read = String::new();
    let reading = async {
        while !read.contains(text) {
            let frame = body.frame().await.unwrap().unwrap();
            read.push_str(std::str::from_utf8(&frame.into_data().unwrap()).unwrap());
        }
    };
    tokio::time::timeout(Duration::from_secs(10), reading)
        .await
        .unwrap_or_else(|_| panic!("no {text}"));
    read
}

#[tokio::test]
async fn a_watcher_gets_each_change_once() {
    let api = Api::new();
    let ok = State::Ok {
        total: LatencyCode::encode(Duration::from_millis(1)),
        request: None,
        jitter: None,
    };
    let watch = |path: &'static str| request(path).body(Body::empty()).unwrap();
    let mut body = api.ask(watch("/api/v2/stream")).await.into_body();
    let mut marks = api.ask(watch("/api/v2/stream?topics=mark")).await.into_body();
    let first = read_until(&mut body, "\n\n").await;
    assert!(first.starts_with("retry: 2000\nevent: verdict\ndata: {"), "{first}");
    api.update();
    api.mesh.show(snapshot(1, ok));
    api.update();
    let changed = read_until(&mut body, "event: pair").await;
    assert!(changed.contains(r#""source":"duck","target":"goose","state":"stale""#), "{changed}");
    assert_eq!(changed.matches("event: pair").count(), 1, "{changed}");
    assert_eq!(api.ask(mark("a mark")).await.status(), StatusCode::CREATED);
    let marked = read_until(&mut marks, "a mark").await;
    assert!(!marked.contains("event: pair"), "{marked}");
    // A later watcher first has to read everything, because changes of pairs are not stored.
    let later = request("/api/v2/stream?topics=pair").body(Body::empty()).unwrap();
    read_until(&mut api.ask(later).await.into_body(), "event: reload").await;
    // A watcher that reconnects gets the events that it missed.
    let after = request("/api/v2/stream").header("last-event-id", "1").body(Body::empty()).unwrap();
    read_until(&mut api.ask(after).await.into_body(), "a mark").await;
}

#[tokio::test]
async fn a_slow_watcher_is_informed_and_the_number_of_watchers_is_limited() {
    let api = Api::new();
    let watch = || request("/api/v2/stream").body(Body::empty()).unwrap();
    let mut stalled = api.ask(watch()).await.into_body();
    for _ in 0..200 {
        api.update();
    }
    read_until(&mut stalled, "messages_missed").await;
    let mut held = vec![stalled];
    while held.len() < 64 {
        held.push(api.ask(watch()).await.into_body());
    }
    assert_eq!(api.ask(watch()).await.status(), StatusCode::SERVICE_UNAVAILABLE);
    held.pop();
    assert_eq!(api.ask(watch()).await.status(), StatusCode::OK);
}

#[tokio::test]
async fn only_an_operator_removes_a_node() {
    const OPERATOR: &str = "a-token-of-an-operator";
    let operators = Live::new(Tokens::new([Token::new(OPERATOR).unwrap()]));
    let closed = Api::new();
    let open = Api::showing(Content { operators, ..Content::default() });
    #[rustfmt::skip]
    let table = [
        (&closed, TOKEN, "goose?by=ops", StatusCode::FORBIDDEN, "--operator-token-file"),
        (&open, TOKEN, "goose?by=ops", StatusCode::FORBIDDEN, "pass an operator token"),
        (&open, "a-token-of-nobody", "goose?by=ops", StatusCode::UNAUTHORIZED, ""),
        (&open, OPERATOR, "goose?by=ops", StatusCode::NO_CONTENT, ""),
        (&open, OPERATOR, "goose?by=", StatusCode::BAD_REQUEST, "1 to 80 visible"),
        (&open, OPERATOR, "goose?by=a%0Ab", StatusCode::BAD_REQUEST, "visible characters"),
        (&open, OPERATOR, "duck", StatusCode::CONFLICT, "the node is still alive"),
        (&open, OPERATOR, "nobody", StatusCode::NOT_FOUND, "no node has this name"),
    ];
    for (api, token, node, status, why) in table {
        let request = Request::delete(format!("/api/v2/nodes/{node}"))
            .header(header::AUTHORIZATION, format!("Bearer {token}"))
            .extension(axum::extract::ConnectInfo(SocketAddr::from(([192, 0, 2, 1], 1))));
        let response = api.send(request).await;
        assert_eq!(response.status(), status, "{node} with {token}");
        let said = text_of(response).await;
        assert!(said.contains(why), "{said}");
    }
    let request =
        Request::get("/api/v2/verdict").header(header::AUTHORIZATION, format!("Bearer {OPERATOR}"));
    let response = open.send(request).await;
    assert_eq!(response.status(), StatusCode::OK, "an operator may read, too");
}

#[tokio::test]
async fn a_health_check_does_not_wait_for_all_earlier_requests() {
    let (api, mut requests) = (Arc::new(Api::new()), tokio::task::JoinSet::new());
    for _ in 0..100 {
        let api = Arc::clone(&api);
        requests.spawn(async move { api.text("/api/v2/nodes").await });
    }
    tokio::spawn(async move { api.text("/livez").await }).await.unwrap();
    let answered = std::iter::from_fn(|| requests.try_join_next()).count();
    assert!(answered < 10, "{answered}");
    assert_eq!(requests.join_all().await.len(), 100 - answered);
}

#[tokio::test]
async fn a_list_of_pairs_waits_while_many_others_are_not_sent() {
    let (api, mut unread) = (Api::new(), Vec::new());
    for _ in 0..4 {
        unread.push(api.send(request("/api/v2/pairs")).await);
    }
    let mut next = Box::pin(api.get("/api/v2/pairs"));
    tokio::select! {
        biased;
        _ = &mut next => panic!("five lists are in memory"),
        _ = async { for _ in 0..20 { api.get("/api/v2/mesh").await; } } => {}
    }
    unread.pop();
    next.await;
}

#[tokio::test]
async fn a_browser_learns_that_a_path_is_unknown_and_other_clients_need_a_token_first() {
    let api = Api::new();
    let response = api.send(Request::get("/canary/").header(header::ACCEPT, "text/html")).await;
    assert_eq!(response.status(), StatusCode::NOT_FOUND);
    assert!(text_of(response).await.contains("nothing at /canary/"));
    assert_eq!(api.send(Request::get("/canary/")).await.status(), StatusCode::UNAUTHORIZED);
    let known = Request::get("/metrics").header(header::ACCEPT, "text/html");
    assert_eq!(api.send(known).await.status(), StatusCode::UNAUTHORIZED);
}
