//! A resend job moves with the cluster buffer, and reports when it stays behind with a file buffer.

use serde_json::{Value, json};

use super::{MockHttpService, NodeProcessCluster};
use crate::{
    message_outcomes::{WORKFLOW, finish_resend, resend_bundle, start_stalled_resend},
    process::wait_for,
};

fn request(cluster: &NodeProcessCluster, path: &str, body: &Value) -> Value {
    let (index, node) = cluster.running_nodes().next().unwrap();
    let url = format!("{WORKFLOW}{path}");
    if body.is_null() {
        cluster.get(node, &url)
    } else if path.starts_with("/sinks/") {
        cluster.post(&url, body);
        Value::Null
    } else {
        cluster.post_to(index, &url, body)
    }
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn resend_job_continues_after_a_failover_and_repeats_nothing() {
    let mut cluster = NodeProcessCluster::start();
    cluster.wait_for_workers();
    let service = MockHttpService::default();
    let mut bundle = resend_bundle(&service);
    bundle["workflow"]["buffer"] = json!({"type": "cluster"});
    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    cluster.wait_for_owner();
    let job = start_stalled_resend(|path, body| request(&cluster, path, body));

    let owner = cluster.wait_for_owner();
    cluster.nodes[owner].take().unwrap().kill();
    cluster.wait_for_owner();
    finish_resend(|path, body| request(&cluster, path, body), &job, &service);
    cluster.finish();
}

#[test]
#[ignore = "long: repeats the scenario with another buffer"]
fn resend_job_in_a_file_buffer_is_reported_as_interrupted_after_a_failover() {
    let mut cluster = NodeProcessCluster::start();
    cluster.wait_for_workers();
    let service = MockHttpService::default();
    let mut bundle = resend_bundle(&service);
    bundle["workflow"]["buffer"] = json!({"type": "file"});
    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    cluster.wait_for_owner();
    let started = start_stalled_resend(|path, body| request(&cluster, path, body));

    let owner = cluster.wait_for_owner();
    cluster.nodes[owner].take().unwrap().kill();
    cluster.wait_for_owner();
    let job = wait_for("the interruption", || {
        let job = request(&cluster, "/resend-job", &Value::Null)["job"].take();
        (job["state"] == "interrupted")
            .then(|| job.clone())
            .ok_or(job)
    });
    assert_eq!(job["request"], started);
    // The copy is up to a second behind the 2,000 messages that were sent.
    assert!(job["sent"].as_u64().unwrap() <= 2_000, "{job}");
    cluster.finish();
}
