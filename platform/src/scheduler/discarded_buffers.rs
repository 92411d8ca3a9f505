//! Frees the space that the discarded messages of a deleted workflow take in NATS or Kafka.
//!
//! Their never being delivered does not depend on this: a later workflow with the same ID applies the
//! tombstone to the remote buffer that it opens.

use std::time::Duration;

use hermod_api::platform::ConnectorDirection;
use hermod_sdk::{ConnectorError, RemoteLogName};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, StoreError, StoreTransaction,
    registry::RegistryError,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    cluster::buffer_migration::has_never_run,
    context::{PlatformContext, workflow_lease_name},
    documents::catalog::{self, ProbeTarget},
};

/// Key prefix of the requests; the workflow ID follows. Older versions ignore them.
const PREFIX: &str = ".discarded-buffers/";

/// Timeout of one attempt, for which a new workflow with the same ID may have to wait.
const PURGE_TIMEOUT: Duration = Duration::from_secs(10);

/// A request to empty a remote buffer.
#[derive(Serialize, Deserialize)]
struct PurgeRequest {
    /// ID of the sink that has the connection settings.
    sink: String,
    /// Its document, with secrets encrypted. The sink itself may be deleted or changed next.
    document: Value,
}

/// Reason why a remote buffer has not been emptied.
#[derive(Debug, thiserror::Error)]
enum PurgeError {
    #[error(transparent)]
    Registry(#[from] RegistryError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Server(#[from] ConnectorError),
    #[error("its sink is unusable: {reason}")]
    Sink { reason: String },
    #[error("its server did not respond in time")]
    TimedOut,
}

fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{PREFIX}{workflow}"))
}

/// Returns the change that has a workflow's remote buffer emptied.
pub(super) async fn request(
    context: &PlatformContext,
    workflow: &str,
    sink: String,
) -> Result<StoreTransaction, RegistryError> {
    let Some(entity) = context.registry().find(ObjectKind::Sink, &sink).await? else {
        return Ok(cancel(workflow));
    };
    let request = PurgeRequest {
        sink,
        document: Value::Object(entity.document),
    };
    Ok(StoreTransaction::new().put(
        key(workflow),
        ObjectPrecondition::Any,
        json!(request).to_string(),
    ))
}

/// Returns the change that withdraws a request.
pub(super) fn cancel(workflow: &str) -> StoreTransaction {
    StoreTransaction::new().delete(key(workflow), ObjectPrecondition::Any)
}

/// Returns the workflows whose remote buffers are yet to be emptied.
pub(super) async fn pending(context: &PlatformContext) -> Result<Vec<String>, RegistryError> {
    let requests = context.local_settings(PREFIX).await?;
    Ok(requests
        .iter()
        .filter_map(|request| request.key.id.strip_prefix(PREFIX).map(str::to_owned))
        .collect())
}

/// Empties a remote buffer if that was requested. The caller holds the workflow's lease in `epoch`.
pub(super) async fn purge(context: &PlatformContext, workflow: &str, epoch: u64) {
    if let Err(error) = try_purge(context, workflow, epoch).await {
        tracing::warn!(workflow, %error, "cannot empty the remote buffer of a deleted workflow");
    }
}

async fn try_purge(
    context: &PlatformContext,
    workflow: &str,
    epoch: u64,
) -> Result<(), PurgeError> {
    let Some(object) = context.local_object(&key(workflow)).await? else {
        return Ok(());
    };

    if let Ok(request) = serde_json::from_slice::<PurgeRequest>(&object.document)
        // I3: once a later workflow with this ID has run, the buffer may hold its messages.
        && has_never_run(context, workflow).await
    {
        let emptied = empty(context, workflow, epoch, &request.sink, request.document);
        tokio::time::timeout(PURGE_TIMEOUT, emptied)
            .await
            .map_err(|_| PurgeError::TimedOut)??;
        tracing::info!(workflow, "emptied the remote buffer of a deleted workflow");
    } else {
        tracing::warn!(
            workflow,
            "not emptying the remote buffer of a deleted workflow, because its ID is in use \
             again; delete its stream or topic if no workflow uses it"
        );
    }

    let done =
        StoreTransaction::new().delete(object.key, ObjectPrecondition::Version(object.version));
    context.registry().commit(done).await?;
    Ok(())
}

async fn empty(
    context: &PlatformContext,
    workflow: &str,
    epoch: u64,
    sink: &str,
    encrypted: Value,
) -> Result<(), PurgeError> {
    let unusable = |reason| PurgeError::Sink { reason };
    let owner = ObjectKey::new(ObjectKind::Sink, sink);
    let decrypted = context
        .decrypt_document(&owner, encrypted)
        .map_err(unusable)?;
    let document = context.with_connection(decrypted).await.map_err(unusable)?;
    let target = catalog::configure(ConnectorDirection::Sink, &document, &[]).map_err(unusable)?;
    let ProbeTarget::Sink(factory) = target else {
        return Ok(());
    };
    let Some(mut log) = factory.journal(&RemoteLogName::new(workflow, None)).await? else {
        return Ok(());
    };

    // I5: if the lease is still ours after this read, no later owner has written before `end`.
    let end = log.end().await?;
    let still_owned = StoreTransaction::new().guard(workflow_lease_name(workflow), epoch);
    context.registry().commit(still_owned).await?;
    Ok(log.forget(end).await?)
}
