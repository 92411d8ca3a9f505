//! A copy of a workflow's latest resend job in the metadata store.
//!
//! The job itself is stored with its buffer. If the workflow leaves that buffer behind, this copy
//! still tells users how far the job got.

use hermod_engine::{
    Workflow,
    internal::{ResendJob, ResendJobState, resend_job},
};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, StoreTransaction,
    registry::RegistryError,
};
use hermod_wal::Log;
use serde_json::json;

use crate::context::{PlatformContext, workflow_lease_name};

/// As a checkpoint, the copy is deleted with its workflow. No source ID contains a `/`.
fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Checkpoint, format!("{workflow}/resend/job"))
}

pub(crate) async fn load(
    context: &PlatformContext,
    workflow: &str,
    consistency: ReadConsistency,
) -> Result<Option<ResendJob>, RegistryError> {
    let object = context.store().get(&key(workflow), consistency).await?;
    Ok(object.and_then(|object| {
        serde_json::from_slice(&object.document)
            .inspect_err(|error| tracing::error!(workflow, %error, "ignoring corrupt resend job"))
            .ok()
    }))
}

pub(super) async fn save(
    context: &PlatformContext,
    workflow: &Workflow,
    job: &ResendJob,
) -> Result<(), RegistryError> {
    // I5: the store rejects a former owner's copy.
    let transaction = StoreTransaction::new()
        .guard(workflow_lease_name(workflow.id()), workflow.epoch())
        .put(
            key(workflow.id()),
            ObjectPrecondition::Any,
            json!(job).to_string(),
        );
    context.registry().commit(transaction).await.map(drop)
}

/// Removes the copy of a job that was cancelled, which may happen while no run updates it.
pub(crate) async fn remove(context: &PlatformContext, workflow: &str) -> Result<(), RegistryError> {
    let transaction = StoreTransaction::new().delete(key(workflow), ObjectPrecondition::Any);
    context.registry().commit(transaction).await.map(drop)
}

/// Marks the copy as interrupted if its job is unfinished, and the run's buffer has no job.
pub(super) async fn interrupt(
    context: &PlatformContext,
    workflow: &Workflow,
    log: &Log,
) -> Result<(), RegistryError> {
    let copy = load(context, workflow.id(), ReadConsistency::Latest).await?;
    let Some(mut job) = copy.filter(|job| job.state == ResendJobState::Running) else {
        return Ok(());
    };
    // A user may have started the job during the read.
    if resend_job(log, workflow.id()).is_some() {
        return Ok(());
    }

    job.state = ResendJobState::Interrupted;
    save(context, workflow, &job).await?;
    tracing::warn!(
        workflow = %workflow.id(), sent = job.sent,
        "resending was interrupted, because the retained messages are in a buffer that the workflow has left"
    );
    Ok(())
}

/// Chooses between the newest job that a node's buffer has, and the copy.
pub(crate) fn latest(buffered: Option<ResendJob>, copy: Option<ResendJob>) -> Option<ResendJob> {
    match (buffered, copy) {
        // A former owner's buffer does not know that the workflow has left it.
        (Some(mut job), Some(copy)) if job.started_ms == copy.started_ms => {
            if job.state == ResendJobState::Running && copy.state == ResendJobState::Interrupted {
                job.state = copy.state;
            }
            Some(job)
        }
        (buffered, copy) => buffered
            .into_iter()
            .chain(copy)
            .max_by_key(|job| job.started_ms),
    }
}
