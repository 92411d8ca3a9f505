//! Records in the store what each workflow has in its NATS or Kafka buffer, so that no node starts
//! it with another buffer and leaves that behind (I3).

use std::time::Duration;

use hermod_api::platform::StreamBacklog;
use hermod_engine::{RemoteBufferRecord, StartError, Workflow};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, OperationOutcome, StoreOperation, StoreTransaction,
    registry::RegistryError,
};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::{discarded_buffers, handover::lost_marker_key};
use crate::context::{PlatformContext, workflow_lease_name};

/// Key prefix of the records; the workflow ID follows. Older versions ignore them.
const PREFIX: &str = ".remote-buffers/";

/// Timeout of one write to the store.
const WRITE_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(PartialEq, Serialize, Deserialize)]
struct StoredRemoteBuffer {
    buffer: RemoteBufferRecord,
    /// Whether it keeps the workflow from starting with another buffer.
    #[serde(rename = "orphaned")]
    is_orphaned: bool,
}

fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{PREFIX}{workflow}"))
}

async fn read(
    context: &PlatformContext,
    workflow: &str,
) -> Result<Option<StoredRemoteBuffer>, RegistryError> {
    let object = context.local_object(&key(workflow)).await?;
    Ok(object.and_then(|object| serde_json::from_slice(&object.document).ok()))
}

async fn is_declared_lost(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
) -> Result<bool, RegistryError> {
    let key = lost_marker_key(workflow, stream);
    Ok(context.local_object(&key).await?.is_some())
}

/// Replaces a workflow's record under its lease (I5).
async fn write(
    context: &PlatformContext,
    workflow: &str,
    epoch: u64,
    buffer: Option<RemoteBufferRecord>,
    is_orphaned: bool,
) -> Result<(), String> {
    let buffer = buffer.filter(|buffer| !buffer.is_empty());
    let stored = buffer.map(|buffer| StoredRemoteBuffer {
        buffer,
        is_orphaned,
    });
    if read(context, workflow)
        .await
        .is_ok_and(|current| current == stored)
    {
        return Ok(());
    }
    let (key, any) = (key(workflow), ObjectPrecondition::Any);
    let transaction = StoreTransaction::new().guard(workflow_lease_name(workflow), epoch);
    let transaction = match stored {
        Some(stored) => transaction.put(key, any, json!(stored).to_string()),
        None => transaction.delete(key, any),
    };
    // This bypasses the registry, because workflows keep running while that is on hold.
    let submitted = context
        .store()
        .submit(vec![StoreOperation::Commit(transaction)]);
    let outcomes = timeout(WRITE_TIMEOUT, submitted)
        .await
        .map_err(|_| "timed out")?;
    match outcomes.map_err(|error| error.to_string())?.pop() {
        Some(OperationOutcome::Refused(rejection)) => Err(rejection.to_string()),
        _ => Ok(()),
    }
}

/// Returns the remote buffer in which a workflow has data, unless that was declared lost. The
/// caller has just acquired the lease, so this node's replica of the store is current.
pub(super) async fn previous(
    context: &PlatformContext,
    workflow: &str,
) -> Result<Option<RemoteBufferRecord>, RegistryError> {
    let Some(StoredRemoteBuffer { buffer, .. }) = read(context, workflow).await? else {
        return Ok(None);
    };
    let is_lost = is_declared_lost(context, workflow, &buffer.stream).await?;
    Ok((!is_lost).then_some(buffer))
}

/// Lists `previous` as an orphaned backlog if it is why the workflow could not start.
pub(super) async fn record_refusal(
    context: &PlatformContext,
    workflow: &str,
    epoch: u64,
    previous: Option<RemoteBufferRecord>,
    error: &StartError,
) {
    if let (Some(previous), StartError::Corrupt { name, .. }) = (previous, error)
        && *name == previous.stream
        && let Err(reason) = write(context, workflow, epoch, Some(previous), true).await
    {
        tracing::debug!(
            workflow,
            reason,
            "cannot list an orphaned remote buffer; retrying"
        );
    }
}

/// Records the buffer of a workflow that has started.
pub(super) async fn record_start(
    context: &PlatformContext,
    workflow: &Workflow,
) -> Result<(), String> {
    let buffer = workflow.remote_buffer();
    write(context, workflow.id(), workflow.epoch(), buffer, false).await
}

/// Records what a workflow that has stopped leaves in its remote buffer. Must be called before its
/// lease is released.
pub(super) async fn record_stop(
    context: &PlatformContext,
    workflow: &Workflow,
    lease_lost: &CancellationToken,
) {
    if let Some(buffer) = workflow
        .remote_buffer()
        .filter(|_| !lease_lost.is_cancelled())
        && let Err(reason) = write(
            context,
            workflow.id(),
            workflow.epoch(),
            Some(buffer),
            false,
        )
        .await
    {
        tracing::warn!(workflow = %workflow.id(), reason, "cannot record what the remote buffer holds");
    }
}

/// Returns the changes that remove the record of a deleted workflow, and have its buffer emptied if
/// its messages are discarded.
pub(super) async fn prepare_deletion(
    context: &PlatformContext,
    workflow: &str,
    discard: bool,
) -> Result<StoreTransaction, RegistryError> {
    let Some(stored) = read(context, workflow).await? else {
        return Ok(StoreTransaction::new());
    };
    let request = if discard {
        discarded_buffers::request(context, workflow, stored.buffer.sink).await?
    } else {
        discarded_buffers::cancel(workflow)
    };
    Ok(request.delete(key(workflow), ObjectPrecondition::Any))
}

/// Lists the remote buffers that keep their workflows from starting.
pub(super) async fn orphaned(
    context: &PlatformContext,
) -> Result<Vec<StreamBacklog>, RegistryError> {
    let objects = context.local_settings(PREFIX);
    let mut backlogs = Vec::new();
    for object in objects.await? {
        let stored = serde_json::from_slice::<StoredRemoteBuffer>(&object.document).ok();
        let stored = stored.filter(|stored| stored.is_orphaned);
        let Some((workflow, StoredRemoteBuffer { buffer, .. })) =
            object.key.id.strip_prefix(PREFIX).zip(stored)
        else {
            continue;
        };
        backlogs.push(StreamBacklog {
            barred: is_declared_lost(context, workflow, &buffer.stream).await?,
            workflow: workflow.to_owned(),
            stream: buffer.stream,
            node: format!("{} (remote buffer)", buffer.sink),
            messages: buffer.messages,
            reported_ms: Some(object.changed_ms),
            stranded: true,
        });
    }
    Ok(backlogs)
}
