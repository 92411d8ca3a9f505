//! Handles batches that cannot be written because their file failed (I7) or space ran out (I8).

use std::io;

use super::roll::file_bytes_min;
use super::{IDLE_MARKER_DELAY, LogSegmentWriter, SegmentRollError};
use crate::AppendError;
use crate::disk::is_out_of_space;
use crate::format::frame::FrameOpKind;
use crate::shared::state::{LogPhase, TailBatch};
use crate::signal::wake_all;

impl LogSegmentWriter {
    /// I7: fails the whole group and never touches its file again. Batches that do not depend on
    /// the group continue in a new file.
    pub(super) fn fail_group(&mut self, error: &io::Error) {
        let out_of_space = is_out_of_space(error);
        self.poison_segment();
        self.failures += u32::from(!out_of_space);
        let number = self.active.header.number;
        tracing::error!(segment = number, %error, batches = self.group.len(), "cannot write the log");
        if out_of_space {
            // Do this before entering the full state, or the capacity thread would see no shortage
            // and leave that state immediately.
            self.shared.pool.mark_out_of_space();
        }
        let failed = {
            let mut state = self.shared.state();
            state.counts.poisoned_files += 1;
            if out_of_space && state.phase == LogPhase::Open {
                // Do this before notifying waiters, so that a rejected producer sees the log as
                // full until space is available.
                state.phase = LogPhase::Full;
            }
            let dequeued = state.tail().dequeued;
            state.fail(|lsn, _| lsn < dequeued)
        };
        self.group.clear();
        let reason = if out_of_space {
            AppendError::Full
        } else {
            AppendError::Failed
        };
        self.notify_failed(&failed, reason);
        if self.failures > 1 {
            self.poison_log(error);
            return;
        }
        match self.roll(0, true, None) {
            Ok(()) => {}
            Err(SegmentRollError::OutOfSpace) => self.become_full(0, false),
            Err(SegmentRollError::Failed(error)) => self.poison_log(&error),
        }
    }

    /// I7: stops using the active file. It is never synced again, so an unsynced marker at its end
    /// is left out; otherwise a power loss would make it look like damage.
    pub(super) fn poison_segment(&mut self) {
        self.poisoned = true;
        self.shared.poison_file(self.active.header.number);
        if let Some(end) = self.end_before_marker.take() {
            self.active.end = end;
            self.next_frame -= 1;
        }
    }

    fn notify_failed(&self, failed: &[u64], reason: AppendError) {
        self.shared.resolve_failed(failed, reason);
        let (resolved, signals) = {
            let mut state = self.shared.state();
            let signals = if state.has_capacity() {
                state.take_capacity_waiters()
            } else {
                Vec::new()
            };
            (state.tail().resolved, signals)
        };
        self.shared.resolve_up_to(resolved);
        wake_all(signals);
    }

    /// I8: no file is available, so pending batches are rejected. With `reserved`, this includes
    /// those that may use the reserve. The next of them has `needed_bytes`.
    pub(super) fn become_full(&mut self, needed_bytes: usize, reserved: bool) {
        self.shared.pool.mark_out_of_space();
        let failed = {
            let mut state = self.shared.state();
            let bytes_min = file_bytes_min(&state.durable_table().encode(), needed_bytes);
            if self.shared.pool.has_ready(bytes_min) {
                // A file became ready in the meantime, and capacity waiters may already have been
                // woken.
                return;
            }
            if state.phase == LogPhase::Open {
                state.phase = LogPhase::Full;
            }
            state.fail(|_, batch| reserved && !is_declaration(batch) || !batch.reserved)
        };
        tracing::warn!(dir = %self.shared.dir.display(), batches = failed.len(), "the log is full");
        self.notify_failed(&failed, AppendError::Full);
        // A smaller file may be ready, which reopens the log for smaller batches.
        self.shared.pool.wake();
        if reserved {
            // Stream declarations have no waiter to fail, so they stay queued until there is space.
            let state = self.shared.state();
            if state.next_pending().is_some() && state.phase != LogPhase::Closing {
                drop(
                    self.shared
                        .writer_wakeup
                        .wait_timeout(state, IDLE_MARKER_DELAY),
                );
            } else if state.phase == LogPhase::Closing {
                drop(state);
                wake_all(self.shared.terminate(LogPhase::Closing, AppendError::Full));
            }
        }
    }

    pub(super) fn poison_log(&mut self, error: &io::Error) {
        tracing::error!(dir = %self.shared.dir.display(), %error, "the log is poisoned");
        wake_all(
            self.shared
                .terminate(LogPhase::Poisoned, AppendError::Poisoned),
        );
    }
}

fn is_declaration(batch: &TailBatch) -> bool {
    batch
        .spans
        .iter()
        .all(|span| span.kind == FrameOpKind::Declare)
}
