//! Failover does not depend on the nodes' system clocks.

use std::fs;

use serde_json::{Value, json};

use super::{ClusterScenario, NAMES, NodeProcessCluster};
use crate::process::{HERMOD_BINARY, run, text, wait_for};

impl NodeProcessCluster {
    /// Restarts a node under libfaketime, with its system clock at an offset such as `+1d`.
    pub(super) fn restart_with_clock(&mut self, index: usize, offset: &str) {
        let environment = format!(
            "LD_PRELOAD=$(faketime -m now printenv LD_PRELOAD) FAKETIME={offset} \
             FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0"
        );
        self.restart_with_environment(index, &environment);
    }

    /// Restarts a node with variables that are given as assignments for a shell.
    pub(super) fn restart_with_environment(&mut self, index: usize, environment: &str) {
        let dir = self.node_dir(index);
        let script = format!("#!/bin/sh\n{environment} exec '{HERMOD_BINARY}' \"$@\"\n");
        fs::write(dir.join("script"), script).unwrap();
        // A file that this process has written may still be open in a child that it has forked.
        let installed = std::process::Command::new("install")
            .args(["script", "wrapper"])
            .current_dir(&dir)
            .status();
        assert!(installed.unwrap().success());

        self.nodes[index].take().unwrap().kill();
        self.binaries[index] = dir.join("wrapper");
        self.nodes[index] = Some(self.start_node(index));
        self.wait_for_fault_tolerance(1);
    }
}

#[test]
fn i5_workflow_fails_over_between_nodes_whose_clocks_are_days_apart() {
    let mut scenario = ClusterScenario::with_buffer(&json!({"type": "cluster"}));
    let owner = scenario.cluster.wait_for_owner();
    let ahead = (owner + 1) % NAMES.len();
    let behind = (owner + 2) % NAMES.len();
    scenario.cluster.restart_with_clock(ahead, "+1d");
    scenario.cluster.restart_with_clock(behind, "-1d");
    scenario.send_range(0..6);

    wait_for("the status to report the skew", || {
        let status = text(&run(&scenario.cluster.node_dir(owner), &["cluster", "status"]).stdout);
        let skews: Value = scenario.get("/api/cluster")["clock_skew_ms"].take();
        (status.contains("s behind the others") && skews[NAMES[ahead]].as_i64() > Some(0))
            .then_some(())
    });

    scenario.cluster.nodes[owner].take().unwrap().kill();
    scenario.send_range(6..12);
    scenario.assert_delivered_in_order();
}
