//! Draining a workflow, and edits that neither stop nor restart it.

use serde_json::{Value, json};

use crate::{
    documents::{lines, webhook_to_file},
    http::TestHttpClient,
    platform::{TestPlatform, post},
    process::{text, wait_for},
};

const WORKFLOW: &str = "/api/workflows/orders";

fn get_json(platform: &TestPlatform, path: &str) -> Value {
    let response = platform.call("GET", path, &Value::Null);
    assert_eq!(response.status, 200, "{path}: {}", text(&response.body));
    response.json()
}

fn post_action(platform: &TestPlatform, action: &str) -> Value {
    let response = platform.call("POST", &format!("{WORKFLOW}/{action}"), &json!({}));
    assert!(
        matches!(response.status, 200 | 204),
        "{action}: {}",
        text(&response.body)
    );
    if response.status == 200 {
        response.json()
    } else {
        Value::Null
    }
}

/// Fetches the resource at `path`, applies `change` and saves it.
fn update_resource(platform: &TestPlatform, path: &str, change: impl FnOnce(&mut Value)) {
    let mut document = get_json(platform, path);
    let headers = format!(
        "authorization: Bearer {}\r\ncontent-type: application/json\r\nif-match: {}\r\n",
        platform.token,
        document["etag"].as_str().unwrap()
    );
    change(&mut document);
    let mut client = TestHttpClient::connect(platform.node.address).unwrap();
    let body = document.to_string();
    let saved = client.request("PUT", path, &headers, body.as_bytes());
    let saved = saved.unwrap();
    assert_eq!(saved.status, 200, "{}", text(&saved.body));
}

#[test]
fn draining_workflow_rejects_new_messages_and_stops_after_delivery() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&webhook_to_file());
    let file = directory.path().join("out.ndjson");
    post_action(&platform, "sinks/file/pause");
    wait_for("the sink is paused", || {
        let status = get_json(&platform, &format!("{WORKFLOW}/status"));
        (status["sinks"][0]["paused"] == true).then_some(())
    });
    assert_eq!(post(platform.node.address, "in", b"one"), 200);
    assert_eq!(post_action(&platform, "stop?drain=true")["draining"], true);
    let wait_for_draining = |platform: &TestPlatform| {
        wait_for("the workflow to drain", || {
            let status = get_json(platform, &format!("{WORKFLOW}/status"));
            (status["state"] == "draining").then_some(())
        });
    };
    wait_for_draining(&platform);
    assert_eq!(post(platform.node.address, "in", b"late"), 503);

    post_action(&platform, "start");
    wait_for("the workflow to resume", || {
        (post(platform.node.address, "in", b"two") == 200).then_some(())
    });
    post_action(&platform, "stop?drain=true");
    wait_for_draining(&platform);
    // The draining state survives a kill.
    platform.restart(directory.path());
    wait_for_draining(&platform);
    assert_eq!(post(platform.node.address, "in", b"late"), 503);
    assert_eq!(lines(&file), [""; 0]);
    post_action(&platform, "sinks/file/resume");
    let workflow = wait_for("the workflow to stop", || {
        let workflow = get_json(&platform, WORKFLOW);
        (workflow["active"] == false).then_some(workflow)
    });
    assert_eq!(workflow["draining"], Value::Null);
    assert_eq!(lines(&file), ["one", "two"]);
    let drained = get_json(&platform, "/api/audit?action=workflow.drained");
    assert_eq!(drained["data"].as_array().unwrap().len(), 1);
    platform.node.stop();
}

#[test]
fn editing_tags_notes_or_layout_does_not_restart_workflow() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&webhook_to_file());
    let epoch = get_json(&platform, WORKFLOW)["epoch"].clone();
    update_resource(&platform, "/api/sinks/file", |sink| {
        sink["tags"] = json!(["eu"]);
    });
    update_resource(&platform, WORKFLOW, |workflow| {
        workflow["tags"] = json!(["eu"]);
        workflow["notes"] = json!([{"id": "n", "text": "ask Ann", "position": {"x": 1, "y": 2}}]);
        workflow["nodes"][0]["x"] = json!(40);
    });
    let wait_for_version = |version: u64| {
        wait_for("the version runs", || {
            let workflow = get_json(&platform, WORKFLOW);
            (workflow["status"]["version"] == version).then_some(workflow)
        })
    };
    assert_eq!(wait_for_version(2)["epoch"], epoch);
    update_resource(&platform, WORKFLOW, |workflow| {
        workflow["acknowledge"] = json!("delivered");
    });
    wait_for("a new epoch", || wait_for_version(3)["epoch"] != epoch);
    platform.node.stop();
}
