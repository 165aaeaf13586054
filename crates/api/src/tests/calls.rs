//! Tests of the gRPC services: the API of old (Go) bots, reflection and health.

use super::*;

/// An empty gRPC message with its frame header.
const EMPTY: &[u8] = &[0, 0, 0, 0, 0];

#[tokio::test]
async fn rpc_and_rest_give_the_same_answers() {
    let api = Api::new();
    for (method, path) in [("ListNodes", "/api/v1/nodes"), ("ListSamples", "/api/v1/samples")] {
        let asked = post(&format!("/api.v1.ApiService/{method}"), "application/json", "{}");
        let response = api.ask(asked).await;
        assert_eq!(response.status(), StatusCode::OK, "{method}");
        let shown = json_of(response).await;
        assert_eq!(shown, api.get(path).await, "{method}");
    }
}

#[tokio::test]
async fn a_call_in_grpc_has_a_frame_and_a_status() {
    let api = Api::new();
    let response = api.ask(post("/api.v1.ApiService/ListNodes", "application/grpc", EMPTY)).await;
    let kind = response.headers()[header::CONTENT_TYPE].to_str().unwrap();
    assert!(kind.starts_with("application/grpc"), "{kind}");
    let body = http_body_util::BodyExt::collect(response.into_body()).await.unwrap();
    assert_eq!(body.trailers().unwrap()["grpc-status"], "0");
    let body = body.to_bytes();
    assert!(body.starts_with(&[0, 0, 0, 0]) && body.windows(3).any(|name| name == b"owl"));
}

#[tokio::test]
async fn health_needs_no_token_and_follows_the_loop() {
    let api = Api::new();
    let health = async |service: &str| {
        let body = serde_json::json!({ "service": service }).to_string();
        let mut asked = post("/grpc.health.v1.Health/Check", "application/json", body);
        asked.headers_mut().remove(header::AUTHORIZATION);
        let response = api.ask(asked).await;
        (response.status(), text_of(response).await)
    };
    for service in ["", "api.v1.ApiService"] {
        let (status, shown) = health(service).await;
        assert!(status == StatusCode::OK && shown.contains("SERVING"), "{shown}");
    }
    assert_eq!(health("api.v1.Odd").await.0, StatusCode::NOT_FOUND);
    api.mesh.stall();
    let (status, shown) = health("").await;
    assert!(status == StatusCode::OK && shown.contains("NOT_SERVING"), "{shown}");
}

#[tokio::test]
async fn the_rows_of_a_list_of_samples_are_one_message() {
    let api = Api::new();
    let call = |kind, body| api.ask(post("/api.v1.ApiService/ListSamples", kind, body));
    let all = api.get("/api/v1/samples").await;
    let packed = bytes(call("application/proto", "").await).await;
    let list: canary_rpc::messages::api::ListSampleResponse =
        buffa::Message::decode_from_slice(&packed).unwrap();
    assert_eq!(list.samples.len(), all["samples"].as_array().unwrap().len());
}
