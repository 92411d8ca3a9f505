//! The dead letters of all workflows on this node's disk.

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use hermod_api::platform::{
    DeadLetterActionResult, DeadLetterJobOptions, DeadLetterSelection, PlatformError,
    PlatformErrorKind,
};
use hermod_engine::{DeadLetterQueue, Engine};
use hermod_wal::Log;
use serde_json::Value;

use super::{
    counts::CauseCountCache,
    group::local_groups,
    list::{list, show},
    queue::{DeadLetterChange, WorkflowDeadLetters},
    request::{LocalDeadLetterRequest, to_json},
    scanner::api_error,
    slice::{SliceBounds, process_slice},
};

/// Access to the dead letters on this node. Clones share the same state.
#[derive(Clone)]
pub struct LocalDeadLetters {
    log: Log,
    engine: Option<Engine>,
    node: String,
    pub(super) count_cache: CauseCountCache,
}

impl LocalDeadLetters {
    /// Creates the handle for a node. Without an engine, nothing else may be using the log.
    pub fn new(log: Log, engine: Option<Engine>, node: &str) -> Self {
        Self {
            log,
            engine,
            node: node.to_owned(),
            count_cache: CauseCountCache::default(),
        }
    }

    /// Returns the dead-letter queue of a workflow.
    pub(super) fn queue(&self, workflow: &str) -> Option<WorkflowDeadLetters> {
        WorkflowDeadLetters::open(&self.log, self.engine.as_ref(), workflow)
    }

    /// Returns the queue for modification. Replayed messages must be delivered by the node that
    /// owns the workflow.
    pub fn queue_for_update(
        &self,
        workflow: &str,
        is_owned_elsewhere: bool,
    ) -> Option<WorkflowDeadLetters> {
        let queue = self.queue(workflow)?;
        Some(if is_owned_elsewhere {
            queue.owned_elsewhere()
        } else {
            queue
        })
    }

    /// Returns the IDs of all workflows that have dead letters, open or closed.
    pub(super) fn workflows(&self) -> Vec<String> {
        let mut workflows = DeadLetterQueue::workflows(&self.log);
        for cluster_log in self.engine.iter().flat_map(Engine::cluster_logs) {
            workflows.extend(DeadLetterQueue::workflows(cluster_log.log()));
        }
        workflows.sort();
        workflows.dedup();
        workflows
    }

    /// Runs a potentially long read on a blocking thread.
    async fn read_blocking<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Self) -> Result<T, PlatformError> + Send + 'static,
    ) -> Result<T, PlatformError> {
        let store = self.clone();
        let read = tokio::task::spawn_blocking(move || read(&store)).await;
        read.map_err(|error| PlatformError::new(PlatformErrorKind::Unavailable, error.to_string()))?
    }

    /// Handles a request. `is_owned_elsewhere` tells whether another node owns the workflow being
    /// changed.
    pub async fn handle(
        &self,
        request: LocalDeadLetterRequest,
        is_owned_elsewhere: bool,
    ) -> Result<Value, PlatformError> {
        let queue_for_change = |workflow: &str| self.queue_for_update(workflow, is_owned_elsewhere);
        match request {
            LocalDeadLetterRequest::Workflows => to_json(&self.workflows()),
            LocalDeadLetterRequest::DeadLetters {
                workflow,
                query,
                contains,
            } => {
                let queue = self.queue(&workflow);
                let page = self.read_blocking(move |store| {
                    let cache = &store.count_cache;
                    list(queue, &store.node, cache, &query, contains.as_deref())
                });
                let page = page.await?;
                // I6: corruption is reported, including in the node's log.
                for damage in page.damaged.iter().filter(|_| self.engine.is_some()) {
                    tracing::error!(workflow, damage, "skipping corrupt dead letter");
                }
                to_json(&page)
            }
            LocalDeadLetterRequest::DeadLetter { workflow, seq } => {
                to_json(&show(self.queue(&workflow), &self.node, seq)?)
            }
            LocalDeadLetterRequest::Replay {
                workflow,
                selection,
                overwrite,
            } => to_json(
                &apply_to_selection(
                    queue_for_change(&workflow).map(|queue| queue.overwriting(overwrite)),
                    &selection,
                    DeadLetterChange::Replay,
                )
                .await?,
            ),
            LocalDeadLetterRequest::Discard {
                workflow,
                selection,
            } => to_json(
                &apply_to_selection(
                    queue_for_change(&workflow),
                    &selection,
                    DeadLetterChange::Discard,
                )
                .await?,
            ),
            LocalDeadLetterRequest::Groups { workflow } => {
                let counted =
                    self.read_blocking(move |store| local_groups(store, workflow.as_deref()));
                to_json(&counted.await?)
            }
            LocalDeadLetterRequest::ReplayOne {
                workflow,
                seq,
                payload,
            } => {
                let payload = payload.map(|text| BASE64.decode(text)).transpose();
                let payload = payload.map_err(|error| {
                    PlatformError::new(PlatformErrorKind::Invalid, error.to_string())
                })?;
                let queue = queue_for_change(&workflow).ok_or_else(|| {
                    let message = format!("workflow `{workflow}` has no dead letter {seq}");
                    PlatformError::new(PlatformErrorKind::Missing, message)
                })?;
                queue.check_change(DeadLetterChange::Replay)?;
                let result = queue.replay_one(seq, payload.map(Bytes::from)).await;
                to_json(&result.map_err(|error| api_error(&error))?)
            }
        }
    }
}

/// Applies the change to all selected dead letters that are open.
async fn apply_to_selection(
    queue: Option<WorkflowDeadLetters>,
    selection: &DeadLetterSelection,
    change: DeadLetterChange,
) -> Result<DeadLetterActionResult, PlatformError> {
    let outcome = process_slice(
        queue,
        selection,
        Some(change),
        &DeadLetterJobOptions::default(),
        SliceBounds::ALL,
    )
    .await?;
    Ok(DeadLetterActionResult {
        changed: outcome.changed,
        skipped: outcome.skipped,
        failed: outcome.failed,
        nodes: Vec::new(),
    })
}
