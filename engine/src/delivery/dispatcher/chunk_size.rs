//! Chooses how much of the buffer is read at a time. Several chunks wait for each sink.

use hermod_sdk::internal::MemoryBudget;

use super::CHUNK_LIMIT;
use crate::buffer::{BufferRead, ChunkLimit};

const FIRST_CHUNK_BYTES: usize = 128 << 10;

/// More than a sink in an outage takes, together with its queue.
const SLOW_START_BYTES: usize = 3 << 20;

/// Starts with small chunks, so that little waits in memory for a sink that is down from the start.
#[derive(Default)]
pub(crate) struct ChunkSizer {
    read_bytes: usize,
}

impl ChunkSizer {
    pub(super) fn limit(&self) -> ChunkLimit {
        let mut bytes = MemoryBudget::share(CHUNK_LIMIT.bytes);
        if self.read_bytes < SLOW_START_BYTES {
            bytes = bytes.min(FIRST_CHUNK_BYTES);
        }
        ChunkLimit {
            bytes,
            ..CHUNK_LIMIT
        }
    }

    pub(super) fn record(&mut self, read: &BufferRead) {
        if let BufferRead::Entries(entries) = read
            && self.read_bytes < SLOW_START_BYTES
        {
            self.read_bytes += entries
                .iter()
                .map(|entry| entry.message.size())
                .sum::<usize>();
        }
    }
}
