//! Futures that wait for records and for capacity.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use crate::error::LogWaitError;
use crate::shared::SharedLogState;
use crate::shared::state::{ArrivalWaiter, LogMemoryState, LogPhase};
use crate::signal::{LogWakeSignal, block_on};
use crate::{Seq, StreamId};

/// Completes once a stream's next durable sequence number exceeds `beyond`, even if the records
/// have since been trimmed.
///
/// # Cancel safety
/// Dropping the future unregisters its waiter.
#[derive(Debug)]
#[must_use = "futures do nothing unless awaited or waited on"]
pub struct RecordArrivalFuture {
    shared: Arc<SharedLogState>,
    stream: StreamId,
    beyond: Seq,
    waiter: Option<u64>,
}

impl RecordArrivalFuture {
    pub(crate) fn new(shared: Arc<SharedLogState>, stream: StreamId, beyond: Seq) -> Self {
        Self {
            shared,
            stream,
            beyond,
            waiter: None,
        }
    }

    /// Blocks until the future completes.
    pub fn wait(mut self) -> Result<(), LogWaitError> {
        block_on(None, |signal| self.poll_with(signal)).unwrap_or(Err(LogWaitError::Closed))
    }

    /// Blocks until the future completes or `timeout` elapses. Returns `false` on timeout.
    pub fn wait_timeout(mut self, timeout: Duration) -> Result<bool, LogWaitError> {
        let deadline = Instant::now() + timeout;
        match block_on(Some(deadline), |signal| self.poll_with(signal)) {
            Some(outcome) => outcome.map(|()| true),
            None => Ok(false),
        }
    }

    fn poll_with(&mut self, signal: LogWakeSignal) -> Option<Result<(), LogWaitError>> {
        let mut state = self.shared.state();
        let id = match self.waiter {
            Some(id) => id,
            None => *self.waiter.insert(state.waiter_id()),
        };
        let phase = state.phase;
        let Some(stream) = state.streams.get_mut(&self.stream) else {
            return Some(Err(LogWaitError::UnknownStream {
                stream: self.stream,
            }));
        };
        stream.arrivals.retain(|waiter| waiter.id != id);
        if stream.durable.contents.next > self.beyond {
            return Some(Ok(()));
        }
        match phase {
            LogPhase::Poisoned => return Some(Err(LogWaitError::Poisoned)),
            LogPhase::Closed => return Some(Err(LogWaitError::Closed)),
            LogPhase::Open | LogPhase::Full | LogPhase::Closing => {}
        }
        stream.arrivals.push(ArrivalWaiter {
            id,
            beyond: self.beyond,
            signal,
        });
        None
    }
}

impl Future for RecordArrivalFuture {
    type Output = Result<(), LogWaitError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.poll_with(LogWakeSignal::Task(context.waker().clone())) {
            Some(outcome) => Poll::Ready(outcome),
            None => Poll::Pending,
        }
    }
}

impl Drop for RecordArrivalFuture {
    fn drop(&mut self) {
        if let Some(id) = self.waiter {
            let mut state = self.shared.state();
            if let Some(stream) = state.streams.get_mut(&self.stream) {
                stream.arrivals.retain(|waiter| waiter.id != id);
            }
        }
    }
}

/// Completes when an append that was rejected with `Busy` or `Full` is worth retrying: at most half
/// of the pending byte limit is in use and the log is not full. Also completes if the log is closed
/// or poisoned, which the retried append then reports.
///
/// # Cancel safety
/// Dropping the future unregisters its waiter.
#[derive(Debug)]
#[must_use = "futures do nothing unless awaited or waited on"]
pub struct LogCapacityFuture {
    shared: Arc<SharedLogState>,
    waiter: Option<u64>,
}

impl LogCapacityFuture {
    pub(crate) fn new(shared: Arc<SharedLogState>) -> Self {
        Self {
            shared,
            waiter: None,
        }
    }

    /// Blocks until there is capacity.
    pub fn wait(mut self) {
        block_on(None, |signal| self.poll_with(signal));
    }

    /// Blocks until there is capacity or `timeout` elapses. Returns `false` on timeout.
    pub fn wait_timeout(mut self, timeout: Duration) -> bool {
        let deadline = Instant::now() + timeout;
        block_on(Some(deadline), |signal| self.poll_with(signal)).is_some()
    }

    fn poll_with(&mut self, signal: LogWakeSignal) -> Option<()> {
        let mut state = self.shared.state();
        let id = match self.waiter {
            Some(id) => id,
            None => *self.waiter.insert(state.waiter_id()),
        };
        unregister(&mut state, id);
        if state.has_capacity() || matches!(state.phase, LogPhase::Poisoned | LogPhase::Closed) {
            return Some(());
        }
        state.capacity_waiters.push((id, signal));
        None
    }
}

fn unregister(state: &mut LogMemoryState, id: u64) {
    state
        .capacity_waiters
        .retain(|(waiter_id, _)| *waiter_id != id);
}

impl Future for LogCapacityFuture {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.poll_with(LogWakeSignal::Task(context.waker().clone())) {
            Some(()) => Poll::Ready(()),
            None => Poll::Pending,
        }
    }
}

impl Drop for LogCapacityFuture {
    fn drop(&mut self) {
        if let Some(id) = self.waiter {
            unregister(&mut self.shared.state(), id);
        }
    }
}
