//! Derives metrics and events from periodic snapshots of running workflows.

use std::collections::HashMap;

use crate::{
    HistoryEvent, HistoryEventKind, IntervalMetrics, MetricResolution, MetricSubject,
    conditions::ConditionTracker,
};

/// The finest metrics interval.
const STEP_MS: u64 = MetricResolution::TenSeconds.seconds() * 1_000;

/// Maximum number of metric rows waiting to be stored (I9). While the disk is full, the newest rows
/// are dropped.
const PENDING_ROWS_MAX: usize = 100_000;

/// Maximum number of events waiting to be stored (I9).
const EVENTS_MAX: usize = 10_000;

/// An ongoing outage of a source or sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedOutage {
    /// Start time, in Unix milliseconds.
    pub since_ms: u64,
    /// The most recent error.
    pub reason: String,
    /// Number of failures since the outage started.
    pub failures: u64,
}

/// A snapshot of a sink's counters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SinkCounterSample {
    /// The sink's ID.
    pub id: String,
    /// Number of messages delivered since the run started.
    pub delivered: u64,
    /// Number of failed writes since the process started.
    pub errors: u64,
    /// Number of messages waiting for the sink.
    pub waiting: u64,
    /// Ingest time of the oldest waiting message, in Unix milliseconds.
    pub oldest_ms: Option<u64>,
    /// The sink's current outage, if any.
    pub trouble: Option<ObservedOutage>,
}

/// A snapshot of a running workflow. Counters are monotonic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WorkflowCounterSample {
    /// The workflow's ID.
    pub id: String,
    /// The workflow's source.
    pub source: String,
    /// The epoch of this run.
    pub epoch: u64,
    /// Number of messages ingested since the run started.
    pub taken: u64,
    /// Number of dead letters since the run started.
    pub dead_letters: u64,
    /// Number of errors since the process started.
    pub errors: u64,
    /// Sum in microseconds and count of the latencies from ingestion to sink acknowledgment since
    /// the process started.
    pub latency: (u64, u64),
    /// The source's current outage, if any.
    pub trouble: Option<ObservedOutage>,
    /// The reason there is no capacity for new messages, if any.
    pub no_room: Option<String>,
    /// The workflow's sinks.
    pub sinks: Vec<SinkCounterSample>,
}

/// The start of a workflow on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkflowStartRecord {
    /// The workflow's ID.
    pub workflow: String,
    /// Start time, in Unix milliseconds.
    pub at_ms: u64,
    /// The running version.
    pub version: u64,
    /// The previous owner, if it was another node, and whether that node released the workflow.
    pub from: Option<(String, bool)>,
}

/// Metrics and events waiting to be stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistoryBatch {
    /// Metrics by subject and interval start in Unix milliseconds. They are merged into the stored
    /// values.
    pub figures: HashMap<(MetricSubject, u64), IntervalMetrics>,
    /// Events that started, changed or ended. Each replaces its stored version.
    pub events: Vec<HistoryEvent>,
}

/// A workflow's counters at the previous snapshot.
#[derive(Debug, Default)]
struct PreviousCounters {
    epoch: u64,
    ingested: u64,
    dead_letters: u64,
    errors: u64,
    latency: (u64, u64),
    sinks: HashMap<String, (u64, u64)>,
    /// The last interval that has a row.
    at_ms: Option<u64>,
}

/// Compares each snapshot with the previous one.
#[derive(Debug)]
pub struct HistoryRecorder {
    node: String,
    previous: HashMap<String, PreviousCounters>,
    ongoing: ConditionTracker,
    pending: HistoryBatch,
}

/// Returns a counter's increase. A lower value than before means that the counter was reset.
fn counter_delta(previous: u64, current: u64) -> u64 {
    current.checked_sub(previous).unwrap_or(current)
}

impl HistoryRecorder {
    /// Creates a recorder for a node with no running workflows.
    pub fn new(node: &str) -> Self {
        Self {
            node: node.to_owned(),
            previous: HashMap::new(),
            ongoing: ConditionTracker::default(),
            pending: HistoryBatch::default(),
        }
    }

    /// Returns whether any event is ongoing.
    pub fn has_open_events(&self) -> bool {
        !self.ongoing.is_empty()
    }

    /// Records an instantaneous event.
    pub fn record_event(&mut self, mut event: HistoryEvent) {
        self.node.clone_into(&mut event.node);
        self.pending.events.push(event);
    }

    /// Records that a workflow started on this node.
    pub fn arrived(&mut self, start: WorkflowStartRecord) {
        let kind = match &start.from {
            None => HistoryEventKind::WorkflowStarted,
            Some((_, true)) => HistoryEventKind::WorkflowMoved,
            Some((_, false)) => HistoryEventKind::WorkflowTakenOver,
        };
        let mut event = HistoryEvent::at(start.at_ms, kind).of(&start.workflow);
        event.version = Some(start.version);
        event.from = start.from.map_or_default(|(node, _)| node);
        self.record_event(event);
    }

    /// Records a snapshot of the running workflows, the failing workflows with their errors, and
    /// the free and total disk space.
    pub fn observe(
        &mut self,
        now_ms: u64,
        snapshots: &[WorkflowCounterSample],
        failing: &[(String, String)],
        disk: (u64, u64),
    ) {
        let outages = snapshots
            .iter()
            .flat_map(|snapshot| outage_events(snapshot, now_ms));
        let failures = failing.iter().map(|(workflow, reason)| {
            HistoryEvent::since(now_ms, HistoryEventKind::WorkflowFailed)
                .of(workflow)
                .with_reason(reason.as_str())
        });

        self.observe_counters(now_ms, snapshots, disk);
        self.observe_conditions(now_ms, outages.chain(failures).collect());
    }

    /// Records every condition that holds now, each as an ongoing event. Those that are no longer
    /// among them have ended.
    pub fn observe_conditions(&mut self, now_ms: u64, conditions: Vec<HistoryEvent>) {
        for event in self.ongoing.update(now_ms, conditions) {
            self.record_event(event);
        }
    }

    /// Records the counters of the running workflows, and the free and total disk space.
    pub fn observe_counters(
        &mut self,
        now_ms: u64,
        snapshots: &[WorkflowCounterSample],
        (free_bytes, total_bytes): (u64, u64),
    ) {
        let at_ms = now_ms - now_ms % STEP_MS;
        let mut total = IntervalMetrics {
            free_bytes,
            total_bytes,
            ..IntervalMetrics::default()
        };
        for snapshot in snapshots {
            let metrics = self.record_workflow(snapshot, (now_ms, at_ms));
            total.taken += metrics.taken;
            total.waiting += metrics.waiting;
            total.lag_ms = total.lag_ms.max(metrics.lag_ms);
            total.errors += metrics.errors;
            total.dead_letters += metrics.dead_letters;
            let weighted =
                total.latency_us * total.delivered + metrics.latency_us * metrics.delivered;
            total.delivered += metrics.delivered;
            total.latency_us = weighted.checked_div(total.delivered).unwrap_or_default();
        }
        self.add(MetricSubject::default(), at_ms, &total);
    }

    /// Records and returns a workflow's metrics since the last snapshot.
    fn record_workflow(
        &mut self,
        snapshot: &WorkflowCounterSample,
        (now_ms, at_ms): (u64, u64),
    ) -> IntervalMetrics {
        let previous = self.previous.entry(snapshot.id.clone()).or_default();
        if previous.epoch != snapshot.epoch {
            previous.epoch = snapshot.epoch;
            (previous.ingested, previous.dead_letters) = (0, 0);
            previous
                .sinks
                .values_mut()
                .for_each(|(delivered, _)| *delivered = 0);
        }
        let (sum, samples) = (
            counter_delta(previous.latency.0, snapshot.latency.0),
            counter_delta(previous.latency.1, snapshot.latency.1),
        );
        let mut metrics = IntervalMetrics {
            taken: counter_delta(previous.ingested, snapshot.taken),
            errors: counter_delta(previous.errors, snapshot.errors),
            dead_letters: counter_delta(previous.dead_letters, snapshot.dead_letters),
            latency_us: sum.checked_div(samples).unwrap_or_default(),
            ..IntervalMetrics::default()
        };
        let mut sinks = Vec::new();
        for sink in &snapshot.sinks {
            let previous_sink = previous.sinks.entry(sink.id.clone()).or_default();
            let age = sink.oldest_ms.map(|oldest| now_ms.saturating_sub(oldest));
            let sink_metrics = IntervalMetrics {
                delivered: counter_delta(previous_sink.0, sink.delivered),
                errors: counter_delta(previous_sink.1, sink.errors),
                waiting: sink.waiting,
                lag_ms: age.filter(|_| sink.waiting > 0).unwrap_or_default(),
                ..IntervalMetrics::default()
            };
            *previous_sink = (sink.delivered, sink.errors);
            metrics.delivered += sink_metrics.delivered;
            metrics.waiting = metrics.waiting.max(sink_metrics.waiting);
            metrics.lag_ms = metrics.lag_ms.max(sink_metrics.lag_ms);
            sinks.push((sink.id.clone(), sink_metrics));
        }
        previous.ingested = snapshot.taken;
        previous.errors = snapshot.errors;
        previous.dead_letters = snapshot.dead_letters;
        previous.latency = snapshot.latency;
        let is_first = previous.at_ms.replace(at_ms) != Some(at_ms);
        let subject = |source: &str, sink: &str| MetricSubject {
            workflow: snapshot.id.clone(),
            source: source.to_owned(),
            sink: sink.to_owned(),
        };
        // One row per interval shows that the workflow ran. Sinks get a row only when they have
        // nonzero metrics.
        if is_first || metrics != IntervalMetrics::default() {
            self.add(subject(&snapshot.source, ""), at_ms, &metrics);
        }
        for (sink, sink_metrics) in sinks {
            if sink_metrics != IntervalMetrics::default() {
                self.add(subject("", &sink), at_ms, &sink_metrics);
            }
        }
        metrics
    }

    fn add(&mut self, subject: MetricSubject, at_ms: u64, metrics: &IntervalMetrics) {
        let rows = &mut self.pending.figures;
        if rows.len() < PENDING_ROWS_MAX || rows.contains_key(&(subject.clone(), at_ms)) {
            rows.entry((subject, at_ms)).or_default().merge(metrics);
        }
    }

    /// Takes the metrics and events recorded since the last call.
    pub fn take_updates(&mut self) -> HistoryBatch {
        std::mem::take(&mut self.pending)
    }

    /// Requeues a batch that could not be stored.
    pub fn restore_updates(&mut self, batch: HistoryBatch) {
        let later = std::mem::replace(&mut self.pending, batch);
        for ((subject, at_ms), metrics) in later.figures {
            self.add(subject, at_ms, &metrics);
        }
        self.pending.events.extend(later.events);
        let excess = self.pending.events.len().saturating_sub(EVENTS_MAX);
        self.pending.events.drain(..excess);
    }
}

/// Returns an event for each condition that is blocking a workflow.
fn outage_events(snapshot: &WorkflowCounterSample, now_ms: u64) -> Vec<HistoryEvent> {
    let waiting = snapshot.sinks.iter().map(|sink| sink.waiting).max();
    let event = |kind, part: &str, outage: &ObservedOutage, waiting: Option<u64>| HistoryEvent {
        failures: Some(outage.failures),
        waiting,
        ..HistoryEvent::since(outage.since_ms, kind)
            .of(&snapshot.id)
            .part(part)
            .with_reason(outage.reason.as_str())
    };
    let source = snapshot.trouble.iter();
    let source =
        source.map(|outage| event(HistoryEventKind::SourceAway, &snapshot.source, outage, None));
    let sinks = snapshot.sinks.iter().filter_map(|sink| {
        let outage = sink.trouble.as_ref()?;
        Some(event(
            HistoryEventKind::SinkAway,
            &sink.id,
            outage,
            Some(sink.waiting),
        ))
    });
    let no_room = snapshot.no_room.iter().map(|reason| HistoryEvent {
        waiting,
        ..HistoryEvent::since(now_ms, HistoryEventKind::NoRoom)
            .of(&snapshot.id)
            .with_reason(reason.as_str())
    });
    source.chain(sinks).chain(no_room).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn observation(epoch: u64, taken: u64, delivered: u64) -> WorkflowCounterSample {
        WorkflowCounterSample {
            id: "w".to_owned(),
            source: "hook".to_owned(),
            epoch,
            taken,
            errors: 5,
            sinks: vec![SinkCounterSample {
                id: "pg".to_owned(),
                delivered,
                waiting: taken - delivered,
                ..SinkCounterSample::default()
            }],
            ..WorkflowCounterSample::default()
        }
    }

    fn ingested(batch: &HistoryBatch) -> u64 {
        let rows = batch.figures.iter();
        let rows = rows.filter(|((subject, _), _)| subject.source == "hook");
        rows.map(|(_, metrics)| metrics.taken).sum()
    }

    #[test]
    fn counts_each_message_once_across_snapshots_and_runs() {
        let mut recorder = HistoryRecorder::new("n1");
        recorder.observe(5_000, &[observation(1, 10, 4)], &[], (7, 9));
        recorder.observe(9_000, &[observation(1, 30, 30)], &[], (6, 9));
        let batch = recorder.take_updates();
        assert_eq!(ingested(&batch), 30);
        let total = &batch.figures[&(MetricSubject::default(), 0)];
        assert_eq!(
            (total.delivered, total.waiting, total.free_bytes),
            (30, 6, 6)
        );
        assert_eq!(total.errors, 5);
        recorder.observe(70_000, &[observation(2, 3, 3)], &[], (6, 9));
        let batch = recorder.take_updates();
        assert_eq!(ingested(&batch), 3);
        assert_eq!(batch.figures[&(MetricSubject::default(), 70_000)].errors, 0);
        recorder.restore_updates(batch);
        recorder.observe(75_000, &[observation(2, 4, 4)], &[], (6, 9));
        assert_eq!(ingested(&recorder.take_updates()), 4);
    }

    #[test]
    fn idle_workflow_has_one_row_per_interval_and_no_sink_rows() {
        let mut recorder = HistoryRecorder::new("n1");
        let idle = WorkflowCounterSample {
            errors: 0,
            ..observation(1, 0, 0)
        };
        recorder.observe(1_000, std::slice::from_ref(&idle), &[], (0, 0));
        assert_eq!(recorder.take_updates().figures.len(), 2);
        recorder.observe(6_000, &[idle], &[], (0, 0));
        assert_eq!(recorder.take_updates().figures.len(), 1);
    }

    #[test]
    fn outage_records_start_end_and_peak_backlog() {
        let mut recorder = HistoryRecorder::new("n1");
        let mut failing_sink = observation(1, 50, 10);
        failing_sink.sinks[0].trouble = Some(ObservedOutage {
            since_ms: 4_000,
            reason: "connection refused".to_owned(),
            failures: 3,
        });
        recorder.observe(5_000, &[failing_sink.clone()], &[], (0, 0));
        let started = recorder.take_updates().events;
        assert_eq!(started.len(), 1);
        assert_eq!((started[0].at_ms, started[0].until_ms), (4_000, None));
        recorder.observe(10_000, &[failing_sink], &[], (0, 0));
        assert_eq!(recorder.take_updates().events, []);
        let failing = [("other".to_owned(), "no table".to_owned())];
        recorder.observe(15_000, &[observation(1, 50, 50)], &failing, (0, 0));
        let events = recorder.take_updates().events;
        let ended = events
            .iter()
            .find(|event| event.kind == HistoryEventKind::SinkAway)
            .unwrap();
        assert_eq!((ended.at_ms, ended.until_ms), (4_000, Some(15_000)));
        assert_eq!((ended.waiting, ended.failures), (Some(40), Some(3)));
        assert!(
            events
                .iter()
                .any(|event| event.kind == HistoryEventKind::WorkflowFailed)
        );
        recorder.observe(20_000, &[], &[], (0, 0));
        assert_eq!(recorder.take_updates().events[0].until_ms, Some(20_000));
    }
}
