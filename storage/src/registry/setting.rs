//! Platform settings.

use serde_json::{Map, Value};

use super::{AuditAction, MetadataRegistry, RegistryEntity, RegistryError, encode};
use crate::{ObjectKey, ObjectKind, ObjectPrecondition, Revision, StoreObject, StoreTransaction};

/// Prefix of setting IDs that are reserved for the registry's internal use.
const INTERNAL_PREFIX: &str = ".";

impl MetadataRegistry {
    /// Returns all settings, ordered by name. Each document holds its value in the `value` field.
    pub async fn settings(&self) -> Result<Vec<RegistryEntity>, RegistryError> {
        let objects = self.all(ObjectKind::Setting).await?;
        let is_public = |object: &&StoreObject| !object.key.id.starts_with(INTERNAL_PREFIX);
        objects
            .iter()
            .filter(is_public)
            .map(RegistryEntity::read)
            .collect()
    }

    /// Writes a setting.
    pub async fn save_setting(
        &self,
        name: &str,
        value: &Value,
        precondition: ObjectPrecondition,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Setting, name);
        let document = Map::from_iter([("value".to_owned(), value.clone())]);
        let is_unchanged = self.is_stored(&key, precondition, &document).await?;
        let transaction = StoreTransaction::new()
            .put(key.clone(), precondition, encode(&document))
            .record(audit.draft_of_save(&key, is_unchanged));
        self.commit(transaction).await
    }

    /// Deletes a setting, which restores its default.
    pub async fn delete_setting(
        &self,
        name: &str,
        precondition: ObjectPrecondition,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Setting, name);
        let transaction = StoreTransaction::new()
            .delete(key.clone(), precondition)
            .record(audit.draft(&key));
        self.commit(transaction).await
    }
}
