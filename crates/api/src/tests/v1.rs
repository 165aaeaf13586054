//! Tests of the REST API of old (Go) bots.

use super::*;

#[tokio::test]
async fn answers_of_api_v1_have_the_released_shape() {
    let api = Api::new();
    for (name, path) in [
        ("v1-nodes.json", "/api/v1/nodes"),
        ("v1-samples.json", "/api/v1/samples"),
        ("version.json", "/version"),
    ] {
        let response = api.send(request(path)).await;
        assert_eq!(response.headers()[header::CONTENT_TYPE], "application/json", "{path}");
        // Compares the exact text, because the order of names is part of the format.
        let text = text_of(response).await;
        golden_text(name, text.replace("},{", "},\n{") + "\n");
    }
}

#[tokio::test]
async fn a_bot_alone_leaves_the_list_out_as_proto3_does() {
    let api = Api::new();
    let mut alone = snapshot(0, REFUSED);
    alone.members.clear();
    api.mesh.show(alone);
    let response = api.send(request("/api/v1/samples")).await;
    assert_eq!(bytes(response).await, b"{}");
    assert_eq!(api.get("/api/v1/nodes").await, serde_json::json!({ "nodes": ["owl"] }));
}
