//! Workflow drafts: one per user and workflow. Drafts are not versioned, never run and not audited.

use serde_json::{Map, Value};

use super::{DRAFTS_MAX, MetadataRegistry, RegistryEntity, RegistryError, encode};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreObject,
    StoreTransaction,
};

/// Returns the key of a user's draft of a workflow. Neither name contains a `/`.
pub fn draft_key(user: &str, workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Draft, format!("{user}/{workflow}"))
}

impl MetadataRegistry {
    /// Returns a user's draft of a workflow.
    pub async fn draft(
        &self,
        user: &str,
        workflow: &str,
    ) -> Result<Option<RegistryEntity>, RegistryError> {
        let object = self.object(&draft_key(user, workflow)).await?;
        object.as_ref().map(RegistryEntity::read).transpose()
    }

    /// Returns all of a user's drafts, ordered by workflow.
    pub async fn drafts_of(
        &self,
        user: &str,
        consistency: ReadConsistency,
    ) -> Result<Vec<StoreObject>, RegistryError> {
        self.list_by_prefix(ObjectKind::Draft, &format!("{user}/"), consistency)
            .await
    }

    /// Returns all users' drafts of a workflow, each with its username.
    pub async fn drafts_for(
        &self,
        workflow: &str,
    ) -> Result<Vec<(String, RegistryEntity)>, RegistryError> {
        let mut drafts = Vec::new();
        for (_, user) in self.users().await? {
            let key = draft_key(&user.username, workflow);
            if let Some(object) = self.store.get(&key, ReadConsistency::Local).await? {
                drafts.push((user.username, RegistryEntity::read(&object)?));
            }
        }
        Ok(drafts)
    }

    /// Saves a user's draft of a workflow, replacing any previous one.
    ///
    /// # Errors
    /// [`RegistryError::Limit`] if the user has too many drafts (I9), [`RegistryError::Missing`] if
    /// the user does not exist.
    pub async fn save_draft(
        &self,
        user: &str,
        workflow: &str,
        document: &Map<String, Value>,
    ) -> Result<Revision, RegistryError> {
        let key = draft_key(user, workflow);
        if self.object(&key).await?.is_none()
            && self.drafts_of(user, ReadConsistency::Latest).await?.len() >= DRAFTS_MAX
        {
            return Err(RegistryError::Limit {
                what: "drafts per user",
                limit: DRAFTS_MAX,
            });
        }
        let user_key = ObjectKey::new(ObjectKind::User, user);
        let transaction = StoreTransaction::new()
            .check(user_key.clone(), ObjectPrecondition::Present)
            .put(key, ObjectPrecondition::Any, encode(document));
        match self.commit(transaction).await {
            // Do not leave a draft behind for a user who was deleted concurrently.
            Err(RegistryError::Conflict { key, .. }) if key == user_key => {
                Err(RegistryError::Missing(key))
            }
            result => result,
        }
    }

    /// Deletes a user's draft of a workflow, if it exists.
    pub async fn delete_draft(
        &self,
        user: &str,
        workflow: &str,
    ) -> Result<Revision, RegistryError> {
        let transaction =
            StoreTransaction::new().delete(draft_key(user, workflow), ObjectPrecondition::Any);
        self.commit(transaction).await
    }
}
