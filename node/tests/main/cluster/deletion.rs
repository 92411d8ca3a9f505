//! A deletion reaches the nodes that were down at the time.

use std::sync::atomic::Ordering;

use serde_json::json;

use super::{
    handover::{assert_delivered, send},
    held_requests::start_with,
};
use crate::{documents::webhook_to_file, http::TestHttpClient, process::wait_for};

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn node_that_was_down_discards_its_backlog_and_the_namesake_does_not_wait_for_it() {
    let buffer = json!({"type": "file", "failover": "wait"});
    let (mut cluster, service) = start_with(&buffer);
    let owner = cluster.wait_for_owner();
    service.unavailable.store(true, Ordering::SeqCst);
    send(&cluster, "discarded");
    cluster.nodes[owner].take().unwrap().kill();
    service.unavailable.store(false, Ordering::SeqCst);

    cluster.post("/api/workflows/orders/stop", &json!({}));
    let (_, node) = cluster.running_nodes().next().unwrap();
    wait_for("the lease to expire and the deletion to succeed", || {
        let workflow = cluster.get(node, "/api/workflows/orders");
        let etag = workflow["etag"].as_str()?;
        let headers = format!(
            "authorization: Bearer {}\r\nif-match: {etag}\r\n",
            cluster.token
        );
        let mut client = TestHttpClient::connect(node.address).unwrap();
        let response = client.request(
            "DELETE",
            "/api/workflows/orders?discard=true",
            &headers,
            b"",
        );
        (response.unwrap().status == 204).then_some(())
    });
    assert_eq!(cluster.get(node, "/api/backlogs")["data"], json!([]));

    let mut namesake = webhook_to_file()["workflow"].take();
    namesake["buffer"] = buffer;
    cluster.post("/api/workflows", &namesake);
    cluster.post("/api/workflows/orders/start", &json!({}));
    cluster.wait_for_owner();
    send(&cluster, "1");
    assert_delivered(&service, &["1"]);

    let returned = cluster.start_node(owner);
    wait_for("the backlog to be discarded", || {
        returned.stderr().contains("of a deleted workflow")
    });
    send(&cluster, "2");
    assert_delivered(&service, &["1", "2"]);
}
