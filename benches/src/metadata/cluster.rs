//! Three in-process store nodes, connected by the same transport as separate processes.

use std::{path::Path, sync::Arc};

use anyhow::{Context as _, ensure};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, OperationOutcome, RaftOptions, RaftStore,
    ReadConsistency, Store, StoreOperation, StoreRole, StoreTransaction,
    channel::{NodeTlsIdentity, RpcConnectionPool, RpcListener, RpcRouter, RpcTopic},
};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::{CLIENTS, NODES, PutClient, document, key};
use crate::server::free_port;

/// A running Raft cluster.
pub(super) struct RaftBenchCluster {
    nodes: Vec<Arc<RaftStore>>,
    _listeners: JoinSet<()>,
}

/// Starts a cluster with the default settings.
pub(super) async fn start(dir: &Path) -> anyhow::Result<RaftBenchCluster> {
    let mut initial_members = Vec::new();
    for index in 0..NODES {
        initial_members.push((format!("n{index}"), format!("127.0.0.1:{}", free_port()?)));
    }
    let (mut nodes, mut listeners) = (Vec::new(), JoinSet::new());
    for (name, address) in &initial_members {
        let identity = NodeTlsIdentity::from_secret(b"the secret of the bench's cluster", name)?;
        let router = Arc::new(RpcRouter::new());
        let listener = RpcListener::bind(address, &identity, Arc::clone(&router) as _).await?;
        listeners.spawn(listener.run(CancellationToken::new()));
        let channel = Arc::new(RpcConnectionPool::new(&identity));
        let options = RaftOptions {
            address: Some(address.clone()),
            founders: initial_members.clone(),
            ..RaftOptions::new(dir.join(name), name, channel)
        };
        let node = RaftStore::open(options).await?;
        router.route(RpcTopic::STORE, Arc::clone(&node) as _);
        router.set_authorizer(Arc::clone(&node) as _);
        nodes.push(node);
    }
    for node in &nodes {
        node.ready().await?;
    }
    Ok(RaftBenchCluster {
        nodes,
        _listeners: listeners,
    })
}

impl RaftBenchCluster {
    /// Returns the clients, spread evenly over the nodes.
    pub(super) fn clients(&self) -> Vec<RaftPutClient> {
        let client = |index: usize| RaftPutClient(Arc::clone(&self.nodes[index % NODES]));
        (0..CLIENTS).map(client).collect()
    }

    /// Checks that each key holds its last acknowledged value.
    pub(super) async fn check(&self, last_acknowledged: &[u64]) -> anyhow::Result<()> {
        for (index, number) in last_acknowledged.iter().enumerate() {
            let node = &self.nodes[(index + 1) % NODES];
            let key = ObjectKey::new(ObjectKind::Setting, key(index));
            let object = node.get(&key, ReadConsistency::Latest).await?;
            let object = object.context("a written key is missing")?;
            ensure!(
                object.document == document(*number),
                "`{}` does not hold its last acknowledged value",
                key.id
            );
        }
        Ok(())
    }

    /// Closes the followers first, because closing the leader triggers a slow leadership transfer.
    pub(super) async fn close(self) {
        for node in self.nodes {
            if node.health().role != StoreRole::Leader {
                node.close().await;
            }
        }
    }
}

/// A client of one Raft node.
pub(super) struct RaftPutClient(Arc<RaftStore>);

impl PutClient for RaftPutClient {
    async fn put(&mut self, key: &str, number: u64) -> anyhow::Result<()> {
        let (key, document) = (ObjectKey::new(ObjectKind::Setting, key), document(number));
        let put = StoreTransaction::new().put(key, ObjectPrecondition::Any, document);
        let responses = self.0.submit(vec![StoreOperation::Commit(put)]).await?;
        ensure!(
            matches!(responses[..], [OperationOutcome::Committed { .. }]),
            "a put was rejected: {responses:?}"
        );
        Ok(())
    }
}
