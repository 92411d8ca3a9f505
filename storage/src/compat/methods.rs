//! Former names of public methods. Each forwards to the method that replaced it.

use std::{error::Error, path::Path, sync::Arc};

use serde_json::Value;

use crate::{
    EncryptionError, MetadataState, RaftRepairError, RaftStore, Revision, StoreError, StoreKey,
    channel::{NodeTlsIdentity, PeerDialer, RpcConnectionPool},
    registry::{AuditAction, MetadataRegistry, RegistryError, User, WorkerRecord},
};

#[doc(hidden)]
impl RpcConnectionPool {
    #[deprecated(note = "NEW=with_dialer")]
    pub fn dialled_by(identity: &NodeTlsIdentity, dial: Arc<dyn PeerDialer>) -> Self {
        Self::with_dialer(identity, dial)
    }
}

#[doc(hidden)]
impl StoreKey {
    #[deprecated(note = "NEW=encrypt")]
    pub fn seal(&self, context: &str, plaintext: &[u8]) -> Result<String, EncryptionError> {
        self.encrypt(context, plaintext)
    }

    #[deprecated(note = "NEW=encrypt_at")]
    pub fn seal_at<P: AsRef<str>>(
        &self,
        document: &mut Value,
        pointers: impl IntoIterator<Item = P>,
        context: &str,
    ) -> Result<usize, EncryptionError> {
        self.encrypt_at(document, pointers, context)
    }

    #[deprecated(note = "NEW=decrypt_all")]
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
    #[deprecated(note = "NEW=with_source")]
    #[must_use]
    pub fn because(self, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        self.with_source(source)
    }
}

#[doc(hidden)]
impl RaftStore {
    #[deprecated(note = "NEW=bootstrap")]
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
    #[deprecated(note = "NEW=trim_audit_log")]
    pub async fn trim_journal(
        &self,
        first: u64,
        audit: &AuditAction,
    ) -> Result<u64, RegistryError> {
        self.trim_audit_log(first, audit).await
    }

    #[deprecated(note = "NEW=create_first_administrator")]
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
    #[deprecated(note = "NEW=is_active_administrator")]
    pub fn administers(&self) -> bool {
        self.is_active_administrator()
    }
}

#[doc(hidden)]
impl WorkerRecord {
    #[deprecated(note = "NEW=accepts_workflows")]
    pub fn takes_workflows(&self, now_ms: u64, ttl_ms: u64) -> bool {
        self.accepts_workflows(now_ms, ttl_ms)
    }
}
