//! Messages that a step holds are neither removed unnoticed nor delivered twice.

use serde_json::{Value, json};

use super::MockHttpService;
use crate::{
    documents::webhook_to_file,
    platform::{TestPlatform, post},
    process::{text, wait_for},
};

const WORKFLOW: &str = "/api/workflows/orders";

fn with_step(kind: &str, config: &Value, service: &MockHttpService) -> Value {
    let mut bundle = webhook_to_file();
    let url = format!("http://127.0.0.1:{}/", service.start());
    bundle["sinks"][0] = json!({"id": "file", "type": "http", "config": {"url": url}});
    let step = json!({"id": "hold", "type": kind, "config": config});
    let workflow = &mut bundle["workflow"];
    workflow["nodes"].as_array_mut().unwrap().push(step);
    workflow["edges"] = json!([
        {"source_id": "in", "target_id": "hold"},
        {"source_id": "hold", "target_id": "out"},
    ]);
    bundle
}

fn send(platform: &TestPlatform, body: &str) {
    assert_eq!(post(platform.node.address, "in", body.as_bytes()), 200);
}

#[test]
fn i3_held_messages_prevent_removing_their_step_or_workflow() {
    for (buffer, kind, config) in [
        ("file", "wait", json!({"for": "1h"})),
        ("cluster", "collect", json!({"size": 10, "within": "1h"})),
    ] {
        let (directory, service) = (tempfile::tempdir().unwrap(), MockHttpService::default());
        let mut bundle = with_step(kind, &config, &service);
        bundle["workflow"]["buffer"] = json!({"type": buffer});
        let platform = TestPlatform::start(directory.path(), &["--mode=standalone"]);
        platform.run(&bundle);
        for body in ["1", "2", "3"] {
            send(&platform, body);
        }
        let call = |method, path: &str, body: &Value| {
            platform.call(method, &format!("{WORKFLOW}{path}"), body)
        };
        let status = || call("GET", "/status", &Value::Null).json();
        wait_for("the step to hold the messages", || {
            let status = status();
            (status["sinks"][1]["held"] == 3 && status["buffered"] == 0).then_some(())
        });
        platform.stop_workflow("orders");
        wait_for("the stop", || {
            (status()["state"] == "stopped").then_some(())
        });
        let document = call("GET", "", &Value::Null).json();
        let precondition = format!("if-match: {}\r\n", document["etag"].as_str().unwrap());
        let refused = platform.call_with("DELETE", WORKFLOW, &precondition, &Value::Null);
        let refused = text(&refused.body);
        assert!(refused.contains("3 buffered messages"), "{refused}");

        let direct = &webhook_to_file()["workflow"];
        let mut edited = [bundle.clone(), bundle.clone(), bundle];
        edited[0]["workflow"]["nodes"] = direct["nodes"].clone();
        edited[0]["workflow"]["edges"] = direct["edges"].clone();
        edited[1]["workflow"]["edges"][1]["source_id"] = json!("in");
        edited[2]["workflow"]["nodes"][2] =
            json!({"id": "hold", "type": "count", "config": {"to": "n"}});
        for (failures, bundle) in (1..).zip(&edited) {
            let imported = platform.call("POST", "/api/workflows/import?replace=true", bundle);
            assert!(imported.status < 300, "{}", text(&imported.body));
            call("POST", "/start", &json!({}));
            wait_for("the refusal to start", || {
                let reason = "`hold` was removed from the workflow but still has a backlog of 3";
                let status = status();
                (status["version"] == failures + 1 && status.to_string().contains(reason))
                    .then_some(())
            });
        }
    }
}

#[test]
fn resending_to_all_sinks_repeats_the_output_of_a_step_once() {
    let (directory, service) = (tempfile::tempdir().unwrap(), MockHttpService::default());
    let mut bundle = with_step("wait", &json!({"for": "10ms"}), &service);
    bundle["workflow"]["keep"] = json!({"for": "1h"});
    let platform = TestPlatform::start(directory.path(), &["--mode=standalone"]);
    platform.run(&bundle);
    let received = || service.received.lock().unwrap().clone();
    send(&platform, "1");
    wait_for("delivery", || received().pop());
    let path = format!("{WORKFLOW}/messages/send-again");
    let resent = platform.call("POST", &path, &json!({"from": 0, "until": 2}));
    assert_eq!(resent.status, 200, "{}", text(&resent.body));
    // A resent input would be released before this message.
    send(&platform, "2");
    wait_for("the last message", || service.received().take("2"));
    assert_eq!(received(), ["1", "1", "2"]);
}
