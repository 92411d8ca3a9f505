//! Runs the conformance suite against the Raft store, as a single node and as a follower in a
//! three-node cluster.

use std::{path::Path, sync::Arc};

use async_trait::async_trait;
use hermod_storage::{RaftOptions, RaftStore, Store, StoreRole};
use tempfile::TempDir;

use super::{cluster::TestCluster, network::SimulatedNetwork, open_unlocked};
use crate::conformance::{self, FixtureFactory, StoreFixture};

struct SingleNodeFactory;

#[async_trait]
impl FixtureFactory for SingleNodeFactory {
    async fn create(&self) -> Box<dyn StoreFixture> {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path()).await;
        Box::new(SingleNodeFixture { dir, store })
    }
}

struct SingleNodeFixture {
    dir: TempDir,
    store: Arc<RaftStore>,
}

async fn open(dir: &Path) -> Arc<RaftStore> {
    let network = Arc::new(SimulatedNetwork::default());
    let options = RaftOptions::new(dir, "one", network.endpoint("one:1"));
    open_unlocked(&options).await.unwrap()
}

#[async_trait]
impl StoreFixture for SingleNodeFixture {
    fn store(&self) -> Arc<dyn Store> {
        self.store.clone()
    }

    async fn reopen(&mut self) -> bool {
        self.store.close().await;
        self.store = open(self.dir.path()).await;
        true
    }
}

struct ThreeNodeFactory;

#[async_trait]
impl FixtureFactory for ThreeNodeFactory {
    async fn create(&self) -> Box<dyn StoreFixture> {
        Box::new(ThreeNodeFixture(TestCluster::start().await))
    }
}

struct ThreeNodeFixture(TestCluster);

#[async_trait]
impl StoreFixture for ThreeNodeFixture {
    /// Returns a follower: its writes are forwarded to the leader, and its reads must still see
    /// them.
    fn store(&self) -> Arc<dyn Store> {
        let nodes = &self.0.nodes;
        let follower = nodes
            .iter()
            .find(|node| node.health().role != StoreRole::Leader);
        Arc::clone(follower.unwrap_or(&nodes[0])) as _
    }

    async fn reopen(&mut self) -> bool {
        for node in self.0.nodes.drain(..) {
            // The leader is dropped without closing, as in a crash.
            if node.health().role != StoreRole::Leader {
                node.close().await;
            }
        }
        self.0.open_all().await;
        true
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_node_raft_conforms() {
    conformance::run("raft alone", SingleNodeFactory).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_in_three_node_cluster_conforms() {
    conformance::run("raft of three", ThreeNodeFactory).await;
}
