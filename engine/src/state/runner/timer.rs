//! Advances an operator's time, emits what has become due, and publishes its progress.

use std::time::Duration;

use hermod_sdk::ConnectorError;
use tokio::sync::Mutex;

use super::{
    OperatorRunnerInner, OperatorRuntimeState, WRITE_BYTES,
    erasure::StateRewrite,
    inputs::{alignment_request, output_progress},
};
use crate::{
    graph::operator::{EventTimeClock, HELD_STATE_BYTES_MAX, OperatorContext, OperatorTiming},
    ingest::alignment::OutputReport,
    observe::operators::OperatorStatus,
    primitives::panics,
};

/// Interval of the operator's timer.
const TICK: Duration = Duration::from_millis(250);

impl OperatorRunnerInner {
    pub(super) async fn advance_time(
        &self,
        state: &mut OperatorRuntimeState,
    ) -> Result<(), ConnectorError> {
        let logic = self.setup.operator.logic.clone();
        self.refresh_inputs(state);
        self.warn_of_early_windows(state);
        self.drain(state, |cx| logic.advance_time(cx)).await
    }

    /// Warns, once per run, when the state is too large to keep windows open until a source ends.
    fn warn_of_early_windows(&self, state: &mut OperatorRuntimeState) {
        let Some(clock) = self.setup.operator.logic.clock() else {
            return;
        };
        if state.store.bytes() <= HELD_STATE_BYTES_MAX {
            return;
        }

        let timing = self.timing(state);
        if self.with_context(state, timing, |cx| clock.awaits_end(cx)) {
            self.early_windows_warning.call_once(|| {
                tracing::warn!(
                    workflow = %self.setup.workflow, node = %self.setup.operator.step_id,
                    "the state exceeds {} MiB, so windows close before the source ends; unless the \
                     input is sorted by time, set a `wait` that covers its disorder",
                    HELD_STATE_BYTES_MAX >> 20
                );
            });
        }
    }

    /// Returns the sequence number before which the operator has processed every message.
    fn cursor(&self) -> u64 {
        self.setup.progress.mark_of(self.setup.index).next
    }

    pub(super) fn refresh_inputs(&self, state: &mut OperatorRuntimeState) {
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
        let mut status = OperatorStatus::default();
        status.watermark_ms = (watermark > i64::MIN).then_some(watermark);
        status.late_events = state.late_events;
        status.state_bytes = state.store.bytes() as u64;
        setup.statuses.set(setup.index, status);
    }

    /// Calls the operator repeatedly until it has no more work, writing the output in chunks.
    pub(super) async fn drain(
        &self,
        state: &mut OperatorRuntimeState,
        mut action: impl FnMut(&mut OperatorContext<'_>) -> bool,
    ) -> Result<(), ConnectorError> {
        if state.pending_write.is_some() || state.is_in_doubt {
            self.write(state).await?;
        }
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

    pub(super) async fn tick(&self, state: &Mutex<OperatorRuntimeState>) {
        let mut has_warned = false;
        let mut rewrite = StateRewrite::default();
        loop {
            tokio::time::sleep(TICK).await;
            let mut state = state.lock().await;
            let result = match panics::catch_async(self.advance_time(&mut state)).await {
                Ok(Ok(())) => self.continue_rewrite(&mut rewrite, &mut state).await,
                Ok(Err(error)) => Err(error),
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
