//! Platform settings.

use serde_json::{Map, Value};

use super::{AuditAction, MetadataRegistry, OBJECTS_MAX, RegistryEntity, RegistryError, encode};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ObjectRange, ReadConsistency, Revision, StoreObject,
    StoreTransaction,
};

/// Prefix of setting IDs that are reserved for the registry's internal use.
const INTERNAL_PREFIX: &str = ".";

const PAGE_OBJECTS: usize = 256;

fn is_internal(object: &StoreObject) -> bool {
    object.key.id.starts_with(INTERNAL_PREFIX)
}

impl MetadataRegistry {
    /// Returns all settings, ordered by name. Each document holds its value in the `value` field.
    pub async fn settings(&self) -> Result<Vec<RegistryEntity>, RegistryError> {
        let mut range = ObjectRange {
            limit: PAGE_OBJECTS,
            ..ObjectRange::all(ObjectKind::Setting)
        };
        let mut settings = Vec::new();
        loop {
            let page = self.store.list(&range, ReadConsistency::Local).await?;
            for object in page.iter().filter(|object| !is_internal(object)) {
                settings.push(RegistryEntity::read(object)?);
            }
            if settings.len() > OBJECTS_MAX {
                return Err(RegistryError::TooMany { kind: range.kind });
            }

            // I9: internal objects are passed over. There is one for each deleted workflow.
            range.after = match page.get(PAGE_OBJECTS - 1) {
                Some(last) if is_internal(last) => {
                    Some(format!("{INTERNAL_PREFIX}{}", char::MAX).into())
                }
                Some(last) => Some(last.key.id.clone()),
                None => return Ok(settings),
            };
        }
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
