//! Runs a stateful operator as a sink of its workflow.

mod inputs;
mod sink;

use std::{
    sync::{Arc, Mutex as StdMutex, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use hermod_sdk::{Batch, ConnectorError, ErrorKind, Message, SinkRecord, Text, TransformError};
use hermod_wal::{LogReadLimit, Seq, StreamId};
use tokio::sync::{Mutex, OwnedMutexGuard, watch};

use crate::{
    buffer::{FileBuffer, progress::DeliveryProgress},
    dead_letter::{self, DeadLetterOrigin, DeadLetterQueue},
    graph::operator::{
        EventTimeClock, OperatorContext, OperatorStateStore, OperatorTiming, StateDecoder,
        StateDelta, StateEncoder, StatefulStep,
    },
    ingest::alignment::{OutputReport, SourceAlignment},
    observe::{
        metrics::EngineMetrics,
        operators::{OperatorStatus, OperatorStatuses},
        status::WorkflowStatusReporter,
    },
    primitives::{
        clock,
        panics::{self, CaughtPanic},
        stop::StopReason,
    },
    storage::{
        envelope::{self, RowSchemaEncoding},
        held, keys,
        log::{DataLog, LogError},
        wire::WireError,
    },
};
use inputs::{InputTracker, alignment_request, output_progress};

/// Key of the state entry that stores the operator's progress.
const PROGRESS_KEY: u8 = 0;

/// Maximum state size (I9). Above it, the operator accepts no input until some state expires.
const STATE_BYTES_MAX: usize = 1 << 30;

/// Target size of one write, including messages and state changes.
const WRITE_BYTES: usize = 1 << 20;

/// Allowance for a write's overhead beyond its messages and state changes.
const WRITE_OVERHEAD_BYTES: usize = 64 << 10;

/// Interval of the operator's timer.
const TICK: Duration = Duration::from_millis(250);

/// Dependencies of a stateful operator.
pub(crate) struct OperatorSetup {
    pub(crate) operator: StatefulStep,
    /// The operator's index among the sinks.
    pub(crate) index: usize,
    pub(crate) workflow: Text,
    /// The workflow ID, or the name of an orphaned buffer. Each scope has separate state.
    pub(crate) scope: Text,
    pub(crate) log: DataLog,
    pub(crate) buffer: Arc<FileBuffer>,
    pub(crate) dead_letters: DeadLetterQueue,
    pub(crate) progress: Arc<DeliveryProgress>,
    pub(crate) status: WorkflowStatusReporter,
    pub(crate) metrics: EngineMetrics,
    pub(crate) alignment: Arc<SourceAlignment>,
    pub(crate) statuses: Arc<OperatorStatuses>,
}

/// A stateful operator in a running workflow.
#[derive(Clone)]
pub(crate) struct OperatorRunner(Arc<OperatorRunnerInner>);

struct OperatorRunnerInner {
    setup: OperatorSetup,
    /// Prefix of generated message IDs.
    id_prefix: Text,
    stream: StreamId,
    /// Runtime state, set once the operator is open.
    state: StdMutex<Option<Arc<Mutex<OperatorRuntimeState>>>>,
    /// Set if its timer task has panicked.
    timer_panic: watch::Sender<Option<CaughtPanic>>,
}

/// Runtime state of an open operator.
struct OperatorRuntimeState {
    store: OperatorStateStore,
    /// Emitted messages that have not been written yet.
    output: Vec<Message>,
    dead_letters: Vec<dead_letter::DeadLetterEntry>,
    /// Size of the pending messages and dead letters.
    pending_bytes: usize,
    /// The buffer's name and the sequence number of the next message to process.
    progress: (Text, u64),
    /// A failed write that must be retried before anything else.
    pending_write: Option<OperatorWrite>,
    /// Whether a write was abandoned with an unknown outcome.
    is_in_doubt: bool,
    opened_ms: i64,
    /// When input last arrived.
    last_input_ms: i64,
    /// The latest ingest time of the processed messages.
    ingested_ms: i64,
    input_tracker: InputTracker,
    late_events: u64,
}

/// One atomic write.
struct OperatorWrite {
    delta: StateDelta,
    output: Vec<Message>,
    dead_letters: Vec<dead_letter::DeadLetterEntry>,
    /// The number of held messages, if it has changed.
    held: Option<u64>,
}

impl OperatorRuntimeState {
    /// Returns the approximate size of the next write.
    fn write_bytes(&self) -> usize {
        self.pending_bytes + self.store.changed_bytes()
    }
}

impl OperatorRunner {
    pub(crate) fn new(setup: OperatorSetup) -> Result<Self, LogError> {
        let name = format!(
            "{}{}",
            keys::operator_states(&setup.scope),
            setup.operator.step_id
        );
        let stream = setup.log.log().stream(&name)?;
        Ok(Self(Arc::new(OperatorRunnerInner {
            id_prefix: format!("{}/{}", setup.scope, setup.operator.step_id).into(),
            setup,
            stream,
            state: StdMutex::default(),
            timer_panic: watch::Sender::new(None),
        })))
    }

    /// Returns the operator's index among the sinks.
    pub(crate) fn index(&self) -> usize {
        self.0.setup.index
    }

    /// Returns whether the operator has a watermark.
    pub(crate) fn uses_event_time(&self) -> bool {
        self.0.setup.operator.logic.clock().is_some()
    }

    /// Returns the stream that holds the operator's state.
    pub(crate) fn stream(&self) -> StreamId {
        self.0.stream
    }

    /// Fails once the step's timer task has panicked (I13).
    pub(crate) async fn supervise_timer(self) -> Result<(), StopReason> {
        let mut changes = self.0.timer_panic.subscribe();
        let result = changes.wait_for(Option::is_some).await;
        let panic = result.ok().and_then(|panic| *panic);
        let step = format!("step `{}`", self.0.setup.operator.step_id);
        panic.map_or(Ok(()), |panic| Err(panic.stop(&step)))
    }

    /// Waits for the current operation to finish and suspends the operator. Returns `None` if it is
    /// not open.
    pub(crate) async fn suspend(&self) -> Option<SuspendedOperator> {
        let state = self.0.state()?;
        Some(SuspendedOperator {
            state: state.lock_owned().await,
            step_id: self.0.setup.operator.step_id.clone(),
        })
    }

    /// Emits pending state at the end of input. Returns whether the operator is done and will emit
    /// nothing later.
    pub(crate) async fn finish(&self) -> Result<bool, ConnectorError> {
        // The state has not been loaded yet.
        let Some(state) = self.0.state() else {
            return Ok(false);
        };
        let mut state = state.lock().await;
        let logic = self.0.setup.operator.logic.clone();
        self.0.drain(&mut state, |cx| logic.finish(cx)).await?;
        let timing = self.0.timing(&state);
        Ok(!self
            .0
            .with_context(&mut state, timing, |cx| logic.has_delayed_messages(cx)))
    }
}

/// Keeps an operator suspended until dropped.
pub(crate) struct SuspendedOperator {
    state: OwnedMutexGuard<OperatorRuntimeState>,
    step_id: Text,
}

impl SuspendedOperator {
    /// Returns the approximate size of the operator's state.
    pub(crate) fn bytes(&self) -> usize {
        self.state.store.bytes()
    }

    /// Returns the step ID and a snapshot of its state, or `None` if some changes are not written
    /// yet.
    pub(crate) fn snapshot(&self) -> Option<(Text, Vec<u8>)> {
        let state = &self.state;
        let is_flushed =
            state.pending_write.is_none() && !state.is_in_doubt && state.write_bytes() == 0;
        is_flushed.then(|| (self.step_id.clone(), state.store.snapshot()))
    }
}

fn estimated_bytes(messages: &[Message]) -> usize {
    messages.iter().map(|message| message.size() + 64).sum()
}

/// Returns the buffer that the operator consumes and the sequence number of the next message to
/// process.
fn read_progress(store: &OperatorStateStore) -> Option<(Text, u64)> {
    let mut decoder = StateDecoder::new(store.get(&[PROGRESS_KEY])?);
    let stream = Text::try_from(Bytes::copy_from_slice(decoder.text())).ok()?;
    Some((stream, decoder.time() as u64))
}

fn encode_progress(stream: &Text, next: u64) -> Vec<u8> {
    let encoder = StateEncoder::default()
        .text(stream.as_bytes())
        .time(next as i64);
    encoder.into_bytes()
}

impl OperatorRunnerInner {
    fn state(&self) -> Option<Arc<Mutex<OperatorRuntimeState>>> {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.clone()
    }

    /// Loads the operator's state from the log.
    fn load(&self) -> Result<OperatorStateStore, ConnectorError> {
        let log = self.setup.log.log();
        let unreadable = |error: &dyn std::fmt::Display| {
            let node = &self.setup.operator.step_id;
            let message = format!("cannot read the state of step `{node}`: {error}");
            ConnectorError::new(ErrorKind::Corrupt, message)
        };
        let bounds = log.bounds(self.stream);
        let (first, end) = bounds.map_or((0, 0), |bounds| (bounds.first.0, bounds.next.0));
        let mut store = OperatorStateStore::new(first);
        let mut reader = log.reader(self.stream, Seq(first));
        let limit = LogReadLimit {
            records: 1024,
            bytes: 8 << 20,
        };
        let mut next = first;
        while next < end {
            // I6: an operator that has lost state must not continue as if nothing had happened.
            let records = reader.read(limit).map_err(|error| unreadable(&error))?;
            for record in records {
                let applied = store.apply(&record.payload, record.seq.0);
                applied.map_err(|error| unreadable(&error))?;
                next = record.seq.0 + 1;
            }
        }
        let progress = read_progress(&store);
        if progress.is_some_and(|(stream, _)| stream != *self.setup.buffer.name()) {
            // Another owner fenced the buffer that this state belongs to, and keeps its own state.
            tracing::warn!(
                workflow = %self.setup.workflow, node = %self.setup.operator.step_id, entries = store.len(),
                "discarding operator state that belongs to an earlier buffer"
            );
            return Ok(OperatorStateStore::new(end));
        }
        Ok(store)
    }

    fn timing(&self, state: &OperatorRuntimeState) -> OperatorTiming {
        let now_ms = clock::now_ms();
        let OperatorSetup {
            progress,
            buffer,
            status,
            index,
            ..
        } = &self.setup;
        let (_, end) = buffer.bounds();
        let is_behind = progress
            .cursors()
            .get(*index)
            .is_none_or(|next| *next < end);
        let is_quiet = !is_behind && status.source_error().is_none();
        OperatorTiming {
            now_ms,
            opened_at: state.opened_ms,
            idle_ms: is_quiet.then(|| now_ms - state.last_input_ms),
            ingested_at: state.ingested_ms,
        }
    }

    /// Returns the maximum number of bytes that processing one message can write.
    fn write_bytes_max(&self) -> usize {
        self.setup.log.log().batch_bytes_max() / 2
    }

    /// Calls the operator with its context.
    fn with_context<T>(
        &self,
        state: &mut OperatorRuntimeState,
        timing: OperatorTiming,
        action: impl FnOnce(&mut OperatorContext<'_>) -> T,
    ) -> T {
        let (operator, output_start) = (&self.setup.operator, state.output.len());
        let result = action(&mut OperatorContext {
            store: &mut state.store,
            out: &mut state.output,
            step_id: &operator.step_id,
            id_prefix: &self.id_prefix,
            output_labels: &operator.output_labels,
            write_bytes_max: self.write_bytes_max(),
            timing,
            inputs: &state.input_tracker.inputs,
            late_events: &mut state.late_events,
        });
        state.pending_bytes += estimated_bytes(&state.output[output_start..]);
        result
    }

    async fn process_batch(
        &self,
        state: &mut OperatorRuntimeState,
        batch: &Batch,
    ) -> Result<(), ConnectorError> {
        // Flush anything left over from an earlier call.
        self.write(state).await?;
        self.refresh_inputs(state);
        if state.store.bytes() > STATE_BYTES_MAX {
            self.reclaim_state(state, batch).await?;
        }
        let stream = &batch.token.stream;
        let progress = state.progress.clone();
        let next = if progress.0 == *stream { progress.1 } else { 0 };
        let timing = self.timing(state);
        // Flush early enough that every message gets the same budget as the first.
        let bytes_max = self.write_bytes_max();
        let flush_threshold = WRITE_BYTES.min(bytes_max / 2);
        let mut budget = state.write_bytes() + bytes_max;
        let mut records = batch.records.iter().peekable();
        while let Some(record) = records.next() {
            // Already processed: the cursor was not checkpointed before the last shutdown.
            if record.seq < next {
                continue;
            }
            self.process_record(state, record, timing, budget);
            state.ingested_ms = state.ingested_ms.max(record.message.ingest_time_ms);
            // Messages with the same sequence number are committed together.
            let is_last = records.peek().is_none_or(|next| next.seq != record.seq);
            if !is_last {
                continue;
            }
            self.with_context(state, timing, |cx| {
                self.setup.operator.logic.end_input_message(cx);
            });
            if state.write_bytes() > flush_threshold {
                state.progress = (stream.clone(), record.seq + 1);
                self.write(state).await?;
            }
            budget = state.write_bytes() + bytes_max;
        }
        state.last_input_ms = timing.now_ms;
        state.progress = (stream.clone(), next.max(batch.token.last + 1));
        self.write(state).await?;
        self.advance_time(state).await
    }

    /// Advances the watermark to the next message, so that expiring state frees capacity.
    async fn reclaim_state(
        &self,
        state: &mut OperatorRuntimeState,
        batch: &Batch,
    ) -> Result<(), ConnectorError> {
        let (logic, timing) = (self.setup.operator.logic.clone(), self.timing(state));
        if let Some(record) = batch.records.first() {
            self.with_context(state, timing, |cx| logic.observe(&record.message, cx));
        }
        self.advance_time(state).await?;
        if state.store.bytes() <= STATE_BYTES_MAX {
            return Ok(());
        }
        let message = format!(
            "the operator's state has {} entries and exceeds {} MiB; processing resumes once \
             some expire. Use shorter time spans or fewer groups",
            state.store.len(),
            STATE_BYTES_MAX >> 20
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// Processes one message, failing it if the pending write would exceed the budget.
    fn process_record(
        &self,
        state: &mut OperatorRuntimeState,
        record: &SinkRecord,
        timing: OperatorTiming,
        budget: usize,
    ) {
        let (output_len, pending_before) = (state.output.len(), state.pending_bytes);
        let message = record.message.clone();
        if message.table_event().is_some() {
            if self.setup.operator.logic.emits_table_rows() {
                self.with_context(state, timing, |cx| cx.emit("", message));
            }
            return;
        }
        state.store.begin_transaction();
        let result = self.with_context(state, timing, |cx| {
            let result = panics::catch(|| self.setup.operator.logic.process(message, cx));
            result.unwrap_or_else(|panic| Err(TransformError::new(format!("the step {panic}"))))
        });
        // A message's output must fit into one write, together with the rest of its sequence
        // number.
        let result = result.and_then(|()| {
            if state.write_bytes() <= budget {
                return Ok(());
            }
            let bytes_max = self.write_bytes_max() >> 20;
            let reason = format!(
                "processing this message would write more than {bytes_max} MiB, the limit for one message"
            );
            Err(TransformError::new(reason))
        });
        if result.is_ok() {
            state.store.commit();
        }
        if let Err(error) = result {
            state.store.rollback();
            self.setup.progress.exclude(record.seq..record.seq + 1);
            state.output.truncate(output_len);
            state.pending_bytes = pending_before + record.message.size() + 64;
            let node = &self.setup.operator.step_id;
            tracing::warn!(
                workflow = %self.setup.workflow, %node, message_id = %record.message.id,
                reason = %error.reason, "message sent to the dead-letter queue"
            );
            state.dead_letters.push(dead_letter::DeadLetterEntry {
                replay_of: self.setup.buffer.replay_of(record.seq),
                message: record.message.clone(),
                origin: DeadLetterOrigin::Sink(node.clone()),
                sinks: vec![node.clone()],
                kind: Text::from_static("transform"),
                reason: error.reason,
                attempts: 1,
                time_ms: timing.now_ms,
                buffer_seq: None,
            });
        }
    }

    async fn advance_time(&self, state: &mut OperatorRuntimeState) -> Result<(), ConnectorError> {
        let logic = self.setup.operator.logic.clone();
        self.refresh_inputs(state);
        self.drain(state, |cx| logic.advance_time(cx)).await
    }

    /// Returns the sequence number before which the operator has processed every message.
    fn cursor(&self) -> u64 {
        self.setup.progress.mark_of(self.setup.index).next
    }

    fn refresh_inputs(&self, state: &mut OperatorRuntimeState) {
        let setup = &self.setup;
        state
            .input_tracker
            .refresh(&setup.alignment, self.cursor(), || setup.buffer.bounds().1);
    }

    /// Publishes the operator's request for backpressure, its progress and its status.
    fn publish(&self, state: &mut OperatorRuntimeState, timing: OperatorTiming) {
        let setup = &self.setup;
        if let Some(clock) = setup.operator.logic.clock() {
            let backlog = setup.buffer.bounds().1.saturating_sub(self.cursor());
            let request = self.with_context(state, timing, |cx| {
                alignment_request(clock, &setup.alignment, backlog, cx)
            });
            setup.alignment.request(setup.index, request);
        }

        let progress = self.with_context(state, timing, |cx| {
            output_progress(setup.operator.logic.clock(), cx)
        });
        let (_, seq) = setup.buffer.bounds();
        setup
            .alignment
            .report_output(&setup.operator.step_id, OutputReport { seq, progress });

        let watermark = EventTimeClock::watermark(&state.store);
        let status = OperatorStatus {
            watermark_ms: (watermark > i64::MIN).then_some(watermark),
            late_events: state.late_events,
            state_bytes: state.store.bytes() as u64,
        };
        setup.statuses.set(setup.index, status);
    }

    /// Calls the operator repeatedly until it has no more work, writing the output in chunks.
    async fn drain(
        &self,
        state: &mut OperatorRuntimeState,
        mut action: impl FnMut(&mut OperatorContext<'_>) -> bool,
    ) -> Result<(), ConnectorError> {
        self.write(state).await?;
        loop {
            let timing = self.timing(state);
            let mut has_more = true;
            while has_more && state.write_bytes() < WRITE_BYTES {
                has_more = self.with_context(state, timing, &mut action);
            }
            self.write(state).await?;
            if !has_more {
                self.publish(state, timing);
                return Ok(());
            }
        }
    }

    /// Atomically writes the state changes, the output and the dead letters.
    async fn write(&self, state: &mut OperatorRuntimeState) -> Result<(), ConnectorError> {
        if state.is_in_doubt {
            let message = "the outcome of the last write is unknown; restart the workflow";
            return Err(ConnectorError::new(ErrorKind::Internal, message));
        }
        if state.pending_write.is_none() {
            let held = self.changed_held_count(&state.store);
            let is_idle = !state.store.is_changed()
                && held.is_none()
                && state.output.is_empty()
                && state.dead_letters.is_empty();
            if is_idle {
                return Ok(());
            }
            let (stream, next) = &state.progress;
            state
                .store
                .put(&[PROGRESS_KEY], &encode_progress(stream, *next));
            let bytes_max = self.setup.log.log().batch_bytes_max();
            let budget = bytes_max.saturating_sub(state.write_bytes() + WRITE_OVERHEAD_BYTES);
            state.pending_write = Some(OperatorWrite {
                delta: state.store.take_delta(budget),
                output: std::mem::take(&mut state.output),
                dead_letters: std::mem::take(&mut state.dead_letters),
                held,
            });
            state.pending_bytes = 0;
        }
        let Some(pending) = state.pending_write.take() else {
            return Ok(());
        };
        state.is_in_doubt = true;
        let result = self.append(&pending, state.store.first_needed()).await;
        state.is_in_doubt = false;
        match result {
            Ok(seq) => {
                self.count_dead_letters(&pending.dead_letters);
                state.store.mark_written(pending.delta, seq);
                Ok(())
            }
            // I8: retry this write first once space is available.
            Err(error @ LogError::Full(_)) => {
                state.pending_write = Some(pending);
                Err(ConnectorError::new(
                    ErrorKind::Unavailable,
                    error.to_string(),
                ))
            }
            Err(error @ LogError::Failed(_)) => {
                state.is_in_doubt = true;
                Err(ConnectorError::new(ErrorKind::Internal, error.to_string()))
            }
        }
    }

    /// Returns the number of held messages if the log has another.
    fn changed_held_count(&self, store: &OperatorStateStore) -> Option<u64> {
        let OperatorSetup {
            operator,
            log,
            scope,
            ..
        } = &self.setup;
        let count = operator.logic.held_messages(store);
        (count != held::by_step(log.log(), scope, &operator.step_id)).then_some(count)
    }

    /// Returns the sequence number of the appended state record.
    async fn append(&self, pending: &OperatorWrite, first_needed: u64) -> Result<u64, LogError> {
        let log = self.setup.log.log();
        // This is the stream's only writer.
        let seq = log.bounds(self.stream).map_or(0, |bounds| bounds.next.0);
        let buffer = self.setup.buffer.stream_id();
        let fill_batch = |batch: &mut hermod_wal::Batch| {
            for message in &pending.output {
                batch.append_with(buffer, |out| {
                    envelope::encode(message, None, RowSchemaEncoding::Inline, out);
                });
            }
            batch.append(self.stream, &pending.delta.record);
            batch.trim(self.stream, Seq(first_needed));
            if let Some(count) = pending.held {
                held::set(
                    batch,
                    &self.setup.scope,
                    &self.setup.operator.step_id,
                    self.setup.operator.kind,
                    count,
                );
            }
        };
        if !pending.dead_letters.is_empty() {
            self.setup
                .dead_letters
                .write_with(&pending.dead_letters, fill_batch)
                .await?;
            return Ok(seq);
        }
        let append = |is_reserved| {
            self.setup.log.append(move || {
                let mut batch = hermod_wal::Batch::new();
                fill_batch(&mut batch);
                if is_reserved {
                    batch.reserved();
                }
                batch
            })
        };
        match append(false).await {
            // Use the reserve: the operator's input can only be trimmed after this write.
            Err(LogError::Full(_)) => append(true).await?,
            result => result?,
        }
        Ok(seq)
    }

    fn count_dead_letters(&self, dead_letters: &[dead_letter::DeadLetterEntry]) {
        let Some(last) = dead_letters.last() else {
            return;
        };
        let OperatorSetup {
            status,
            metrics,
            workflow,
            index,
            operator,
            ..
        } = &self.setup;
        let count = dead_letters.len() as u64;
        status.count_errors(*index, count, &last.reason);
        let labels = [&**workflow, &*operator.step_id];
        metrics
            .dead_letters
            .with_label_values(&labels)
            .inc_by(count);
    }

    async fn tick(&self, state: &Mutex<OperatorRuntimeState>) {
        let mut has_warned = false;
        loop {
            tokio::time::sleep(TICK).await;
            let mut state = state.lock().await;
            let result = match panics::catch_async(self.advance_time(&mut state)).await {
                Ok(result) => result,
                Err(panic) => {
                    // The state may be partially updated and must not be written.
                    state.is_in_doubt = true;
                    self.timer_panic.send_replace(Some(panic));
                    return;
                }
            };
            let is_repeat = std::mem::replace(&mut has_warned, result.is_err());
            if let Some(error) = result.err().filter(|_| !is_repeat) {
                tracing::warn!(
                    workflow = %self.setup.workflow, node = %self.setup.operator.step_id,
                    error = error.report(), "cannot emit due output; will retry"
                );
            }
        }
    }
}

/// Converts a state snapshot from another node into a record of the operator's stream, marking all
/// messages of `buffer` before `next` as processed.
pub(crate) fn rebase_snapshot(
    snapshot: &Bytes,
    buffer: &Text,
    next: u64,
) -> Result<Vec<u8>, WireError> {
    let mut store = OperatorStateStore::default();
    store.apply(snapshot, 0)?;
    store.put(&[PROGRESS_KEY], &encode_progress(buffer, next));
    Ok(store.snapshot())
}
