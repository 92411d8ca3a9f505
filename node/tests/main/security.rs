//! Requests that a node with a metadata store must reject, and data that it must not expose.

use std::fs;

use serde_json::{Value, json};

use crate::{
    documents::{lines, webhook_to_file},
    http::TestHttpClient,
    platform::{TestPlatform, call, post},
    process::{text, wait_for},
};

const STORE_KEY: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";

/// Returns a workflow from a signed webhook to a file.
fn signed_webhook_to_file() -> Value {
    let mut bundle = webhook_to_file();
    bundle["sources"][0]["config"]["secret"] = json!("a secret of the sender");
    bundle
}

#[test]
fn testing_webhook_does_not_close_running_one() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&webhook_to_file());
    let address = platform.node.address;
    let source = json!({"id": "hook", "type": "webhook", "config": {"path": "in"}});
    for (path, body) in [
        ("/api/sources/hook/test", &json!({})),
        ("/api/sources/test", &source),
    ] {
        assert_eq!(post(address, "in", b"before"), 200);
        let tested = platform.call("POST", path, body);
        assert_eq!(tested.status, 200, "{path}: {}", text(&tested.body));
        assert_eq!(tested.json()["ok"], true, "{path}");
        assert_eq!(post(address, "in", b"after"), 200);
    }
    wait_for("all four messages", || {
        (lines(&directory.path().join("out.ndjson")).len() == 4).then_some(())
    });
    platform.node.stop();
}

#[test]
fn store_key_is_not_accepted_as_credential() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &["--store-key", STORE_KEY]);
    let address = platform.node.address;
    for token in [STORE_KEY, &format!("hmd_{STORE_KEY}")] {
        let response = call(address, token, "GET", "/api/workers", &Value::Null);
        assert_eq!(response.status, 401, "{}", text(&response.body));
    }
    let mut client = TestHttpClient::connect(address).unwrap();
    let header =
        format!("x-worker-registration-token: {STORE_KEY}\r\ncontent-type: application/json\r\n");
    let response = client.request("POST", "/api/workers", &header, b"{\"id\":\"w\"}");
    assert_eq!(response.unwrap().status, 401);
    platform.node.stop();
}

#[test]
fn unsigned_request_body_is_never_stored() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&signed_webhook_to_file());
    let body = b"a body that nobody has signed";
    let unsigned = post(platform.node.address, "in", body);
    assert_eq!(unsigned, 401);
    let mut client = TestHttpClient::connect(platform.node.address).unwrap();
    let signature = format!("x-hub-signature-256: sha256={}\r\n", "0".repeat(64));
    let forged = client.post("in", &signature, body).unwrap();
    assert_eq!(forged.status, 401);
    drop(client);
    platform.node.stop();
    assert!(lines(&directory.path().join("out.ndjson")).is_empty());
    for file in crate::platform::list_files(directory.path()) {
        let bytes = fs::read(&file).unwrap();
        let has_body = bytes.windows(body.len()).any(|window| window == body);
        assert!(!has_body, "{}", file.display());
    }
}

#[test]
fn rejects_wasm_and_sql_transformation_steps() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    for node in [
        json!({"id": "bad", "type": "transformation", "config": {"transType": "wasm", "wasmURL": "http://127.0.0.1:1/x"}}),
        json!({"id": "bad", "type": "transformation", "config": {"transType": "sql", "query": "DROP TABLE x"}}),
        json!({"id": "bad", "type": "wasm", "config": {}}),
    ] {
        let mut bundle = webhook_to_file();
        let nodes = bundle["workflow"]["nodes"].as_array_mut();
        nodes.unwrap().push(node.clone());
        let created = platform.call("POST", "/api/workflows/import", &bundle);
        assert_eq!(created.status, 422, "{node}: {}", text(&created.body));
        let pointer = created.json()["errors"][0]["pointer"].to_string();
        assert!(pointer.contains("/nodes/2"), "{node}: {pointer}");
    }
    platform.node.stop();
}

#[test]
fn messages_do_not_cause_metadata_store_writes() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&webhook_to_file());
    // An object's version is the sequence number of the write that created it.
    let write = |id: &str| -> u64 {
        let source = json!({"id": id, "type": "webhook", "config": {"path": id}});
        let created = platform.call("POST", "/api/sources", &source);
        let etag = created.json()["etag"]
            .as_str()
            .map(|etag| etag.trim_matches('"').to_owned());
        etag.and_then(|etag| etag.parse().ok())
            .unwrap_or_else(|| panic!("{}", text(&created.body)))
    };
    let before = write("before");
    for number in 0..500 {
        let status = post(platform.node.address, "in", format!("{number}").as_bytes());
        assert_eq!(status, 200);
    }
    wait_for("all messages", || {
        (lines(&directory.path().join("out.ndjson")).len() == 500).then_some(())
    });
    // Allow for lease renewals, worker heartbeats and one status update per second.
    let writes = write("after") - before;
    assert!(writes < 100, "{writes} writes for 500 messages");
    platform.node.stop();
}

#[test]
fn generated_worker_token_registers_a_worker_and_nothing_else() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let generated = std::fs::read_to_string(directory.path().join("data/worker.token")).unwrap();

    for (token, method, path, status) in [
        ("", "POST", "/api/workers", 401),
        ("not the generated token", "POST", "/api/workers", 401),
        (generated.trim(), "POST", "/api/workers", 201),
        (generated.trim(), "GET", "/api/workflows", 401),
    ] {
        let headers =
            format!("x-worker-registration-token: {token}\r\ncontent-type: application/json\r\n");
        let response = crate::http::TestHttpClient::connect(platform.node.address)
            .unwrap()
            .request(method, path, &headers, br#"{"id": "w1"}"#)
            .unwrap();
        assert_eq!(response.status, status, "{method} {path}");
    }
}
