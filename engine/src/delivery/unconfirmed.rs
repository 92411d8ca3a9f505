//! Tracks writes that a sink has accepted but confirms only on its next flush.

use std::time::Duration;

use hermod_sdk::{Sink, UnflushedLimits};
use tokio::time::Instant;

use super::SinkDelivery;
use crate::{
    buffer::progress::ProgressMark,
    primitives::{backoff::Backoff, stop::StopReason},
};

/// Progress that the cursor must not reflect until the next flush.
pub(super) struct UnconfirmedWrites<'a> {
    delivery: &'a SinkDelivery,
    /// Whether the writes are of parked records, which the cursor has passed.
    is_behind_cursor: bool,
    limit: Option<UnflushedLimits>,
    bytes: usize,
    // Flush deadline of the oldest write.
    deadline: Option<Instant>,
    mark: Option<ProgressMark>,
    /// Backoff after a failed flush. Every retry resends all unconfirmed messages.
    backoff: Backoff,
}

impl<'a> UnconfirmedWrites<'a> {
    pub(super) fn new(delivery: &'a SinkDelivery) -> Self {
        Self {
            delivery,
            is_behind_cursor: false,
            limit: delivery.target.factory.terms().confirms_later,
            bytes: 0,
            deadline: None,
            mark: None,
            backoff: delivery.backoff(),
        }
    }

    pub(super) fn set_behind_cursor(&mut self, is_behind_cursor: bool) {
        self.is_behind_cursor = is_behind_cursor;
    }

    /// Records a write, and advances the cursor unless it must wait for a flush.
    pub(super) fn record(&mut self, mark: ProgressMark, bytes: usize) {
        // Without bytes, everything was filtered out.
        let Some(limit) = self.limit.filter(|_| bytes > 0 || self.has_pending()) else {
            return self.advance(mark);
        };
        self.bytes += bytes;
        let age = Duration::from_millis(limit.age_max_ms);
        self.deadline.get_or_insert_with(|| Instant::now() + age);
        match &mut self.mark {
            Some(pending) => pending.advance_to(mark),
            None => self.mark = Some(mark),
        }
    }

    /// Flushes the sink. Returns false if that failed, and accepted messages may be lost.
    pub(super) async fn flush(&mut self, sink: &mut dyn Sink) -> Result<bool, StopReason> {
        let delivery = self.delivery;
        delivery.await_lease().await;
        let started = Instant::now();
        let flushed = sink.flush().await;
        delivery.reporter.count_duplicates(sink, &[]);
        if let Err(error) = flushed {
            delivery
                .back_off(&error, "flush", started, &mut self.backoff)
                .await?;
            return Ok(false);
        }

        self.backoff.reset();
        // I3: the cursor advances only after confirmation.
        if let Some(mark) = self.take_mark() {
            self.advance(mark);
        }
        Ok(true)
    }

    /// Flushes and closes the sink. Returns false if it lost accepted messages.
    pub(super) async fn finish(&mut self, sink: &mut dyn Sink) -> Result<bool, StopReason> {
        while !self.flush(sink).await? {
            if self.has_pending() {
                return Ok(false);
            }
        }
        if let Err(error) = sink.close().await {
            tracing::warn!(
                name: "sink did not close cleanly",
                workflow = %self.delivery.workflow, sink = %self.delivery.id, error = %error.report(),
                "sink did not close cleanly; all data had already been flushed"
            );
        }
        Ok(true)
    }

    fn advance(&self, mark: ProgressMark) {
        if !self.is_behind_cursor {
            self.delivery.progress.advance(self.delivery.index, mark);
        }
    }

    /// Returns whether any write is unconfirmed.
    pub(super) fn has_pending(&self) -> bool {
        self.mark.is_some()
    }

    /// Returns the flush deadline.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns whether a flush is required before the next write.
    pub(super) fn is_due(&self) -> bool {
        let bytes_max = self.limit.map_or(usize::MAX, |limit| limit.bytes_max);
        self.bytes >= bytes_max
            || self
                .deadline
                .is_some_and(|deadline| deadline <= Instant::now())
    }

    /// Resets the state and returns the pending mark, after a flush has confirmed it or the writes
    /// were abandoned.
    pub(super) fn take_mark(&mut self) -> Option<ProgressMark> {
        self.bytes = 0;
        self.deadline = None;
        self.mark.take()
    }
}
