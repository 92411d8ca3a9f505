//! Stored sources and sinks, and the references to them.

use serde_json::{Map, Value};

use super::{
    AuditAction, MetadataRegistry, RegistryError, definer, encode, group,
    named_connection::{connection_of, connection_users, object_name},
    snapshot::changes_snapshot,
    unchanged,
    version::record_changes,
    workflow::{ConnectorReferences, ConnectorWrite},
};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreTransaction,
};

/// Returns the key of the marker object that is written whenever a workflow starts to reference a
/// source or sink.
///
/// Without it, a workflow could add a reference between the check for references and the deletion.
pub(super) fn usage_marker(key: &ObjectKey) -> ObjectKey {
    ObjectKey::new(
        ObjectKind::Setting,
        format!(".uses/{}/{}", key.kind, key.id),
    )
}

/// Like [`MetadataRegistry::save_connection`], but adds no version to the workflows in `deferred`,
/// which the caller saves next.
pub async fn save_connector(
    registry: &MetadataRegistry,
    mut write: ConnectorWrite,
    deferred: &[&str],
) -> Result<Revision, RegistryError> {
    let key = write.key.clone();
    write
        .document
        .insert("id".to_owned(), object_name(&key).1.into());
    let document = &write.document;
    let is_unchanged = registry.is_stored(&key, write.expect, document).await?;
    let needs_versions = changes_snapshot(registry, &write).await?;

    let transaction = StoreTransaction::new()
        .put(key.clone(), write.expect, encode(document))
        .record(write.audit.draft_of_save(&key, is_unchanged));
    let mut referenced = group::members_of(document);
    referenced.extend(connection_of(document));
    let transaction = group::with_members(transaction, referenced);
    let revision = match registry.commit(transaction).await {
        Err(RegistryError::Conflict {
            key: conflicting, ..
        }) if conflicting != key => return Err(RegistryError::Dangling(conflicting)),
        result => result?,
    };

    if needs_versions {
        Box::pin(record_changes(
            registry,
            &[key],
            &write.audit.user,
            deferred,
        ))
        .await;
    }
    Ok(revision)
}

impl MetadataRegistry {
    /// Creates or updates a source, sink or named connection. A change adds a version to each
    /// workflow that uses it.
    pub async fn save_connection(
        &self,
        kind: ObjectKind,
        id: &str,
        document: Map<String, Value>,
        precondition: ObjectPrecondition,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let write = ConnectorWrite {
            key: ObjectKey::new(kind, id),
            document,
            expect: precondition,
            audit: audit.clone(),
        };
        save_connector(self, write, &[]).await
    }

    /// Deletes a source or sink that no workflow or other sink references.
    ///
    /// # Errors
    /// [`RegistryError::InUse`] with the workflows or sinks that reference it.
    pub async fn delete_connection(
        &self,
        kind: ObjectKind,
        id: &str,
        precondition: ObjectPrecondition,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(kind, id);
        let marker = usage_marker(&key);
        let existing_marker = self.store.get(&marker, ReadConsistency::Latest).await?;
        let workflows = self.referrers(&key).await?;
        if !workflows.is_empty() {
            return Err(RegistryError::InUse { key, workflows });
        }
        let marker_precondition = unchanged(existing_marker.as_ref());
        let transaction = StoreTransaction::new()
            .delete(key.clone(), precondition)
            .delete(marker.clone(), marker_precondition)
            .delete(definer::key(&key), ObjectPrecondition::Any)
            .record(audit.draft(&key));
        match self.commit(transaction).await {
            // A reference was added concurrently.
            Err(RegistryError::Conflict {
                key: conflicting, ..
            }) if conflicting == marker => {
                let workflows = self.referrers(&key).await?;
                Err(RegistryError::InUse { key, workflows })
            }
            result => result,
        }
    }

    /// Returns the workflows that reference a source or sink or, if there are none, the sinks that
    /// do. For a named connection, returns its sources and sinks.
    async fn referrers(&self, key: &ObjectKey) -> Result<Vec<String>, RegistryError> {
        let connectors = connection_users(self, key).await?;
        if !connectors.is_empty() {
            return Ok(connectors.iter().map(ToString::to_string).collect());
        }

        let workflows = self.users_of(key).await?;
        if !workflows.is_empty() {
            return Ok(workflows);
        }
        group::groups_referencing(self, key).await
    }

    /// Returns the IDs of the workflows that reference a source or sink, directly or through a sink
    /// group.
    pub async fn users_of(&self, key: &ObjectKey) -> Result<Vec<String>, RegistryError> {
        let mut keys = connection_users(self, key).await?;
        keys.push(key.clone());
        let mut groups = Vec::new();
        for member in &keys {
            groups.extend(group::groups_referencing(self, member).await?);
        }
        keys.extend(
            groups
                .into_iter()
                .map(|id| ObjectKey::new(ObjectKind::Sink, id)),
        );

        self.matching_ids(ObjectKind::Workflow, |workflow| {
            let references = ConnectorReferences::of(workflow);
            keys.iter().any(|key| references.names(key))
        })
        .await
    }
}
