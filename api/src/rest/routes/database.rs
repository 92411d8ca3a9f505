//! Handlers for testing and changing the database configuration.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    http::problem::HttpProblem,
    platform::{DatabaseChange, StoreConnectionSettings},
    rest::{
        ApiContext,
        request::{ApiRequest, ApiResponse},
    },
};

/// A database configuration to test or save.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct DatabaseDraft {
    /// `raft`, `sqlite`, `postgres` or `mysql`.
    #[serde(rename = "type")]
    #[schemars(length(max = 32))]
    kind: String,
    /// The connection string, as for `--db-conn`. A masked password is replaced with the stored one
    /// only if the rest of the string is unchanged.
    #[serde(default)]
    #[schemars(length(max = 4096))]
    conn: String,
}

/// The saved database configuration that is waiting for a restart.
#[derive(Serialize, JsonSchema)]
pub(super) struct PendingDatabase {
    /// Absent if the saved configuration is the one in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pending: Option<DatabaseChange>,
}

pub(super) async fn pending(
    shared: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let pending = shared.platform.cluster.pending_database();
    Ok(ApiResponse::json(&PendingDatabase { pending }))
}

pub(super) async fn test(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (_, change) = audited_test(&shared, &call).await?;
    Ok(ApiResponse::json(&change))
}

pub(super) async fn save(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (requested, change) = audited_test(&shared, &call).await?;
    // Write the audit entry before making the change.
    let audit = call
        .audit("database.update")
        .with("before", json!(shared.platform.cluster.database()))
        .with("after", json!(change.database));
    let entry = audit.draft_of("node", &shared.platform.cluster.node().name);
    shared.registry.record(entry).await?;
    Ok(ApiResponse::json(
        &shared.platform.cluster.save_database(&requested).await?,
    ))
}

async fn audited_test(
    shared: &ApiContext,
    call: &ApiRequest,
) -> Result<(StoreConnectionSettings, DatabaseChange), HttpProblem> {
    let DatabaseDraft { kind, conn } = call.body()?;
    let requested = StoreConnectionSettings { kind, conn };
    let tested = shared.platform.cluster.test_database(&requested).await;
    let audit = call.audit("database.test").with("ok", tested.is_ok());
    // I10: a failing connection string may be malformed, in which case its password cannot be
    // reliably masked.
    let audit = match &tested {
        Ok(change) => audit.with("database", json!(change.database)),
        Err(error) => audit.with("error", error.message.as_str()),
    };
    let entry = audit.draft_of("node", &shared.platform.cluster.node().name);
    shared.registry.record(entry).await?;
    Ok((requested, tested?))
}
