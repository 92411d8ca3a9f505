//! Converts workflow statuses to their API representation.

use hermod_api::platform::{
    self, ConnectorOutageStatus, EdgeMessageCount, StepLastError, StepMessageCounts, WorkflowState,
    extended::{ExtendedSinkState, ExtendedSourceState, ExtendedWorkflowStatus},
};
use hermod_engine::{GraphCounts, Workflow, WorkflowRunState};
use hermod_model::operations::{Remedy, TargetLossState};
use hermod_sdk::SourceReport;
use serde_json::{Value, json};

/// Creates a status for a workflow of which only the state is known.
pub(crate) fn new(workflow: &str, state: WorkflowState, at_ms: u64) -> ExtendedWorkflowStatus {
    platform::WorkflowStatus::new(workflow, state, at_ms).into()
}

/// Converts the engine's status of a workflow, as reported by `node`.
pub(crate) fn from_engine(workflow: &Workflow, node: &str, now_ms: u64) -> ExtendedWorkflowStatus {
    let engine_status = workflow.status();
    let mut status = new(&engine_status.id, state(engine_status.state), now_ms);
    status.reason.clone_from(&engine_status.reason);
    status.node = Some(node.to_owned());
    status.epoch = Some(engine_status.epoch);
    status.buffered = Some(engine_status.buffered);
    status.next = Some(engine_status.next);
    status.dead_letters = engine_status.dead_letters;
    let mut source = ExtendedSourceState::from(platform::SourceState {
        id: engine_status.source.id.to_string(),
        kind: engine_status.source.kind.to_owned(),
        newest_ms: engine_status.source.newest_ms.map(i64::cast_unsigned),
        trouble: engine_status.source.trouble.as_ref().map(to_api_problem),
    });
    source.more.report = report(workflow);
    source.more.error_kind = workflow.source_error_kind().map(str::to_owned);
    let window = workflow.idempotency().map(|keys| keys.effective_window);
    source.more.idempotency_window_seconds = window.map(|window| window.as_secs());
    source.more.tables = Some(workflow.table_summary()).filter(|tables| tables.count > 0);
    source.more.old_steps =
        Some(workflow.backlog_with_old_steps()).filter(|messages| *messages > 0);
    source.more.old_steps_locked = workflow.has_locked_backlog();
    let faults = workflow.faults();
    source.more.cause = faults.source.map(|fault| fault.latest.cause);
    source.more.workflow_cause = faults.workflow.map(|fault| fault.cause);
    if let Some((id, remedies)) = hermod_engine::internal::gap_in(workflow) {
        source.more.gap_in = Some(id);
        source.more.remedies = remedies;
    }
    status.source = Some(source);
    status.sinks = sinks(workflow, &engine_status, faults.sinks);
    status
}

fn sinks(
    workflow: &Workflow,
    engine_status: &hermod_engine::WorkflowRunStatus,
    faults: Vec<Option<hermod_engine::OngoingFault>>,
) -> Vec<ExtendedSinkState> {
    let sink_details = workflow.delivered().into_iter().zip(workflow.flows());
    let sink_details = sink_details.zip(workflow.sink_error_kinds());
    let sinks = engine_status.sinks.iter().zip(sink_details);
    let sinks = sinks.map(|(sink, ((delivered, flow), error_kind))| {
        let mut sink = ExtendedSinkState::from(platform::SinkState {
            id: sink.id.to_string(),
            kind: sink.kind.to_owned(),
            backlog: sink.backlog,
            oldest_ms: sink.oldest_ms.map(i64::cast_unsigned),
            next: sink.next,
            trouble: sink.trouble.as_ref().map(to_api_problem),
            lagging: sink.lagging,
        });
        sink.more.delivered = Some(delivered);
        sink.more.delivered_since_ms = Some(workflow.started_ms().cast_unsigned());
        sink.more.breaker = Some(flow.breaker.as_str().to_owned());
        sink.more.batch_messages = Some(flow.batch_messages as u64);
        sink.more.paused = flow.is_paused;
        sink.more.requests_max = flow.requests_max.map(|requests| requests as u64);
        sink.more.parked = Some(flow.parked).filter(|parked| *parked > 0);
        sink.more.lag_ms = Some(flow.lag_ms).filter(|lag_ms| *lag_ms > 0);
        sink.more.catch_up_ms = flow.catch_up_ms;
        sink.more.queue = flow.queue;
        sink.more.blocking_seq = flow.blocking_seq;
        sink.more.target_loss = hermod_engine::internal::target_loss(workflow, &sink.id);
        sink.more.bottleneck = flow.bottleneck;
        sink.more.error_kind = error_kind.map(str::to_owned);
        sink
    });
    let mut sinks: Vec<_> = sinks.collect();
    for (sink, held) in sinks.iter_mut().zip(workflow.held_messages()) {
        sink.more.held = (held > 0).then_some(held);
    }
    for (sink, operator) in sinks.iter_mut().zip(workflow.operators()) {
        sink.more.operator = operator;
    }
    for (sink, fault) in sinks.iter_mut().zip(faults) {
        sink.more.cause = fault.map(|fault| fault.latest.cause);
        sink.more.remedies = remedies(sink);
    }
    sinks
}

fn remedies(sink: &ExtendedSinkState) -> Vec<Remedy> {
    let loss = sink.more.target_loss.map(|loss| loss.state);
    if loss == Some(TargetLossState::Waiting) {
        return vec![Remedy::Heal, Remedy::AcceptLoss];
    }

    let is_blocked = sink.more.blocking_seq.is_some() && sink.more.operator.is_none();
    [
        (Remedy::Unblock, is_blocked),
        (Remedy::AcceptLoss, loss == Some(TargetLossState::Marked)),
    ]
    .into_iter()
    .filter_map(|(remedy, applies)| applies.then_some(remedy))
    .collect()
}

/// Returns the source's own report, if it is not empty.
fn report(workflow: &Workflow) -> Option<Value> {
    let report = workflow.source_report();
    (report != SourceReport::default()).then(|| json!(report))
}

fn to_api_problem(problem: &hermod_engine::OngoingError) -> ConnectorOutageStatus {
    ConnectorOutageStatus {
        blocked: problem.reason.clone(),
        blocked_since_ms: problem.since_ms.cast_unsigned(),
        blocked_latest_ms: problem.latest_ms.cast_unsigned(),
        failures: problem.failures,
    }
}

/// Adds the step and edge counters. They are served on request and not written to the store.
pub(crate) fn add_counts(status: &mut ExtendedWorkflowStatus, counts: GraphCounts) {
    let nodes = counts.nodes.into_iter().map(|node| StepMessageCounts {
        id: node.id.to_string(),
        processed: node.processed,
        errors: node.errors,
        last_error: node.last_error.map(|last| StepLastError {
            message: last.reason,
            at_ms: u64::try_from(last.time_ms).unwrap_or(0),
        }),
    });
    let edges = counts.edges.into_iter().map(|edge| EdgeMessageCount {
        id: edge.id.to_string(),
        passed: edge.passed,
    });
    (status.nodes, status.edges) = (nodes.collect(), edges.collect());
}

fn state(state: WorkflowRunState) -> WorkflowState {
    match state {
        WorkflowRunState::Probing => WorkflowState::Probing,
        WorkflowRunState::Running => WorkflowState::Running,
        WorkflowRunState::Draining => WorkflowState::Draining,
        WorkflowRunState::Stopped => WorkflowState::Stopped,
        WorkflowRunState::Completed => WorkflowState::Completed,
        WorkflowRunState::Failed => WorkflowState::Failed,
    }
}

/// Returns whether two statuses of a workflow differ in more than their metrics.
pub(crate) fn differs(a: &ExtendedWorkflowStatus, b: &ExtendedWorkflowStatus) -> bool {
    let blocked_reason = |problem: &Option<ConnectorOutageStatus>| {
        problem.as_ref().map(|problem| problem.blocked.clone())
    };
    let source = |status: &ExtendedWorkflowStatus| {
        status
            .source
            .as_ref()
            .and_then(|source| blocked_reason(&source.trouble))
    };
    let diverged = |status: &ExtendedWorkflowStatus| {
        let tables = status.source.as_ref()?.more.tables.as_ref()?;
        tables.describe_divergence()
    };
    let sinks = |status: &ExtendedWorkflowStatus| {
        let sinks = status.sinks.iter();
        sinks
            .map(|sink| {
                let flags = (
                    sink.lagging,
                    sink.more.paused,
                    sink.more.bottleneck.is_some(),
                    sink.more.target_loss,
                    sink.more.queue.is_some_and(|queue| queue.dropped > 0),
                );
                (sink.id.clone(), blocked_reason(&sink.trouble), flags)
            })
            .collect::<Vec<_>>()
    };
    (a.state, &a.reason, &a.node, a.epoch, a.version)
        != (b.state, &b.reason, &b.node, b.epoch, b.version)
        || a.is_behind() != b.is_behind()
        || source(a) != source(b)
        || diverged(a) != diverged(b)
        || sinks(a) != sinks(b)
}

/// Returns whether the metrics of two statuses differ.
pub(crate) fn metrics_differ(a: &ExtendedWorkflowStatus, b: &ExtendedWorkflowStatus) -> bool {
    (a.buffered, a.next, a.dead_letters, &a.source, &a.sinks)
        != (b.buffered, b.next, b.dead_letters, &b.source, &b.sinks)
}
