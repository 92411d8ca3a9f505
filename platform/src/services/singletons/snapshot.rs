//! Builds the cluster snapshot that alert rules are evaluated against.

use std::{collections::BTreeMap, time::UNIX_EPOCH};

use hermod_alerts::{
    BlockedConnector, BufferObservation, NodeObservation, PlatformSnapshot, SlotRetention,
    StoreObservation, TableObservation, WorkflowAlertStatus, WorkflowObservation,
};
use hermod_api::platform::{
    BufferGroupState, ConnectorOutageStatus, WorkflowState,
    extended::{ExtendedSourceState, ExtendedWorkflowStatus},
};
use hermod_sdk::ErrorCause;
use hermod_storage::{limits::ENTRIES_MAX, registry};
use serde_json::Value;

use super::vitals::{PREFIX, STALE_AFTER_MS, VitalsReport};
use crate::{
    cluster::{members, status},
    context::PlatformContext,
    documents::compatibility::{
        CLUSTER_BUFFER, INTEGRITY_ALERTS, QUEUE_JOURNAL, SLOW_DISKS, STORE_ALERTS, TABLE_STATUS,
        TARGET_LOSSES,
    },
    scheduler::{backlogs, cluster_status},
};

/// A node counts as up if it was heard from within this many milliseconds.
const UNRESPONSIVE_AFTER_MS: u64 = 10_000;

/// A queue counts as dropping messages for this many milliseconds after it last did.
const DROPPING_FOR_MS: u64 = 300_000;

/// Takes a snapshot of all workflows and nodes, of the tables that have diverged, and of the causes
/// of the workflows' problems.
pub(super) async fn take(
    context: &PlatformContext,
) -> Result<
    (
        PlatformSnapshot,
        TableObservation,
        std::collections::HashMap<String, ErrorCause>,
    ),
    registry::RegistryError,
> {
    let mut statuses = cluster_status::reported(context, None).await;
    cluster_status::explain_unassigned(context, &mut statuses, None).await;
    let mut tables = TableObservation::default();
    // An older member cannot read this kind of alert.
    if context.compatibility.all_support(TABLE_STATUS) {
        let reported = statuses.values();
        let diverged = reported.filter_map(|reported| diverged_tables(&reported.status));
        tables.diverged.extend(diverged);
    }
    if context.compatibility.all_support(TARGET_LOSSES) {
        let losses = statuses
            .values()
            .filter_map(|reported| target_losses(&reported.status));
        tables.target_losses.extend(losses);
    }
    if context.compatibility.all_support(QUEUE_JOURNAL) {
        let now_ms = context.store().now_ms();
        let drops =
            (statuses.values()).filter_map(|reported| queue_drops(&reported.status, now_ms));
        tables.queue_drops.extend(drops);
    }
    let causes = statuses
        .values()
        .filter_map(|reported| {
            Some((
                reported.status.workflow.clone(),
                reported.status.main_cause()?,
            ))
        })
        .collect();
    let workflows = statuses.into_values();
    let workflows = workflows.map(|reported| workflow_snapshot(reported.status));
    let mut snapshot = PlatformSnapshot {
        now_ms: context.store().now_ms(),
        workflows: workflows.collect(),
        nodes: nodes(context).await?,
    };
    to_store_time(&mut snapshot);
    Ok((snapshot, tables, causes))
}

/// Returns a workflow's ID and names its diverged tables, unless a user has stopped it.
fn diverged_tables(status: &ExtendedWorkflowStatus) -> Option<(String, String)> {
    let source = status.source.as_ref()?;
    let tables = source.more.tables.as_ref()?.describe_divergence()?;
    (status.state != WorkflowState::Stopped).then(|| (status.workflow.clone(), tables))
}

/// Returns a workflow's ID and describes the open losses of its targets, unless a user has stopped it.
fn target_losses(status: &ExtendedWorkflowStatus) -> Option<(String, String)> {
    let losses: Vec<String> = status
        .open_target_losses()
        .map(|(sink, loss)| format!("at sink `{sink}`, {loss}"))
        .collect();
    let is_reported = !losses.is_empty() && status.state != WorkflowState::Stopped;
    is_reported.then(|| (status.workflow.clone(), losses.join("; ")))
}

/// Returns a workflow's ID and describes what its queues have dropped, if any has done so recently.
fn queue_drops(status: &ExtendedWorkflowStatus, now_ms: u64) -> Option<(String, String)> {
    let drops: Vec<String> = (status.sinks.iter())
        .filter_map(|sink| Some((&sink.id, sink.more.queue?)))
        .filter(|(_, queue)| {
            queue
                .dropped_ms
                .is_some_and(|at| now_ms < at + DROPPING_FOR_MS)
        })
        .map(|(sink, queue)| {
            format!(
                "sink `{sink}` has dropped {} of its messages before a worker deleted them",
                queue.dropped
            )
        })
        .collect();
    (!drops.is_empty()).then(|| (status.workflow.clone(), drops.join("; ")))
}

/// Describes the problems of the buffer groups, and the orphaned backlogs of active workflows.
pub(super) async fn buffers(context: &PlatformContext) -> BufferObservation {
    let mut observation = BufferObservation::default();
    for group in context.cluster_buffer.observed() {
        if !group.is_available() {
            observation.unavailable.push(group.to_string());
        } else if group.state == BufferGroupState::UnderReplicated {
            observation.under_replicated.push(group.to_string());
        }
    }
    // An older member cannot read this kind of alert.
    if !context.compatibility.all_support(CLUSTER_BUFFER) {
        return observation;
    }
    if context.compatibility.all_support(INTEGRITY_ALERTS) {
        observe_nodes(context, &mut observation).await;
    }
    observation.orphaned = backlogs::stranded_messages(context)
        .await
        .unwrap_or_default();
    observation
}

pub(super) fn store(context: &PlatformContext, nodes: &BufferObservation) -> StoreObservation {
    let mut observation = StoreObservation::default();
    if !context.compatibility.all_support(STORE_ALERTS) {
        return observation;
    }

    let store = context.store();
    observation.audit_percent = store.health().entries * 100 / ENTRIES_MAX;
    // A node whose own clock is wrong has another alert.
    if !nodes.skewed_clocks.contains_key(&context.name) {
        let system_s = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        observation.clock_ahead_s = (store.now_ms() / 1_000).saturating_sub(system_s);
    }
    observation
}

async fn observe_nodes(context: &PlatformContext, observation: &mut BufferObservation) {
    for conflict in context.cluster_buffer.conflicts().await {
        // A node's alert describes one conflict at a time.
        let text = conflict.to_string();
        observation.conflicts.entry(conflict.node).or_insert(text);
    }
    for (node, skew_ms) in status::skewed_clocks(context).await {
        let text = status::describe_clock_skew(&node, skew_ms);
        observation.skewed_clocks.insert(node, text);
    }

    if context.compatibility.all_support(SLOW_DISKS) {
        for (node, sync_ms) in status::slow_syncs(context).await {
            let text = status::describe_slow_syncs(&node, sync_ms);
            observation.slow_disks.insert(node, text);
        }
    }
}

/// Converts the times that workflows report from the system clock to store time, which stays ahead
/// after the system clocks have been set back.
fn to_store_time(snapshot: &mut PlatformSnapshot) {
    let system_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
    let ahead_ms = snapshot.now_ms.saturating_sub(system_ms);
    for workflow in &mut snapshot.workflows {
        let outages = workflow
            .blocked
            .iter_mut()
            .map(|blocked| &mut blocked.since_ms);
        for time_ms in outages.chain(&mut workflow.oldest_ms) {
            *time_ms += ahead_ms;
        }
    }
}

fn workflow_snapshot(status: ExtendedWorkflowStatus) -> WorkflowObservation {
    let reason = status.reason.clone().unwrap_or_default();
    let health = match status.state {
        WorkflowState::Failed => WorkflowAlertStatus::Failed(reason),
        WorkflowState::Waiting | WorkflowState::Probing | WorkflowState::Unknown => {
            WorkflowAlertStatus::Waits(reason)
        }
        WorkflowState::Running
        | WorkflowState::Draining
        | WorkflowState::Stopped
        | WorkflowState::Completed => WorkflowAlertStatus::Well,
    };
    // Problems left over from before a workflow stopped are irrelevant.
    let has_ended = matches!(
        status.state,
        WorkflowState::Stopped | WorkflowState::Completed
    );
    let source = status.source.as_ref().filter(|_| !has_ended);
    let sinks = status.sinks.iter().filter(|_| !has_ended);
    let problems = source.map(|source| ("source", &source.id, &source.trouble));
    let problems = problems
        .into_iter()
        .chain(sinks.clone().map(|sink| ("sink", &sink.id, &sink.trouble)));
    let waiting = sinks.filter(|sink| sink.backlog > 0);
    let system_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
    let lagging_since_ms = status
        .lag()
        .filter(|_| !has_ended)
        .map(|lag| system_ms.saturating_sub(lag.age_ms));
    WorkflowObservation {
        blocked: problems.filter_map(blocked).collect(),
        // An older owner and a failed workflow report no lag.
        oldest_ms: waiting
            .filter_map(|sink| {
                let blocked_since_ms = sink.trouble.as_ref().map(|outage| outage.blocked_since_ms);
                sink.oldest_ms.or(blocked_since_ms)
            })
            .chain(lagging_since_ms)
            .min(),
        slots: source.map_or_default(slots),
        id: status.workflow,
        standing: health,
        dead_letters: status.dead_letters,
    }
}

fn blocked(
    (direction, id, problem): (&str, &String, &Option<ConnectorOutageStatus>),
) -> Option<BlockedConnector> {
    let problem = problem.as_ref()?;
    Some(BlockedConnector {
        what: format!("{direction} `{id}`"),
        since_ms: problem.blocked_since_ms,
        reason: problem.blocked.clone(),
    })
}

/// Reads how much WAL the source database retains for its replication slots.
fn slots(source: &ExtendedSourceState) -> Vec<SlotRetention> {
    let report = source.more.report.as_ref();
    let gauges = report.and_then(|report| report.get("gauges")?.as_array());
    let retained = gauges.into_iter().flatten().filter_map(|gauge| {
        let is_slot = gauge.get("name").and_then(Value::as_str) == Some("retained_bytes");
        let bytes = gauge.get("value")?.as_f64()?;
        is_slot.then(|| SlotRetention {
            source: source.id.clone(),
            bytes: bytes as u64,
        })
    });
    retained.collect()
}

async fn nodes(context: &PlatformContext) -> Result<Vec<NodeObservation>, registry::RegistryError> {
    let now_ms = context.store().now_ms();
    let mut nodes: BTreeMap<String, NodeObservation> = BTreeMap::new();
    let mut record_heartbeat = |name: &str, at_ms: u64| {
        let node = nodes.entry(name.to_owned()).or_default();
        name.clone_into(&mut node.name);
        node.silent_since_ms = (now_ms >= at_ms + UNRESPONSIVE_AFTER_MS).then_some(at_ms);
    };
    for (_, worker) in context.registry().workers().await? {
        // A worker that shut down cleanly or was removed is not reported as missing.
        if let Some(seen_ms) = worker
            .seen_ms
            .filter(|_| members::is_member(context, &worker))
        {
            record_heartbeat(&worker.name, seen_ms);
        }
    }
    if context.metadata.raft.is_some() {
        for member in members::cluster(context).await.members {
            if let (true, Some(ago)) = (member.voter, member.heard_ms_ago) {
                record_heartbeat(&member.name, now_ms.saturating_sub(ago));
            }
        }
    }
    let vitals = context.local_settings(PREFIX);
    for object in vitals.await? {
        let Ok(vitals) = serde_json::from_slice::<VitalsReport>(&object.document) else {
            continue;
        };
        if now_ms < object.changed_ms + STALE_AFTER_MS {
            let node = nodes.entry(vitals.name.clone()).or_default();
            node.name = vitals.name;
            node.disk_percent = vitals.disk_percent;
            node.quota_percent = vitals.quota_percent;
            node.certificate_ends_ms = vitals.certificate_ends_ms;
        }
    }
    Ok(nodes.into_values().collect())
}
