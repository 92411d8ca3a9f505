//! The sign of life of a worker: its document in the store, which other nodes look at.

use std::time::Duration;

use hermod_api::platform::DiskSpace;
use hermod_storage::{Expect, Key, Kind, Operation, Read, Transaction, registry::Worker};
use serde_json::{Map, Value, json};

use super::{
    assignment::{Division, Share},
    core::Core,
};

/// When a worker was last heard of, and since when without a gap, in its document.
pub(super) const SEEN: &str = "seen_ms";
pub(super) const SINCE: &str = "since_ms";

/// Whether it lives for the first time, in its document: who was never away does not flap.
const FIRST: &str = "first";

/// The room of the disk that holds its log, in its document.
const DISK: &str = "disk";

/// Its share, where workflows are divided by number, in its document.
const SHARE: &str = "share";

/// Whether a worker hangs on a node of the platform, in its document.
const AFAR: &str = "afar";

/// A worker that returned takes workflows from others when it has lived for so many leases.
const SETTLED_LEASES: u64 = 3;

/// Returns whether a worker is to be given workflows: heard of within the life of a lease, and not draining.
pub(super) fn is_live(worker: &Worker, now_ms: u64, ttl: Duration) -> bool {
    worker.takes_workflows(now_ms, millis(ttl))
}

/// Returns whether a worker has lived long enough to be given workflows that another one runs.
pub(super) fn is_settled(worker: &Worker, now_ms: u64, ttl: Duration) -> bool {
    let since = worker.more.get(SINCE).and_then(Value::as_u64);
    let is_first = worker.more.get(FIRST).and_then(Value::as_bool) == Some(true);
    is_first || since.is_none_or(|since| now_ms >= since + SETTLED_LEASES * millis(ttl))
}

/// Returns the room of a worker's disk, if it has said so.
pub(super) fn disk(worker: &Worker) -> Option<DiskSpace> {
    let disk = worker.more.get(DISK)?;
    serde_json::from_value(disk.clone()).ok()
}

/// Returns whether others reach a worker only through the node that it hangs on.
pub(super) fn is_afar(worker: &Worker) -> bool {
    worker.more.get(AFAR).and_then(Value::as_bool) == Some(true)
}

/// Returns a worker's share, where it takes workflows by number.
pub(super) fn share(worker: &Worker) -> Option<Share> {
    let share = worker.more.get(SHARE)?;
    serde_json::from_value(share.clone()).ok()
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis() as u64
}

/// What says that this worker lives, or that it leaves. Members that people set, `draining` above all, stay.
pub(super) async fn sign(core: &Core, leaves: bool) -> Option<Operation> {
    let key = Key::new(Kind::Worker, core.guid.as_str());
    let present = core.store().get(&key, Read::Local).await.ok()?;
    let mut document: Map<String, Value> = present
        .as_ref()
        .and_then(|object| serde_json::from_slice(&object.document).ok())
        .unwrap_or_default();
    document.insert("id".to_owned(), core.guid.as_str().into());
    document.insert("name".to_owned(), core.name.as_str().into());
    document.insert("node".to_owned(), core.node_hex().into());
    let now_ms = core.store().now_ms();
    let before = |name: &str| document.get(name).and_then(Value::as_u64);
    let is_unbroken = before(SEEN).is_some_and(|seen| now_ms < seen + millis(core.ttl));
    let since = before(SINCE).filter(|_| is_unbroken).unwrap_or(now_ms);
    if before(SINCE).is_none() {
        document.insert(FIRST.to_owned(), true.into());
    } else if !is_unbroken {
        document.remove(FIRST);
    }
    document.insert(SINCE.to_owned(), since.into());
    document.remove(SEEN);
    if !leaves {
        document.insert(SEEN.to_owned(), now_ms.into());
    }
    document.insert("mode".to_owned(), core.mode.as_str().into());
    document.insert("version".to_owned(), env!("CARGO_PKG_VERSION").into());
    match core.division {
        Division::Static(share) => document.insert(SHARE.to_owned(), json!(share)),
        Division::Live => document.remove(SHARE),
    };
    // Where it cannot be read, nothing is said of it.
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
    if core.metadata.is_afar() {
        document.insert(AFAR.to_owned(), true.into());
    } else {
        document.remove(AFAR);
    }
    if let Some(port) = core.metadata.http_port.get() {
        document.insert("port".to_owned(), (*port).into());
    }
    document.extend(core.labels.clone());
    let expect = present.map_or(Expect::Absent, |object| Expect::Version(object.version));
    let document = Value::Object(document).to_string();
    Some(Operation::Commit(
        Transaction::new().put(key, expect, document),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_new_has_a_share_at_once_and_who_returned_waits_three_leases() {
        let ttl = Duration::from_secs(10);
        let worker = |more: Value| {
            let mut document = json!({"id": "a", SINCE: 100_000});
            document
                .as_object_mut()
                .unwrap()
                .extend(more.as_object().unwrap().clone());
            serde_json::from_value::<Worker>(document).unwrap()
        };
        assert!(is_settled(&worker(json!({FIRST: true})), 100_000, ttl));
        assert!(!is_settled(&worker(json!({})), 129_999, ttl));
        assert!(is_settled(&worker(json!({})), 130_000, ttl));
    }
}
