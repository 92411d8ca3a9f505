//! Handlers that request a snapshot, or take a source past a gap.

use std::{sync::Arc, time::Duration};

use hermod_model::operations::{SnapshotRequest, SourceOrder};
use hermod_sdk::{GapRemedy, SourceCommand};
use hermod_storage::internal::AuditKind;
use tokio::time::{Instant, sleep};

use crate::{
    http::problem::HttpProblem,
    platform::{PlatformErrorKind, WorkflowState, extended::ExtendedWorkflowStatus, source_order},
    rest::{
        context::ApiContext,
        error::conflict,
        request::{ApiRequest, ApiResponse},
    },
};

/// A failed workflow is restarted every few seconds, and may take this long to fail again.
const RESTART_WAIT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) async fn snapshot(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let SnapshotRequest { tables } = request.body()?;
    let id = request.id();
    let workflow = context.workflow(id).await?;
    let audit = request
        .audit(AuditKind::WorkflowSnapshot)
        .with("tables", tables.join(", "));
    context.audit_workflow(id, &audit).await?;

    let is_complete = tables.is_empty();
    let command = SourceCommand::snapshot(tables.into_iter().map(Into::into).collect());
    let refusal = match context.platform.workflows.command_source(id, command).await {
        Ok(()) => return Ok(ApiResponse::no_content()),
        Err(error) if error.kind == PlatformErrorKind::Conflict && workflow.is("active") => error,
        Err(error) => return Err(error.into()),
    };

    let status = failed_status(&context, id).await.ok_or(refusal)?;
    if !is_complete {
        return Err(conflict(
            "the workflow has failed, so it can only take a snapshot of all tables",
        ));
    }
    let order = match skip_gap(&status, GapRemedy::Snapshot) {
        Some(order) => order,
        None if status
            .source
            .is_some_and(|source| source.more.tables.is_some()) =>
        {
            SourceOrder::Snapshot
        }
        None => {
            return Err(conflict(
                "the workflow has failed, and has no tables to read again",
            ));
        }
    };
    context
        .registry
        .commit(source_order::give(id, &order))
        .await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn accept_gap(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    let workflow = context.workflow(id).await?;
    let status = failed_status(&context, id)
        .await
        .filter(|_| workflow.is("active"));
    let order = status
        .and_then(|status| skip_gap(&status, GapRemedy::Accept))
        .ok_or_else(|| {
            conflict("the workflow has not failed because of a gap that can be accepted. If it is stopped, start it first")
        })?;

    let audit = request.audit(AuditKind::WorkflowAcceptGap);
    context.audit_workflow(id, &audit).await?;
    context
        .registry
        .commit(source_order::give(id, &order))
        .await?;
    Ok(ApiResponse::no_content())
}

fn skip_gap(status: &ExtendedWorkflowStatus, remedy: GapRemedy) -> Option<SourceOrder> {
    let source = status.gap_in(remedy.into())?.to_owned();
    Some(SourceOrder::SkipGap { source, remedy })
}

/// Returns a workflow's status if it has failed, or is about to fail again.
pub(super) async fn failed_status(
    context: &ApiContext,
    id: &str,
) -> Option<ExtendedWorkflowStatus> {
    let deadline = Instant::now() + RESTART_WAIT;
    loop {
        let status = context.platform.workflows.status(id).await.ok()??;
        match status.state {
            WorkflowState::Failed => return Some(status),
            WorkflowState::Probing | WorkflowState::Running if Instant::now() < deadline => {
                sleep(POLL_INTERVAL).await;
            }
            _ => return None,
        }
    }
}
