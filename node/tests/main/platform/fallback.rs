//! I16: a version that cannot start does not replace one that runs.

use std::fs;

use rustix::process::Signal;
use serde_json::{Value, json};

use super::{TestPlatform, post};
use crate::{
    documents::{lines, write},
    process::wait_for,
};

const WORKFLOW: &str = "/api/workflows/orders";

fn wait_for_status(platform: &TestPlatform, is_expected: impl Fn(&Value) -> bool) -> Value {
    wait_for("the expected status", || {
        let status = platform
            .call("GET", &format!("{WORKFLOW}/status"), &Value::Null)
            .json();
        if is_expected(&status) {
            Ok(status)
        } else {
            Err(status)
        }
    })
}

/// Nothing plans the change of a file in the workflows directory.
#[test]
fn i16_running_version_goes_on_until_its_successor_can_start() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut document = json!({
        "edition": 3, "id": "orders", "source": {"type": "webhook", "path": "in"},
        "sinks": {
            "all": {"type": "file", "filename": "all.ndjson"},
            "legacy": {"type": "http", "url": "http://127.0.0.1:1"},
        },
    });
    fs::create_dir(directory.join("workflows")).unwrap();
    write(directory, "workflows/w.json", &document);
    let arguments = ["--drain-timeout=1s"];
    let mut platform = TestPlatform::start(directory, &arguments);
    wait_for("the webhook to accept", || {
        post(platform.node.address, "in", b"1") == 200
    });

    document["sinks"]
        .as_object_mut()
        .unwrap()
        .shift_remove("legacy");
    document["sinks"]["all"]["batch"] = json!({"messages": 7});
    write(directory, "workflows/w.json", &document);
    platform.node.signal(Signal::HUP);
    let is_fallback = |status: &Value| {
        status["version"] == 1 && status["source"]["pending_version"]["version"] == 2
    };
    let status = wait_for_status(&platform, is_fallback);
    let warning = status["source"]["report"]["warning"].as_str().unwrap();
    assert!(
        warning.contains("Version 2 cannot start") && warning.contains("legacy"),
        "{warning}"
    );
    assert_eq!(post(platform.node.address, "in", b"2"), 200);
    let degraded = platform
        .call("GET", "/api/workflows?health=attention", &Value::Null)
        .json();
    assert_eq!(degraded["data"][0]["id"], "orders");
    let wait = platform
        .call("POST", &format!("{WORKFLOW}/wait"), &json!({}))
        .json();
    assert!(
        wait.to_string().contains("version 2 cannot start"),
        "{wait}"
    );

    platform.restart_with(directory, &arguments);
    wait_for_status(&platform, is_fallback);
    assert_eq!(post(platform.node.address, "in", b"3"), 200);

    let skip = platform.call(
        "POST",
        &format!("{WORKFLOW}/sinks/legacy/skip"),
        &json!({"until": 3}),
    );
    assert_eq!(skip.status, 204);
    let status = wait_for_status(&platform, |status| {
        status["version"] == 2 && status["state"] == "running"
    });
    assert!(status["source"]["pending_version"].is_null(), "{status}");
    assert_eq!(lines(&directory.join("all.ndjson")), ["1", "2", "3"]);
}
