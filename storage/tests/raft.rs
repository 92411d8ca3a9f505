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
use hermod_testkit::{WAIT_TIMEOUT, wait_for_async};
use network::SimulatedNetwork;

/// Shorthand for [`wait_for_async`] with a condition that does not await.
async fn wait_until(description: &str, mut condition: impl FnMut() -> bool) {
    wait_for_async(description, async move || condition()).await;
}

/// Opens a node, waiting while its directory is locked. The lock may still be held by a dropped
/// node, or by a child process that another test has forked and that has not yet called `exec`.
async fn open_unlocked(options: &RaftOptions) -> Result<Arc<RaftStore>, RaftError> {
    let deadline = Instant::now() + WAIT_TIMEOUT;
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
