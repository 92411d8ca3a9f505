//! How a workflow's latest verification is kept in the metadata store.
//!
//! The API starts and cancels it by writing there, and the node that runs the workflow saves its
//! checkpoints there. Every write depends on the version that was read, which fences a node that
//! has been replaced (I5).

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreTransaction,
    registry::{MetadataRegistry, RegistryError},
};
use hermod_verify::{TableComparison, Verification};
use serde_json::json;

/// Prefix of the settings that hold a verification without its tables, followed by the workflow ID.
pub const SUMMARY_KEY_PREFIX: &str = ".verification/";

/// Prefix of the settings that hold its tables. They are large, and are not polled.
const TABLES_KEY_PREFIX: &str = ".verification-tables/";

/// Maximum size of the tables, which is below the store's limit for a document (I9).
const TABLES_BYTES_MAX: usize = 1_000_000;

fn keys(workflow: &str) -> [ObjectKey; 2] {
    [SUMMARY_KEY_PREFIX, TABLES_KEY_PREFIX]
        .map(|prefix| ObjectKey::new(ObjectKind::Setting, format!("{prefix}{workflow}")))
}

/// Returns a workflow's latest verification and its version.
pub async fn load(
    registry: &MetadataRegistry,
    workflow: &str,
) -> Result<Option<(Verification, Revision)>, RegistryError> {
    let ([summary_key, tables_key], store) = (keys(workflow), registry.store());
    let Some(summary) = store.get(&summary_key, ReadConsistency::Latest).await? else {
        return Ok(None);
    };
    let Ok(mut verification) = serde_json::from_slice::<Verification>(&summary.document) else {
        return Ok(None);
    };
    // Read second, so that the tables are never older than the summary.
    if let Some(tables) = store.get(&tables_key, ReadConsistency::Latest).await? {
        let document = serde_json::from_slice::<TablesDocument>(&tables.document);
        verification.tables = document.map_or_default(|document| document.tables);
    }
    Ok(Some((verification, summary.version)))
}

#[derive(serde::Deserialize)]
struct TablesDocument {
    tables: Vec<TableComparison>,
}

/// Returns the transaction that saves a verification in place of the given version.
pub fn save(verification: &Verification, replaces: Option<Revision>) -> StoreTransaction {
    let mut summary = verification.clone();
    let mut tables = std::mem::take(&mut summary.tables);
    let mut document = json!({ "tables": tables }).to_string();
    let mut listed = tables.iter().map(|table| table.differences.len()).max();
    while let Some(count) = listed.filter(|_| document.len() > TABLES_BYTES_MAX) {
        for table in &mut tables {
            table.differences.truncate(count / 2);
            if count == 0 {
                table.unchecked_columns.truncate(1);
                table.notes.truncate(1);
            }
        }
        listed = (count > 0).then_some(count / 2);
        document = json!({ "tables": tables }).to_string();
    }
    let [summary_key, tables_key] = keys(&verification.workflow);
    let precondition = replaces.map_or(ObjectPrecondition::Absent, ObjectPrecondition::Version);
    StoreTransaction::new()
        .put(summary_key, precondition, json!(summary).to_string())
        .put(tables_key, ObjectPrecondition::Any, document)
}

/// Returns the transaction that removes a workflow's verification.
pub(crate) fn remove(workflow: &str) -> StoreTransaction {
    let [summary_key, tables_key] = keys(workflow);
    StoreTransaction::new()
        .delete(summary_key, ObjectPrecondition::Any)
        .delete(tables_key, ObjectPrecondition::Any)
}
