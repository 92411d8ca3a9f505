//! Event streams served by Hermod itself: a sink publishes a stream, and each subscriber resumes
//! after the last event it received.
//!
//! Recent events are retained in a bounded in-memory buffer; a subscriber that needs older ones is
//! notified of the gap. Subscribers never apply backpressure to a sink, and they share one buffer
//! instead of each having its own.

mod channel;
mod event;
mod ring;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use self::channel::BroadcastChannel;
pub use self::event::{BroadcastEvent, EventId, ParseEventIdError};
use crate::{BatchToken, ConnectorError, ErrorKind, SinkContext, SinkOwnership, Text};

/// Default number of events retained per stream.
const MESSAGES_MAX: usize = 1000;

/// Default size limit for retained events.
const BYTES_MAX: usize = 16 << 20;

/// Decides whether a subscriber with the given token, or without one, may read.
pub type SubscriberAuthorizer = dyn Fn(Option<&str>) -> bool + Send + Sync;

/// Settings of a stream that a sink publishes.
#[derive(Clone)]
#[non_exhaustive]
pub struct BroadcastOptions {
    /// Name of the stream.
    pub name: Text,
    /// Maximum number of events retained for subscribers that reconnect. Defaults to 1,000.
    pub messages_max: usize,
    /// Maximum total size of retained events, in bytes. The latest event is always retained.
    /// Defaults to 16 MiB.
    pub bytes_max: usize,
    /// Authorizes subscribers. By default, everyone may read.
    pub admits: Arc<SubscriberAuthorizer>,
    /// Allowed CORS origins, as browsers send them; `*` allows any. Defaults to same-origin only.
    pub origins: Vec<String>,
}

impl BroadcastOptions {
    /// Creates the settings for a stream that everyone may read.
    pub fn new(name: impl Into<Text>) -> Self {
        Self {
            name: name.into(),
            messages_max: MESSAGES_MAX,
            bytes_max: BYTES_MAX,
            admits: Arc::new(|_| true),
            origins: Vec::new(),
        }
    }
}

/// An engine's broadcast streams, by name. Clones share the same registry.
#[derive(Clone, Default)]
pub struct BroadcastRegistry(Arc<Mutex<BTreeMap<Text, Arc<BroadcastChannel>>>>);

impl fmt::Debug for BroadcastRegistry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.channels().keys()).finish()
    }
}

impl BroadcastRegistry {
    /// Publishes a stream for the lifetime of the returned handle. A sink may hold several handles
    /// to the same stream.
    ///
    /// # Errors
    /// `Unavailable` while another sink publishes the stream or, for a sink that drains an orphaned
    /// backlog, while its workflow runs on another node.
    pub fn offer(
        &self,
        options: BroadcastOptions,
        cx: &SinkContext,
    ) -> Result<BroadcastPublisher, ConnectorError> {
        let mut channels = self.channels();
        channels.retain(|_, channel| !channel.is_expired());
        let existing = channels.get(&options.name);
        let is_owner = cx.tenure == SinkOwnership::Owner;
        let channel = match existing {
            Some(channel) => Arc::clone(channel),
            None if is_owner => Arc::new(BroadcastChannel::new(&options)),
            None => return Err(not_owner_error(&options.name, &cx.workflow)),
        };
        if is_owner {
            channel.join(&options, cx)?;
        } else if !channel.is_published_by(cx) {
            return Err(not_owner_error(&options.name, &cx.workflow));
        }
        channels.insert(options.name.clone(), Arc::clone(&channel));
        Ok(BroadcastPublisher {
            name: options.name,
            workflow: cx.workflow.clone(),
            is_owner,
            channel,
        })
    }

    /// Returns a stream that a sink is currently publishing.
    pub fn find(&self, name: &str) -> Option<BroadcastSubscription> {
        self.find_last(name)
            .filter(BroadcastSubscription::is_published)
    }

    /// Returns a stream even if its sink is closed. The sink may reopen it, and retained events
    /// remain readable.
    pub fn find_last(&self, name: &str) -> Option<BroadcastSubscription> {
        let channel = self.channels().get(name).cloned();
        channel.map(BroadcastSubscription)
    }

    fn channels(&self) -> MutexGuard<'_, BTreeMap<Text, Arc<BroadcastChannel>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Subscribers are routed to the node that owns the workflow, so events published on any other node
/// would reach no one.
fn not_owner_error(name: &str, workflow: &str) -> ConnectorError {
    let message = format!(
        "the stream `{name}` is served by the node that runs workflow `{workflow}`; the backlog \
         on this node will be published when the workflow runs here again"
    );
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// A sink's handle to a stream. Dropping it stops publishing; events are retained for a while in
/// case the sink reopens.
pub struct BroadcastPublisher {
    name: Text,
    workflow: Text,
    /// Whether the sink belongs to the workflow's owner, as opposed to draining an orphaned
    /// backlog.
    is_owner: bool,
    channel: Arc<BroadcastChannel>,
}

impl BroadcastPublisher {
    /// Publishes a batch's events in order, skipping any that were already published and are still
    /// retained.
    ///
    /// # Errors
    /// `Unavailable` if this sink is draining a backlog and the workflow has moved to another node.
    /// Nothing is published in that case.
    pub fn publish(
        &self,
        token: &BatchToken,
        events: Vec<BroadcastEvent>,
    ) -> Result<(), ConnectorError> {
        if !self.is_owner && !self.channel.has_publisher() {
            return Err(not_owner_error(&self.name, &self.workflow));
        }
        self.channel.publish(token, events);
        Ok(())
    }

    /// Returns whether the stream has a subscriber.
    pub fn has_reader(&self) -> bool {
        self.channel.has_reader()
    }

    /// Waits until the stream has a subscriber.
    pub async fn reader(&self) {
        self.channel.wait_for_reader().await;
    }
}

impl Drop for BroadcastPublisher {
    fn drop(&mut self) {
        if self.is_owner {
            self.channel.leave();
        }
    }
}

/// A subscriber's handle to a stream.
#[derive(Clone)]
pub struct BroadcastSubscription(Arc<BroadcastChannel>);

impl BroadcastSubscription {
    /// Returns whether a sink is currently publishing the stream.
    pub fn is_published(&self) -> bool {
        self.0.has_publisher()
    }

    /// Returns whether a subscriber with the given token, or without one, may read.
    pub fn admits(&self, token: Option<&str>) -> bool {
        self.0.admits(token)
    }

    /// Returns whether an origin is allowed by CORS.
    pub fn allows_origin(&self, origin: &str) -> bool {
        self.0.allows_origin(origin)
    }

    /// Waits for events after the given event ID and returns one chunk of them. Without an ID,
    /// returns immediately with the position to resume from. Also returns, with no events, when the
    /// sink closes.
    ///
    /// # Cancel safety
    /// Nothing is consumed, so calling again with the same ID misses no events.
    pub async fn next(&self, after: Option<&str>) -> ReceivedEvents {
        self.0.next(after).await
    }
}

/// The result of reading from a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReceivedEvents {
    /// Set if events after the subscriber's last one may have been evicted. Holds the position just
    /// before the oldest retained event.
    pub gap: Option<EventId>,
    /// The events, oldest first.
    pub events: Vec<BroadcastEvent>,
    /// The position to resume from: the ID of the last event, or an equivalent marker.
    pub place: EventId,
}
