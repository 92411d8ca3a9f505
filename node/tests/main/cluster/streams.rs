//! Reading the streams of the `sse` sink from nodes that do not run the workflow.

use serde_json::json;

use super::{NAMES, NodeProcessCluster};
use crate::{documents::webhook_to_file, http::SseStream, platform::post, process::wait_for};

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn sse_stream_is_readable_on_any_node_and_survives_owner_kill() {
    let mut cluster = NodeProcessCluster::start();
    cluster.wait_for_fault_tolerance(1);
    let mut bundle = webhook_to_file();
    bundle["sinks"][0] = json!({"id": "file", "type": "sse", "config": {"stream": "orders"}});
    bundle["workflow"]["buffer"] = json!({"type": "file"});
    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    let owner = cluster.wait_for_owner();
    let address = cluster.running_node((owner + 1) % NAMES.len()).address;
    let send = |text: &str| {
        wait_for("a message is accepted", || {
            (post(address, "in", text.as_bytes()) == 200).then_some(())
        });
    };
    let mut reader = SseStream::open_sink_stream(address, "stream=orders");
    send("1");
    let first = reader.next_event();
    assert_eq!((&*first.name, &*first.data), ("message", "1"));
    drop(reader);
    send("2");
    let resume_query = format!("stream=orders&last_event_id={}", first.id);
    let mut reader = SseStream::open_sink_stream(address, &resume_query);
    let second = reader.next_event();
    assert_eq!((&*second.name, &*second.data), ("message", "2"));

    // The connection stays open. The new owner does not have the dead node's events, so it reports
    // a gap.
    cluster.nodes[owner].take().unwrap().kill();
    send("3");
    let gap = reader.next_event();
    assert!(
        gap.name == "gap" && gap.data.contains(&second.id),
        "{gap:?}"
    );
    let third = reader.next_event();
    assert_eq!((&*third.name, &*third.data), ("message", "3"));
    cluster.finish();
}
