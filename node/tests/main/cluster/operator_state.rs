//! Stateful operators in a cluster: each message is counted exactly once, regardless of which node
//! runs the workflow.

use std::{fs, io::Write as _, net::SocketAddr, time::Duration};

use hermod_testkit::NatsTestServer;
use serde_json::{Value, json};

use super::{ClusterScenario, MockHttpService, NAMES, NodeProcessCluster};
use crate::{documents::webhook_to_file, http::TestHttpClient, process::wait_for};

/// Noon UTC on an arbitrary day, in milliseconds since the Unix epoch.
const NOON: i64 = 1_767_268_800_000;

/// Repeats a message until it is accepted. Without its key, a request whose outcome was unknown
/// could be counted twice.
fn send_once(address: SocketAddr, at_ms: i64, number: i64) {
    let header = format!("idempotency-key: {at_ms}\r\n");
    let body = json!({"at": at_ms, "n": number}).to_string();

    wait_for("a message to be accepted", || {
        let mut client = TestHttpClient::connect(address).unwrap();
        client.post("in", &header, body.as_bytes()).unwrap().status == 200
    });
}

impl ClusterScenario {
    /// Starts three nodes with a workflow that counts messages per hour. The source defaults to a
    /// webhook.
    pub(super) fn with_hourly_count(
        workflow: &Value,
        source: Option<Value>,
        extra_sinks: &[Value],
    ) -> Self {
        let cluster = NodeProcessCluster::start();
        cluster.wait_for_workers();
        let service = MockHttpService::default();
        let url = format!("http://127.0.0.1:{}/", service.start());
        let mut bundle = webhook_to_file();
        for (name, value) in workflow.as_object().unwrap() {
            bundle["workflow"][name] = value.clone();
        }
        if let Some(source) = source {
            bundle["sources"] = json!([source]);
        }
        let count = json!({
            "size": "1h", "time": "at", "wait": "0s", "idle": "0s",
            "compute": [{"function": "count", "to": "count"}, {"function": "sum", "field": "n", "to": "sum"}]
        });
        let nodes = bundle["workflow"]["nodes"].as_array_mut().unwrap();
        nodes.push(json!({"id": "hours", "type": "aggregate", "config": count}));
        bundle["workflow"]["edges"] = json!([
            {"id": "e", "source_id": "in", "target_id": "hours"},
            {"id": "f", "source_id": "hours", "target_id": "out"}]);
        let sink = json!({"id": "file", "type": "http", "config": {"url": url}});
        bundle["sinks"] = [&[sink], extra_sinks].concat().into();
        cluster.post("/api/workflows/import", &bundle);
        cluster.post("/api/workflows/orders/start", &json!({}));
        Self {
            cluster,
            service,
            expected: std::collections::BTreeSet::new(),
        }
    }

    pub(super) fn send_numbers(&self, numbers: std::ops::Range<i64>) {
        for n in numbers {
            let (_, node) = self.cluster.running_nodes().nth(n as usize % 2).unwrap();
            send_once(node.address, NOON + n, n);
        }
    }

    /// Closes the one-hour window and returns its aggregate.
    pub(super) fn close_window(&self) -> Value {
        let (_, node) = self.cluster.running_nodes().next().unwrap();
        send_once(node.address, NOON + 3_600_000, 0);
        let emitted = wait_for("the hour is emitted", || {
            self.service.received().pop_first()
        });
        serde_json::from_str(&emitted).unwrap()
    }
}

#[test]
#[ignore = "long: waits for leases to expire"]
fn aggregation_resumes_on_new_owner_with_remote_buffer() {
    let server = NatsTestServer::start();
    let events = json!({"url": server.url(), "subject": "hermod.buffer"});
    let events = json!({"id": "events", "type": "nats", "config": events});
    let buffer =
        json!({"acknowledge": "replicated", "buffer": {"type": "nats", "sink_id": "events"}});
    assert_aggregation_resumes(ClusterScenario::with_hourly_count(&buffer, None, &[events]));
}

#[test]
fn aggregation_resumes_on_new_owner_with_cluster_buffer() {
    let buffer = json!({"acknowledge": "replicated", "buffer": {"type": "cluster"}});
    assert_aggregation_resumes(ClusterScenario::with_hourly_count(&buffer, None, &[]));
}

fn assert_aggregation_resumes(mut scenario: ClusterScenario) {
    scenario.send_numbers(1..21);
    let owner = scenario.cluster.wait_for_owner();
    scenario.cluster.nodes[owner].take().unwrap().kill();
    scenario.send_numbers(21..41);
    let hour = scenario.close_window();
    assert_eq!((&hour["count"], &hour["sum"]), (&json!(40), &json!(820)));
    assert_eq!(scenario.service.received().len(), 1);
    scenario.cluster.finish();
}

#[test]
#[ignore = "long: repeats the scenario with another buffer"]
fn aggregation_resumes_on_new_owner_with_replayable_source() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("orders.ndjson");
    let file =
        json!({"id": "hook", "type": "file", "config": {"local_path": path, "format": "ndjson"}});
    let level = json!({"acknowledge": "delivered"});
    let mut scenario = ClusterScenario::with_hourly_count(&level, Some(file), &[]);
    let write = |rows: &mut dyn Iterator<Item = (i64, i64)>| {
        let mut file = fs::File::options()
            .create(true)
            .append(true)
            .open(&path)
            .unwrap();
        for (offset_ms, n) in rows {
            writeln!(file, "{}", json!({"at": NOON + offset_ms, "n": n})).unwrap();
        }
    };
    // Kill two successive owners within one window, after each has counted some of its messages.
    let mut expected = 0;
    for round in 0..2 {
        write(&mut (1..21).map(|n| (round * 100 + n, n)));
        expected += 20;
        wait_for("the messages to be counted", || {
            let (_, node) = scenario.cluster.running_nodes().next()?;
            let status = scenario.cluster.get(node, "/api/workflows/orders/status");
            (status["next"].as_i64()? >= 20 && status["buffered"] == 0).then_some(())
        });
        if round == 0 {
            // Give the operator state time to reach the metadata store.
            std::thread::sleep(Duration::from_secs(3));
        }
        let owner = scenario.cluster.wait_for_owner();
        scenario.cluster.nodes[owner].take().unwrap().kill();
        scenario.cluster.wait_for_owner();
        scenario.cluster.nodes[owner] = Some(scenario.cluster.start_node(owner));
        scenario.cluster.wait_for_fault_tolerance(1);
    }
    write(&mut [(3_600_000, 0)].into_iter());
    let hour = wait_for("the hour is emitted", || {
        scenario.service.received().pop_first()
    });
    let hour: Value = serde_json::from_str(&hour).unwrap();
    assert_eq!(
        (&hour["count"], &hour["sum"]),
        (&json!(expected), &json!(420))
    );
    assert_eq!(scenario.service.received().len(), 1);
    scenario.cluster.finish();
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn workflow_waits_for_node_that_holds_its_operator_state() {
    let mut scenario =
        ClusterScenario::with_hourly_count(&json!({"buffer": {"type": "file"}}), None, &[]);
    scenario.send_numbers(1..21);
    let owner = scenario.cluster.wait_for_owner();
    scenario.cluster.nodes[owner].take().unwrap().kill();
    let reason = wait_for("a node reports why it has no owner", || {
        let (_, node) = scenario.cluster.running_nodes().next().unwrap();
        let status = scenario.cluster.get(node, "/api/workflows/orders/status");
        let reason = status["reason"].as_str()?.to_owned();
        (status["state"] == "waiting" && reason.contains("operator state")).then_some(reason)
    });
    assert!(reason.contains("Restart that worker"), "{reason}");
    scenario.cluster.nodes[owner] = Some(scenario.cluster.start_node(owner));
    assert_eq!(scenario.cluster.wait_for_owner(), owner, "{}", NAMES[owner]);
    scenario.send_numbers(21..41);
    let hour = scenario.close_window();
    assert_eq!((&hour["count"], &hour["sum"]), (&json!(40), &json!(820)));
    scenario.cluster.finish();
}
