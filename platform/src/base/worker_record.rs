//! The fields that heartbeats write to a worker's document, and how to read them.

use std::time::Duration;

use hermod_api::platform::DiskSpace;
use hermod_storage::registry::WorkerRecord;
use serde_json::Value;

use super::assignment::WorkerShard;

/// Document fields for the last heartbeat and the start of the current uninterrupted uptime.
pub(crate) const LAST_SEEN: &str = "seen_ms";
pub(crate) const UP_SINCE: &str = "since_ms";

/// Document field that marks a worker's first run. A worker that has never been down is not
/// flapping.
pub(crate) const FIRST_RUN: &str = "first";

/// Document field for the capacity of the disk that holds the worker's log.
pub(crate) const DISK: &str = "disk";

/// Document field for the worker's shard, under static sharding.
pub(crate) const SHARD: &str = "share";

/// Document field that marks a remote worker, connected through a platform node.
pub(crate) const REMOTE: &str = "afar";

/// Document field for how long the worker's syncs take, while they are slow.
pub(crate) const SLOW_SYNC: &str = "slow_sync_ms";

/// Document field that marks a worker whose disk is much slower than the others, or that is about
/// to be removed.
pub(crate) const STRAGGLER: &str = "straggler";

/// A returning worker takes workflows from others only after it has been up for this many lease
/// TTLs.
const SETTLED_LEASES: u64 = 3;

/// Returns the name of the lease on a worker ID.
pub(crate) fn worker_lease(worker: &str) -> String {
    format!("worker/{worker}")
}

/// Returns whether a worker is eligible for workflows: it sent a heartbeat within the lease TTL and
/// is not draining.
pub(crate) fn is_live(worker: &WorkerRecord, now_ms: u64, ttl: Duration) -> bool {
    worker.accepts_workflows(now_ms, millis(ttl))
}

/// Returns whether a worker has been up long enough to take over workflows from another.
pub(crate) fn is_settled(worker: &WorkerRecord, now_ms: u64, ttl: Duration) -> bool {
    let up_since_ms = worker.more.get(UP_SINCE).and_then(Value::as_u64);
    let is_first = worker.more.get(FIRST_RUN).and_then(Value::as_bool) == Some(true);
    is_first
        || up_since_ms
            .is_none_or(|up_since_ms| now_ms >= up_since_ms + SETTLED_LEASES * millis(ttl))
}

/// Returns whether a worker leaves to others the workflows that they can run.
pub(crate) fn is_straggler(worker: &WorkerRecord) -> bool {
    worker.more.contains_key(STRAGGLER)
}

/// Returns a worker's disk space, if it has reported it.
pub(crate) fn disk(worker: &WorkerRecord) -> Option<DiskSpace> {
    let disk = worker.more.get(DISK)?;
    serde_json::from_value(disk.clone()).ok()
}

/// Returns whether a worker is reachable only through its gateway node.
pub(crate) fn is_remote(worker: &WorkerRecord) -> bool {
    worker.more.get(REMOTE).and_then(Value::as_bool) == Some(true)
}

/// Returns a worker's shard, if it uses static sharding.
pub(crate) fn shard(worker: &WorkerRecord) -> Option<WorkerShard> {
    let shard = worker.more.get(SHARD)?;
    serde_json::from_value(shard.clone()).ok()
}

pub(crate) fn millis(duration: Duration) -> u64 {
    duration.as_millis() as u64
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn new_worker_settles_at_once_and_returning_worker_after_three_ttls() {
        let ttl = Duration::from_secs(10);
        let worker = |extra_fields: Value| {
            let mut document = json!({"id": "a", UP_SINCE: 100_000});
            document
                .as_object_mut()
                .unwrap()
                .extend(extra_fields.as_object().unwrap().clone());
            serde_json::from_value::<WorkerRecord>(document).unwrap()
        };
        assert!(is_settled(&worker(json!({FIRST_RUN: true})), 100_000, ttl));
        assert!(!is_settled(&worker(json!({})), 129_999, ttl));
        assert!(is_settled(&worker(json!({})), 130_000, ttl));
    }
}
