//! Handlers for the tables of a workflow.

use std::sync::Arc;

use hermod_model::operations::{MarkRepairedRequest, WaitRequest};
use hermod_storage::internal::AuditKind;

use super::{
    context::ApiContext,
    request::{ApiRequest, ApiResponse},
    workflow::redact::redact_for_caller,
};
use crate::{
    http::problem::HttpProblem,
    platform::{TableQuery, WaitState},
};

/// Default page size.
const DEFAULT_LIMIT: u64 = 100;

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    context.workflow(id).await?;
    let limit = request.query_number("limit", DEFAULT_LIMIT) as usize;
    let mut query = TableQuery::default();
    request
        .query_param("search")
        .unwrap_or_default()
        .clone_into(&mut query.search);
    query.only_diverged = request.query_flag("diverged");
    query.offset = (request.query_number("page", 1).max(1) - 1) as usize * limit;
    query.limit = limit;
    let page = context.platform.workflows.tables(id, &query).await?;
    let page = redact_for_caller(&request, page);
    Ok(ApiResponse::compressed_json(&request, &page))
}

pub(crate) async fn mark_repaired(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (id, MarkRepairedRequest { tables }) = (request.id(), request.body()?);
    context.workflow(id).await?;
    let audit = request
        .audit(AuditKind::WorkflowMarkRepaired)
        .with("tables", tables.join(", "));
    context.audit_workflow(id, &audit).await?;
    let workflows = &context.platform.workflows;
    workflows.mark_tables_repaired(id, tables).await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn wait(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    let WaitRequest { wait_id } = request.body()?;
    context.workflow(id).await?;

    let progress = context.platform.workflows.wait(id, wait_id).await?;
    // Only then has it written to the targets.
    if progress.state == WaitState::CaughtUp {
        let audit = request.audit(AuditKind::WorkflowWait);
        context.audit_workflow(id, &audit).await?;
    }
    Ok(ApiResponse::json(&progress))
}
