//! Rotates the store encryption key of a running cluster.

use hermod_api::ErrorCode;
use hermod_host::{
    admin::audit_log::{AuditObject, LocalAuditLog},
    error::CommandError,
};
use hermod_model::control::KeyRotation;
use hermod_storage::internal::AuditKind;
use serde_json::{Value, json};

use super::PlatformControlHandler;
use crate::{
    base::{error::store_failure, worker_record},
    documents::compatibility::CLUSTER_BUFFER,
    metadata,
};

impl PlatformControlHandler {
    pub(super) async fn rotate_key(
        &self,
        audit_log: &LocalAuditLog<'_>,
    ) -> Result<Value, CommandError> {
        let context = &self.context;
        let reject = |reason: &str| {
            let message = format!("cannot rotate the key while the node is running: {reason}");
            Err(CommandError::new(ErrorCode::Store, message))
        };
        let Some(raft) = &context.metadata.raft else {
            return reject("the store is in a database. Stop all nodes that use it first");
        };
        let Some(key) = context.key.get() else {
            return reject("it has not joined a quorum yet");
        };
        if !context.compatibility.all_support(CLUSTER_BUFFER) {
            return reject("a member runs an older version. Upgrade it first");
        }
        let now_ms = context.store().now_ms();
        for (_, worker) in context.registry().workers().await.map_err(store_failure)? {
            if worker_record::is_remote(&worker) && worker.is_alive(now_ms) {
                return reject(&format!(
                    "remote worker `{}` receives the key only when it starts. Stop it first",
                    worker.id
                ));
            }
        }
        audit_log
            .record(AuditKind::StoreRekey, AuditObject::STORE, Value::Null)
            .await?;
        let secrets = metadata::rotate_key(raft, context.registry(), key).await?;
        Ok(json!(KeyRotation { secrets }))
    }
}
