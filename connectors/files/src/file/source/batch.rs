//! Collects the messages of one read, up to its limit.

use hermod_sdk::{Message, ReadLimit};

/// A batch of messages being collected.
pub(super) struct FileReadBatch {
    pub(super) messages: Vec<Message>,
    limit: ReadLimit,
    messages_max: usize,
    bytes: usize,
    full: bool,
}

impl FileReadBatch {
    pub(super) fn new(limit: ReadLimit) -> Self {
        Self {
            messages: Vec::new(),
            messages_max: limit.messages.max(1),
            limit,
            bytes: 0,
            full: false,
        }
    }

    /// Returns whether the batch is full.
    pub(super) fn is_full(&self) -> bool {
        self.full || self.messages.len() >= self.messages_max
    }

    /// Caps the batch at `count`, or at its read limit if that is lower.
    pub(super) fn stop_after(&mut self, count: usize) {
        self.messages_max = count.min(self.limit.messages.max(1));
    }

    /// Marks the batch as full, so that further messages go into the next one.
    pub(super) fn close(&mut self) {
        self.full = true;
    }

    /// Accounts for `message` and returns whether it fits. The first message always fits. If it
    /// does not fit, the batch becomes full.
    pub(super) fn try_reserve(&mut self, message: &Message) -> bool {
        let bytes = self.bytes + message.size();
        if bytes > self.limit.bytes && !self.messages.is_empty() {
            self.full = true;
            return false;
        }
        self.bytes = bytes;
        true
    }
}
