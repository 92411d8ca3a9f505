//! Remote buffers: acknowledged messages survive the loss of the node and its disk.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use hermod_testkit::{NatsTestServer, is_long_run};
use serde_json::{Value, json};

use crate::{
    documents::{directory_with, lines, lock_sink_file, missing},
    http::{TestHttpClient, post},
    process::{NodeProcess, wait_for},
    queue,
};

fn document(server: &NatsTestServer) -> Value {
    json!({
        "workflow": {
            "id": "orders",
            "acknowledge": "replicated",
            "buffer": {"type": "nats", "sink_id": "events"},
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "posted"},
                {"id": "out", "type": "sink", "ref_id": "file"}],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}]},
        "sources": [{"id": "posted", "type": "webhook", "config": {"path": "orders"}}],
        "sinks": [
            {"id": "file", "type": "file", "config": {"filename": "orders.ndjson"}},
            {"id": "events", "type": "nats",
                "config": {"url": server.url(), "subject": "hermod.buffer"}}]
    })
}

/// Posts messages and returns the lines expected in the output.
fn post_messages(node: &NodeProcess, round: usize) -> BTreeSet<String> {
    let lines = (0..20).map(|n| format!("{{\"round\":{round},\"n\":{n}}}"));
    let lines: BTreeSet<String> = lines.collect();
    for line in &lines {
        assert_eq!(post(node.address, "orders", line.as_bytes()).status, 200);
    }
    lines
}

fn wait_for_delivery(file: &Path, expected: &BTreeSet<String>) {
    wait_for("all messages", || {
        missing(file, expected).is_empty().then_some(())
    });
}

#[test]
fn i1_acknowledged_messages_survive_loss_of_node_and_disk() {
    let server = NatsTestServer::start();
    let directory = directory_with(&document(&server));
    let file = directory.path().join("orders.ndjson");
    let mut expected = BTreeSet::new();
    for round in 0..3 {
        // Block the sink so that nothing is delivered before the node is killed.
        let lock = lock_sink_file(&file);
        let mut node = NodeProcess::run(directory.path(), "w.json");
        expected.extend(post_messages(&node, round));
        node.kill();
        fs::remove_dir_all(directory.path().join("data")).unwrap();
        drop(lock);
        let node = NodeProcess::run(directory.path(), "w.json");
        wait_for_delivery(&file, &expected);
        node.stop();
        assert_eq!(lines(&file).len(), 20 * (round + 1));
    }
}

#[test]
fn i9_postponed_message_survives_the_compaction_of_a_remote_buffer() {
    let server = NatsTestServer::start();
    let mut document = document(&server);
    document["sources"][0]["config"]["key_field"] = "key".into();
    let config = json!({"name": "orders", "secret": queue::SECRET, "max_backlog_bytes": 2_000_000});
    document["sinks"][0] = json!({"id": "file", "type": "queue", "config": config});
    let directory = directory_with(&document);
    let call = |node: &NodeProcess, action: &str, input: Value| {
        let response = queue::call_at(node.address, "/", queue::SECRET, action, input);
        assert_eq!(response.status, 200);
        response.json()
    };
    let pass = |node: &NodeProcess, body: &Value| {
        let body = body.to_string();
        assert_eq!(post(node.address, "orders", body.as_bytes()).status, 200);
        let options = json!({"WaitTimeSeconds": 20, "VisibilityTimeout": 3600});
        call(node, "ReceiveMessage", options)["Messages"][0].take()
    };

    let arguments = [
        "run",
        "w.json",
        "--log=info,hermod_engine::buffer::compaction=debug",
    ];
    let mut node = NodeProcess::start(directory.path(), &arguments);
    let postponed = pass(&node, &json!({"key": "postponed"}));
    // The long form fills several segments.
    for round in 0..if is_long_run() { 80 } else { 3 } {
        let message = pass(
            &node,
            &json!({"key": "other", "text": "x".repeat(1_020_000)}),
        );
        let receipt = json!({"ReceiptHandle": message["ReceiptHandle"]});
        call(&node, "DeleteMessage", receipt);
        wait_for("a compaction", || {
            node.stderr().matches("compacted the buffer").count() > round
        });
    }
    wait_for("the stream to be trimmed", || {
        let usage = queue::output_of(Command::new("du").arg("-sm").arg(server.folder()));
        usage.split('\t').next().unwrap().parse::<u64>().unwrap() < 60
    });
    node.kill();
    fs::remove_dir_all(directory.path().join("data")).unwrap();

    let node = NodeProcess::run(directory.path(), "w.json");
    let release = json!({"ReceiptHandle": postponed["ReceiptHandle"], "VisibilityTimeout": 0});
    call(&node, "ChangeMessageVisibility", release);
    let options = json!({"WaitTimeSeconds": 20, "MaxNumberOfMessages": 10});
    let repeated = call(&node, "ReceiveMessage", options)["Messages"].take();
    assert_eq!(repeated.as_array().unwrap().len(), 1);
    assert_eq!(repeated[0]["Body"], postponed["Body"]);
}

#[test]
fn i13_postponed_messages_of_a_remote_buffer_leave_memory() {
    let server = NatsTestServer::start();
    let mut document = document(&server);
    document["sources"][0]["config"]["key_field"] = "key".into();
    let config = json!({"name": "orders", "secret": queue::SECRET});
    document["sinks"][0] = json!({"id": "file", "type": "queue", "config": config});
    let directory = directory_with(&document);
    let node = NodeProcess::run(directory.path(), "w.json");
    let call = |action: &str, input: Value| {
        queue::call_at(node.address, "/", queue::SECRET, action, input).json()
    };
    let receive = || {
        let options = json!({"WaitTimeSeconds": 20, "VisibilityTimeout": 3600});
        call("ReceiveMessage", options)["Messages"][0].take()
    };

    // They are more than the 16 MiB that a sink keeps in memory.
    let body = |key: usize| json!({"key": key, "text": "x".repeat(1_000_000)}).to_string();
    let postponed = Vec::from_iter((0..20).map(|key| {
        assert_eq!(
            post(node.address, "orders", body(key).as_bytes()).status,
            200
        );
        let mut message = receive();
        assert!(message["Body"] == body(key), "message {key} is missing");
        message["ReceiptHandle"].take()
    }));

    let release = json!({"ReceiptHandle": postponed[0], "VisibilityTimeout": 0});
    call("ChangeMessageVisibility", release);
    assert!(receive()["Body"] == body(0), "message 0 has changed");
}

#[test]
fn remote_buffer_outage_delays_response_without_data_loss() {
    let mut server = NatsTestServer::start();
    let directory = directory_with(&document(&server));
    let file = directory.path().join("orders.ndjson");
    let node = NodeProcess::run(directory.path(), "w.json");
    let mut expected = post_messages(&node, 0);
    server.kill();
    let address = node.address;
    let pending_post = std::thread::spawn(move || post(address, "orders", b"{}"));
    node.wait_for_log("the remote buffer is unreachable; ingest is paused until it recovers");
    assert!(!pending_post.is_finished());
    server.restart();
    assert_eq!(pending_post.join().unwrap().status, 200);
    expected.insert("{}".to_owned());
    wait_for_delivery(&file, &expected);
    node.stop();
}

/// The backlog spans several segments. The next owner starts with only the newest and fetches the
/// others from the remote buffer during delivery.
#[test]
#[ignore = "long: a rarer case, with several restarts"]
fn i1_node_without_local_data_delivers_long_backlog() {
    let server = NatsTestServer::start();
    let directory = directory_with(&document(&server));
    let file = directory.path().join("orders.ndjson");
    let lock = lock_sink_file(&file);
    let mut node = NodeProcess::run(directory.path(), "w.json");
    let padding = "x".repeat(500_000);
    let lines = (0..100).map(|n| format!("{{\"n\":{n},\"padding\":\"{padding}\"}}"));
    let expected: BTreeSet<String> = lines.collect();
    for line in &expected {
        assert_eq!(post(node.address, "orders", line.as_bytes()).status, 200);
    }
    node.kill();
    fs::remove_dir_all(directory.path().join("data")).unwrap();
    drop(lock);
    let node = NodeProcess::run(directory.path(), "w.json");
    wait_for_delivery(&file, &expected);
    node.stop();
    assert_eq!(crate::documents::lines(&file).len(), 100);
}

#[test]
fn idempotency_keys_survive_loss_of_node_and_disk() {
    let server = NatsTestServer::start();
    let directory = directory_with(&document(&server));
    let file = directory.path().join("orders.ndjson");
    let post_with_key = |node: &NodeProcess, key: &str| {
        let mut client = TestHttpClient::connect(node.address).unwrap();
        let header = format!("Idempotency-Key: {key}\r\n");
        let response = client.post("orders", &header, format!("\"{key}\"").as_bytes());
        assert_eq!(response.unwrap().status, 200);
    };
    let lock = lock_sink_file(&file);
    let mut node = NodeProcess::run(directory.path(), "w.json");
    post_with_key(&node, "a");
    node.kill();
    fs::remove_dir_all(directory.path().join("data")).unwrap();
    drop(lock);
    let node = NodeProcess::run(directory.path(), "w.json");
    post_with_key(&node, "a");
    post_with_key(&node, "b");
    wait_for_delivery(&file, &BTreeSet::from(["\"b\"".to_owned()]));
    node.stop();
    assert_eq!(lines(&file), ["\"a\"", "\"b\""]);
}
