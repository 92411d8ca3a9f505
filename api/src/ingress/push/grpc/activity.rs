//! Tracks in-flight calls for the idle timeout.

use std::{
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use http_body::{Frame, SizeHint};
use tokio::time::Instant;
use tonic::{Status, body::Body};

/// The call activity of one connection.
pub(super) struct GrpcConnectionActivity(Mutex<GrpcActivityState>);

struct GrpcActivityState {
    calls: usize,
    idle_since: Instant,
}

/// Marks a call as in flight until it completes or is cancelled.
pub(super) struct InFlightCallGuard(Arc<GrpcConnectionActivity>);

/// A response body that keeps its call in flight until it ends.
struct GuardedResponseBody {
    body: Body,
    _guard: InFlightCallGuard,
}

impl GrpcConnectionActivity {
    pub(super) fn new() -> Self {
        Self(Mutex::new(GrpcActivityState {
            calls: 0,
            idle_since: Instant::now(),
        }))
    }

    /// Returns when the connection will have been idle for `timeout`, unless another call arrives.
    pub(super) fn deadline(&self, timeout: Duration) -> Instant {
        let state = self.state();
        let idle_since = match state.calls {
            0 => state.idle_since,
            _ => Instant::now(),
        };
        idle_since + timeout
    }

    pub(super) fn begin(self: &Arc<Self>) -> InFlightCallGuard {
        self.state().calls += 1;
        InFlightCallGuard(self.clone())
    }

    fn state(&self) -> MutexGuard<'_, GrpcActivityState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl InFlightCallGuard {
    /// Keeps the call in flight until `body` ends.
    pub(super) fn attach_to(self, body: Body) -> Body {
        Body::new(GuardedResponseBody { body, _guard: self })
    }
}

impl Drop for InFlightCallGuard {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.calls -= 1;
        state.idle_since = Instant::now();
    }
}

impl http_body::Body for GuardedResponseBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
