//! Builds the plan of a stored workflow, for work that happens outside its run.

use hermod_api::platform::PlatformError;
use hermod_engine::WorkflowPlan;
use hermod_model::document::BundleRef;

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
        let message = "the workflow is not valid; validate it to see why";
        conflict(message)
    })
}

/// Returns the plan of a stored bundle, unless it is invalid.
pub(crate) fn build_plan(
    context: &PlatformContext,
    bundle: serde_json::Value,
) -> Option<WorkflowPlan> {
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
