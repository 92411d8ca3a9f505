//! Three nodes in one process, each with its own directory.

use std::{sync::Arc, time::Duration};

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, OperationOutcome, RaftOptions, RaftStore,
    RaftTimings, ReadConsistency, Store, StoreObject, StoreOperation, StoreRole, StoreTransaction,
};
use hermod_testkit::wait_for_async;
use tempfile::TempDir;

use super::{network::SimulatedNetwork, open, wait_until};

pub(crate) const NAMES: [&str; 3] = ["a", "b", "c"];

pub(crate) fn address(name: &str) -> String {
    format!("{name}:1")
}

/// A set of nodes and the network that connects them.
pub(crate) struct TestCluster {
    pub(crate) network: Arc<SimulatedNetwork>,
    pub(crate) nodes: Vec<Arc<RaftStore>>,
    pub(crate) options: Vec<RaftOptions>,
    pub(crate) _dir: TempDir,
}

/// Short enough to keep tests fast, but long enough for a loaded machine.
pub(crate) const TIMINGS: RaftTimings = RaftTimings {
    heartbeat: Duration::from_millis(80),
    election_min: Duration::from_millis(350),
    election_max: Duration::from_millis(600),
};

pub(crate) fn options(dir: &TempDir, network: &Arc<SimulatedNetwork>, name: &str) -> RaftOptions {
    let address = address(name);
    RaftOptions {
        address: Some(address.clone()),
        timings: TIMINGS,
        write_timeout: Duration::from_secs(10),
        read_timeout: Duration::from_secs(10),
        ..RaftOptions::new(dir.path().join(name), name, network.endpoint(&address))
    }
}

pub(crate) fn founders(names: &[&str]) -> Vec<(String, String)> {
    let founders = names.iter().map(|name| (name.to_string(), address(name)));
    founders.collect()
}

impl TestCluster {
    pub(crate) async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    pub(crate) async fn start_with(configure: impl Fn(&mut RaftOptions)) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let network = Arc::new(SimulatedNetwork::default());
        let mut all_options = Vec::new();
        for name in NAMES {
            let mut options = RaftOptions {
                founders: founders(&NAMES),
                ..options(&dir, &network, name)
            };
            configure(&mut options);
            all_options.push(options);
        }
        let mut cluster = Self {
            network,
            nodes: Vec::new(),
            options: all_options,
            _dir: dir,
        };
        cluster.open_all().await;
        cluster
    }

    pub(crate) async fn open_all(&mut self) {
        for options in &self.options {
            let node = open(&self.network, options).await.unwrap();
            self.nodes.push(node);
        }
        for node in &self.nodes {
            node.ready().await.unwrap();
        }
    }

    pub(crate) async fn leader(&self) -> usize {
        self.leader_among(&[0, 1, 2]).await
    }

    /// Waits until one of `nodes` is the leader and is writable.
    pub(crate) async fn leader_among(&self, nodes: &[usize]) -> usize {
        let is_leader = |index: &usize| {
            let health = self.nodes[*index].health();
            health.role == StoreRole::Leader && health.writable
        };
        wait_for_async("a leader", async || nodes.iter().copied().find(is_leader)).await
    }

    /// Waits until all nodes have applied the same entries.
    pub(crate) async fn wait_for_convergence(&self) {
        let progress = |node: &Arc<RaftStore>| (node.health().revision, node.status().applied);
        wait_until("all nodes converge", || {
            let first = progress(&self.nodes[0]);
            let last = self.nodes[0].status().last_log;
            first.1 == last && self.nodes.iter().all(|node| progress(node) == first)
        })
        .await;
    }

    pub(crate) fn disconnect(&mut self, index: usize) -> Arc<RaftStore> {
        self.network
            .disconnect(self.options[index].address.as_ref().unwrap());
        self.nodes.remove(index)
    }

    /// Stops a node without letting it transfer leadership. It keeps its index.
    pub(crate) async fn stop(&self, index: usize) {
        self.network.disconnect(&address(NAMES[index]));
        self.isolate(index);
        self.nodes[index].close().await;
        self.network.heal();
    }

    /// Opens a stopped node again, without waiting for a leader.
    pub(crate) async fn reopen(&mut self, index: usize) {
        self.nodes[index] = open(&self.network, &self.options[index]).await.unwrap();
    }

    /// Returns the leader, followed by the other nodes.
    pub(crate) async fn roles(&self) -> [usize; 3] {
        let leader = self.leader().await;
        [leader, (leader + 1) % 3, (leader + 2) % 3]
    }

    pub(crate) fn isolate(&self, index: usize) {
        let address = self.options[index].address.as_ref().unwrap();
        self.network.isolate(address);
    }

    pub(crate) fn block_inbound(&self, index: usize) {
        let address = self.options[index].address.as_ref().unwrap();
        self.network.block_inbound(address);
    }

    pub(crate) async fn close(self) {
        // Skip the leader here, because each leadership transfer takes time.
        for node in &self.nodes {
            if node.health().role != StoreRole::Leader {
                node.close().await;
            }
        }
    }
}

pub(crate) fn key(id: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, id)
}

pub(crate) fn put(id: &str, expect: ObjectPrecondition) -> Vec<StoreOperation> {
    let transaction = StoreTransaction::new().put(key(id), expect, id.to_string());
    vec![StoreOperation::Commit(transaction)]
}

pub(crate) async fn write(node: &Arc<RaftStore>, id: &str) {
    let responses = node
        .submit(put(id, ObjectPrecondition::Absent))
        .await
        .unwrap();
    assert!(
        matches!(responses[0], OperationOutcome::Committed { .. }),
        "`{id}`: {responses:?}"
    );
}

pub(crate) async fn read(
    node: &Arc<RaftStore>,
    id: &str,
    consistency: ReadConsistency,
) -> Option<StoreObject> {
    node.get(&key(id), consistency).await.unwrap()
}
