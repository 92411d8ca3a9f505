//! A bounded in-memory ring buffer of messages.

use std::collections::VecDeque;

use hermod_sdk::{Message, Text};
use tokio::sync::Notify;

use super::{BufferEntry, ChunkLimit};
use crate::{
    primitives::mutex::Mutex,
    storage::envelope::{ReplayInfo, ReplayOf},
};

/// Capacity of a ring (I9).
#[derive(Clone, Copy, Debug)]
pub(crate) struct RingLimits {
    pub(crate) messages: usize,
    pub(crate) bytes: usize,
}

pub(crate) struct RingBuffer {
    name: Text,
    limits: RingLimits,
    state: Mutex<RingState>,
    arrived: Notify,
    freed: Notify,
}

#[derive(Default)]
struct RingState {
    entries: VecDeque<BufferEntry>,
    // Sequence number of the first entry; the next one is `first + entries.len()`.
    first: u64,
    bytes: usize,
    // 0 until the first message arrives.
    newest_ms: i64,
}

impl RingBuffer {
    pub(crate) fn new(name: Text, limits: RingLimits) -> Self {
        Self {
            name,
            limits,
            state: Mutex::default(),
            arrived: Notify::new(),
            freed: Notify::new(),
        }
    }

    pub(crate) fn name(&self) -> &Text {
        &self.name
    }

    pub(crate) fn bounds(&self) -> (u64, u64) {
        let state = self.state.lock();
        (state.first, state.first + state.entries.len() as u64)
    }

    pub(crate) fn newest_ms(&self) -> i64 {
        self.state.lock().newest_ms
    }

    /// Appends messages as capacity allows, and returns the sequence number after the last.
    pub(crate) async fn push(&self, messages: Vec<Message>, replay: Option<&ReplayInfo>) -> u64 {
        let mut messages = messages.into_iter().peekable();
        loop {
            let freed = self.freed.notified();
            tokio::pin!(freed);
            freed.as_mut().enable();
            let (pushed, next) = self.push_some(&mut messages, replay);
            if pushed > 0 {
                self.arrived.notify_waiters();
            }
            if messages.peek().is_none() {
                return next;
            }
            freed.await;
        }
    }

    /// Appends the messages only if all of them fit now.
    pub(crate) fn try_push(&self, messages: Vec<Message>) -> Result<u64, Vec<Message>> {
        let next = {
            let mut state = self.state.lock();
            let bytes: usize = messages.iter().map(Message::size).sum();
            let fits = state.entries.len() + messages.len() <= self.limits.messages
                && state.bytes + bytes <= self.limits.bytes;
            if !fits && !state.entries.is_empty() {
                return Err(messages);
            }
            for message in messages {
                state.push(message, None);
            }
            state.first + state.entries.len() as u64
        };
        self.arrived.notify_waiters();
        Ok(next)
    }

    fn push_some(
        &self,
        messages: &mut std::iter::Peekable<impl Iterator<Item = Message>>,
        replay: Option<&ReplayInfo>,
    ) -> (usize, u64) {
        let mut state = self.state.lock();
        let previous_len = state.entries.len();
        while let Some(message) = messages.peek() {
            let is_full = state.entries.len() >= self.limits.messages
                || state.bytes + message.size() > self.limits.bytes;
            // A message larger than the whole ring is still accepted when the ring is empty.
            if is_full && !state.entries.is_empty() {
                break;
            }
            if let Some(message) = messages.next() {
                state.push(message, replay.cloned());
            }
        }
        (
            state.entries.len() - previous_len,
            state.first + state.entries.len() as u64,
        )
    }

    /// Waits for messages starting at `from`.
    pub(crate) async fn read(&self, from: u64, limit: ChunkLimit) -> Vec<BufferEntry> {
        loop {
            let arrived = self.arrived.notified();
            tokio::pin!(arrived);
            arrived.as_mut().enable();
            let entries = self.read_now(from, limit);
            if !entries.is_empty() {
                return entries;
            }
            arrived.await;
        }
    }

    fn read_now(&self, from: u64, limit: ChunkLimit) -> Vec<BufferEntry> {
        let state = self.state.lock();
        let skip = from.saturating_sub(state.first) as usize;
        let available = state.entries.len().saturating_sub(skip).min(limit.messages);
        let mut entries = Vec::with_capacity(available);
        let mut bytes = 0;
        for entry in state.entries.iter().skip(skip).take(available) {
            bytes += entry.message.size();
            if bytes > limit.bytes && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
        }
        entries
    }

    pub(crate) fn replay_of(&self, seq: u64) -> Option<ReplayOf> {
        let state = self.state.lock();
        let index = usize::try_from(seq.checked_sub(state.first)?).ok()?;
        state.entries.get(index)?.replay.as_ref()?.origin
    }

    /// Frees everything below `below`.
    pub(crate) fn trim(&self, below: u64) {
        let freed = {
            let mut state = self.state.lock();
            let count = (below.saturating_sub(state.first) as usize).min(state.entries.len());
            let freed: Vec<BufferEntry> = state.entries.drain(..count).collect();
            state.first += count as u64;
            state.bytes -= freed
                .iter()
                .map(|entry| entry.message.size())
                .sum::<usize>();
            freed
        };
        if !freed.is_empty() {
            self.freed.notify_waiters();
        }
    }
}

impl RingState {
    fn push(&mut self, message: Message, replay: Option<ReplayInfo>) {
        let seq = self.first + self.entries.len() as u64;
        self.bytes += message.size();
        self.newest_ms = self.newest_ms.max(message.ingest_time_ms);
        self.entries.push_back(BufferEntry {
            seq,
            message,
            replay,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: ChunkLimit = ChunkLimit {
        messages: 100,
        bytes: usize::MAX,
    };

    fn messages(count: usize) -> Vec<Message> {
        (0..count)
            .map(|index| Message::new(index.to_string(), "x"))
            .collect()
    }

    #[tokio::test]
    async fn sequence_numbers_stay_contiguous_across_trims() {
        let ring = RingBuffer::new(
            "r".into(),
            RingLimits {
                messages: 10,
                bytes: 1 << 20,
            },
        );
        assert_eq!(ring.push(messages(4), None).await, 4);
        ring.trim(3);
        assert_eq!(ring.bounds(), (3, 4));
        ring.push(messages(2), None).await;
        let seqs: Vec<u64> = ring
            .read(3, ALL)
            .await
            .iter()
            .map(|entry| entry.seq)
            .collect();
        assert_eq!(seqs, [3, 4, 5]);
    }

    #[tokio::test]
    async fn i9_full_ring_blocks_writer_until_trimmed() {
        let ring = std::sync::Arc::new(RingBuffer::new(
            "r".into(),
            RingLimits {
                messages: 2,
                bytes: 1 << 20,
            },
        ));
        let mut push = Box::pin(ring.push(messages(3), None));
        assert!(poll_once(&mut push).await.is_none());
        assert!(ring.try_push(messages(1)).is_err());
        assert_eq!(ring.bounds(), (0, 2));
        ring.trim(1);
        assert_eq!(push.await, 3);
    }

    async fn poll_once<F: Future + Unpin>(future: &mut F) -> Option<F::Output> {
        tokio::select! { biased; out = future => Some(out), () = std::future::ready(()) => None }
    }
}
