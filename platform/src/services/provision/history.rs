//! Infers who last changed a provisioned workflow that has no record yet, from its version history
//! and the audit log.

use std::collections::BTreeSet;

use hermod_storage::{
    AuditQuery, ObjectKey, ObjectKind, ReadConsistency,
    registry::{MetadataRegistry, RegistryEntity, RegistryError, WorkflowVersionRecord},
};
use serde_json::{Map, Value};

use super::normalized;

/// The setting that listed provisioned workflows before provisioning records existed.
const SETTING: &str = ".provisioned";

/// Prefix of the message of a version that came from a file.
pub(super) const FROM_FILE_PREFIX: &str = "from ";

/// The inferred provisioning state of a workflow that has no record.
pub(super) struct InferredProvisionState {
    /// Whether it has been provisioned from a directory before.
    pub(super) was_declared: bool,
    /// Whether a user wrote the current version.
    pub(super) is_edited: bool,
    /// The last version that came from a file.
    declared: Option<WorkflowVersionRecord>,
}

impl InferredProvisionState {
    pub(super) async fn read(
        registry: &MetadataRegistry,
        workflow: &str,
        legacy_ids: &BTreeSet<String>,
    ) -> Result<Self, RegistryError> {
        let versions = registry.versions(workflow).await?;
        let is_edited = versions
            .first()
            .is_some_and(|version| !version.author.is_empty());
        let declared = versions.into_iter().find(|version| {
            version.author.is_empty() && version.message.starts_with(FROM_FILE_PREFIX)
        });
        Ok(Self {
            is_edited,
            was_declared: declared.is_some() || legacy_ids.contains(workflow),
            declared,
        })
    }

    /// Returns whether the file's workflow has changed since it was last provisioned. Returns
    /// `false` if that is unknown, so that an edit is never undone on a guess.
    pub(super) fn is_changed(&self, workflow: &Map<String, Value>) -> bool {
        match &self.declared {
            Some(version) => normalized(&version.document) != normalized(workflow),
            None => !self.was_declared,
        }
    }

    /// Returns whether a source or sink that differs from the file was last written by provisioning
    /// rather than by a user.
    pub(super) async fn is_connection_changed(
        &self,
        registry: &MetadataRegistry,
        key: &ObjectKey,
    ) -> Result<bool, RegistryError> {
        if !self.was_declared {
            return Ok(true);
        }
        let query = AuditQuery {
            entity_kind: Some(key.kind.as_str().into()),
            entity_id: Some(key.id.clone()),
            limit: 1,
            ..AuditQuery::default()
        };
        let entries = registry.entries(&query).await?;
        Ok(entries
            .first()
            .is_some_and(|entry| entry.draft.user.is_empty()))
    }
}

/// Returns the legacy list of provisioned workflows.
pub(super) async fn legacy_workflow_ids(
    registry: &MetadataRegistry,
) -> Result<BTreeSet<String>, RegistryError> {
    let key = ObjectKey::new(ObjectKind::Setting, SETTING);
    let object = registry.store().get(&key, ReadConsistency::Latest).await?;
    let entity = object.as_ref().map(RegistryEntity::read).transpose()?;
    let ids =
        entity.and_then(|entity| serde_json::from_value(entity.document.get("ids")?.clone()).ok());
    Ok(ids.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use hermod_storage::{
        MemoryStore, ObjectPrecondition, StoreTransaction,
        registry::{AuditAction, WorkflowWrite},
    };
    use serde_json::json;

    use super::*;

    fn workflow(name: &str) -> Map<String, Value> {
        let workflow = json!({"id": "w", "name": name, "nodes": []});
        workflow.as_object().unwrap().clone()
    }

    async fn save(registry: &MetadataRegistry, name: &str, user: &str, message: &str) {
        let audit = AuditAction {
            user: user.into(),
            ..AuditAction::of_node("workflow.save")
        };
        let draft = WorkflowWrite {
            document: workflow(name),
            expect: ObjectPrecondition::Any,
            message: message.to_owned(),
            ends_draft: false,
            audit,
        };
        registry.save_workflow("w", draft).await.unwrap();
    }

    #[tokio::test]
    async fn infers_file_or_user_change_from_version_history() {
        let registry = MetadataRegistry::new(Arc::new(MemoryStore::new()));
        let no_legacy_ids = BTreeSet::new();
        let history = InferredProvisionState::read(&registry, "w", &no_legacy_ids)
            .await
            .unwrap();
        assert!(!history.was_declared && history.is_changed(&workflow("a")));

        save(&registry, "a", "", "from workflows/w.yaml").await;
        save(&registry, "b", "ann", "").await;
        let history = InferredProvisionState::read(&registry, "w", &no_legacy_ids)
            .await
            .unwrap();
        assert!(history.was_declared && history.is_edited);
        assert!(!history.is_changed(&workflow("a")), "the edit is kept");
        assert!(
            history.is_changed(&workflow("c")),
            "the file has changed too"
        );
    }

    #[tokio::test]
    async fn listed_but_missing_workflow_counts_as_deleted() {
        let registry = MetadataRegistry::new(Arc::new(MemoryStore::new()));
        let key = ObjectKey::new(ObjectKind::Setting, SETTING);
        let transaction =
            StoreTransaction::new().put(key, ObjectPrecondition::Any, r#"{"ids":["w"]}"#);
        registry.commit(transaction).await.unwrap();
        let legacy_ids = legacy_workflow_ids(&registry).await.unwrap();
        let history = InferredProvisionState::read(&registry, "w", &legacy_ids)
            .await
            .unwrap();
        assert!(history.was_declared && !history.is_changed(&workflow("a")));
    }
}
