//! Samples how long each sink's oldest message has waited, and what for.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use hermod_sdk::Text;
use tokio::time::{Instant, sleep};

use super::{PipelineShared, tables::time_to_next_update};
use crate::{
    buffer::{BufferRead, ChunkLimit},
    graph::stateful_kind,
    observe::lag::{BacklogSample, BacklogTrend, Bottleneck, BottleneckKind, WorkflowLag},
    plan::BufferPlan,
    primitives::{clock, mutex::Mutex, stop::StopReason},
};

/// Interval between samples while messages wait.
const BUSY_INTERVAL: Duration = Duration::from_millis(250);

/// How many samples decide whether a step is the bottleneck.
const STEP_SAMPLES: usize = 20;

/// A message that is younger than this is merely on its way.
const LAG_MS_MIN: u64 = 1_000;

/// A source that has been free to produce for this long, and has not, is no longer behind.
const SOURCE_IDLE_MS: i64 = 3_000;

/// The gauges in which brokers count the messages that have yet to be read.
const UNREAD_GAUGES: [&str; 3] = ["lag_records", "messages_behind", "entries_behind"];

/// The latest sample of each sink, or `None` if it keeps up.
#[derive(Default)]
pub(super) struct SinkLags(Mutex<Vec<Option<SinkLag>>>);

#[derive(Clone)]
pub(super) struct SinkLag {
    /// Since when its oldest message is due.
    since_ms: i64,
    pub(super) catch_up_ms: Option<u64>,
    slow_step: Option<Text>,
}

impl SinkLag {
    pub(in crate::runtime) fn age_ms(&self) -> u64 {
        clock::now_ms().saturating_sub(self.since_ms).max(0) as u64
    }
}

/// Samples all sinks until the future is dropped.
pub(super) async fn monitor(shared: Arc<PipelineShared>) -> Result<(), StopReason> {
    let mut samplers: Vec<SinkSampler> = (0..shared.plan.sinks.len())
        .map(|index| SinkSampler {
            index,
            previous_end: shared.start_seqs.0,
            previous_ms: shared.started_ms,
            ..SinkSampler::default()
        })
        .collect();

    loop {
        let mut lags = Vec::with_capacity(samplers.len());
        for (sampler, cursor) in samplers.iter_mut().zip(shared.progress.cursors()) {
            lags.push(sampler.sample(&shared, cursor).await);
        }

        let is_busy = lags.iter().flatten().any(|lag| lag.age_ms() > 0);
        *shared.lags.0.lock() = lags;
        sleep(if is_busy {
            BUSY_INTERVAL
        } else {
            time_to_next_update()
        })
        .await;
    }
}

#[derive(Default)]
struct SinkSampler {
    index: usize,
    /// Where the buffer ended at the previous sample, and when that was.
    previous_end: u64,
    previous_ms: i64,
    /// The cursor that `head_ms` was read at.
    head_seq: Option<u64>,
    /// When the message at the cursor entered the buffer. It never falls, although replays and the
    /// output of stateful steps keep earlier ingest times.
    head_ms: Option<i64>,
    trend: BacklogTrend,
    /// The step that most of the backlog was waiting for at each recent sample, if any.
    steps: VecDeque<Option<Text>>,
}

impl SinkSampler {
    async fn sample(&mut self, shared: &PipelineShared, cursor: u64) -> Option<SinkLag> {
        let now_ms = clock::now_ms();
        let (_, end) = shared.buffer.bounds();
        let keeps_up = cursor >= self.previous_end;
        if keeps_up {
            self.head_ms = Some(self.previous_ms);
        } else if self.head_seq != Some(cursor) {
            self.head_ms = self.head_ms.max(ingest_time(shared, cursor).await);
            self.head_seq = Some(cursor);
        }
        self.previous_end = end;
        self.previous_ms = now_ms;

        let buffered_ms = (!keeps_up).then(|| self.head_ms.unwrap_or(shared.started_ms));
        let parked_ms = shared.progress.oldest_parked_ms(self.index);
        let Some(oldest_ms) = buffered_ms.into_iter().chain(parked_ms).min() else {
            self.trend = BacklogTrend::default();
            self.steps.clear();
            return None;
        };

        let backlog = shared.progress.backlog(self.index, end);
        let catch_up = self.trend.update(BacklogSample {
            at: Instant::now(),
            backlog,
            settled: end - backlog,
        });

        // A sink that collects messages on purpose is not behind meanwhile.
        let sink = &shared.plan.sinks[self.index];
        let flush_ms = sink
            .factory
            .terms()
            .confirms_later
            .map_or(0, |limits| limits.age_max_ms);
        Some(SinkLag {
            since_ms: oldest_ms.saturating_add_unsigned(flush_ms.max(sink.delivery.batch.wait_ms)),
            catch_up_ms: catch_up.map(|left| left.as_millis() as u64),
            slow_step: self.sample_steps(shared, end, backlog),
        })
    }

    /// Returns the busiest step, if the steps hold most of the backlog for most of the time. Behind
    /// a slow sink, they are idle.
    fn sample_steps(&mut self, shared: &PipelineShared, end: u64, backlog: u64) -> Option<Text> {
        let step = shared
            .activity
            .oldest_for(self.index)
            .filter(|(seq, _)| 2 * end.saturating_sub(*seq) >= backlog)
            .and_then(|(seq, step)| shared.versions.for_seq(seq)?.graph.steps().get(step));
        self.steps.push_front(step.map(|step| step.id.clone()));
        self.steps.truncate(STEP_SAMPLES);

        let busy: Vec<&Text> = self.steps.iter().flatten().collect();
        let busiest = *busy
            .iter()
            .max_by_key(|step| busy.iter().filter(|other| other == step).count())?;
        (2 * busy.len() > self.steps.len()).then(|| busiest.clone())
    }
}

/// Returns `None` for a replayed dead letter, and for a message that is gone or damaged.
async fn ingest_time(shared: &PipelineShared, seq: u64) -> Option<i64> {
    let mut reader = shared.buffer.backlog_reader(seq, Some(Arc::new(|_| true)));
    let read = tokio::select! {
        read = reader.read(ChunkLimit { messages: 1, bytes: 1 }) => read,
        // A ring that has dropped the message would wait for the next one.
        () = shared.progress.wait_until_passed(seq + 1) => return None,
    };
    let Ok(BufferRead::Entries(entries)) = read else {
        return None;
    };

    entries
        .first()
        .filter(|entry| {
            entry
                .replay
                .as_ref()
                .is_none_or(|replay| replay.origin.is_none())
        })
        .map(|entry| entry.message.ingest_time_ms)
}

impl PipelineShared {
    pub(super) fn sink_lag(&self, sink: usize) -> Option<SinkLag> {
        let lag = self.lags.0.lock().get(sink)?.clone()?;
        let has_backlog = self.progress.backlog(sink, self.buffer.bounds().1) > 0;
        (has_backlog && lag.age_ms() >= LAG_MS_MIN && !self.stopped.is_cancelled()).then_some(lag)
    }

    pub(super) fn lag(&self, limit: Duration) -> Option<WorkflowLag> {
        let sinks = 0..self.plan.sinks.len();
        let slowest = sinks
            .clone()
            .filter_map(|sink| Some((sink, self.sink_lag(sink)?)))
            .min_by_key(|(_, lag)| lag.since_ms);
        let buffered_ms = slowest.as_ref().map_or(0, |(_, lag)| lag.age_ms());
        let source_ms = self.source_lag_ms(slowest.is_some());
        let age_ms = buffered_ms.max(source_ms);
        if age_ms < LAG_MS_MIN || self.stopped.is_cancelled() {
            return None;
        }

        let bottleneck = match (slowest, self.sink_that_fills_ring()) {
            (Some((sink, lag)), _) => self.bottleneck_of(sink, lag.slow_step),
            (None, Some(sink)) => self.bottleneck_of(sink, None),
            (None, None) => Bottleneck::new(BottleneckKind::Source, &self.plan.source.id),
        };
        // The workflow catches up only if all of its sinks do, and little is left at the source.
        let catch_up_ms = sinks
            .filter_map(|sink| self.sink_lag(sink))
            .try_fold(0, |longest: u64, lag| Some(longest.max(lag.catch_up_ms?)))
            .filter(|_| source_ms < buffered_ms);

        let is_behind = Duration::from_millis(age_ms) > limit;
        Some(WorkflowLag::new(age_ms, is_behind, bottleneck, catch_up_ms))
    }

    fn bottleneck_of(&self, sink: usize, slow_step: Option<Text>) -> Bottleneck {
        let plan = &self.plan.sinks[sink];
        let is_taking = !self.flows[sink].is_paused() && self.status.faults().sinks[sink].is_none();
        let (kind, id) = match slow_step {
            Some(step) if is_taking => (BottleneckKind::Step, step),
            _ if stateful_kind(plan.kind).is_some() => (BottleneckKind::Step, plan.id.clone()),
            _ => (BottleneckKind::Sink, plan.id.clone()),
        };
        Bottleneck::new(kind, &id)
    }

    /// A ring is too small to show a lag, so a slow sink makes its source fall behind.
    fn sink_that_fills_ring(&self) -> Option<usize> {
        let BufferPlan::Ring { messages, .. } = self.plan.buffer else {
            return None;
        };
        let (_, end) = self.buffer.bounds();
        (0..self.plan.sinks.len())
            .find(|sink| 2 * self.progress.backlog(*sink, end) >= messages as u64)
    }

    fn source_lag_ms(&self, has_backlog: bool) -> u64 {
        let Some(delay) = self
            .status
            .source_delay()
            .filter(|delay| delay.delay_ms >= LAG_MS_MIN)
        else {
            return 0;
        };

        let is_current = has_backlog || clock::now_ms() - delay.read_ms < SOURCE_IDLE_MS;
        let has_unread = self
            .source_mailbox
            .report()
            .gauges
            .iter()
            .any(|gauge| UNREAD_GAUGES.contains(&&*gauge.name) && gauge.value > 0.0);
        if is_current && (delay.is_from_commit || has_unread) {
            delay.delay_ms
        } else {
            0
        }
    }
}
