use std::net::TcpListener;

use serde_json::json;

use crate::{
    documents::{directory_with, lines, webhook_to_file, write},
    http::{TestHttpClient, get, post},
    process::{NodeProcess, run, text},
};

#[test]
fn oversized_body_returns_413_and_next_request_succeeds() {
    let directory = directory_with(&webhook_to_file());
    let node = NodeProcess::run(directory.path(), "w.json");
    let response = post(node.address, "in", &vec![b'x'; 100 << 20]);
    assert_eq!(
        (response.status, response.code().as_str()),
        (413, "HMD-0102")
    );
    assert_eq!(post(node.address, "in", b"small").status, 200);
    node.stop();
    assert_eq!(lines(&directory.path().join("out.ndjson")), ["small"]);
}

#[test]
fn invalid_or_missing_signature_returns_401_without_leaking_secret() {
    let mut document = webhook_to_file();
    document["sources"][0]["config"]["secret"] = json!("hunter2");
    let directory = directory_with(&document);
    let node = NodeProcess::run(directory.path(), "w.json");
    let wrong_signature = format!("X-Hub-Signature-256: sha256={}\r\n", "0".repeat(64));
    for headers in ["", &wrong_signature, "X-Hub-Signature-256: sha256=zz\r\n"] {
        let mut client = TestHttpClient::connect(node.address).unwrap();
        let response = client.post("in", headers, b"the payload").unwrap();
        assert_eq!(
            (response.status, response.code().as_str()),
            (401, "HMD-0104"),
            "{headers}"
        );
        let body = text(&response.body);
        assert!(
            !body.contains("hunter2") && !body.contains("the payload"),
            "{body}"
        );
    }
    // HMAC-SHA256 of `the payload` under `hunter2`, as `openssl dgst -sha256 -hmac` prints it.
    let valid = "X-Hub-Signature-256: \
                 sha256=4b9535794c4a04bf08af534708dd181a91e31051a79f18cb476f99cda53e90d5\r\n";
    let mut client = TestHttpClient::connect(node.address).unwrap();
    assert_eq!(
        client.post("in", valid, b"the payload").unwrap().status,
        200
    );
    drop(client);
    let stderr = node.stderr();
    node.stop();
    assert!(!stderr.contains("hunter2"), "{stderr}");
    assert_eq!(lines(&directory.path().join("out.ndjson")), ["the payload"]);
}

#[test]
fn unknown_path_and_wrong_method_return_problem_details() {
    let directory = directory_with(&webhook_to_file());
    let node = NodeProcess::run(directory.path(), "w.json");
    let unknown_path = post(node.address, "other", b"x");
    assert_eq!(
        (unknown_path.status, unknown_path.code().as_str()),
        (404, "HMD-0100")
    );
    assert_eq!(
        unknown_path.header("content-type"),
        Some("application/problem+json")
    );
    let wrong_method = get(node.address, "/api/webhooks/in");
    assert_eq!(
        (wrong_method.status, wrong_method.code().as_str()),
        (405, "HMD-0101")
    );
    assert_eq!(wrong_method.header("allow"), Some("POST"));
    assert_eq!(get(node.address, "/").status, 404);
    node.stop();
}

#[test]
fn reports_port_in_use() {
    let directory = directory_with(&webhook_to_file());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    let arguments = ["run", "w.json", "--log-format", "text", "--port", &port];
    let output = run(directory.path(), &arguments);
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert!(
        stderr.contains("HMD-0006") && stderr.contains(&port),
        "{stderr}"
    );
}

#[test]
fn rejects_two_workflows_with_same_webhook_path() {
    let directory = tempfile::tempdir().unwrap();
    for id in ["one", "two"] {
        let mut document = webhook_to_file();
        document["workflow"]["id"] = json!(id);
        write(directory.path(), &format!("{id}.json"), &document);
    }
    let arguments = [
        "--mode=standalone",
        "--workflows",
        ".",
        "--port",
        "0",
        "--log-format",
        "text",
    ];
    let output = run(directory.path(), &arguments);
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    for fragment in ["HMD-0016", "`one`", "`two`", "`in`"] {
        assert!(stderr.contains(fragment), "{fragment} in {stderr}");
    }
}
