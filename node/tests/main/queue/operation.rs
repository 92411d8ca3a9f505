//! What an operator does with a queue on a server, and what happens to it there.

use std::net::SocketAddr;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{SECRET, send, workflow};
use crate::{
    http::{TestHttpClient, TestHttpResponse},
    platform::TestPlatform,
    platform::alert_rules::{AlertState, QUEUE_ALERTS, wait_for_alerts},
    process::{text, wait_for},
};

fn start(workflow: &Value) -> (TempDir, TestPlatform) {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let imported = platform.call("POST", "/api/workflows/import", workflow);
    assert_eq!(imported.status, 201, "{}", text(&imported.body));

    wait_for("a worker", || {
        (platform.call("POST", "/api/workflows/orders/start", &json!({}))).status == 200
    });
    wait_for("the workflow to run", || {
        status(&platform)["state"] == "running"
    });
    (directory, platform)
}

fn status(platform: &TestPlatform) -> Value {
    (platform.call("GET", "/api/workflows/orders/status", &Value::Null)).json()
}

pub(crate) fn call_at(
    address: SocketAddr,
    path: &str,
    secret: &str,
    action: &str,
    mut input: Value,
) -> TestHttpResponse {
    if input["QueueUrl"].is_null() {
        input["QueueUrl"] = "orders".into();
    }
    let headers = format!("authorization: Bearer {secret}\r\nx-amz-target: AmazonSQS.{action}\r\n");
    let mut client = TestHttpClient::connect(address).unwrap();
    (client.request("POST", path, &headers, input.to_string().as_bytes())).unwrap()
}

fn call(platform: &TestPlatform, action: &str, input: Value) -> TestHttpResponse {
    call_at(platform.node.address, "/", SECRET, action, input)
}

fn receive(platform: &TestPlatform) -> Value {
    let input = json!({"MaxNumberOfMessages": 10, "WaitTimeSeconds": 20});
    call(platform, "ReceiveMessage", input).json()["Messages"].take()
}

fn metrics(platform: &TestPlatform) -> String {
    text(&platform.call("GET", "/metrics", &Value::Null).body)
}

#[test]
fn i10_both_secrets_open_a_queue_and_refusals_show() {
    let mut workflow = workflow();
    workflow["sink"]["previous_secret"] = "the secret before".into();
    let (_directory, platform) = start(&workflow);
    let list = |path, secret| call_at(platform.node.address, path, secret, "ListQueues", json!({}));

    for (path, secret, url) in [
        ("/", SECRET, "http://x/000000000000/orders"),
        (
            "/123456789012/orders",
            "the secret before",
            "http://x/000000000000/orders",
        ),
        ("/api/queues", SECRET, "http://x/api/queues/orders"),
    ] {
        assert_eq!(list(path, secret).json()["QueueUrls"], json!([url]));
    }
    assert_eq!(list("/api/workflows", SECRET).status, 401);

    assert_eq!(list("/", "wrong").status, 403);
    assert_eq!(call(&platform, "PurgeQueue", json!({})).status, 403);
    for code in ["SignatureDoesNotMatch", "AccessDeniedException"] {
        let series = format!("hermod_queue_refusals_total{{code=\"{code}\"}} 1");
        assert!(metrics(&platform).contains(&series), "{series}");
    }
    wait_for("the log line", || {
        (platform.node.stderr()).contains("refused a request to a queue")
    });
}

#[test]
fn i3_a_purge_is_an_audited_skip() {
    let mut workflow = workflow();
    workflow["sink"]["allow_purge"] = true.into();
    let (directory, mut platform) = start(&workflow);
    for version in 1..4 {
        send(platform.node.address, version);
    }
    receive(&platform);

    assert_eq!(call(&platform, "PurgeQueue", json!({})).status, 200);
    platform.restart(directory.path());
    let body = send(platform.node.address, 4);

    assert_eq!(receive(&platform)[0]["Body"], body);
    let audit = platform.call("GET", "/api/audit?action=sink.skip", &Value::Null);
    assert!(text(&audit.body).contains("purged_queue"));
}

#[test]
fn i3_what_a_queue_drops_for_its_age_is_counted_and_raises_an_alert() {
    let mut workflow = workflow();
    workflow["sink"]["max_age_ms"] = 1_000.into();
    let (_directory, platform) = start(&workflow);
    for version in 1..4 {
        send(platform.node.address, version);
    }

    wait_for("the count", || {
        let metrics = metrics(&platform);
        let mut lines = metrics.lines();
        lines.any(|line| line.starts_with("hermod_queue_dropped_messages") && line.ends_with(" 3"))
    });
    wait_for_alerts(&QUEUE_ALERTS, AlertState::Firing, || {
        platform.call("GET", "/api/alerts", &Value::Null).json()
    });
    assert_eq!(
        call(&platform, "ReceiveMessage", json!({})).json(),
        json!({})
    );
}

#[test]
fn i13_a_failed_workflow_hands_out_what_its_queue_has() {
    let mut workflow = workflow();
    let queue = workflow.as_object_mut().unwrap().remove("sink").unwrap();
    workflow["sinks"] =
        json!({"queue": queue, "copy": {"type": "file", "filename": "copy.ndjson"}});
    workflow["schema_type"] = "json".into();
    workflow["schema"] = json!({"properties": {"version": {"maximum": 3}}})
        .to_string()
        .into();
    workflow["schema_drift"] = "halt".into();
    let (_directory, platform) = start(&workflow);
    let bodies = [1, 2, 3, 4].map(|version| send(platform.node.address, version));
    wait_for("the failure", || status(&platform)["state"] == "failed");

    for body in &bodies[..3] {
        let message = receive(&platform)[0].take();
        assert_eq!(message["Body"], *body);
        let input = json!({"ReceiptHandle": message["ReceiptHandle"]});
        assert_eq!(call(&platform, "DeleteMessage", input).status, 200);
    }
    let empty = call(&platform, "ReceiveMessage", json!({"WaitTimeSeconds": 1}));
    assert_eq!(empty.json(), json!({}));
}

#[test]
fn a_fifo_queue_of_edition_3_has_runs_and_a_bad_entry_fails_only_itself() {
    for (edition, run) in [(2, 1), (3, 2)] {
        let mut workflow = workflow();
        workflow["edition"] = edition.into();
        workflow["sink"]["name"] = "orders.fifo".into();
        let (_directory, node) = super::start(&workflow);
        send(node.address, 1);
        let call = |action: &str, mut input: Value| {
            input["QueueUrl"] = "orders.fifo".into();
            call_at(node.address, "/", SECRET, action, input).json()
        };

        let input = json!({"MaxNumberOfMessages": 10, "WaitTimeSeconds": 20});
        let first = call("ReceiveMessage", input.clone())["Messages"][0].take();
        send(node.address, 2);
        send(node.address, 3);
        let entries = [-1, 600].map(|seconds| {
            json!({"Id": seconds.to_string(), "ReceiptHandle": first["ReceiptHandle"], "VisibilityTimeout": seconds})
        });
        let result = call("ChangeMessageVisibilityBatch", json!({"Entries": entries}));
        assert_eq!(result["Successful"], json!([{"Id": "600"}]));
        assert_eq!(result["Failed"][0]["Code"], "InvalidParameterValue");

        call(
            "DeleteMessage",
            json!({"ReceiptHandle": first["ReceiptHandle"]}),
        );
        assert_eq!(
            call("ReceiveMessage", input)["Messages"]
                .as_array()
                .unwrap()
                .len(),
            run
        );
    }
}
