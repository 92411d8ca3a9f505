//! Turns messages that failed in a step into dead letters.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use hermod_sdk::Text;
use prometheus::IntCounter;

use super::EvaluatorContext;
use crate::{
    dead_letter::{
        self, APPROVAL, DeadLetterOrigin, QUARANTINED, QUARANTINED_REPLAY, REROUTED, UNDECODED,
        store_dead_letters,
    },
    graph::{FailureCause, SinkSet, StepFailure},
    primitives::{clock, stop::StopReason},
    storage::envelope::ReplayOf,
};

/// Maximum log lines per [`LOG_WINDOW`] and level. One request body can contain a hundred thousand
/// invalid rows.
const LOGGED_MAX: usize = 20;
const LOG_WINDOW: Duration = Duration::from_secs(10);

/// A buffered message that failed in a step.
pub(super) struct FailedMessage {
    pub(super) seq: u64,
    pub(super) failure: StepFailure,
    pub(super) replay_of: Option<ReplayOf>,
    /// Whether it concerns sinks that have already passed the message.
    pub(super) is_rerouted: bool,
}

/// For each sink, the last unreadable message whose dead letter this run has stored. A sink that
/// rewinds, as after declining blocks, meets those messages again.
#[derive(Clone, Default)]
pub(crate) struct UnreadableMarks(BTreeMap<usize, u64>);

impl UnreadableMarks {
    /// Limits a failure to the sinks that have no dead letter for it. Returns `false` if all have one.
    fn admit(&mut self, failed: &mut FailedMessage, sink_count: usize) -> bool {
        let sinks = failed.failure.sinks;
        // In a graph without steps, this is the cause of an unreadable message.
        if failed.failure.cause != FailureCause::Step || sinks.is_empty() {
            return true;
        }

        failed.failure.sinks = SinkSet::default();
        for sink in (0..sink_count).filter(|sink| sinks.contains(*sink)) {
            if self.0.get(&sink).is_none_or(|last| *last < failed.seq) {
                self.0.insert(sink, failed.seq);
                failed.failure.sinks.insert(sink);
            }
        }
        !failed.failure.sinks.is_empty()
    }
}

/// Stores, counts and logs the failures of one evaluator.
pub(super) struct FailureRecorder {
    cx: EvaluatorContext,
    errors: IntCounter,
    error_log_limit: LogLimit,
    warning_log_limit: LogLimit,
}

/// Rate limiter for log lines.
#[derive(Default)]
struct LogLimit {
    window_start: Option<Instant>,
    logged: usize,
    suppressed: u64,
}

impl LogLimit {
    /// Returns the number of suppressed lines if a line may be logged now, or `None` otherwise.
    fn admit(&mut self) -> Option<u64> {
        if self
            .window_start
            .is_none_or(|start| start.elapsed() >= LOG_WINDOW)
        {
            (self.window_start, self.logged) = (Some(Instant::now()), 0);
        }
        if self.logged == LOGGED_MAX {
            self.suppressed += 1;
            return None;
        }
        self.logged += 1;
        Some(std::mem::take(&mut self.suppressed))
    }
}

impl FailureRecorder {
    pub(super) fn new(cx: &EvaluatorContext) -> Self {
        let stage_labels = [&*cx.workflow, &*cx.source, "transform"];
        Self {
            cx: cx.clone(),
            errors: cx.metrics.errors.with_label_values(&stage_labels),
            error_log_limit: LogLimit::default(),
            warning_log_limit: LogLimit::default(),
        }
    }

    /// Returns whether an earlier run has settled a message for these sinks, ahead of their cursors.
    fn is_settled(&self, seq: u64, sinks: SinkSet) -> bool {
        let sinks = sinks.intersection(SinkSet::all(self.cx.sinks.len()));
        !sinks.is_empty() && self.cx.unsettled(seq, sinks).is_empty()
    }

    /// Writes the failures as dead letters, and waits until they are on disk.
    pub(super) async fn record(
        &mut self,
        mut failures: Vec<FailedMessage>,
    ) -> Result<(), StopReason> {
        // Steps and decoders may split a message, or treat it differently the next time.
        if failures.is_empty() || self.cx.versions.computes() {
            return self.store(failures).await;
        }

        // I3: no other evaluator may rely on a dead letter before it is durable.
        let marks = self.cx.unreadable_marks.clone();
        let mut stored = marks.lock().await;
        let mut advanced = stored.clone();
        failures.retain_mut(|failed| advanced.admit(failed, self.cx.sinks.len()));
        self.store(failures).await?;
        *stored = advanced;
        Ok(())
    }

    async fn store(&mut self, failures: Vec<FailedMessage>) -> Result<(), StopReason> {
        let Some(first) = failures.first() else {
            return Ok(());
        };
        self.errors.inc_by(failures.len() as u64);
        let Some(dead_letters) = self.cx.dead_letters.clone() else {
            return Err(StopReason::failed(format!(
                "a message failed in a step, and there is no write-ahead log for dead letters: {}",
                first.failure.reason
            )));
        };
        let time_ms = clock::now_ms();
        let mut entries = Vec::with_capacity(failures.len());
        for failed in failures {
            self.cx.progress.exclude(failed.seq..failed.seq + 1);
            if !failed.is_rerouted && self.is_settled(failed.seq, failed.failure.sinks) {
                continue;
            }
            let cause = failed.failure.cause;
            let entry = self.entry(failed, time_ms);
            self.log(&entry, cause);
            for sink in &entry.sinks {
                let labels = [&*self.cx.workflow, &**sink];
                self.cx
                    .metrics
                    .dead_letters
                    .with_label_values(&labels)
                    .inc();
            }
            entries.push(entry);
        }
        if entries.is_empty() {
            return Ok(());
        }

        store_dead_letters(
            &dead_letters,
            &entries,
            &self.cx.status,
            &self.cx.metrics,
            &self.cx.workflow,
            Some(self.cx.progress.outcomes()),
            |_, _| {},
        )
        .await
    }

    fn entry(&self, failed: FailedMessage, time_ms: i64) -> dead_letter::DeadLetterEntry {
        let failure = failed.failure;
        let (kind, attempts) = match failure.cause {
            FailureCause::Crashes(crashes) if failure.is_raw => (QUARANTINED, crashes),
            FailureCause::Crashes(crashes) => (QUARANTINED_REPLAY, crashes),
            FailureCause::Rerouted => (REROUTED, 1),
            _ if failure.awaits_approval => (APPROVAL, 1),
            _ if failure.is_raw => (UNDECODED, 1),
            _ => ("transform", 1),
        };
        let sinks = self.cx.sinks.iter().enumerate();
        let sinks = sinks.filter(|(sink, _)| failure.sinks.contains(*sink));
        dead_letter::DeadLetterEntry {
            sinks: sinks.map(|(_, name)| name.clone()).collect(),
            message: failure.message,
            origin: match failure.cause {
                FailureCause::Rerouted => DeadLetterOrigin::Sink(failure.step),
                _ => DeadLetterOrigin::Node(failure.step),
            },
            kind: Text::from_static(kind),
            reason: failure.reason,
            attempts: attempts.into(),
            time_ms,
            replay_of: failed.replay_of,
            buffer_seq: Some(failed.seq),
        }
    }

    fn log(&mut self, entry: &dead_letter::DeadLetterEntry, cause: FailureCause) {
        let limit = match cause {
            FailureCause::Step | FailureCause::Rerouted => &mut self.warning_log_limit,
            FailureCause::Schema | FailureCause::Crashes(_) => &mut self.error_log_limit,
        };
        let Some(suppressed) = limit.admit() else {
            return;
        };
        let suppressed = (suppressed > 0).then_some(suppressed);
        let (workflow, id) = (&self.cx.workflow, &entry.message.id);
        let (origin, reason) = (&entry.origin, &entry.reason);
        match cause {
            FailureCause::Step | FailureCause::Rerouted => tracing::warn!(
                %workflow, message_id = %id, %origin, %reason, suppressed,
                "message sent to the dead-letter queue"
            ),
            FailureCause::Schema => tracing::error!(
                %workflow, message_id = %id, %origin, %reason, suppressed,
                "message failed schema validation and became a dead letter"
            ),
            FailureCause::Crashes(_) => tracing::error!(
                %workflow, message_id = %id, %origin, %reason, suppressed,
                "message was quarantined and became a dead letter"
            ),
        }
    }
}
