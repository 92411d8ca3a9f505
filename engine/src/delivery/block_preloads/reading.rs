//! Reads blocks from the buffer ahead of the sink's feed.

use std::{
    collections::{HashSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use hermod_sdk::{Batch, BatchToken, BlockStream, Message, SinkContext, SinkRecord, Text};
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use crate::{
    buffer::{BufferEntry, BufferRead, BufferReader, WorkflowBuffer, progress::DeliveryProgress},
    delivery::{
        SinkDelivery, block_queue::are_alike, block_stream::WRITE_TIME, dispatcher::CHUNK_LIMIT,
    },
};

/// A preload takes no more blocks after this time, because the later ones wait in open transactions.
const PRELOAD_TIME_MAX: Duration = Duration::from_secs(10);

/// How long a preload waits for a block that the source has not delivered yet.
const BLOCK_WAIT: Duration = Duration::from_millis(500);

/// The most ordinary messages between two preloads. The second waits while they are written.
const PASSED_MESSAGES_MAX: usize = 8192;

/// The blocks that a preload has taken.
#[derive(Clone, Copy)]
pub(in crate::delivery) struct RunExtent {
    pub(in crate::delivery) blocks: usize,
    /// The sequence number after them.
    pub(in crate::delivery) end: u64,
}

/// Finds the next table's blocks, if the latest preload reaches the end of its own.
pub(super) struct BlockScout {
    entries: Lookahead,
    previous: Message,
    /// The number of further blocks that the latest preload may take.
    remaining_blocks: usize,
    passed_messages: usize,
    /// The tables of the messages that this scout and its predecessors have passed.
    passed_tables: HashSet<Text>,
}

impl BlockScout {
    pub(super) fn after(
        first: SinkRecord,
        delivery: &SinkDelivery,
        blocks_max: usize,
        predecessor: Option<Self>,
    ) -> Self {
        let mut passed_tables = predecessor.map_or_default(|scout| scout.passed_tables);
        passed_tables.insert(first.message.qualified_table());

        Self {
            entries: Lookahead::after(&first, delivery),
            previous: first.message,
            remaining_blocks: blocks_max - 1,
            passed_messages: 0,
            passed_tables,
        }
    }

    /// Returns the run's first block, or `None` if what precedes it has to be written first.
    ///
    /// # Cancel safety
    /// The next call continues the search.
    pub(super) async fn next_run(&mut self) -> Option<SinkRecord> {
        while self.passed_messages < PASSED_MESSAGES_MAX {
            let record = self.entries.peek().await?;
            let message = &record.message;

            if message.block().is_none() {
                self.passed_messages += 1;
                self.passed_tables.insert(message.qualified_table());
            } else if are_alike(&self.previous, message) && self.remaining_blocks > 0 {
                self.remaining_blocks -= 1;
            } else {
                // I4: blocks must not overtake anything of their own table.
                return (!self.passed_tables.contains(&message.qualified_table()))
                    .then_some(record);
            }

            self.previous = record.message;
            self.entries.advance();
        }
        None
    }
}

/// The blocks of a preload after its first.
pub(super) struct PreloadStream {
    entries: Lookahead,
    buffer: WorkflowBuffer,
    context: SinkContext,
    first: Message,
    blocks_max: usize,
    started: Instant,
    extent: watch::Sender<RunExtent>,
}

impl PreloadStream {
    pub(super) fn after(
        first: &SinkRecord,
        delivery: &SinkDelivery,
        blocks_max: usize,
    ) -> (Self, watch::Receiver<RunExtent>) {
        let (extent, taken) = watch::channel(RunExtent {
            blocks: 1,
            end: end_of(first),
        });
        let stream = Self {
            entries: Lookahead::after(first, delivery),
            buffer: delivery.buffer.clone(),
            context: delivery.target.context.clone(),
            first: first.message.clone(),
            blocks_max,
            started: Instant::now(),
            extent,
        };
        (stream, taken)
    }

    /// The batch has no position, because only the write commits one.
    pub(super) fn batch_of(&self, block: SinkRecord) -> Batch {
        Batch {
            token: BatchToken {
                stream: self.context.stream.clone(),
                epoch: self.context.epoch,
                first: block.seq,
                last: end_of(&block) - 1,
                position: None,
            },
            records: vec![block],
        }
    }
}

#[async_trait]
impl BlockStream for PreloadStream {
    async fn next_batch(&mut self) -> Option<Batch> {
        let RunExtent { blocks, end } = *self.extent.borrow();
        // While the source sets the pace, a long transaction would only hide the progress.
        let awaits_source = end >= self.buffer.bounds().1;
        let time_max = if awaits_source {
            WRITE_TIME
        } else {
            PRELOAD_TIME_MAX
        };
        if blocks >= self.blocks_max || self.started.elapsed() >= time_max {
            return None;
        }

        let wait = if awaits_source {
            BLOCK_WAIT
        } else {
            WRITE_TIME
        };
        let block = timeout(wait, self.entries.peek()).await.ok()??;
        if block.seq != end || !are_alike(&self.first, &block.message) {
            return None;
        }

        self.entries.advance();
        self.extent.send_replace(RunExtent {
            blocks: blocks + 1,
            end: end_of(&block),
        });
        Some(self.batch_of(block))
    }
}

/// The entries of the buffer, up to the first that is unreadable. The sink's feed reports that (I6).
struct Lookahead {
    reader: Option<BufferReader>,
    entries: VecDeque<BufferEntry>,
    progress: Arc<DeliveryProgress>,
}

impl Lookahead {
    fn after(block: &SinkRecord, delivery: &SinkDelivery) -> Self {
        Self {
            reader: Some(
                delivery
                    .buffer
                    .reader(end_of(block), Some(Arc::new(|_| true))),
            ),
            entries: VecDeque::new(),
            progress: delivery.progress.clone(),
        }
    }

    /// # Cancel safety
    /// No entry is skipped.
    async fn peek(&mut self) -> Option<SinkRecord> {
        if self.entries.is_empty() {
            match self.reader.as_mut()?.read(CHUNK_LIMIT).await {
                Ok(BufferRead::Entries(entries)) => self.entries = entries.into(),
                Ok(BufferRead::Lost(_)) | Err(_) => self.reader = None,
            }
        }

        self.entries.front().map(|entry| SinkRecord {
            seq: entry.first_seq(),
            message: entry.message.clone(),
        })
    }

    /// Moves past an entry, which lets the source read further ahead.
    fn advance(&mut self) {
        if let Some(entry) = self.entries.pop_front() {
            self.progress.record_sent(entry.seq + 1);
        }
    }
}

fn end_of(block: &SinkRecord) -> u64 {
    block.seq + block.message.row_count() as u64
}
