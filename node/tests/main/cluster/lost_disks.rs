//! Repeatedly kills a workflow's owner and wipes its disk while one of the remote buffer's servers
//! is down. The next owner must deliver every acknowledged message.

use std::{fs, sync::atomic::Ordering, time::Instant};

use hermod_testkit::{KafkaTestBroker, NatsTestServer, sweep_seeds};
use serde_json::{Value, json};

use super::{ClusterScenario, MockHttpService, NAMES, NodeProcessCluster};
use crate::{
    documents::webhook_to_file,
    platform::post,
    process::{run, text, wait_for},
};

/// Number of messages in the buffer when the owner is killed.
const BACKLOG: usize = 20;

/// A server that holds a replica of the remote buffer.
trait BufferServer {
    fn kill(&mut self);
    fn restart(&mut self);
}

impl BufferServer for NatsTestServer {
    fn kill(&mut self) {
        self.kill();
    }

    fn restart(&mut self) {
        self.restart();
    }
}

impl BufferServer for KafkaTestBroker {
    fn kill(&mut self) {
        self.kill();
    }

    fn restart(&mut self) {
        self.restart();
    }
}

impl ClusterScenario {
    /// Starts three nodes with a workflow whose remote buffer is in the system that `sink` points
    /// to.
    fn with_remote_buffer(engine: &str, sink: &Value) -> Self {
        let cluster = NodeProcessCluster::start();
        cluster.wait_for_fault_tolerance(1);
        let service = MockHttpService::default();
        let url = format!("http://127.0.0.1:{}/", service.start());
        let mut bundle = webhook_to_file();
        bundle["workflow"]["acknowledge"] = json!("replicated");
        bundle["workflow"]["buffer"] = json!({"type": engine, "sink_id": "events", "replicas": 3});
        bundle["sinks"] = json!([
            {"id": "file", "type": "http", "config": {"url": url}},
            {"id": "events", "type": engine, "config": sink}]);
        cluster.post("/api/workflows/import", &bundle);
        cluster.post("/api/workflows/orders/start", &json!({}));
        Self {
            cluster,
            service,
            expected: std::collections::BTreeSet::new(),
        }
    }

    /// Retries a message until it is accepted, as a real sender would.
    pub(super) fn send_with_retry(&mut self, to: usize, body: String) {
        let address = self.cluster.running_node(to).address;
        wait_for("a message to be accepted", || {
            (post(address, "in", body.as_bytes()) == 200).then_some(())
        });
        self.expected.insert(body);
    }

    /// Kills the owner while it has undelivered messages and wipes its disk. Returns the time from
    /// the kill until all are delivered.
    fn kill_owner_and_wipe_disk(&mut self, round: u64) -> std::time::Duration {
        let owner = self.cluster.wait_for_owner();
        self.service.unavailable.store(true, Ordering::SeqCst);
        for number in 0..BACKLOG {
            let to = number % NAMES.len();
            self.send_with_retry(to, format!("{round}: {number} over {}", NAMES[to]));
        }
        self.cluster.nodes[owner].take().unwrap().kill();
        let killed = Instant::now();
        let node_dir = self.cluster.node_dir(owner);
        fs::remove_dir_all(node_dir.join("data")).unwrap();
        self.service.unavailable.store(false, Ordering::SeqCst);
        self.wait_for_delivery();
        let downtime = killed.elapsed();

        // Replace the owner with a node that has the same name and an empty disk.
        let other = (owner + 1) % NAMES.len();
        let removed = run(
            &self.cluster.node_dir(other),
            &["cluster", "remove", NAMES[owner]],
        );
        assert!(removed.status.success(), "{}", text(&removed.stderr));
        let member = self.cluster.peers[other].1.clone();
        self.cluster.nodes[owner] = Some(self.cluster.start_node_with(owner, ["--join", &member]));
        self.cluster.wait_for_fault_tolerance(1);
        downtime
    }
}

fn assert_survives_disk_loss(engine: &str, sink: &Value, servers: &mut [impl BufferServer]) {
    let mut scenario = ClusterScenario::with_remote_buffer(engine, sink);
    for round in sweep_seeds(1) {
        let down = round as usize % servers.len();
        servers[down].kill();
        let downtime = scenario.kill_owner_and_wipe_disk(round);
        servers[down].restart();
        eprintln!("{engine}: round {round}, all delivered {downtime:.1?} after the kill");
    }
    scenario.cluster.finish();
}

#[test]
#[ignore = "long: repeats the scenario with another buffer"]
fn i1_messages_replicated_to_nats_survive_owner_disk_loss() {
    let mut servers = NatsTestServer::start_three();
    let url = servers.each_ref().map(NatsTestServer::url).join(",");
    let sink = json!({"url": url, "subject": "hermod.buffer"});
    assert_survives_disk_loss("nats", &sink, &mut servers);
}

#[test]
#[ignore = "long: starts three Kafka brokers and three nodes"]
fn i1_messages_replicated_to_kafka_survive_owner_disk_loss() {
    let mut servers = KafkaTestBroker::start_three();
    let brokers = servers.each_ref().map(KafkaTestBroker::address).join(",");
    let sink = json!({"brokers": brokers, "topic": "hermod.buffer"});
    assert_survives_disk_loss("kafka", &sink, &mut servers);
}
