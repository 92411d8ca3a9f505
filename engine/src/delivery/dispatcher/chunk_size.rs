//! Chooses how much of the buffer is read at a time. Several chunks wait for each sink.

use hermod_sdk::internal::MemoryBudget;

use super::CHUNK_LIMIT;
use crate::buffer::{BufferRead, BufferReadError, BufferReader, ChunkLimit};

const FIRST_CHUNK_BYTES: usize = 128 << 10;

/// More than a sink in an outage takes, together with its queue.
const SLOW_START_BYTES: usize = 3 << 20;

/// Starts with small chunks, so that little waits in memory for a sink that is down from the start.
#[derive(Default)]
pub(crate) struct ChunkSizer {
    read_bytes: usize,
}

impl ChunkSizer {
    /// Reads the next chunk, of at most `messages` messages.
    ///
    /// # Cancel safety
    /// No messages are skipped if the future is dropped.
    pub(super) async fn read(
        &mut self,
        reader: &mut BufferReader,
        messages: usize,
    ) -> Result<BufferRead, BufferReadError> {
        let is_starting = self.read_bytes < SLOW_START_BYTES;
        let mut bytes = MemoryBudget::share(CHUNK_LIMIT.bytes);
        if is_starting {
            bytes = bytes.min(FIRST_CHUNK_BYTES);
        }

        let read = reader.read(ChunkLimit { messages, bytes }).await?;
        if is_starting && let BufferRead::Entries(entries) = &read {
            let sizes = entries.iter().map(|entry| entry.message.size());
            self.read_bytes += sizes.sum::<usize>();
        }
        Ok(read)
    }
}
