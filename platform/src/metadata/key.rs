//! The store encryption key (I10). It is generated once, identified in the store by its
//! fingerprint, and kept by every node.

pub(crate) mod rotation;

use std::{path::Path, sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{AccessPolicy, ErrorCode};
use hermod_host::{config::NodeConfig, error::CommandError};
use hermod_sdk::Secret;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, RaftStore, ReadConsistency, StoreKey,
    StoreTransaction,
    channel::{RpcChannel, RpcHandler, RpcRequest, RpcTopic},
    registry,
};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use self::rotation::KeyRecord;
use super::NodeMetadata;

/// Name of the key file.
pub(super) const FILE: &str = "store.key";

/// The setting that holds the fingerprint.
pub(super) const SETTING: &str = ".store-key";

/// Delay between attempts to reach the store or a member.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Timeout for fetching the key from a member.
const FETCH_TIMEOUT: Duration = Duration::from_secs(2);

/// Obtains the key from the configuration, the data directory or another member, or generates one
/// if the store has none yet.
pub(super) async fn obtain(
    metadata: &NodeMetadata,
    config: &NodeConfig,
    directory: &Path,
    stop: &CancellationToken,
) -> Result<StoreKey, CommandError> {
    let path = directory.join(FILE);
    let mut local = LocalStoreKey {
        key: load_local(config, directory)?,
        is_fresh: false,
        is_configured: config.store_key.is_some(),
    };
    loop {
        match try_obtain(metadata, &mut local, &path).await {
            Ok(Some(key)) => {
                serve(metadata, &key);
                rotation::follow(metadata, &key, directory, local.is_configured);
                return Ok(key);
            }
            Ok(None) => {}
            Err(ObtainKeyError::Fatal(failure)) => return Err(failure),
            Err(ObtainKeyError::Retryable(reason)) => {
                tracing::debug!(reason, "the store encryption key is not available yet");
            }
        }
        tokio::select! {
            () = tokio::time::sleep(RETRY_DELAY) => {}
            () = stop.cancelled() => {
                return Err(CommandError::new(ErrorCode::Store, "stopped before the store encryption key was available"));
            }
        }
    }
}

/// Returns the key from this node's configuration or data directory.
pub(super) fn load_local(
    config: &NodeConfig,
    directory: &Path,
) -> Result<Option<StoreKey>, CommandError> {
    match &config.store_key {
        Some(text) => configured_key(text).map(Some),
        None => StoreKey::load(&directory.join(FILE)).map_err(super::store_error),
    }
}

/// Parses the key from the configuration, resolving a reference if needed.
fn configured_key(text: &Secret) -> Result<StoreKey, CommandError> {
    let invalid = |error: &dyn std::fmt::Display| {
        CommandError::new(ErrorCode::Configuration, format!("`store_key`: {error}"))
    };
    let text = text.resolve().map_err(|error| invalid(&error))?;
    StoreKey::from_text(&text).map_err(|error| invalid(&error))
}

/// The key that this node currently has.
struct LocalStoreKey {
    key: Option<StoreKey>,
    /// Whether this start generated it, so that nothing is encrypted with it yet.
    is_fresh: bool,
    /// Whether it comes from `store_key`, so that the node cannot replace it.
    is_configured: bool,
}

enum ObtainKeyError {
    /// A transient failure.
    Retryable(String),
    Fatal(CommandError),
}

impl From<registry::RegistryError> for ObtainKeyError {
    fn from(error: registry::RegistryError) -> Self {
        match error {
            registry::RegistryError::Damaged { .. } => {
                Self::Fatal(CommandError::new(ErrorCode::Store, error.to_string()))
            }
            error => Self::Retryable(error.to_string()),
        }
    }
}

async fn try_obtain(
    metadata: &NodeMetadata,
    local: &mut LocalStoreKey,
    path: &Path,
) -> Result<Option<StoreKey>, ObtainKeyError> {
    let setting = ObjectKey::new(ObjectKind::Setting, SETTING);
    let object = metadata.store.get(&setting, ReadConsistency::Latest).await;
    let object = object.map_err(|error| ObtainKeyError::Retryable(error.to_string()))?;
    let record = object.as_ref().map(KeyRecord::read).transpose();
    let record = record.map_err(ObtainKeyError::Fatal)?;
    if let Some(record) = &record {
        catch_up(metadata, record, local, path).await?;
    }
    let expected = record.as_ref().map(|record| record.fingerprint.clone());
    let key = resolve(metadata, expected, local, path).await?;
    let with_history = |key| match &record {
        Some(record) => record.with_previous_keys(&key),
        None => Ok(key),
    };
    key.map(with_history)
        .transpose()
        .map_err(ObtainKeyError::Fatal)
}

/// Switches to the store's key if it was rotated while this node was stopped.
async fn catch_up(
    metadata: &NodeMetadata,
    record: &KeyRecord,
    local: &mut LocalStoreKey,
    path: &Path,
) -> Result<(), ObtainKeyError> {
    let is_outdated = local
        .key
        .as_ref()
        .is_some_and(|key| record.has_replaced(key));
    if !is_outdated || local.is_configured {
        return Ok(());
    }
    let key = match rotation::load_next(path, &record.fingerprint) {
        Some(key) => key,
        None => fetch(metadata, &record.fingerprint).await?,
    };
    rotation::activate(&key, path).map_err(ObtainKeyError::Fatal)?;
    local.key = Some(key);
    Ok(())
}

/// Returns the key with the expected fingerprint, or sets the key of a store that has none.
async fn resolve(
    metadata: &NodeMetadata,
    expected: Option<String>,
    local: &mut LocalStoreKey,
    path: &Path,
) -> Result<Option<StoreKey>, ObtainKeyError> {
    let setting = ObjectKey::new(ObjectKind::Setting, SETTING);
    match (expected, local.key.clone()) {
        (Some(expected), Some(key)) if expected == key.fingerprint() => Ok(Some(key)),
        (Some(_), Some(_)) if local.is_fresh => {
            // Another member won the race to set the key.
            std::fs::remove_file(path).map_err(|error| {
                let message = format!("`{}`: {error}", path.display());
                ObtainKeyError::Fatal(CommandError::new(ErrorCode::Store, message))
            })?;
            local.key = None;
            Ok(None)
        }
        (Some(expected), Some(key)) => {
            let message = format!(
                "this node's key has fingerprint {}, but the store's secrets are encrypted with {expected}",
                key.fingerprint()
            );
            Err(ObtainKeyError::Fatal(CommandError::new(
                ErrorCode::StoreMismatch,
                message,
            )))
        }
        (Some(expected), None) if metadata.is_remote() => {
            let key = metadata
                .platform_key()
                .await
                .map_err(ObtainKeyError::Retryable)?;
            if key.fingerprint() == expected {
                return Ok(Some(key));
            }
            Err(ObtainKeyError::Retryable(
                "the platform returned a different key".to_owned(),
            ))
        }
        (Some(expected), None) => {
            let key = fetch(metadata, &expected).await?;
            key.save(path)
                .map_err(|error| ObtainKeyError::Fatal(super::store_error(error)))?;
            Ok(Some(key))
        }
        (None, key) => {
            // Persist the key before the store records it, so that nothing is ever encrypted with a
            // key that could be lost.
            let key = if let Some(key) = key {
                key
            } else {
                let generated = StoreKey::load_or_create(path);
                let generated =
                    generated.map_err(|error| ObtainKeyError::Fatal(super::store_error(error)))?;
                local.key = Some(generated.clone());
                local.is_fresh = true;
                generated
            };
            let document = json!({"fingerprint": key.fingerprint()}).to_string();
            // I10: a new installation is restricted from its first transaction. An upgraded one
            // never reaches this point.
            let policy = json!({"value": AccessPolicy::default().to_value()}).to_string();
            let policy_key = ObjectKey::new(ObjectKind::Setting, AccessPolicy::SETTING);
            let transaction = StoreTransaction::new()
                .put(setting, ObjectPrecondition::Absent, document)
                .put(policy_key, ObjectPrecondition::Any, policy);
            match metadata.registry.commit(transaction).await {
                Ok(_) => Ok(Some(key)),
                // The next attempt shows whose key won, as it does when the outcome of the write is
                // unknown.
                Err(registry::RegistryError::Conflict { .. }) => Ok(None),
                Err(error) => Err(error.into()),
            }
        }
    }
}

/// Fetches the key from the other members.
async fn fetch(metadata: &NodeMetadata, expected: &str) -> Result<StoreKey, ObtainKeyError> {
    let Some(raft) = &metadata.raft else {
        let message = "the store's secrets are encrypted with a key that this node does not have. Copy \
         `store.key` from another node or set `store_key`";
        return Err(ObtainKeyError::Fatal(CommandError::new(
            ErrorCode::StoreMismatch,
            message,
        )));
    };
    let key = fetch_from_members(raft, &*metadata.channel, expected).await;
    key.ok_or_else(|| ObtainKeyError::Retryable("no member returned the key".to_owned()))
}

/// Asks each of the other members for the key with a fingerprint.
async fn fetch_from_members(
    raft: &RaftStore,
    channel: &dyn RpcChannel,
    expected: &str,
) -> Option<StoreKey> {
    let status = raft.status();
    for member in status
        .members
        .iter()
        .filter(|member| member.id != status.id)
    {
        let call = RpcRequest {
            cluster: status.cluster,
            from: status.id,
            to: member.id,
            topic: RpcTopic::StoreKey,
            body: expected.to_owned().into(),
        };
        let response = channel.call(&member.address, call, FETCH_TIMEOUT).await;
        let key = response
            .ok()
            .and_then(|body| StoreKey::from_bytes(&body).ok());
        if let Some(key) = key.filter(|key| key.fingerprint() == expected) {
            return Some(key);
        }
    }
    None
}

/// Serves the key to members that do not have it.
struct StoreKeyHandler(StoreKey);

#[async_trait]
impl RpcHandler for StoreKeyHandler {
    async fn handle(&self, call: RpcRequest, _: Duration) -> Result<Bytes, String> {
        // Older versions name no fingerprint.
        let requested = self.0.find(&String::from_utf8_lossy(&call.body));
        let key = requested.unwrap_or_else(|| self.0.current());
        Ok(Bytes::copy_from_slice(key.expose()))
    }
}

fn serve(metadata: &NodeMetadata, key: &StoreKey) {
    // With a shared database, an operator has to provide the key to every node.
    if metadata.raft.is_some() {
        let router = &metadata.router;
        router.route(
            &[RpcTopic::StoreKey],
            Arc::new(StoreKeyHandler(key.clone())),
        );
    }
}
