//! Tests for the Raft store, as a single node and as a cluster.

mod churn;
mod clocks;
mod cluster;
mod conformance;
mod kill;
mod membership;
mod network;
mod restored_disks;
mod single_node;
mod three_nodes;
mod wire;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use hermod_storage::{RaftError, RaftOptions, RaftStore};
use network::SimulatedNetwork;

/// Polls the condition until it holds, panicking after a generous timeout.
async fn wait_until(description: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while !condition() {
        assert!(
            Instant::now() < deadline,
            "timed out waiting until {description}"
        );
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Opens a node, waiting while its directory is locked. The lock may still be held by a dropped
/// node, or by a child process that another test has forked and that has not yet called `exec`.
async fn open_unlocked(options: &RaftOptions) -> Result<Arc<RaftStore>, RaftError> {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        match RaftStore::open(options.clone()).await {
            Err(RaftError::Log(_)) if Instant::now() < deadline => {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            other => return other,
        }
    }
}

/// Opens a node and connects it to the network.
async fn open(
    network: &Arc<SimulatedNetwork>,
    options: &RaftOptions,
) -> Result<Arc<RaftStore>, RaftError> {
    let node = open_unlocked(options).await?;
    let address = options.address.as_ref().unwrap();
    network.listen(address, &node);
    Ok(node)
}
