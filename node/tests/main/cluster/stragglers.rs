//! A node with a slow disk hands its work over, and the cluster's status tells what is wrong (I14).

use std::{fs::File, os::unix::fs::FileExt as _, process::Command};

use serde_json::{Value, json};

use super::{ClusterScenario, NAMES, NodeProcessCluster};
use crate::{
    platform::call,
    process::{run, text, wait_for},
};

const SHIM: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../chaos/src/cluster/sync_delay.c"
);

impl NodeProcessCluster {
    /// Restarts a node, and returns the file whose first number is the milliseconds per sync.
    pub(super) fn restart_with_sync_control(&mut self, index: usize) -> File {
        let dir = self.node_dir(index);
        let compiled = Command::new("cc")
            .args(["-shared", "-fPIC", SHIM, "-o", "shim.so"])
            .current_dir(&dir)
            .status();
        assert!(compiled.unwrap().success());
        let control = File::create(dir.join("syncs")).unwrap();
        control.set_len(16).unwrap();

        self.restart_with_environment(index, "LD_PRELOAD=./shim.so CHAOS_SYNC_CONTROL=syncs");
        control
    }
}

fn assert_straggler_hands_over(buffer: &Value) -> ClusterScenario {
    let mut scenario = ClusterScenario::with_buffer(buffer);
    let controls = [0, 1, 2].map(|index| scenario.cluster.restart_with_sync_control(index));
    scenario.send_range(0..3);
    scenario.wait_for_delivery();

    let cluster = &scenario.cluster;
    let slow = cluster.wait_for_owner();
    let quick = (slow + 1) % NAMES.len();
    controls[slow]
        .write_all_at(&1000_u64.to_ne_bytes(), 0)
        .unwrap();

    wait_for(
        "the quiet workflow and the store to leave the straggler",
        || {
            let node = cluster.running_node(quick);
            let status = cluster.get(node, "/api/workflows/orders/status");
            let leader = cluster.get(node, "/api/cluster")["leader"].take();
            status["state"] == "running" && status["node"] != NAMES[slow] && leader != NAMES[slow]
        },
    );
    wait_for("the status and the metrics to name the disk", || {
        let status = run(&cluster.node_dir(quick), &["cluster", "status"]);
        let address = cluster.running_node(slow).address;
        let metrics = call(address, &cluster.token, "GET", "/metrics", &Value::Null);
        status.status.success()
            && text(&status.stdout).contains(&format!("node `{}` is slow", NAMES[slow]))
            && text(&metrics.body).contains("hermod_disk_straggler 1")
    });
    scenario.send_range(3..6);
    scenario.assert_delivered_in_order();

    controls[slow].write_all_at(&[0; 8], 0).unwrap();
    scenario
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i14_straggler_gives_up_its_group_and_a_stalled_workflow_fails_the_status() {
    let cluster = assert_straggler_hands_over(&Value::Null).cluster;

    cluster.set_workflow_key(0, "orders", "worker_id", json!("absent"));
    wait_for("the status to fail", || {
        let status = run(&cluster.node_dir(0), &["cluster", "status"]);
        status.status.code() == Some(1)
            && text(&status.stdout).contains("`orders` is not running: it is pinned to worker")
    });
}

#[test]
#[ignore = "long: repeats the scenario with the file buffer"]
fn i14_straggler_gives_up_a_workflow_with_the_file_buffer() {
    assert_straggler_hands_over(&json!({"type": "file"}));
}
