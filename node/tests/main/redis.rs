//! Node configuration settings that apply to the `redis` sink.

use hermod_testkit::RedisTestServer;
use serde_json::json;

use crate::{
    documents::directory_with,
    http::TestHttpClient,
    process::{NodeProcess, hermod},
};

#[test]
fn duplicate_message_is_written_once_using_configured_namespace() {
    let server = RedisTestServer::start();
    let directory = directory_with(&json!({
        "workflow": {
            "id": "orders",
            // The repeated request must reach the sink.
            "idempotency": {"enabled": false},
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "posted"},
                {"id": "out", "type": "sink", "ref_id": "stream"}
            ],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}]
        },
        "sources": [{"id": "posted", "type": "webhook", "config": {"path": "in"}}],
        "sinks": [{"id": "stream", "type": "redis",
            "config": {"addr": server.address(), "stream": "orders"}}]
    }));
    let mut command = hermod(directory.path());
    command
        .env("HERMOD_IDEMPOTENCY_NAMESPACE", "shop")
        .env("HERMOD_IDEMPOTENCY_TTL", "1h");
    let node = NodeProcess::start_with_command(command, directory.path(), &["run", "w.json"]);
    let mut client = TestHttpClient::connect(node.address).unwrap();
    // Another body is another message, even with the same ID.
    for body in ["{}", "{}", "{ }"] {
        let response = client.post("in", "Idempotency-Key: k-1\r\n", body.as_bytes());
        assert_eq!(response.unwrap().status, 200);
    }
    let response = client.post("in", "Idempotency-Key: k-2\r\n", b"{}");
    assert_eq!(response.unwrap().status, 200);
    drop(client);
    node.stop();
    assert_eq!(server.cli(&["XLEN", "orders"]), "3");
    let names = server.cli(&["KEYS", "shop:{orders}:orders/stream:*"]);
    let name = names.lines().last().unwrap();
    let ttl: u64 = server.cli(&["TTL", name]).parse().unwrap();
    assert!((3000..=3600).contains(&ttl), "{ttl}");
}
