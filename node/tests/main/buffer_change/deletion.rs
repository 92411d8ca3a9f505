//! A deleted workflow leaves nothing to a later one with its ID.

use std::io::Write as _;

use hermod_testkit::{KafkaTestBroker, NatsTestServer, PostgresTestServer};
use serde_json::{Value, json};

use super::{WORKFLOW, start_platform, with_buffer, with_nats};
use crate::{
    documents::{directory_with, lines, lock_sink_file},
    http::{self, TestHttpClient},
    platform::{TestPlatform, post},
    process::{NodeProcess, run_json, text, wait_for},
};

fn post_keyed(platform: &TestPlatform, body: &str) {
    let mut client = TestHttpClient::connect(platform.node.address).unwrap();
    let response = client.post("in", "Idempotency-Key: k\r\n", body.as_bytes());
    assert_eq!(response.unwrap().status, 200);
}

fn discard(platform: &TestPlatform) {
    platform.stop_workflow("orders");
    assert_eq!(platform.delete("?discard=true"), 204);
    let metrics = text(&http::get(platform.node.address, "/metrics").body);
    let mut series = metrics
        .lines()
        .filter(|line| line.starts_with("hermod_engine"));
    assert_eq!(series.find(|line| line.contains("\"orders\"")), None);
}

/// Discards a backlog and an idempotency key, and creates the workflow again after `in_between`.
fn check_namesake(bundle: &Value, in_between: impl FnOnce(&TestPlatform)) {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut platform = start_platform(directory);
    platform.run(bundle);
    platform.send_to_paused_sink("discarded");
    post_keyed(&platform, "discarded too");
    discard(&platform);
    assert_eq!(
        run_json(directory, &["backlog", "list", "--output=json"]),
        json!([])
    );
    in_between(&platform);

    // After the restart, the tombstone is applied again, and must spare the new backlog.
    platform.expect_start(bundle);
    platform.send_to_paused_sink("1");
    post_keyed(&platform, "2");
    platform.restart(directory);
    platform.resume_and_expect(directory, &["1", "2"]);
}

fn wait_until_emptied(platform: &TestPlatform) {
    platform
        .node
        .wait_for_log("emptied the remote buffer of a deleted workflow");
}

#[test]
fn discarded_file_buffer_is_not_delivered() {
    check_namesake(&with_buffer("file"), |_| {});
}

#[test]
fn discarded_nats_buffer_is_emptied() {
    let server = NatsTestServer::start();
    check_namesake(&with_nats(&server.url()), wait_until_emptied);
}

#[test]
#[ignore = "long: repeats a scenario with another buffer"]
fn discarded_kafka_buffer_is_emptied() {
    let broker = KafkaTestBroker::start();
    let mut bundle = with_nats("");
    bundle["workflow"]["buffer"]["type"] = "kafka".into();
    bundle["sinks"][1]["type"] = "kafka".into();
    bundle["sinks"][1]["config"] = json!({"brokers": [broker.address()], "topic": "buffer"});
    check_namesake(&bundle, wait_until_emptied);
}

#[test]
#[ignore = "long: waits for a server that is down"]
fn remote_buffer_that_could_not_be_emptied_is_not_delivered() {
    let mut server = NatsTestServer::start();
    let bundle = with_nats(&server.url());
    let directory = tempfile::tempdir().unwrap();
    let platform = start_platform(directory.path());
    platform.run(&bundle);
    platform.send_to_paused_sink("discarded");
    platform.stop_workflow("orders");
    server.kill();
    discard(&platform);
    platform.expect_start(&with_buffer("file"));

    server.restart();
    platform.expect_start(&bundle);
    platform.send_to_paused_sink("1");
    platform.resume_and_expect(directory.path(), &["1"]);
}

#[test]
fn i3_namesake_loses_nothing_to_the_committed_offset_in_the_target() {
    let database = PostgresTestServer::start();
    let mut bundle = with_buffer("file");
    bundle["sinks"][0]["type"] = "postgres".into();
    bundle["sinks"][0]["config"] = json!({"connection_string": database.url(), "table": "events"});
    let directory = tempfile::tempdir().unwrap();
    let platform = start_platform(directory.path());

    for count in ["1", "2"] {
        platform.expect_start(&bundle);
        assert_eq!(post(platform.node.address, "in", b"{}"), 200);
        wait_for("the row", || {
            database.psql("SELECT to_regclass('events')").trim() == "events"
                && database.psql("SELECT count(*) FROM events").trim() == count
        });
        discard(&platform);
    }
}

#[test]
fn discarded_dead_letters_do_not_return_from_the_dead_letter_sink() {
    let mut bundle = with_buffer("ring");
    bundle["workflow"]["dead_letter_sink_id"] = "copies".into();
    bundle["workflow"]["prioritize_dlq"] = true.into();
    let copies = json!({"id": "copies", "type": "file", "config": {"filename": "copies.ndjson"}});
    bundle["sinks"].as_array_mut().unwrap().push(copies);
    let mut rejecting = bundle.clone();
    rejecting["sinks"][0]["config"] =
        json!({"filename": "out.csv", "format": "csv", "columns": ["id"]});
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let platform = start_platform(directory);
    platform.run(&rejecting);
    assert_eq!(post(platform.node.address, "in", b"no row"), 200);
    wait_for("the copy", || {
        lines(&directory.join("copies.ndjson")).len() == 1
    });
    discard(&platform);

    platform.expect_start(&bundle);
    assert_eq!(post(platform.node.address, "in", b"1"), 200);
    assert_eq!(lines(&directory.join("out.ndjson")), ["1"]);
    let workflow = platform.call("GET", WORKFLOW, &Value::Null).json();
    assert_eq!(workflow["status"]["dead_letters"], 0);
}

#[test]
fn i6_backlog_without_a_workflow_is_listed_and_kept() {
    let directory = directory_with(&with_buffer("file"));
    let directory = directory.path();
    let _lock = lock_sink_file(&directory.join("out.ndjson"));
    let mut node = NodeProcess::run(directory, "w.json");
    assert_eq!(post(node.address, "in", b"1"), 200);
    node.kill();

    let _platform = start_platform(directory);
    let backlog = &run_json(directory, &["backlog", "list", "--output=json"])[0];
    assert_eq!(backlog["messages"], 1);
    assert_eq!(backlog["workflow_exists"], false);
    run_json(
        directory,
        &[
            "backlog",
            "discard",
            "--output=json",
            backlog["stream"].as_str().unwrap(),
        ],
    );
    assert_eq!(
        run_json(directory, &["backlog", "list", "--output=json"]),
        json!([])
    );
}

#[test]
fn namesake_continues_from_the_position_unless_it_was_discarded() {
    let directory = tempfile::tempdir().unwrap();
    let input = directory.path().join("in.ndjson");
    let output = directory.path().join("out.ndjson");
    let mut bundle = with_buffer("file");
    bundle["sources"][0]["type"] = "file".into();
    bundle["sources"][0]["config"] = json!({"local_path": input, "format": "ndjson"});
    let platform = start_platform(directory.path());

    let mut file = std::fs::File::create(&input).unwrap();
    for (number, total, query) in [(1, 1, ""), (2, 2, "?discard=true"), (3, 5, "")] {
        let row = json!({"n": number}).to_string();
        writeln!(file, "{row}").unwrap();
        platform.expect_start(&bundle);
        wait_for("the row", || lines(&output).contains(&row));
        assert_eq!(lines(&output).len(), total);

        platform.stop_workflow("orders");
        assert_eq!(platform.delete(query), 204);
    }
}
