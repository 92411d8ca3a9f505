//! Lets the savepoint writer pause the source reader at a durable position.

use hermod_sdk::Position;
use tokio::sync::watch;

use crate::storage::source_position;

/// How far the source has been read into the buffer.
#[derive(Debug)]
struct IngestPositionState {
    /// Position after all durable batches.
    position: Option<Position>,
    /// Number of batches that are not durable yet.
    in_flight: usize,
    is_paused: bool,
}

#[derive(Debug)]
pub(crate) struct IngestPositionTracker(watch::Sender<IngestPositionState>);

/// Keeps the source reader from appending to the buffer until dropped.
pub(crate) struct IngestPauseGuard<'a>(&'a IngestPositionTracker);

impl IngestPositionTracker {
    pub(crate) fn new(position: Option<Position>) -> Self {
        Self(watch::Sender::new(IngestPositionState {
            position,
            in_flight: 0,
            is_paused: false,
        }))
    }

    /// Waits until ingest is not paused, then registers an in-flight batch.
    pub(crate) async fn begin_batch(&self) {
        let mut state = self.0.subscribe();
        loop {
            let is_admitted = self.0.send_if_modified(|state| {
                state.in_flight += usize::from(!state.is_paused);
                !state.is_paused
            });
            // The sender lives as long as `self`.
            if is_admitted || state.wait_for(|state| !state.is_paused).await.is_err() {
                return;
            }
        }
    }

    /// Records that a batch is durable.
    pub(crate) fn end_batch(&self, position: &Position) {
        self.0.send_modify(|state| {
            state.in_flight = state.in_flight.saturating_sub(1);
            source_position::merge(&mut state.position, position);
        });
    }

    /// Records that no batch is in flight, and the position from which reading resumes.
    pub(crate) fn reset(&self, position: Option<&Position>) {
        self.0.send_modify(|state| {
            state.in_flight = 0;
            state.position = position.cloned();
        });
    }

    /// Pauses ingest, waits for in-flight batches, and returns the position after the buffered
    /// messages.
    pub(crate) async fn pause(&self) -> (IngestPauseGuard<'_>, Option<Position>) {
        self.0.send_modify(|state| state.is_paused = true);
        let pause = IngestPauseGuard(self);
        let mut state = self.0.subscribe();
        let settled = state.wait_for(|state| state.in_flight == 0).await;
        let position = settled.ok().and_then(|state| state.position.clone());
        (pause, position)
    }
}

impl Drop for IngestPauseGuard<'_> {
    fn drop(&mut self) {
        self.0.0.send_modify(|state| state.is_paused = false);
    }
}
