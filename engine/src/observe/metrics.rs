//! Engine metrics, with the same names as in Go Hermod.

use std::collections::HashMap;

use prometheus::{
    CounterVec, Encoder, GaugeVec, HistogramOpts, HistogramVec, IntCounterVec, IntGaugeVec, Opts,
    Registry, TextEncoder,
    core::{Collector, MetricVec, MetricVecBuilder},
};

use hermod_model::operations::TableSummary;

use super::{
    flow::{BreakerState, SinkFlow},
    spans::SpanRecorder,
};
use crate::{graph::CompiledGraph, plan::ExecutionPlan};

/// Metrics for all workflows of a node, in one registry.
#[derive(Clone, Debug)]
pub struct EngineMetrics {
    registry: Registry,
    pub(crate) processed: IntCounterVec,
    pub(crate) filtered: IntCounterVec,
    pub(crate) errors: IntCounterVec,
    pub(crate) sink_writes: IntCounterVec,
    pub(crate) sink_write_errors: IntCounterVec,
    pub(crate) values_replaced: IntCounterVec,
    pub(crate) sink_skipped: IntCounterVec,
    pub(crate) queue_dropped: IntCounterVec,
    queue_refusals: IntCounterVec,
    pub(crate) sink_commits: IntCounterVec,
    pub(crate) target_losses: IntCounterVec,
    pub(crate) target_healed: IntCounterVec,
    pub(crate) sink_duplicates: IntCounterVec,
    pub(crate) rate_limit_waits: CounterVec,
    pub(crate) duration: HistogramVec,
    pub(crate) dead_letters: IntCounterVec,
    pub(crate) dead_letter_errors: IntCounterVec,
    pub(crate) lost: IntCounterVec,
    pub(crate) workflow_failures: IntCounterVec,
    pub(crate) node_processed: IntCounterVec,
    pub(crate) node_errors: IntCounterVec,
    pub(crate) idempotency_keys: IntCounterVec,
    pub(crate) idempotency_missing: IntCounterVec,
    pub(crate) idempotency_repeats: IntCounterVec,
    idempotency_stored: IntGaugeVec,
    idempotency_window: IntGaugeVec,
    pub(crate) buffered: IntGaugeVec,
    pub(crate) active: IntGaugeVec,
    pub(crate) dead_letters_open: IntGaugeVec,
    pub(crate) taps: IntGaugeVec,
    tables: IntGaugeVec,
    tables_diverged: IntGaugeVec,
    breaker: IntGaugeVec,
    batch_size: IntGaugeVec,
    queue_waiting: IntGaugeVec,
    queue_in_flight: IntGaugeVec,
    queue_oldest: IntGaugeVec,
    pub(crate) lag: IntGaugeVec,
    pub(crate) source_gauges: GaugeVec,
    spans: SpanRecorder,
}

/// Bucket bounds of the latency histogram in seconds, from a single fsync to a long outage.
const LATENCY_BOUNDS: [f64; 14] = [
    0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0, 30.0, 300.0,
];

impl Default for EngineMetrics {
    fn default() -> Self {
        Self::new()
    }
}

impl EngineMetrics {
    /// Creates and registers all metrics.
    #[expect(clippy::too_many_lines, reason = "one line per metric")]
    pub fn new() -> Self {
        let registry = Registry::new();
        let duration = HistogramOpts::new(
            "hermod_engine_processing_duration_seconds",
            "Time from ingest to sink confirmation, for the oldest message of each batch",
        )
        .buckets(LATENCY_BOUNDS.to_vec());
        let duration = register(&registry, HistogramVec::new(duration, &["workflow_id"]));
        let counter = |name: &str, labels: &[&str], help: &str| {
            register(&registry, IntCounterVec::new(Opts::new(name, help), labels))
        };
        let gauge = |name: &str, labels: &[&str], help: &str| {
            register(&registry, IntGaugeVec::new(Opts::new(name, help), labels))
        };
        let waits = Opts::new(
            "hermod_engine_sink_rate_limit_seconds_total",
            "Seconds that messages have waited for a sink's rate limit",
        );
        let rate_limit_waits = CounterVec::new(waits, &["workflow_id", "sink_id"]);
        let rate_limit_waits = register(&registry, rate_limit_waits);
        let source_gauges = GaugeVec::new(
            Opts::new(
                "hermod_source_gauge",
                "Gauges reported by a running source, by name",
            ),
            &["workflow_id", "source_id", "gauge"],
        );
        let engine = |name: &str| format!("hermod_engine_{name}");
        let (workflow, node) = (&["workflow_id"], &["workflow_id", "node_id", "node_type"]);
        let (source, sink) = (&["workflow_id", "source_id"], &["workflow_id", "sink_id"]);
        let stage = &["workflow_id", "source_id", "stage"];
        #[rustfmt::skip]
        let metrics = Self {
            processed: counter(&engine("messages_processed_total"), source, "Messages processed by all sinks without becoming a dead letter"),
            filtered: counter(&engine("messages_filtered_total"), workflow, "Messages that were filtered out and reached no sink"),
            errors: counter(&engine("message_errors_total"), stage, "Failures by stage: read, transform, sink"),
            sink_writes: counter(&engine("sink_writes_total"), sink, "Messages confirmed by a sink"),
            sink_write_errors: counter(&engine("sink_write_errors_total"), sink, "Failed writes to a sink"),
            values_replaced: counter(&engine("values_replaced_total"), sink, "Values that a sink has rounded or set to NULL"),
            sink_skipped: counter(&engine("sink_skipped_total"), sink, "Messages that a sink skipped at a user's request"),
            queue_dropped: counter("hermod_queue_dropped_messages_total", sink, "Messages that a queue dropped because of their age or the size of its backlog"),
            queue_refusals: counter("hermod_queue_refusals_total", &["code"], "Requests to queues that were refused for their credentials or permissions"),
            sink_commits: counter(&engine("sink_commits_total"), &["workflow_id", "sink_id", "path"], "Commits of a SQL sink by write path"),
            target_losses: counter(&engine("target_losses_total"), sink, "Times that a sink's target was found to lack messages that it had committed"),
            target_healed: counter(&engine("target_healed_messages_total"), sink, "Messages that were delivered again to heal a target"),
            sink_duplicates: counter(&engine("sink_duplicates_total"), sink, "Messages that a sink dropped because its target already had them"),
            rate_limit_waits,
            duration,
            dead_letters: counter(&engine("dead_letter_total"), sink, "Messages that became dead letters"),
            dead_letter_errors: counter(&engine("dead_letter_errors_total"), sink, "Failed writes to the dead-letter queue"),
            lost: counter(&engine("messages_lost_total"), sink, "Messages lost to write-ahead log corruption before a sink received them"),
            workflow_failures: counter(&engine("workflow_failures_total"), workflow, "Workflow runs that ended with an error or a panic"),
            node_processed: counter("hermod_workflow_node_processed_total", node, "Messages processed by a step"),
            node_errors: counter("hermod_workflow_node_errors_total", node, "Messages that a step failed to process"),
            idempotency_keys: counter("hermod_idempotency_keys_total", workflow, "Messages received with an idempotency key"),
            idempotency_missing: counter("hermod_idempotency_missing_total", workflow, "Messages received without an idempotency key and assigned a new ID"),
            idempotency_repeats: counter("hermod_idempotency_repeats_total", workflow, "Repeated push requests that were not stored again"),
            idempotency_stored: gauge("hermod_idempotency_stored_keys", workflow, "Idempotency keys that the workflow holds"),
            idempotency_window: gauge("hermod_idempotency_window_seconds", workflow, "How far back repeated push requests are recognized"),
            buffered: gauge(&engine("buffered_messages"), workflow, "Messages that the slowest sink has not processed yet"),
            active: gauge("hermod_worker_active_workflows_total", &["worker_id"], "Workflows running on this worker"),
            dead_letters_open: gauge(&engine("dead_letters_open"), workflow, "Dead letters that have not been replayed or discarded"),
            taps: gauge(&engine("taps"), workflow, "Live taps open on the workflow's edges"),
            tables: gauge("hermod_tables_tracked", workflow, "Tables whose changes the workflow reads"),
            tables_diverged: gauge("hermod_tables_diverged", workflow, "Tables whose copies may differ from the source"),
            breaker: gauge(&engine("sink_breaker"), sink, "Circuit breaker state of a sink: 0 closed (writing), 1 half-open (probing with a \
             small batch), 2 open (paused after outages)"),
            batch_size: gauge(&engine("sink_batch_messages"), sink, "Current maximum batch size of a sink, in messages"),
            queue_waiting: gauge(&engine("queue_waiting_messages"), sink, "Messages of a queue that wait for a consumer"),
            queue_in_flight: gauge(&engine("queue_in_flight_messages"), sink, "Messages of a queue that a consumer holds"),
            queue_oldest: gauge(&engine("queue_oldest_seconds"), sink, "Age of the oldest undeleted message of a queue"),
            lag: gauge(&engine("lag_seconds"), workflow, "Age of the oldest undelivered message of a workflow"),
            source_gauges: register(&registry, source_gauges),
            registry: registry.clone(),
            spans: SpanRecorder::default(),
        };
        metrics
    }

    /// Initializes a workflow's counters to 0, because `rate()` misses the first increment of a
    /// series that did not exist before.
    pub(crate) fn init_workflow(&self, plan: &ExecutionPlan, graph: &CompiledGraph) {
        let (workflow, source) = (&*plan.id, &*plan.source.id);
        self.workflow_failures.with_label_values(&[workflow]);
        for stage in ["read", "transform", "sink"] {
            self.errors.with_label_values(&[workflow, source, stage]);
        }
        for sink in &plan.sinks {
            self.dead_letters.with_label_values(&[workflow, &*sink.id]);
            self.lost.with_label_values(&[workflow, &*sink.id]);
        }
        // A dead letter can belong to several sinks, so write failures have an empty sink label.
        self.dead_letter_errors.with_label_values(&[workflow, ""]);
        for step in graph.steps() {
            let labels = [workflow, &*step.id, step.kind];
            self.node_processed.with_label_values(&labels);
            self.node_errors.with_label_values(&labels);
        }
    }

    /// Removes the gauges of a workflow that has left this node. Stale values would keep alerts
    /// firing.
    pub(crate) fn remove_workflow(&self, plan: &ExecutionPlan) {
        let workflow = &*plan.id;
        for gauge in [
            &self.lag,
            &self.buffered,
            &self.dead_letters_open,
            &self.taps,
            &self.tables,
            &self.tables_diverged,
            &self.idempotency_stored,
            &self.idempotency_window,
        ] {
            // A gauge that was never set does not exist.
            drop(gauge.remove_label_values(&[workflow]));
        }
        for sink in &plan.sinks {
            for gauge in [
                &self.breaker,
                &self.batch_size,
                &self.queue_waiting,
                &self.queue_in_flight,
                &self.queue_oldest,
            ] {
                drop(gauge.remove_label_values(&[workflow, &*sink.id]));
            }
        }
    }

    /// Counts a request to a queue that was refused with an error code of SQS.
    #[doc(hidden)]
    pub fn count_queue_refusal(&self, code: &'static str) {
        self.queue_refusals.with_label_values(&[code]).inc();
    }

    /// Removes every series of a deleted workflow, including those of its earlier versions.
    pub(crate) fn remove_series(&self, workflow: &str) {
        for counter in [
            &self.processed,
            &self.filtered,
            &self.errors,
            &self.sink_writes,
            &self.sink_write_errors,
            &self.values_replaced,
            &self.sink_skipped,
            &self.queue_dropped,
            &self.sink_commits,
            &self.target_losses,
            &self.target_healed,
            &self.sink_duplicates,
            &self.dead_letters,
            &self.dead_letter_errors,
            &self.lost,
            &self.workflow_failures,
            &self.node_processed,
            &self.node_errors,
            &self.idempotency_keys,
            &self.idempotency_missing,
            &self.idempotency_repeats,
        ] {
            remove_series(counter, workflow);
        }
        for gauge in [
            &self.idempotency_stored,
            &self.idempotency_window,
            &self.buffered,
            &self.dead_letters_open,
            &self.taps,
            &self.tables,
            &self.tables_diverged,
            &self.breaker,
            &self.lag,
            &self.batch_size,
            &self.queue_waiting,
            &self.queue_in_flight,
            &self.queue_oldest,
        ] {
            remove_series(gauge, workflow);
        }
        remove_series(&self.rate_limit_waits, workflow);
        remove_series(&self.duration, workflow);
        remove_series(&self.source_gauges, workflow);
    }

    /// Publishes the number of a workflow's idempotency keys, and their effective window.
    pub(crate) fn record_idempotency(&self, workflow: &str, keys: u64, window_seconds: u64) {
        let stored = self.idempotency_stored.with_label_values(&[workflow]);
        stored.set(keys as i64);
        let window = self.idempotency_window.with_label_values(&[workflow]);
        window.set(window_seconds as i64);
    }

    /// Publishes the number of a workflow's tables, and how many of them have diverged.
    pub(crate) fn record_tables(&self, workflow: &str, summary: &TableSummary) {
        let tables = self.tables.with_label_values(&[workflow]);
        tables.set(summary.count as i64);
        let diverged = self.tables_diverged.with_label_values(&[workflow]);
        diverged.set(summary.diverged as i64);
    }

    /// Publishes a sink's circuit breaker state and batch size.
    pub(crate) fn record_sink_flow(&self, labels: [&str; 2], flow: &SinkFlow) {
        let breaker = match flow.breaker {
            BreakerState::Closed => 0,
            BreakerState::HalfOpen => 1,
            BreakerState::Open => 2,
        };
        self.breaker.with_label_values(&labels).set(breaker);
        let messages = i64::try_from(flow.batch_messages).unwrap_or(i64::MAX);
        self.batch_size.with_label_values(&labels).set(messages);

        if let Some(depth) = flow.queue {
            self.queue_waiting
                .with_label_values(&labels)
                .set(depth.waiting as i64);
            self.queue_in_flight
                .with_label_values(&labels)
                .set(depth.in_flight as i64);
            self.queue_oldest
                .with_label_values(&labels)
                .set((flow.lag_ms / 1000) as i64);
        }
    }

    /// Returns the collector for the spans of traced messages.
    pub fn spans(&self) -> &SpanRecorder {
        &self.spans
    }

    /// Returns the registry, so that other components can register their metrics.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// Returns all metrics in the Prometheus text format.
    pub fn text(&self) -> String {
        let mut text = Vec::new();
        let encoded = TextEncoder::new().encode(&self.registry.gather(), &mut text);
        if let Err(error) = encoded {
            tracing::error!(%error, "cannot encode metrics");
        }
        String::from_utf8_lossy(&text).into_owned()
    }
}

fn remove_series<T: MetricVecBuilder>(metric: &MetricVec<T>, workflow: &str) {
    for family in metric.collect() {
        for series in family.get_metric() {
            let labels: HashMap<&str, &str> = series
                .get_label()
                .iter()
                .map(|label| (label.name(), label.value()))
                .collect();
            if labels.get("workflow_id") == Some(&workflow) {
                // This fails only if the series is already gone.
                drop(metric.remove(&labels));
            }
        }
    }
}

fn register<C: Collector + Clone + 'static>(
    registry: &Registry,
    created: prometheus::Result<C>,
) -> C {
    let collector = created.expect("metric names and labels are constants and valid");
    registry
        .register(Box::new(collector.clone()))
        .expect("each metric is registered once");
    collector
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uses_go_hermod_metric_names() {
        let metrics = EngineMetrics::new();
        metrics.processed.with_label_values(&["w", "s"]).inc();
        metrics
            .node_errors
            .with_label_values(&["w", "n", "set"])
            .inc();
        let text = metrics.text();
        assert!(text.contains(
            "hermod_engine_messages_processed_total{source_id=\"s\",workflow_id=\"w\"} 1"
        ));
        assert!(text.contains("hermod_workflow_node_errors_total"));
    }
}
