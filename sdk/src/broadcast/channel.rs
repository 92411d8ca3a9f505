//! Shared state of one stream: its publisher, retained events and subscribers.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use tokio::sync::watch;

use super::{
    BroadcastEvent, BroadcastOptions, ReceivedEvents, SubscriberAuthorizer, ring::EventRing,
};
use crate::{BatchToken, ConnectorError, ErrorKind, SinkContext, Text, fingerprint};

/// How long events are retained after the sink closes.
const RETENTION_AFTER_CLOSE: Duration = Duration::from_mins(10);

/// How long a subscriber still counts as connected between two reads.
const READER_GRACE_PERIOD: Duration = Duration::from_secs(5);

/// Number of workflow buffers whose fingerprint is remembered. A sink typically alternates between
/// one or two.
const BUFFERS_MAX: usize = 8;

/// The shared state of a broadcast stream.
pub(super) struct BroadcastChannel {
    state: Mutex<BroadcastChannelState>,
    /// Notified when events are published or a publisher joins or leaves.
    changes: watch::Sender<()>,
    readers: watch::Sender<SubscriberActivity>,
}

struct BroadcastChannelState {
    /// The workflow and sink that publish the stream.
    publisher: (Text, Text),
    /// Number of open publisher handles.
    open_handles: usize,
    closed_at: Instant,
    authorizer: Arc<SubscriberAuthorizer>,
    origins: Vec<String>,
    /// Fingerprints of the buffers that the events come from.
    buffers: VecDeque<u64>,
    ring: EventRing,
}

#[derive(Default)]
struct SubscriberActivity {
    waiting: usize,
    last_seen: Option<Instant>,
}

impl SubscriberActivity {
    fn is_active(&self) -> bool {
        self.waiting > 0
            || self
                .last_seen
                .is_some_and(|last_seen| last_seen.elapsed() < READER_GRACE_PERIOD)
    }
}

/// Counts a subscriber as waiting until dropped.
struct SubscriberGuard<'a>(&'a BroadcastChannel);

impl Drop for SubscriberGuard<'_> {
    fn drop(&mut self) {
        self.0.readers.send_modify(|readers| {
            readers.waiting -= 1;
            readers.last_seen = Some(Instant::now());
        });
    }
}

impl BroadcastChannel {
    /// Creates a channel without a publisher.
    pub(super) fn new(options: &BroadcastOptions) -> Self {
        let state = BroadcastChannelState {
            publisher: (Text::new(), Text::new()),
            open_handles: 0,
            closed_at: Instant::now(),
            authorizer: Arc::clone(&options.admits),
            origins: Vec::new(),
            buffers: VecDeque::new(),
            ring: EventRing::new(options.messages_max, options.bytes_max),
        };
        Self {
            state: Mutex::new(state),
            changes: watch::Sender::new(()),
            readers: watch::Sender::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, BroadcastChannelState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers a sink as the publisher, unless a different sink already is.
    pub(super) fn join(
        &self,
        options: &BroadcastOptions,
        cx: &SinkContext,
    ) -> Result<(), ConnectorError> {
        let mut state = self.lock();
        let publisher = (cx.workflow.clone(), cx.sink.clone());
        if state.open_handles > 0 && state.publisher != publisher {
            let (workflow, sink) = &state.publisher;
            let message = format!(
                "the stream `{}` is already published by sink `{sink}` of workflow `{workflow}`",
                options.name
            );
            return Err(ConnectorError::new(ErrorKind::Unavailable, message)
                .with_remedy("give each sink a unique `stream`"));
        }
        let buffer = fingerprint(cx.stream.as_bytes());
        if !state.buffers.contains(&buffer) {
            // Another node may have published events in the meantime, so the retained events may be
            // stale.
            if state.open_handles == 0 {
                state.ring = EventRing::new(options.messages_max, options.bytes_max);
            }
            state.buffers.push_back(buffer);
            if state.buffers.len() > BUFFERS_MAX {
                state.buffers.pop_front();
            }
        }
        state
            .ring
            .set_limits(options.messages_max, options.bytes_max);
        state.open_handles += 1;
        state.publisher = publisher;
        state.authorizer = Arc::clone(&options.admits);
        state.origins.clone_from(&options.origins);
        drop(state);
        self.changes.send_replace(());
        Ok(())
    }

    /// Unregisters a publisher handle.
    pub(super) fn leave(&self) {
        let mut state = self.lock();
        state.open_handles -= 1;
        state.closed_at = Instant::now();
        drop(state);
        self.changes.send_replace(());
    }

    pub(super) fn has_publisher(&self) -> bool {
        self.lock().open_handles > 0
    }

    /// Returns whether the same sink of the same workflow is publishing the stream, as the
    /// workflow's owner.
    pub(super) fn is_published_by(&self, cx: &SinkContext) -> bool {
        let state = self.lock();
        state.open_handles > 0 && state.publisher.0 == cx.workflow && state.publisher.1 == cx.sink
    }

    /// Returns whether the stream has been closed for longer than the retention period.
    pub(super) fn is_expired(&self) -> bool {
        let state = self.lock();
        state.open_handles == 0 && state.closed_at.elapsed() > RETENTION_AFTER_CLOSE
    }

    pub(super) fn admits(&self, token: Option<&str>) -> bool {
        let admits = Arc::clone(&self.lock().authorizer);
        admits(token)
    }

    pub(super) fn allows_origin(&self, origin: &str) -> bool {
        let state = self.lock();
        state
            .origins
            .iter()
            .any(|allowed| allowed == "*" || allowed == origin)
    }

    pub(super) fn publish(&self, token: &BatchToken, events: Vec<BroadcastEvent>) {
        let mut state = self.lock();
        let buffer = fingerprint(token.stream.as_bytes());
        state.ring.mark_start(buffer, token.first);
        for event in events {
            state.ring.push(event);
        }
        drop(state);
        self.changes.send_replace(());
    }

    pub(super) async fn next(&self, after: Option<&str>) -> ReceivedEvents {
        self.readers.send_modify(|readers| readers.waiting += 1);
        let _subscriber = SubscriberGuard(self);
        let mut changes = self.changes.subscribe();
        let mut had_publisher = false;
        loop {
            changes.borrow_and_update();
            {
                let state = self.lock();
                let received = state.ring.read(after);
                let has_closed = had_publisher && state.open_handles == 0;
                let has_update = received.gap.is_some() || !received.events.is_empty();
                if has_update || has_closed || after.is_none() {
                    return received;
                }
                had_publisher = state.open_handles > 0;
            }
            // The sender lives as long as `self`.
            if changes.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    pub(super) fn has_reader(&self) -> bool {
        self.readers.borrow().is_active()
    }

    pub(super) async fn wait_for_reader(&self) {
        let mut readers = self.readers.subscribe();
        // The sender lives as long as `self`.
        if readers
            .wait_for(SubscriberActivity::is_active)
            .await
            .is_err()
        {
            std::future::pending::<()>().await;
        }
    }
}
