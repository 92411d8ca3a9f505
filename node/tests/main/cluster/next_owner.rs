//! After a planned handover of a file buffer, the next owner has the dead letters that keys wait
//! behind, and the idempotency keys.

use std::sync::atomic::Ordering;

use serde_json::json;

use super::{
    NAMES, NodeProcessCluster, call,
    handover::{assert_delivered, send},
    held_requests::{start_bundle, start_with},
};
use crate::{documents::webhook_to_file, http::TestHttpClient, process::wait_for};

const WORKFLOW: &str = "/api/workflows/orders";

/// Drains a node, and returns the next owner.
pub(super) fn drain(cluster: &NodeProcessCluster, node: usize) -> usize {
    cluster.post(&format!("/api/workers/{}/drain", NAMES[node]), &json!({}));
    wait_for("another owner", || {
        Some(cluster.wait_for_owner()).filter(|owner| *owner != node)
    })
}

fn wait_for_dead_letters(cluster: &NodeProcessCluster, count: u64) {
    wait_for("the number of dead letters", || {
        let (_, node) = cluster.running_nodes().next().unwrap();
        (cluster.get(node, &format!("{WORKFLOW}/dead-letters"))["total"] == count).then_some(())
    });
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i4_key_stays_behind_its_dead_letter_across_handovers() {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = json!({"type": "file"});
    bundle["workflow"]["prioritize_dlq"] = json!(true);
    bundle["sources"][0]["config"]["key_field"] = json!("id");
    let (cluster, service) = start_bundle(bundle);
    let versions: Vec<_> = (1..=5).map(|v| format!(r#"{{"id":1,"v":{v}}}"#)).collect();
    let first = cluster.wait_for_owner();
    service.rejecting.store(true, Ordering::SeqCst);
    send(&cluster, &versions[0]);
    wait_for_dead_letters(&cluster, 1);
    service.rejecting.store(false, Ordering::SeqCst);
    send(&cluster, &versions[1]);
    wait_for_dead_letters(&cluster, 2);

    // The second owner replays the dead letters into a backlog that it cannot deliver.
    cluster.post(&format!("{WORKFLOW}/sinks/file/pause"), &json!({}));
    wait_for("the sink to be paused", || {
        let status = cluster.get(cluster.running_node(first), &format!("{WORKFLOW}/status"));
        (status["sinks"][0]["paused"] == true).then_some(())
    });
    let mut owner = first;
    for version in &versions[2..4] {
        send(&cluster, version);
        owner = drain(&cluster, owner);
    }
    send(&cluster, &versions[4]);
    cluster.post(&format!("{WORKFLOW}/sinks/file/resume"), &json!({}));
    assert_delivered(
        &service,
        &versions.iter().map(String::as_str).collect::<Vec<_>>(),
    );
    wait_for_dead_letters(&cluster, 0);
}

#[test]
#[ignore = "long: repeats the scenario with further handovers"]
fn i4_key_stays_behind_its_dead_letter_when_the_workflow_returns_to_a_former_owner() {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = json!({"type": "file"});
    bundle["workflow"]["prioritize_dlq"] = json!(true);
    bundle["sources"][0]["config"]["key_field"] = json!("id");
    let (cluster, service) = start_bundle(bundle);
    let versions: Vec<_> = (1..=5).map(|v| format!(r#"{{"id":1,"v":{v}}}"#)).collect();
    let first = cluster.wait_for_owner();
    service.rejecting.store(true, Ordering::SeqCst);
    send(&cluster, &versions[0]);
    wait_for_dead_letters(&cluster, 1);
    cluster.post(&format!("{WORKFLOW}/sinks/file/pause"), &json!({}));
    wait_for("the sink to be paused", || {
        let status = cluster.get(cluster.running_node(first), &format!("{WORKFLOW}/status"));
        (status["sinks"][0]["paused"] == true).then_some(())
    });
    service.rejecting.store(false, Ordering::SeqCst);

    send(&cluster, &versions[1]);
    let second = drain(&cluster, first);
    send(&cluster, &versions[2]);
    let third = drain(&cluster, second);
    send(&cluster, &versions[3]);
    cluster.post(&format!("/api/workers/{}/resume", NAMES[first]), &json!({}));
    assert_eq!(drain(&cluster, third), first);
    send(&cluster, &versions[4]);
    let (address, path) = (
        cluster.running_node(first).address,
        format!("{WORKFLOW}/migrate"),
    );
    let response = call(
        address,
        &cluster.token,
        "POST",
        &path,
        &json!({"buffer": "cluster"}),
    );
    assert_eq!(response.status, 409);
    cluster.post(&format!("{WORKFLOW}/sinks/file/resume"), &json!({}));
    assert_delivered(
        &service,
        &versions.iter().map(String::as_str).collect::<Vec<_>>(),
    );
    wait_for_dead_letters(&cluster, 0);
}

#[test]
fn next_owners_recognize_repeated_requests() {
    let (mut cluster, service) = start_with(&json!({"type": "file"}));
    let send_keyed = |cluster: &NodeProcessCluster, body: &str| {
        let (_, node) = cluster.running_nodes().next().unwrap();
        let mut client = TestHttpClient::connect(node.address).unwrap();
        let header = format!("idempotency-key: key-{body}\r\n");
        assert_eq!(
            client.post("in", &header, body.as_bytes()).unwrap().status,
            200
        );
    };
    let first = cluster.wait_for_owner();
    send_keyed(&cluster, "1");
    send_keyed(&cluster, "2");
    let second = drain(&cluster, first);
    send_keyed(&cluster, "1");
    send_keyed(&cluster, "3");
    assert_delivered(&service, &["1", "2", "3"]);

    let mut stopping = cluster.nodes[second].take().unwrap();
    stopping.terminate();
    assert_eq!(stopping.wait().code(), Some(0), "{}", stopping.stderr());
    for body in ["3", "2", "1", "4"] {
        send_keyed(&cluster, body);
    }
    assert_delivered(&service, &["1", "2", "3", "4"]);
}
