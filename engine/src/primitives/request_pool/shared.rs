//! A request pool in which tasks wait for their turn.

use std::pin::pin;

use tokio::{
    sync::Notify,
    time::{Instant, timeout_at},
};

use super::{AttemptKind, PoolOptions, RequestPool};
use crate::primitives::mutex::Mutex;

pub(crate) struct SharedRequestPool {
    pool: Mutex<RequestPool>,
    /// A fair queue for each [`AttemptKind`], so that a retry does not wait behind all new requests.
    turns: [tokio::sync::Mutex<()>; 2],
    released: Notify,
}

/// A slot in the pool, which is freed on drop.
pub(crate) struct RequestPermit<'a>(&'a SharedRequestPool);

impl SharedRequestPool {
    pub(crate) fn new(options: PoolOptions) -> Self {
        Self {
            pool: Mutex::new(RequestPool::new(options, Instant::now())),
            turns: Default::default(),
            released: Notify::new(),
        }
    }

    /// Waits until a request for this many keys may start.
    pub(crate) async fn acquire(&self, kind: AttemptKind, keys: usize) -> RequestPermit<'_> {
        let _turn = self.turns[kind as usize].lock().await;
        loop {
            let mut released = pin!(self.released.notified());
            released.as_mut().enable();

            let due = {
                let mut pool = self.pool.lock();
                let now = Instant::now();
                let due = pool.next_start(kind);
                if due.is_some_and(|due| due <= now) {
                    pool.start(kind, keys, now);
                    return RequestPermit(self);
                }
                due
            };
            match due {
                Some(due) => drop(timeout_at(due, released).await),
                None => released.await,
            }
        }
    }
}

impl RequestPermit<'_> {
    /// Records the request's outcome, and frees its slot.
    pub(crate) fn finish<T>(self, record: impl FnOnce(&mut RequestPool) -> T) -> T {
        record(&mut self.0.pool.lock())
    }
}

impl Drop for RequestPermit<'_> {
    fn drop(&mut self) {
        self.0.pool.lock().release();
        self.0.released.notify_waiters();
    }
}
