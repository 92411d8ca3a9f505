//! Records this node's metrics history and events, and queries those of other nodes.

mod conditions;

use std::{sync::Arc, time::Duration};

use hermod_api::platform::{
    EventHistoryResponse, EventQuery, MetricsHistoryQuery, MetricsHistoryResponse, PlatformError,
};
use hermod_engine::{BottleneckKind, TableTimelineKind, Workflow, WorkflowRunState};
use hermod_history::{
    HistoryEvent, HistoryEventKind, HistoryRecorder, HistoryStore, HistoryStoreError,
    MetricResolution, MetricsTimeSeries, SinkCounterSample, WorkflowCounterSample,
    WorkflowStartRecord,
};
use hermod_model::operations::TargetLossState;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use self::conditions::DeadLetterBursts;
use super::handler::NodeRequestHandler;
use crate::{
    cluster::rpc::NodeRuntimeRequest,
    context::{PlatformContext, history_store::NodeHistoryRequest},
    documents::compatibility::{DEAD_LETTER_EVENTS, TABLE_STATUS, TARGET_LOSSES},
    scheduler::worker,
};

/// Interval between recorded samples while everything is healthy.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);

/// Precision of the recorded time at which a node was killed, and at which an outage ended. The
/// latter applies only to nodes with few workflows, because sampling many this often is too
/// expensive.
const TICK: Duration = Duration::from_secs(1);
const FAST_SAMPLING_WORKFLOWS_MAX: usize = 100;

/// Interval between downsampling old metrics and deleting the oldest.
const COMPACTION_INTERVAL: Duration = Duration::from_mins(1);

/// Samples and records the local workflows until `stop` is cancelled.
pub(crate) async fn run(
    context: Arc<PlatformContext>,
    worker: Option<worker::WorkerHandle>,
    stop: CancellationToken,
) {
    let history = &context.history;
    // The node keeps working even if the history database cannot be opened.
    let store = loop {
        match history.open().await {
            Ok(store) => break store,
            // I8: recording resumes once there is disk space.
            Err(_) if history.is_disk_full() => {
                if stop
                    .run_until_cancelled(sleep(SAMPLE_INTERVAL))
                    .await
                    .is_none()
                {
                    return;
                }
            }
            Err(error) => {
                return tracing::error!(%error, "cannot open the history database; history is disabled");
            }
        }
    };
    let mut sampler = HistorySampler {
        recorder: HistoryRecorder::new(&context.name),
        running: Vec::new(),
        bursts: DeadLetterBursts::default(),
        context: context.clone(),
        worker,
        is_failing: false,
    };
    sampler.record_startup(store);
    let (mut last_sample, mut last_compaction) = (None, None);
    loop {
        let is_stopping = stop.is_cancelled();
        let is_due = |last: Option<Instant>, interval| {
            last.is_none_or(|last_run| last_run.elapsed() >= interval)
        };
        if is_stopping || sampler.needs_fast_sampling() || is_due(last_sample, SAMPLE_INTERVAL) {
            last_sample = Some(Instant::now());
            sampler.sample(history.take_started());
            sampler.flush(store).await;
        } else if let Err(error) = store
            .record_heartbeat(sampler.context.store().now_ms())
            .await
        {
            // Report only errors: a successful heartbeat does not prove that other writes work.
            sampler.log_outcome(Err(error));
        }
        if is_stopping {
            break;
        }
        if is_due(last_compaction, COMPACTION_INTERVAL) {
            last_compaction = Some(Instant::now());
            sampler.log_outcome(store.downsample().await);
            sampler.log_outcome(store.expire(sampler.context.store().now_ms()).await);
        }
        stop.run_until_cancelled(sleep(TICK)).await;
    }
    sampler.log_outcome(store.close(sampler.context.store().now_ms()).await);
}

/// The state carried from one sample to the next.
struct HistorySampler {
    context: Arc<PlatformContext>,
    worker: Option<worker::WorkerHandle>,
    recorder: HistoryRecorder,
    /// Workflows to sample. Each stays until it has been sampled once after ending.
    running: Vec<Workflow>,
    bursts: DeadLetterBursts,
    /// Whether the last write failed, which has already been logged.
    is_failing: bool,
}

impl HistorySampler {
    /// Records the node's start, and how long it was down.
    fn record_startup(&mut self, store: &HistoryStore) {
        let now_ms = self.context.store().now_ms();
        let event = match store.before() {
            None => HistoryEvent::at(now_ms, HistoryEventKind::NodeStarted),
            Some((alive_ms, has_stopped)) => {
                let mut event =
                    HistoryEvent::since(alive_ms.min(now_ms), HistoryEventKind::NodeAway);
                event.until_ms = Some(now_ms);
                event.with_reason(if has_stopped { "stopped" } else { "killed" })
            }
        };
        self.recorder.record_event(event);
    }

    /// Returns whether to sample at every tick, to record the end of an outage promptly.
    fn needs_fast_sampling(&self) -> bool {
        self.running.len() <= FAST_SAMPLING_WORKFLOWS_MAX && self.recorder.has_open_events()
    }

    fn sample(&mut self, started: Vec<(WorkflowStartRecord, Workflow)>) {
        for (start_record, workflow) in started {
            self.recorder.arrived(start_record);
            self.running.push(workflow);
        }

        let now_ms = self.context.store().now_ms();
        let failing = self.worker.as_ref().map(|worker| worker.failures(now_ms));
        let mut conditions = failing.unwrap_or_default();
        let mut samples = Vec::new();
        // In start order, so that the later of two runs of a workflow takes precedence.
        for workflow in std::mem::take(&mut self.running) {
            // Read first, so that an ended run has no further entries.
            let has_ended = matches!(
                workflow.state(),
                WorkflowRunState::Stopped | WorkflowRunState::Completed | WorkflowRunState::Failed
            );
            let sample = self.sample_workflow(&workflow);
            self.record_events(&workflow, &sample, now_ms);

            if has_ended {
                self.bursts.forget(&sample);
            } else {
                conditions.extend(conditions::of(&workflow, &sample, now_ms));
                self.running.push(workflow);
            }
            samples.push(sample);
        }

        let space = self.context.log.space().ok();
        let disk = space.map_or((0, 0), |space| (space.available_bytes, space.total_bytes));
        self.recorder.observe_counters(now_ms, &samples, disk);
        self.recorder.observe_conditions(now_ms, conditions);
    }

    /// Records what has happened to a workflow's tables and messages. These kinds of event wait
    /// while an older member, which cannot read them, is in the cluster.
    fn record_events(&mut self, workflow: &Workflow, sample: &WorkflowCounterSample, now_ms: u64) {
        let compatibility = &self.context.compatibility;
        if compatibility.all_support(TABLE_STATUS) {
            record_table_events(&mut self.recorder, workflow);
        }
        if compatibility.all_support(TARGET_LOSSES) {
            record_loss_events(&mut self.recorder, workflow);
        }
        if compatibility.all_support(DEAD_LETTER_EVENTS)
            && let Some(event) = self.bursts.observe(workflow, sample, now_ms)
        {
            self.recorder.record_event(event);
        }
    }

    fn sample_workflow(&self, workflow: &Workflow) -> WorkflowCounterSample {
        let (status, metrics) = (workflow.status(), self.context.engine.metrics());
        let totals = workflow.totals(metrics);
        let sinks = status.sinks.iter().zip(&totals.sinks).zip(workflow.flows());
        let now_ms = self.context.store().now_ms();
        // All sinks lack what is still at the source.
        let source_lag_ms = workflow
            .lag(Duration::MAX)
            .filter(|lag| lag.bottleneck.kind == BottleneckKind::Source)
            .map_or(0, |lag| lag.age_ms);

        WorkflowCounterSample {
            id: status.id.to_string(),
            source: status.source.id.to_string(),
            epoch: status.epoch,
            taken: totals.taken,
            dead_letters: totals.dead_letters,
            errors: totals.errors,
            latency: ((totals.latency_seconds * 1e6) as u64, totals.batches),
            sinks: sinks
                .map(|((sink, (delivered, errors)), flow)| SinkCounterSample {
                    id: sink.id.to_string(),
                    delivered: *delivered,
                    errors: *errors,
                    waiting: sink.backlog,
                    oldest_ms: match flow.lag_ms.max(source_lag_ms) {
                        0 => sink.oldest_ms.map(i64::cast_unsigned),
                        lag_ms => Some(now_ms.saturating_sub(lag_ms)),
                    },
                    ..SinkCounterSample::default()
                })
                .collect(),
            ..WorkflowCounterSample::default()
        }
    }

    async fn flush(&mut self, store: &HistoryStore) {
        let pending = self.recorder.take_updates();
        let result = store.store(self.context.store().now_ms(), &pending).await;
        if result.is_err() {
            self.recorder.restore_updates(pending);
        }
        self.log_outcome(result);
    }

    /// Logs once when writes start failing, and once when they recover.
    fn log_outcome(&mut self, result: Result<(), HistoryStoreError>) {
        let is_failing = result.is_err();
        match result {
            Err(error) if !self.is_failing => {
                tracing::warn!(%error, "cannot record history; retrying");
            }
            Ok(()) if self.is_failing => tracing::info!("history recording resumed"),
            _ => {}
        }
        self.is_failing = is_failing;
    }
}

fn record_table_events(recorder: &mut HistoryRecorder, workflow: &Workflow) {
    for entry in workflow.take_table_timeline() {
        let kind = match entry.kind {
            TableTimelineKind::SchemaChanged => HistoryEventKind::SchemaChanged,
            TableTimelineKind::Diverged => HistoryEventKind::TableDiverged,
            TableTimelineKind::Repaired => HistoryEventKind::TableRepaired,
        };
        let mut event = HistoryEvent::at(entry.at_ms, kind).of(workflow.id());
        event.columns = entry.columns;
        recorder.record_event(event.part(&entry.table).with_reason(entry.detail));
    }
}

fn record_loss_events(recorder: &mut HistoryRecorder, workflow: &Workflow) {
    for entry in hermod_engine::internal::take_loss_events(workflow) {
        let kind = if entry.loss.state == TargetLossState::Healed {
            HistoryEventKind::TargetHealed
        } else {
            HistoryEventKind::TargetLoss
        };
        let mut event = HistoryEvent::at(entry.at_ms, kind).of(workflow.id());
        event.messages = entry.loss.messages;
        recorder.record_event(event.part(&entry.sink).with_reason(entry.loss.to_string()));
    }
}

/// Returns the metrics history, merged across all nodes.
pub(crate) async fn metrics(
    handler: &NodeRequestHandler,
    query: &MetricsHistoryQuery,
) -> Result<MetricsHistoryResponse, PlatformError> {
    let (from_ms, until_ms) = (query.from_ms, query.until_ms);
    let resolution = MetricResolution::of(from_ms, until_ms, handler.context.store().now_ms());
    let request = NodeHistoryRequest::Course {
        scope: query.scope.clone(),
        from_ms,
        until_ms,
        resolution,
    };
    let node = query.node.as_deref();
    let runtime_request = NodeRuntimeRequest::History(request);
    let (responses, nodes) = handler
        .broadcast::<MetricsTimeSeries>(node, runtime_request)
        .await?;
    let mut series = MetricsTimeSeries::empty(from_ms, until_ms, resolution);
    for (_, node_series) in responses {
        series.add(&node_series, &query.scope);
    }
    Ok(MetricsHistoryResponse {
        course: series,
        nodes,
    })
}

/// Returns the events of all nodes.
pub(crate) async fn events(
    handler: &NodeRequestHandler,
    query: &EventQuery,
) -> Result<EventHistoryResponse, PlatformError> {
    let request = NodeHistoryRequest::Events {
        workflow: query.workflow.clone(),
        from_ms: query.from_ms,
        until_ms: query.until_ms,
        limit: query.limit,
    };
    let runtime_request = NodeRuntimeRequest::History(request);
    let (responses, nodes) = handler
        .broadcast::<Vec<HistoryEvent>>(None, runtime_request)
        .await?;
    let data = responses
        .into_iter()
        .flat_map(|(_, events)| events)
        .collect();
    Ok(EventHistoryResponse { data, nodes })
}
