//! Passes blocks from the buffer to a write that is in progress, and decides when it ends.

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{Batch, BlockStream, SinkRecord};
use tokio::time::Instant;

use super::{
    SinkDelivery,
    batcher::SinkBatcher,
    pending_batch::{BatchBoundary, PendingBatch},
};
use crate::{primitives::stop::StopReason, storage::source_position};

/// I9: maximum number of blocks per write.
const WINDOW_MAX: usize = 256;

/// A write takes no more blocks after this time. Its commit then costs the target about 1%, and
/// cursors and counts still move often.
const WRITE_TIME: Duration = Duration::from_secs(2);

/// How long a write waits for a block that the source has not delivered yet.
const BLOCK_WAIT: Duration = Duration::from_millis(100);

/// The number of blocks that a write may take after its first.
///
/// It restarts at 0 after a refusal, so that a bad row wastes little work.
#[derive(Default)]
pub(super) struct BlockWindow(usize);

impl BlockWindow {
    /// Adapts to a successful write.
    pub(super) fn record(&mut self, blocks: usize, elapsed: Duration) {
        self.0 = if elapsed < 2 * WRITE_TIME {
            (2 * self.0 + 1).min(WINDOW_MAX - 1)
        } else {
            // The target needed long for the blocks that were queued on its connection.
            blocks / 2
        };
    }

    pub(super) fn reset(&mut self) {
        self.0 = 0;
    }
}

/// The blocks of one write. Only the first stays in memory.
pub(super) struct BufferedBlockStream<'a> {
    delivery: &'a SinkDelivery,
    batcher: &'a mut SinkBatcher,
    blocks_max: usize,
    ends_at: Instant,
    /// The number of blocks that the sink has received, and the boundary after them.
    pub(super) blocks: usize,
    pub(super) boundary: BatchBoundary,
    /// Whether a read has not finished, which may have dropped a block.
    pub(super) is_interrupted: bool,
    pub(super) failure: Option<StopReason>,
}

impl<'a> BufferedBlockStream<'a> {
    pub(super) fn new(
        delivery: &'a SinkDelivery,
        batcher: &'a mut SinkBatcher,
        window: &BlockWindow,
    ) -> Self {
        Self {
            delivery,
            boundary: batcher.boundary().clone(),
            batcher,
            blocks_max: 1 + window.0,
            ends_at: Instant::now() + WRITE_TIME,
            blocks: 0,
            is_interrupted: false,
            failure: None,
        }
    }

    /// Adds a block to the write, and returns it as the sink receives it.
    pub(super) fn add(&mut self, block: SinkRecord) -> Batch {
        self.blocks += 1;
        self.boundary.next = block.seq + block.message.row_count() as u64;
        if let Some(position) = &block.message.position {
            source_position::merge(&mut self.boundary.position, position);
        }
        self.delivery.progress.record_sent(self.boundary.next);

        let context = &self.delivery.context;
        let mut batch = PendingBatch::new(vec![block], self.boundary.clone())
            .take_as_sink_batch(&context.stream, context.epoch);
        self.delivery.fill_partitions(&mut batch.token);
        batch
    }
}

#[async_trait]
impl BlockStream for BufferedBlockStream<'_> {
    async fn next_batch(&mut self) -> Option<Batch> {
        let now = Instant::now();
        let seq = self.boundary.next;
        let is_full = self.blocks >= self.blocks_max || now >= self.ends_at;
        if is_full || self.is_interrupted || self.delivery.needs_rows(seq) {
            return None;
        }

        self.is_interrupted = true;
        match self.batcher.take_block(seq, now + BLOCK_WAIT).await {
            Ok(block) => {
                self.is_interrupted = false;
                block.map(|block| self.add(block))
            }
            Err(reason) => {
                self.failure = Some(reason);
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn window_grows_to_its_limit_and_shrinks_for_a_slow_target() {
        let mut window = BlockWindow::default();
        for _ in 0..20 {
            window.record(1 + window.0, WRITE_TIME);
        }
        assert_eq!(1 + window.0, WINDOW_MAX);

        window.record(10, 3 * WRITE_TIME);
        assert_eq!(window.0, 5);
    }
}
