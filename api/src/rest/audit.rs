//! Handlers for the audit log.

use std::sync::Arc;

use hermod_storage::{AuditEntry, AuditQuery};
use serde_json::Value;

use super::{
    ApiContext,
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
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let text = |name| call.query_param(name).map(Into::into);
    let limit = call.query_number("limit", 100) as usize;
    let query = AuditQuery {
        before: call.query_number("before", u64::MAX),
        from_ms: call.query_number("from_ms", 0),
        until_ms: call.query_number("until_ms", u64::MAX),
        user: text("user"),
        action: text("action"),
        entity_kind: text("entity_kind"),
        entity_id: text("entity_id"),
        limit,
    };
    let entries = shared.registry.entries(&query).await?;
    let next = entries
        .last()
        .map(|entry| entry.sequence)
        .filter(|_| entries.len() == limit);
    let data = entries.iter().map(view).collect();
    Ok(ApiResponse::json(&AuditPage { data, next }))
}

pub(crate) async fn trim(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let request: TrimAuditRequest = call.body()?;
    let audit = call.audit("audit.trim");
    let first = shared
        .registry
        .trim_audit_log(request.first, &audit)
        .await?;
    Ok(ApiResponse::json(&TrimAuditResponse { first }))
}
