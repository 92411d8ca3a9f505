//! Former names of public methods. Each forwards to the method that replaced it.

use std::{error::Error, path::Path, sync::Arc};

use serde_json::Value;

use crate::{
    EncryptionError, MetadataState, ObjectKind, RaftRepairError, RaftRepairReport, RaftStore,
    ReadConsistency, Revision, StoreError, StoreKey, StoreObject,
    channel::{NodeTlsIdentity, PeerDialer, RpcAuthorizer, RpcConnectionPool, RpcRelay, RpcRouter},
    registry::{AuditAction, MetadataRegistry, RegistryError, User, WorkerRecord},
};

#[doc(hidden)]
impl RpcConnectionPool {
    pub fn dialled_by(identity: &NodeTlsIdentity, dial: Arc<dyn PeerDialer>) -> Self {
        Self::with_dialer(identity, dial)
    }
}

#[doc(hidden)]
impl StoreKey {
    pub fn seal(&self, context: &str, plaintext: &[u8]) -> Result<String, EncryptionError> {
        self.encrypt(context, plaintext)
    }

    pub fn seal_at<P: AsRef<str>>(
        &self,
        document: &mut Value,
        pointers: impl IntoIterator<Item = P>,
        context: &str,
    ) -> Result<usize, EncryptionError> {
        self.encrypt_at(document, pointers, context)
    }

    pub fn unseal_all(
        &self,
        document: &mut Value,
        context: &str,
    ) -> Result<usize, EncryptionError> {
        self.decrypt_all(document, context)
    }
}

#[doc(hidden)]
impl StoreError {
    #[must_use]
    pub fn because(self, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        self.with_source(source)
    }
}

#[doc(hidden)]
impl RaftStore {
    pub async fn repair_as_only(
        from: &Path,
        to: &Path,
    ) -> Result<RaftRepairReport, RaftRepairError> {
        Self::repair_as_sole_member(from, to).await
    }

    pub async fn found(
        to: &Path,
        (name, node): (&str, Option<u64>),
        state: &MetadataState,
    ) -> Result<(), RaftRepairError> {
        Self::bootstrap(to, (name, node), state).await
    }
}

#[doc(hidden)]
impl MetadataRegistry {
    pub async fn below(
        &self,
        kind: ObjectKind,
        prefix: &str,
        consistency: ReadConsistency,
    ) -> Result<Vec<StoreObject>, RegistryError> {
        self.list_by_prefix(kind, prefix, consistency).await
    }

    pub async fn trim_journal(
        &self,
        first: u64,
        audit: &AuditAction,
    ) -> Result<u64, RegistryError> {
        self.trim_audit_log(first, audit).await
    }

    pub async fn make_first_administrator(
        &self,
        user: &User,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        self.create_first_administrator(user, audit).await
    }
}

#[doc(hidden)]
impl User {
    pub fn administers(&self) -> bool {
        self.is_active_administrator()
    }
}

#[doc(hidden)]
impl WorkerRecord {
    pub fn takes_workflows(&self, now_ms: u64, ttl_ms: u64) -> bool {
        self.accepts_workflows(now_ms, ttl_ms)
    }
}

#[doc(hidden)]
impl RpcRouter {
    pub fn admit_by(&self, authorizer: Arc<dyn RpcAuthorizer>) {
        self.set_authorizer(authorizer);
    }

    pub fn relay_by(&self, relay: Arc<dyn RpcRelay>) {
        self.set_relay(relay);
    }
}
