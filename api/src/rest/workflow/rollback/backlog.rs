//! Refuses a rollback that would keep the workflow from starting.

use hermod_model::document::WorkflowRef;
use hermod_storage::{ObjectKind, registry::WorkflowVersionRecord};
use serde_json::{Map, Value};

use crate::{
    http::problem::HttpProblem,
    platform::{WorkflowState, extended::ExtendedSinkState},
    rest::{context::ApiContext, error::conflict},
};

/// Fails if a version lacks a sink or step for which messages are waiting. The workflow would not
/// start without it (I3).
pub(super) async fn ensure_none_is_left(
    context: &ApiContext,
    id: &str,
    version: &WorkflowVersionRecord,
) -> Result<(), HttpProblem> {
    let Some(status) = context.platform.workflows.status(id).await? else {
        return Ok(());
    };
    let current = context.registry.get(ObjectKind::Workflow, id).await?;
    let is_running = status.state == WorkflowState::Running;

    for sink in &status.sinks {
        let is_removed = uses(&current.document, &sink.id) && !uses(&version.document, &sink.id);
        let waiting = left_behind(sink, is_running);
        if is_removed && waiting > 0 {
            return Err(conflict(format!(
                "version {} has no `{}`, for which {waiting} messages are waiting, so the workflow \
                 would not start; first let it catch up, by pointing it to the right target if \
                 necessary, or skip its backlog",
                version.version, sink.id
            )));
        }
    }
    Ok(())
}

fn uses(document: &Map<String, Value>, sink: &str) -> bool {
    WorkflowRef::from(document)
        .steps()
        .any(|step| step.id() == Some(sink) || step.ref_id() == Some(sink))
}

/// Returns how many messages a sink or step would still have after the workflow has stopped. One
/// that keeps up delivers its backlog first.
fn left_behind(sink: &ExtendedSinkState, is_running: bool) -> u64 {
    let keeps_up = is_running && sink.trouble.is_none() && !sink.lagging && !sink.more.paused;
    let backlog = if keeps_up { 0 } else { sink.backlog };
    backlog + sink.more.held.unwrap_or(0)
}
