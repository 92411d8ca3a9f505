//! The time limit of a write, which does not apply while a table is rewritten.
//!
//! Changing a column of a large table can take hours. If that timed out, every retry would too.

use std::{
    pin::pin,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use tokio::time::{Instant, timeout};

/// I9: maximum duration of a write that changes a table.
const EXTENDED_LIMIT: Duration = Duration::from_hours(12);

/// The time limit of one write.
#[derive(Debug, Default)]
pub(crate) struct WriteDeadline {
    is_suspended: AtomicBool,
    /// Whether a suspension has ended since the limit was last reached.
    was_suspended: AtomicBool,
}

impl WriteDeadline {
    /// Runs a write. Returns `None` if it times out.
    pub(crate) async fn run<F: Future>(&self, limit: Duration, write: F) -> Option<F::Output> {
        let (mut write, started) = (pin!(write), Instant::now());
        loop {
            if let Ok(output) = timeout(limit, &mut write).await {
                return Some(output);
            }
            let was_suspended = self.was_suspended.swap(false, Ordering::Relaxed);
            let is_extended = was_suspended || self.is_suspended.load(Ordering::Relaxed);
            if !is_extended || started.elapsed() > EXTENDED_LIMIT {
                return None;
            }
        }
    }

    /// Runs a part of the write to which the limit does not apply.
    pub(crate) async fn suspend<F: Future>(&self, part: F) -> F::Output {
        self.is_suspended.store(true, Ordering::Relaxed);
        let output = part.await;
        self.is_suspended.store(false, Ordering::Relaxed);
        self.was_suspended.store(true, Ordering::Relaxed);
        output
    }
}
