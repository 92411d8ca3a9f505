//! User accounts.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{
    AuditAction, MetadataRegistry, RegistryError, credentials, decode, decode_versioned, encode,
    session, unchanged, with_document,
};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreObject,
    StoreTransaction,
};

/// A user's role. Each role includes the permissions of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AccessRole {
    /// Has read-only access.
    Viewer,
    /// Can modify workflows, sources and sinks.
    Editor,
    /// Has full access.
    Administrator,
}

impl AccessRole {
    /// All roles, from least to most privileged.
    pub const ALL: [Self; 3] = [Self::Viewer, Self::Editor, Self::Administrator];

    /// Returns the role's name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "Viewer",
            Self::Editor => "Editor",
            Self::Administrator => "Administrator",
        }
    }
}

impl fmt::Display for AccessRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A password hash in PHC string format. Redacted in debug output (I10).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PasswordHash(String);

impl PasswordHash {
    /// Wraps a PHC string.
    pub fn new(phc: impl Into<String>) -> Self {
        Self(phc.into())
    }

    /// Returns the PHC string, for verifying a password.
    pub fn phc(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[redacted]")
    }
}

/// A user account. Its ID is the username.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// The login name, in lowercase.
    pub username: String,
    /// The user's display name.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub full_name: String,
    /// The user's email address.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub email: String,
    /// The user's role.
    pub role: AccessRole,
    /// Whether the user is blocked from logging in.
    #[serde(default)]
    pub disabled: bool,
    /// The hash of the user's password.
    pub password: PasswordHash,
    /// When the password was last changed, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub password_changed_ms: u64,
}

impl User {
    /// Returns whether the user is an enabled administrator.
    pub fn is_active_administrator(&self) -> bool {
        self.role == AccessRole::Administrator && !self.disabled
    }

    /// Returns whether a string is a valid username. Usernames appear in cookies and IDs, so few
    /// characters are allowed.
    pub fn is_valid_name(text: &str) -> bool {
        let is_allowed = |byte: u8| {
            byte.is_ascii_lowercase()
                || byte.is_ascii_digit()
                || matches!(byte, b'.' | b'_' | b'-' | b'@')
        };
        (1..=64).contains(&text.len())
            && text.bytes().all(is_allowed)
            && text.bytes().any(|byte| byte.is_ascii_alphanumeric())
    }
}

/// What [`MetadataRegistry::recover_administrator`] did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AdministratorRecovery {
    /// No user had the name, so an administrator was created.
    Created,
    /// The administrator's password was reset.
    Reset,
}

/// Key of the marker object that is written when the first administrator is created and whenever
/// one is removed.
pub(super) fn administrators_marker() -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, ".administrators")
}

impl MetadataRegistry {
    /// Returns a user and the version of their object.
    pub async fn user(&self, username: &str) -> Result<Option<(Revision, User)>, RegistryError> {
        let object = self
            .object(&ObjectKey::new(ObjectKind::User, username))
            .await?;
        object.as_ref().map(decode_versioned).transpose()
    }

    /// Returns all users, ordered by name.
    pub async fn users(&self) -> Result<Vec<(StoreObject, User)>, RegistryError> {
        let objects = self.all(ObjectKind::User).await?;
        objects.into_iter().map(with_document).collect()
    }

    /// Returns whether the first administrator has been created.
    pub async fn is_set_up(&self) -> Result<bool, RegistryError> {
        Ok(self.object(&administrators_marker()).await?.is_some())
    }

    /// Creates the first administrator and consumes the setup token, if any.
    ///
    /// # Errors
    /// [`RegistryError::SetUp`] if one has already been created, even under concurrent attempts.
    pub async fn create_first_administrator(
        &self,
        user: &User,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::User, user.username.as_str());
        let transaction = StoreTransaction::new()
            .put(administrators_marker(), ObjectPrecondition::Absent, "{}")
            .put(key.clone(), ObjectPrecondition::Absent, encode(user))
            .delete(session::setup_token_key(), ObjectPrecondition::Any)
            .record(audit.draft(&key));
        match self.commit(transaction).await {
            Err(RegistryError::Conflict { .. }) => Err(RegistryError::SetUp),
            result => result,
        }
    }

    /// Adds a user.
    pub async fn add_user(
        &self,
        user: &User,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::User, user.username.as_str());
        let transaction = StoreTransaction::new()
            .put(key.clone(), ObjectPrecondition::Absent, encode(user))
            // An interrupted sign-in on an earlier release may have left a stale link to this
            // username.
            .delete(
                credentials::identity_key(&user.username),
                ObjectPrecondition::Any,
            )
            .record(audit.draft(&key));
        self.commit(transaction).await
    }

    /// Restores access for an administrator: sets the password, enables the account, removes its second factor and
    /// revokes its sessions, all in one transaction. Creates the administrator if no user has the name.
    ///
    /// # Errors
    /// [`RegistryError::Denied`] if the user has another role: a password reset never promotes anybody.
    pub async fn recover_administrator(
        &self,
        username: &str,
        password: PasswordHash,
        audit: &AuditAction,
    ) -> Result<AdministratorRecovery, RegistryError> {
        let key = ObjectKey::new(ObjectKind::User, username);
        let mut user = User {
            username: username.to_owned(),
            full_name: String::new(),
            email: String::new(),
            role: AccessRole::Administrator,
            disabled: false,
            password,
            password_changed_ms: self.store.now_ms(),
        };
        let existing = self.store.get(&key, ReadConsistency::Latest).await?;
        let (outcome, transaction) = if let Some(existing) = existing {
            let previous: User = decode(&existing)?;
            if previous.role != AccessRole::Administrator {
                let reason = format!(
                    "user `{username}` has the role {}. Name an administrator, or an unused name to create one",
                    previous.role
                );
                return Err(RegistryError::Denied { reason });
            }
            (user.full_name, user.email) = (previous.full_name, previous.email);
            let transaction = StoreTransaction::new()
                .put(
                    key.clone(),
                    ObjectPrecondition::Version(existing.version),
                    encode(&user),
                )
                .delete(
                    credentials::second_factor_key(username),
                    ObjectPrecondition::Any,
                );
            let transaction = self
                .with_sessions_deleted(transaction, username, "")
                .await?;
            (AdministratorRecovery::Reset, transaction)
        } else {
            let transaction = StoreTransaction::new()
                .put(key.clone(), ObjectPrecondition::Absent, encode(&user))
                .put(administrators_marker(), ObjectPrecondition::Any, "{}")
                .delete(session::setup_token_key(), ObjectPrecondition::Any);
            let transaction = credentials::delete_credentials(transaction, username);
            (AdministratorRecovery::Created, transaction)
        };
        let created = outcome == AdministratorRecovery::Created;
        let entry = audit.clone().with("created", created).draft(&key);
        match self.commit(transaction.clone().record(entry)).await {
            // Only an administrator can trim a full audit log, so a full log must not lock the last
            // one out.
            Err(RegistryError::Full { what }) => {
                tracing::error!(%what, user = username, "the audit log is full; recovering an administrator without an entry");
                self.commit(transaction).await
            }
            result => result,
        }?;
        self.revoke_late_sessions(username, "").await?;
        Ok(outcome)
    }

    /// Updates a user. The last administrator cannot be demoted or disabled.
    ///
    /// `keep` names the only session to keep. `None` keeps all sessions, and an empty string keeps
    /// none.
    pub async fn save_user(
        &self,
        user: &User,
        expected_version: Revision,
        keep: Option<&str>,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::User, user.username.as_str());
        let mut transaction = StoreTransaction::new()
            .put(
                key.clone(),
                ObjectPrecondition::Version(expected_version),
                encode(user),
            )
            .record(audit.draft(&key));
        if !user.is_active_administrator() {
            transaction = self
                .guard_last_administrator(transaction, &user.username)
                .await?;
        }
        if let Some(keep) = keep {
            transaction = self
                .with_sessions_deleted(transaction, &user.username, keep)
                .await?;
        }
        let revision = self.commit_user(&user.username, transaction).await?;
        if let Some(keep) = keep {
            self.revoke_late_sessions(&user.username, keep).await?;
        }
        Ok(revision)
    }

    /// Deletes a user with their sessions, tokens, drafts and favorites. The last administrator
    /// cannot be deleted.
    pub async fn delete_user(
        &self,
        username: &str,
        expected_version: Revision,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::User, username);
        let transaction = StoreTransaction::new()
            .delete(key.clone(), ObjectPrecondition::Version(expected_version))
            .record(audit.draft(&key));
        let transaction = credentials::delete_credentials(transaction, username);
        let transaction = self.guard_last_administrator(transaction, username).await?;
        let mut transaction = self
            .with_sessions_deleted(transaction, username, "")
            .await?;
        for (id, token) in self.tokens().await? {
            if token.user == username {
                transaction = transaction.delete(
                    ObjectKey::new(ObjectKind::Token, id),
                    ObjectPrecondition::Any,
                );
            }
        }
        transaction = transaction.delete(super::favourite::key(username), ObjectPrecondition::Any);
        for draft in self.drafts_of(username, ReadConsistency::Latest).await? {
            transaction = transaction.delete(draft.key, ObjectPrecondition::Any);
        }
        let revision = self.commit_user(username, transaction).await?;
        self.revoke_late_sessions(username, "").await?;
        Ok(revision)
    }

    /// Ensures that an administrator remains, even if two remove each other concurrently.
    async fn guard_last_administrator(
        &self,
        transaction: StoreTransaction,
        username: &str,
    ) -> Result<StoreTransaction, RegistryError> {
        let marker = self
            .store
            .get(&administrators_marker(), ReadConsistency::Latest)
            .await?;
        let mut other_administrators = 0;
        let mut is_administrator = false;
        for object in self
            .list_by_prefix(ObjectKind::User, "", ReadConsistency::Latest)
            .await?
        {
            let user: User = decode(&object)?;
            if user.is_active_administrator() {
                is_administrator |= user.username == username;
                other_administrators += usize::from(user.username != username);
            }
        }
        if !is_administrator {
            return Ok(transaction);
        }
        if other_administrators == 0 {
            let user = username.to_owned();
            return Err(RegistryError::LastAdministrator { user });
        }
        let precondition = unchanged(marker.as_ref());
        Ok(transaction.put(administrators_marker(), precondition, "{}"))
    }

    async fn commit_user(
        &self,
        username: &str,
        transaction: StoreTransaction,
    ) -> Result<Revision, RegistryError> {
        match self.commit(transaction).await {
            Err(RegistryError::Conflict { key, .. }) if key.kind != ObjectKind::User => Err(
                RegistryError::Contended(ObjectKey::new(ObjectKind::User, username)),
            ),
            result => result,
        }
    }
}
