//! Replay of dead letters stored on several nodes, one of which is killed mid-replay.

use std::sync::atomic::Ordering;

use serde_json::{Value, json};

use super::{ClusterScenario, NAMES, NodeProcessCluster};
use crate::process::wait_for;

const DEAD_LETTERS_PATH: &str = "/api/workflows/orders/dead-letters";

impl ClusterScenario {
    /// Sends `count` messages for the sink to reject.
    fn send_rejected(&mut self, to: usize, count: usize) {
        for number in 0..count {
            self.send(to, format!("refused {number} on {}", NAMES[to]));
        }
    }
}

/// Waits until all nodes report their dead letters and the count equals `total`.
fn wait_for_groups(cluster: &NodeProcessCluster, index: usize, total: u64) -> Value {
    wait_for("the dead letters of all nodes", || {
        let response = cluster.get(
            cluster.running_node(index),
            &format!("{DEAD_LETTERS_PATH}/groups"),
        );
        let nodes = response["nodes"].as_array()?;
        let all_responded =
            nodes.len() == NAMES.len() && nodes.iter().all(|node| node["answered"] == true);
        (all_responded && response["total"] == total).then_some(response)
    })
}

/// Starts a job on the given node that replays all dead letters, and returns the job's API path.
fn start_replay(cluster: &NodeProcessCluster, index: usize, rate: Option<u32>) -> String {
    let request = json!({"action": "replay", "which": {"all": true}, "rate_per_second": rate});
    let job = cluster.post_to(index, &format!("{DEAD_LETTERS_PATH}/jobs"), &request);
    format!("/api/jobs/{}", job["id"].as_str().unwrap())
}

fn wait_for_job(cluster: &NodeProcessCluster, index: usize, job: &str) -> Value {
    wait_for("the job to end", || {
        let response = cluster.get(cluster.running_node(index), job);
        (response.is_object() && response["state"] != "running").then_some(response)
    })
}

#[test]
#[ignore = "long: waits for a job to give up on a node"]
fn i3_multi_node_replay_reports_remainder_on_killed_node() {
    let mut scenario = ClusterScenario::start();
    let owner = scenario.cluster.wait_for_owner();
    scenario.wait_for_delivery();
    scenario.service.rejecting.store(true, Ordering::SeqCst);
    scenario.send_rejected(owner, 30);
    // While the owner is down, another node runs the workflow and stores the dead letters from that
    // period.
    scenario.cluster.nodes[owner].take().unwrap().stop();
    scenario.cluster.wait_for_fault_tolerance(0);
    let other = scenario.cluster.wait_for_owner();
    scenario.send_rejected(other, 20);
    scenario.cluster.nodes[owner] = Some(scenario.cluster.start_node(owner));
    scenario.cluster.wait_for_fault_tolerance(1);
    let third = (0..NAMES.len())
        .find(|index| *index != owner && *index != other)
        .unwrap();
    let response = wait_for_groups(&scenario.cluster, third, 50);
    assert_eq!(
        response["groups"].as_array().unwrap().len(),
        1,
        "{response}"
    );
    assert_eq!(response["groups"][0]["count"], 50);

    scenario.service.rejecting.store(false, Ordering::SeqCst);
    let job = start_replay(&scenario.cluster, third, Some(5));
    wait_for("all to be counted", || {
        let response = scenario
            .cluster
            .get(scenario.cluster.running_node(third), &job);
        (response["matched"] == 50).then_some(())
    });
    scenario.cluster.nodes[other].take().unwrap().kill();
    let result = wait_for_job(&scenario.cluster, third, &job);
    assert_eq!(result["state"], "failed", "{result}");
    let changed_on = |node: usize| {
        let nodes = result["nodes"].as_array().unwrap().iter();
        let mut nodes = nodes.filter(|entry| entry["node"] == NAMES[node]);
        nodes.next().unwrap()["changed"].as_u64().unwrap()
    };
    assert_eq!(changed_on(owner), 30, "{result}");
    assert!(
        changed_on(other) < 20 && result["changed"] == changed_on(other) + 30,
        "{result}"
    );
    let message = result["message"].as_str().unwrap();
    assert!(message.contains(NAMES[other]), "{message}");

    // After restarting, the node still has the remaining dead letters and delivers them even though
    // another node owns the workflow.
    scenario.cluster.nodes[other] = Some(scenario.cluster.start_node(other));
    scenario.cluster.wait_for_fault_tolerance(1);
    let job = start_replay(&scenario.cluster, owner, None);
    assert_eq!(
        wait_for_job(&scenario.cluster, owner, &job)["state"],
        "done"
    );
    scenario.wait_for_delivery();
    wait_for_groups(&scenario.cluster, other, 0);
    scenario.cluster.finish();
}
