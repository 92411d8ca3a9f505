//! Tests that a node answers a repeated push request without storing it again.

use serde_json::json;

use crate::{
    documents::{directory_with, webhook_to_file},
    http::{TestHttpClient, get},
    process::{NodeProcess, text, wait_for},
};

#[test]
fn repeat_gets_the_first_answer_and_has_no_effect_after_a_restart() {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["idempotency"] = json!({"window": "2h", "id_field": "event"});
    let directory = directory_with(&bundle);
    let requests = [
        ("Idempotency-Key: k\r\n", r#"{"version":1}"#, "k"),
        ("Idempotency-Key: k\r\n", r#"{"version":2}"#, "k"),
        ("", r#"{"event":"e-1"}"#, "e-1"),
    ];
    for repeats in [3, 6] {
        let node = NodeProcess::start(directory.path(), &["run", "w.json"]);
        let mut client = TestHttpClient::connect(node.address).unwrap();
        for (headers, body, id) in requests.iter().chain(&requests) {
            let response = client.post("in", headers, body.as_bytes()).unwrap();
            assert_eq!((response.status, response.json()), (200, json!({"id": id})));
        }
        for (name, value) in [
            ("repeats_total", repeats),
            ("stored_keys", 3),
            ("window_seconds", 7200),
        ] {
            let line = format!("hermod_idempotency_{name}{{workflow_id=\"orders\"}} {value}\n");
            wait_for(&line, || {
                text(&get(node.address, "/metrics").body).contains(&line)
            });
        }
        drop(client);
        node.stop();
    }
    let written = std::fs::read_to_string(directory.path().join("out.ndjson")).unwrap();
    assert_eq!(written.lines().count(), 3, "{written}");
    assert!(!written.contains("_hermod_"), "{written}");
}
