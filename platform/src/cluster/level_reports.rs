//! Members publish their compatibility level to each other through the store.

use std::time::Duration;

use hermod_engine::internal::GatedFormat;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, Revision, StoreObject, StoreTransaction,
    internal::allow_audit_reserve, registry::WorkerRecord,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::peers;
use crate::{
    base::node_id::hex,
    context::PlatformContext,
    documents::compatibility::{
        AUDIT_RESERVE, BLOCKS, FIRST, KEPT_DEAD_LETTERS, NEWEST, OutdatedMember, PACKED_KEYS,
        PARKED_INPUTS, PARKING, POSITION_PAGES, QUEUE_JOURNAL, REPORT_POLL_INTERVAL, SNAPSHOT_ENDS,
    },
};

/// Key prefix of the reports; the member ID follows. Older versions treat these keys as internal
/// settings and ignore them.
const PREFIX: &str = ".reads/";

/// Interval between checks of the members.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long startup waits for members that have not reported yet. Members starting at the same time
/// report soon.
const STARTUP_WAIT: Duration = Duration::from_secs(3);

/// The same for a node that is about to provision workflow files, because a file that a member
/// might not support is skipped until the next reload.
const PROVISIONING_WAIT: Duration = Duration::from_secs(20);

/// A member's compatibility report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct LevelReport {
    level: u32,
    /// The version that wrote the report. After a downgrade, the member supports less than it
    /// reported.
    version: String,
}

/// Publishes this node's level and loads those of the others. If the store is unreachable, this is
/// retried later.
pub(crate) async fn init(context: &PlatformContext, will_provision: bool) {
    let wait = if will_provision {
        PROVISIONING_WAIT
    } else {
        STARTUP_WAIT
    };
    let deadline = Instant::now() + wait;
    // Publish on every start, to supersede whatever another version wrote on this node in between.
    let mut is_published = false;
    loop {
        is_published = is_published || publish(context).await;
        let is_certain = refresh(context).await;
        if is_certain || Instant::now() >= deadline {
            return;
        }
        sleep(POLL_INTERVAL / 10).await;
    }
}

/// Tracks members as they join, leave and are upgraded.
pub(crate) async fn follow(context: &PlatformContext, stop: CancellationToken) {
    loop {
        let interval = if context.compatibility.is_awaiting_report() {
            REPORT_POLL_INTERVAL
        } else {
            POLL_INTERVAL
        };
        tokio::select! {
            () = sleep(interval) => {}
            () = stop.cancelled() => return,
        }
        // The store may have been unreachable at startup.
        if let Ok(None) = context.local_object(&own_key(context)).await {
            publish(context).await;
        }
        refresh(context).await;
    }
}

fn own_key(context: &PlatformContext) -> ObjectKey {
    ObjectKey::new(
        ObjectKind::Setting,
        format!("{PREFIX}{}", context.node_hex()),
    )
}

/// Publishes this node's level, and returns whether the write succeeded.
async fn publish(context: &PlatformContext) -> bool {
    let report = LevelReport {
        level: NEWEST,
        version: env!("CARGO_PKG_VERSION").to_owned(),
    };
    let report = json!(report).to_string();
    let transaction =
        StoreTransaction::new().put(own_key(context), ObjectPrecondition::Any, report);
    let committed = context.registry().commit(transaction).await;
    if let Err(error) = &committed {
        tracing::debug!(%error, "cannot publish this node's compatibility level; retrying");
    }
    committed.is_ok()
}

/// Refreshes the levels of all members. Returns whether each has reported one or is known to run an
/// older version.
async fn refresh(context: &PlatformContext) -> bool {
    let reports = context.local_settings(PREFIX);
    let (Ok(reports), Ok(workers)) = (reports.await, context.registry().workers().await) else {
        return false;
    };
    let mut is_certain = true;
    let mut outdated = Vec::new();
    for peer in peers::all(context).await {
        let id = hex(peer.id);
        let reported = reports
            .iter()
            .find(|object| object.key.id.strip_prefix(PREFIX) == Some(&*id));
        let report_revision = reported.map(|object| object.version);
        let reported = reported.and_then(|object| serde_json::from_slice(&object.document).ok());
        let version = version_since(&workers, &id, report_revision);
        let (level, is_confirmed) = level(reported.as_ref(), version.as_deref());
        is_certain &= is_confirmed;
        if level < NEWEST {
            outdated.push(OutdatedMember {
                name: peer.name,
                level,
                version,
            });
        }
    }
    context.compatibility.update(outdated);
    allow_audit_reserve(
        context.registry(),
        context.compatibility.all_support(AUDIT_RESERVE),
    );
    allow_formats(&context.engine, |level| {
        context.compatibility.all_support(level)
    });
    is_certain
}

/// Lets the engine write only the formats whose levels all members support.
pub(crate) fn allow_formats(engine: &hermod_engine::Engine, all_support: impl Fn(u32) -> bool) {
    hermod_engine::internal::allow_formats(engine, |format| {
        all_support(match format {
            GatedFormat::Blocks => BLOCKS,
            GatedFormat::PositionPages => POSITION_PAGES,
            GatedFormat::DeferredTruncates => SNAPSHOT_ENDS,
            GatedFormat::Parking => PARKING,
            GatedFormat::ParkedInputs => PARKED_INPUTS,
            GatedFormat::KeptDeadLetters => KEPT_DEAD_LETTERS,
            GatedFormat::PackedKeys => PACKED_KEYS,
            GatedFormat::QueueJournal => QUEUE_JOURNAL,
        })
    });
}

/// Returns a member's level and whether it is certain, given its report and the version it runs.
fn level(reported: Option<&LevelReport>, version: Option<&str>) -> (u32, bool) {
    match (reported, version) {
        (Some(report), Some(version)) if report.version != version => (FIRST, false),
        (Some(report), _) => (report.level, true),
        (None, version) => (FIRST, version.is_some()),
    }
}

/// Returns the version that a node has run since its report. Older worker records say nothing about
/// the binary that wrote the report: the node may have used another worker ID, or may no longer run
/// workflows.
fn version_since(
    workers: &[(StoreObject, WorkerRecord)],
    node: &str,
    report_revision: Option<Revision>,
) -> Option<String> {
    let node_workers = workers.iter().filter(|(object, worker)| {
        worker.node.as_deref() == Some(node) && Some(object.version) > report_revision
    });
    let (_, latest) = node_workers.max_by_key(|(object, _)| object.version)?;
    let version = latest.more.get("version").and_then(Value::as_str);
    version.map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trusts_report_only_from_running_version() {
        let report = LevelReport {
            level: 2,
            version: "0.2.0".to_owned(),
        };
        assert_eq!(level(Some(&report), Some("0.2.0")), (2, true));
        assert_eq!(
            level(Some(&report), None),
            (2, true),
            "the node runs no workflows"
        );
        assert_eq!(
            level(Some(&report), Some("0.1.0")).0,
            1,
            "the node was rolled back"
        );
        assert_eq!(level(None, Some("0.1.0")), (1, true));
        assert_eq!(
            level(None, None),
            (1, false),
            "the node may not have reported yet"
        );
    }

    #[test]
    fn ignores_worker_records_older_than_report() {
        let worker = |id: &str, revision: u64, version: &str| {
            let object = StoreObject {
                key: ObjectKey::new(ObjectKind::Worker, id),
                version: Revision(revision),
                created_ms: 0,
                changed_ms: 0,
                document: Vec::new().into(),
            };
            let more = json!({"version": version});
            let worker = WorkerRecord {
                node: Some("a".to_owned()),
                more: more.as_object().cloned().unwrap(),
                ..WorkerRecord::default()
            };
            (object, worker)
        };
        // The node once ran an older version under another worker ID.
        let workers = [worker("old", 5, "0.1.0"), worker("new", 9, "0.2.0")];
        let version_after = |report_revision: Option<u64>| {
            version_since(&workers, "a", report_revision.map(Revision))
        };
        assert_eq!(version_after(Some(7)).as_deref(), Some("0.2.0"));
        assert_eq!(version_after(None).as_deref(), Some("0.2.0"));
        assert_eq!(version_after(Some(9)), None, "the node runs no workflows");
        assert_eq!(version_since(&workers, "b", None), None);
        let downgraded = [worker("new", 12, "0.1.0")];
        let found = version_since(&downgraded, "a", Some(Revision(9)));
        assert_eq!(found.as_deref(), Some("0.1.0"));
    }
}
