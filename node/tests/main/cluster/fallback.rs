//! I16: the running version goes on behind every node if its successor cannot leave the cluster buffer.

use std::{collections::BTreeSet, fs, sync::atomic::Ordering};

use rustix::process::Signal;
use serde_json::json;

use super::{MockHttpService, NodeProcessCluster};
use crate::{documents::write, platform::post, process::wait_for};

/// Nothing plans the change of a file in the workflows directory.
#[test]
fn i16_version_that_cannot_leave_the_cluster_buffer_closes_no_webhook() {
    let cluster = NodeProcessCluster::start();
    let service = MockHttpService::default();
    service.unavailable.store(true, Ordering::SeqCst);
    let mut document = json!({
        "edition": 3, "id": "orders", "source": {"type": "webhook", "path": "old"},
        "sinks": {"out": {"type": "http", "url": format!("http://127.0.0.1:{}", service.start())}},
    });
    fs::create_dir(cluster.node_dir(0).join("workflows")).unwrap();
    let declare = |document| {
        write(&cluster.node_dir(0), "workflows/w.json", &document);
        cluster.running_node(0).signal(Signal::HUP);
    };
    let push = |index: usize, path: &str, body: &str| {
        wait_for("the webhook to accept", || {
            post(cluster.running_node(index).address, path, body.as_bytes()) == 200
        });
    };
    let status = || cluster.get(cluster.running_node(0), "/api/workflows/orders/status");
    declare(document.clone());
    push(0, "old", "first");

    document["source"]["path"] = "new".into();
    document["buffer"] = json!({"type": "file"});
    declare(document);
    wait_for("the earlier version to go on", || {
        status()["source"]["pending_version"]["version"] == 2
    });
    for (index, body) in ["0", "1", "2"].into_iter().enumerate() {
        push(index, "old", body);
    }

    service.unavailable.store(false, Ordering::SeqCst);
    push(1, "new", "last");
    let expected = BTreeSet::from(["first", "0", "1", "2", "last"].map(str::to_owned));
    wait_for("all messages", || service.received() == expected);
    assert_eq!(status()["buffer"]["type"], "file");
    cluster.finish();
}
