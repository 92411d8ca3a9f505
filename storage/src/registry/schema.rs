//! The schema registry. Each schema has a name, settings and immutable versions.

use serde_json::{Map, Value};

use super::{
    AuditAction, MetadataRegistry, RegistryEntity, RegistryError, connection::usage_marker, encode,
    unchanged, version::version_number, workflow::exact_precondition,
};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreTransaction,
};

/// Maximum number of versions per schema. Workflows may reference any version, so none is ever
/// evicted.
pub const SCHEMA_VERSIONS_MAX: u64 = 1000;

/// Prefix of a registry schema reference in a workflow document.
const REFERENCE_PREFIX: &str = "registry:";

/// Fields of a schema version that workflows need.
const BUNDLED_VERSION_FIELDS: [&str; 5] = ["version", "type", "schema", "references", "message"];

/// Returns the schema that a workflow document references, and the version if it is pinned.
pub fn referenced_schema(workflow: &Map<String, Value>) -> Option<(&str, Option<u64>)> {
    let reference = workflow.get("schema")?.as_str()?.trim();
    let reference = reference.strip_prefix(REFERENCE_PREFIX)?;
    let pinned = reference.rsplit_once('@');
    let pinned = pinned.and_then(|(name, version)| Some((name, Some(version.parse().ok()?))));
    Some(pinned.unwrap_or((reference, None)))
}

/// Returns the key of the schema that a workflow document references.
pub(super) fn schema_key(workflow: &Map<String, Value>) -> Option<ObjectKey> {
    referenced_schema(workflow).map(|(name, _)| ObjectKey::new(ObjectKind::Schema, name))
}

fn version_key(name: &str, version: u64) -> ObjectKey {
    ObjectKey::new(ObjectKind::SchemaVersion, format!("{name}/{version:010}"))
}

impl MetadataRegistry {
    /// Saves a schema's settings, together with a new version if one is given.
    ///
    /// # Errors
    /// [`RegistryError::Limit`] if the schema would have more than [`SCHEMA_VERSIONS_MAX`]
    /// versions.
    pub async fn save_schema(
        &self,
        name: &str,
        mut settings: Map<String, Value>,
        version: Option<Map<String, Value>>,
        precondition: ObjectPrecondition,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Schema, name);
        let current = self.latest(ObjectKind::Schema, name).await?;
        let current_version = current.as_ref().map(|entity| entity.version);
        // The new version number is derived from the object just read, so the write must expect
        // exactly that object.
        let precondition = exact_precondition(&key, precondition, current_version)?;
        let previous_number = current
            .as_ref()
            .map_or(0, |entity| version_number(&entity.document));
        let number = previous_number + u64::from(version.is_some());
        if number > SCHEMA_VERSIONS_MAX {
            return Err(RegistryError::Limit {
                what: "versions per schema",
                limit: SCHEMA_VERSIONS_MAX as usize,
            });
        }
        settings.insert("id".to_owned(), name.into());
        settings.insert("version".to_owned(), number.into());
        settings.insert("changed_by".to_owned(), (*audit.user).into());
        let mut transaction =
            StoreTransaction::new().put(key.clone(), precondition, encode(&settings));
        let mut audit = audit.clone();
        if let Some(mut version) = version {
            version.insert("version".to_owned(), number.into());
            version.insert("author".to_owned(), (*audit.user).into());
            transaction = transaction.put(
                version_key(name, number),
                ObjectPrecondition::Absent,
                encode(&version),
            );
            audit = audit.with("version", number);
        }
        self.commit(transaction.record(audit.draft(&key))).await
    }

    /// Deletes an unreferenced schema and all its versions.
    ///
    /// # Errors
    /// [`RegistryError::InUse`] with the workflows that reference it.
    pub async fn delete_schema(
        &self,
        name: &str,
        precondition: ObjectPrecondition,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Schema, name);
        let marker = usage_marker(&key);
        let existing_marker = self.store.get(&marker, ReadConsistency::Latest).await?;
        let workflows = self.users_of_schema(name).await?;
        if !workflows.is_empty() {
            return Err(RegistryError::InUse { key, workflows });
        }
        let marker_precondition = unchanged(existing_marker.as_ref());
        let mut transaction = StoreTransaction::new()
            .delete(key.clone(), precondition)
            .delete(marker.clone(), marker_precondition)
            .record(audit.draft(&key));
        let prefix = format!("{name}/");
        for object in self
            .list_by_prefix(ObjectKind::SchemaVersion, &prefix, ReadConsistency::Latest)
            .await?
        {
            transaction = transaction.delete(object.key, ObjectPrecondition::Any);
        }
        match self.commit(transaction).await {
            // A workflow added a reference concurrently.
            Err(RegistryError::Conflict {
                key: conflicting, ..
            }) if conflicting == marker => {
                let workflows = self.users_of_schema(name).await?;
                Err(RegistryError::InUse { key, workflows })
            }
            result => result,
        }
    }

    /// Returns the IDs of the workflows that reference a schema.
    pub async fn users_of_schema(&self, name: &str) -> Result<Vec<String>, RegistryError> {
        self.matching_ids(ObjectKind::Workflow, |workflow| {
            referenced_schema(workflow).is_some_and(|(referenced, _)| referenced == name)
        })
        .await
    }

    /// Returns the versions of a schema, oldest first.
    pub async fn schema_versions(
        &self,
        name: &str,
        consistency: ReadConsistency,
    ) -> Result<Vec<RegistryEntity>, RegistryError> {
        let prefix = format!("{name}/");
        let objects = self
            .list_by_prefix(ObjectKind::SchemaVersion, &prefix, consistency)
            .await?;
        objects.iter().map(RegistryEntity::read).collect()
    }

    /// Returns a version of a schema.
    pub async fn schema_version(
        &self,
        name: &str,
        version: u64,
    ) -> Result<RegistryEntity, RegistryError> {
        let key = version_key(name, version);
        self.get(key.kind, &key.id).await
    }

    /// Returns the schema that a workflow document references, in the form embedded in bundles.
    /// Empty if there is none.
    pub async fn schemas_of(
        &self,
        workflow: &Map<String, Value>,
    ) -> Result<Vec<Value>, RegistryError> {
        let Some((name, version)) = referenced_schema(workflow) else {
            return Ok(Vec::new());
        };
        let version = match version {
            Some(version) => version,
            None => match self.find(ObjectKind::Schema, name).await? {
                Some(schema) => version_number(&schema.document),
                None => return Ok(Vec::new()),
            },
        };
        let lookup = self.schema_version(name, version).await;
        let mut document = match lookup {
            Ok(entity) => entity.document,
            Err(RegistryError::Missing(_)) => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        document.retain(|key, _| BUNDLED_VERSION_FIELDS.contains(&key.as_str()));
        document.insert("name".to_owned(), name.into());
        Ok(vec![Value::Object(document)])
    }
}
