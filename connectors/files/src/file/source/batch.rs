//! Collects the messages of one read, up to its limit.

use std::sync::Arc;

use hermod_sdk::{Message, ReadLimit, RowSchema};

use crate::inference::set_block;

/// A read with blocks ends once they have this many rows, or would have this many bytes as JSON (I9).
const BLOCK_ROWS: u32 = 4096;
const BLOCK_BYTES: usize = 768 << 10;

/// The rows that the last message of a batch will carry as a block.
pub(super) struct OpenBlock {
    pub(super) header: Arc<RowSchema>,
    pub(super) rows: u32,
    pub(super) data: Vec<u8>,
    pub(super) locations: Vec<u8>,
    /// What the field names add to each row in JSON.
    name_bytes: usize,
    /// The size of the earlier messages of the batch.
    earlier_bytes: usize,
}

impl OpenBlock {
    pub(super) fn is_full(&self) -> bool {
        self.rows >= BLOCK_ROWS || self.batch_bytes() >= BLOCK_BYTES
    }

    fn batch_bytes(&self) -> usize {
        self.earlier_bytes + self.data.len() + self.rows as usize * self.name_bytes
    }
}

/// A batch of messages being collected.
pub(super) struct FileReadBatch {
    pub(super) messages: Vec<Message>,
    limit: ReadLimit,
    messages_max: usize,
    bytes: usize,
    full: bool,
    /// Whether plain CSV rows are collected in blocks of cells.
    pub(super) takes_cells: bool,
    block: Option<OpenBlock>,
    /// The number of rows in finished blocks.
    block_rows: u32,
}

impl FileReadBatch {
    pub(super) fn new(limit: ReadLimit, takes_cells: bool) -> Self {
        Self {
            messages: Vec::new(),
            messages_max: limit.messages.max(1),
            limit,
            bytes: 0,
            full: false,
            takes_cells,
            block: None,
            block_rows: 0,
        }
    }

    /// Returns whether the batch is full.
    pub(super) fn is_full(&self) -> bool {
        self.full
            || self.block.as_ref().is_some_and(OpenBlock::is_full)
            || self.messages.len() >= self.messages_max
    }

    /// Caps the batch at `count`, or at its read limit if that is lower.
    pub(super) fn stop_after(&mut self, count: usize) {
        self.messages_max = count.min(self.limit.messages.max(1));
    }

    /// Marks the batch as full, so that further messages go into the next one.
    pub(super) fn close(&mut self) {
        self.full = true;
    }

    /// Has `fill` add rows to the open block, or to a new one if that has another `carrier`.
    pub(super) fn extend_block(
        &mut self,
        carrier: Message,
        header: Arc<RowSchema>,
        fill: impl FnOnce(&mut OpenBlock),
    ) {
        if let Some(block) = &mut self.block
            && self.messages.last() == Some(&carrier)
            && block.header == header
        {
            return fill(block);
        }

        let mut block = OpenBlock {
            name_bytes: header
                .columns()
                .iter()
                .map(|column| column.name.len() + r#""":"""#.len())
                .sum(),
            earlier_bytes: self
                .block
                .as_ref()
                .map_or(self.bytes, OpenBlock::batch_bytes),
            header,
            rows: 0,
            data: Vec::new(),
            locations: Vec::new(),
        };
        fill(&mut block);
        if block.rows > 0 {
            self.finish_block();
            self.messages.push(carrier);
            self.block = Some(block);
        }
    }

    /// Gives the open block to its message.
    pub(super) fn finish_block(&mut self) {
        if let Some(block) = self.block.take()
            && let Some(carrier) = self.messages.last_mut()
        {
            self.bytes = block.batch_bytes();
            self.block_rows += block.rows;
            self.full |= self.block_rows >= BLOCK_ROWS || self.bytes >= BLOCK_BYTES;
            set_block(
                carrier,
                &block.header,
                block.rows,
                block.data,
                &block.locations,
            );
        }
    }

    /// Accounts for `message` and returns whether it fits. The first message always fits. If it
    /// does not fit, the batch becomes full.
    pub(super) fn try_reserve(&mut self, message: &Message) -> bool {
        self.finish_block();

        let bytes = self.bytes + message.size();
        if bytes > self.limit.bytes && !self.messages.is_empty() {
            self.full = true;
            return false;
        }
        self.bytes = bytes;
        true
    }
}
