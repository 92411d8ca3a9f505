//! Workflows that are not assigned to a worker report the reason.

use serde_json::{Value, json};

use super::TestPlatform;
use crate::{
    documents::webhook_to_file,
    process::{text, wait_for},
};

fn bundle(id: &str) -> Value {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["id"] = json!(id);
    bundle["sources"][0]["id"] = json!(format!("hook-{id}"));
    bundle["sources"][0]["config"]["path"] = json!(id);
    bundle["sinks"][0]["id"] = json!(format!("file-{id}"));
    bundle["workflow"]["nodes"][0]["ref_id"] = json!(format!("hook-{id}"));
    bundle["workflow"]["nodes"][1]["ref_id"] = json!(format!("file-{id}"));
    bundle
}

/// Waits until the workflow reports the same waiting reason, containing `fragment`, in its status
/// and in its resource, and returns that reason.
fn wait_for_reason(platform: &TestPlatform, id: &str, fragment: &str) -> String {
    wait_for(fragment, || {
        let status = platform.call("GET", &format!("/api/workflows/{id}/status"), &Value::Null);
        let listed = platform.call("GET", &format!("/api/workflows/{id}"), &Value::Null);
        let (status, listed) = (status.json(), listed.json());
        let reason = status["reason"].as_str()?;
        let is_same = listed["status"]["reason"] == status["reason"];
        let is_waiting = status["state"] == "waiting" && is_same && reason.contains(fragment);
        is_waiting.then(|| reason.to_owned())
    })
}

#[test]
#[ignore = "long: waits for a timeout"]
fn unassigned_workflow_reports_reason_and_hint() {
    let directory = tempfile::tempdir().unwrap();
    let shard_args = ["--worker-id=0", "--total-workers=2", "--node-name=n1"];
    let mut platform = TestPlatform::start(directory.path(), &shard_args);
    let mut pinned = bundle("pinned");
    pinned["workflow"]["worker_id"] = json!("elsewhere");
    platform.start_bundle(&pinned);
    let message = wait_for_reason(&platform, "pinned", "pinned to worker `elsewhere`");
    assert!(message.contains("--worker-guid elsewhere"), "{message}");

    // With this many workflows, some hash to the other shard.
    let ids: Vec<_> = (0..8).map(|number| format!("w{number}")).collect();
    for id in &ids {
        platform.start_bundle(&bundle(id));
    }
    let waiting = wait_for("one hashes to the other shard", || {
        ids.iter().find(|id| {
            let response = platform.call("GET", &format!("/api/workflows/{id}"), &Value::Null);
            text(&response.body).contains("worker index 1 of 2")
        })
    });
    let message = wait_for_reason(&platform, waiting, "worker index 1 of 2");
    assert!(
        message.contains("--worker-id 1 --total-workers 2"),
        "{message}"
    );

    platform.node.kill();
    platform.node = TestPlatform::start_node(directory.path(), &["--mode=api"]);
    let message = wait_for_reason(&platform, waiting, "no worker is alive");
    assert!(message.contains("`n1`"), "{message}");
    platform.node.stop();
}
