//! Lets the idle workers of a queue on another node take turns at waiting there.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use hermod_engine::internal::QueueError;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, timeout_at},
};

/// The most polls of one queue that wait on this node, as on its owner (I9).
const POLLS_MAX: usize = 1_000;

/// Each poll that waits has a reference to its queue's semaphore.
#[derive(Default)]
pub(super) struct IdlePolls(Mutex<HashMap<String, Weak<Semaphore>>>);

impl IdlePolls {
    /// Waits until the queue's earlier polls have had their turn. Returns `None` at the deadline.
    pub(super) async fn wait_for_turn(
        &self,
        queue: &str,
        deadline: Instant,
    ) -> Result<Option<OwnedSemaphorePermit>, QueueError> {
        let turns = self.turns_of(queue);
        if Arc::strong_count(&turns) > POLLS_MAX {
            return Err(QueueError::TooManyPolls);
        }

        let turn = timeout_at(deadline, turns.acquire_owned()).await;
        Ok(turn.ok().and_then(Result::ok))
    }

    fn turns_of(&self, queue: &str) -> Arc<Semaphore> {
        let mut queues = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(turns) = queues.get(queue).and_then(Weak::upgrade) {
            return turns;
        }

        let turns = Arc::new(Semaphore::new(1));
        queues.retain(|_, turns| turns.strong_count() > 0);
        queues.insert(queue.to_owned(), Arc::downgrade(&turns));
        turns
    }
}
