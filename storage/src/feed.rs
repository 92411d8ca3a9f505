//! Change notifications, for components that keep state in sync with the store.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytestring::ByteString;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::{ObjectKey, Revision, limits::FEED_EVENTS};

/// A change notification. Read the store for the current value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreEvent {
    /// An object was written or removed.
    Object {
        /// The revision of the change.
        revision: Revision,
        /// The object's key.
        key: ObjectKey,
    },
    /// A lease was granted or released. Renewals do not produce events.
    Lease {
        /// The lease's name.
        name: ByteString,
    },
    /// Events were dropped because the watcher fell behind. Reread everything.
    Lagged,
}

/// The publishing side of a store's change notifications. Clones share the same feed.
#[derive(Clone, Debug, Default)]
pub struct StoreChangeFeed {
    shared: Arc<ChangeFeedState>,
}

#[derive(Debug, Default)]
struct ChangeFeedState {
    ring: Mutex<ChangeFeedRing>,
    /// Sequence number of the next event.
    next: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct ChangeFeedRing {
    events: VecDeque<StoreEvent>,
    /// Sequence number of the oldest event.
    first: u64,
}

/// A subscription to a store's changes. It leaves nothing behind when dropped.
#[derive(Clone, Debug)]
pub struct StoreWatch {
    shared: Arc<ChangeFeedState>,
    next: watch::Receiver<u64>,
    position: u64,
}

impl StoreChangeFeed {
    /// Creates a feed without watchers.
    pub fn new() -> Self {
        Self::default()
    }

    /// Publishes events to all watchers.
    pub fn publish(&self, events: impl IntoIterator<Item = StoreEvent>) {
        let mut ring = self.shared.ring();
        for event in events {
            if ring.events.len() == FEED_EVENTS {
                ring.events.pop_front();
                ring.first += 1;
            }
            ring.events.push_back(event);
        }
        let next = ring.first + ring.events.len() as u64;
        drop(ring);
        self.shared.next.send_if_modified(|current| {
            let advanced = *current < next;
            *current = next.max(*current);
            advanced
        });
    }

    /// Notifies all watchers that they must reread everything.
    pub fn reset(&self) {
        let mut ring = self.shared.ring();
        let next = ring.first + ring.events.len() as u64 + 1;
        ring.events.clear();
        ring.first = next;
        drop(ring);
        self.shared
            .next
            .send_modify(|current| *current = next.max(*current));
    }

    /// Subscribes to future events.
    pub fn watch(&self) -> StoreWatch {
        let next = self.shared.next.subscribe();
        let position = *next.borrow();
        StoreWatch {
            shared: self.shared.clone(),
            next,
            position,
        }
    }
}

impl ChangeFeedState {
    fn ring(&self) -> MutexGuard<'_, ChangeFeedRing> {
        self.ring.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StoreWatch {
    /// Returns the sequence number of the feed's next event.
    pub(crate) fn end(&self) -> u64 {
        *self.next.borrow()
    }

    /// Returns a watch that starts at the given sequence number.
    pub(crate) fn starting_at(&self, position: u64) -> Self {
        Self {
            position,
            ..self.clone()
        }
    }

    /// Waits for at least one event and returns all events since the last call.
    ///
    /// Waits forever once the store has been dropped.
    ///
    /// # Cancel safety
    /// Cancel-safe: an event is consumed only by the call that returns it.
    pub async fn changed(&mut self) -> Vec<StoreEvent> {
        let position = self.position;
        if self.next.wait_for(|next| *next > position).await.is_err() {
            std::future::pending::<()>().await;
        }
        let ring = self.shared.ring();
        let end = ring.first + ring.events.len() as u64;
        let events = match self.position.checked_sub(ring.first) {
            Some(skip) => ring.events.iter().skip(skip as usize).cloned().collect(),
            None => vec![StoreEvent::Lagged],
        };
        self.position = end;
        events
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lease(name: u64) -> StoreEvent {
        let name = name.to_string().into();
        StoreEvent::Lease { name }
    }

    #[tokio::test]
    async fn watch_receives_each_later_event_once() {
        let feed = StoreChangeFeed::new();
        feed.publish([lease(0)]);
        let mut watch = feed.watch();
        feed.publish([lease(1), lease(2)]);
        assert_eq!(watch.changed().await, [lease(1), lease(2)]);
        feed.publish([lease(3)]);
        assert_eq!(watch.changed().await, [lease(3)]);
    }

    #[tokio::test]
    async fn lagging_watch_receives_lagged_event() {
        let feed = StoreChangeFeed::new();
        let mut watch = feed.watch();
        feed.publish((0..=FEED_EVENTS as u64).map(lease));
        assert_eq!(watch.changed().await, [StoreEvent::Lagged]);
        feed.reset();
        assert_eq!(watch.changed().await, [StoreEvent::Lagged]);
        feed.publish([lease(9)]);
        assert_eq!(watch.changed().await, [lease(9)]);
    }
}
