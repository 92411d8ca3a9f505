//! Watches the targets of a run's transactional sinks, and takes users' decisions about their losses (I17).

use std::sync::Arc;

use hermod_model::operations::{TargetLoss, TargetLossDecision};
use hermod_sdk::{DeliveryGuarantee, Text, fingerprint};

use super::Workflow;
use crate::{
    buffer::{WorkflowBuffer, target_offset::TargetOffset},
    graph::stateful_kind,
    observe::metrics::EngineMetrics,
    plan::{ExecutionPlan, SinkPlan},
    runtime::takeover::WorkflowTakeover,
    storage::keys,
    tables::{SaveUrgency, basis::fingerprint_target, losses::TargetLossEvent},
};

/// Why a decision about a target's loss has no effect.
#[derive(Debug, thiserror::Error)]
pub enum LossDecisionError {
    /// The status shows no such loss.
    #[error("the sink's target has no loss that awaits this decision. See the workflow's status")]
    NoLoss,
    /// It takes effect, but may have to be made again after a restart.
    #[error("{0}")]
    Unsaved(String),
}

pub(super) fn open(
    plan: &ExecutionPlan,
    takeover: &WorkflowTakeover,
    metrics: &EngineMetrics,
) -> Vec<Option<Arc<TargetOffset>>> {
    let is_watched = |sink: &SinkPlan| {
        sink.factory.repeats() == DeliveryGuarantee::Transactional
            && stateful_kind(sink.kind).is_none()
    };
    let open_one = |sink: &SinkPlan| {
        let offset = TargetOffset::new(
            takeover.buffer.stream().clone(),
            fingerprint_target(sink) ^ fingerprint(sink.id.as_bytes()),
            former_ids(&takeover.buffer, &sink.id),
            takeover.node,
            metrics.sink_commits.clone(),
            [plan.id.clone(), sink.id.clone()],
        );
        if let WorkflowBuffer::File(file) = &takeover.buffer
            && let Some(register) = file
                .log()
                .register(&keys::confirmed(&takeover.scope, &sink.id))
        {
            offset.restore(&register);
        }
        Arc::new(offset)
    };
    plan.sinks
        .iter()
        .map(|sink| is_watched(sink).then(|| open_one(sink)))
        .collect()
}

fn former_ids(buffer: &WorkflowBuffer, sink: &Text) -> Vec<Text> {
    let WorkflowBuffer::File(file) = buffer else {
        return Vec::new();
    };
    let renames = file.renames().vacant();
    renames
        .filter(|(_, latest)| *latest == sink)
        .map(|(former, _)| former.clone())
        .collect()
}

/// Returns what a sink's target has lost.
pub fn target_loss(workflow: &Workflow, sink: &str) -> Option<TargetLoss> {
    workflow.table_store().tracker.shown_loss(sink)
}

/// Returns how the losses of a workflow's targets have changed since the last call.
pub fn take_loss_events(workflow: &Workflow) -> Vec<TargetLossEvent> {
    workflow.table_store().tracker.take_loss_events()
}

/// Heals or accepts the loss that a sink's status shows, unless it was noticed at another time than `since_ms`.
///
/// # Errors
/// See [`LossDecisionError`].
pub async fn decide_target_loss(
    workflow: &Workflow,
    sink: &str,
    decision: TargetLossDecision,
    since_ms: Option<u64>,
) -> Result<(), LossDecisionError> {
    let store = workflow.table_store();
    if !store.tracker.decide_loss(sink, decision, since_ms) {
        return Err(LossDecisionError::NoLoss);
    }

    workflow.retry_sink(sink);
    let saved = store.save(SaveUrgency::Now).await;
    saved.map_err(|reason| LossDecisionError::Unsaved(reason.to_string()))
}
