//! Passes a batch of messages to an operator.

use hermod_sdk::{Batch, ConnectorError, ErrorKind, SinkRecord, Text, TransformError};

use super::{OperatorRunnerInner, OperatorRuntimeState, WRITE_BYTES};
use crate::{
    dead_letter::{self, DeadLetterOrigin},
    graph::operator::{OperatorContext, OperatorTiming},
    primitives::panics,
};

impl OperatorRunnerInner {
    pub(super) async fn process_batch(
        &self,
        state: &mut OperatorRuntimeState,
        batch: &Batch,
    ) -> Result<(), ConnectorError> {
        // Flush anything left over from an earlier call.
        self.write(state).await?;
        self.refresh_inputs(state);
        if state.store.bytes() > self.setup.state_bytes_max {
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

        // Some are already processed if the cursor was not checkpointed before the last shutdown.
        let skipped = batch.records.partition_point(|record| record.seq < next);
        let mut records = &batch.records[skipped..];
        let mut tries_runs = true;
        while let Some(first) = records.first() {
            let run = tries_runs
                .then(|| self.process_run(state, records, timing, flush_threshold))
                .flatten();
            tries_runs = run.is_some();
            let count = run.filter(|count| *count > 0).unwrap_or_else(|| {
                self.process_record(state, first, timing, budget);
                1
            });

            let (processed, rest) = records.split_at(count);
            records = rest;
            for record in processed {
                state.ingested_ms = state.ingested_ms.max(record.message.ingest_time_ms);
            }
            let seq = processed[count - 1].seq;
            // Messages with the same sequence number are committed together.
            let is_last = records.first().is_none_or(|next| next.seq != seq);
            if !is_last {
                continue;
            }
            self.with_context(state, timing, |cx| {
                self.setup.operator.logic.end_input_message(cx);
            });
            if state.write_bytes() > flush_threshold {
                state.progress = (stream.clone(), seq + 1);
                self.write(state).await?;
            }
            budget = state.write_bytes() + bytes_max;
        }
        state.last_input_ms = timing.now_ms;
        state.progress = (stream.clone(), next.max(batch.token.last + 1));
        // This writes the batch's changes together with whatever has become due.
        self.advance_time(state).await
    }

    /// Lets the operator combine leading records, and returns their number. Returns `None`, with the
    /// state unchanged, if it panics or the pending write would exceed the budget.
    fn process_run(
        &self,
        state: &mut OperatorRuntimeState,
        records: &[SinkRecord],
        timing: OperatorTiming,
        budget: usize,
    ) -> Option<usize> {
        state.store.begin_transaction();
        let result = self.with_context(state, timing, |cx| {
            panics::catch(|| self.setup.operator.logic.process_run(records, cx))
        });

        let count = result.ok().filter(|_| state.write_bytes() <= budget);
        if count.is_some() {
            state.store.commit();
        } else {
            state.store.rollback();
        }
        count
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
        self.drain(state, |cx| self.expire_at_limit(cx)).await?;
        if state.store.bytes() <= self.setup.state_bytes_max {
            return Ok(());
        }
        let message = format!(
            "the operator's state has {} entries and exceeds {} MiB; processing resumes once \
             some expire. Use shorter time spans or fewer groups",
            state.store.len(),
            self.setup.state_bytes_max >> 20
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// I9: the backlog's time cannot advance at the limit, so the wall clock frees just enough.
    fn expire_at_limit(&self, cx: &mut OperatorContext<'_>) -> bool {
        let operator = &self.setup.operator;
        if cx.store.bytes() <= self.setup.state_bytes_max || !operator.logic.expire_overdue(cx) {
            return false;
        }

        self.early_expiry_warning.call_once(|| {
            tracing::warn!(
                workflow = %self.setup.workflow, node = %operator.step_id,
                "the state exceeds {} MiB, so overdue keys expire although the backlog may have \
                 more messages for them; use shorter time spans or fewer groups",
                self.setup.state_bytes_max >> 20
            );
        });
        true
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
                name: "message sent to the dead-letter queue",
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
                buffer_seq: Some(record.seq),
            });
        }
    }
}
