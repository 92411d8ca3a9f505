//! A message for a gRPC source, sent over the API of a node that does not run its workflow.

use serde_json::json;

use super::{Cluster, NAMES};
use crate::{
    documents::{lines, webhook_to_file},
    platform::call,
    process::wait_for,
};

#[test]
fn any_node_hands_it_to_the_owner() {
    let cluster = Cluster::start();
    cluster.survives(1);
    let mut bundle = webhook_to_file();
    bundle["sources"][0] = json!({"id": "hook", "type": "grpc", "config": {}});
    cluster.change("/api/workflows/import", &bundle);
    cluster.change("/api/workflows/orders/start", &json!({}));
    let owner = cluster.owner();
    let address = cluster.up((owner + 1) % NAMES.len()).address;
    let (path, body) = ("/api/sources/hook/publish", json!({"payload": "1"}));
    wait_for("it is taken", || {
        (call(address, &cluster.token, "POST", path, &body).status == 200).then_some(())
    });
    let file = cluster.home(owner).join("out.ndjson");
    wait_for("the owner has delivered it", || {
        lines(&file).contains(&"1".to_owned()).then_some(())
    });
    for node in cluster.nodes.into_iter().flatten() {
        node.stop();
    }
}
