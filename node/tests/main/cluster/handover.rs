//! A file buffer's backlog is delivered before the messages of the next owner.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering},
};

use hermod_testkit::{MockHttpAction, MockHttpServer};
use serde_json::{Value, json};

use super::{
    MockHttpService, NAMES, NodeProcessCluster,
    held_requests::{metric, start_with},
};
use crate::{documents::webhook_to_file, platform::post, process::wait_for};

const STRANDED: &str = r#"hermod_stranded_messages{workflow_id="orders"}"#;

pub(super) fn send(cluster: &NodeProcessCluster, body: &str) {
    let (_, node) = cluster.running_nodes().next().unwrap();
    assert_eq!(post(node.address, "in", body.as_bytes()), 200, "{body}");
}

/// Waits until a node other than `previous` runs the workflow and waits for node `awaited`.
fn wait_until_blocked(cluster: &NodeProcessCluster, previous: usize, awaited: usize) -> usize {
    let reason = format!("node `{}` must deliver its older messages", NAMES[awaited]);
    wait_for("the next owner to wait", || {
        let (_, node) = cluster.running_nodes().next().unwrap();
        let status = cluster.get(node, "/api/workflows/orders/status");
        let owner = NAMES.iter().position(|name| status["node"] == *name)?;
        (owner != previous && status["sinks"].to_string().contains(&reason)).then_some(owner)
    })
}

/// Waits for the last of `expected`, and checks that all arrived in order.
pub(super) fn assert_delivered(service: &MockHttpService, expected: &[&str]) {
    wait_for("delivery", || {
        service.received().take(*expected.last().unwrap())
    });
    let mut received = service.received.lock().unwrap().clone();
    received.dedup();
    assert_eq!(received, expected);
}

#[test]
#[ignore = "long: repeats the scenario with another buffer"]
fn i4_drained_workers_deliver_their_backlogs_in_order() {
    let (cluster, service) = start_with(&json!({"type": "file"}));
    let first = cluster.wait_for_owner();
    cluster.post("/api/workflows/orders/sinks/file/pause", &json!({}));
    wait_for("the sink to be paused", || {
        let status = cluster.get(cluster.running_node(first), "/api/workflows/orders/status");
        (status["sinks"][0]["paused"] == true).then_some(())
    });
    let mut owner = first;
    for body in ["1", "2"] {
        send(&cluster, body);
        cluster.post(&format!("/api/workers/{}/drain", NAMES[owner]), &json!({}));
        owner = wait_until_blocked(&cluster, owner, first);
    }
    send(&cluster, "3");
    let node = cluster.running_node(owner);
    wait_for("the orphaned messages to be counted", || {
        let status = cluster.get(node, "/api/workflows/orders/status");
        let is_shown = status.to_string().contains("stranded in orphaned backlogs")
            && status["source"]["orphaned"] == 2;
        (is_shown && metric(node.address, STRANDED) == 2).then_some(())
    });
    cluster.post("/api/workflows/orders/sinks/file/resume", &json!({}));
    assert_delivered(&service, &["1", "2", "3"]);
    wait_for("the count to clear", || {
        (metric(node.address, STRANDED) == 0).then_some(())
    });
}

#[test]
fn i4_stopping_node_hands_over_at_once_and_delivers_its_backlog_first() {
    let (mut cluster, service) = start_with(&json!({"type": "file"}));
    let owner = cluster.wait_for_owner();
    service.unavailable.store(true, Ordering::SeqCst);
    send(&cluster, "1");
    let mut stopping = cluster.nodes[owner].take().unwrap();
    stopping.terminate();
    stopping.wait_for_log("stopping");
    wait_until_blocked(&cluster, owner, owner);
    send(&cluster, "2");
    service.unavailable.store(false, Ordering::SeqCst);
    assert_delivered(&service, &["1", "2"]);
    assert_eq!(stopping.wait().code(), Some(0), "{}", stopping.stderr());
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i4_failover_wait_delivers_nothing_until_the_crashed_owner_returns_or_is_given_up() {
    let (mut cluster, service) = start_with(&json!({"type": "file", "failover": "wait"}));
    let owner = cluster.wait_for_owner();
    service.unavailable.store(true, Ordering::SeqCst);
    send(&cluster, "1");
    cluster.nodes[owner].take().unwrap().kill();
    service.unavailable.store(false, Ordering::SeqCst);
    let next = wait_until_blocked(&cluster, owner, owner);
    send(&cluster, "2");
    cluster.nodes[owner] = Some(cluster.start_node(owner));
    assert_delivered(&service, &["1", "2"]);

    // Nobody can know that this owner leaves no backlog.
    cluster.wait_for_fault_tolerance(1);
    cluster.nodes[next].take().unwrap().kill();
    let last = wait_until_blocked(&cluster, next, next);
    send(&cluster, "3");
    let backlogs = cluster.get(cluster.running_node(last), "/api/backlogs");
    let mut backlogs = backlogs["data"].as_array().unwrap().iter();
    let backlog = backlogs
        .find(|backlog| backlog["node"] == NAMES[next])
        .unwrap();
    let loss = json!({"workflow": "orders", "stream": backlog["stream"], "reason": "gone"});
    cluster.post("/api/backlogs/declare-lost", &loss);
    assert_delivered(&service, &["1", "2", "3"]);
}

#[test]
fn i3_dead_letter_replayed_on_a_former_owner_does_not_wait_for_the_current_one() {
    let (cluster, service) = start_with(&json!({"type": "file", "failover": "wait"}));
    let owner = cluster.wait_for_owner();
    let dead_letters = "/api/workflows/orders/dead-letters";
    service.rejecting.store(true, Ordering::SeqCst);
    send(&cluster, "1");
    wait_for("the dead letter", || {
        (cluster.get(cluster.running_node(owner), dead_letters)["total"] == 1).then_some(())
    });
    service.rejecting.store(false, Ordering::SeqCst);
    cluster.post(&format!("/api/workers/{}/drain", NAMES[owner]), &json!({}));
    wait_for("another owner", || {
        (cluster.wait_for_owner() != owner).then_some(())
    });
    send(&cluster, "2");
    assert_delivered(&service, &["2"]);
    cluster.post(&format!("{dead_letters}/replay"), &json!({"all": true}));
    assert_delivered(&service, &["2", "1"]);
}

#[test]
fn validation_warns_if_a_failover_could_leave_older_values() {
    let cluster = NodeProcessCluster::start();
    let sink = |kind, config| json!({"id": "file", "type": kind, "config": config});
    let sqlite = sink("sqlite", json!({"path": "out.db", "table": "orders"}));
    let mongodb = sink("mongodb", json!({"host": "127.0.0.1", "database": "shop"}));
    let file = sink("file", json!({"filename": "out.ndjson"}));
    for (buffer, sink, expected) in [
        (json!({"type": "file"}), &sqlite, Some("/workflow/buffer")),
        (json!({"type": "file", "failover": "wait"}), &sqlite, None),
        (json!({"type": "file"}), &file, None),
        (json!({"type": "cluster"}), &sqlite, None),
        (json!({"type": "cluster"}), &mongodb, Some("/sinks/0")),
    ] {
        let mut bundle = webhook_to_file();
        (bundle["workflow"]["buffer"], bundle["sinks"][0]) = (buffer, sink.clone());
        // The cluster buffer is rejected until all nodes have reported their versions.
        let result: Value = wait_for("the bundle to be valid", || {
            let result = cluster.post_to(0, "/api/workflows/validate", &bundle);
            (!result.to_string().contains("has not reported")).then_some(result)
        });
        assert_eq!(result["valid"], true, "{result}");
        let mut warnings = result["problems"].as_array().unwrap().iter();
        let warning = warnings.find(|warning| warning.to_string().contains("older values"));
        assert_eq!(
            warning.and_then(|warning| warning["pointer"].as_str()),
            expected,
            "{bundle}"
        );
    }
}

/// A workflow in edition 3 whose service refuses the messages 1 and 10 while it is broken.
struct FailingKey {
    cluster: NodeProcessCluster,
    is_broken: Arc<AtomicBool>,
    accepted: Arc<Mutex<Vec<u64>>>,
    _service: MockHttpServer,
}

impl FailingKey {
    fn start(dead_letter_after: &str) -> Self {
        let is_broken = Arc::new(AtomicBool::new(true));
        let accepted = Arc::new(Mutex::new(Vec::new()));
        let service = MockHttpServer::start_with({
            let is_broken = is_broken.clone();
            let accepted = accepted.clone();
            move |request| {
                let message: Value = serde_json::from_slice(&request.body).unwrap_or_default();
                if (message["n"] == 1 || message["n"] == 10) && is_broken.load(Ordering::SeqCst) {
                    return MockHttpAction::status(500);
                }
                accepted.lock().unwrap().extend(message["n"].as_u64());
                MockHttpAction::status(200)
            }
        });

        let mut bundle = webhook_to_file();
        bundle["workflow"]["edition"] = 3.into();
        bundle["sources"][0]["config"]["key_field"] = "customer".into();
        bundle["workflow"]["buffer"] = json!({"type": "file"});
        bundle["sinks"][0] = json!({
            "id": "file", "type": "http", "config": {"url": service.url("/")},
            "retry": {"interval_max": "200ms"}, "dead_letter_after": dead_letter_after,
        });
        let cluster = NodeProcessCluster::start();
        cluster.wait_for_fault_tolerance(1);
        cluster.post("/api/workflows/import", &bundle);
        cluster.post("/api/workflows/orders/start", &json!({}));
        Self {
            cluster,
            is_broken,
            accepted,
            _service: service,
        }
    }
}

#[test]
fn i13_a_former_owners_failing_key_is_shown_and_given_up() {
    let failing = FailingKey::start("2s");
    let cluster = &failing.cluster;
    let owner = cluster.wait_for_owner();
    let send_as =
        |customer: &str, n: u64| send(cluster, &json!({"customer": customer, "n": n}).to_string());
    let has_arrived = |n: u64| failing.accepted.lock().unwrap().contains(&n);

    send_as("broken", 1);
    send_as("broken", 10);
    cluster.post(&format!("/api/workers/{}/drain", NAMES[owner]), &json!({}));
    let next = wait_until_blocked(cluster, owner, owner);
    send_as("broken", 11);
    let status = || cluster.get(cluster.running_node(next), "/api/workflows/orders/status");
    let sink = wait_for("the former owner's failure to be shown", || {
        let sink = status()["sinks"][0].clone();
        (sink["remedies"] == json!(["unblock"])).then_some(sink)
    });
    let text = sink.to_string();
    assert!(
        text.contains("key `broken`") && text.contains("500"),
        "{text}"
    );

    let request = json!({"seq": sink["blocking_seq"]});
    cluster.post("/api/workflows/orders/sinks/file/dead-letter", &request);
    wait_for("one message to be left", || {
        status()["source"]["orphaned"] == 1
    });
    assert!(!has_arrived(11));

    wait_for("other keys to show that the service works", || {
        send_as("healthy", 3);
        has_arrived(11)
    });
}

#[test]
fn i13_a_former_owners_key_is_given_up_by_name() {
    let failing = FailingKey::start("1h");
    let cluster = &failing.cluster;
    let owner = cluster.wait_for_owner();
    let send_numbered = |n: u64| send(cluster, &json!({"customer": "broken", "n": n}).to_string());

    send_numbered(1);
    send_numbered(2);
    cluster.post(&format!("/api/workers/{}/drain", NAMES[owner]), &json!({}));
    let next = wait_until_blocked(cluster, owner, owner);
    send_numbered(3);
    wait_for("the former owner's failure to be shown", || {
        let status = cluster.get(cluster.running_node(next), "/api/workflows/orders/status");
        status["sinks"][0]["remedies"] == json!(["unblock"])
    });

    let request = json!({"key": "broken"});
    cluster.post("/api/workflows/orders/sinks/file/dead-letter-key", &request);
    wait_for("the later message", || {
        *failing.accepted.lock().unwrap() == [3]
    });
}

#[test]
fn i13_next_owner_holds_only_the_key_that_the_former_one_still_has() {
    let FailingKey {
        cluster,
        is_broken,
        accepted,
        _service,
    } = FailingKey::start("1h");
    let owner = cluster.wait_for_owner();
    let send_as =
        |customer: &str, n: u64| send(&cluster, &json!({"customer": customer, "n": n}).to_string());
    let wait_for_all =
        |expected: &[u64]| wait_for("delivery", || *accepted.lock().unwrap() == expected);

    send_as("broken", 1);
    cluster.post(&format!("/api/workers/{}/drain", NAMES[owner]), &json!({}));
    wait_until_blocked(&cluster, owner, owner);
    send_as("broken", 2);
    send_as("healthy", 3);
    wait_for_all(&[3]);

    // Both former owners rehearse each version that the third one runs.
    let next = cluster.wait_for_owner();
    cluster.post(&format!("/api/workers/{}/drain", NAMES[next]), &json!({}));
    let last = wait_until_blocked(&cluster, next, owner);
    let status = || cluster.get(cluster.running_node(last), "/api/workflows/orders/status");
    for (n, field) in [(4, "account"), (5, "region"), (6, "customer")] {
        let before = status()["epoch"].as_u64();
        cluster.edit(last, "/api/sources/hook", |source| {
            source["config"]["key_field"] = field.into();
        });
        wait_for("the next run", || status()["epoch"].as_u64() > before);

        let message =
            json!({"customer": "healthy", "account": "healthy", "region": "healthy", "n": n});
        send(&cluster, &message.to_string());
    }
    wait_for_all(&[3, 4, 5, 6]);

    is_broken.store(false, Ordering::SeqCst);
    wait_for_all(&[3, 4, 5, 6, 1, 2]);
}
