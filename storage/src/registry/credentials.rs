//! Two-factor authentication and links to external identity providers.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{AuditAction, MetadataRegistry, RegistryError, User, decode, decode_versioned, encode};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreTransaction,
};

/// Prefix of the settings that link a user name to an [`ExternalIdentity`].
const IDENTITY_PREFIX: &str = ".identity/";

/// A user's time-based one-time password (TOTP) enrollment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SecondFactor {
    /// The encrypted TOTP secret.
    pub secret: Value,
    /// Whether the user has confirmed the enrollment. Until then, login does not require a code.
    pub active: bool,
    /// Time step of the last accepted code, which prevents a code from being reused.
    #[serde(default)]
    pub last_step: u64,
    /// Hashes of the single-use recovery codes.
    #[serde(default)]
    pub spare: Vec<String>,
}

/// A user's identity at an external identity provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalIdentity {
    /// The identity provider.
    pub issuer: String,
    /// The provider's permanent identifier for the user.
    pub subject: String,
}

/// Returns the key under which a user's second factor is stored.
pub fn second_factor_key(user: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!(".second-factor/{user}"))
}

/// Returns the key under which a user's external identity is stored.
pub(super) fn identity_key(user: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{IDENTITY_PREFIX}{user}"))
}

/// Adds deletes for a user's second factor and external identity to `transaction`.
pub(super) fn delete_credentials(transaction: StoreTransaction, user: &str) -> StoreTransaction {
    let transaction = transaction.delete(second_factor_key(user), ObjectPrecondition::Any);
    transaction.delete(identity_key(user), ObjectPrecondition::Any)
}

impl MetadataRegistry {
    /// Returns a user's second factor and its object version.
    pub async fn second_factor(
        &self,
        user: &str,
    ) -> Result<Option<(Revision, SecondFactor)>, RegistryError> {
        let object = self
            .store
            .get(&second_factor_key(user), ReadConsistency::Latest)
            .await?;
        object.as_ref().map(decode_versioned).transpose()
    }

    /// Saves a user's second factor. Without `audit`, no audit log entry is written, as when
    /// recording an accepted code.
    pub async fn save_second_factor(
        &self,
        user: &str,
        factor: &SecondFactor,
        precondition: ObjectPrecondition,
        audit: Option<&AuditAction>,
    ) -> Result<Revision, RegistryError> {
        let mut transaction =
            StoreTransaction::new().put(second_factor_key(user), precondition, encode(factor));
        if let Some(audit) = audit {
            transaction = transaction.record(audit.draft(&ObjectKey::new(ObjectKind::User, user)));
        }
        self.commit(transaction).await
    }

    /// Deletes a user's second factor.
    pub async fn delete_second_factor(
        &self,
        user: &str,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let transaction = StoreTransaction::new()
            .delete(second_factor_key(user), ObjectPrecondition::Any)
            .record(audit.draft(&ObjectKey::new(ObjectKind::User, user)));
        self.commit(transaction).await
    }

    /// Returns a user's external identity.
    pub async fn identity(&self, user: &str) -> Result<Option<ExternalIdentity>, RegistryError> {
        self.latest_document(&identity_key(user)).await
    }

    /// Returns the users linked to an identity, oldest first, each with the version of its object.
    ///
    /// There can be several: earlier releases created another account whenever the name changed at the provider.
    pub async fn users_with_identity(
        &self,
        identity: &ExternalIdentity,
    ) -> Result<Vec<(Revision, User)>, RegistryError> {
        let mut users = Vec::new();
        for link in self
            .list_by_prefix(
                ObjectKind::Setting,
                IDENTITY_PREFIX,
                ReadConsistency::Latest,
            )
            .await?
        {
            if decode::<ExternalIdentity>(&link)? == *identity {
                let name = link
                    .key
                    .id
                    .strip_prefix(IDENTITY_PREFIX)
                    .unwrap_or_default();
                let key = ObjectKey::new(ObjectKind::User, name);
                users.extend(self.store.get(&key, ReadConsistency::Latest).await?);
            }
        }
        users.sort_by_key(|user| user.created_ms);
        users.iter().map(decode_versioned).collect()
    }

    /// Creates a user together with the link to an identity.
    ///
    /// # Errors
    /// [`RegistryError::Conflict`] if the name is taken; the existing user keeps its own link, if it has one.
    pub async fn add_user_with_identity(
        &self,
        user: &User,
        identity: &ExternalIdentity,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::User, user.username.as_str());
        let transaction = StoreTransaction::new()
            .put(key.clone(), ObjectPrecondition::Absent, encode(user))
            .put(
                identity_key(&user.username),
                ObjectPrecondition::Any,
                encode(identity),
            )
            .record(audit.draft(&key));
        self.commit(transaction).await
    }

    /// Links a user to an external identity.
    pub async fn save_identity(
        &self,
        user: &str,
        identity: &ExternalIdentity,
    ) -> Result<Revision, RegistryError> {
        let key = identity_key(user);
        let transaction =
            StoreTransaction::new().put(key, ObjectPrecondition::Any, encode(identity));
        self.commit(transaction).await
    }
}
