//! Wakes waiters: blocked threads, tasks and callbacks.

use std::fmt;
use std::task::Waker;
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use crate::{AppendError, Lsn};

/// How a waiter is woken.
#[derive(Clone, Debug)]
pub(crate) enum LogWakeSignal {
    Thread(Thread),
    Task(Waker),
}

impl LogWakeSignal {
    /// Returns a signal that wakes the calling thread.
    pub(crate) fn current_thread() -> Self {
        Self::Thread(thread::current())
    }

    pub(crate) fn wake(self) {
        match self {
            Self::Thread(thread) => thread.unpark(),
            Self::Task(waker) => waker.wake(),
        }
    }
}

/// A callback that receives a batch's outcome.
type BatchCallback = Box<dyn FnOnce(Result<Lsn, AppendError>) + Send>;

/// A waiter for a batch's outcome.
pub(crate) enum BatchWaiter {
    Signal(LogWakeSignal),
    Callback(BatchCallback),
}

impl fmt::Debug for BatchWaiter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Signal(_) => "Signal",
            Self::Callback(_) => "Callback",
        })
    }
}

impl BatchWaiter {
    pub(crate) fn notify(self, lsn: u64, outcome: Result<(), AppendError>) {
        match self {
            Self::Signal(signal) => signal.wake(),
            Self::Callback(callback) => callback(outcome.map(|()| Lsn(lsn))),
        }
    }
}

/// Wakes all `signals`. Must be called without holding a lock.
pub(crate) fn wake_all(signals: impl IntoIterator<Item = LogWakeSignal>) {
    for signal in signals {
        signal.wake();
    }
}

/// Blocks until `poll` returns a value or the deadline passes. `poll` must register the signal that
/// it is given.
pub(crate) fn block_on<T>(
    deadline: Option<Instant>,
    mut poll: impl FnMut(LogWakeSignal) -> Option<T>,
) -> Option<T> {
    loop {
        if let Some(result) = poll(LogWakeSignal::current_thread()) {
            return Some(result);
        }
        match deadline {
            None => thread::park(),
            Some(deadline) => {
                let remaining = deadline.saturating_duration_since(Instant::now());
                if remaining == Duration::ZERO {
                    return None;
                }
                thread::park_timeout(remaining);
            }
        }
    }
}
