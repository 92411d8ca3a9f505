//! Three-node cluster tests: any node forwards a pushed request to the owner, and the backlog of a
//! failed node is not lost.

mod alert_rules;
mod buffer;
mod buffer_lifecycle;
mod buffer_operations;
mod clocks;
mod dead_letters;
mod defaults;
mod deletion;
mod erasure;
mod fallback;
mod handover;
mod handshakes;
mod held_messages;
mod held_requests;
mod kafka_topic;
mod key_rotation;
mod lost_disks;
mod next_owner;
mod operator_state;
mod recovery;
mod replacement;
mod resend_job;
mod restored_disks;
mod restored_target;
mod secret;
mod snapshot_blocks;
mod stragglers;
mod streams;
mod test_message;
mod unreplicated;
mod versions;

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    path::PathBuf,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use hermod_sdk::testkit::server::free_port;
use serde_json::{Value, json};

use crate::{
    documents::webhook_to_file,
    http::{SseStream, TestHttpClient},
    platform::{PASSWORD, call, create_token, post, when_store_is_available},
    process::{
        HERMOD_BINARY, NodeProcess, command_for, prioritize_cluster_nodes, run, run_json, text,
        wait_for,
    },
};

const SECRET: &str = "the secret of the cluster";
const NAMES: [&str; 3] = ["n1", "n2", "n3"];

/// An HTTP service that all nodes write to. It can be made unavailable or set to reject every
/// request.
#[derive(Clone, Default)]
pub(crate) struct MockHttpService {
    unavailable: Arc<AtomicBool>,
    rejecting: Arc<AtomicBool>,
    pub(crate) received: Arc<Mutex<Vec<String>>>,
}

impl MockHttpService {
    /// Starts the service and returns its port. It runs until the process exits.
    fn start(&self) -> u16 {
        self.start_on(0)
    }

    pub(crate) fn start_on(&self, port: u16) -> u16 {
        let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let service = self.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let service = service.clone();
                // Ignore I/O errors: a killed node drops its connection.
                std::thread::spawn(move || drop(service.serve(&stream.unwrap())));
            }
        });
        port
    }

    fn serve(&self, stream: &TcpStream) -> std::io::Result<()> {
        stream.set_nodelay(true)?;
        let mut reader = BufReader::new(stream);
        loop {
            let (mut line, mut length) = (String::new(), 0);
            while line != "\r\n" {
                line.clear();
                if reader.read_line(&mut line)? == 0 {
                    return Ok(());
                }
                let lower = line.to_ascii_lowercase();
                if let Some(value) = lower.strip_prefix("content-length:") {
                    length = value.trim().parse().unwrap();
                }
            }
            let mut body = vec![0; length];
            reader.read_exact(&mut body)?;
            let unavailable = self.unavailable.load(Ordering::SeqCst);
            let rejecting = self.rejecting.load(Ordering::SeqCst);
            let status = match (unavailable, rejecting) {
                (true, _) => "503 away",
                (false, true) => "422 no",
                (false, false) => "200 OK",
            };
            if !unavailable && !rejecting {
                self.received.lock().unwrap().push(text(&body));
            }
            let mut writer = stream;
            write!(writer, "HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n")?;
        }
    }

    fn received(&self) -> BTreeSet<String> {
        self.received.lock().unwrap().iter().cloned().collect()
    }
}

struct NodeProcessCluster {
    /// Declared before the directory, so that their logs still exist when they are dropped.
    nodes: Vec<Option<NodeProcess>>,
    directory: tempfile::TempDir,
    peers: Vec<(String, String)>,
    /// The binary of each node.
    binaries: [PathBuf; 3],
    token: String,
}

impl NodeProcessCluster {
    fn start() -> Self {
        let cluster = Self::with_binaries([HERMOD_BINARY; 3].map(PathBuf::from));

        // A workflow that starts earlier moves as soon as the last worker appears.
        for (_, node) in cluster.running_nodes() {
            wait_for("all workers", || cluster.knows_all_workers(node));
        }
        cluster
    }

    fn knows_all_workers(&self, node: &NodeProcess) -> bool {
        self.get(node, "/api/workers")["data"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|worker| worker["alive"] == true)
            .count()
            >= NAMES.len()
    }

    /// Starts three nodes, each with its own binary.
    fn with_binaries(binaries: [PathBuf; 3]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let peers = NAMES.map(|name| (name.to_owned(), format!("127.0.0.1:{}", free_port())));
        fs::write(directory.path().join("secret"), SECRET).unwrap();
        for name in NAMES {
            fs::create_dir(directory.path().join(name)).unwrap();
        }
        let mut cluster = Self {
            directory,
            peers: peers.into(),
            binaries,
            nodes: Vec::new(),
            token: String::new(),
        };
        // Start the nodes concurrently, because none becomes ready without a quorum.
        let cluster_ref = &cluster;
        let nodes = std::thread::scope(|scope| {
            let starts = [0, 1, 2].map(|index| scope.spawn(move || cluster_ref.start_node(index)));
            starts.map(|start| Some(start.join().unwrap()))
        });
        cluster.nodes = nodes.into();
        let first = cluster.node_dir(0);
        fs::write(first.join("password"), PASSWORD).unwrap();
        let mut setup = command_for(&cluster.binaries[0], &first);
        let output = setup
            .args(["setup", "--password-file", "password"])
            .output();
        let output = output.unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
        cluster.token = create_token(cluster.running_node(0).address, "admin", "Administrator");
        cluster
    }

    fn node_dir(&self, index: usize) -> PathBuf {
        self.directory.path().join(NAMES[index])
    }

    fn start_node(&self, index: usize) -> NodeProcess {
        let peers: Vec<_> = self
            .peers
            .iter()
            .map(|(name, address)| format!("{name}={address}"))
            .collect();
        self.start_node_with(index, ["--peers", &peers.join(",")])
    }

    fn start_node_with(&self, index: usize, members: [&str; 2]) -> NodeProcess {
        let arguments = [
            "--mode=standalone",
            "--grpc-port=off",
            "--lease-ttl=8s",
            "--node-name",
            NAMES[index],
            "--cluster-listen",
            &self.peers[index].1,
            "--cluster-secret-file",
            "../secret",
            members[0],
            members[1],
        ];
        prioritize_cluster_nodes();

        let directory = self.node_dir(index);
        NodeProcess::start_with_command(
            command_for(&self.binaries[index], &directory),
            &directory,
            &arguments,
        )
    }

    fn running_node(&self, index: usize) -> &NodeProcess {
        self.nodes[index].as_ref().unwrap()
    }

    /// Returns the running nodes with their indexes.
    fn running_nodes(&self) -> impl Iterator<Item = (usize, &NodeProcess)> {
        let nodes = self.nodes.iter().enumerate();
        nodes.filter_map(|(index, node)| Some((index, node.as_ref()?)))
    }

    /// Sends a GET request to `node`. Returns null if the resource does not exist yet or is
    /// temporarily unavailable.
    fn get(&self, node: &NodeProcess, path: &str) -> Value {
        let response =
            when_store_is_available(|| call(node.address, &self.token, "GET", path, &Value::Null));
        match response.status {
            200 => response.json(),
            404 | 503 => Value::Null,
            other => panic!("{path}: {other}: {}", text(&response.body)),
        }
    }

    fn post(&self, path: &str, body: &Value) {
        let (_, node) = self.running_nodes().next().unwrap();
        let response =
            when_store_is_available(|| call(node.address, &self.token, "POST", path, body));
        assert!(response.status < 300, "{path}: {}", text(&response.body));
    }

    /// Sends a POST request to the node at the given index and returns the response body.
    fn post_to(&self, index: usize, path: &str, body: &Value) -> Value {
        let address = self.running_node(index).address;
        let response = when_store_is_available(|| call(address, &self.token, "POST", path, body));
        assert!(response.status < 300, "{path}: {}", text(&response.body));
        response.json()
    }

    /// Changes one top-level key of a stored workflow.
    fn set_workflow_key(&self, index: usize, workflow: &str, key: &str, value: Value) {
        let path = format!("/api/workflows/{workflow}");
        self.edit(index, &path, |document| document[key] = value);
    }

    fn edit(&self, index: usize, path: &str, change: impl FnOnce(&mut Value)) {
        let address = self.running_node(index).address;
        let mut document = wait_for("the document", || {
            Some(self.get(self.running_node(index), path)).filter(Value::is_object)
        });
        change(&mut document);
        let headers = format!(
            "authorization: Bearer {}\r\ncontent-type: application/json\r\nif-match: {}\r\n",
            self.token,
            document["etag"].as_str().unwrap()
        );
        let body = document.to_string();
        let response = when_store_is_available(|| {
            TestHttpClient::connect(address)
                .unwrap()
                .request("PUT", path, &headers, body.as_bytes())
                .unwrap()
        });
        assert_eq!(response.status, 200, "{}", text(&response.body));
    }

    /// Waits until all nodes agree on which of them runs the workflow, and returns its index.
    fn wait_for_owner(&self) -> usize {
        wait_for("all nodes to agree on an owner", || {
            let reported_owners: BTreeSet<_> = self
                .running_nodes()
                .map(|(_, node)| {
                    let list = self.get(node, "/api/workflows");
                    let workflow = &list["data"][0];
                    let status = self.get(node, "/api/workflows/orders/status");
                    let is_running =
                        workflow["status"]["state"] == "running" && status["state"] == "running";
                    let is_consistent = workflow["status"]["node"] == workflow["owner"]
                        && status["node"] == workflow["owner"];
                    // A killed node is reported as the owner until its lease expires.
                    let (owner, _) = self
                        .running_nodes()
                        .find(|(index, _)| workflow["owner"] == NAMES[*index])?;
                    (is_running && is_consistent).then_some(owner)
                })
                .collect();
            (reported_owners.len() == 1).then(|| reported_owners.into_iter().next().flatten())?
        })
    }

    /// Stops the nodes one by one, and asserts that each exits cleanly.
    fn stop(self) {
        for node in self.nodes.into_iter().flatten() {
            node.stop();
        }
    }

    /// Ends a test that is not about shutdown. The last node waits several seconds for a quorum
    /// when it stops, so the nodes are killed instead, except in a long run.
    fn finish(self) {
        if hermod_testkit::is_long_run() {
            self.stop();
        }
    }

    fn wait_for_fault_tolerance(&self, count: u64) {
        wait_for("all nodes to report the fault tolerance", || {
            let mut nodes = self.running_nodes();
            nodes
                .all(|(_, node)| self.get(node, "/api/cluster")["survives"] == count)
                .then_some(())
        });
    }
}

/// A three-node cluster running a workflow that accepts messages on every node.
struct ClusterScenario {
    cluster: NodeProcessCluster,
    service: MockHttpService,
    expected: BTreeSet<String>,
}

impl ClusterScenario {
    fn start() -> Self {
        let cluster = NodeProcessCluster::start();
        cluster.wait_for_fault_tolerance(1);
        let service = MockHttpService::default();
        let mut bundle = webhook_to_file();
        bundle["workflow"]["buffer"] = json!({"type": "file"});
        let url = format!("http://127.0.0.1:{}/", service.start());
        bundle["sinks"][0] = json!({"id": "file", "type": "http", "config": {"url": url}});
        cluster.post("/api/workflows/import", &bundle);
        cluster.post("/api/workflows/orders/start", &json!({}));
        // Once one node has confirmed the start, all nodes know the workflow, although it may not
        // have an owner yet.
        let mut expected = BTreeSet::new();
        for (index, node) in cluster.running_nodes() {
            let body = format!("early over {}", NAMES[index]);
            let status = post(node.address, "in", body.as_bytes());
            assert!(matches!(status, 200 | 503), "{body}: {status}");
            if status == 200 {
                expected.insert(body);
            }
        }
        Self {
            cluster,
            service,
            expected,
        }
    }

    fn send(&mut self, to: usize, body: String) {
        let node = self.cluster.running_node(to);
        assert_eq!(post(node.address, "in", body.as_bytes()), 200, "{body}");
        self.expected.insert(body);
    }

    /// Restarts the owner, checking that another node runs the workflow in the meantime.
    fn restart(&mut self, owner: usize) {
        let cluster = &mut self.cluster;
        cluster.nodes[owner].take().unwrap().stop();
        cluster.wait_for_fault_tolerance(0);
        cluster.wait_for_owner();
        cluster.nodes[owner] = Some(cluster.start_node(owner));
        cluster.wait_for_fault_tolerance(1);
        // Hashing assigns the workflow to the same node whenever all nodes are up.
        wait_for("the workflow to move back", || {
            (cluster.wait_for_owner() == owner).then_some(())
        });
    }

    /// Kills the owner while it holds undelivered messages. Returns the new owner and the orphaned
    /// backlog.
    fn orphan_backlog(&mut self, owner: usize, count: u64) -> (usize, Value) {
        self.service.unavailable.store(true, Ordering::SeqCst);
        for number in 0..count {
            self.send(owner, format!("backlog {number}"));
        }
        let cluster = &mut self.cluster;
        wait_for("all nodes to see the backlog", || {
            let (_, other) = cluster
                .running_nodes()
                .find(|(index, _)| *index != owner)
                .unwrap();
            let backlog = cluster.get(other, "/api/backlogs");
            (backlog["data"][0]["messages"] == count).then_some(())
        });
        cluster.nodes[owner].take().unwrap().kill();
        let next = cluster.wait_for_owner();
        let backlog = wait_for("the backlog to be stranded", || {
            let backlog =
                cluster.get(cluster.running_node(next), "/api/backlogs")["data"][0].clone();
            (backlog["stranded"] == true).then_some(backlog)
        });
        (next, backlog)
    }

    fn wait_for_delivery(&self) {
        wait_for("delivery to finish", || {
            let received = self.service.received();
            received.is_superset(&self.expected).then_some(())
        });
        assert_eq!(self.service.received(), self.expected);
    }
}

#[test]
fn i1_acknowledged_messages_survive_node_stop_and_kill() {
    let mut scenario = ClusterScenario::start();
    let owner = scenario.cluster.wait_for_owner();
    for (index, name) in NAMES.iter().enumerate() {
        scenario.send(index, format!("over {name}"));
    }
    // A node that stops gracefully releases its workflow immediately and reports no stale status
    // for it after restarting.
    scenario.restart(owner);

    // A node that is killed while its sink is unavailable leaves an orphaned backlog.
    let (next, backlog) = scenario.orphan_backlog(owner, 20);
    assert_eq!(backlog["node"], NAMES[owner]);
    scenario.send(next, "meanwhile".to_owned());
    scenario.service.unavailable.store(false, Ordering::SeqCst);
    wait_for("delivery of non-orphaned messages", || {
        scenario
            .service
            .received()
            .contains("meanwhile")
            .then_some(())
    });

    // A backlog that was declared lost stays quarantined on its node until an operator releases or
    // discards it there.
    let stream = backlog["stream"].as_str().unwrap();
    let loss = json!({"workflow": "orders", "stream": stream, "reason": "the disk is gone"});
    let cluster = &mut scenario.cluster;
    cluster.post("/api/backlogs/declare-lost", &loss);
    cluster.nodes[owner] = Some(cluster.start_node(owner));
    let owner_dir = cluster.node_dir(owner);
    wait_for("the backlog to be quarantined", || {
        let list = run_json(&owner_dir, &["backlog", "list", "--output", "json"]);
        let expected_entry = json!({
            "workflow": "orders", "stream": stream, "messages": 20, "set_aside": true, "barred": true,
        });
        (list[0] == expected_entry).then_some(())
    });
    let rejected = run(&owner_dir, &["backlog", "discard", "buf/orders/none"]);
    assert_eq!(rejected.status.code(), Some(2));
    assert!(!scenario.service.received().contains("backlog 0"));
    let released = run(&owner_dir, &["backlog", "release", stream]);
    assert!(released.status.success(), "{}", text(&released.stderr));
    scenario.wait_for_delivery();
    wait_for("the orphaned backlog to clear", || {
        let backlog = scenario
            .cluster
            .get(scenario.cluster.running_node(next), "/api/backlogs");
        (backlog["data"] == json!([])).then_some(())
    });
    scenario.cluster.stop();
}

#[test]
fn any_node_serves_owner_status_and_live_tap() {
    let mut scenario = ClusterScenario::start();
    let owner = scenario.cluster.wait_for_owner();
    let other = (owner + 1) % NAMES.len();
    let (address, token) = (
        scenario.cluster.running_node(other).address,
        scenario.cluster.token.clone(),
    );
    let mut tap = SseStream::open(
        address,
        &token,
        "/api/workflows/orders/tap?edge=e&contains=ook%20h",
    );
    scenario.send(other, "somewhere else".to_owned());
    scenario.send(other, "look here".to_owned());
    let previews = tap.next_named("messages");
    assert_eq!(previews[0]["message"]["payload"], "look here");
    assert_eq!(previews.as_array().unwrap().len(), 1);
    scenario.wait_for_delivery();
    let total = scenario.expected.len();
    let passed = json!([{"id": "e", "passed": total}]);
    let status = scenario.cluster.get(
        scenario.cluster.running_node(other),
        "/api/workflows/orders/status",
    );
    assert_eq!(
        (&status["node"], &status["edges"]),
        (&json!(NAMES[owner]), &passed)
    );
    let mut events = SseStream::open(address, &token, "/api/events?workflow=orders");
    wait_for("the counts in the event stream", || {
        events.next_named("status")[0]["edges"] == passed
    });

    // When the workflow moves, subscribers are notified and see the status of the new run.
    scenario.cluster.nodes[owner].take().unwrap().stop();
    let end = tap.next_named("end");
    assert!(end["reason"].is_string(), "{end}");
    let next = scenario.cluster.wait_for_owner();
    wait_for("the counts of the new run", || {
        (events.next_named("status")[0]["node"] == NAMES[next]).then_some(())
    });
    scenario.cluster.finish();
}
