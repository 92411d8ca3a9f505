//! Testing and changing the database configuration.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    platform::{Database, DatabaseChange},
    problem::Problem,
    rest::{
        Shared,
        call::{Call, Reply},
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
    /// As for `--db-conn`. A masked password stands for the stored one only if the rest of the string is unchanged.
    #[serde(default)]
    #[schemars(length(max = 4096))]
    conn: String,
}

/// The saved database configuration that waits for a restart.
#[derive(Serialize, JsonSchema)]
pub(super) struct PendingDatabase {
    /// Absent if the saved configuration is the one in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pending: Option<DatabaseChange>,
}

pub(super) async fn pending(shared: Arc<Shared>, _: Call) -> Result<Reply, Problem> {
    let pending = shared.platform.pending_database();
    Ok(Reply::json(&PendingDatabase { pending }))
}

pub(super) async fn test(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let (_, change) = audited_test(&shared, &call).await?;
    Ok(Reply::json(&change))
}

pub(super) async fn save(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let (wanted, change) = audited_test(&shared, &call).await?;
    // The audit log has the change before it is made.
    let audit = call
        .audit("database.update")
        .with("before", json!(shared.platform.database()))
        .with("after", json!(change.database));
    let entry = audit.draft_of("node", &shared.platform.node().name);
    shared.registry.record(entry).await?;
    Ok(Reply::json(&shared.platform.save_database(&wanted).await?))
}

async fn audited_test(shared: &Shared, call: &Call) -> Result<(Database, DatabaseChange), Problem> {
    let DatabaseDraft { kind, conn } = call.body()?;
    let wanted = Database { kind, conn };
    let tested = shared.platform.test_database(&wanted).await;
    let audit = call.audit("database.test").with("ok", tested.is_ok());
    // I10: a string that fails may be malformed, and then its password cannot be told from the rest.
    let audit = match &tested {
        Ok(change) => audit.with("database", json!(change.database)),
        Err(error) => audit.with("error", error.message.as_str()),
    };
    let entry = audit.draft_of("node", &shared.platform.node().name);
    shared.registry.record(entry).await?;
    Ok((wanted, tested?))
}
