//! Handlers for testing and changing the database configuration.

use std::sync::Arc;

use hermod_model::operations::{DatabaseDraft, PendingDatabase};
use hermod_storage::internal::AuditKind;
use serde_json::json;

use crate::{
    http::problem::HttpProblem,
    platform::{DatabaseChange, StoreConnectionSettings},
    rest::{
        context::ApiContext,
        request::{ApiRequest, ApiResponse},
    },
};

pub(super) async fn pending(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let pending = context.platform.cluster.pending_database();
    Ok(ApiResponse::json(&PendingDatabase { pending }))
}

pub(super) async fn test(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (_, change) = audited_test(&context, &request).await?;
    Ok(ApiResponse::json(&change))
}

pub(super) async fn save(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (requested, change) = audited_test(&context, &request).await?;
    // Write the audit entry before making the change.
    let audit = request
        .audit(AuditKind::DatabaseUpdate)
        .with("before", json!(context.platform.cluster.database()))
        .with("after", json!(change.database));
    let entry = audit.draft_of("node", &context.platform.cluster.node().name);
    context.registry.record(entry).await?;
    Ok(ApiResponse::json(
        &context.platform.cluster.save_database(&requested).await?,
    ))
}

async fn audited_test(
    context: &ApiContext,
    request: &ApiRequest,
) -> Result<(StoreConnectionSettings, DatabaseChange), HttpProblem> {
    let DatabaseDraft { kind, conn } = request.body()?;
    let requested = StoreConnectionSettings { kind, conn };
    let result = context.platform.cluster.test_database(&requested).await;
    let audit = request
        .audit(AuditKind::DatabaseTest)
        .with("ok", result.is_ok());
    // I10: a failing connection string may be malformed, in which case its password cannot be
    // reliably masked.
    let audit = match &result {
        Ok(change) => audit.with("database", json!(change.database)),
        Err(error) => audit.with("error", error.message.as_str()),
    };
    let entry = audit.draft_of("node", &context.platform.cluster.node().name);
    context.registry.record(entry).await?;
    Ok((requested, result?))
}
