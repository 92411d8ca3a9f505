//! Server-sent event streams, with a concurrency limit, rate limiting and periodic authorization
//! checks.

use std::{collections::VecDeque, convert::Infallible, future::Future, sync::Arc, time::Duration};

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream;
use hermod_storage::registry::AccessRole;
use hyper::{StatusCode, header::HeaderName};
use serde::Serialize;
use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, Interval, MissedTickBehavior, interval},
};

use super::{
    context::ApiContext,
    request::{ApiRequest, ApiResponse},
    status_cache::POLL_INTERVAL,
};
use crate::{
    ErrorCode,
    http::{
        busy_guard::ConnectionBusyGuard,
        problem::{HttpProblem, build_response},
    },
};

/// Idle time after which a keep-alive comment is sent.
const HEARTBEAT: Duration = Duration::from_secs(15);

/// Interval between checks that the client is still authorized.
const REAUTHORIZE_INTERVAL: Duration = Duration::from_secs(30);

/// Whether a stream continues after a poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StreamControl {
    /// More events may follow.
    Continue,
    /// The queued events are the last ones.
    End,
}

/// Produces the events of a stream.
pub(crate) trait EventProducer: Send + 'static {
    /// Queues any new events, each encoded with [`event`].
    fn poll_events(
        &mut self,
        shared: &ApiContext,
        news: &mut VecDeque<Bytes>,
    ) -> impl Future<Output = StreamControl> + Send;
}

/// Encodes a server-sent event.
pub(crate) fn event(name: &str, data: &impl Serialize) -> Bytes {
    // Compact JSON contains no line breaks, so it fits in one `data` line.
    let text = serde_json::to_string(data).unwrap_or_default();
    Bytes::from(format!("event: {name}\ndata: {text}\n\n"))
}

struct ApiEventStream<T> {
    producer: T,
    role: AccessRole,
    context: Arc<ApiContext>,
    request: ApiRequest,
    ticks: Interval,
    last_sent: Instant,
    last_authorized: Instant,
    pending: VecDeque<Bytes>,
    control: StreamControl,
    _permit: OwnedSemaphorePermit,
    _busy: Option<ConnectionBusyGuard>,
}

/// Opens a stream that stays open for as long as the caller has `role`.
pub(crate) fn open(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
    role: AccessRole,
    producer: impl EventProducer,
) -> Result<ApiResponse, HttpProblem> {
    // I9: the number of streams is bounded.
    let permit = context
        .stream_permits
        .clone()
        .try_acquire_owned()
        .map_err(|_| {
            let status = StatusCode::TOO_MANY_REQUESTS;
            let detail = "too many event streams are open";
            HttpProblem::new(ErrorCode::TooManyAttempts, status, detail)
                .retry_after(Some(HEARTBEAT))
        })?;
    let mut ticks = interval(POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let now = Instant::now();
    let stream = ApiEventStream {
        producer,
        role,
        ticks,
        last_sent: now,
        last_authorized: now,
        pending: VecDeque::new(),
        control: StreamControl::Continue,
        _permit: permit,
        _busy: request.busy.take(),
        context,
        request,
    };
    let events = stream::unfold(stream, |mut stream| async move {
        let bytes = stream.next_event().await?;
        Some((Ok::<_, Infallible>(bytes), stream))
    });
    let body = Body::from_stream(events);
    let response = ApiResponse(build_response(StatusCode::OK, "text/event-stream", body));
    Ok(response
        .header(hyper::header::CACHE_CONTROL, "no-store")
        // Otherwise nginx buffers the events.
        .header(HeaderName::from_static("x-accel-buffering"), "no"))
}

impl<T: EventProducer> ApiEventStream<T> {
    /// Returns the next event, or `None` to end the stream.
    async fn next_event(&mut self) -> Option<Bytes> {
        loop {
            if let Some(bytes) = self.pending.pop_front() {
                self.last_sent = Instant::now();
                return Some(bytes);
            }
            if self.control == StreamControl::End {
                return None;
            }
            tokio::select! {
                () = self.context.options.stop.cancelled() => return None,
                _ = self.ticks.tick() => {}
            }
            if self.last_authorized.elapsed() >= REAUTHORIZE_INTERVAL {
                self.last_authorized = Instant::now();
                // Close the stream if the user was demoted, deleted or logged out.
                if !self
                    .context
                    .is_still_authorized(&self.request, self.role)
                    .await
                {
                    return None;
                }
            }
            self.control = self
                .producer
                .poll_events(&self.context, &mut self.pending)
                .await;
            if self.pending.is_empty() && self.last_sent.elapsed() >= HEARTBEAT {
                self.pending.push_back(Bytes::from_static(b": alive\n\n"));
            }
        }
    }
}
