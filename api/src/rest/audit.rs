//! Handlers for the audit log.

use std::sync::Arc;

use hermod_storage::internal::AuditKind;
use hermod_storage::{AuditEntry, AuditQuery};
use serde_json::Value;

use super::{
    context::ApiContext,
    dto::{AuditPage, AuditView, TrimAuditRequest, TrimAuditResponse},
    request::{ApiRequest, ApiResponse},
};
use crate::{clock::rfc3339_ms, http::problem::HttpProblem};

fn view(entry: &AuditEntry) -> AuditView {
    AuditView {
        sequence: entry.sequence,
        at: rfc3339_ms(entry.at_ms as i64),
        user: entry.draft.user.to_string(),
        action: entry.draft.action.to_string(),
        entity_kind: entry.draft.entity_kind.to_string(),
        entity_id: entry.draft.entity_id.to_string(),
        details: serde_json::from_slice(&entry.draft.document).unwrap_or(Value::Null),
    }
}

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let param = |name| request.query_param(name).map(Into::into);
    let limit = request.query_number("limit", 100) as usize;
    let query = AuditQuery {
        before: request.query_number("before", u64::MAX),
        from_ms: request.query_number("from_ms", 0),
        until_ms: request.query_number("until_ms", u64::MAX),
        user: param("user"),
        action: param("action"),
        entity_kind: param("entity_kind"),
        entity_id: param("entity_id"),
        limit,
    };
    let entries = context.registry.entries(&query).await?;
    let next = entries
        .last()
        .map(|entry| entry.sequence)
        .filter(|_| entries.len() == limit);
    let data = entries.iter().map(view).collect();
    Ok(ApiResponse::json(&AuditPage { data, next }))
}

pub(crate) async fn trim(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: TrimAuditRequest = call.body()?;
    let audit = call.audit(AuditKind::AuditTrim);
    let first = context.registry.trim_audit_log(body.first, &audit).await?;
    Ok(ApiResponse::json(&TrimAuditResponse { first }))
}
