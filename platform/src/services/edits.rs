//! Has an edit planned on the node that has the workflow's buffer (I16).

use hermod_model::resources::EditPlan;

use super::handler::NodeRequestHandler;
use crate::{
    cluster::rpc::{NodeEditRequest, NodeRuntimeRequest},
    scheduler::edits::plan_local,
};

/// Asks the workflow's owner. Without one, any node may have its buffer.
pub(crate) async fn plan_anywhere(
    handler: &NodeRequestHandler,
    owner: Option<&str>,
    edit: NodeEditRequest,
) -> EditPlan {
    let request = NodeRuntimeRequest::PlanEdit(edit);
    let Ok((plans, nodes)) = handler.broadcast::<EditPlan>(owner, request).await else {
        return EditPlan::default();
    };
    let is_complete =
        nodes.iter().all(|node| node.answered) && plans.iter().all(|(_, plan)| plan.checked);

    let plans = plans.into_iter().map(|(_, plan)| plan);
    let weightiest = plans.max_by_key(|plan| {
        (
            plan.refusal.is_some(),
            plan.removed_sinks.len(),
            plan.backlog.is_some(),
            plan.effects.len(),
        )
    });
    EditPlan {
        checked: is_complete,
        ..weightiest.unwrap_or_default()
    }
}

/// Answers that request.
pub(crate) async fn plan_here(handler: &NodeRequestHandler, edit: NodeEditRequest) -> EditPlan {
    let source = handler
        .status(&edit.workflow)
        .and_then(|status| status.source);
    let orphaned = source.and_then(|source| source.more.orphaned).unwrap_or(0);
    plan_local(
        &handler.context,
        &edit.workflow,
        edit.bundle,
        &edit.request,
        orphaned,
    )
    .await
}
