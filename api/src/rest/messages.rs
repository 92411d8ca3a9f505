//! Handlers for the messages in a workflow's buffer.

use std::sync::Arc;

use hermod_storage::ObjectKind;

use super::{
    ApiContext,
    error::{invalid_at, not_found},
    request::{ApiRequest, ApiResponse},
};
use crate::{
    http::problem::HttpProblem,
    platform::{MessageQuery, ResendMessagesRequest},
};

pub(crate) async fn list(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let param = |name| call.query.get(name).and_then(|text| text.parse().ok());
    let query = MessageQuery {
        node: call.query_param("node").map(str::to_owned),
        before: param("before"),
        from_ms: param("from_ms"),
        until_ms: param("until_ms"),
        contains: call.query_param("contains").map(str::to_owned),
        limit: call.query_number("limit", 50) as usize,
        is_whole: false,
    };
    let page = shared
        .platform
        .workflows
        .messages(call.id(), &query)
        .await?;
    Ok(ApiResponse::json(&page))
}

pub(crate) async fn read(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let seq = call.path_number("seq")?;
    let query = MessageQuery {
        node: Some(call.path_param("node").to_owned()),
        before: Some(seq.saturating_add(1)),
        limit: 1,
        is_whole: true,
        ..MessageQuery::default()
    };
    let page = shared
        .platform
        .workflows
        .messages(call.id(), &query)
        .await?;
    let found = page.data.into_iter().find(|message| message.seq == seq);
    let found =
        found.ok_or_else(|| not_found("the message does not exist or is no longer retained"))?;
    Ok(ApiResponse::json(&found))
}

pub(crate) async fn resend(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let request: ResendMessagesRequest = call.body()?;
    if request.from >= request.until {
        return Err(invalid_at("/until", "must be greater than `from`"));
    }
    let audit = call
        .audit("message.send_again")
        .with("from", request.from)
        .with("until", request.until)
        .with("contains", request.contains.clone())
        .with("sinks", request.sinks.clone());
    let entry = audit.draft_of("workflow", call.id());
    shared.registry.record(entry).await?;
    let sent = shared
        .platform
        .workflows
        .resend_messages(call.id(), &request)
        .await?;
    Ok(ApiResponse::json(&sent))
}
