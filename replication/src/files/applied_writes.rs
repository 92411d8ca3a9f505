//! Tells a leader's log that one of its entries has been applied.
//!
//! The signal goes straight from the applying thread to the log's writer. Raft's own response passes
//! through three tasks, which compete with the requests that wait for it.

use std::sync::{
    Mutex,
    mpsc::{Receiver, Sender, channel},
};

use crate::sync::lock;

/// The subscriber to a replica's applied writes. A replica runs at most one session at a time.
#[derive(Default)]
pub(crate) struct AppliedWrites(Mutex<Option<Subscriber>>);

/// Disconnects the receiver when dropped.
pub(crate) struct WriteSubscription<'a>(&'a AppliedWrites);

struct Subscriber {
    session: u64,
    signals: Sender<()>,
}

impl AppliedWrites {
    /// Returns a receiver of one signal per applied entry that `session` wrote.
    pub(crate) fn subscribe(&self, session: u64) -> (WriteSubscription<'_>, Receiver<()>) {
        let (signals, receiver) = channel();
        *lock(&self.0) = Some(Subscriber { session, signals });
        (WriteSubscription(self), receiver)
    }

    pub(super) fn signal(&self, session: u64) {
        // I5: a deposed leader may apply its successor's entries before its own session has ended.
        if let Some(subscriber) = &*lock(&self.0)
            && subscriber.session == session
        {
            // The log may already be closed.
            subscriber.signals.send(()).unwrap_or_default();
        }
    }
}

impl Drop for WriteSubscription<'_> {
    fn drop(&mut self) {
        *lock(&self.0.0) = None;
    }
}
