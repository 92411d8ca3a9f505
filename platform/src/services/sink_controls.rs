//! Controls for the sinks of locally running workflows. The store records which sinks are paused.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use hermod_api::platform::{
    PAUSED_SINKS_KEY_PREFIX, PlatformError, PlatformErrorKind, SinkControlCommand,
};
use hermod_engine::internal::halt_if_superseded;
use hermod_engine::internal::{LossDecisionError, decide_target_loss};
use hermod_storage::{StoreEvent, StoreObject, internal::backlog_update};
use serde_json::{Map, Value};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::{
    base::error::{conflict, invalid, not_running},
    context::PlatformContext,
};

/// Interval between polls of the store.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Parses a workflow's set of paused sinks.
fn parse_paused(object: &StoreObject) -> Option<(String, BTreeSet<String>)> {
    let workflow = object.key.id.strip_prefix(PAUSED_SINKS_KEY_PREFIX)?;
    let document: Map<String, Value> = serde_json::from_slice(&object.document).ok()?;
    let sinks = document.get("value")?.as_object()?.keys().cloned();
    Some((workflow.to_owned(), sinks.collect()))
}

async fn load_paused(context: &PlatformContext) -> Option<BTreeMap<String, BTreeSet<String>>> {
    let objects = context.local_settings(PAUSED_SINKS_KEY_PREFIX).await.ok()?;
    Some(objects.iter().filter_map(parse_paused).collect())
}

/// Loads the paused sinks into the engine before the first workflow starts.
pub(crate) async fn init(context: &PlatformContext) {
    for (workflow, sinks) in load_paused(context).await.unwrap_or_default() {
        context.engine.pause_sinks(&workflow, sinks);
    }
}

/// Keeps the engine in sync with the store until `stop` is cancelled.
pub(crate) async fn follow(context: Arc<PlatformContext>, stop: CancellationToken) {
    let mut applied = BTreeMap::<String, BTreeSet<String>>::new();
    let mut watch = context.store().watch();
    loop {
        // A user expects a pause to hold for the very next message.
        let changed = async { while !watch.changed().await.iter().any(may_change_pauses) {} };
        if stop
            .run_until_cancelled(timeout(POLL_INTERVAL, changed))
            .await
            .is_none()
        {
            return;
        }

        let Some(current) = load_paused(&context).await else {
            continue;
        };
        halt_before_resuming(&context, &applied, &current).await;
        for (workflow, sinks) in &current {
            if applied.get(workflow) != Some(sinks) {
                context.engine.pause_sinks(workflow, sinks.clone());
            }
        }
        for workflow in applied.keys().filter(|id| !current.contains_key(*id)) {
            context.engine.pause_sinks(workflow, BTreeSet::new());
        }
        applied = current;
    }
}

/// A user who applies a fix to the backlog and then resumes a sink must not get the old steps, even
/// if the worker has yet to notice the fix.
async fn halt_before_resuming(
    context: &PlatformContext,
    applied: &BTreeMap<String, BTreeSet<String>>,
    current: &BTreeMap<String, BTreeSet<String>>,
) {
    for (workflow, sinks) in applied {
        if current
            .get(workflow)
            .is_none_or(|paused| !paused.is_superset(sinks))
            && let Ok(Some(update)) = backlog_update(context.registry(), workflow, u64::MAX).await
        {
            halt_if_superseded(&context.engine, workflow, update);
        }
    }
}

fn may_change_pauses(event: &StoreEvent) -> bool {
    matches!(event, StoreEvent::Object { key, .. } if key.id.starts_with(PAUSED_SINKS_KEY_PREFIX))
}

/// Applies a command to a sink of a locally running workflow.
pub(crate) async fn apply_command(
    context: &PlatformContext,
    workflow: &str,
    sink: &str,
    command: &SinkControlCommand,
) -> Result<(), PlatformError> {
    let running = context.engine.workflow(workflow);
    let running = running.filter(|it| super::taps::is_running(it) || it.is_lingering());
    let running = running.ok_or_else(not_running)?;
    let exists = match command {
        SinkControlCommand::Try => running.retry_sink(sink),
        SinkControlCommand::Skip(until) => running
            .skip_sink_durably(sink, *until)
            .await
            .map_err(|error| PlatformError::new(PlatformErrorKind::Unknown, error.to_string()))?,
        SinkControlCommand::DeadLetter(seq) if running.dead_letter_blocking(sink, *seq) => true,
        SinkControlCommand::DeadLetter(seq) => {
            let message = match seq {
                Some(seq) => format!("message {seq} is not blocking sink `{sink}`"),
                None => {
                    format!("sink `{sink}` has no failing message that can become a dead letter")
                }
            };
            return Err(conflict(message));
        }
        SinkControlCommand::DeadLetterKey(key) if running.dead_letter_key(sink, key) => true,
        SinkControlCommand::DeadLetterKey(_) => {
            return Err(conflict(format!(
                "sink `{sink}` has no failing request with that key"
            )));
        }
        SinkControlCommand::DecideLoss(decision, since_ms) => {
            let decided = decide_target_loss(&running, sink, *decision, *since_ms).await;
            return decided.map_err(|error| {
                let kind = match error {
                    LossDecisionError::NoLoss => PlatformErrorKind::Conflict,
                    LossDecisionError::Unsaved(_) => PlatformErrorKind::Unknown,
                };
                PlatformError::new(kind, error.to_string())
            });
        }
        _ => {
            return Err(invalid("this node does not support the command"));
        }
    };
    if exists {
        return Ok(());
    }
    let message = format!("the running workflow has no sink `{sink}`");
    Err(PlatformError::new(PlatformErrorKind::Missing, message))
}
