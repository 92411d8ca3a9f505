//! Evaluates chunks of the buffer: runs the graph, routes replayed dead letters, and dead-letters
//! failed messages.

mod context;
mod deferred;
mod fetches;
mod gaps;
mod guarded;
mod intervention;
mod lookups;
mod parallel;

use std::{ops::Range, sync::Arc, time::Instant};

use hermod_sdk::{Message, Operation, Position, SinkRecord};
use prometheus::IntCounter;

use super::{
    GraphVersion, SinkWork, TURN, TransactionBoundaries,
    failures::{FailedMessage, FailureRecorder},
    preparation::{OutageReporter, prepare, prepare_encoders},
};
use crate::{
    buffer::BufferEntry,
    graph::{EvaluationOutput, GraphInput, SinkSet},
    observe::{
        counters::EvaluatorCounters,
        tap::{TapChunkSession, TapObserver},
    },
    primitives::{compute::ComputePool, panics, stop::StopReason},
    storage::{
        envelope::{ReplayInfo, ReplayOf, ReplayTarget},
        resend_mark::ResendMark,
        settled::SettledRanges,
        source_position,
    },
};
pub(crate) use context::EvaluatorContext;
use deferred::DeferredObserver;
use fetches::LookupFetches;
use gaps::RouteGaps;
use intervention::push_stand_in;
pub(crate) use parallel::{EvaluatedPart, ParallelEvaluator};

/// I9: output size at which a chunk ends early. Steps can turn a MiB of small messages into
/// gigabytes.
const OUTPUT_BYTES_MAX: usize = 32 << 20;

/// Result of evaluating a chunk of the buffer.
pub(crate) struct EvaluatedChunk {
    /// Records by sink.
    pub(crate) records: Vec<Vec<SinkRecord>>,
    /// Sequence number of the first message.
    first: u64,
    pub(crate) next: u64,
    pub(crate) position: Option<Position>,
    pub(crate) boundaries: TransactionBoundaries,
    /// Entries that were not evaluated because the output had reached [`OUTPUT_BYTES_MAX`], or
    /// because they wait for lookups.
    pub(crate) rest: Vec<BufferEntry>,
}

impl EvaluatedChunk {
    /// Splits the chunk into work for each sink.
    pub(crate) fn into_work(self) -> Vec<SinkWork> {
        let work = self.records.into_iter().map(|records| SinkWork {
            records,
            next: self.next,
            position: self.position.clone(),
            boundaries: self.boundaries.clone(),
            lost: None,
        });
        work.collect()
    }
}

/// Evaluates chunks. The dispatcher has one, as does each lagging sink.
pub(crate) struct ChunkEvaluator {
    /// `None` while it is running on a compute thread.
    graph: Option<Box<GraphEvaluator>>,
    /// `None` if the graph only routes messages to sinks.
    compute: Option<Arc<ComputePool>>,
    is_busy: bool,
    failures: FailureRecorder,
    cx: EvaluatorContext,
}

/// The part of an evaluator that runs the steps. It never writes to the log, because it can outlive
/// its workflow by one message.
struct GraphEvaluator {
    cx: EvaluatorContext,
    filtered: IntCounter,
    out: EvaluationOutput,
    fetches: LookupFetches,
    /// What earlier runs have settled ahead of each sink's cursor.
    settled: Vec<SettledRanges>,
    gaps: RouteGaps,
    counters: EvaluatorCounters,
    tap_sessions: Vec<TapChunkSession>,
    deferred_events: DeferredObserver,
}

/// Output accumulated for a chunk so far.
struct ChunkOutput<'a> {
    /// Records by sink.
    records: &'a mut [Vec<SinkRecord>],
    failures: &'a mut Vec<FailedMessage>,
}

impl ChunkOutput<'_> {
    /// Adds a message to the records of `sinks`, bypassing the graph.
    fn push_to(&mut self, sinks: SinkSet, seq: u64, message: &Message) {
        for (sink, records) in self.records.iter_mut().enumerate() {
            if sinks.contains(sink) {
                let message = message.clone();
                records.push(SinkRecord { seq, message });
            }
        }
    }
}

/// Adds up the size of records as they are appended.
#[derive(Default)]
struct OutputMeter {
    /// Number of records counted so far, by sink.
    counted: Vec<usize>,
    bytes: usize,
}

impl OutputMeter {
    fn is_full(&mut self, records: &[Vec<SinkRecord>]) -> bool {
        self.counted.resize(records.len(), 0);
        for (records, counted) in records.iter().zip(&mut self.counted) {
            let sizes = records[*counted..]
                .iter()
                .map(|record| record.message.size());
            self.bytes += sizes.sum::<usize>();
            *counted = records.len();
        }
        self.bytes >= OUTPUT_BYTES_MAX
    }
}

impl ChunkEvaluator {
    pub(crate) fn new(cx: EvaluatorContext) -> Self {
        Self {
            compute: cx.versions.computes().then(|| cx.compute.clone()),
            is_busy: false,
            failures: FailureRecorder::new(&cx),
            graph: Some(Box::new(GraphEvaluator::new(cx.clone()))),
            cx,
        }
    }

    /// Returns how many leading entries can be evaluated as one chunk. A compressed entry can
    /// expand greatly, so it is evaluated alone (I9).
    pub(crate) fn chunk_len(&self, entries: &[BufferEntry]) -> usize {
        let is_compressed = |entry: &BufferEntry| {
            let version = self.cx.versions.for_seq(entry.seq);
            let decoder = version.and_then(|version| self.cx.decoder(entry, version));
            decoder.is_some_and(|decoder| {
                panics::catch(|| decoder.is_packed(&entry.message)).unwrap_or(true)
            })
        };
        let first = entries.iter().position(is_compressed);
        first.unwrap_or(entries.len()).max(1).min(entries.len())
    }

    /// Evaluates entries for the given sinks. Dead letters for failed messages are on disk when
    /// this returns.
    ///
    /// Not cancel-safe: a caller that drops the future must stop permanently.
    pub(crate) async fn evaluate(
        &mut self,
        entries: Vec<BufferEntry>,
        enabled_sinks: SinkSet,
    ) -> Result<EvaluatedChunk, StopReason> {
        let candidates = self
            .cx
            .rerouting
            .candidates(&self.cx, &entries, enabled_sinks);

        let (chunk, mut failures) = self.run_steps(entries, enabled_sinks).await?;
        if !candidates.is_empty() {
            let missed = self
                .cx
                .rerouting
                .find_missed(&self.cx, candidates, chunk.next);
            failures.extend(Box::pin(missed).await?);
        }
        self.failures.record(failures).await?;

        // After the dead letters, so that a failed message never appears as filtered.
        if let Some(graph) = &mut self.graph {
            graph.gaps.record(&chunk, enabled_sinks, &self.cx);
        }
        Ok(chunk)
    }

    /// Like [`Self::evaluate`], but records nothing. A message that fails just has no output.
    pub(crate) async fn rehearse(
        &mut self,
        entries: Vec<BufferEntry>,
        enabled_sinks: SinkSet,
    ) -> Result<EvaluatedChunk, StopReason> {
        let (chunk, _) = self.rehearse_with_failures(entries, enabled_sinks).await?;
        Ok(chunk)
    }

    /// The same, but also returns the sequence number of each failure.
    pub(crate) async fn rehearse_with_failures(
        &mut self,
        entries: Vec<BufferEntry>,
        enabled_sinks: SinkSet,
    ) -> Result<(EvaluatedChunk, Vec<u64>), StopReason> {
        let (chunk, failures) = self.run_steps(entries, enabled_sinks).await?;
        if let Some(graph) = &mut self.graph {
            graph.gaps = RouteGaps::new(chunk.records.len());
        }
        Ok((chunk, failures.iter().map(|failed| failed.seq).collect()))
    }

    pub(super) async fn run_steps(
        &mut self,
        entries: Vec<BufferEntry>,
        enabled_sinks: SinkSet,
    ) -> Result<(EvaluatedChunk, Vec<FailedMessage>), StopReason> {
        let mut graph = self.graph.take().ok_or_else(|| {
            StopReason::failed("an earlier evaluation of the steps was interrupted")
        })?;
        let evaluation = async move {
            let evaluated = graph.evaluate(entries, enabled_sinks).await;
            (graph, evaluated)
        };
        let (graph, evaluated) = match &self.compute {
            // I13: the cost of a message is unpredictable, so steps never run on the runtime's threads.
            Some(pool) => pool.run(Box::pin(evaluation), &mut self.is_busy).await?,
            None => evaluation.await,
        };

        self.graph = Some(graph);
        evaluated
    }

    /// Stores the dead letters of a part that was evaluated in parallel, and returns its records.
    pub(crate) async fn complete(
        &mut self,
        mut part: EvaluatedPart,
    ) -> Result<EvaluatedChunk, StopReason> {
        self.failures.record(part.failures).await?;
        part.gaps.record(&part.chunk, part.sinks, &self.cx);
        Ok(part.chunk)
    }
}

impl GraphEvaluator {
    fn new(mut cx: EvaluatorContext) -> Self {
        // This may outlive its workflow, so it must not keep the queue open.
        cx.dead_letters = None;
        cx.crash_watch = cx.crash_watch.filter(|_| cx.versions.computes());

        let mut out = EvaluationOutput::default();
        out.by_sink.resize_with(cx.sinks.len(), Vec::new);
        Self {
            fetches: LookupFetches::default(),
            settled: (0..cx.sinks.len())
                .map(|sink| cx.progress.with_settled(sink, |settled| settled.certain()))
                .collect(),
            gaps: RouteGaps::new(cx.sinks.len()),
            filtered: cx.metrics.filtered.with_label_values(&[&*cx.workflow]),
            cx,
            out,
            counters: EvaluatorCounters::default(),
            tap_sessions: Vec::new(),
            deferred_events: DeferredObserver::default(),
        }
    }

    /// Evaluates entries for the given sinks.
    #[expect(
        clippy::too_many_lines,
        reason = "one loop, with the state that it carries"
    )]
    async fn evaluate(
        &mut self,
        entries: Vec<BufferEntry>,
        enabled_sinks: SinkSet,
    ) -> Result<(EvaluatedChunk, Vec<FailedMessage>), StopReason> {
        let mut records = self.allocate_records(enabled_sinks, entries.len());
        let first = entries.first().map_or(0, BufferEntry::first_seq);
        let end = entries.last().map_or(0, |entry| entry.seq + 1);
        let has_steps = self.cx.versions.computes();
        let sampled = self.out.position.clone();
        let _activity = has_steps.then(|| self.cx.activity.begin(enabled_sinks, sampled));
        // Without steps the chunk cannot end early, so its position is known up front.
        let positions = entries
            .iter()
            .filter_map(|buffered| buffered.message.position.as_ref());
        let mut position = source_position::after_all(positions.filter(|_| !has_steps));
        let mut boundaries = TransactionBoundaries::default();
        let mut meter = OutputMeter::default();
        let mut failures = Vec::new();
        let mut slice_start = Instant::now();
        // A chunk usually has a single graph version; its counts are accumulated and published
        // together.
        let versions = self.cx.versions.clone();
        let mut current: Option<&GraphVersion> = None;
        let (mut entries, mut next) = (entries.into_iter(), end);
        while !(has_steps && meter.is_full(&records))
            && let Some(entry) = entries.next()
        {
            self.out.position.set_seq(entry.seq);
            next = entry.seq + 1;
            self.track_transaction(&entry, &mut boundaries);
            if has_steps && let Some(entry_position) = &entry.message.position {
                source_position::merge(&mut position, entry_position);
            }
            let Some(version) = versions.for_seq(entry.seq).map(Arc::as_ref) else {
                continue;
            };
            let mut output = ChunkOutput {
                records: &mut records,
                failures: &mut failures,
            };
            let mut sinks = enabled_sinks;
            if has_steps {
                sinks = self.bypass_for_skips(&entry, version, sinks, &mut output);
                if sinks.is_empty() && !enabled_sinks.is_empty() {
                    continue;
                }
            }

            let is_switch = current.is_none_or(|current| !std::ptr::eq(current, version));
            if is_switch {
                self.end_version(current.take());
            }
            let encoded = is_switch.then_some(enabled_sinks);
            if has_steps && !self.prepare(&entry, version, encoded, sinks).await? {
                push_stand_in(&entry, sinks, &mut output);
                continue;
            }
            if is_switch {
                self.begin_version(version, enabled_sinks, end);
                current = Some(version);
            }

            let following = entries.as_slice();
            self.evaluate_entry(entry, following, version, sinks, &mut output)
                .await?;
            if has_steps && slice_start.elapsed() > TURN {
                // Yield to other tasks, however long a program takes per message.
                tokio::task::yield_now().await;
                slice_start = Instant::now();
            }
            if !self.fetches.is_idle() && self.would_wait(following, version, sinks).await {
                break;
            }
        }
        self.end_chunk(current, next..end);
        let chunk = EvaluatedChunk {
            records,
            first,
            next,
            position,
            boundaries,
            rest: entries.collect(),
        };
        Ok((chunk, failures))
    }

    /// Waits until the entry's decoder is ready, and the encoders of the sinks in `encoded`.
    /// Returns false if it is skipped meanwhile.
    async fn prepare(
        &mut self,
        entry: &BufferEntry,
        version: &GraphVersion,
        encoded: Option<SinkSet>,
        sinks: SinkSet,
    ) -> Result<bool, StopReason> {
        let decoder = self.cx.decoder(entry, version);
        if decoder.is_none() && encoded.is_none() {
            return Ok(true);
        }

        let reporter = OutageReporter {
            status: &self.cx.status,
            workflow: &self.cx.workflow,
        };
        let preparation = async {
            if let Some(encoded) = encoded {
                prepare_encoders(&version.graph, encoded, reporter).await?;
            }
            match decoder {
                Some(decoder) => prepare(decoder, &entry.message, reporter).await,
                None => Ok(()),
            }
        };
        self.unless_skipped(entry.seq, sinks, preparation).await
    }

    /// Ends a chunk whose last message used `version`. `skipped` holds the sequence numbers that
    /// were left for the next chunk.
    fn end_chunk(&mut self, version: Option<&GraphVersion>, skipped: Range<u64>) {
        if skipped.start >= self.fetches.seqs.end {
            self.clear_lookups();
        }
        if let Some(version) = version.filter(|_| !skipped.is_empty()) {
            self.counters.release(&version.counters, skipped);
        }
        self.end_version(version);
    }

    /// Returns an empty record list for each sink, with room for `count` records if it is enabled.
    fn allocate_records(&self, enabled_sinks: SinkSet, count: usize) -> Vec<Vec<SinkRecord>> {
        let expected = |sink| usize::from(enabled_sinks.contains(sink)) * count;
        let sinks = 0..self.cx.sinks.len();
        sinks.map(expected).map(Vec::with_capacity).collect()
    }

    /// Records the entry's transaction membership, which sinks must preserve.
    fn track_transaction(&self, entry: &BufferEntry, boundaries: &mut TransactionBoundaries) {
        if !self.cx.transactions.has_any() {
            return;
        }
        // A replayed dead letter is never part of a transaction.
        if entry.replay.is_none() && self.cx.transactions.includes(&entry.message) {
            // A snapshot is no transaction, and waiting for its end would leave the sink idle.
            let message = &entry.message;
            let is_last = message.position.is_some() || message.operation == Operation::Snapshot;
            boundaries.record(entry.seq, is_last);
        } else {
            boundaries.record_standalone(entry.seq);
        }
    }

    /// Evaluates an entry. Returns `false` if lookup results are missing; the evaluation then has
    /// no effect and must be retried.
    fn evaluate_one(
        &mut self,
        entry: BufferEntry,
        version: &GraphVersion,
        enabled_sinks: SinkSet,
        output: &mut ChunkOutput<'_>,
    ) -> bool {
        let route = self.cx.route(&entry, enabled_sinks);
        let BufferEntry {
            seq,
            mut message,
            replay,
        } = entry;
        let may_be_resent = replay.is_some();
        let replay_of = replay.as_ref().and_then(|replay| {
            self.gaps.has_replays = true;
            replay.origin
        });
        if let Some(ReplayInfo {
            target: ReplayTarget::Sinks(names),
            ..
        }) = replay
        {
            output.push_to(self.cx.select_sinks(&names, enabled_sinks), seq, &message);
        }
        let Some((is_raw, enabled_sinks)) = route else {
            return true;
        };
        // Steps and encoders must neither see the mark nor lose it.
        let resend_mark = may_be_resent
            .then(|| ResendMark::take(&mut message))
            .flatten();

        let (graph, out, counters) = (&version.graph, &mut self.out, &mut self.counters);
        counters.seq = seq;
        let filtered = out.filtered;
        // A tap that was opened after a block was read starts with the next one.
        if (self.tap_sessions.is_empty() || message.block().is_some()) && !version.has_lookups {
            if resend_mark.is_none()
                && let Some(sink) = graph.passthrough_sink(&message, enabled_sinks, counters)
            {
                self.gaps.insert_for_others(sink, seq);
                if enabled_sinks.contains(sink)
                    && let Some(output) = output.records.get_mut(sink)
                {
                    output.push(SinkRecord { seq, message });
                }
                return true;
            }
            graph.enter(GraphInput { message, is_raw }, enabled_sinks, out, counters);
        } else {
            let original = &message.clone();
            let tap_observer = &mut TapObserver {
                counters,
                sessions: &mut self.tap_sessions,
                original,
            };
            let input = GraphInput { message, is_raw };
            if version.has_lookups {
                let events = &mut self.deferred_events;
                events.keeps_messages = !tap_observer.sessions.is_empty();
                graph.enter(input, enabled_sinks, out, events);
                if out.lookups.has_missing() {
                    events.clear();
                    out.undo(filtered);
                    return false;
                }
                events.replay(original, tap_observer);
            } else {
                graph.enter(input, enabled_sinks, out, tap_observer);
            }
        }
        if out.filtered > filtered && !counters.claim_filtered(&version.counters) {
            out.filtered = filtered;
        }
        self.take_records(seq, resend_mark, output);
        self.take_failures(seq, replay_of, output);
        true
    }

    fn take_records(
        &mut self,
        seq: u64,
        resend_mark: Option<ResendMark>,
        output: &mut ChunkOutput<'_>,
    ) {
        if let Some(mark) = resend_mark {
            for message in self.out.by_sink.iter_mut().flatten() {
                mark.put(message);
            }
        }

        let by_sink = self.out.by_sink.iter_mut().zip(output.records.iter_mut());
        for (sink, (messages, records)) in by_sink.enumerate() {
            if messages.is_empty() {
                self.gaps.insert(sink, seq);
            } else {
                records.extend(
                    messages
                        .drain(..)
                        .map(|message| SinkRecord { seq, message }),
                );
            }
        }
    }

    fn take_failures(
        &mut self,
        seq: u64,
        replay_of: Option<ReplayOf>,
        output: &mut ChunkOutput<'_>,
    ) {
        let failures = self.out.failures.drain(..).map(|failure| FailedMessage {
            seq,
            failure,
            replay_of,
            is_rerouted: false,
        });
        output.failures.extend(failures);
    }

    /// Starts evaluating messages of one version, all below `end`.
    fn begin_version(&mut self, version: &GraphVersion, enabled_sinks: SinkSet, end: u64) {
        self.counters
            .begin(&version.graph, &version.counters, enabled_sinks, end);
        self.tap_sessions = self.cx.taps.begin_chunk(&version.graph);
    }

    /// Publishes the counts and tap samples collected since `begin`.
    fn end_version(&mut self, version: Option<&GraphVersion>) {
        let Some(version) = version else {
            return;
        };
        self.tap_sessions.drain(..).for_each(TapChunkSession::end);
        self.filtered.inc_by(self.out.filtered);
        self.out.clear();
        let (metrics, workflow) = (&self.cx.metrics, &*self.cx.workflow);
        self.counters
            .end(&version.counters, |step_index, processed, errors| {
                let step = &version.graph.steps()[step_index];
                let labels = [workflow, &*step.id, step.kind];
                metrics
                    .node_processed
                    .with_label_values(&labels)
                    .inc_by(processed);
                if errors > 0 {
                    metrics
                        .node_errors
                        .with_label_values(&labels)
                        .inc_by(errors);
                }
            });
    }
}
