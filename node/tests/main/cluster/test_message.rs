//! Publishing a test message to a gRPC source through the API of a node that does not run the
//! workflow.

use serde_json::json;

use super::{NAMES, NodeProcessCluster};
use crate::{
    documents::{lines, webhook_to_file},
    platform::call,
    process::wait_for,
};

#[test]
fn any_node_forwards_test_message_to_owner() {
    let cluster = NodeProcessCluster::start();
    cluster.wait_for_fault_tolerance(1);
    let mut bundle = webhook_to_file();
    bundle["sources"][0] = json!({"id": "hook", "type": "grpc", "config": {}});
    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    let owner = cluster.wait_for_owner();
    let address = cluster.running_node((owner + 1) % NAMES.len()).address;
    let (path, body) = ("/api/sources/hook/publish", json!({"payload": "1"}));
    wait_for("the message is accepted", || {
        (call(address, &cluster.token, "POST", path, &body).status == 200).then_some(())
    });
    let file = cluster.node_dir(owner).join("out.ndjson");
    wait_for("the owner delivers the message", || {
        lines(&file).contains(&"1".to_owned()).then_some(())
    });
    cluster.finish();
}
