//! Tracks connection activity for the request head and idle timeouts.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::Instant,
};

use crate::{http::transport::ClientTransport, server::worker::WorkerUpgrade};

/// The most recent activity on a connection.
///
/// A single timer per connection checks it periodically. Resetting a timer on every request, as
/// hyper does, would cost more than all the other work for a small request.
pub(super) struct ConnectionActivity {
    opened_at: Instant,
    /// Either [`BUSY`], or the milliseconds since `opened` shifted left by one, with the low bit
    /// set while a request head is arriving.
    state: AtomicU64,
    /// Set when the connection is upgraded to a worker connection.
    pub(super) worker: OnceLock<WorkerUpgrade>,
}

/// A request is in flight.
const BUSY: u64 = u64::MAX;

/// Marks a request as in flight. Dropped when the response is ready or the request is cancelled.
pub(super) struct InFlightRequestGuard(Arc<ConnectionActivity>);

impl ConnectionActivity {
    /// Creates the state for a new connection that is waiting for its first request.
    pub(super) fn new() -> Self {
        Self {
            opened_at: Instant::now(),
            state: AtomicU64::new(1),
            worker: OnceLock::new(),
        }
    }

    /// Returns when the connection times out if there is no further activity, given the time
    /// allowed to receive a request head and the time allowed between requests.
    pub(super) fn deadline(&self, head_timeout: Duration, idle_timeout: Duration) -> Instant {
        match self.state.load(Ordering::Relaxed) {
            BUSY => Instant::now() + head_timeout,
            state => {
                let timeout = if state & 1 == 1 {
                    head_timeout
                } else {
                    idle_timeout
                };
                self.opened_at + Duration::from_millis(state >> 1) + timeout
            }
        }
    }

    /// Returns whether a request is in flight.
    pub(super) fn is_busy(&self) -> bool {
        self.state.load(Ordering::Relaxed) == BUSY
    }

    pub(super) fn begin(self: &Arc<Self>) -> InFlightRequestGuard {
        self.state.store(BUSY, Ordering::Relaxed);
        InFlightRequestGuard(self.clone())
    }

    fn elapsed_ms(&self) -> u64 {
        self.opened_at.elapsed().as_millis() as u64
    }

    /// Records incoming bytes. On an idle connection, they start the next request head.
    fn record_read(&self) {
        let state = self.state.load(Ordering::Relaxed);
        if state & 1 == 0 {
            let head_started = self.elapsed_ms() << 1 | 1;
            self.state.store(head_started, Ordering::Relaxed);
        }
    }
}

impl Drop for InFlightRequestGuard {
    fn drop(&mut self) {
        self.0
            .state
            .store(self.0.elapsed_ms() << 1, Ordering::Relaxed);
    }
}

/// A stream that records read activity.
pub(super) struct ActivityTrackingStream {
    pub(super) stream: ClientTransport,
    pub(super) activity: Arc<ConnectionActivity>,
}

impl AsyncRead for ActivityTrackingStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let filled_before = buffer.filled().len();
        let result = ready!(Pin::new(&mut self.stream).poll_read(cx, buffer));
        if buffer.filled().len() > filled_before {
            self.activity.record_read();
        }
        Poll::Ready(result)
    }
}

impl AsyncWrite for ActivityTrackingStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: Duration = Duration::from_secs(75);
    const IDLE: Duration = Duration::from_secs(620);

    #[test]
    fn idle_timeout_is_separate_from_head_timeout() {
        let activity = Arc::new(ConnectionActivity::new());
        let state = || activity.state.load(Ordering::Relaxed);
        let time_to_deadline = || activity.deadline(HEAD, IDLE) - activity.opened_at;
        assert_eq!(
            time_to_deadline(),
            HEAD,
            "the first header timeout is unchanged"
        );
        drop(activity.begin());
        activity.state.store(10_000 << 1, Ordering::Relaxed);
        assert_eq!(time_to_deadline(), Duration::from_secs(10) + IDLE);
        activity.record_read();
        let head_started = state();
        assert_eq!(
            time_to_deadline(),
            Duration::from_millis(head_started >> 1) + HEAD
        );
        activity.record_read();
        assert_eq!(state(), head_started, "slow headers get no extra time");
        let guard = activity.begin();
        activity.record_read();
        assert_eq!(state(), BUSY, "a body is not a header");
        drop(guard);
        assert_eq!(state() & 1, 0);
    }
}
