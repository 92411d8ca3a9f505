//! A message for a source that is pushed to, sent over the API.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::{
    documents::{lines, webhook_to_file},
    platform::{Platform, call},
    process::{text, wait_for},
};

const PUBLISH: &str = "/api/sources/hook/publish";

#[test]
fn i1_it_is_taken_as_from_any_sender_or_refused_with_the_reason() {
    let directory = tempfile::tempdir().unwrap();
    let platform = Platform::start(directory.path(), &[]);
    let mut bundle = webhook_to_file();
    let config = json!({"path": "/shop/orders/", "api_key": "a key that senders know"});
    bundle["sources"][0] = json!({"id": "hook", "type": "grpc", "config": config});
    platform.run(&bundle);
    let send = |key: Value| {
        let body = json!({"payload": r#"{"total": 12.50}"#, "api_key": key});
        platform.call("POST", PUBLISH, &body)
    };
    for wrong in [json!("guessed"), json!("two\nlines"), Value::Null] {
        let refused = send(wrong);
        assert_eq!(refused.status, 422, "{}", text(&refused.body));
        assert_eq!(refused.json()["errors"][0]["pointer"], "/api_key");
    }
    let taken = send(config["api_key"].clone());
    assert_eq!(taken.status, 200, "{}", text(&taken.body));
    assert!(taken.json()["id"].as_str().is_some_and(|id| !id.is_empty()));
    let file = directory.path().join("out.ndjson");
    wait_for("it alone is delivered", || {
        (lines(&file) == [r#"{"total": 12.50}"#]).then_some(())
    });

    let stopped = platform.call("POST", "/api/workflows/orders/stop", &json!({}));
    assert_eq!(stopped.status, 200);
    wait_for("the stop is named", || {
        let refused = send(config["api_key"].clone());
        (refused.status == 503 && text(&refused.body).contains("is stopped")).then_some(())
    });
    let other = json!({"id": "other", "type": "generator", "config": {}});
    assert_eq!(platform.call("POST", "/api/sources", &other).status, 201);
    let refused = platform.call(
        "POST",
        "/api/sources/other/publish",
        &json!({"payload": "1"}),
    );
    assert_eq!(refused.status, 409);
    platform.node.stop();
}

#[test]
fn i1_webhook_and_graphql_take_it_where_senders_have_an_address_of_their_own() {
    const PROOF: &str = "what senders know, and nobody else";
    let query = r#"{"query":"mutation { test }"}"#;
    for (kind, path, proof, payload) in [
        ("webhook", "/api/webhooks/shop/", "secret", r#"{"n": 1.0}"#),
        ("graphql", "shop", "api_key", query),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let platform = Platform::start(directory.path(), &["--ingress-listen=127.0.0.1:0"]);
        let mut bundle = webhook_to_file();
        let config = json!({"path": path, proof: PROOF});
        bundle["sources"][0] = json!({"id": "hook", "type": kind, "config": config});
        platform.run(&bundle);
        let send = |given| {
            let body = json!({"payload": payload, proof: given});
            platform.call("POST", PUBLISH, &body)
        };
        let refused = send("guessed");
        assert_eq!(refused.status, 422, "{}", text(&refused.body));
        assert_eq!(refused.json()["errors"][0]["pointer"], format!("/{proof}"));
        let taken = send(PROOF);
        assert_eq!(taken.status, 200, "{}", text(&taken.body));
        let file = directory.path().join("out.ndjson");
        wait_for("it alone is delivered", || {
            (lines(&file) == [payload]).then_some(())
        });

        let told = platform.call("GET", "/api/sources/hook/address", &Value::Null);
        let told = told.json();
        let address = format!("{}:{}", told["host"].as_str().unwrap(), told["port"]);
        let address: SocketAddr = address.parse().unwrap();
        let below = if kind == "webhook" { "webhooks" } else { kind };
        let path = format!("/api/{below}/shop");
        let unsigned = |at| call(at, "", "POST", &path, &json!({})).status;
        assert_eq!(unsigned(address), 401);
        assert_eq!(unsigned(platform.node.address), 404);
        platform.node.stop();
    }
}
