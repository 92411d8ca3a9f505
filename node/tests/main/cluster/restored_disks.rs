//! A node whose disk was set back elects a leader that lacks acknowledged messages.

use std::{collections::BTreeSet, fs, process::Command, sync::atomic::Ordering};

use rustix::process::Signal;
use serde_json::json;

use super::{ClusterScenario, MockHttpService, NAMES, NodeProcessCluster};
use crate::{
    documents::webhook_to_file,
    platform::alert_rules::{AlertState, CONFLICT_ALERTS},
    process::{run, text, wait_for},
};

impl NodeProcessCluster {
    fn snapshot_disk(&self, index: usize) {
        let node = self.running_node(index);
        node.signal(Signal::STOP);
        let copied = Command::new("cp")
            .args(["-a", "--sparse=always", "data", "snapshot"])
            .current_dir(self.node_dir(index))
            .status();
        node.signal(Signal::CONT);
        assert!(copied.unwrap().success());
    }

    fn restore_disk(&self, index: usize) {
        let dir = self.node_dir(index);
        fs::remove_dir_all(dir.join("data")).unwrap();
        fs::rename(dir.join("snapshot"), dir.join("data")).unwrap();
    }

    /// Until they are delivered, rescued messages are on one disk.
    fn assert_backlog_is_protected(&self, holder: usize, other: usize) {
        let dir = self.node_dir(other);
        wait_for("the status to name the backlog", || {
            text(&run(&dir, &["cluster", "status"]).stdout)
                .contains("an orphaned backlog of `orders`")
                .then_some(())
        });

        let refused = run(&dir, &["cluster", "remove", NAMES[holder]]);
        assert!(
            text(&refused.stderr).contains("the only copy"),
            "{refused:?}"
        );
    }

    /// Starts two nodes that need each other for a quorum.
    fn start_pair(&mut self, one: usize, other: usize) {
        let (first, second) = std::thread::scope(|scope| {
            let first = scope.spawn(|| self.start_node(one));
            let second = self.start_node(other);
            (first.join().unwrap(), second)
        });
        self.nodes[one] = Some(first);
        self.nodes[other] = Some(second);
    }
}

/// Waits until every node reports the conflict of a buffer group, and returns the group.
fn wait_for_conflict(scenario: &ClusterScenario, intact: usize) -> String {
    let cluster = &scenario.cluster;
    let group = wait_for("the group to stop", || {
        let conflicts =
            cluster.get(cluster.running_node(intact), "/api/cluster")["conflicts"].take();
        let status = scenario.get("/api/workflows/orders/status").to_string();
        (conflicts[1].is_object() && status.contains("replicas conflict"))
            .then(|| conflicts[0]["group"].clone())
    });

    for (_, node) in cluster.running_nodes() {
        wait_for("every node to report the conflict", || {
            let status = cluster.get(node, "/api/cluster");
            status["survives"] == 0 && status["conflicts"][0]["group"] == group
        });
    }
    scenario.wait_for_alerts(&CONFLICT_ALERTS, AlertState::Firing);
    group.to_string()
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i6_messages_that_a_restored_disk_cost_the_group_are_reported_and_delivered() {
    let mut scenario = ClusterScenario::with_buffer(&json!({"type": "cluster"}));
    scenario.alert_without_delay();
    let intact = scenario.cluster.wait_for_owner();
    let restored = (intact + 1) % NAMES.len();
    let behind = (intact + 2) % NAMES.len();
    scenario.dead_letter_range(0..2);
    scenario.service.unavailable.store(true, Ordering::SeqCst);
    scenario.send_range(2..5);
    scenario.cluster.snapshot_disk(restored);

    scenario.cluster.nodes[behind].take().unwrap().kill();
    scenario.send_range(5..15);
    // Metadata is lost too. A member stores that a change is committed along with a later one.
    for name in ["first", "second", "third"] {
        scenario
            .cluster
            .set_workflow_key(intact, "orders", "name", json!(name));
    }
    for index in [restored, intact] {
        scenario.cluster.nodes[index].take().unwrap().kill();
    }
    scenario.cluster.restore_disk(restored);
    scenario.cluster.start_pair(restored, behind);
    scenario.send_range(15..20);

    scenario.cluster.nodes[intact] = Some(scenario.cluster.start_node(intact));
    let group = wait_for_conflict(&scenario, intact);

    let command = |index: usize, arguments: &[&str]| {
        run(
            &scenario.cluster.node_dir(index),
            &[&["cluster"], arguments].concat(),
        )
    };
    assert!(!command(behind, &["status"]).status.success());
    assert!(
        !command(behind, &["resolve", &group, "--discard"])
            .status
            .success()
    );
    let resolved = command(intact, &["resolve", &group, "--deliver"]);
    assert!(
        text(&resolved.stdout).contains("10 messages and 0 dead letters"),
        "{resolved:?}"
    );
    assert!(!command(intact, &["status"]).status.success());
    assert!(
        command(intact, &["resolve", "metadata", "--discard"])
            .status
            .success()
    );
    wait_for("the status to pass", || {
        command(behind, &["status"]).status.success().then_some(())
    });

    scenario.cluster.assert_backlog_is_protected(intact, behind);

    scenario.service.unavailable.store(false, Ordering::SeqCst);
    scenario.send_range(20..23);
    scenario.wait_for_dead_letters(2);
    scenario.expected.retain(|body| body.as_str() >= "0002");
    scenario.wait_for_delivery();
    scenario.cluster.wait_for_fault_tolerance(1);
    if hermod_testkit::is_long_run() {
        scenario.wait_for_alerts(&CONFLICT_ALERTS, AlertState::Resolved);
    }
}

#[test]
#[ignore = "long: repeats the scenario with a younger group"]
fn i6_messages_of_a_group_founded_after_the_snapshot_are_delivered() {
    let [intact, restored, behind] = [0, 1, 2];
    let mut scenario = ClusterScenario {
        cluster: NodeProcessCluster::start(),
        service: MockHttpService::default(),
        expected: BTreeSet::new(),
    };
    scenario.cluster.wait_for_fault_tolerance(1);
    scenario.cluster.snapshot_disk(restored);
    scenario.cluster.nodes[behind].take().unwrap().kill();
    scenario.cluster.wait_for_fault_tolerance(0);

    let mut bundle = webhook_to_file();
    let url = format!("http://127.0.0.1:{}/", scenario.service.start());
    bundle["sinks"][0] = json!({"id": "file", "type": "http", "config": {"url": url}});
    let deploy = |cluster: &NodeProcessCluster| {
        cluster.post_to(restored, "/api/workflows/import", &bundle);
        cluster.post_to(restored, "/api/workflows/orders/start", &json!({}));
        cluster.wait_for_owner();
    };
    deploy(&scenario.cluster);
    scenario.service.unavailable.store(true, Ordering::SeqCst);
    scenario.send_range(0..10);

    for index in [restored, intact] {
        scenario.cluster.nodes[index].take().unwrap().kill();
    }
    scenario.cluster.restore_disk(restored);
    scenario.cluster.start_pair(restored, behind);
    scenario.service.unavailable.store(false, Ordering::SeqCst);
    deploy(&scenario.cluster);

    scenario.cluster.nodes[intact] = Some(scenario.cluster.start_node(intact));
    wait_for("the conflict", || {
        let status = scenario
            .cluster
            .get(scenario.cluster.running_node(intact), "/api/cluster");
        status["conflicts"][0].is_object().then_some(())
    });
    let resolved = run(
        &scenario.cluster.node_dir(intact),
        &["cluster", "resolve", "metadata", "--discard"],
    );
    assert!(
        text(&resolved.stdout).contains("recovered 10 messages"),
        "{resolved:?}"
    );

    scenario.send_range(10..13);
    scenario.wait_for_delivery();
}
