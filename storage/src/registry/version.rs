//! The version history of workflows.
//!
//! A version holds the workflow's document and a copy of each source, sink and named connection
//! that it uses. Changing one of those therefore adds a version to every workflow that uses it.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{
    ATTEMPTS_MAX, MANAGED_FIELDS, MetadataRegistry, RegistryEntity, RegistryError, VERSIONS_MAX,
    decode, encode,
    named_connection::object_name,
    snapshot::{ConnectorSnapshot, snapshot_connectors},
};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreOperation,
    StoreTransaction,
    limits::{DOCUMENT_BYTES_MAX, SUBMISSION_BYTES_MAX},
};

/// How many workflows get their new version at a time.
const CONCURRENT_WRITES: usize = 32;

/// Room in a transaction for the keys and checks that are added after the version.
const TRANSACTION_RESERVE_BYTES: usize = 4096;

/// An immutable version of a workflow.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WorkflowVersionRecord {
    /// The version number.
    pub version: u64,
    /// The user who saved it.
    pub author: String,
    /// Change description.
    pub message: String,
    /// Time of the save, in milliseconds since the Unix epoch.
    pub time_ms: u64,
    /// The workflow document.
    pub document: Map<String, Value>,
}

/// What a version stores next to the fields of its [`WorkflowVersionRecord`]. Releases before
/// 0.4.0 neither write nor read it.
#[derive(Debug, Default, Deserialize)]
pub(super) struct VersionExtension {
    pub(super) connectors: Option<Vec<ConnectorSnapshot>>,
    /// Present if the version only records a changed source, sink or connection.
    pub(super) unchanged_since: Option<UnchangedSince>,
}

/// Since when a workflow's own document has been the same.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct UnchangedSince {
    version: u64,
    /// The earliest revision that also has the same `active` flag.
    revision: Revision,
}

impl MetadataRegistry {
    /// Returns the retained versions of a workflow, newest first.
    pub async fn versions(&self, id: &str) -> Result<Vec<WorkflowVersionRecord>, RegistryError> {
        let prefix = format!("{id}/");
        let objects = self
            .list_by_prefix(ObjectKind::WorkflowVersion, &prefix, ReadConsistency::Local)
            .await?;
        objects.iter().rev().map(decode).collect()
    }

    /// Returns one version of a workflow.
    pub async fn version(
        &self,
        id: &str,
        version: u64,
    ) -> Result<WorkflowVersionRecord, RegistryError> {
        let key = version_key(id, version);
        let object = self.object(&key).await?;
        decode(&object.ok_or(RegistryError::Missing(key))?)
    }
}

/// Returns the sources, sinks and connections of a version, or `None` if it does not hold them.
pub async fn version_connectors(
    registry: &MetadataRegistry,
    id: &str,
    version: u64,
) -> Result<Option<Vec<ConnectorSnapshot>>, RegistryError> {
    let (extension, _) = read_extension(registry, id, version).await?;
    Ok(extension.connectors)
}

/// Moves the precondition of an edit past the versions that only record a changed source, sink or
/// connection. Those do not conflict with an edit of the workflow's own document.
pub async fn rebase_precondition(
    registry: &MetadataRegistry,
    id: &str,
    precondition: ObjectPrecondition,
) -> Result<ObjectPrecondition, RegistryError> {
    let ObjectPrecondition::Version(base) = precondition else {
        return Ok(precondition);
    };
    let current = registry.latest(ObjectKind::Workflow, id).await?;
    let Some(current) = current.filter(|current| base < current.version) else {
        return Ok(precondition);
    };

    if base >= unchanged_since(registry, &current).await?.revision {
        return Ok(ObjectPrecondition::Version(current.version));
    }
    Ok(precondition)
}

/// Returns whether a workflow's own document has not been saved since a version.
pub async fn is_unchanged_since(
    registry: &MetadataRegistry,
    workflow: &RegistryEntity,
    version: u64,
) -> Result<bool, RegistryError> {
    let since = unchanged_since(registry, workflow).await?;
    Ok((since.version..=version_number(&workflow.document)).contains(&version))
}

/// Adds a version to a transaction, and deletes the one that is no longer retained.
pub(super) fn with_version(
    transaction: StoreTransaction,
    id: &str,
    record: &WorkflowVersionRecord,
    extension: &VersionExtension,
) -> StoreTransaction {
    let mut document = json!(record);
    if let Some(since) = extension.unchanged_since {
        document["unchanged_since"] = json!(since);
    }
    let without_connectors = encode(&document);
    document["connectors"] = json!(extension.connectors);
    let complete = encode(&document);

    // The copies must not prevent a save that fits without them. A rollback reports their absence.
    let used = StoreOperation::Commit(transaction.clone()).weight() + TRANSACTION_RESERVE_BYTES;
    let room = DOCUMENT_BYTES_MAX.min(SUBMISSION_BYTES_MAX.saturating_sub(used));
    let encoded = if complete.len() <= room {
        complete
    } else {
        without_connectors
    };

    let key = version_key(id, record.version);
    let transaction = transaction.put(key, ObjectPrecondition::Absent, encoded);
    match record.version.saturating_sub(VERSIONS_MAX) {
        0 => transaction,
        expired => transaction.delete(version_key(id, expired), ObjectPrecondition::Any),
    }
}

/// Adds a version to each workflow that uses a changed object, except for those in `skipped`.
///
/// The change is already committed, so a failure is only logged. The workflow's next version then
/// includes the change, and a rollback undoes it either way.
pub(super) async fn record_changes(
    registry: &MetadataRegistry,
    changed: &[ObjectKey],
    author: &str,
    skipped: &[&str],
) {
    let mut names_by_workflow: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for key in changed {
        let workflows = registry.users_of(key).await.unwrap_or_else(|error| {
            tracing::warn!(%key, %error, "cannot record a change in the version history");
            Vec::new()
        });
        let (kind, id) = object_name(key);
        for workflow in workflows {
            let names = names_by_workflow.entry(workflow).or_default();
            names.insert(format!("{kind} `{id}`"));
        }
    }

    let pending: Vec<(String, String)> = names_by_workflow
        .into_iter()
        .filter(|(workflow, _)| !skipped.contains(&workflow.as_str()))
        .map(|(workflow, names)| (workflow, Vec::from_iter(names).join(", ")))
        .collect();
    for chunk in pending.chunks(CONCURRENT_WRITES) {
        let mut writes = Vec::new();
        for (workflow, names) in chunk {
            writes.push(record_change(registry, workflow, author, names));
        }
        join_all(writes).await;
    }
}

async fn record_change(registry: &MetadataRegistry, workflow: &str, author: &str, names: &str) {
    let mut result = Ok(());
    for _ in 0..ATTEMPTS_MAX {
        result = try_record_change(registry, workflow, author, names).await;
        if !matches!(result, Err(RegistryError::Conflict { .. })) {
            break;
        }
    }

    match result {
        // A token that may change only sources or sinks cannot add versions to workflows.
        Ok(()) | Err(RegistryError::Denied { .. }) => {}
        Err(error) => {
            tracing::warn!(workflow, %error, "cannot record a change in the version history");
        }
    }
}

async fn try_record_change(
    registry: &MetadataRegistry,
    id: &str,
    author: &str,
    names: &str,
) -> Result<(), RegistryError> {
    let Some(current) = registry.latest(ObjectKind::Workflow, id).await? else {
        return Ok(());
    };
    // A new version would run it again, which nobody asked for.
    if has_completed(registry, &current).await? {
        return Ok(());
    }

    let latest = version_number(&current.document);
    let connectors = Some(snapshot_connectors(registry, &current.document, &[]).await?);
    if version_connectors(registry, id, latest).await? == connectors {
        return Ok(());
    }
    let extension = VersionExtension {
        connectors,
        unchanged_since: Some(unchanged_since(registry, &current).await?),
    };

    let mut definition = current.document.clone();
    definition.retain(|name, _| !MANAGED_FIELDS.contains(&name.as_str()));
    let record = WorkflowVersionRecord {
        version: latest + 1,
        author: author.to_owned(),
        message: format!("changed {names}"),
        time_ms: registry.store.now_ms(),
        document: definition,
    };

    let mut document = current.document;
    document.insert("version".to_owned(), record.version.into());
    document.insert("changed_by".to_owned(), author.into());
    let transaction = StoreTransaction::new().put(
        ObjectKey::new(ObjectKind::Workflow, id),
        ObjectPrecondition::Version(current.version),
        encode(&document),
    );
    let transaction = with_version(transaction, id, &record, &extension);
    registry.commit(transaction).await.map(drop)
}

/// Returns whether a workflow's source has ended at its current revision.
async fn has_completed(
    registry: &MetadataRegistry,
    workflow: &RegistryEntity,
) -> Result<bool, RegistryError> {
    let key = ObjectKey::new(ObjectKind::Status, workflow.id.clone());
    let object = registry.store.get(&key, ReadConsistency::Latest).await?;
    let status: Value = object
        .and_then(|object| decode(&object).ok())
        .unwrap_or_default();

    let has_ended = status["state"] == "completed" || status["follow_up"] == true;
    Ok(has_ended && status["revision"] == workflow.version.0)
}

async fn unchanged_since(
    registry: &MetadataRegistry,
    workflow: &RegistryEntity,
) -> Result<UnchangedSince, RegistryError> {
    let version = version_number(&workflow.document);
    let (extension, written_at) = read_extension(registry, &workflow.id, version).await?;

    let mut since = extension.unchanged_since.unwrap_or(UnchangedSince {
        version,
        revision: workflow.version,
    });
    // The workflow has been started or stopped since that version was written.
    if written_at != Some(workflow.version) {
        since.revision = workflow.version;
    }
    Ok(since)
}

/// Returns a version's extension, and the revision at which the version was written.
async fn read_extension(
    registry: &MetadataRegistry,
    id: &str,
    version: u64,
) -> Result<(VersionExtension, Option<Revision>), RegistryError> {
    match registry.object(&version_key(id, version)).await? {
        Some(object) => Ok((decode(&object)?, Some(object.version))),
        None => Ok((VersionExtension::default(), None)),
    }
}

/// Returns the version in a workflow or schema document, or 0 if it has none.
pub(super) fn version_number(document: &Map<String, Value>) -> u64 {
    document
        .get("version")
        .and_then(Value::as_u64)
        .unwrap_or_default()
}

fn version_key(id: &str, version: u64) -> ObjectKey {
    ObjectKey::new(ObjectKind::WorkflowVersion, format!("{id}/{version:010}"))
}
