//! Builds the plan of a stored workflow, for work that happens outside its run.

use hermod_api::platform::PlatformError;
use hermod_engine::WorkflowPlan;
use hermod_model::document::{BundleRef, ConnectorRef};
use hermod_storage::{
    internal::{ConnectorSnapshot, SnapshotKind, version_connectors},
    registry::RegistryError,
};
use serde_json::Value;

use crate::{
    base::error::{conflict, from_registry_error},
    context::PlatformContext,
    documents::catalog,
};

pub(crate) async fn stored_plan(
    context: &PlatformContext,
    workflow: &str,
) -> Result<WorkflowPlan, PlatformError> {
    let bundle = context
        .registry()
        .bundle(workflow)
        .await
        .map_err(|error| from_registry_error(&error))?;
    build_plan(context, bundle).ok_or_else(|| {
        let message = "the workflow is not valid. Validate it to see why";
        conflict(message)
    })
}

/// Returns the plan of a stored bundle, unless it is invalid.
pub(crate) fn build_plan(context: &PlatformContext, bundle: Value) -> Option<WorkflowPlan> {
    let mut bundle = context.decrypt_bundle(bundle).ok()?;
    // The workflow may use the cluster buffer by default, whose levels are invalid without it.
    if BundleRef::from(&bundle)
        .workflow()
        .buffer_section()
        .is_null()
    {
        BundleRef::workflow_mut(&mut bundle)?.remove("acknowledge");
    }
    Some(catalog::check(&bundle).ok()?.plan)
}

/// Like [`build_plan`], for a file, a draft or an earlier version, whose secrets may be masked.
pub(super) fn plan_despite_secrets(
    context: &PlatformContext,
    mut bundle: Value,
) -> Option<WorkflowPlan> {
    build_plan(context, bundle.clone()).or_else(|| {
        catalog::replace_secrets(&mut bundle);
        build_plan(context, bundle)
    })
}

/// Returns the plans of a workflow's valid versions from `first` on, newest first. They show what the
/// versions do to a message, and must not be run.
pub(super) async fn plans_since(
    context: &PlatformContext,
    workflow: &str,
    first: u64,
) -> Result<Vec<WorkflowPlan>, RegistryError> {
    let registry = context.registry();
    let mut plans = Vec::new();
    for record in registry.versions(workflow).await? {
        if record.version < first {
            break;
        }

        let mut bundle = registry.bundle_of(&record.document).await?;
        let snapshots = version_connectors(registry, workflow, record.version).await?;
        for snapshot in snapshots.into_iter().flatten() {
            restore_connector(&mut bundle, snapshot);
        }
        plans.extend(plan_despite_secrets(context, bundle));
        tokio::task::yield_now().await;
    }
    Ok(plans)
}

/// Puts an earlier version of a source or sink into a bundle, with the secrets that it has now.
fn restore_connector(bundle: &mut Value, snapshot: ConnectorSnapshot) {
    let connectors = match snapshot.kind {
        SnapshotKind::Source => BundleRef::sources_mut(bundle),
        SnapshotKind::Sink => BundleRef::sinks_mut(bundle),
        SnapshotKind::Connection => None,
    };
    let Some(connectors) = connectors else { return };

    let mut earlier = Value::Object(snapshot.document);
    let has_id = |it: &&mut Value| ConnectorRef::from(&**it).id() == Some(&snapshot.id);
    let Some(current) = connectors.iter_mut().find(has_id) else {
        return connectors.push(earlier);
    };

    for pointer in snapshot.secrets.keys() {
        if let Some((masked, secret)) = earlier.pointer_mut(pointer).zip(current.pointer(pointer)) {
            masked.clone_from(secret);
        }
    }
    *current = earlier;
}
