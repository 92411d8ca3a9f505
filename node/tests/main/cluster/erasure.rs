//! Erasure in the cluster buffer (I15).

use std::sync::atomic::Ordering;

use serde_json::json;

use super::ClusterScenario;
use crate::{
    platform::{erasure::wait_for_marks, post},
    process::wait_for,
};

#[test]
#[ignore = "long: restarts every node, and waits for several checkpoints"]
fn i15_all_replicas_erase_delivered_messages_also_one_that_was_down() {
    let mut scenario = ClusterScenario::with_buffer(&json!({"type": "cluster"}));
    for node in 0..3 {
        scenario
            .cluster
            .restart_with_environment(node, "HERMOD_ERASE_AFTER=4s");
    }
    let send = |scenario: &mut ClusterScenario, body: &str| {
        scenario.service.unavailable.store(true, Ordering::SeqCst);
        wait_for("an owner", || {
            post(
                scenario.cluster.running_node(0).address,
                "in",
                body.as_bytes(),
            ) == 200
        });
        scenario.expected.insert(body.to_owned());
    };

    send(&mut scenario, "MARK-sent-");
    wait_for_marks(&scenario.cluster.node_dir(2), &["sent"]);
    scenario.cluster.nodes[2].take().unwrap().kill();
    scenario.service.unavailable.store(false, Ordering::SeqCst);
    scenario.wait_for_delivery();

    send(&mut scenario, "MARK-waiting-");
    for node in 0..2 {
        wait_for_marks(&scenario.cluster.node_dir(node), &["waiting"]);
    }
    scenario.cluster.nodes[2] = Some(scenario.cluster.start_node(2));
    wait_for_marks(&scenario.cluster.node_dir(2), &["waiting"]);

    let owner = scenario.cluster.wait_for_owner();
    scenario.cluster.nodes[owner].take().unwrap().kill();
    scenario.service.unavailable.store(false, Ordering::SeqCst);
    scenario.wait_for_delivery();
}
