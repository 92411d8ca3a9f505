//! Status reporting for a workflow.

use std::{collections::BTreeMap, sync::Arc};

use hermod_sdk::{Message, Operation, Text};
use serde::Serialize;

use super::{
    counters::LastError,
    fault::{Fault, OngoingFault, WorkflowFaults},
    lag::SourceDelay,
};
use crate::primitives::{clock, mutex::Mutex};

/// Lifecycle state of a workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum WorkflowRunState {
    /// The source or all sinks are unreachable. Errors are reported and the probes are retried.
    Probing,
    /// Messages are flowing, at least to the reachable sinks.
    Running,
    /// Ingest has stopped and buffered messages are being delivered.
    Draining,
    /// Stopped on request.
    Stopped,
    /// The source has ended and all messages are delivered.
    Completed,
    /// Stopped by an error that needs attention.
    Failed,
}

impl WorkflowRunState {
    /// Returns the name used in logs and the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Probing => "probing",
            Self::Running => "running",
            Self::Draining => "draining",
            Self::Stopped => "stopped",
            Self::Completed => "completed",
            Self::Failed => "failed",
        }
    }
}

/// A snapshot of a workflow's status.
#[derive(Clone, Debug, Serialize)]
pub struct WorkflowRunStatus {
    /// ID of the workflow.
    pub id: Text,
    /// Name of the workflow.
    pub name: Text,
    /// Lifecycle state.
    pub state: WorkflowRunState,
    /// Why the workflow is not running normally, such as a failed probe, blocked ingest, or a fatal
    /// error.
    pub reason: Option<String>,
    /// Epoch of the current run (I5).
    pub epoch: u64,
    /// The largest backlog of any sink, including its parked messages.
    pub buffered: u64,
    /// Sequence number of the next message.
    pub next: u64,
    /// Status of the source.
    pub source: SourceStatus,
    /// Status of each sink.
    pub sinks: Vec<SinkStatus>,
    /// Number of open dead letters. Absent if the engine has no log.
    pub dead_letters: Option<u64>,
}

/// A snapshot of a source's status.
#[derive(Clone, Debug, Default, Serialize)]
pub struct SourceStatus {
    /// ID of the source.
    pub id: Text,
    /// Connector type of the source.
    pub kind: &'static str,
    /// Ingest time of the newest message, in milliseconds since the Unix epoch. Absent until this
    /// run has ingested one.
    pub newest_ms: Option<i64>,
    /// The ongoing error that keeps the source from producing messages.
    pub trouble: Option<OngoingError>,
}

/// An ongoing error of a source or sink, from the first failure until the next success.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OngoingError {
    /// Error message of the latest failure.
    pub reason: String,
    /// Time of the first failure, in milliseconds since the Unix epoch.
    pub since_ms: i64,
    /// Time of the latest failure, in milliseconds since the Unix epoch.
    pub latest_ms: i64,
    /// Number of consecutive failures.
    pub failures: u64,
}

/// A snapshot of a sink's status.
#[derive(Clone, Debug, Default, Serialize)]
pub struct SinkStatus {
    /// ID of the sink.
    pub id: Text,
    /// Connector type of the sink.
    pub kind: &'static str,
    /// Sequence number of the next message that the sink must confirm.
    pub next: u64,
    /// Number of messages waiting for the sink.
    pub backlog: u64,
    /// Ingest time of the oldest in-flight message, in milliseconds since the Unix epoch.
    pub oldest_ms: Option<i64>,
    /// The ongoing error that keeps the sink from accepting messages.
    pub trouble: Option<OngoingError>,
    /// Whether the sink has detached from the dispatcher and is catching up from the log.
    pub lagging: bool,
}

#[derive(Debug)]
struct ReportedStatus {
    state: WorkflowRunState,
    reason: Option<Fault>,
    /// Errors by input: the empty string for the source reader, and the step ID for each ingress.
    input_errors: BTreeMap<Text, OngoingFault>,
    /// Every failed read or open of this run. Unlike an input's error, it outlasts a reopen.
    source_failures: Option<OngoingFault>,
    sinks: Vec<ReportedSinkStatus>,
    /// Messages other than table events that the sources have produced in this run.
    read_records: u64,
    source_delay: Option<SourceDelay>,
}

#[derive(Clone, Debug, Default)]
struct ReportedSinkStatus {
    error: Option<OngoingFault>,
    oldest_ms: Option<i64>,
    lagging: bool,
    /// Messages delivered since the start of the run.
    delivered: u64,
    /// How many of them were table events.
    delivered_events: u64,
    errors: u64,
    last_error: Option<LastError>,
}

/// Shared handle through which a workflow's components report their status.
#[derive(Clone, Debug)]
pub(crate) struct WorkflowStatusReporter {
    inner: Arc<Mutex<ReportedStatus>>,
}

impl WorkflowStatusReporter {
    pub(crate) fn new(sinks: usize) -> Self {
        let sinks = vec![ReportedSinkStatus::default(); sinks];
        let state = ReportedStatus {
            state: WorkflowRunState::Probing,
            reason: None,
            input_errors: BTreeMap::new(),
            source_failures: None,
            read_records: 0,
            source_delay: None,
            sinks,
        };
        Self {
            inner: Arc::new(Mutex::new(state)),
        }
    }

    pub(crate) fn state(&self) -> WorkflowRunState {
        self.inner.lock().state
    }

    /// Transitions to `state`. Terminal states are final.
    pub(crate) fn transition(&self, state: WorkflowRunState, reason: Option<Fault>) {
        let mut status = self.inner.lock();
        if matches!(
            status.state,
            WorkflowRunState::Stopped | WorkflowRunState::Completed | WorkflowRunState::Failed
        ) {
            return;
        }
        status.state = state;
        status.reason = reason;
    }

    /// Sets the reason why the workflow has not started, if it is still probing.
    pub(crate) fn set_probing_reason(&self, reason: Option<Fault>) {
        let mut state = self.inner.lock();
        if state.state == WorkflowRunState::Probing {
            state.reason = reason;
        }
    }

    /// Transitions from `Probing` to `Running`. Does nothing in any other state.
    pub(crate) fn mark_running(&self) {
        let mut state = self.inner.lock();
        if state.state == WorkflowRunState::Probing {
            state.state = WorkflowRunState::Running;
            state.reason = None;
        }
    }

    pub(crate) fn reason(&self) -> Option<String> {
        self.inner
            .lock()
            .reason
            .as_ref()
            .map(|fault| fault.text.clone())
    }

    pub(crate) fn set_reason(&self, reason: Option<Fault>) {
        self.inner.lock().reason = reason;
    }

    /// Like [`Self::set_reason`], but keeps the reason why the workflow has failed.
    pub(crate) fn set_passing_reason(&self, reason: Option<Fault>) {
        let mut status = self.inner.lock();
        if status.state != WorkflowRunState::Failed {
            status.reason = reason;
        }
    }

    /// Sets or clears the source reader's error.
    pub(crate) fn set_source_error(&self, fault: Option<Fault>) {
        self.set_input_error(&Text::default(), fault);
    }

    /// Counts a failure of the source, even one that only asks for a reopen.
    pub(crate) fn count_source_failure(&self, fault: Fault) {
        let failures = &mut self.inner.lock().source_failures;
        *failures = Some(OngoingFault::after(failures.as_ref(), fault));
    }

    pub(crate) fn source_failures(&self) -> Option<OngoingError> {
        self.inner.lock().source_failures.as_ref().map(Into::into)
    }

    /// Sets or clears the error of an ingress, identified by its step ID.
    pub(crate) fn set_input_error(&self, input: &Text, fault: Option<Fault>) {
        let errors = &mut self.inner.lock().input_errors;
        let previous = errors.remove(input);
        if let Some(fault) = fault {
            errors.insert(input.clone(), OngoingFault::after(previous.as_ref(), fault));
        }
    }

    /// Sets or clears a sink's error.
    pub(crate) fn set_sink_error(&self, sink: usize, fault: Option<Fault>) {
        if let Some(state) = self.inner.lock().sinks.get_mut(sink) {
            state.error = fault.map(|fault| OngoingFault::after(state.error.as_ref(), fault));
        }
    }

    /// Records the ingest time of a sink's oldest in-flight message, or `None` once it is
    /// delivered.
    pub(crate) fn set_oldest_in_flight(&self, sink: usize, oldest_ms: Option<i64>) {
        if let Some(state) = self.inner.lock().sinks.get_mut(sink) {
            state.oldest_ms = oldest_ms;
        }
    }

    /// Counts messages delivered to a sink.
    pub(crate) fn count_delivered(&self, sink: usize, messages: u64) {
        if let Some(state) = self.inner.lock().sinks.get_mut(sink) {
            state.delivered += messages;
        }
    }

    /// Counts the table events among the messages delivered to a sink.
    pub(crate) fn count_delivered_events(&self, sink: usize, events: usize) {
        if events > 0
            && let Some(state) = self.inner.lock().sinks.get_mut(sink)
        {
            state.delivered_events += events as u64;
        }
    }

    /// Counts messages from a source that are not table events.
    pub(crate) fn count_read(&self, records: usize) {
        self.inner.lock().read_records += records as u64;
    }

    /// Records how old the newest message of a source is.
    pub(crate) fn record_source_delay(&self, newest: &Message) {
        let read_ms = clock::now_ms();
        self.inner.lock().source_delay = newest
            .event_time_ms
            .filter(|_| newest.operation != Operation::Snapshot)
            .map(|event_ms| SourceDelay {
                read_ms,
                delay_ms: read_ms.saturating_sub(event_ms).max(0) as u64,
                is_from_commit: newest.operation != Operation::Event,
            });
    }

    pub(crate) fn source_delay(&self) -> Option<SourceDelay> {
        self.inner.lock().source_delay
    }

    /// Returns the number of messages read, and delivered to each sink, without table events.
    pub(crate) fn record_counts(&self) -> (u64, Vec<u64>) {
        let state = self.inner.lock();
        let delivered = state
            .sinks
            .iter()
            .map(|sink| sink.delivered.saturating_sub(sink.delivered_events));
        (state.read_records, delivered.collect())
    }

    /// Returns the number of messages delivered to each sink.
    pub(crate) fn delivered(&self) -> Vec<u64> {
        let state = self.inner.lock();
        state.sinks.iter().map(|sink| sink.delivered).collect()
    }

    /// Counts messages that could not be delivered to a sink.
    pub(crate) fn count_errors(&self, sink: usize, errors: u64, reason: &str) {
        if let Some(state) = self.inner.lock().sinks.get_mut(sink) {
            state.errors += errors;
            state.last_error = Some(LastError::now(reason));
        }
    }

    /// Returns a sink's number of undelivered messages and its last error.
    pub(crate) fn errors(&self, sink: usize) -> (u64, Option<LastError>) {
        let state = self.inner.lock();
        let sink = state.sinks.get(sink);
        sink.map_or((0, None), |sink| (sink.errors, sink.last_error.clone()))
    }

    pub(crate) fn set_lagging(&self, sink: usize, lagging: bool) {
        if let Some(state) = self.inner.lock().sinks.get_mut(sink) {
            state.lagging = lagging;
        }
    }

    pub(crate) fn source_error(&self) -> Option<OngoingError> {
        self.faults().source.as_ref().map(Into::into)
    }

    pub(crate) fn faults(&self) -> WorkflowFaults {
        let state = self.inner.lock();
        WorkflowFaults {
            workflow: state.reason.clone(),
            source: state
                .input_errors
                .values()
                .cloned()
                .reduce(OngoingFault::merge),
            sinks: state.sinks.iter().map(|sink| sink.error.clone()).collect(),
        }
    }

    /// Fills in the reported fields of a sink's status.
    pub(crate) fn fill_sink_status(&self, sink: usize, status: &mut SinkStatus) {
        if let Some(state) = self.inner.lock().sinks.get(sink) {
            status.trouble = state.error.as_ref().map(Into::into);
            status.oldest_ms = state.oldest_ms;
            status.lagging = state.lagging;
        }
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::{ErrorCause, ErrorKind};

    use super::*;

    #[test]
    fn cause_follows_the_latest_error() {
        let status = WorkflowStatusReporter::new(1);
        status.set_sink_error(0, Some(Fault::new(ErrorCause::TimedOut, "no answer")));
        let rejection = Fault::of_record(ErrorKind::Rejected, "timed out".to_owned());
        status.set_sink_error(0, Some(rejection));

        let fault = status.faults().sinks.remove(0).unwrap();
        assert_eq!(fault.failures, 2);
        assert_eq!(fault.latest.cause, ErrorCause::Rejected);
        assert!(fault.latest.is_rejection());
    }

    #[test]
    fn clearing_one_input_error_keeps_the_others() {
        let status = WorkflowStatusReporter::new(0);
        status.set_source_error(Some(Fault::new(
            ErrorCause::Unavailable,
            "the database is away",
        )));
        status.set_input_error(
            &"hook".into(),
            Some(Fault::new(ErrorCause::NoSpace, "no room")),
        );
        assert_eq!(status.source_error().unwrap().failures, 2);
        status.set_input_error(&"hook".into(), None);
        assert_eq!(
            status.source_error().unwrap().reason,
            "the database is away"
        );
        status.set_source_error(None);
        assert_eq!(status.source_error(), None);
    }
}
