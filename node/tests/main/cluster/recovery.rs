//! Recovery from permanent quorum loss: the surviving member forms a new cluster with all its data.

use std::fs;

use serde_json::json;

use super::{NAMES, NodeProcessCluster};
use crate::{
    documents::{lines, webhook_to_file},
    platform::post,
    process::{run, text, wait_for},
};

#[test]
fn survivor_forms_new_cluster_that_others_can_join() {
    let mut cluster = NodeProcessCluster::start();
    cluster.wait_for_fault_tolerance(1);
    cluster.post("/api/workflows/import", &webhook_to_file());
    cluster.post("/api/workflows/orders/start", &json!({}));
    let owner = cluster.wait_for_owner();
    assert_eq!(
        post(cluster.running_node(owner).address, "in", b"before"),
        200
    );
    for node in &mut cluster.nodes {
        node.take().unwrap().kill();
    }
    for lost in (0..3).filter(|index| *index != owner) {
        fs::remove_dir_all(cluster.node_dir(lost)).unwrap();
        fs::create_dir(cluster.node_dir(lost)).unwrap();
    }
    let recovered = run(&cluster.node_dir(owner), &["cluster", "recover"]);
    assert!(recovered.status.success(), "{}", text(&recovered.stderr));

    cluster.nodes[owner] = Some(cluster.start_node(owner));
    wait_for("the workflow still runs", || {
        (post(cluster.running_node(owner).address, "in", b"after") == 200).then_some(())
    });
    let other = (owner + 1) % 3;
    let address = cluster.peers[owner].1.clone();
    cluster.nodes[other] = Some(cluster.start_node_with(other, ["--join", &address]));
    wait_for("the other node has caught up", || {
        let status = cluster.get(cluster.running_node(other), "/api/workflows/orders/status");
        (status["node"] == *NAMES[owner]).then_some(())
    });
    let out = cluster.node_dir(owner).join("out.ndjson");
    wait_for("the last message arrives", || {
        lines(&out).contains(&"after".to_owned()).then_some(())
    });
    let mut out = lines(&out);
    // The node was killed with the first message in flight, so it may be delivered twice.
    out.dedup();
    assert_eq!(out, ["before", "after"]);
    cluster.finish();
}
