//! Source positions saved in the metadata store, for the workflow's next owner.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use hermod_engine::{
    OwnerFenced, PositionReplica,
    internal::{AwaitedOwner, BacklogKeys, FormerOffset, NodeFate},
};
use hermod_replication::BufferGroup;
use hermod_sdk::{Position, SourceOpener};
use hermod_storage::{
    ObjectKey, ObjectPrecondition, OperationOutcome, OperationRejection, StoreOperation,
    StoreTransaction,
};
use serde_json::json;
use tokio::sync::oneshot;

use super::backlog_status::BacklogStatus;
use crate::{
    base::mutex::lock,
    cluster::checkpoint::StoredSourceCheckpoint,
    context::{PlatformContext, workflow_lease_name},
    documents::compatibility::CONNECTORS,
    scheduler::{awaited_owners, former_offsets, handover, stored_tables},
};

/// Maximum bytes of operator state per submission. The first checkpoint may exceed it.
const STATE_BYTES_MAX: usize = 1 << 20;

struct PendingCheckpoint {
    checkpoint: StoredSourceCheckpoint,
    waiters: Vec<oneshot::Sender<Result<(), OwnerFenced>>>,
}

/// Checkpoints that are waiting to be written to the store.
#[derive(Default)]
pub(super) struct PendingCheckpoints {
    pending: Mutex<HashMap<ObjectKey, PendingCheckpoint>>,
}

impl PendingCheckpoints {
    /// Appends write operations for up to `limit` checkpoints, and returns those checkpoints.
    pub(super) fn operations(
        &self,
        limit: usize,
        operations: &mut Vec<StoreOperation>,
    ) -> Vec<(ObjectKey, StoredSourceCheckpoint)> {
        let pending = lock(&self.pending);
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for (key, pending) in pending.iter().take(limit) {
            let state_bytes = pending
                .checkpoint
                .operator_state
                .as_ref()
                .map_or(0, String::len);
            if bytes > 0 && bytes + state_bytes > STATE_BYTES_MAX {
                // Sent with the next batch.
                continue;
            }
            bytes += state_bytes;
            let workflow = key.id.split('/').next().unwrap_or_default();
            // I5: a position carries the epoch under which it was reached, and the store rejects
            // older epochs.
            let transaction = StoreTransaction::new()
                .guard(workflow_lease_name(workflow), pending.checkpoint.epoch)
                .put(
                    key.clone(),
                    ObjectPrecondition::Any,
                    json!(pending.checkpoint).to_string(),
                );
            operations.push(StoreOperation::Commit(transaction));
            batch.push((key.clone(), pending.checkpoint.clone()));
        }
        batch
    }

    /// Handles the store's response for one checkpoint.
    pub(super) fn complete(
        &self,
        key: &ObjectKey,
        sent: &StoredSourceCheckpoint,
        answer: &OperationOutcome,
    ) {
        let result = match answer {
            OperationOutcome::Committed { .. } => Ok(()),
            OperationOutcome::Refused(rejection @ OperationRejection::Stale { .. }) => {
                Err(OwnerFenced {
                    reason: rejection.to_string(),
                })
            }
            other => {
                tracing::warn!(%key, answer = ?other, "cannot save source position; retrying");
                return;
            }
        };
        let mut checkpoints = lock(&self.pending);
        // If a newer checkpoint arrived meanwhile, it is sent next and the waiters keep waiting.
        if let Some(pending) = checkpoints.get(key)
            && pending.checkpoint == *sent
            && let Some(pending) = checkpoints.remove(key)
        {
            for waiter in pending.waiters {
                // The waiter may have been stopped.
                drop(waiter.send(result.clone()));
            }
        }
    }
}

/// Replicates the positions of one workflow's source to the store.
pub(super) struct StoreReplica {
    pub(super) positions: Arc<PendingCheckpoints>,
    pub(super) key: ObjectKey,
    /// Generation of the source's positions.
    pub(super) generation: u64,
    /// Epoch of the lease under which the workflow runs.
    pub(super) epoch: u64,
    /// The source, which can encode positions for older members.
    pub(super) source: SourceOpener,
    /// The operator state that the workflow resumes from.
    pub(super) operator_state: Option<Bytes>,
    /// The status of the tables that the previous run stored.
    pub(super) tables: Option<Bytes>,
    /// Whether an earlier run has read the source to its end.
    pub(super) has_source_ended: bool,
    /// The workflow's buffer group, whose next leader does not wait for the store's lease (I5).
    pub(super) group: Option<BufferGroup>,
    pub(super) context: Arc<PlatformContext>,
    pub(super) workflow: String,
    pub(super) backlogs: Arc<BacklogStatus>,
}

impl StoreReplica {
    fn checkpoint(&self, position: &Position) -> StoredSourceCheckpoint {
        let encode = |position: &Position| Some(BASE64.encode(position.to_bytes()));
        let legacy = match &self.source {
            SourceOpener::Pull(source) if !self.context.compatibility.all_support(CONNECTORS) => {
                source.earlier(position)
            }
            SourceOpener::Pull(_) | SourceOpener::Push { .. } => None,
        };
        let (position, newest) = match &legacy {
            Some(legacy) => (encode(legacy), encode(position)),
            None => (encode(position), None),
        };
        StoredSourceCheckpoint {
            generation: self.generation,
            position,
            newest_position: newest,
            operator_state: None,
            epoch: self.epoch,
        }
    }

    async fn save_checkpoint(&self, checkpoint: StoredSourceCheckpoint) -> Result<(), OwnerFenced> {
        let (waiter, stored) = oneshot::channel();
        {
            let mut checkpoints = lock(&self.positions.pending);
            let pending =
                checkpoints
                    .entry(self.key.clone())
                    .or_insert_with(|| PendingCheckpoint {
                        checkpoint: checkpoint.clone(),
                        waiters: Vec::new(),
                    });
            // I5: never confirm a position on the strength of another owner's.
            if pending.checkpoint.epoch > self.epoch {
                return Err(fenced(&self.key));
            }
            if pending.checkpoint.epoch < self.epoch {
                for waiter in pending.waiters.drain(..) {
                    // The waiter may have been stopped.
                    drop(waiter.send(Err(fenced(&self.key))));
                }
            }
            pending.checkpoint = checkpoint;
            pending.waiters.retain(|waiter| !waiter.is_closed());
            pending.waiters.push(waiter);
        }
        stored.await.unwrap_or_else(|_| {
            let reason = "the worker has stopped".to_owned();
            Err(OwnerFenced { reason })
        })
    }
}

#[async_trait]
impl PositionReplica for StoreReplica {
    async fn keep(&self, position: &Position) -> Result<(), OwnerFenced> {
        self.save_checkpoint(self.checkpoint(position)).await
    }

    async fn keep_with(&self, position: &Position, state: &Bytes) -> Result<(), OwnerFenced> {
        let checkpoint = StoredSourceCheckpoint {
            operator_state: Some(BASE64.encode(state)),
            ..self.checkpoint(position)
        };
        self.save_checkpoint(checkpoint).await
    }

    fn remembered(&self) -> Option<Bytes> {
        self.operator_state.clone()
    }

    async fn keep_tables(&self, status: &Bytes) -> Result<(), OwnerFenced> {
        stored_tables::save(&self.context, &self.workflow, self.epoch, status).await
    }

    fn is_lease_valid(&self) -> bool {
        self.group.as_ref().is_none_or(BufferGroup::holds_lease)
            && self
                .context
                .leases
                .covers_now(&workflow_lease_name(&self.workflow), self.epoch)
    }

    fn has_source_ended(&self) -> bool {
        self.has_source_ended
    }

    fn tables(&self) -> Option<Bytes> {
        self.tables.clone()
    }

    async fn keys_of_previous_owners(&self, stream: &str) -> Option<BacklogKeys> {
        handover::older_keys(&self.context, &self.workflow, stream).await
    }

    async fn former_offsets(&self, sink: &str) -> Vec<FormerOffset> {
        former_offsets::read(&self.context, &self.workflow, sink).await
    }

    async fn forget_offset(&self, offset: &FormerOffset) {
        former_offsets::forget(&self.context, offset).await;
    }

    fn node(&self) -> Option<u64> {
        Some(self.context.owner.node)
    }

    async fn fate_of(&self, owner: &AwaitedOwner) -> NodeFate {
        awaited_owners::fate_of(&self.context, &self.workflow, owner).await
    }

    async fn wait_for_previous_owners(&self, stream: &str) {
        let backlogs = &self.backlogs;
        backlogs
            .wait_for_older(&self.context, &self.workflow, stream)
            .await;
    }
}

fn fenced(key: &ObjectKey) -> OwnerFenced {
    OwnerFenced {
        reason: format!("the position of `{}` now belongs to a newer owner", key.id),
    }
}
