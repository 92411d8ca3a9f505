//! Handlers for dead letters across all nodes.

use std::sync::Arc;

use bytes::Bytes;
use hermod_storage::{ObjectKind, registry::AuditAction};

use super::{
    ApiContext,
    error::{forbidden, invalid_at, not_found},
    request::{ApiRequest, ApiResponse},
    workflow::redact::{may_see_payloads, redact_for_caller},
};
use crate::{
    http::problem::HttpProblem,
    platform::{DeadLetterQuery, DeadLetterReplayRequest, DeadLetterSelection, EncodedPayload},
};

pub(crate) async fn list(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let text = |name| call.query_param(name).map(str::to_owned);
    let may_read = may_see_payloads(&call);
    let query = DeadLetterQuery {
        node: text("node"),
        sink: text("sink"),
        kind: text("kind"),
        message: text("message"),
        origin: text("origin"),
        // I10: Viewers see groups by origin and kind only, and filtering by reason would let them
        // confirm guesses.
        reason: text("reason").filter(|_| may_read),
        closed: call.query_flag("closed"),
        from: call.query_number("from", 0),
        limit: call.query_number("limit", 50) as usize,
    };
    let contains = call.query_param("contains");
    if (contains.is_some() || query.message.is_some()) && !may_read {
        let message = "searching by message content or message ID requires the Editor role";
        return Err(forbidden(message));
    }
    let service = &shared.platform.dead_letters;
    let mut page = service.dead_letters(call.id(), &query, contains).await?;
    let include_preview = may_read && call.query_flag("preview");
    for dead_letter in &mut page.data {
        dead_letter.message = None;
        dead_letter.content = dead_letter.content.take().filter(|_| include_preview);
    }
    page.data = redact_for_caller(&call, page.data);
    Ok(ApiResponse::json(&page))
}

pub(crate) async fn read(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let seq = call.path_number("seq")?;
    let found = shared
        .platform
        .dead_letters
        .dead_letter(call.id(), call.path_param("node"), seq)
        .await?;
    match found {
        Some(found) => Ok(ApiResponse::json(&found)),
        None => Err(not_found(
            "the dead letter does not exist or has been removed",
        )),
    }
}

/// Parses the selection and records it in the audit log before any action is taken.
async fn audited_selection(
    shared: &ApiContext,
    call: &ApiRequest,
    action: &'static str,
) -> Result<DeadLetterSelection, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let selection: DeadLetterSelection = call.body()?;
    validate_selection(&selection)?;
    let audit = call.audit(action);
    let audit = with_selection(audit, &selection);
    shared
        .registry
        .record(audit.draft_of("workflow", call.id()))
        .await?;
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
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let selection = audited_selection(&shared, &call, "dead_letter.replay").await?;
    Ok(ApiResponse::json(
        &shared
            .platform
            .dead_letters
            .replay(call.id(), &selection)
            .await?,
    ))
}

pub(crate) async fn discard(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let selection = audited_selection(&shared, &call, "dead_letter.discard").await?;
    Ok(ApiResponse::json(
        &shared
            .platform
            .dead_letters
            .discard(call.id(), &selection)
            .await?,
    ))
}

pub(crate) async fn groups(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let workflow = Some(call.id());
    let groups = shared
        .platform
        .dead_letters
        .dead_letter_groups(workflow)
        .await?;
    Ok(ApiResponse::json(&redact_for_caller(&call, groups)))
}

/// Groups the dead letters of all workflows.
pub(crate) async fn all_groups(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let groups = shared
        .platform
        .dead_letters
        .dead_letter_groups(None)
        .await?;
    Ok(ApiResponse::json(&redact_for_caller(&call, groups)))
}

/// Replays one dead letter, optionally with a replacement payload.
pub(crate) async fn replay_one(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let (node, seq) = (call.path_param("node"), call.path_number("seq")?);
    let input: DeadLetterReplayRequest = call.body()?;
    let payload = input.message.map(decode_payload).transpose()?;
    let audit = call
        .audit("dead_letter.replay")
        .with("node", node)
        .with("seqs", vec![seq])
        .with("payload_changed", payload.is_some());
    let entry = audit.draft_of("workflow", call.id());
    shared.registry.record(entry).await?;
    let replayed = shared
        .platform
        .dead_letters
        .replay_one(call.id(), node, seq, payload)
        .await;
    replayed?;
    Ok(ApiResponse::no_content())
}

/// Decodes a submitted payload.
fn decode_payload(input: EncodedPayload) -> Result<Bytes, HttpProblem> {
    let bytes = input.into_bytes();
    bytes.ok_or_else(|| invalid_at("/message/payload", "must be valid base64"))
}
