//! Interface between a workflow's owner and the metadata store.
//!
//! The engine does not depend on a store. In a cluster, the caller acquires the lease, passes it in
//! as a [`WorkflowOwnership`], and stores the source position where other nodes can find it
//! ([`PositionReplica`]).

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{Position, Text};
use serde::{Deserialize, Serialize};

use super::former_offsets::FormerOffset;
use crate::tables::losses::{AwaitedOwner, NodeFate};

/// The right to run a workflow, derived from a lease in the metadata store.
#[derive(Clone)]
pub struct WorkflowOwnership {
    /// Identifies the store. Epochs from different stores are not comparable.
    pub store: Text,
    /// Epoch of the lease (I5).
    pub epoch: u64,
    /// First epoch of this node's uninterrupted ownership. Data that earlier epochs left in the log
    /// is fenced.
    pub since: u64,
    /// Last known safe source position, used if this node has no newer one.
    pub position: Option<Position>,
    /// Generation of the source's positions, shared by all owners.
    pub generation: u64,
    /// Stores the position for the next owner.
    pub replica: Arc<dyn PositionReplica>,
}

impl fmt::Debug for WorkflowOwnership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { epoch, since, .. } = self;
        write!(f, "Ownership {{ epoch: {epoch}, since: {since} }}")
    }
}

/// The store rejected a position because a newer owner has fenced this one (I5).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct OwnerFenced {
    /// Describes the workflow's current owner.
    pub reason: String,
}

/// Stores a workflow's source position outside the owning node.
#[async_trait]
pub trait PositionReplica: Send + Sync + 'static {
    /// Returns once the store has the position; only then is it acknowledged to the source. Waits
    /// for as long as the store is unreachable.
    ///
    /// # Errors
    /// Returns [`OwnerFenced`], after which nothing more may be written.
    ///
    /// # Cancel safety
    /// If the future is dropped, the position may or may not have been stored.
    async fn keep(&self, position: &Position) -> Result<(), OwnerFenced>;

    /// Stores the position atomically with the operator state at that position, so the next owner
    /// gets both or neither. A later call to [`keep`](Self::keep) stores a position
    /// without state again.
    ///
    /// With the default implementation, the next owner starts with empty operator state.
    ///
    /// # Errors
    /// See [`keep`](Self::keep).
    ///
    /// # Cancel safety
    /// See [`keep`](Self::keep).
    async fn keep_with(
        &self,
        position: &Position,
        operator_state: &Bytes,
    ) -> Result<(), OwnerFenced> {
        let _ = operator_state;
        self.keep(position).await
    }

    /// Returns the operator state stored with the position that this owner resumes from.
    fn remembered(&self) -> Option<Bytes> {
        None
    }

    /// Returns once the store has the status of the workflow's tables, which the next owner gets
    /// from [`tables`](Self::tables) (I12). Waits for as long as the store is unreachable.
    ///
    /// With the default implementation, the next run does not know which tables have diverged.
    ///
    /// # Errors
    /// See [`keep`](Self::keep).
    ///
    /// # Cancel safety
    /// See [`keep`](Self::keep).
    async fn keep_tables(&self, status: &Bytes) -> Result<(), OwnerFenced> {
        let _ = status;
        Ok(())
    }

    /// Returns the status of the workflow's tables that the previous run stored.
    fn tables(&self) -> Option<Bytes> {
        None
    }

    /// Returns whether an earlier run has read the source to its end. If so, this run does not open
    /// the source, and completes once it has delivered the buffer.
    fn has_source_ended(&self) -> bool {
        false
    }

    /// Returns whether the lease still holds by this node's clock. Each write to a sink waits for
    /// that, because a process that was frozen wakes up before it learns of its successor (I5).
    fn is_lease_valid(&self) -> bool {
        true
    }

    /// Returns once previous owners have delivered the messages that must precede those in the
    /// buffer `stream` (I4). Until then, the workflow ingests but writes to no sink.
    async fn wait_for_previous_owners(&self, stream: &str) {
        let _ = stream;
    }

    /// Returns the keys of the messages that previous owners still have, if those are known. Other
    /// keys are delivered during [the wait](Self::wait_for_previous_owners). No release promises this.
    #[doc(hidden)]
    async fn keys_of_previous_owners(&self, stream: &str) -> Option<BacklogKeys> {
        let _ = stream;
        None
    }

    /// Returns what previous owners have reported of a sink's target (I17). No release promises this.
    #[doc(hidden)]
    async fn former_offsets(&self, sink: &str) -> Vec<FormerOffset> {
        let _ = sink;
        Vec::new()
    }

    /// Removes one of those, whose loss is marked. No release promises this.
    #[doc(hidden)]
    async fn forget_offset(&self, offset: &FormerOffset) {
        let _ = offset;
    }

    /// Returns the ID by which the store knows this node. No release promises this.
    #[doc(hidden)]
    fn node(&self) -> Option<u64> {
        None
    }

    /// Returns what has become of a previous owner. No release promises this.
    #[doc(hidden)]
    async fn fate_of(&self, owner: &AwaitedOwner) -> NodeFate {
        let _ = owner;
        NodeFate::Missing
    }
}

/// The keys of all messages that a buffer has yet to deliver, even after a crash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BacklogKeys {
    /// The fingerprints of the steps and settings under which the keys were computed.
    pub(crate) definitions: BTreeSet<u64>,
    /// For each sink, the hashes of the keys under any of them. A sink that is missing may have any keys.
    pub(crate) sinks: BTreeMap<String, BTreeSet<u64>>,
}

/// Returns how often a set of keys is passed on. A large one takes longer.
pub(crate) fn keys_interval(keys: usize) -> Duration {
    Duration::from_millis(250 + keys as u64 / 16)
}

impl BacklogKeys {
    /// Returns the number of keys of all sinks.
    pub fn count(&self) -> usize {
        self.sinks.values().map(BTreeSet::len).sum()
    }

    /// Returns the keys of two backlogs together, as far as both are known.
    #[must_use]
    pub fn union(mut self, other: &Self) -> Self {
        self.definitions
            .retain(|definition| other.definitions.contains(definition));
        self.sinks.retain(|sink, keys| {
            let more = other.sinks.get(sink);
            keys.extend(more.into_iter().flatten());
            more.is_some()
        });
        self
    }

    /// Returns a sink's keys, if they are known under all of some definitions.
    pub(crate) fn of(&self, sink: &str, definitions: &BTreeSet<u64>) -> Option<&BTreeSet<u64>> {
        let is_known = definitions.is_subset(&self.definitions);
        self.sinks.get(sink).filter(|_| is_known)
    }
}
