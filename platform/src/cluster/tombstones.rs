//! The tombstones of deleted workflows, and how a node applies them to its own log.
//!
//! A tombstone is committed with the deletion and never removed, so it also reaches a node that was
//! down for long or whose disk was restored. I6: nothing is removed merely because its workflow is
//! missing from the store.
//!
//! Every node applies tombstones as they appear. Code that delivers or passes on a workflow's data
//! does not rely on that having happened, and applies the workflow's tombstone first.

use std::{convert::Infallible, time::Duration};

use hermod_engine::{
    LogError,
    internal::{WorkflowDeletion, WorkflowTombstone, apply_deletion, begin_incarnation},
};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectRange, ReadConsistency, StoreError, StoreEvent,
    registry::RegistryError,
};

use crate::context::PlatformContext;

/// Key prefix of the tombstones; the workflow ID follows. Older versions ignore them.
const PREFIX: &str = ".deleted-workflows/";

/// Delay before a failed removal is retried.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// Reason why a tombstone has not been applied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TombstoneError {
    #[error(transparent)]
    Store(#[from] RegistryError),
    #[error("cannot remove the data of a deleted workflow: {0}")]
    Log(#[from] LogError),
}

impl From<StoreError> for TombstoneError {
    fn from(error: StoreError) -> Self {
        Self::Store(error.into())
    }
}

pub(crate) fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{PREFIX}{workflow}"))
}

/// Returns the tombstone of a workflow ID, which is all zeros if it was never deleted.
pub(crate) async fn read(
    context: &PlatformContext,
    workflow: &str,
    consistency: ReadConsistency,
) -> Result<WorkflowTombstone, StoreError> {
    let Some(object) = context.store().get(&key(workflow), consistency).await? else {
        return Ok(WorkflowTombstone::default());
    };

    // I6: data is kept unless a tombstone proves that it was discarded.
    Ok(
        serde_json::from_slice(&object.document).unwrap_or_else(|error| {
            tracing::warn!(
                workflow, %error,
                "cannot read the tombstone of a deleted workflow, so its data is kept and may be \
                 delivered; see `hermod backlog list`"
            );
            WorkflowTombstone::default()
        }),
    )
}

/// Removes what this node holds of the deleted workflows with an ID.
pub(crate) async fn apply(
    context: &PlatformContext,
    workflow: &str,
    consistency: ReadConsistency,
) -> Result<(), TombstoneError> {
    let store = context.metadata.id();
    if let Some(deletion) = find_deletion(context, workflow, &store, consistency).await? {
        apply_deletion(&context.engine, deletion).await?;
    }
    Ok(())
}

/// Like [`apply`], before this node stores anything for the workflow that has the ID now. The caller
/// has seen that workflow in the store, so a local read has every deletion that preceded it.
pub(crate) async fn apply_before_use(
    context: &PlatformContext,
    workflow: &str,
) -> Result<(), TombstoneError> {
    let store = context.metadata.id();
    if let Some(deletion) = find_deletion(context, workflow, &store, ReadConsistency::Local).await?
    {
        begin_incarnation(&context.engine, deletion).await?;
    }
    Ok(())
}

async fn find_deletion<'a>(
    context: &PlatformContext,
    workflow: &'a str,
    store: &'a str,
    consistency: ReadConsistency,
) -> Result<Option<WorkflowDeletion<'a>>, StoreError> {
    let tombstone = read(context, workflow, consistency).await?;
    if tombstone.epoch == 0 {
        return Ok(None);
    }

    let lease = context.lease(workflow).await;
    Ok(Some(WorkflowDeletion {
        workflow,
        store,
        tombstone,
        latest_epoch: lease.map_or(u64::MAX, |lease| lease.epoch),
    }))
}

/// Applies all tombstones, and then each new one, until the future is dropped.
pub(crate) async fn follow(context: &PlatformContext) {
    loop {
        let Err(error) = apply_until_failure(context).await;
        tracing::warn!(%error, "cannot remove the data of deleted workflows; retrying");
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn apply_until_failure(context: &PlatformContext) -> Result<Infallible, TombstoneError> {
    let mut watch = context.store().watch();
    apply_all(context).await?;
    loop {
        for event in watch.changed().await {
            match event {
                StoreEvent::Object { key, .. } => apply_key(context, &key).await?,
                StoreEvent::Lease { .. } => {}
                StoreEvent::Lagged => apply_all(context).await?,
            }
        }
    }
}

async fn apply_key(context: &PlatformContext, key: &ObjectKey) -> Result<(), TombstoneError> {
    match key.id.strip_prefix(PREFIX) {
        Some(workflow) => apply(context, workflow, ReadConsistency::Local).await,
        None => Ok(()),
    }
}

async fn apply_all(context: &PlatformContext) -> Result<(), TombstoneError> {
    let mut range = ObjectRange {
        prefix: PREFIX.into(),
        ..ObjectRange::all(ObjectKind::Setting)
    };
    loop {
        let page = context.store().list(&range, ReadConsistency::Local).await?;
        if page.is_empty() {
            return Ok(());
        }

        for object in page {
            apply_key(context, &object.key).await?;
            range.after = Some(object.key.id);
        }
    }
}
