//! Blocks: consecutive snapshot rows of one table, in their database's bulk format.

use std::pin::Pin;

use async_trait::async_trait;
use bytes::Bytes;

use crate::{Batch, Message};

/// Snapshot rows that travel as one message, so that a sink can load them without parsing.
///
/// The message that carries a block has the operation, table and row schema of its rows, the
/// position after the last of them, and neither key nor payload. Only
/// [`Sink::write_blocks`](crate::Sink::write_blocks) receives such messages; everything else
/// receives the rows.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RowBlock {
    /// The format of `data`.
    pub encoding: BlockEncoding,
    /// Number of rows; at least 1. Each has its own sequence number.
    pub rows: u32,
    /// The source's type of each column of the row schema.
    pub columns: Vec<BlockColumn>,
    /// The rows, with the columns of the row schema in order.
    pub data: Bytes,
    /// What else Hermod needs to convert the rows to messages, such as their IDs. Sinks ignore it.
    pub layout: Bytes,
}

impl RowBlock {
    /// Creates a block with an empty layout.
    pub fn new(encoding: BlockEncoding, rows: u32, columns: Vec<BlockColumn>, data: Bytes) -> Self {
        Self {
            encoding,
            rows,
            columns,
            data,
            layout: Bytes::new(),
        }
    }

    pub(crate) fn size(&self) -> usize {
        size_of_val(&*self.columns) + self.data.len() + self.layout.len()
    }
}

/// The format of a block's rows. Text is always UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[repr(u8)]
pub enum BlockEncoding {
    /// Lines of PostgreSQL's `COPY` text format, with the default options.
    PostgresText = 1,
    /// Tuples of PostgreSQL's `COPY` binary format, without the file header and trailer.
    PostgresBinary = 2,
}

/// The type of a block's column in the source database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BlockColumn {
    /// The type's OID. Only those of built-in types are the same on every server.
    pub type_id: u32,
    /// The type modifier, such as a length or precision, or -1.
    pub modifier: i32,
}

impl BlockColumn {
    /// Creates a column type.
    pub const fn new(type_id: u32, modifier: i32) -> Self {
        Self { type_id, modifier }
    }
}

/// Further blocks that a sink may add to the write in progress.
///
/// A commit makes the target wait for its disk. Streaming spreads that wait over more blocks than
/// could be held in memory.
#[async_trait]
pub trait BlockStream: Send {
    /// Returns the batch that directly follows the previous one, with the same table, columns and
    /// encoding. Returns `None` when the write should be committed.
    async fn next_batch(&mut self) -> Option<Batch>;
}

#[async_trait]
impl<I: Iterator<Item = Batch> + Send> BlockStream for I {
    async fn next_batch(&mut self) -> Option<Batch> {
        self.next()
    }
}

/// Loads blocks into a transaction that it leaves open. Its result is `None` if the load has failed.
pub type BlockPreload = Pin<Box<dyn Future<Output = Option<PreloadedBlocks>> + Send>>;

/// Blocks that await their commit.
pub struct PreloadedBlocks {
    /// Whether no other session can read or write their table meanwhile.
    pub locks_table: bool,
    /// Rolls them back when it is dropped.
    pub transaction: Box<dyn Send>,
}

/// The result of offering blocks to a sink.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BlockWriteResult {
    /// The sink confirmed every row that it took, at its declared durability level.
    Written,
    /// The sink wrote nothing, and needs the first block as rows.
    Declined,
}

impl Message {
    /// Makes the message carry a block.
    #[must_use]
    pub fn with_block(mut self, block: RowBlock) -> Self {
        self.set_block(Some(block));
        self
    }

    /// Sets or clears the block.
    pub fn set_block(&mut self, block: Option<RowBlock>) {
        self.update_detail(|detail| detail.block = block.map(Box::new));
    }

    /// Returns the block that the message carries, if any.
    #[inline]
    pub fn block(&self) -> Option<&RowBlock> {
        self.metadata.detail.as_ref()?.block.as_deref()
    }

    /// Returns the number of messages that this one stands for: the rows of its block, or 1.
    #[inline]
    pub fn row_count(&self) -> usize {
        self.block().map_or(1, |block| block.rows as usize)
    }
}
