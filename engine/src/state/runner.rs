//! Runs a stateful operator as a sink of its workflow.

mod erasure;
mod inputs;
mod persistence;
mod processing;
mod sink;
mod timer;

use std::sync::{
    Arc, Once,
    atomic::{AtomicBool, Ordering},
};

use hermod_sdk::{ConnectorError, Message, Text};
use hermod_wal::StreamId;
use tokio::sync::{Mutex, OwnedMutexGuard, watch};

use super::StateRewrites;
use crate::{
    buffer::{FileBuffer, progress::DeliveryProgress},
    dead_letter::{self, DeadLetterQueue},
    graph::operator::{OperatorContext, OperatorStateStore, OperatorTiming, StatefulStep},
    ingest::alignment::SourceAlignment,
    observe::{
        metrics::EngineMetrics, operators::OperatorStatuses, status::WorkflowStatusReporter,
    },
    primitives::{clock, mutex, panics::CaughtPanic, stop::StopReason},
    storage::{
        keys,
        log::{DataLog, LogError},
    },
};
use inputs::InputTracker;
use persistence::OperatorWrite;
pub(crate) use persistence::rebase_snapshot;

/// Target size of one write, including messages and state changes.
const WRITE_BYTES: usize = 1 << 20;

/// Dependencies of a stateful operator.
pub(crate) struct OperatorSetup {
    pub(crate) operator: StatefulStep,
    /// I9: above this size, the operator accepts no input until some state expires.
    pub(crate) state_bytes_max: usize,
    pub(crate) packed_key_gate: Arc<AtomicBool>,
    pub(crate) rewrites: Arc<StateRewrites>,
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
    state: mutex::Mutex<Option<Arc<Mutex<OperatorRuntimeState>>>>,
    /// Set if its timer task has panicked.
    timer_panic: watch::Sender<Option<CaughtPanic>>,
    early_windows_warning: Once,
    early_expiry_warning: Once,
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

impl OperatorRuntimeState {
    /// Returns the approximate size of the next write.
    fn write_bytes(&self) -> usize {
        self.pending_bytes + self.store.changed_bytes()
    }
}

impl OperatorRunner {
    pub(crate) fn new(setup: OperatorSetup) -> Result<Self, LogError> {
        let name = keys::operator_state(&setup.scope, &setup.operator.step_id);
        let stream = setup.log.log().stream(&name)?;
        Ok(Self(Arc::new(OperatorRunnerInner {
            id_prefix: format!("{}/{}", setup.scope, setup.operator.step_id).into(),
            setup,
            stream,
            state: mutex::Mutex::default(),
            timer_panic: watch::Sender::new(None),
            early_windows_warning: Once::new(),
            early_expiry_warning: Once::new(),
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

impl OperatorRunnerInner {
    fn state(&self) -> Option<Arc<Mutex<OperatorRuntimeState>>> {
        let state = self.state.lock();
        state.clone()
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
            may_pack_keys: self.setup.packed_key_gate.load(Ordering::Relaxed),
            timing,
            inputs: &state.input_tracker.inputs,
            late_events: &mut state.late_events,
        });
        state.pending_bytes += estimated_bytes(&state.output[output_start..]);
        result
    }
}
