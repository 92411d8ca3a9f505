//! Timeouts, so that the suite never hangs.

use std::{future::Future, time::Duration};

use tokio::{runtime::Handle, time::Instant};

use crate::ConnectorError;

/// Timeout for a single call. It is generous, because the suite looks for hangs, not slowness.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 5 } else { 120 });
/// Timeout for closing, after which the engine gives up.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Awaits a call with a timeout.
///
/// # Panics
/// Panics if the call times out.
pub(super) async fn within<T>(
    limit: Duration,
    operation: &str,
    call: impl Future<Output = T>,
) -> T {
    let Ok(output) = tokio::time::timeout(limit, call).await else {
        panic!("{operation} did not return within {limit:?}");
    };
    output
}

/// Like [`within`], but also panics if the call fails.
pub(super) async fn succeeds<T>(
    limit: Duration,
    operation: &str,
    call: impl Future<Output = Result<T, ConnectorError>>,
) -> T {
    within(limit, operation, call)
        .await
        .unwrap_or_else(|error| panic!("{operation} failed: {}", error.report()))
}

/// Counts the runtime's tasks to detect those that a connector leaks.
pub(super) struct TaskLeakCheck(usize);

impl TaskLeakCheck {
    pub(super) fn count() -> Self {
        Self(Handle::current().metrics().num_alive_tasks())
    }

    /// Waits until the number of tasks is back to the initial count.
    ///
    /// # Panics
    /// Panics if tasks remain at the deadline.
    pub(super) async fn assert_no_leaks(self, owner: &str) {
        let deadline = Instant::now() + CLOSE_TIMEOUT;
        loop {
            let alive = Handle::current().metrics().num_alive_tasks();
            if alive <= self.0 {
                return;
            }
            let leaked = alive - self.0;
            assert!(
                Instant::now() < deadline,
                "{owner} leaves {leaked} tasks behind"
            );
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}
