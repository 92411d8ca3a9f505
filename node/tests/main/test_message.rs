//! Publishing a test message to a push source through the API.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::{
    documents::{lines, webhook_to_file},
    platform::{TestPlatform, call},
    process::{text, wait_for},
};

const PUBLISH_PATH: &str = "/api/sources/hook/publish";

#[test]
fn i1_test_message_is_accepted_like_any_other_or_rejected_with_reason() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let mut bundle = webhook_to_file();
    let config = json!({"path": "/shop/orders/", "api_key": "a key that senders know"});
    bundle["sources"][0] = json!({"id": "hook", "type": "grpc", "config": config});
    platform.run(&bundle);
    let send = |key: Value| {
        let body = json!({"payload": r#"{"total": 12.50}"#, "api_key": key});
        platform.call("POST", PUBLISH_PATH, &body)
    };
    for wrong_key in [json!("guessed"), json!("two\nlines"), Value::Null] {
        let rejected = send(wrong_key);
        assert_eq!(rejected.status, 422, "{}", text(&rejected.body));
        assert_eq!(rejected.json()["errors"][0]["pointer"], "/api_key");
    }
    let accepted = send(config["api_key"].clone());
    assert_eq!(accepted.status, 200, "{}", text(&accepted.body));
    assert!(
        accepted.json()["id"]
            .as_str()
            .is_some_and(|id| !id.is_empty())
    );
    let file = directory.path().join("out.ndjson");
    wait_for("only the accepted message is delivered", || {
        (lines(&file) == [r#"{"total": 12.50}"#]).then_some(())
    });

    let stopped = platform.call("POST", "/api/workflows/orders/stop", &json!({}));
    assert_eq!(stopped.status, 200);
    wait_for("a `stopped` error", || {
        let rejected = send(config["api_key"].clone());
        (rejected.status == 503 && text(&rejected.body).contains("is stopped")).then_some(())
    });
    let other = json!({"id": "other", "type": "generator", "config": {}});
    assert_eq!(platform.call("POST", "/api/sources", &other).status, 201);
    let rejected = platform.call(
        "POST",
        "/api/sources/other/publish",
        &json!({"payload": "1"}),
    );
    assert_eq!(rejected.status, 409);
    platform.node.stop();
}

#[test]
fn i1_webhook_and_graphql_accept_test_message_with_separate_ingress_listener() {
    const CREDENTIAL: &str = "what senders know, and nobody else";
    let query = r#"{"query":"mutation { test }"}"#;
    for (kind, path, credential_key, payload) in [
        ("webhook", "/api/webhooks/shop/", "secret", r#"{"n": 1.0}"#),
        ("graphql", "shop", "api_key", query),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let platform = TestPlatform::start(directory.path(), &["--ingress-listen=127.0.0.1:0"]);
        let mut bundle = webhook_to_file();
        let config = json!({"path": path, credential_key: CREDENTIAL});
        bundle["sources"][0] = json!({"id": "hook", "type": kind, "config": config});
        platform.run(&bundle);
        let send = |credential| {
            let body = json!({"payload": payload, credential_key: credential});
            platform.call("POST", PUBLISH_PATH, &body)
        };
        let rejected = send("guessed");
        assert_eq!(rejected.status, 422, "{}", text(&rejected.body));
        assert_eq!(
            rejected.json()["errors"][0]["pointer"],
            format!("/{credential_key}")
        );
        let accepted = send(CREDENTIAL);
        assert_eq!(accepted.status, 200, "{}", text(&accepted.body));
        let file = directory.path().join("out.ndjson");
        wait_for("only the accepted message is delivered", || {
            (lines(&file) == [payload]).then_some(())
        });

        let endpoint = platform.call("GET", "/api/sources/hook/address", &Value::Null);
        let endpoint = endpoint.json();
        let address = format!(
            "{}:{}",
            endpoint["host"].as_str().unwrap(),
            endpoint["port"]
        );
        let address: SocketAddr = address.parse().unwrap();
        let prefix = if kind == "webhook" { "webhooks" } else { kind };
        let path = format!("/api/{prefix}/shop");
        let unsigned = |listener| call(listener, "", "POST", &path, &json!({})).status;
        assert_eq!(unsigned(address), 401);
        assert_eq!(unsigned(platform.node.address), 404);
        platform.node.stop();
    }
}
