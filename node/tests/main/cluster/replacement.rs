//! What a cluster does and reports while one of its nodes is being replaced.

use std::{collections::BTreeSet, fs, sync::atomic::Ordering};

use serde_json::{Value, json};

use super::{ClusterScenario, MockHttpService, NodeProcessCluster};
use crate::{
    documents::webhook_to_file,
    process::{run, run_json, text, wait_for},
};

const STATUS: &str = "/api/workflows/orders/status";

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i1_workflow_created_during_a_replacement_survives_the_loss_of_its_owner() {
    let mut cluster = NodeProcessCluster::start();
    cluster.wait_for_workers();
    cluster.nodes[2].take().unwrap().kill();
    fs::remove_dir_all(cluster.node_dir(2).join("data")).unwrap();
    run_json(
        &cluster.node_dir(0),
        &["cluster", "remove", "n3", "--output=json"],
    );

    let service = MockHttpService::default();
    let url = format!("http://127.0.0.1:{}/", service.start());
    let mut bundle = webhook_to_file();
    bundle["sinks"][0] = json!({"id": "file", "type": "http", "config": {"url": url}});
    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    cluster.wait_for_owner();

    let mut scenario = ClusterScenario {
        cluster,
        service,
        expected: BTreeSet::new(),
    };
    assert_eq!(scenario.get(STATUS)["buffer"]["type"], "cluster");
    scenario.dead_letter_range(0..2);
    scenario.expected.clear();
    scenario.service.unavailable.store(true, Ordering::SeqCst);
    scenario.send_range(2..10);

    // The status must not promise a failure before the new node's replica votes.
    let cluster = &mut scenario.cluster;
    let member = cluster.peers[0].1.clone();
    cluster.nodes[2] = Some(cluster.start_node_with(2, ["--join", &member]));
    cluster.wait_for_fault_tolerance(1);
    let owner = cluster.wait_for_owner();
    cluster.nodes[owner].take().unwrap().kill();
    scenario.service.unavailable.store(false, Ordering::SeqCst);
    scenario.assert_delivered_in_order();

    wait_for(
        "the dead letters to be complete without the dead node",
        || {
            let page = scenario.get("/api/workflows/orders/dead-letters");
            let is_complete = page["nodes"]
                .as_array()?
                .iter()
                .all(|node| node["answered"] == true);
            is_complete.then(|| assert_eq!(page["total"], 2))
        },
    );
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn every_node_lists_all_members_and_flags_a_workflow_on_one_disk() {
    let scenario = ClusterScenario::with_buffer(&json!({"type": "file"}));
    let cluster = &scenario.cluster;
    for (index, node) in cluster.running_nodes() {
        let directory = cluster.node_dir(index);
        wait_for("the last contact with every member", || {
            let output = run(&directory, &["cluster", "status", "--output=json"]);
            let status: Value = serde_json::from_slice(&output.stdout).ok()?;
            let members = status["members"].as_array()?;
            let is_complete = members.iter().all(|member| member["silent_ms"].is_u64());
            (is_complete && status["unreplicated_workflows"] == json!(["orders"])).then_some(())
        });

        let table = text(&run(&directory, &["cluster", "status"]).stdout);
        assert!(table.contains("`orders` are on only one disk"), "{table}");
        assert_eq!(cluster.get(node, STATUS)["buffer"]["unreplicated"], true);
        assert!(!node.stderr().contains("from another cluster"));
    }

    cluster.post(
        "/api/workflows/orders/migrate",
        &json!({"buffer": "cluster"}),
    );
    wait_for("the flag to clear", || {
        let buffer = &scenario.get(STATUS)["buffer"];
        (buffer["type"] == "cluster" && buffer["unreplicated"].is_null()).then_some(())
    });
}
