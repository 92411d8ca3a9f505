//! Worker heartbeats: each worker maintains a document in the store that other nodes read.

use hermod_api::platform::DiskSpace;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, StoreOperation, StoreTransaction,
};
use serde_json::{Map, Value, json};

use crate::platform::{
    base::{
        assignment::ShardingStrategy,
        worker_record::{DISK, FIRST, REMOTE, SEEN, SHARE, SINCE, millis},
    },
    context::PlatformContext,
};

/// Builds the operation that records this worker's heartbeat or departure. Fields set by users,
/// notably `draining`, are preserved.
pub(crate) async fn heartbeat_operation(
    core: &PlatformContext,
    is_leaving: bool,
) -> Option<StoreOperation> {
    let key = ObjectKey::new(ObjectKind::Worker, core.guid.as_str());
    let existing = core.store().get(&key, ReadConsistency::Local).await.ok()?;
    let mut document: Map<String, Value> = existing
        .as_ref()
        .and_then(|object| serde_json::from_slice(&object.document).ok())
        .unwrap_or_default();
    document.insert("id".to_owned(), core.guid.as_str().into());
    document.insert("name".to_owned(), core.name.as_str().into());
    document.insert("node".to_owned(), core.node_hex().into());
    let now_ms = core.store().now_ms();
    let previous = |name: &str| document.get(name).and_then(Value::as_u64);
    let is_continuous = previous(SEEN).is_some_and(|seen| now_ms < seen + millis(core.ttl));
    let since = previous(SINCE).filter(|_| is_continuous).unwrap_or(now_ms);
    if previous(SINCE).is_none() {
        document.insert(FIRST.to_owned(), true.into());
    } else if !is_continuous {
        document.remove(FIRST);
    }
    document.insert(SINCE.to_owned(), since.into());
    document.remove(SEEN);
    if !is_leaving {
        document.insert(SEEN.to_owned(), now_ms.into());
    }
    document.insert("mode".to_owned(), core.mode.as_str().into());
    document.insert("version".to_owned(), env!("CARGO_PKG_VERSION").into());
    match core.sharding {
        ShardingStrategy::Static(share) => document.insert(SHARE.to_owned(), json!(share)),
        ShardingStrategy::Live => document.remove(SHARE),
    };
    // Omit the disk space if it cannot be read.
    match core.log.space() {
        Ok(space) => document.insert(
            DISK.to_owned(),
            json!(DiskSpace {
                total_bytes: space.total_bytes,
                free_bytes: space.available_bytes
            }),
        ),
        Err(_) => document.remove(DISK),
    };
    match core.metadata.address() {
        Some(address) => document.insert("address".to_owned(), address.into()),
        None => document.remove("address"),
    };
    if core.metadata.is_remote() {
        document.insert(REMOTE.to_owned(), true.into());
    } else {
        document.remove(REMOTE);
    }
    if let Some(port) = core.metadata.http_port.get() {
        document.insert("port".to_owned(), (*port).into());
    }
    document.extend(core.labels.clone());
    let expect = existing.map_or(ObjectPrecondition::Absent, |object| {
        ObjectPrecondition::Version(object.version)
    });
    let document = Value::Object(document).to_string();
    Some(StoreOperation::Commit(
        StoreTransaction::new().put(key, expect, document),
    ))
}
