//! Black-box tests of fault isolation (I13).

use std::{fs, path::Path};

use hermod_testkit::{MockHttpAction, MockHttpServer};
use serde_json::{Value, json};

use crate::{
    documents::{directory_with, webhook_to_file},
    http::{get, post},
    process::{NodeProcess, run_json, text, wait_for},
};

/// Returns a workflow from a webhook through a single step to a file.
fn with_step(kind: &str, config: &Value) -> Value {
    let mut document = webhook_to_file();
    let workflow = &mut document["workflow"];
    let step = json!({"id": "step", "type": kind, "config": config});
    workflow["nodes"].as_array_mut().unwrap().push(step);
    workflow["edges"] = json!([
        {"id": "a", "source_id": "in", "target_id": "step"},
        {"id": "b", "source_id": "step", "target_id": "out"},
    ]);
    document
}

fn wait_for_dead_letters(directory: &Path, count: usize) -> Vec<Value> {
    wait_for("dead letters", || {
        let list = run_json(directory, &["dlq", "list", "--output", "json"]);
        let dead_letters = list["letters"].as_array().cloned();
        dead_letters.filter(|dead_letters| dead_letters.len() == count)
    })
}

#[test]
fn rejected_message_is_retried_only_if_configured() {
    for (workflow_settings, sink_settings, attempts) in [
        (json!({}), json!({}), 1),
        (json!({"max_retries": 1}), json!({}), 2),
        (json!({}), json!({"retry": {"interval": "1ms"}}), 4),
        (
            json!({"max_retries": 1}),
            json!({"retry": {"interval": "1ms"}}),
            2,
        ),
    ] {
        let mut document = webhook_to_file();
        let workflow = document["workflow"].as_object_mut().unwrap();
        workflow.remove("max_retries");
        workflow.extend(workflow_settings.as_object().unwrap().clone());
        let sink = document["sinks"][0].as_object_mut().unwrap();
        sink.extend(sink_settings.as_object().unwrap().clone());
        let directory = directory_with(&document);
        let node = NodeProcess::run(directory.path(), "w.json");
        assert_eq!(post(node.address, "in", b"two\nlines").status, 200);
        assert_eq!(
            wait_for_dead_letters(directory.path(), 1)[0]["attempts"],
            attempts
        );
    }
}

#[test]
fn schema_failures_are_logged_as_errors_without_values_and_are_not_counted_as_processed() {
    let schema = json!({"properties": {"n": {"type": "integer"}}});
    let directory = directory_with(&with_step("validate", &json!({"schema": schema})));
    let node = NodeProcess::run(directory.path(), "w.json");
    for _ in 0..3 {
        let body = br#"{"n": "confidential"}"#;
        assert_eq!(post(node.address, "in", body).status, 200);
    }
    assert_eq!(post(node.address, "in", br#"{"n": 1}"#).status, 200);
    let line = node.wait_for_log("message failed schema validation and became a dead letter");
    assert_eq!(line["level"].as_str().unwrap().to_lowercase(), "error");
    let processed = "messages_processed_total{source_id=\"hook\",workflow_id=\"orders\"} 1\n";
    wait_for("one success", || {
        let metrics = text(&get(node.address, "/metrics").body);
        metrics.contains(processed).then_some(())
    });
    assert!(!node.stderr().contains("confidential"));
}

#[test]
fn secret_file_is_reloaded_after_authentication_failure() {
    let target = MockHttpServer::start_with(|requests| match requests.header("authorization") {
        Some("Bearer new") => MockHttpAction::status(200),
        _ => MockHttpAction::status(401),
    });
    let mut document = webhook_to_file();
    let auth = json!({"type": "bearer", "token": "${file:token}"});
    let config = json!({"url": target.url("/"), "auth": auth});
    document["sinks"] = json!([{"id": "file", "type": "http", "config": config}]);
    let directory = directory_with(&document);
    fs::write(directory.path().join("token"), "old").unwrap();
    let node = NodeProcess::run(directory.path(), "w.json");
    assert_eq!(post(node.address, "in", b"{}").status, 200);
    let was_sent = |token| {
        let requests = target.seen();
        let mut sent = requests
            .iter()
            .map(|requests| requests.header("authorization"));
        sent.any(|sent| sent == Some(token)).then_some(())
    };
    wait_for("the old token", || was_sent("Bearer old"));
    fs::write(directory.path().join("token"), "new").unwrap();
    wait_for("the new token", || was_sent("Bearer new"));
    node.stop();
}

mod scripts {
    use std::time::Duration;

    use super::*;
    use crate::documents::lines;

    /// Loops until the time limit if the message has `spin`. If it has `grow`, allocates 100 MB
    /// first.
    const SCRIPT: &str = "local kept = {}\n\
        if msg.grow then for i = 1, 100 do kept[i] = string.rep('x', 1000000 + i) end end\n\
        while msg.spin do end";

    fn directory() -> tempfile::TempDir {
        directory_with(&with_step("lua", &json!({"script": SCRIPT})))
    }

    #[test]
    fn i13_probes_and_ingest_respond_while_script_spins_on_single_runtime_thread() {
        let directory = directory();
        let mut command = crate::process::hermod(directory.path());
        command.env("TOKIO_WORKER_THREADS", "1");
        let node = NodeProcess::start_with_command(command, directory.path(), &["run", "w.json"]);
        assert_eq!(post(node.address, "in", br#"{"spin": true}"#).status, 200);
        for _ in 0..3 {
            assert_eq!(get(node.address, "/livez").status, 200);
            assert_eq!(post(node.address, "in", b"{}").status, 200);
        }
        // All requests completed before the script reached its time limit.
        assert!(!node.stderr().contains("sent to the dead-letter queue"));
        node.wait_for_log("message sent to the dead-letter queue");
    }

    #[test]
    #[ignore = "long: a rarer case, with several restarts"]
    fn i13_slow_message_is_not_quarantined_after_repeated_kills() {
        let directory = directory();
        let mut node = NodeProcess::run(directory.path(), "w.json");
        assert_eq!(post(node.address, "in", br#"{"spin": true}"#).status, 200);
        for lifetime in [100, 20, 280, 20, 20, 400, 400, 400, 0, 0, 0, 300] {
            std::thread::sleep(Duration::from_millis(lifetime));
            node.kill();
            node = NodeProcess::run(directory.path(), "w.json");
        }
        assert_eq!(
            wait_for_dead_letters(directory.path(), 1)[0]["kind"],
            "transform"
        );
    }

    #[test]
    fn i13_message_that_causes_oom_kill_is_quarantined() {
        let directory = directory();
        let out = directory.path().join("out.ndjson");
        let mut node = NodeProcess::run(directory.path(), "w.json");
        let limit = resident_bytes(&node) + (90 << 20);
        let poison = br#"{"grow": true, "spin": true}"#;
        for body in [&poison[..], br#"{"n":1}"#] {
            assert_eq!(post(node.address, "in", body).status, 200);
        }
        // The test acts as the OOM killer.
        wait_for("the message after the poison message", || {
            if resident_bytes(&node) > limit {
                node.kill();
                node = NodeProcess::run(directory.path(), "w.json");
            }
            (!lines(&out).is_empty()).then_some(())
        });
        assert_eq!(
            wait_for_dead_letters(directory.path(), 1)[0]["kind"],
            "quarantined"
        );
        assert_eq!(lines(&out), [r#"{"n":1}"#]);
    }

    fn resident_bytes(node: &NodeProcess) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", node.id())).unwrap();
        let mut words = status
            .split_whitespace()
            .skip_while(|word| *word != "VmRSS:");
        words.nth(1).unwrap().parse::<u64>().unwrap() << 10
    }
}
