//! Changing a workflow's buffer, or deleting the workflow, leaves no data behind unnoticed.

mod deletion;

use std::{fs, path::Path};

use hermod_testkit::NatsTestServer;
use serde_json::{Value, json};

use crate::{
    documents::{directory_with, lines, lock_sink_file, webhook_to_file, write},
    http::TestHttpClient,
    platform::{TestPlatform, list_files, post},
    process::{NodeProcess, run, text, wait_for},
};

const WORKFLOW: &str = "/api/workflows/orders";

fn with_buffer(kind: &str) -> Value {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = json!({"type": kind});
    if kind == "ring" {
        bundle["workflow"]["acknowledge"] = "delivered".into();
    }
    bundle
}

fn with_nats(url: &str) -> Value {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["acknowledge"] = "replicated".into();
    bundle["workflow"]["buffer"] = json!({"type": "nats", "sink_id": "events"});
    let config = json!({"url": url, "subject": "hermod.buffer"});
    let sinks = bundle["sinks"].as_array_mut().unwrap();
    sinks.push(json!({"id": "events", "type": "nats", "config": config}));
    bundle
}

impl TestPlatform {
    fn expect_success(&self, method: &str, path: &str, body: &Value) {
        let response = self.call(method, path, body);
        assert!(response.status < 300, "{path}: {}", text(&response.body));
    }

    /// Replaces the workflow, and returns its status once the new version is running or has failed.
    fn switch_to(&self, bundle: &Value) -> Value {
        self.expect_success("POST", "/api/workflows/import?replace=true", bundle);
        self.expect_success("POST", &format!("{WORKFLOW}/start"), &json!({}));
        wait_for("the new version to start or fail", || {
            let mut workflow = self.call("GET", WORKFLOW, &Value::Null).json();
            let status = workflow["status"].take();
            let is_settled = ["running", "failed"].contains(&status["state"].as_str()?);
            (is_settled && status["version"] == workflow["version"]).then_some(status)
        })
    }

    fn delete(&self, query: &str) -> u16 {
        let workflow = self.call("GET", WORKFLOW, &Value::Null).json();
        let (token, etag) = (&self.token, workflow["etag"].as_str().unwrap());
        let headers = format!("authorization: Bearer {token}\r\nif-match: {etag}\r\n");
        let mut client = TestHttpClient::connect(self.node.address).unwrap();
        let response = client.request("DELETE", &format!("{WORKFLOW}{query}"), &headers, b"");
        response.unwrap().status
    }

    /// The edit of a running workflow is refused, and a stopped one does not start.
    fn expect_refusal(&self, bundle: &Value, reason: &str) {
        let state = || self.call("GET", WORKFLOW, &Value::Null).json()["status"]["state"].take();
        if state() == "running" {
            let refused = self.call("POST", "/api/workflows/import?replace=true", bundle);
            assert_eq!(refused.status, 409, "{}", text(&refused.body));
            self.expect_success("POST", &format!("{WORKFLOW}/stop"), &json!({}));
            wait_for("the workflow to stop", || state() == "stopped");
        }

        let status = self.switch_to(bundle);
        let found = status["reason"].as_str().unwrap_or_default();
        assert!(
            status["state"] == "failed" && found.contains(reason),
            "{status}"
        );
    }

    fn expect_start(&self, bundle: &Value) {
        let status = self.switch_to(bundle);
        assert_eq!(status["state"], "running", "{status}");
    }

    /// Sends a message that stays in the buffer until the sink is resumed.
    fn send_to_paused_sink(&self, body: &str) {
        self.expect_success("POST", &format!("{WORKFLOW}/sinks/file/pause"), &json!({}));
        wait_for("the sink to pause", || {
            let status = self.call("GET", &format!("{WORKFLOW}/status"), &Value::Null);
            (status.json()["sinks"][0]["paused"] == true).then_some(())
        });
        assert_eq!(post(self.node.address, "in", body.as_bytes()), 200);
    }

    fn resume_and_expect(&self, directory: &Path, expected: &[&str]) {
        self.expect_success("POST", &format!("{WORKFLOW}/sinks/file/resume"), &json!({}));
        wait_for("delivery", || {
            (lines(&directory.join("out.ndjson")) == expected).then_some(())
        });
        self.wait_for_empty_buffer();
    }

    /// A stop does not wait long for the last confirmation, because of the short `drain_timeout`.
    fn wait_for_empty_buffer(&self) {
        wait_for("an empty buffer", || {
            self.call("GET", WORKFLOW, &Value::Null).json()["status"]["buffered"] == 0
        });
    }
}

/// A short `drain_timeout`, because the tests stop workflows whose sink is paused.
fn start_platform(directory: &Path) -> TestPlatform {
    TestPlatform::start(directory, &["--drain-timeout=1s", "--data-quota=64MiB"])
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i3_workflow_does_not_leave_a_backlog_in_a_remote_or_file_buffer() {
    let (server, other_server) = (NatsTestServer::start(), NatsTestServer::start());
    let directory = tempfile::tempdir().unwrap();
    let (directory, nats) = (directory.path(), with_nats(&server.url()));
    let platform = start_platform(directory);
    platform.run(&nats);
    platform.send_to_paused_sink("1");
    let others = ["file", "cluster", "ring"].map(with_buffer);
    for other in others.iter().chain([&with_nats(&other_server.url())]) {
        platform.expect_refusal(other, "still holds 1 undelivered messages");
    }
    // The same broker under another address has the same buffer.
    platform.expect_start(&with_nats(&format!("{0},{0}", server.url())));
    platform.resume_and_expect(directory, &["1"]);

    platform.expect_start(&with_buffer("file"));
    platform.send_to_paused_sink("2");
    for other in [&with_buffer("ring"), &nats] {
        platform.expect_refusal(other, "has 1 undelivered messages");
    }
    platform.expect_start(&with_buffer("file"));
    platform.resume_and_expect(directory, &["1", "2"]);

    platform.expect_start(&nats);
    platform.send_to_paused_sink("3");
    platform.expect_refusal(&with_buffer("file"), "declare its backlog lost");
    let backlogs = platform.call("GET", "/api/backlogs", &Value::Null).json();
    let mut backlogs = backlogs["data"].as_array().unwrap().iter();
    let backlog = backlogs
        .find(|backlog| backlog["node"] == "events (remote buffer)")
        .unwrap();
    let lost = json!({"workflow": "orders", "stream": backlog["stream"], "reason": "test"});
    platform.expect_success("POST", "/api/backlogs/declare-lost", &lost);
    platform.expect_start(&with_buffer("file"));
}

#[test]
fn i1_remote_buffer_survives_the_loss_of_the_metadata_store() {
    let server = NatsTestServer::start();
    let bundle = with_nats(&server.url());
    let [lost, replacement] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut platform = start_platform(lost.path());
    platform.run(&bundle);
    platform.send_to_paused_sink("1");
    platform.node.kill();

    let platform = start_platform(replacement.path());
    platform.run(&bundle);
    platform.resume_and_expect(replacement.path(), &["1"]);
}

#[test]
fn i3_dead_letters_move_to_a_remote_buffer() {
    let server = NatsTestServer::start();
    let directory = tempfile::tempdir().unwrap();
    let platform = start_platform(directory.path());
    let with_filter = |mut bundle: Value| {
        let step = json!({"id": "check", "type": "filter", "config": {"vrl": "int!(.n) > 0"}});
        bundle["workflow"]["nodes"]
            .as_array_mut()
            .unwrap()
            .push(step);
        bundle["workflow"]["edges"] = json!([
            {"id": "e", "source_id": "in", "target_id": "check"},
            {"id": "f", "source_id": "check", "target_id": "out"}]);
        bundle
    };
    let (file, nats) = (
        with_filter(with_buffer("file")),
        with_filter(with_nats(&server.url())),
    );
    platform.run(&file);
    assert_eq!(post(platform.node.address, "in", br#"{"n":"text"}"#), 200);
    platform.wait_for_empty_buffer();
    assert_eq!(platform.switch_to(&nats)["dead_letters"], 1);
    platform.expect_refusal(&file, "1 open dead letters");
}

#[test]
fn i3_single_workflow_does_not_leave_a_backlog_in_a_remote_buffer() {
    let server = NatsTestServer::start();
    let directory = directory_with(&with_nats(&server.url()));
    let directory = directory.path();
    let lock = lock_sink_file(&directory.join("out.ndjson"));
    let mut node = NodeProcess::run(directory, "w.json");
    assert_eq!(post(node.address, "in", b"1"), 200);
    node.kill();
    drop(lock);
    write(directory, "file.json", &with_buffer("file"));
    let refused = run(directory, &["run", "file.json", "--port", "0"]);
    let error = text(&refused.stderr);
    assert!(
        !refused.status.success() && error.contains("--drop-removed-sinks events"),
        "{error}"
    );

    let node = NodeProcess::run(directory, "w.json");
    wait_for("delivery", || {
        (lines(&directory.join("out.ndjson")) == ["1"]).then_some(())
    });
    node.stop();
    NodeProcess::run(directory, "file.json").stop();
}

/// Returns the size of the buffer groups' files.
fn group_bytes(directory: &Path) -> u64 {
    let files = list_files(&directory.join("data/cluster-buffer")).into_iter();
    let files = files.filter(|file| file.to_string_lossy().contains("/group-"));
    files
        .filter_map(|file| Some(fs::metadata(file).ok()?.len()))
        .sum()
}

#[test]
fn i8_data_quota_limits_the_cluster_buffer_and_deleting_a_workflow_frees_it() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, bundle) = (directory.path(), with_buffer("cluster"));
    let platform = start_platform(directory);
    let post_keyed = || {
        let mut client = TestHttpClient::connect(platform.node.address).unwrap();
        client
            .post("in", "Idempotency-Key: k\r\n", b"0")
            .unwrap()
            .status
    };
    platform.run(&bundle);
    platform.send_to_paused_sink("1");
    assert_eq!(post_keyed(), 200);
    let body = "2".repeat(500_000);
    let mut statuses = (0..200).map(|_| post(platform.node.address, "in", body.as_bytes()));
    assert_eq!(statuses.find(|status| *status != 200), Some(503));
    let bytes = group_bytes(directory);
    assert!((16 << 20..=64 << 20).contains(&bytes), "{bytes}");

    platform.stop_workflow("orders");
    assert_eq!(platform.delete(""), 409);
    assert_eq!(platform.delete("?discard=true"), 204);
    platform.expect_start(&bundle);
    wait_for("the disk space", || {
        (group_bytes(directory) < 12 << 20).then_some(())
    });
    // The new workflow has neither the old backlog nor its keys.
    wait_for("the buffer to accept messages", || {
        (post_keyed() == 200).then_some(())
    });
    platform.resume_and_expect(directory, &["0"]);
}
