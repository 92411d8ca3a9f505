//! Worker heartbeats: each worker maintains a document in the store that other nodes read.

use hermod_api::platform::DiskSpace;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, StoreOperation, StoreTransaction,
    registry::WorkerRecord,
};
use serde_json::{Map, Value, json};

use crate::{
    base::{
        assignment::ShardingStrategy,
        node_id::parse_hex,
        worker_record::{
            self, DISK, FIRST_RUN, LAST_SEEN, REMOTE, SHARD, SLOW_SYNC, STRAGGLER, UP_SINCE, millis,
        },
    },
    context::PlatformContext,
    documents::compatibility::SLOW_DISKS,
};

/// Builds the operation that records this worker's heartbeat or departure. Fields set by users,
/// notably `draining`, are preserved.
pub(crate) async fn heartbeat_operation(
    context: &PlatformContext,
    is_leaving: bool,
) -> Option<StoreOperation> {
    let key = ObjectKey::new(ObjectKind::Worker, context.guid.as_str());
    let existing = context.local_object(&key).await.ok()?;
    let mut document: Map<String, Value> = existing
        .as_ref()
        .and_then(|object| serde_json::from_slice(&object.document).ok())
        .unwrap_or_default();
    document.insert("id".to_owned(), context.guid.as_str().into());
    document.insert("name".to_owned(), context.name.as_str().into());
    document.insert("node".to_owned(), context.node_hex().into());
    let now_ms = context.store().now_ms();
    record_uptime(context, &mut document, now_ms);
    document.remove(LAST_SEEN);
    if !is_leaving {
        document.insert(LAST_SEEN.to_owned(), now_ms.into());
    }
    document.insert("mode".to_owned(), context.mode.as_str().into());
    document.insert("version".to_owned(), env!("CARGO_PKG_VERSION").into());
    match context.sharding {
        ShardingStrategy::Static(shard) => document.insert(SHARD.to_owned(), json!(shard)),
        ShardingStrategy::Live => document.remove(SHARD),
    };
    // Omit the disk space if it cannot be read.
    match context.log.space() {
        Ok(space) => document.insert(
            DISK.to_owned(),
            json!(DiskSpace {
                total_bytes: space.total_bytes,
                free_bytes: space.available_bytes
            }),
        ),
        Err(_) => document.remove(DISK),
    };
    match context.metadata.address() {
        Some(address) => document.insert("address".to_owned(), address.into()),
        None => document.remove("address"),
    };
    if context.metadata.is_remote() {
        document.insert(REMOTE.to_owned(), true.into());
    } else {
        document.remove(REMOTE);
    }
    if let Some(port) = context.metadata.http_port.get() {
        document.insert("port".to_owned(), (*port).into());
    }
    record_fitness(context, &mut document, now_ms);
    document.extend(context.labels.clone());
    let precondition = existing.map_or(ObjectPrecondition::Absent, |object| {
        ObjectPrecondition::Version(object.version)
    });
    let document = Value::Object(document).to_string();
    Some(StoreOperation::Commit(StoreTransaction::new().put(
        key,
        precondition,
        document,
    )))
}

/// Returns whether this worker leaves to others the workflows that they can run. Workers of earlier
/// releases would not take them.
fn is_straggler(context: &PlatformContext) -> bool {
    (context.metadata.fitness.own().is_straggler || context.vacancy.is_active())
        && context.compatibility.all_support(SLOW_DISKS)
}

/// Returns whether a worker is a straggler. Its heartbeat says so only once its slow copy of the
/// store has caught up, so what it has said directly counts too.
pub(crate) fn is_known_straggler(context: &PlatformContext, worker: &WorkerRecord) -> bool {
    let fitness = &context.metadata.fitness;
    let report = if worker.id == context.guid {
        Some(fitness.own())
    } else {
        worker
            .node
            .as_deref()
            .and_then(parse_hex)
            .and_then(|node| fitness.peers().remove(&node))
    };

    worker_record::is_straggler(worker)
        || (report.is_some_and(|report| report.is_straggler)
            && context.compatibility.all_support(SLOW_DISKS))
}

fn record_uptime(context: &PlatformContext, document: &mut Map<String, Value>, now_ms: u64) {
    let previous = |name: &str| document.get(name).and_then(Value::as_u64);
    let is_continuous =
        previous(LAST_SEEN).is_some_and(|last_seen_ms| now_ms < last_seen_ms + millis(context.ttl));
    let up_since_ms = previous(UP_SINCE)
        .filter(|_| is_continuous)
        .unwrap_or(now_ms);
    if previous(UP_SINCE).is_none() {
        document.insert(FIRST_RUN.to_owned(), true.into());
    } else if !is_continuous {
        document.remove(FIRST_RUN);
    }
    document.insert(UP_SINCE.to_owned(), up_since_ms.into());
}

fn record_fitness(context: &PlatformContext, document: &mut Map<String, Value>, now_ms: u64) {
    match context.metadata.fitness.own().slow_sync_ms() {
        Some(sync_ms) => document.insert(SLOW_SYNC.to_owned(), sync_ms.into()),
        None => document.remove(SLOW_SYNC),
    };

    document.remove(STRAGGLER);
    if is_straggler(context) {
        document.insert(STRAGGLER.to_owned(), true.into());
        // Like a worker that was down, it has to settle before its workflows return.
        document.insert(UP_SINCE.to_owned(), now_ms.into());
        document.remove(FIRST_RUN);
    }
}
