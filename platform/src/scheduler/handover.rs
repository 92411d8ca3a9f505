//! Keeps the backlogs of file buffers in order across owners (I4).
//!
//! An owner that gives up a workflow with undelivered messages records its buffer stream in the
//! store before it releases the lease. The next owner accepts messages at once, but delivers none
//! until the previous owner has drained that stream and removed the record. With `failover: wait`
//! the record is written before the first message is accepted, so it also outlasts a crash.
//!
//! Once the previous owner knows which keys are left of its backlog, the record has them, and the
//! next owner delivers all others. If they are too many for a record, it asks the previous owner.
//!
//! If newer messages wait behind dead letters with the same key, the record also stays until the
//! previous owner has passed its dead letters on.

use std::{collections::HashSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_engine::{
    AcknowledgmentLevel, BufferBacklog, OwnerFenced, PositionReplica, Workflow, WorkflowPlan,
    internal::{BacklogKeys, OtherOwners},
};
use hermod_model::document::WorkflowRef;
use hermod_sdk::Position;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, OperationOutcome, ReadConsistency, StoreObject,
    StoreOperation, StoreTransaction, registry::RegistryError,
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{former_offsets, former_owners, plans::plans_since};
use crate::{
    base::node_id::parse_hex,
    cluster::{disk_reports::HANDOVER_PREFIX, members::is_member},
    context::{PlatformContext, workflow_lease_name},
    documents::compatibility::CLUSTER_BUFFER,
};

/// Timeout of one write to the store, and the delay before it is retried.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// I9: the most keys in a record.
const STORED_KEYS_MAX: usize = 4096;

/// How often an owner looks whether the older backlogs are delivered.
pub(super) const WAIT_INTERVAL: Duration = Duration::from_millis(250);

/// A buffer stream that must be delivered before any newer one of its workflow.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct HandoverRecord {
    pub(super) workflow: String,
    pub(super) stream: String,
    /// ID of the node that has the stream, in hexadecimal.
    pub(super) node: String,
    pub(super) node_name: String,
    /// Whether the next owner also waits for the node's dead letters.
    #[serde(default)]
    passes_on_dead_letters: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) keys: Option<BacklogKeys>,
    /// Whether the keys are known, but too many to be stored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_more_keys: bool,
    /// The version of the workflow that the node was running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    version: Option<u64>,
}

impl HandoverRecord {
    fn with_keys(self, keys: Option<BacklogKeys>) -> Self {
        let has_more_keys = keys.as_ref().is_some_and(|it| it.count() > STORED_KEYS_MAX);
        Self {
            keys: keys.filter(|_| !has_more_keys),
            has_more_keys,
            ..self
        }
    }
}

/// Lets a backlog that is being drained wait for the older ones, as a next owner does.
struct EarlierOwners {
    context: Arc<PlatformContext>,
    workflow: String,
}

#[async_trait]
impl PositionReplica for EarlierOwners {
    /// The position belongs to the current owner.
    async fn keep(&self, _: &Position) -> Result<(), OwnerFenced> {
        Ok(())
    }

    async fn wait_for_previous_owners(&self, stream: &str) {
        let older = || older_backlog(&self.context, &self.workflow, stream);
        while !matches!(older().await, Ok(None)) {
            sleep(WAIT_INTERVAL).await;
        }
    }

    async fn keys_of_previous_owners(&self, stream: &str) -> Option<BacklogKeys> {
        older_keys(&self.context, &self.workflow, stream).await
    }
}

/// Returns what the drain of a backlog must know of the other owners, or `None` if all of its keys must
/// still wait for older backlogs (I4).
pub(super) async fn other_owners(
    context: &Arc<PlatformContext>,
    backlog: &BufferBacklog,
) -> Result<Option<OtherOwners>, RegistryError> {
    let BufferBacklog {
        workflow, stream, ..
    } = backlog;
    let mut others = OtherOwners::default();

    if is_ordered(stream) && older_backlog(context, workflow, stream).await?.is_some() {
        if older_keys(context, workflow, stream).await.is_none() {
            return Ok(None);
        }
        others.earlier = Some(Arc::new(EarlierOwners {
            context: context.clone(),
            workflow: workflow.clone(),
        }));
    }
    Ok(Some(others))
}

/// Returns the versions that a backlog's workflow has had since it was handed over.
pub(super) async fn later_versions(
    context: &PlatformContext,
    backlog: &BufferBacklog,
) -> Vec<WorkflowPlan> {
    let workflow = &backlog.workflow;
    let versions = async {
        let mut records = read(context, Some(workflow)).await?.into_iter();
        let own = records.find(|(_, record)| record.stream == backlog.stream);
        match own.and_then(|(_, record)| record.version) {
            Some(version) => plans_since(context, workflow, version).await,
            None => Ok(Vec::new()),
        }
    };
    versions.await.unwrap_or_else(|error| {
        tracing::warn!(
            workflow, %error,
            "cannot read the versions since a handover; all keys may wait for its backlog"
        );
        Vec::new()
    })
}

/// Returns the key of the marker that declares a stream lost.
pub(crate) fn lost_marker_key(workflow: &str, stream: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Barred, format!("{workflow}/{stream}"))
}

fn record_key(workflow: &str, stream: &str) -> ObjectKey {
    let instance = stream.rsplit('/').next().unwrap_or(stream);
    ObjectKey::new(
        ObjectKind::Backlog,
        format!("{HANDOVER_PREFIX}{workflow}/{instance}"),
    )
}

/// Returns the epoch under which a buffer stream was created, which is the end of its name. Each
/// uninterrupted ownership has its own stream, so this orders their messages.
pub(super) fn first_epoch(stream: &str) -> Option<u64> {
    stream.rsplit_once('-')?.1.parse().ok()
}

/// Returns whether a stream has a place in the order of its workflow's backlogs. One that holds only
/// replayed dead letters does not.
fn is_ordered(stream: &str) -> bool {
    first_epoch(stream).is_some()
}

/// Returns whether a workflow document sets `buffer.failover` to `wait`.
pub(super) fn waits_after_crash(workflow: &Map<String, Value>) -> bool {
    let mode = WorkflowRef::from(workflow).buffer().failover();
    mode.is_some_and(|mode| mode.trim().eq_ignore_ascii_case("wait"))
}

/// Returns the records of one or all workflows.
pub(super) async fn read(
    context: &PlatformContext,
    workflow: Option<&str>,
) -> Result<Vec<(StoreObject, HandoverRecord)>, RegistryError> {
    let prefix = workflow.map_or_else(
        || HANDOVER_PREFIX.to_owned(),
        |id| format!("{HANDOVER_PREFIX}{id}/"),
    );
    let registry = context.registry();
    let objects = registry.list_by_prefix(ObjectKind::Backlog, &prefix, ReadConsistency::Local);
    let records = objects.await?.into_iter().filter_map(|object| {
        let record = serde_json::from_slice(&object.document).ok()?;
        Some((object, record))
    });
    Ok(records.collect())
}

/// Returns the records of one or all workflows, without those of streams that were declared lost or
/// whose node was removed.
async fn awaited(
    context: &PlatformContext,
    workflow: Option<&str>,
) -> Result<Vec<HandoverRecord>, RegistryError> {
    let records = read(context, workflow).await?;
    if records.is_empty() {
        return Ok(Vec::new());
    }
    let workers = context.registry().workers().await?;
    let mut awaited = Vec::new();
    for (_, record) in records {
        let mut workers = workers.iter().map(|(_, worker)| worker);
        let worker = workers.find(|worker| worker.node.as_deref() == Some(&*record.node));
        let lost_marker = lost_marker_key(&record.workflow, &record.stream);
        let lost_marker = context.local_object(&lost_marker);
        if lost_marker.await?.is_none() && worker.is_some_and(|worker| is_member(context, worker)) {
            awaited.push(record);
        }
    }
    Ok(awaited)
}

/// Returns the streams that next owners are waiting for, or would after a crash.
pub(super) async fn all_awaited(
    context: &PlatformContext,
) -> Result<Vec<HandoverRecord>, RegistryError> {
    awaited(context, None).await
}

/// Returns the oldest backlog that must be delivered before `stream`, if there is one.
pub(super) async fn older_backlog(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
) -> Result<Option<HandoverRecord>, RegistryError> {
    let older = older_backlogs(context, workflow, stream).await?.into_iter();
    Ok(older.min_by_key(|record| first_epoch(&record.stream)))
}

/// Returns the keys of all backlogs that must be delivered before `stream`, if they are known.
pub(super) async fn older_keys(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
) -> Option<BacklogKeys> {
    let mut all: Vec<BacklogKeys> = Vec::new();
    for record in older_backlogs(context, workflow, stream).await.ok()? {
        all.push(if record.has_more_keys {
            former_owners::ask_for_keys(context, &record).await?
        } else {
            record.keys?
        });
    }
    all.into_iter().reduce(|keys, more| keys.union(&more))
}

pub(super) async fn older_backlogs(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
) -> Result<Vec<HandoverRecord>, RegistryError> {
    // The name of a ring has no epoch. It is always the newest buffer.
    let epoch = first_epoch(stream).unwrap_or(u64::MAX);
    let mut records = awaited(context, Some(workflow)).await?;
    records.retain(|record| {
        record.stream != stream && first_epoch(&record.stream).unwrap_or(0) < epoch
    });
    Ok(records)
}

/// Updates the keys in the record of a backlog that is being drained. A failure only holds more keys.
pub(super) async fn record_keys(context: &PlatformContext, drain: &Workflow, stream: &str) {
    let keys = drain.backlog_keys().await;
    let mut records = read(context, Some(drain.id()))
        .await
        .unwrap_or_default()
        .into_iter();
    let Some((object, record)) = records.find(|(_, record)| record.stream == stream) else {
        return;
    };
    if record.passes_on_dead_letters || keys.is_none() {
        return;
    }
    let updated = record.clone().with_keys(keys);
    if updated == record {
        return;
    }

    let document = json!(updated).to_string();
    let transaction = StoreTransaction::new().put(
        object.key,
        ObjectPrecondition::Version(object.version),
        document,
    );
    drop(timeout(WRITE_TIMEOUT, context.registry().commit(transaction)).await);
}

/// Writes or removes the record of a workflow that has started on this node, depending on whether
/// its next owner is to wait after a crash.
pub(super) async fn record_start(
    context: &PlatformContext,
    workflow: &Workflow,
    version: u64,
    document: &Map<String, Value>,
    lease_lost: &CancellationToken,
) -> Result<(), String> {
    let is_awaited = waits_after_crash(document) && is_durable(workflow);
    update(context, workflow, version, is_awaited, None, lease_lost).await
}

/// Records whether a workflow that has stopped leaves a backlog. Must be called before its lease is
/// released.
pub(super) async fn record_stop(
    context: &PlatformContext,
    workflow: &Workflow,
    version: u64,
    lease_lost: &CancellationToken,
) {
    let status = workflow.status();
    let has_dead_letters = status.dead_letters.is_some_and(|count| count > 0);
    let is_awaited = (status.buffered > 0 && is_durable(workflow))
        || (has_dead_letters && passes_on_dead_letters(context, workflow));
    let keys = workflow.backlog_keys().await;
    if let Err(reason) = update(context, workflow, version, is_awaited, keys, lease_lost).await {
        tracing::warn!(
            workflow = %workflow.id(),
            reason,
            "cannot record the workflow's backlog in the metadata store; another owner may deliver \
             newer messages first"
        );
    }
}

/// A remote worker cannot call other nodes, and an older node cannot receive dead letters.
fn passes_on_dead_letters(context: &PlatformContext, workflow: &Workflow) -> bool {
    workflow.passes_on_dead_letters()
        && context.metadata.has_peers()
        && !context.metadata.is_remote()
        && context.compatibility.all_support(CLUSTER_BUFFER)
}

/// Returns whether an owner before the latest one has yet to pass on a workflow's dead letters.
pub(crate) async fn is_passing_on_dead_letters(
    context: &PlatformContext,
    workflow: &str,
) -> Result<bool, RegistryError> {
    let since = context.lease(workflow).await.map(|lease| lease.since);
    let records = awaited(context, Some(workflow)).await?;
    Ok(records
        .iter()
        .any(|record| record.passes_on_dead_letters && first_epoch(&record.stream) < since))
}

/// Returns the node that is waiting for this node's dead letters of a workflow, once their turn has
/// come: the node with the next backlog, or else the owner.
pub(super) async fn dead_letter_successor(
    context: &PlatformContext,
    workflow: &str,
) -> Result<Option<u64>, RegistryError> {
    let mut records = awaited(context, Some(workflow)).await?;
    records.sort_by_key(|record| first_epoch(&record.stream));
    let is_own = |record: &&HandoverRecord| record.node == context.node_hex();
    let oldest = records.first().filter(is_own);
    let Some(oldest) = oldest.filter(|record| record.passes_on_dead_letters) else {
        return Ok(None);
    };
    // The rest of the backlog may add dead letters.
    let mut backlogs = context.engine.backlogs().into_iter();
    if backlogs.any(|backlog| backlog.stream == oldest.stream) {
        return Ok(None);
    }
    let next = next_holder(context, oldest, &records).await;
    Ok(next.filter(|node| *node != context.owner.node))
}

/// Returns the node with the backlog that follows `record`, or else the owner. `records` are the
/// awaited records of its workflow.
async fn next_holder(
    context: &PlatformContext,
    record: &HandoverRecord,
    records: &[HandoverRecord],
) -> Option<u64> {
    let epoch_of = |record: &&HandoverRecord| first_epoch(&record.stream);
    let later = records
        .iter()
        .filter(|other| epoch_of(other) > epoch_of(&record));
    if let Some(next) = later.min_by_key(epoch_of) {
        return parse_hex(&next.node);
    }
    context.owner_node(&record.workflow).await
}

/// At level `delivered`, the next owner gets the backlog from the source again.
fn is_durable(workflow: &Workflow) -> bool {
    workflow.plan().acknowledge == AcknowledgmentLevel::Durable
}

/// Writes or removes the record of a workflow's buffer in this node's log. Retries for as long as
/// the lease is held.
async fn update(
    context: &PlatformContext,
    workflow: &Workflow,
    version: u64,
    is_awaited: bool,
    keys: Option<BacklogKeys>,
    lease_lost: &CancellationToken,
) -> Result<(), String> {
    let id = &**workflow.id();
    let has_no_record = async || {
        read(context, Some(id))
            .await
            .is_ok_and(|all| all.is_empty())
    };
    if workflow.plan().uses_cluster_buffer() || (!is_awaited && has_no_record().await) {
        return Ok(());
    }
    let mut backlogs = context.engine.backlogs().into_iter();
    let Some(backlog) = backlogs.find(|backlog| backlog.scope == id) else {
        return Ok(());
    };
    let key = record_key(id, &backlog.stream);
    let transaction = StoreTransaction::new().guard(workflow_lease_name(id), workflow.epoch());
    let transaction = if is_awaited {
        let passes_on_dead_letters = passes_on_dead_letters(context, workflow);
        let record = HandoverRecord {
            workflow: backlog.workflow,
            stream: backlog.stream,
            node: context.node_hex(),
            node_name: context.name.clone(),
            passes_on_dead_letters,
            keys: None,
            has_more_keys: false,
            version: Some(version),
        };
        // A dead letter holds its key too.
        let record = record.with_keys(keys.filter(|_| !passes_on_dead_letters));
        transaction.put(key, ObjectPrecondition::Any, json!(record).to_string())
    } else {
        transaction.delete(key, ObjectPrecondition::Any)
    };
    while !lease_lost.is_cancelled() {
        let operation = StoreOperation::Commit(transaction.clone());
        if let Ok(Ok(mut outcomes)) =
            timeout(WRITE_TIMEOUT, context.store().submit(vec![operation])).await
        {
            return match outcomes.pop() {
                Some(OperationOutcome::Refused(rejection)) => Err(rejection.to_string()),
                _ => Ok(()),
            };
        }
        sleep(RETRY_DELAY).await;
    }
    Err("the lease was lost".to_owned())
}

/// Removes the records of this node's streams that are delivered or gone, and returns the streams
/// of the remaining ones. `active` are the workflows that are running or starting on this node.
pub(super) async fn release_delivered(
    context: &PlatformContext,
    active: &HashSet<String>,
) -> Result<HashSet<String>, RegistryError> {
    let (mut records, node) = (read(context, None).await?, context.node_hex());
    records.retain(|(_, record)| record.node == node);
    if records.is_empty() {
        return Ok(HashSet::new());
    }
    let is_in_use = |backlog: &BufferBacklog| {
        backlog.messages() > 0 || (!backlog.is_orphaned() && active.contains(&backlog.workflow))
    };
    let in_use = context.engine.backlogs().into_iter().filter(is_in_use);
    let mut in_use: HashSet<String> = in_use.map(|backlog| backlog.stream).collect();
    for (_, record) in &records {
        if owes_dead_letters(context, record).await? {
            in_use.insert(record.stream.clone());
        }
    }

    // I17: a next owner takes the removal of a record to mean that the buffer's commits are reported.
    let streams = records.iter().map(|(_, record)| &*record.stream);
    let delivered: Vec<&str> = streams.filter(|it| !in_use.contains(*it)).collect();
    if !delivered.is_empty() {
        in_use.extend(former_offsets::report_delivered(context, &delivered).await);
    }

    let (remaining, delivered): (Vec<_>, Vec<_>) = records
        .into_iter()
        .partition(|(_, record)| in_use.contains(&record.stream));
    let removals = delivered.into_iter().map(|(object, _)| {
        let unchanged = ObjectPrecondition::Version(object.version);
        StoreOperation::Commit(StoreTransaction::new().delete(object.key, unchanged))
    });
    let removals: Vec<_> = removals.take(REMOVALS_MAX).collect();
    if !removals.is_empty()
        && let Ok(submitted) = timeout(WRITE_TIMEOUT, context.store().submit(removals)).await
    {
        submitted?;
    }
    let streams = remaining.into_iter().map(|(_, record)| record.stream);
    Ok(streams.collect())
}

/// Returns whether this node has dead letters to pass on, or may yet receive some.
async fn owes_dead_letters(
    context: &PlatformContext,
    record: &HandoverRecord,
) -> Result<bool, RegistryError> {
    if !record.passes_on_dead_letters {
        return Ok(false);
    }
    let older = older_backlog(context, &record.workflow, &record.stream).await?;
    if older.is_some() {
        return Ok(true);
    }
    if !context.engine.has_local_dead_letters(&record.workflow) {
        return Ok(false);
    }
    // The workflow may have returned to this node, with backlogs of other nodes in between.
    let records = awaited(context, Some(&record.workflow)).await?;
    Ok(next_holder(context, record, &records).await != Some(context.owner.node))
}

/// Maximum number of records removed at a time. The next call removes the rest.
const REMOVALS_MAX: usize = 500;

/// Returns the name of the lease under which an orphaned backlog is drained.
pub(crate) fn drain_lease(stream: &str) -> String {
    format!("drain/{stream}")
}
