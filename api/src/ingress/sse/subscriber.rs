//! The response body for one SSE client.

use std::{collections::VecDeque, convert::Infallible, sync::Arc, time::Duration};

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream;
use hyper::StatusCode;
use serde_json::json;
use tokio::{sync::OwnedSemaphorePermit, time::Instant};
use tokio_util::sync::CancellationToken;

use crate::{
    ErrorCode, Node, SseEventBatch, SsePollRequest, SsePollResponse,
    http::{busy_guard::ConnectionBusyGuard, problem::HttpProblem},
    ingress::state::IngressState,
};

/// Idle time after which a keep-alive comment is sent.
const HEARTBEAT: Duration = Duration::from_secs(15);

/// Poll interval while the stream's owner is unknown.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// `Retry-After` for a stopped workflow, which has to be started manually.
const STOPPED_RETRY_AFTER: Duration = Duration::from_secs(30);

/// Reconnection delay advertised to clients, in milliseconds.
const RETRY_MS: u64 = 2000;

/// Events of at least this size share the stored buffer instead of being copied for each client.
const ZERO_COPY_MIN_BYTES: usize = 16 << 10;

/// A connected SSE client.
pub(super) struct SseSubscriber<N> {
    state: Arc<IngressState<N>>,
    request: SsePollRequest,
    pending: VecDeque<Bytes>,
    last_sent: Instant,
    stop: CancellationToken,
    _permit: OwnedSemaphorePermit,
    _busy: ConnectionBusyGuard,
}

/// Converts the first poll response into the initial events or an HTTP error.
pub(super) fn initial_batch(reply: SsePollResponse) -> Result<SseEventBatch, HttpProblem> {
    Err(match reply {
        SsePollResponse::News(batch) => return Ok(batch),
        SsePollResponse::Refused { .. } => {
            let detail = "the stream token is missing or invalid. Send it as `token=TOKEN` or `Authorization: Bearer TOKEN`";
            HttpProblem::new(ErrorCode::Unauthenticated, StatusCode::UNAUTHORIZED, detail)
        }
        SsePollResponse::Nowhere => {
            let detail = "no running workflow has a stream with this name";
            HttpProblem::new(ErrorCode::NotFound, StatusCode::NOT_FOUND, detail)
        }
        SsePollResponse::Stopped => {
            let detail = "the workflow that owns the stream is stopped";
            HttpProblem::unavailable(ErrorCode::NotRunning, detail, STOPPED_RETRY_AFTER)
        }
        SsePollResponse::Unknown => {
            let detail = "the node that owns the stream is not responding or is not known yet";
            HttpProblem::unavailable(ErrorCode::NodeUnavailable, detail, RETRY_INTERVAL)
        }
        SsePollResponse::TooMany => too_many_clients(),
    })
}

/// Returns the error for exceeding the client limit.
pub(super) fn too_many_clients() -> HttpProblem {
    let detail = "too many stream clients are connected to this node";
    HttpProblem::new(
        ErrorCode::TooManyAttempts,
        StatusCode::TOO_MANY_REQUESTS,
        detail,
    )
    .retry_after(Some(HEARTBEAT))
}

impl<N: Node> SseSubscriber<N> {
    /// Creates a subscriber, starting with the result of the first poll.
    pub(super) fn new(
        state: Arc<IngressState<N>>,
        request: SsePollRequest,
        first_batch: SseEventBatch,
        (permit, busy_guard, stop): (OwnedSemaphorePermit, ConnectionBusyGuard, CancellationToken),
    ) -> Self {
        let mut subscriber = Self {
            state,
            request,
            pending: VecDeque::new(),
            last_sent: Instant::now(),
            stop,
            _permit: permit,
            _busy: busy_guard,
        };
        // An ID without data dispatches no event but is remembered, so a client that disconnects
        // before its first event misses nothing.
        let id_line = if first_batch.gap.is_none() && first_batch.events.is_empty() {
            format!("id: {}\n", first_batch.place)
        } else {
            String::new()
        };
        let preamble = format!("retry: {RETRY_MS}\n{id_line}\n");
        subscriber.pending.push_back(preamble.into());
        subscriber.enqueue(first_batch);
        subscriber
    }

    /// Converts the subscriber into a streaming response body.
    pub(super) fn into_body(self) -> Body {
        Body::from_stream(stream::unfold(self, |mut subscriber| async move {
            let bytes = subscriber.next_chunk().await?;
            Some((Ok::<_, Infallible>(bytes), subscriber))
        }))
    }

    /// Returns the next chunk, or `None` to end the response.
    ///
    /// Called only when the connection can accept more data, so a slow client polls less often and
    /// does not block others.
    async fn next_chunk(&mut self) -> Option<Bytes> {
        loop {
            if let Some(bytes) = self.pending.pop_front() {
                self.last_sent = Instant::now();
                return Some(bytes);
            }
            let idle = self.last_sent.elapsed();
            // Round up, since `as_millis` truncates.
            self.request.wait_ms = HEARTBEAT.saturating_sub(idle).as_millis() as u64 + 1;
            let reply = tokio::select! {
                () = self.stop.cancelled() => return None,
                reply = self.state.node.listen(self.request.clone()) => reply,
            };
            match reply {
                SsePollResponse::News(batch) => self.enqueue(batch),
                // Browsers do not reconnect after a non-200 response, so keep established clients
                // connected.
                SsePollResponse::Stopped | SsePollResponse::Unknown | SsePollResponse::TooMany => {
                    tokio::select! {
                        () = self.stop.cancelled() => return None,
                        () = tokio::time::sleep(RETRY_INTERVAL) => {}
                    }
                }
                // The stream is gone, or the token has changed.
                SsePollResponse::Refused { .. } | SsePollResponse::Nowhere => return None,
            }
            if self.pending.is_empty() && self.last_sent.elapsed() >= HEARTBEAT {
                self.pending.push_back(Bytes::from_static(b": alive\n\n"));
            }
        }
    }

    /// Encodes a batch as SSE frames and queues them.
    fn enqueue(&mut self, batch: SseEventBatch) {
        let mut text = String::new();
        if let Some(gap) = batch.gap {
            // Compact JSON contains no line breaks, so it fits in one `data` line.
            let data = json!({
                "last_event_id": self.request.after,
                "detail": "events after this one may be missing because they are no longer retained",
            });
            text = format!("event: gap\nid: {gap}\ndata: {data}\n\n");
        }
        for (id, lines) in batch.events {
            text += "id: ";
            text += &id;
            text.push('\n');
            if lines.len() >= ZERO_COPY_MIN_BYTES {
                self.pending.push_back(std::mem::take(&mut text).into());
                self.pending.push_back(lines);
            } else {
                // Should already be UTF-8, but data from another node is checked anyway.
                text += &String::from_utf8_lossy(&lines);
            }
        }
        if !text.is_empty() {
            self.pending.push_back(text.into());
        }
        self.request.after = Some(batch.place);
    }
}
