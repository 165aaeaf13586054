//! Tests who may change the mesh, who is recorded for it, and what a repeated request does.

use axum::extract::ConnectInfo;
use canary_insight::Severity;
use canary_insight::silences::entries::Fault;
use serde_json::json;

use super::*;

const OPERATOR: &str = "Bearer a-token-of-an-operator";
const PROXY: [u8; 4] = [198, 51, 100, 7];
const STRANGER: [u8; 4] = [192, 0, 2, 1];

fn with_operator() -> Api {
    let token = Token::new(OPERATOR.trim_start_matches("Bearer ")).unwrap();
    let operators = Live::new(Tokens::new([token]));
    let api = Api::showing(Content { operators, ..Content::default() });
    // A response would otherwise wait for another bot to confirm the silence.
    let mut alone = snapshot(0, REFUSED);
    alone.members.iter_mut().for_each(|member| member.status = Status::Dead);
    api.mesh.show(alone);
    api
}

/// Asks for a silence of the duck. `fields` are added to the request.
async fn silence(
    api: &Api,
    peer: [u8; 4],
    headers: &[(&str, &str)],
    fields: Value,
) -> (u16, Value) {
    let mut body = json!({ "covers": ["duck"], "reason": "work", "duration": "1h", "by": "me" });
    body.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let mut request = Request::post("/api/v2/silences")
        .header(header::CONTENT_TYPE, "application/json")
        .extension(ConnectInfo(SocketAddr::from((peer, 1))));
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let response = api.ask(request.body(body.to_string().into()).unwrap()).await;
    (response.status().as_u16(), json_of(response).await)
}

#[tokio::test]
async fn only_a_trusted_proxy_names_the_author_and_that_grants_nothing() {
    let api = with_operator();
    let reader = format!("Bearer {TOKEN}");
    let (operator, reader) = (("authorization", OPERATOR), ("authorization", &*reader));
    let user = |name| ("canary-user", name);
    let long = "x".repeat(200);
    let table: [(_, &[_], _, _); 9] = [
        (PROXY, &[operator, user("ada")], 201, Some("ada")),
        (PROXY, &[operator, user("forged"), user("ada")], 201, Some("ada")),
        (PROXY, &[operator, user(&long)], 201, Some(&long[..80])),
        (PROXY, &[operator, user("")], 201, Some("me")),
        (STRANGER, &[operator, user("ada")], 201, Some("me")),
        (PROXY, &[reader, user("ada")], 403, None),
        (PROXY, &[user("ada")], 401, None),
        (PROXY, &[operator, ("sec-fetch-site", "same-origin")], 201, Some("me")),
        (PROXY, &[operator, ("sec-fetch-site", "cross-site")], 403, None),
    ];
    for (peer, headers, status, by) in table {
        let (got, body) = silence(&api, peer, headers, json!({})).await;
        assert_eq!((got, body["by"].as_str()), (status, by), "{peer:?} with {headers:?}: {body}");
    }
}

#[tokio::test]
async fn a_repeated_request_makes_one_silence() {
    let api = with_operator();
    let id = async |key, reason: &str| {
        let headers = [("authorization", OPERATOR), ("idempotency-key", key)];
        let (status, body) = silence(&api, STRANGER, &headers, json!({ "reason": reason })).await;
        assert_eq!(status, 201, "{body}");
        body["id"].clone()
    };
    let first = id("one", "work").await;
    assert_eq!(id("one", "work").await, first);
    assert_ne!(id("two", "work").await, first);
    assert_ne!(id("one", "other work").await, first);
    assert_eq!(api.mesh.silences.lock().unwrap().len(), 3);
}

#[tokio::test]
async fn a_key_whose_silence_has_expired_is_refused() {
    let api = with_operator();
    let headers = [("authorization", OPERATOR), ("idempotency-key", "nightly")];
    assert_eq!(silence(&api, STRANGER, &headers, json!({})).await.0, 201);
    api.mesh.expired_silences.lock().unwrap().append(&mut api.mesh.silences.lock().unwrap());
    assert_eq!(silence(&api, STRANGER, &headers, json!({})).await.0, 409);
}

#[tokio::test]
async fn a_silence_can_be_ended_again_only_with_a_key() {
    let api = with_operator();
    let (_, set) = silence(&api, STRANGER, &[("authorization", OPERATOR)], json!({})).await;
    for (header, status) in [("idempotency-key", 204), ("idempotency-key", 204), ("other", 404)] {
        let request = Request::delete(format!("/api/v2/silences/{}", set["id"].as_str().unwrap()))
            .header("authorization", OPERATOR)
            .header(header, "one")
            .extension(ConnectInfo(SocketAddr::from((STRANGER, 1))));
        assert_eq!(api.ask(request.body(String::new().into()).unwrap()).await.status(), status);
    }
}

#[tokio::test]
async fn a_repeated_mark_is_acknowledged_once_any_attempt_has_stored_it() {
    let api = Api::new();
    for (has_broken_disk, status) in [(true, 507), (true, 507), (false, 201), (true, 201)] {
        api.mesh.has_broken_disk.store(has_broken_disk, Ordering::Relaxed);
        let mut request = mark("deploy");
        request.headers_mut().insert("idempotency-key", "one".parse().unwrap());
        assert_eq!(api.ask(request).await.status(), status);
    }
}

#[tokio::test]
async fn a_repeated_request_makes_one_mark() {
    let api = Api::new();
    for key in ["one", "one", "two"] {
        let mut request = mark("deploy");
        request.headers_mut().insert("idempotency-key", key.parse().unwrap());
        assert_eq!(api.ask(request).await.status(), StatusCode::CREATED);
    }
    assert_eq!(api.get("/api/v2/events?topics=mark").await["events"].as_array().unwrap().len(), 2);
}

#[tokio::test]
async fn a_form_may_give_a_name_as_the_reason_and_gets_no_advice_about_quotes() {
    let api = with_operator();
    let ask = async |fields| silence(&api, STRANGER, &[("authorization", OPERATOR)], fields).await;
    assert_eq!(ask(json!({ "reason": "goose" })).await.0, 422);
    assert_eq!(ask(json!({ "reason": "goose", "is_reason_explicit": true })).await.0, 201);
    let (_, problem) = ask(json!({ "covers": ["swan"], "is_reason_explicit": true })).await;
    assert_eq!(
        problem["detail"],
        "\"swan\" is not a node, label, check or open incident in this mesh"
    );
}

#[tokio::test]
async fn a_silence_starts_at_its_minute_although_the_clocks_drift() {
    let api = with_operator();
    let from = json!({ "from": "2023-11-15T06:00:00Z" });
    silence(&api, STRANGER, &[("authorization", OPERATOR)], from).await;
    let mut later = snapshot(1, REFUSED);
    later.now.wall = later.now.wall.back(Duration::from_millis(3));
    api.mesh.show(later);
    let listed = api.get("/api/v2/silences").await;
    let from = listed["silences"][0]["from"].as_str().unwrap();
    assert!(from.starts_with("2023-11-15T06:00:00"), "{from}");
}

#[tokio::test]
async fn an_id_covers_what_its_receivers_were_told_and_needs_no_duration() {
    const ID: &str = "42ceebe991fc33d1";
    let node = |name: &str| {
        vec![Victim::of_node(&name.parse().unwrap(), None, Fault::of_paths(Severity::Critical))]
    };
    for (told, fields, status) in [
        (["duck", "duck"], json!({ "covers": [ID], "duration": null }), 201),
        (["duck", "duck"], json!({ "covers": [ID] }), 201),
        (["duck", "goose"], json!({ "covers": [ID] }), 422),
        (["duck", "duck"], json!({ "covers": [ID], "receiver": "nobody" }), 422),
        (["duck", "duck"], json!({ "covers": [ID, "goose"], "duration": null }), 422),
        (["duck", "duck"], json!({ "covers": [ID], "duration": null, "from": "+1h" }), 422),
    ] {
        let api = with_operator();
        *api.mesh.told.lock().unwrap() = told.into_iter().map(node).enumerate().collect();
        let headers = [("authorization", OPERATOR)];
        let (got, body) = silence(&api, STRANGER, &headers, fields.clone()).await;
        assert_eq!(got, status, "{told:?} {fields}: {body}");
        if status == 201 {
            assert_eq!(body["covers"], json!(["duck"]));
            assert_eq!(body["ends_at_recovery"] == true, fields.get("duration").is_some());
        }
    }
}
