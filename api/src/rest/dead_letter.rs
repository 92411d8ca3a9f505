//! Handlers for dead letters across all nodes.

use std::sync::Arc;

use bytes::Bytes;
use hermod_storage::internal::AuditKind;
use hermod_storage::registry::AuditAction;

use super::{
    context::ApiContext,
    error::{forbidden, invalid_at, not_found},
    request::{ApiRequest, ApiResponse},
    workflow::redact::{may_see_payloads, redact_for_caller},
};
use crate::{
    http::problem::HttpProblem,
    platform::{DeadLetterQuery, DeadLetterReplayRequest, DeadLetterSelection, EncodedPayload},
};

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context.workflow(request.id()).await?;
    let param = |name| request.query_param(name).map(str::to_owned);
    let can_see_payloads = may_see_payloads(&request);
    let query = DeadLetterQuery {
        node: param("node"),
        sink: param("sink"),
        kind: param("kind"),
        message: param("message"),
        origin: param("origin"),
        // I10: Viewers see groups by origin and kind only, and filtering by reason would let them
        // confirm guesses.
        reason: param("reason").filter(|_| can_see_payloads),
        closed: request.query_flag("closed"),
        from: request.query_number("from", 0),
        limit: request.query_number("limit", 50) as usize,
    };
    let contains = request.query_param("contains");
    if (contains.is_some() || query.message.is_some()) && !can_see_payloads {
        let message = "searching by message content or message ID requires the Editor role";
        return Err(forbidden(message));
    }
    let service = &context.platform.dead_letters;
    let mut page = service.dead_letters(request.id(), &query, contains).await?;
    let include_preview = can_see_payloads && request.query_flag("preview");
    for dead_letter in &mut page.data {
        dead_letter.message = None;
        dead_letter.content = dead_letter.content.take().filter(|_| include_preview);
    }
    page.data = redact_for_caller(&request, page.data);
    Ok(ApiResponse::json(&page))
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context.workflow(request.id()).await?;
    let seq = request.path_number("seq")?;
    let dead_letter = context
        .platform
        .dead_letters
        .dead_letter(request.id(), request.path_param("node"), seq)
        .await?;
    match dead_letter {
        Some(dead_letter) => Ok(ApiResponse::json(&dead_letter)),
        None => Err(not_found(
            "the dead letter does not exist or has been removed",
        )),
    }
}

/// Parses the selection and records it in the audit log before any action is taken.
async fn audited_selection(
    context: &ApiContext,
    request: &ApiRequest,
    action: AuditKind,
) -> Result<DeadLetterSelection, HttpProblem> {
    context.workflow(request.id()).await?;
    let selection: DeadLetterSelection = request.body()?;
    validate_selection(&selection)?;
    let audit = request.audit(action);
    let audit = with_selection(audit, &selection);
    context.audit_workflow(request.id(), &audit).await?;
    Ok(selection)
}

/// Checks that a selection is unambiguous.
pub(crate) fn validate_selection(selection: &DeadLetterSelection) -> Result<(), HttpProblem> {
    if selection.all == selection.seqs.is_some() {
        return Err(invalid_at("", "set exactly one of `all` and `seqs`"));
    }
    if selection.seqs.is_some() && selection.node.is_none() {
        return Err(invalid_at(
            "",
            "`seqs` requires `node`, because sequence numbers are per node",
        ));
    }
    Ok(())
}

/// Adds the selection to an audit entry.
pub(crate) fn with_selection(
    mut audit: AuditAction,
    selection: &DeadLetterSelection,
) -> AuditAction {
    if let Ok(serde_json::Value::Object(fields)) = serde_json::to_value(selection) {
        audit.details.extend(fields);
    }
    audit
}

pub(crate) async fn replay(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let selection = audited_selection(&context, &request, AuditKind::DeadLetterReplay).await?;
    Ok(ApiResponse::json(
        &context
            .platform
            .dead_letters
            .replay(request.id(), &selection)
            .await?,
    ))
}

pub(crate) async fn discard(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let selection = audited_selection(&context, &request, AuditKind::DeadLetterDiscard).await?;
    Ok(ApiResponse::json(
        &context
            .platform
            .dead_letters
            .discard(request.id(), &selection)
            .await?,
    ))
}

pub(crate) async fn groups(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context.workflow(request.id()).await?;
    let workflow = Some(request.id());
    let groups = context
        .platform
        .dead_letters
        .dead_letter_groups(workflow)
        .await?;
    Ok(ApiResponse::json(&redact_for_caller(&request, groups)))
}

/// Groups the dead letters of all workflows.
pub(crate) async fn all_groups(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let groups = context
        .platform
        .dead_letters
        .dead_letter_groups(None)
        .await?;
    Ok(ApiResponse::json(&redact_for_caller(&request, groups)))
}

/// Replays one dead letter, optionally with a replacement payload.
pub(crate) async fn replay_one(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    context.workflow(request.id()).await?;
    let (node, seq) = (request.path_param("node"), request.path_number("seq")?);
    let body: DeadLetterReplayRequest = request.body()?;
    let payload = body.message.map(decode_payload).transpose()?;
    let audit = request
        .audit(AuditKind::DeadLetterReplay)
        .with("node", node)
        .with("seqs", vec![seq])
        .with("payload_changed", payload.is_some());
    context.audit_workflow(request.id(), &audit).await?;
    let result = context
        .platform
        .dead_letters
        .replay_one(request.id(), node, seq, payload)
        .await;
    result?;
    Ok(ApiResponse::no_content())
}

/// Decodes a submitted payload.
fn decode_payload(input: EncodedPayload) -> Result<Bytes, HttpProblem> {
    let bytes = input.into_bytes();
    bytes.ok_or_else(|| invalid_at("/message/payload", "must be valid base64"))
}
