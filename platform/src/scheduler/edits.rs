//! Plans an edit against this node's buffer, with the orders in the store (I16).

use hermod_engine::internal::{ProposedEdit, SavedOrders, plan_edit};
use hermod_model::{
    document::BundleRef,
    resources::{EditPlan, EditRequest, SavedSinkOrder, SinkOrder},
};
use hermod_storage::{
    internal::{backlog_update, sink_orders},
    registry::RegistryError,
};
use serde_json::Value;

use super::plans::plan_despite_secrets;
use crate::{cluster_buffer::placement::RequestedBuffer, context::PlatformContext};

/// Returns what has been ordered along with a workflow's versions up to the given one.
pub(crate) async fn saved_orders(
    context: &PlatformContext,
    workflow: &str,
    version: u64,
) -> Result<SavedOrders, RegistryError> {
    let stored = sink_orders(context.registry(), workflow, version).await?;
    let sinks = stored.into_iter().map(|stored| SavedSinkOrder {
        id: stored.id,
        version: stored.version,
        order: SinkOrder {
            sink: stored.sink,
            successor: stored.successor,
        },
    });
    Ok(SavedOrders {
        backlog_update: backlog_update(context.registry(), workflow, version).await?,
        sinks: sinks.collect(),
    })
}

/// Plans for this node's buffer. `orphaned` is how many messages wait on former owners.
pub(crate) async fn plan_local(
    context: &PlatformContext,
    workflow: &str,
    bundle: Value,
    request: &EditRequest,
    orphaned: u64,
) -> EditPlan {
    let document = BundleRef::from(&bundle).workflow().members();
    let leaves_cluster = document.map(RequestedBuffer::of) == Some(RequestedBuffer::Other)
        && context
            .engine
            .workflow(workflow)
            .is_some_and(|running| running.plan().uses_cluster_buffer());
    let Ok(saved) = saved_orders(context, workflow, u64::MAX).await else {
        return EditPlan::default();
    };
    let Some(plan) = plan_despite_secrets(context, bundle).filter(|plan| *plan.id == *workflow)
    else {
        return EditPlan::default();
    };

    let edit = ProposedEdit {
        plan,
        request,
        saved,
        orphaned,
        leaves_cluster,
    };
    plan_edit(&context.engine, edit)
        .inspect_err(|error| tracing::warn!(workflow, %error, "cannot plan an edit"))
        .unwrap_or_default()
}
