//! Gives a starting workflow what a user has asked of its source while it had failed.

use std::sync::Arc;

use hermod_api::platform::source_order;
use hermod_engine::{
    Workflow,
    internal::{give_source_order, source_order_followed},
};

use crate::context::PlatformContext;

/// Starts a workflow with its order, if it has one. That stays in the store for as long as runs fail too early.
pub(super) async fn with_order(
    context: &Arc<PlatformContext>,
    id: &str,
    starting: impl Future<Output = Result<Workflow, String>>,
) -> Result<Workflow, String> {
    let Some((order, removal)) = source_order::pending(context.registry(), id).await else {
        return starting.await;
    };
    give_source_order(&context.engine, id, order);
    let workflow = starting.await?;

    let run = workflow.clone();
    let task_context = Arc::clone(context);
    context.tasks.spawn("source order", async move {
        if source_order_followed(&run).await
            && let Err(error) = task_context.registry().commit(removal).await
        {
            tracing::warn!(workflow = %run.id(), %error, "cannot remove the source's order, so a restart may repeat it");
        }
    });
    Ok(workflow)
}
