//! The poll protocol between the node serving a client and the node that owns the stream.

use std::{fmt, time::Duration};

use bytes::Bytes;
use hermod_sdk::BroadcastSubscription;
use serde::{Deserialize, Serialize};

/// Maximum wait while the sink is closed, since its workflow may be about to move to another node.
const CLOSED_WAIT: Duration = Duration::from_secs(1);

/// A request for the next events of a stream.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SsePollRequest {
    /// Name of the stream.
    pub stream: String,
    /// The token presented by the client.
    pub token: Option<String>,
    /// The client's `Origin` header, if it is a browser.
    pub origin: Option<String>,
    /// ID of the last event the client received. If absent, only new events are returned.
    pub after: Option<String>,
    /// How long to wait if no event is available, in milliseconds.
    pub wait_ms: u64,
}

impl fmt::Debug for SsePollRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // I10: omit the token.
        f.debug_struct("SsePollRequest")
            .field("stream", &self.stream)
            .field("origin", &self.origin)
            .field("after", &self.after)
            .field("wait_ms", &self.wait_ms)
            .finish_non_exhaustive()
    }
}

/// The result of polling a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum SsePollResponse {
    /// The available events, which are empty if the wait timed out.
    News(SseEventBatch),
    /// The token is missing or invalid.
    Refused {
        /// Whether the client's origin is allowed to read the stream.
        may_read: bool,
    },
    /// No running workflow has a stream with this name.
    Nowhere,
    /// The workflow that owns the stream is stopped.
    Stopped,
    /// The stream's owner is currently unknown or not responding.
    Unknown,
    /// Too many clients on this node are reading streams from other nodes.
    TooMany,
}

impl SsePollResponse {
    /// Returns whether the client's origin is allowed to read the stream.
    pub(crate) fn is_origin_allowed(&self) -> bool {
        match self {
            Self::News(batch) => batch.may_read,
            Self::Refused { may_read } => *may_read,
            Self::Nowhere | Self::Stopped | Self::Unknown | Self::TooMany => false,
        }
    }
}

/// The events that follow a client's last event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SseEventBatch {
    /// Set if the client may have missed events. Holds the ID that precedes the oldest retained
    /// event.
    pub gap: Option<String>,
    /// ID and text of each event, oldest first.
    pub events: Vec<(String, Bytes)>,
    /// The position to resume from.
    pub place: String,
    /// Whether the client's origin is allowed to read the stream.
    pub may_read: bool,
}

/// Handles a poll for a stream that this node owns.
pub async fn poll_local_stream(
    subscription: &BroadcastSubscription,
    request: &SsePollRequest,
) -> SsePollResponse {
    let origin = request.origin.as_deref();
    let may_read = origin.is_some_and(|origin| subscription.allows_origin(origin));
    if !subscription.admits(request.token.as_deref()) {
        return SsePollResponse::Refused { may_read };
    }
    let mut wait = Duration::from_millis(request.wait_ms);
    if !subscription.is_published() {
        wait = wait.min(CLOSED_WAIT);
    }
    let after = request.after.as_deref();
    // Events that are already available are returned even with a zero timeout.
    let received = tokio::time::timeout(wait, subscription.next(after)).await;
    SsePollResponse::News(match received {
        Ok(received) => SseEventBatch {
            gap: received.gap.map(|id| id.to_string()),
            events: received
                .events
                .into_iter()
                .map(|event| (event.id.to_string(), event.text))
                .collect(),
            place: received.place.to_string(),
            may_read,
        },
        Err(_) => SseEventBatch {
            gap: None,
            events: Vec::new(),
            place: request.after.clone().unwrap_or_default(),
            may_read,
        },
    })
}
