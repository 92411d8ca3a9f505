//! Request variations produced by real clients and proxies.

use std::path::Path;

use serde_json::{Value, json};

use crate::{
    documents::{directory_with, lines, webhook_to_file},
    http::{TestHttpClient, get, post},
    process::{NodeProcess, run_json, text, wait_for},
};

/// `{"n":2}` compressed with `gzip`.
const GZIPPED_BODY: [u8; 27] = [
    31, 139, 8, 0, 0, 0, 0, 0, 2, 3, 171, 86, 202, 83, 178, 50, 170, 5, 0, 189, 104, 102, 255, 7,
    0, 0, 0,
];

/// Returns a webhook workflow with a filter step that parses each message.
fn webhook_with_filter() -> Value {
    let mut document = webhook_to_file();
    let workflow = &mut document["workflow"];
    let config = json!({"field": "n", "operator": "exists"});
    workflow["nodes"]
        .as_array_mut()
        .unwrap()
        .push(json!({"id": "f", "type": "filter", "config": config}));
    workflow["edges"] =
        json!([{"source_id": "in", "target_id": "f"}, {"source_id": "f", "target_id": "out"}]);
    document
}

fn send(node: &NodeProcess, headers: &str, body: &[u8]) -> u16 {
    let mut client = TestHttpClient::connect(node.address).unwrap();
    client.post("in", headers, body).unwrap().status
}

fn wait_for_lines(directory: &Path, count: usize) -> Vec<String> {
    let out = directory.join("out.ndjson");
    wait_for("the sent messages", || {
        (lines(&out).len() >= count).then(|| lines(&out))
    })
}

#[test]
fn accepts_gzip_and_utf16_bodies() {
    let directory = directory_with(&webhook_with_filter());
    let node = NodeProcess::run(directory.path(), "w.json");
    assert_eq!(
        send(&node, "content-encoding: gzip\r\n", &GZIPPED_BODY),
        200
    );
    let utf16: Vec<u8> = "{\"n\":3}"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    let charset = "content-type: application/json; charset=utf-16\r\n";
    assert_eq!(send(&node, charset, &utf16), 200);
    assert_eq!(send(&node, "content-encoding: br\r\n", b"x"), 415);
    assert_eq!(
        wait_for_lines(directory.path(), 2),
        ["{\"n\":2}", "{\"n\":3}"]
    );
    node.stop();
}

#[test]
fn ignores_redundant_slashes_in_path() {
    let directory = directory_with(&webhook_to_file());
    let node = NodeProcess::run(directory.path(), "w.json");
    for path in [
        "/api/webhooks/in/",
        "//api/webhooks//in",
        "/api/webhooks/%69n%2F",
    ] {
        let mut client = TestHttpClient::connect(node.address).unwrap();
        let response = client.request("POST", path, "", b"x").unwrap();
        assert_eq!(response.status, 200, "{path}");
    }
    assert_eq!(get(node.address, "/readyz/").json()["status"], "ok");
    node.stop();
}

#[test]
fn deeply_nested_json_is_rejected_and_does_not_block_workflow_as_text() {
    let directory = directory_with(&webhook_with_filter());
    let node = NodeProcess::run(directory.path(), "w.json");
    for levels in [10_000, 200_000] {
        let deeply_nested = [vec![b'['; levels], vec![b']'; levels]].concat();
        let rejected = post(node.address, "in", &deeply_nested);
        assert_eq!((rejected.status, &*rejected.code()), (400, "HMD-0105"));
        let detail = rejected.json()["detail"].to_string();
        assert!(detail.contains("127 levels"), "{detail}");
        // As plain text the same body is accepted, but the filter cannot parse it.
        assert_eq!(
            send(&node, "content-type: text/plain\r\n", &deeply_nested),
            200
        );
    }
    node.stop();
    let node = NodeProcess::run(directory.path(), "w.json");
    assert_eq!(post(node.address, "in", b"{\"n\":1}").status, 200);
    assert_eq!(wait_for_lines(directory.path(), 1), ["{\"n\":1}"]);
    node.stop();
    let dead_letters = run_json(directory.path(), &["dlq", "list", "--output", "json"]);
    assert_eq!(dead_letters["open"], 2, "{dead_letters}");
    assert!(
        dead_letters["letters"][0]["reason"]
            .to_string()
            .contains("not JSON")
    );
    assert!(!text(dead_letters.to_string().as_bytes()).contains("[[[["));
}
