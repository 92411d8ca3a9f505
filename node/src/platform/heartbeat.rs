//! Worker heartbeats: each worker maintains a document in the store that other nodes read.

use std::time::Duration;

use hermod_api::platform::DiskSpace;
use hermod_storage::{
    Kind, ObjectKey, ObjectPrecondition, ReadConsistency, StoreOperation, StoreTransaction,
    registry::WorkerRecord,
};
use serde_json::{Map, Value, json};

use super::{
    assignment::{ShardingStrategy, WorkerShard},
    context::PlatformContext,
};

/// Document fields for the last heartbeat and the start of the current uninterrupted uptime.
pub(super) const SEEN: &str = "seen_ms";
pub(super) const SINCE: &str = "since_ms";

/// Document field that marks a worker's first run. A worker that has never been down is not
/// flapping.
const FIRST: &str = "first";

/// Document field for the capacity of the disk that holds the worker's log.
const DISK: &str = "disk";

/// Document field for the worker's shard, under static sharding.
const SHARE: &str = "share";

/// Document field that marks a remote worker, connected through a platform node.
const REMOTE: &str = "afar";

/// A returning worker takes workflows from others only after it has been up for this many lease
/// TTLs.
const SETTLED_LEASES: u64 = 3;

/// Returns whether a worker is eligible for workflows: it sent a heartbeat within the lease TTL and
/// is not draining.
pub(super) fn is_live(worker: &WorkerRecord, now_ms: u64, ttl: Duration) -> bool {
    worker.takes_workflows(now_ms, millis(ttl))
}

/// Returns whether a worker has been up long enough to take over workflows from another.
pub(super) fn is_settled(worker: &WorkerRecord, now_ms: u64, ttl: Duration) -> bool {
    let since = worker.more.get(SINCE).and_then(Value::as_u64);
    let is_first = worker.more.get(FIRST).and_then(Value::as_bool) == Some(true);
    is_first || since.is_none_or(|since| now_ms >= since + SETTLED_LEASES * millis(ttl))
}

/// Returns a worker's disk space, if it has reported it.
pub(super) fn disk(worker: &WorkerRecord) -> Option<DiskSpace> {
    let disk = worker.more.get(DISK)?;
    serde_json::from_value(disk.clone()).ok()
}

/// Returns whether a worker is reachable only through its gateway node.
pub(super) fn is_remote(worker: &WorkerRecord) -> bool {
    worker.more.get(REMOTE).and_then(Value::as_bool) == Some(true)
}

/// Returns a worker's shard, if it uses static sharding.
pub(super) fn shard(worker: &WorkerRecord) -> Option<WorkerShard> {
    let share = worker.more.get(SHARE)?;
    serde_json::from_value(share.clone()).ok()
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis() as u64
}

/// Builds the operation that records this worker's heartbeat or departure. Fields set by users,
/// notably `draining`, are preserved.
pub(super) async fn heartbeat_operation(
    core: &PlatformContext,
    is_leaving: bool,
) -> Option<StoreOperation> {
    let key = ObjectKey::new(Kind::Worker, core.guid.as_str());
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_worker_settles_at_once_and_returning_worker_after_three_ttls() {
        let ttl = Duration::from_secs(10);
        let worker = |more: Value| {
            let mut document = json!({"id": "a", SINCE: 100_000});
            document
                .as_object_mut()
                .unwrap()
                .extend(more.as_object().unwrap().clone());
            serde_json::from_value::<WorkerRecord>(document).unwrap()
        };
        assert!(is_settled(&worker(json!({FIRST: true})), 100_000, ttl));
        assert!(!is_settled(&worker(json!({})), 129_999, ttl));
        assert!(is_settled(&worker(json!({})), 130_000, ttl));
    }
}
