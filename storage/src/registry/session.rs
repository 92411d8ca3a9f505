//! Sessions and API tokens. Only hashes of the credentials are stored.

use bytestring::ByteString;
use serde::{Deserialize, Serialize};

use super::{
    AccessRole, AuditAction, MetadataRegistry, RegistryError, SESSIONS_MAX, TOKENS_MAX, decode,
    decode_versioned, encode, with_document,
};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreObject,
    StoreTransaction,
};

/// A browser session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserSession {
    /// Creation time, in milliseconds since the Unix epoch.
    pub created_ms: u64,
    /// Time of last use, in milliseconds since the Unix epoch. Accurate to a few minutes.
    pub seen_ms: u64,
    /// Client address from which the session was opened.
    pub address: String,
}

/// An API token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiTokenRecord {
    /// Display name.
    pub name: String,
    /// The user who owns the token.
    pub user: String,
    /// The highest role that the token grants. It never exceeds the owner's role.
    pub role: AccessRole,
    /// Hex-encoded SHA-256 hash of the token.
    pub hash: String,
    /// Creation time, in milliseconds since the Unix epoch.
    pub created_ms: u64,
    /// Expiry time, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<u64>,
}

/// An API token with its scopes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScopedToken {
    /// The token.
    #[serde(flatten)]
    pub token: ApiTokenRecord,
    /// Areas of the platform that the token can access. Empty means all of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
}

impl From<ApiTokenRecord> for ScopedToken {
    fn from(token: ApiTokenRecord) -> Self {
        let scopes = Vec::new();
        Self { token, scopes }
    }
}

/// The one-time token used to create the first administrator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetupToken {
    /// Hex-encoded SHA-256 hash of the token.
    pub hash: String,
    /// Expiry time, in milliseconds since the Unix epoch.
    pub expires_ms: u64,
}

/// Returns the key under which the setup token is stored.
pub(super) fn setup_token_key() -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, ".setup")
}

fn session_key(user: &str, hash: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Session, format!("{user}/{hash}"))
}

impl MetadataRegistry {
    /// Returns the setup token.
    pub async fn setup_token(&self) -> Result<Option<SetupToken>, RegistryError> {
        self.latest_document(&setup_token_key()).await
    }

    /// Stores a new setup token. Replaces an expired token, or any token if `replace` is set.
    ///
    /// # Errors
    /// [`RegistryError::Conflict`] if an unexpired token exists; [`RegistryError::SetUp`] if setup
    /// is already complete.
    pub async fn offer_setup(
        &self,
        token: &SetupToken,
        replace: bool,
    ) -> Result<Revision, RegistryError> {
        if self.is_set_up().await? {
            return Err(RegistryError::SetUp);
        }
        let current = self
            .store
            .get(&setup_token_key(), ReadConsistency::Latest)
            .await?;
        let precondition = match &current {
            None => ObjectPrecondition::Absent,
            Some(object) => {
                let old: SetupToken = decode(object)?;
                if !replace && self.store.now_ms() < old.expires_ms {
                    return Err(RegistryError::Conflict {
                        key: setup_token_key(),
                        found: Some(object.version),
                    });
                }
                ObjectPrecondition::Version(object.version)
            }
        };
        self.commit(StoreTransaction::new().put(setup_token_key(), precondition, encode(token)))
            .await
    }

    /// Opens a session and evicts the user's least recently used sessions over the limit.
    ///
    /// A full audit log does not block logins, because users must be able to log in to prune it.
    pub async fn open_session(
        &self,
        user: &str,
        hash: &str,
        new_session: &UserSession,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        self.open_session_if((user, ObjectPrecondition::Any), hash, new_session, audit)
            .await
    }

    /// Opens a session if the account is still the version whose password was checked.
    ///
    /// # Errors
    /// [`RegistryError::Conflict`] if the account has changed since.
    pub async fn open_session_if(
        &self,
        (user, account): (&str, ObjectPrecondition),
        hash: &str,
        new_session: &UserSession,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let mut sessions: Vec<(StoreObject, UserSession)> = Vec::new();
        for object in self.user_sessions(user).await? {
            sessions.push(with_document(object)?);
        }
        sessions.sort_by_key(|(_, session)| std::cmp::Reverse(session.seen_ms));
        let mut transaction = StoreTransaction::new().put(
            session_key(user, hash),
            ObjectPrecondition::Absent,
            encode(new_session),
        );
        if account != ObjectPrecondition::Any {
            transaction = transaction.check(ObjectKey::new(ObjectKind::User, user), account);
        }
        // I9: the number of sessions per user is bounded.
        for (object, _) in sessions.into_iter().skip(SESSIONS_MAX - 1) {
            transaction = transaction.delete(object.key, ObjectPrecondition::Any);
        }
        let entry = audit.draft(&ObjectKey::new(ObjectKind::User, user));
        match self.commit(transaction.clone().record(entry)).await {
            Err(RegistryError::Full { what }) => {
                tracing::error!(%what, user, "login was not recorded because the audit log is full");
                self.commit(transaction).await
            }
            result => result,
        }
    }

    /// Revokes sessions that were opened while an account change was in flight. Later logins see
    /// the change.
    pub(super) async fn revoke_late_sessions(
        &self,
        user: &str,
        keep: &str,
    ) -> Result<(), RegistryError> {
        let kept_key = session_key(user, keep);
        let sessions = self.user_sessions(user).await?;
        if sessions.iter().any(|object| object.key != kept_key) {
            let transaction = self.with_sessions_deleted(StoreTransaction::new(), user, keep);
            self.commit(transaction.await?).await?;
        }
        Ok(())
    }

    /// Returns all sessions, each with its user and token hash.
    pub async fn sessions(&self) -> Result<Vec<(String, String, UserSession)>, RegistryError> {
        let objects = self.all(ObjectKind::Session).await?;
        let parts = objects.iter().filter_map(|object| {
            let (user, hash) = object.key.id.split_once('/')?;
            Some((object, user.to_owned(), hash.to_owned()))
        });
        parts
            .map(|(object, user, hash)| Ok((user, hash, decode(object)?)))
            .collect()
    }

    /// Returns a session and its object version.
    pub async fn session(
        &self,
        user: &str,
        hash: &str,
    ) -> Result<Option<(Revision, UserSession)>, RegistryError> {
        let object = self.object(&session_key(user, hash)).await?;
        object.as_ref().map(decode_versioned).transpose()
    }

    /// Updates a session's last-used time. A session that was closed concurrently stays closed.
    pub async fn touch_session(
        &self,
        user: &str,
        hash: &str,
        expected_version: Revision,
        session: &UserSession,
    ) -> Result<Revision, RegistryError> {
        let transaction = StoreTransaction::new().put(
            session_key(user, hash),
            ObjectPrecondition::Version(expected_version),
            encode(session),
        );
        self.commit(transaction).await
    }

    /// Closes one session.
    pub async fn close_session(
        &self,
        user: &str,
        hash: &str,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let transaction = StoreTransaction::new()
            .delete(session_key(user, hash), ObjectPrecondition::Any)
            .record(audit.draft(&ObjectKey::new(ObjectKind::User, user)));
        self.commit(transaction).await
    }

    /// Closes all of a user's sessions.
    pub async fn close_sessions(
        &self,
        user: &str,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let entry = audit.draft(&ObjectKey::new(ObjectKind::User, user));
        let transaction = StoreTransaction::new().record(entry);
        let transaction = self.with_sessions_deleted(transaction, user, "").await?;
        self.commit(transaction).await
    }

    /// Adds deletes for a user's sessions to `transaction`, except for the session with the hash
    /// `keep`.
    pub(super) async fn with_sessions_deleted(
        &self,
        mut transaction: StoreTransaction,
        user: &str,
        keep: &str,
    ) -> Result<StoreTransaction, RegistryError> {
        let kept_key = session_key(user, keep);
        for object in self.user_sessions(user).await? {
            if object.key != kept_key {
                transaction = transaction.delete(object.key, ObjectPrecondition::Any);
            }
        }
        Ok(transaction)
    }

    async fn user_sessions(&self, user: &str) -> Result<Vec<StoreObject>, RegistryError> {
        self.list_by_prefix(
            ObjectKind::Session,
            &format!("{user}/"),
            ReadConsistency::Latest,
        )
        .await
    }

    /// Stores an unscoped token under `id`.
    pub async fn add_token(
        &self,
        id: &str,
        token: &ApiTokenRecord,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        self.add_scoped_token(id, &token.clone().into(), audit)
            .await
    }

    /// Stores a scoped token under `id`.
    pub async fn add_scoped_token(
        &self,
        id: &str,
        scoped: &ScopedToken,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let tokens = self.tokens().await?;
        let user_tokens = tokens
            .iter()
            .filter(|(_, other)| other.user == scoped.token.user);
        // I9: the number of tokens per user is bounded.
        if user_tokens.count() >= TOKENS_MAX {
            return Err(RegistryError::Limit {
                what: "tokens per user",
                limit: TOKENS_MAX,
            });
        }
        let key = ObjectKey::new(ObjectKind::Token, id);
        let transaction = StoreTransaction::new()
            .put(key.clone(), ObjectPrecondition::Absent, encode(scoped))
            .record(audit.draft(&key));
        self.commit(transaction).await
    }

    /// Returns a token without its scopes, and its object version.
    pub async fn token(
        &self,
        id: &str,
    ) -> Result<Option<(Revision, ApiTokenRecord)>, RegistryError> {
        let scoped = self.scoped_token(id).await?;
        Ok(scoped.map(|(version, scoped)| (version, scoped.token)))
    }

    /// Returns a token and its object version.
    pub async fn scoped_token(
        &self,
        id: &str,
    ) -> Result<Option<(Revision, ScopedToken)>, RegistryError> {
        let object = self.object(&ObjectKey::new(ObjectKind::Token, id)).await?;
        object.as_ref().map(decode_versioned).transpose()
    }

    /// Returns all tokens with their ids, without their scopes.
    pub async fn tokens(&self) -> Result<Vec<(ByteString, ApiTokenRecord)>, RegistryError> {
        let scoped = self.scoped_tokens().await?.into_iter();
        Ok(scoped.map(|(id, scoped)| (id, scoped.token)).collect())
    }

    /// Returns all tokens with their ids.
    pub async fn scoped_tokens(&self) -> Result<Vec<(ByteString, ScopedToken)>, RegistryError> {
        let objects = self.all(ObjectKind::Token).await?;
        let decode_with_id = |object: &StoreObject| Ok((object.key.id.clone(), decode(object)?));
        objects.iter().map(decode_with_id).collect()
    }

    /// Revokes a token.
    pub async fn delete_token(
        &self,
        id: &str,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Token, id);
        let transaction = StoreTransaction::new()
            .delete(key.clone(), ObjectPrecondition::Present)
            .record(audit.draft(&key));
        match self.commit(transaction).await {
            Err(RegistryError::Conflict { key, found: None }) => Err(RegistryError::Missing(key)),
            result => result,
        }
    }
}
