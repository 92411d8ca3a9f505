//! Loads an operator's state from the log, and writes its changes together with its output.

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Message, Text};
use hermod_wal::Seq;

use super::{OperatorRunnerInner, OperatorRuntimeState, OperatorSetup};
use crate::{
    dead_letter,
    graph::operator::{OperatorStateStore, StateDecoder, StateDelta, StateEncoder},
    state::read_state,
    storage::{
        envelope::{self, RowSchemaEncoding},
        held,
        log::LogError,
        wire::WireError,
    },
};

/// Key of the state entry that stores the operator's progress.
const PROGRESS_KEY: u8 = 0;

/// Allowance for a write's overhead beyond its messages and state changes.
const WRITE_OVERHEAD_BYTES: usize = 64 << 10;

/// One atomic write.
pub(super) struct OperatorWrite {
    delta: StateDelta,
    output: Vec<Message>,
    dead_letters: Vec<dead_letter::DeadLetterEntry>,
    /// The number of held messages, if it has changed.
    held: Option<u64>,
}

impl OperatorRunnerInner {
    /// Loads the operator's state from the log.
    pub(super) fn load(&self) -> Result<OperatorStateStore, ConnectorError> {
        let (store, end) = read_state(self.setup.log.log(), self.stream).map_err(|error| {
            let node = &self.setup.operator.step_id;
            let message = format!("cannot read the state of step `{node}`: {error}");
            ConnectorError::new(ErrorKind::Corrupt, message)
        })?;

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

    /// Atomically writes the state changes, the output and the dead letters.
    pub(super) async fn write(
        &self,
        state: &mut OperatorRuntimeState,
    ) -> Result<(), ConnectorError> {
        if state.is_in_doubt {
            let message = "the outcome of the last write is unknown. Restart the workflow";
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
                .write_failures(
                    &pending.dead_letters,
                    Some(self.setup.progress.outcomes()),
                    fill_batch,
                )
                .await?;
            return Ok(seq);
        }
        match self.setup.log.write(fill_batch).await {
            // Use the reserve: the operator's input can only be trimmed after this write.
            Err(LogError::Full(_)) => self.setup.log.write_reserved(fill_batch).await?,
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

/// Returns the buffer that the operator consumes and the sequence number of the next message to
/// process.
pub(super) fn read_progress(store: &OperatorStateStore) -> Option<(Text, u64)> {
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
