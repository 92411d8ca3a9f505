//! Handlers for the messages in a workflow's buffer.

use std::sync::Arc;

use hermod_engine::internal::ResendJobRequest;
use hermod_storage::internal::AuditKind;

use super::{
    context::ApiContext,
    error::{invalid_at, not_found},
    request::{ApiRequest, ApiResponse},
};
use crate::{
    http::problem::HttpProblem,
    platform::{MessageQuery, ResendMessagesRequest, outcome::ResendCommand},
};

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context.workflow(request.id()).await?;
    let number_param = |name| request.query.get(name).and_then(|text| text.parse().ok());
    let query = MessageQuery {
        node: request.query_param("node").map(str::to_owned),
        before: number_param("before"),
        from_ms: number_param("from_ms"),
        until_ms: number_param("until_ms"),
        contains: request.query_param("contains").map(str::to_owned),
        limit: request.query_number("limit", 50) as usize,
        is_whole: false,
    };
    let page = context
        .platform
        .workflows
        .messages(request.id(), &query)
        .await?;
    Ok(ApiResponse::json(&page))
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context.workflow(request.id()).await?;
    let seq = request.path_number("seq")?;
    let query = MessageQuery {
        node: Some(request.path_param("node").to_owned()),
        before: Some(seq.saturating_add(1)),
        limit: 1,
        is_whole: true,
        ..MessageQuery::default()
    };
    let page = context
        .platform
        .workflows
        .messages(request.id(), &query)
        .await?;
    let buffered_message = page.data.into_iter().find(|message| message.seq == seq);
    let buffered_message = buffered_message
        .ok_or_else(|| not_found("the message does not exist or is no longer retained"))?;
    Ok(ApiResponse::json(&buffered_message))
}

pub(crate) async fn resend(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context.workflow(call.id()).await?;
    let body: ResendMessagesRequest = call.body()?;
    if body.from >= body.until {
        return Err(invalid_at("/until", "must be greater than `from`"));
    }
    let audit = call
        .audit(AuditKind::MessageSendAgain)
        .with("from", body.from)
        .with("until", body.until)
        .with("contains", body.contains.clone())
        .with("sinks", body.sinks.clone());
    context.audit_workflow(call.id(), &audit).await?;
    let response = context
        .platform
        .workflows
        .resend_messages(call.id(), &body)
        .await?;
    Ok(ApiResponse::json(&response))
}

pub(crate) async fn outcomes(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    context.workflow(id).await?;
    let query = request.body()?;
    let page = context
        .platform
        .workflows
        .message_outcomes(id, query)
        .await?;
    Ok(ApiResponse::json(&page))
}

pub(crate) async fn read_resend_job(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    context.workflow(id).await?;
    let status = context
        .platform
        .workflows
        .resend_job(id, ResendCommand::Read)
        .await?;
    Ok(ApiResponse::json(&status))
}

pub(crate) async fn start_resend_job(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    context.workflow(id).await?;
    let body: ResendJobRequest = request.body()?;
    if body.from >= body.until {
        return Err(invalid_at("/until", "must be greater than `from`"));
    }

    let audit = request
        .audit(AuditKind::MessageSendAgain)
        .with("job", body.id.as_str())
        .with("from", body.from)
        .with("until", body.until)
        .with("contains", body.contains.clone())
        .with("sinks", body.sinks.clone());
    context.audit_workflow(id, &audit).await?;

    let status = context
        .platform
        .workflows
        .resend_job(id, ResendCommand::Start(body))
        .await?;
    Ok(ApiResponse::accepted(&status))
}

pub(crate) async fn cancel_resend_job(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    context.workflow(id).await?;
    let audit = request.audit(AuditKind::MessageResendCancel);
    context.audit_workflow(id, &audit).await?;

    let status = context
        .platform
        .workflows
        .resend_job(id, ResendCommand::Cancel)
        .await?;
    Ok(ApiResponse::json(&status))
}
