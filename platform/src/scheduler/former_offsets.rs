//! Passes what former owners knew of a workflow's targets on to its owner, through the store (I17).

use std::time::Duration;

use hermod_engine::internal::{FormerOffset, OffsetFinding};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, StoreObject, StoreTransaction,
    registry::RegistryError,
};
use serde_json::json;
use tokio::time::timeout;

use crate::{
    cluster::tombstones::{self, TombstoneError},
    context::PlatformContext,
};

/// I9: how many former buffers a sink is compared with. A restore takes the latest commits first.
const REPORTS_MAX: usize = 16;

/// How long a sink or the worker's loop waits for the store. Both try again later.
pub(super) const STORE_TIMEOUT: Duration = Duration::from_secs(2);

/// As checkpoints, the reports are deleted with their workflow. No source ID contains a `/`.
fn prefix(workflow: &str, sink: &str) -> String {
    format!("{workflow}/former/{sink}/")
}

fn key(offset: &FormerOffset) -> ObjectKey {
    let prefix = prefix(&offset.workflow, &offset.sink);
    ObjectKey::new(ObjectKind::Checkpoint, prefix + offset.name())
}

/// Moves the offsets that this node's former buffers have left into the store.
pub(super) async fn report_all(context: &PlatformContext) {
    let reports = async {
        for offset in context.engine.unreported_offsets() {
            if let Err(error) = report(context, &offset).await {
                let workflow = offset.workflow;
                tracing::debug!(workflow, %error, "cannot report a former buffer's offset yet");
                continue;
            }
            if let Err(error) = context.engine.forget_offset(&offset).await {
                return tracing::debug!(%error, "cannot remove a reported offset yet");
            }
        }
    };
    drop(timeout(STORE_TIMEOUT, reports).await);
}

/// Reports the last commits of buffers that are delivered, without waiting until they are deleted. Returns the
/// streams that have yet to be reported.
pub(super) async fn report_delivered(context: &PlatformContext, streams: &[&str]) -> Vec<String> {
    let mut unreported: Vec<String> = Vec::new();
    let backlogs = context.engine.backlogs().into_iter();
    for backlog in backlogs.filter(|it| it.is_orphaned() && streams.contains(&&*it.stream)) {
        if let Err(error) = context.engine.leave_offsets(&backlog.scope).await {
            let workflow = backlog.workflow;
            tracing::debug!(workflow, %error, "cannot report a former buffer's offset yet");
            unreported.push(backlog.stream);
        }
    }

    report_all(context).await;
    let offsets = context.engine.unreported_offsets().into_iter();
    unreported.extend(offsets.map(|offset| offset.stream));
    unreported
}

async fn report(context: &PlatformContext, offset: &FormerOffset) -> Result<(), TombstoneError> {
    let registry = context.registry();
    let workflow = registry.latest(ObjectKind::Workflow, &offset.workflow);
    if workflow.await?.is_none() {
        return Ok(());
    }
    // It may be that of a deleted workflow with the same ID.
    tombstones::apply_before_use(context, &offset.workflow).await?;
    if !context.engine.unreported_offsets().contains(offset) {
        return Ok(());
    }

    let key = key(offset);
    let mut others = list(context, &offset.workflow, &offset.sink).await?;
    others.retain(|(object, other)| object.key != key && other.finding != OffsetFinding::Lost);
    others.sort_by_key(|(object, _)| object.version);

    let document = json!(offset).to_string();
    let mut transaction = StoreTransaction::new().put(key, ObjectPrecondition::Any, document);
    for (object, _) in others.into_iter().rev().skip(REPORTS_MAX - 1) {
        transaction = transaction.delete(object.key, ObjectPrecondition::Any);
    }
    registry.commit(transaction).await?;
    Ok(())
}

/// Returns the reports of a sink's target, or none if the store does not answer.
pub(super) async fn read(
    context: &PlatformContext,
    workflow: &str,
    sink: &str,
) -> Vec<FormerOffset> {
    let listed = timeout(STORE_TIMEOUT, list(context, workflow, sink)).await;
    let listed = listed.map_err(|error| error.to_string());
    let reports = listed
        .and_then(|listed| listed.map_err(|error| error.to_string()))
        .unwrap_or_else(|error| {
            tracing::warn!(
                workflow,
                sink,
                error,
                "cannot read what former owners know of the sink's target; retrying in a minute"
            );
            Vec::new()
        });
    reports.into_iter().map(|(_, offset)| offset).collect()
}

/// Removes a report whose loss is marked. If that fails, it is marked once more.
pub(super) async fn forget(context: &PlatformContext, offset: &FormerOffset) {
    let removal = async {
        let mut reports = list(context, &offset.workflow, &offset.sink).await?;
        let Some((object, _)) = reports.extract_if(.., |(_, it)| it == offset).next() else {
            return Ok(());
        };
        let unchanged = ObjectPrecondition::Version(object.version);
        let transaction = StoreTransaction::new().delete(object.key, unchanged);
        context.registry().commit(transaction).await.map(drop)
    };
    if !matches!(timeout(STORE_TIMEOUT, removal).await, Ok(Ok(()))) {
        tracing::warn!(
            workflow = offset.workflow,
            sink = offset.sink,
            "cannot remove a former owner's report, so its loss may be marked again"
        );
    }
}

/// Returns whether the store has a report of a buffer, for any sink.
pub(super) async fn is_reported(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
) -> Result<bool, RegistryError> {
    let prefix = format!("{workflow}/former/");
    let objects = context
        .registry()
        .list_by_prefix(ObjectKind::Checkpoint, &prefix, ReadConsistency::Local)
        .await?;
    let mut reports = (objects.iter())
        .filter_map(|object| serde_json::from_slice::<FormerOffset>(&object.document).ok());
    Ok(reports.any(|report| report.stream == stream))
}

async fn list(
    context: &PlatformContext,
    workflow: &str,
    sink: &str,
) -> Result<Vec<(StoreObject, FormerOffset)>, RegistryError> {
    let prefix = prefix(workflow, sink);
    let objects = context
        .registry()
        .list_by_prefix(ObjectKind::Checkpoint, &prefix, ReadConsistency::Local)
        .await?;
    let reports = objects.into_iter().filter_map(|object| {
        let offset = serde_json::from_slice(&object.document).inspect_err(|error| {
            tracing::warn!(
                workflow, sink, report = %object.key.id, %error,
                "cannot read a former owner's report, so a loss in the sink's target may go unnoticed"
            );
        });
        Some((object, offset.ok()?))
    });
    Ok(reports.collect())
}
