//! Traces a message through a workflow, which does not have to be saved.

use std::sync::Arc;

use hermod_model::operations::TraceRequest;

use super::{
    context::ApiContext,
    error::{invalid, node_unavailable},
    request::{ApiRequest, ApiResponse},
};
use crate::http::problem::HttpProblem;

/// Maximum number of concurrent traces (I9).
pub(crate) const MAX_CONCURRENT_TRACES: usize = 2;

pub(crate) async fn trace(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let TraceRequest {
        mut workflow,
        message,
    } = request.body()?;
    super::resources::authorize_workflow(&context, &request, &workflow, "/workflow").await?;
    let schemas = context.registry.schemas_of(&workflow).await?;
    if !schemas.is_empty() {
        workflow.insert("schemas".to_owned(), schemas.into());
    }
    let message = message.message().map_err(|mut problem| {
        problem.pointer.insert_str(0, "/message");
        invalid(vec![problem])
    })?;
    let unavailable = || node_unavailable("cannot trace the message");
    let permit = context.trace_permits.clone().acquire_owned().await;
    let permit = permit.map_err(|_| unavailable())?;
    let workflows = context.platform.workflows.clone();
    let run = move || {
        let _permit = permit;
        workflows.trace(&workflow.into(), message)
    };
    let result = tokio::task::spawn_blocking(run).await;
    match result.map_err(|_| unavailable())? {
        Ok(trace) => Ok(ApiResponse::json(&trace)),
        Err(errors) => Err(invalid(errors)),
    }
}
