use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
};

use hermod_testkit::MockHttpServer;
use serde_json::json;

use crate::{
    documents::{directory_with, generator_to_file, lines, missing, webhook_to_file, write},
    http::{TestHttpClient, get, post},
    process::{NodeProcess, hermod, run, text, wait_for},
};

/// Client threads that post continuously until stopped and record which messages were acknowledged.
pub(crate) struct WebhookLoad {
    acknowledged: Arc<Mutex<BTreeSet<String>>>,
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl WebhookLoad {
    pub(crate) fn start(address: std::net::SocketAddr, round: usize) -> Self {
        let acknowledged: Arc<Mutex<BTreeSet<String>>> = Arc::default();
        let stop = Arc::new(AtomicBool::new(false));
        let sender = |number: usize| {
            let (acknowledged, stop) = (acknowledged.clone(), stop.clone());
            thread::spawn(move || {
                let Ok(mut client) = TestHttpClient::connect(address) else {
                    return;
                };
                for message in 0.. {
                    if stop.load(Ordering::Relaxed) {
                        return;
                    }
                    let body = format!("{{\"m\":\"{round}-{number}-{message}\"}}");
                    match client.post("in", "", body.as_bytes()) {
                        Ok(response) if response.status == 200 => {
                            acknowledged.lock().unwrap().insert(body);
                        }
                        Ok(response) => assert_eq!(response.status, 503, "{response:?}"),
                        Err(_) => return,
                    }
                }
            })
        };
        let threads = (0..8).map(sender).collect();
        Self {
            acknowledged,
            stop,
            threads,
        }
    }

    pub(crate) fn wait_for(&self, count: usize) {
        wait_for("acknowledgments", || (self.count() >= count).then_some(()));
    }

    pub(crate) fn count(&self) -> usize {
        self.acknowledged.lock().unwrap().len()
    }

    /// Stops the clients and returns the acknowledged messages.
    pub(crate) fn finish(self) -> BTreeSet<String> {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads {
            thread.join().unwrap();
        }
        self.acknowledged.lock().unwrap().clone()
    }
}

#[test]
fn delivers_webhook_message_to_file() {
    let directory = directory_with(&webhook_to_file());
    let out = directory.path().join("out.ndjson");
    let node = NodeProcess::run(directory.path(), "w.json");
    let response = post(node.address, "in", b"{\"total\": 12.50}");
    assert_eq!(response.status, 200);
    assert!(response.json()["id"].is_string());
    wait_for("the message", || {
        (lines(&out) == ["{\"total\": 12.50}"]).then_some(())
    });

    assert_eq!(get(node.address, "/livez").status, 200);
    let ready = get(node.address, "/readyz");
    assert_eq!(
        (
            ready.status,
            &ready.json()["checks"]["registry"]["engines_running"]
        ),
        (200, &json!(1))
    );
    // The line appears in the file before the sink confirms the write.
    let writes_metric =
        "hermod_engine_sink_writes_total{sink_id=\"file\",workflow_id=\"orders\"} 1";
    let metrics = wait_for("the sink's confirmation", || {
        let metrics = text(&get(node.address, "/metrics").body);
        metrics.contains(writes_metric).then_some(metrics)
    });
    for name in [
        "hermod_worker_active_workflows_total{worker_id=\"0\"} 1",
        "hermod_worker_sync_duration_seconds_count{worker_id=\"0\"} 1",
        "hermod_worker_sync_errors_total{worker_id=\"0\"} 0",
        // Counters are exported as 0 before their first event.
        "hermod_engine_message_errors_total{source_id=\"hook\",stage=\"read\",workflow_id=\"orders\"} 0",
        "hermod_engine_message_errors_total{source_id=\"hook\",stage=\"sink\",workflow_id=\"orders\"} 0",
        "hermod_engine_dead_letter_total{sink_id=\"file\",workflow_id=\"orders\"} 0",
        "hermod_workflow_node_errors_total{node_id=\"out\",node_type=\"sink\",workflow_id=\"orders\"} 0",
        "hermod_log_syncs",
        "hermod_readiness_status{component=\"db\"} 1",
    ] {
        assert!(metrics.contains(name), "{name} in {metrics}");
    }
    // A key must appear only once per log line, because a parser would keep only the last value.
    let started = node.wait_for_log("workflow running");
    assert_eq!(
        (&started["level"], &started["acknowledge"]),
        (&json!("INFO"), &json!("durable"))
    );
    for line in node.stderr().lines() {
        assert_eq!(line.matches("\"level\":").count(), 1, "{line}");
    }
    node.stop();
}

#[test]
fn delivers_non_json_body_unchanged() {
    let directory = directory_with(&webhook_to_file());
    let out = directory.path().join("out.ndjson");
    let node = NodeProcess::run(directory.path(), "w.json");
    for body in ["{\"broken\": ", "plain text", "1e999"] {
        assert_eq!(post(node.address, "in", body.as_bytes()).status, 200);
    }
    node.stop();
    assert_eq!(lines(&out), ["{\"broken\": ", "plain text", "1e999"]);
}

#[test]
fn i1_acknowledged_messages_survive_process_kill() {
    let directory = directory_with(&webhook_to_file());
    let out = directory.path().join("out.ndjson");
    let mut acknowledged = BTreeSet::new();
    for round in 0..5 {
        let mut node = NodeProcess::run(directory.path(), "w.json");
        let load = WebhookLoad::start(node.address, round);
        load.wait_for(200);
        node.kill();
        acknowledged.extend(load.finish());
    }
    let node = NodeProcess::run(directory.path(), "w.json");
    node.stop();
    assert_eq!(missing(&out, &acknowledged), Vec::<String>::new());
}

#[test]
fn run_exits_when_source_is_exhausted() {
    let directory = directory_with(&generator_to_file(1000));
    let output = run(directory.path(), &["run", "w.json", "--port", "0"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    let out = lines(&directory.path().join("out.ndjson"));
    assert_eq!(out.len(), 1000);
    // The source resumes from its saved position, so the second run delivers no duplicates.
    let output = run(directory.path(), &["run", "w.json", "--port", "0"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    assert_eq!(lines(&directory.path().join("out.ndjson")), out);
}

#[test]
fn uses_environment_proxy_only_when_configured() {
    // The mock proxy responds itself instead of forwarding to the site.
    let (site, proxy) = (MockHttpServer::start(), MockHttpServer::start());
    let directory = tempfile::tempdir().unwrap();
    let run = |id: &str, extra_config: serde_json::Value| {
        let mut config = json!({"url": site.url("/in")});
        config
            .as_object_mut()
            .unwrap()
            .extend(extra_config.as_object().unwrap().clone());
        let mut document = generator_to_file(1);
        document["workflow"]["id"] = id.into();
        document["sinks"][0]["type"] = "http".into();
        document["sinks"][0]["config"] = config;
        write(directory.path(), "w.json", &document);
        let finished = hermod(directory.path())
            .args(["run", "w.json", "--port", "0"])
            .env("HTTP_PROXY", proxy.url(""))
            .env_remove("NO_PROXY")
            .env_remove("no_proxy")
            .output()
            .unwrap();
        assert!(finished.status.success(), "{}", text(&finished.stderr));
        (site.seen().len(), proxy.seen().len())
    };
    assert_eq!(run("directly", json!({})), (1, 0));
    let proxied = json!({"proxy": {"url": "environment"}});
    assert_eq!(run("led", proxied), (1, 1));
}

#[test]
fn stdout_contains_only_sink_output() {
    let mut document = generator_to_file(3);
    document["sinks"] = json!([{"id": "file", "type": "stdout", "config": {"format": "json"}}]);
    let directory = directory_with(&document);
    let output = run(directory.path(), &["run", "w.json", "--port", "0"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    let out = text(&output.stdout);
    assert_eq!(out.lines().count(), 3, "{out}");
    for line in out.lines() {
        serde_json::from_str::<serde_json::Value>(line).unwrap();
    }
}

#[test]
fn run_exits_with_error_of_failed_workflow() {
    let mut document = generator_to_file(3);
    document["sources"] = json!([{"id": "hook", "type": "file", "config": {"local_path": "in.ndjson", "mode": "once"}}]);
    let directory = directory_with(&document);
    std::fs::write(directory.path().join("in.ndjson"), "{\"a\":1}\n").unwrap();
    let output = run(directory.path(), &["run", "w.json", "--port", "0"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));

    // The log holds a position from a different source type, which must never be treated as no
    // position.
    write(directory.path(), "w.json", &generator_to_file(3));
    let output = run(
        directory.path(),
        &["run", "w.json", "--port", "0", "--log-format", "text"],
    );
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    assert!(
        text(&output.stderr).contains("HMD-0010"),
        "{}",
        text(&output.stderr)
    );
}

#[test]
fn run_fails_on_missing_file_but_succeeds_without_new_data() {
    for config in [
        json!({"local_path": "in.ndjson", "mode": "once"}),
        json!({"local_path": ".", "pattern": "in*", "mode": "once"}),
    ] {
        let mut document = generator_to_file(1);
        document["sources"] = json!([{"id": "hook", "type": "file", "config": config}]);
        let directory = directory_with(&document);
        let run = || run(directory.path(), &["run", "w.json", "--port", "0"]);
        let failed = run();
        let stderr = text(&failed.stderr);
        assert_eq!(failed.status.code(), Some(1), "{stderr}");
        assert!(
            stderr.contains("HMD-0010") && stderr.contains("in"),
            "{stderr}"
        );
        assert_eq!(stderr.matches("source `hook`").count(), 1, "{stderr}");
        let file = directory.path().join("in.ndjson");
        std::fs::write(&file, "{}\n").unwrap();
        for file_exists in [true, true, false] {
            if !file_exists {
                std::fs::remove_file(&file).unwrap();
            }
            let finished = run();
            assert_eq!(
                finished.status.code(),
                Some(0),
                "{}",
                text(&finished.stderr)
            );
        }
        assert_eq!(lines(&directory.path().join("out.ndjson")).len(), 1);
    }
}

#[test]
fn standalone_runs_all_documents_in_directory_concurrently() {
    let directory = tempfile::tempdir().unwrap();
    let workflows = directory.path().join("workflows");
    std::fs::create_dir(&workflows).unwrap();
    let mut one = webhook_to_file();
    one["workflow"]["id"] = json!("one");
    one["sinks"][0]["config"]["filename"] = json!("one.ndjson");
    one["sources"][0]["config"]["path"] = json!("one");
    let mut two = one.clone();
    two["workflow"]["id"] = json!("two");
    two["sinks"][0]["config"]["filename"] = json!("two.ndjson");
    two["sources"][0]["config"]["path"] = json!("deep/two");
    let mut idle = generator_to_file(5);
    idle["workflow"]["id"] = json!("idle");
    idle["workflow"]["active"] = json!(false);
    write(&workflows, "one.json", &one);
    write(&workflows, "two.yaml", &two);
    write(&workflows, "idle.yml", &idle);
    write(&workflows, "notes.txt", &json!("not a document"));

    let node = NodeProcess::start(directory.path(), &["--mode=standalone"]);
    assert_eq!(post(node.address, "one", b"to one").status, 200);
    assert_eq!(post(node.address, "deep/two", b"to two").status, 200);
    assert_eq!(post(node.address, "in", b"to nobody").status, 404);
    node.stop();
    assert_eq!(lines(&directory.path().join("one.ndjson")), ["to one"]);
    assert_eq!(lines(&directory.path().join("two.ndjson")), ["to two"]);
    assert!(!directory.path().join("out.ndjson").exists());
}

#[test]
fn warns_about_missing_idempotency_key_when_required() {
    let directory = directory_with(&webhook_to_file());
    let arguments = ["run", "w.json", "--idempotency-required"];
    let node = NodeProcess::start(directory.path(), &arguments);
    let mut client = TestHttpClient::connect(node.address).unwrap();
    let response = client
        .post("in", "Idempotency-Key: k-1\r\n", b"with")
        .unwrap();
    assert_eq!(response.json()["id"], "k-1");
    assert!(!node.stderr().contains("idempotency"), "{}", node.stderr());
    assert_eq!(client.post("in", "", b"without").unwrap().status, 200);
    drop(client);
    wait_for("the warning", || {
        node.stderr().contains("idempotency key").then_some(())
    });
    let metrics = text(&get(node.address, "/metrics").body);
    for name in [
        "hermod_idempotency_keys_total",
        "hermod_idempotency_missing_total",
    ] {
        let line = format!("{name}{{workflow_id=\"orders\"}} 1");
        assert!(metrics.contains(&line), "{line} in {metrics}");
    }
    node.stop();
}
