//! A channel bounded by both entry count and bytes. A count alone is not enough when a single entry
//! can be a 100 MB row.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// The receiver was closed or dropped.
#[derive(Debug)]
pub(crate) struct ByteQueueClosed;

/// The sending half of the queue.
pub(crate) struct ByteQueueSender<T> {
    entries: mpsc::Sender<ByteQueueEntry<T>>,
    byte_budget: Arc<Semaphore>,
    bytes_max: u32,
}

/// The receiving half of the queue.
pub(crate) struct ByteQueueReceiver<T>(mpsc::Receiver<ByteQueueEntry<T>>);

struct ByteQueueEntry<T> {
    value: T,
    /// The entry's share of the byte budget, released when the entry is received.
    _byte_permit: OwnedSemaphorePermit,
}

/// Reserved capacity for one entry.
pub(crate) struct ByteQueuePermit<'a, T> {
    entry: mpsc::Permit<'a, ByteQueueEntry<T>>,
    byte_permit: OwnedSemaphorePermit,
}

/// Creates a queue. An entry larger than the whole byte budget is admitted only on its own.
pub(crate) fn queue<T>(
    entries: usize,
    bytes_max: u32,
) -> (ByteQueueSender<T>, ByteQueueReceiver<T>) {
    let (sender, receiver) = mpsc::channel(entries);
    let sender = ByteQueueSender {
        entries: sender,
        byte_budget: Arc::new(Semaphore::new(bytes_max as usize)),
        bytes_max,
    };
    (sender, ByteQueueReceiver(receiver))
}

impl<T> ByteQueueSender<T> {
    /// Waits for capacity for an entry of the given size.
    ///
    /// # Cancel safety
    /// Dropping the future loses no data.
    pub(crate) async fn reserve(
        &self,
        bytes: usize,
    ) -> Result<ByteQueuePermit<'_, T>, ByteQueueClosed> {
        let permits =
            u32::try_from(bytes).map_or(self.bytes_max, |bytes| bytes.min(self.bytes_max));
        let byte_permit = Arc::clone(&self.byte_budget)
            .acquire_many_owned(permits)
            .await;
        let byte_permit = byte_permit.map_err(|_| ByteQueueClosed)?;
        let entry = self.entries.reserve().await.map_err(|_| ByteQueueClosed)?;
        Ok(ByteQueuePermit { entry, byte_permit })
    }

    /// Sends an entry, waiting for capacity.
    pub(crate) async fn send(&self, value: T, bytes: usize) -> Result<(), ByteQueueClosed> {
        self.reserve(bytes).await?.send(value);
        Ok(())
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.entries.is_closed()
    }
}

impl<T> ByteQueuePermit<'_, T> {
    pub(crate) fn send(self, value: T) {
        self.entry.send(ByteQueueEntry {
            value,
            _byte_permit: self.byte_permit,
        });
    }
}

impl<T> ByteQueueReceiver<T> {
    /// Waits for the next entry. Returns `None` once the queue is closed and empty.
    ///
    /// # Cancel safety
    /// Dropping the future loses no data.
    pub(crate) async fn recv(&mut self) -> Option<T> {
        self.0.recv().await.map(|entry| entry.value)
    }

    pub(crate) fn try_recv(&mut self) -> Result<T, mpsc::error::TryRecvError> {
        self.0.try_recv().map(|entry| entry.value)
    }

    /// Rejects new entries. Queued entries can still be received.
    pub(crate) fn close(&mut self) {
        self.0.close();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn i9_send_waits_for_both_bytes_and_slots() {
        let (sender, mut receiver) = queue(3, 100);
        sender.send('a', 60).await.unwrap();
        // A slot is free, but not enough bytes.
        assert!(sender.send('b', 60).now_or_never().is_none());
        sender.send('b', 40).await.unwrap();
        assert_eq!(receiver.recv().await, Some('a'));
        sender.send('c', 0).await.unwrap();
        sender.send('d', 0).await.unwrap();
        // Bytes are free, but no slot is.
        assert!(sender.send('e', 0).now_or_never().is_none());
    }

    #[tokio::test]
    async fn oversized_entry_is_queued_alone() {
        let (sender, mut receiver) = queue(3, 100);
        sender.send('a', usize::MAX).await.unwrap();
        assert!(sender.send('b', 1).now_or_never().is_none());
        assert_eq!(receiver.recv().await, Some('a'));
        sender.send('b', 1).await.unwrap();
        // It is not admitted alongside other entries either.
        assert!(sender.send('c', 1000).now_or_never().is_none());
    }

    #[tokio::test]
    async fn blocked_sender_fails_when_receiver_is_dropped() {
        let (sender, receiver) = queue(3, 100);
        sender.send('a', 100).await.unwrap();
        let waiting = sender.send('b', 1);
        tokio::pin!(waiting);
        assert!(waiting.as_mut().now_or_never().is_none());
        drop(receiver);
        assert!(waiting.await.is_err());
        assert!(sender.is_closed());
    }
}
