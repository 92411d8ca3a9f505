//! The [`Store`] implementation for Raft.

use std::{sync::atomic::Ordering, time::Duration};

use async_trait::async_trait;
use tokio::time::{Instant, sleep};

use super::{
    RaftStore, membership, proposer::unknown_outcome_error, reads, rpc::RaftMembershipResponse,
};
use crate::{
    AuditEntry, AuditQuery, Lease, MetadataState, ObjectKey, ObjectRange, OperationOutcome,
    ReadConsistency, Store, StoreError, StoreErrorKind, StoreHealth, StoreObject, StoreOperation,
    StoreWatch,
};

/// Submits lease renewals. Unlike [`Store::submit`], it waits only for a quorum, and not for this
/// member's own disk as well (I14).
///
/// # Errors
/// Also fails if this member has not applied its previous renewals. An owner that does not learn
/// of changes to its workflows must not keep them.
pub async fn renew_leases(
    store: &RaftStore,
    renewals: Vec<StoreOperation>,
    timeout: Duration,
) -> Result<Vec<OperationOutcome>, StoreError> {
    let node = &store.node;
    let deadline = Instant::now() + timeout;
    let previous = node.renewed_index.load(Ordering::Relaxed);
    // A renewal that is sent much later could prolong a lease that its owner has given up.
    let send_by = Instant::now() + timeout / 10;
    if !node.wait_applied(previous, send_by).await {
        return Err(StoreError::unavailable(
            "this node is lagging behind the leader",
            Duration::ZERO,
        ));
    }

    let (end_index, outcomes) = store.replicate(renewals, deadline).await?;
    node.renewed_index.fetch_max(end_index, Ordering::Relaxed);
    Ok(outcomes)
}

impl RaftStore {
    /// Returns this member's copy of the state. Unlike [`Store::copy`], it needs no quorum, and may
    /// lack the latest changes.
    ///
    /// # Errors
    /// Fails if the store has stopped.
    pub async fn copy_local(&self) -> Result<MetadataState, StoreError> {
        self.read(ReadConsistency::Local).await
    }

    /// Commits operations, and returns the index after their entry along with their outcomes.
    async fn replicate(
        &self,
        operations: Vec<StoreOperation>,
        deadline: Instant,
    ) -> Result<(u64, Vec<OperationOutcome>), StoreError> {
        self.check_running()?;
        if operations.is_empty() {
            return Ok((0, Vec::new()));
        }

        let submitted = self.node.queue.submit(operations, deadline).await;
        if let Err(error) = &submitted
            && error.kind() == StoreErrorKind::Unavailable
        {
            // If the store was closed in the meantime, it will never become available, so retrying
            // is pointless.
            self.check_running()?;
        }
        submitted
    }

    async fn read(&self, consistency: ReadConsistency) -> Result<MetadataState, StoreError> {
        self.check_running()?;
        if consistency == ReadConsistency::Latest {
            reads::catch_up(&self.node).await?;
        }
        let state = self.node.machine.state();
        // Check again, so that state left half-applied by a panic is never returned.
        self.check_running()?;
        Ok(state)
    }

    fn check_running(&self) -> Result<(), StoreError> {
        let draining = self.node.draining.load(Ordering::Acquire);
        let draining = draining.then(|| "the store is being closed".into());
        match self.node.stop_reason().or(draining) {
            Some(reason) => Err(StoreError::new(StoreErrorKind::Stopped, reason)),
            None => Ok(()),
        }
    }
}

#[async_trait]
impl Store for RaftStore {
    async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<OperationOutcome>, StoreError> {
        let deadline = Instant::now() + self.node.options.write_timeout;
        let (end_index, outcomes) = self.replicate(operations, deadline).await?;

        // A caller reads its own writes.
        if !self.node.wait_applied(end_index, deadline).await {
            return Err(unknown_outcome_error());
        }
        Ok(outcomes)
    }

    async fn get(
        &self,
        key: &ObjectKey,
        consistency: ReadConsistency,
    ) -> Result<Option<StoreObject>, StoreError> {
        Ok(self.read(consistency).await?.get(key).cloned())
    }

    async fn list(
        &self,
        range: &ObjectRange,
        consistency: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError> {
        Ok(self.read(consistency).await?.list(range))
    }

    async fn lease(
        &self,
        name: &str,
        consistency: ReadConsistency,
    ) -> Result<Option<Lease>, StoreError> {
        Ok(self.read(consistency).await?.lease(name).cloned())
    }

    async fn leases(&self, consistency: ReadConsistency) -> Result<Vec<Lease>, StoreError> {
        Ok(self.read(consistency).await?.leases().cloned().collect())
    }

    async fn entries(
        &self,
        query: &AuditQuery,
        consistency: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        Ok(self.read(consistency).await?.entries(query))
    }

    async fn copy(&self) -> Result<MetadataState, StoreError> {
        self.read(ReadConsistency::Latest).await
    }

    fn watch(&self) -> StoreWatch {
        self.node.machine.feed().watch()
    }

    fn now_ms(&self) -> u64 {
        self.node.now_ms()
    }

    fn health(&self) -> StoreHealth {
        self.node.health()
    }

    async fn close(&self) {
        let node = &self.node;
        if node.draining.swap(true, Ordering::AcqRel) {
            node.tasks.wait().await;
            return;
        }
        self.transfer_before_shutdown().await;

        let deadline = Instant::now() + node.options.write_timeout;
        node.queue.drain(node.options.write_timeout).await;
        // The callers of forwarded writes still wait for this member to apply them.
        let forwarded = node.forwarded_index.load(Ordering::Relaxed);
        if node.stop_reason().is_none() {
            tokio::select! {
                _ = node.wait_applied(forwarded, deadline) => {}
                () = node.partitioned() => {}
            }
        }

        node.closing.store(true, Ordering::Release);
        node.cancel.cancel();
        node.machine.close();
        if let Err(error) = node.raft.shutdown().await {
            tracing::error!(%error, "the Raft core panicked");
        }
        node.tasks.close();
        node.tasks.wait().await;
        let log = node.log.clone();
        if let Err(error) = tokio::task::spawn_blocking(move || log.close()).await {
            tracing::error!(%error, "panicked while closing the log");
        }
    }
}

impl RaftStore {
    /// Transfers leadership before shutdown, so that the other members do not have to wait for an
    /// election.
    async fn transfer_before_shutdown(&self) {
        let node = &self.node;
        let metrics = node.metrics();
        let voters = metrics.membership_config.membership().voter_ids().count();
        let is_leader = metrics.current_leader == Some(node.id);
        if !is_leader || voters < 2 || node.stop_reason().is_some() {
            return;
        }
        let timings = &node.options.timings;
        let deadline = Instant::now() + timings.election_max * 5;
        let handed = tokio::select! {
            handed = membership::transfer(node, None, deadline) => handed,
            () = sleep(timings.election_max * 5) => RaftMembershipResponse::Busy {
                reason: "timed out".into(),
            },
        };
        if handed != RaftMembershipResponse::Done {
            tracing::warn!(?handed, "could not transfer leadership before shutdown");
        }
    }
}
