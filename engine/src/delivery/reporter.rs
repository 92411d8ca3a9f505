//! Reports a sink's writes and failures to the status, the metrics, traces and automatic replay.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use hermod_sdk::{RecordOutcome, Sink, SinkRecord, SinkWriteResult, Text};
use prometheus::{Counter, Histogram, IntCounter};
use tokio::time::Instant;

use super::{
    DeliverySetup,
    duplicates::{self, DuplicateTally},
    pending_batch::PendingBatch,
    write::written_messages,
};
use crate::{
    buffer::progress::DeliveryProgress,
    dead_letter::coordinator::ReplayCoordinator,
    observe::fault::Fault,
    observe::{metrics::EngineMetrics, status::WorkflowStatusReporter},
    primitives::{clock, retry_log::RetryLog},
};

pub(super) struct SinkReporter {
    index: usize,
    workflow: Text,
    id: Text,
    pub(super) status: WorkflowStatusReporter,
    pub(super) metrics: EngineMetrics,
    retry_log: RetryLog,
    progress: Arc<DeliveryProgress>,
    replay_coordinator: Arc<ReplayCoordinator>,
    /// Whether the last request to the sink failed.
    is_unreachable: AtomicBool,
    writes: IntCounter,
    write_errors: IntCounter,
    pub(super) values_replaced: IntCounter,
    pub(super) skipped: IntCounter,
    duplicates: DuplicateTally,
    errors: IntCounter,
    duration: Histogram,
}

impl SinkReporter {
    pub(super) fn new(setup: &DeliverySetup) -> Self {
        let metrics = &setup.metrics;
        let workflow = &*setup.context.workflow;
        let labels = [workflow, &*setup.plan.id];

        Self {
            index: setup.index,
            workflow: setup.context.workflow.clone(),
            id: setup.plan.id.clone(),
            status: setup.status.clone(),
            metrics: metrics.clone(),
            retry_log: RetryLog::default(),
            progress: setup.progress.clone(),
            replay_coordinator: setup.replay_coordinator.clone(),
            is_unreachable: AtomicBool::default(),
            writes: metrics.sink_writes.with_label_values(&labels),
            values_replaced: metrics.values_replaced.with_label_values(&labels),
            write_errors: metrics.sink_write_errors.with_label_values(&labels),
            skipped: metrics.sink_skipped.with_label_values(&labels),
            duplicates: DuplicateTally::new(metrics.sink_duplicates.with_label_values(&labels)),
            errors: metrics
                .errors
                .with_label_values(&[workflow, &*setup.source, "sink"]),
            duration: metrics.duration.with_label_values(&[workflow]),
        }
    }

    /// Returns the counter of the seconds that the rate limit has cost.
    pub(super) fn rate_limit_waits(&self) -> Counter {
        self.metrics
            .rate_limit_waits
            .with_label_values(&[&*self.workflow, &*self.id])
    }

    pub(super) fn is_unreachable(&self) -> bool {
        self.is_unreachable.load(Ordering::Relaxed)
    }

    /// Makes the next confirmed write count as a recovery.
    pub(super) fn mark_unreachable(&self) {
        self.is_unreachable.store(true, Ordering::Relaxed);
    }

    /// Records that an outage has caused dead letters.
    pub(super) fn record_retries_exhausted(&self) {
        self.replay_coordinator.record_retries_exhausted(&self.id);
    }

    /// Logs that a write was answered, but none of its messages was accepted.
    pub(super) fn log_refusal(&self, reason: &str) {
        if let Some(attempts) = self.retry_log.record(reason) {
            tracing::warn!(
                name: "sink is not accepting messages",
                workflow = %self.workflow, sink = %self.id, attempts, error = %reason,
                "sink is not accepting messages; retrying"
            );
        }
    }

    /// Logs a failure that will be retried.
    pub(super) fn log_failure(&self, action: &str, fault: &Fault) {
        if let Some(attempts) = self.retry_log.record(&fault.text) {
            tracing::warn!(
                name: "sink request failed",
                workflow = %self.workflow, sink = %self.id, action, kind = fault.kind_name(),
                attempts, error = %fault.text, cause = fault.cause.name(),
                "sink request failed; retrying"
            );
        }
    }

    pub(super) fn count_failures(&self, count: u64) {
        self.write_errors.inc_by(count);
        self.errors.inc_by(count);
    }

    /// Sets or clears the error in the sink's status.
    pub(super) fn set_error(&self, fault: Option<Fault>) {
        self.status.set_sink_error(self.index, fault);
    }

    pub(super) fn set_oldest_in_flight(&self, ingest_time_ms: Option<i64>) {
        self.status.set_oldest_in_flight(self.index, ingest_time_ms);
    }

    pub(super) fn count_duplicates(&self, sink: &mut dyn Sink, written: &[SinkRecord]) {
        let ids = sink.take_duplicates();
        self.duplicates.record(&self.workflow, &self.id, &ids);
        duplicates::record_outcomes(self.progress.outcomes(), &self.id, &ids, written);
    }

    pub(super) fn record_confirmed(&self, messages: usize, oldest_ms: Option<i64>) {
        self.writes.inc_by(messages as u64);
        self.status.count_delivered(self.index, messages as u64);
        if self.is_unreachable.swap(false, Ordering::Relaxed) {
            self.retry_log.reset();
            self.replay_coordinator.record_recovered(&self.id);
        }
        if let Some(oldest) = oldest_ms {
            self.duration
                .observe((clock::now_ms() - oldest).max(0) as f64 / 1000.0);
        }
    }

    /// Counts the table events of a write, and traces its messages.
    pub(super) fn record_outcomes(
        &self,
        batch: &PendingBatch,
        result: &SinkWriteResult,
        started: Instant,
    ) {
        let events = written_messages(batch.records(), result)
            .filter(|message| message.table_event().is_some())
            .count();
        self.status.count_delivered_events(self.index, events);
        self.trace(batch, result, started);
    }

    /// Records each message's outcome in its trace.
    fn trace(&self, batch: &PendingBatch, result: &SinkWriteResult, started: Instant) {
        let spans = self.metrics.spans();
        if !spans.is_enabled() {
            return;
        }
        let workflow = &self.workflow;
        let sink = &self.id;
        let elapsed = started.elapsed();
        for (index, message) in batch.messages().enumerate() {
            let outcome = match result {
                SinkWriteResult::All => Some(&RecordOutcome::Written),
                SinkWriteResult::Each(outcomes) => outcomes.get(index),
            };
            match outcome {
                Some(RecordOutcome::Written) => {
                    spans.delivered(workflow, sink, message, elapsed, None);
                }
                Some(RecordOutcome::Rejected { reason }) => {
                    spans.delivered(workflow, sink, message, elapsed, Some(reason));
                }
                // The message will be retried.
                Some(RecordOutcome::Retry { .. }) | None => {}
            }
        }
    }
}
