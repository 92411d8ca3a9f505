//! Passes blocks from the buffer to a write that is in progress, and decides when it ends.

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{Batch, BlockStream, SinkRecord};
use tokio::time::Instant;

use super::{
    SinkDelivery, batcher::SinkBatcher, block_preloads::LoadedRun, block_writer::needs_rows,
    pending_batch::PendingBatch,
};
use crate::{
    buffer::progress::ProgressMark, primitives::stop::StopReason, storage::source_position,
};

/// I9: maximum number of blocks per write.
pub(super) const WINDOW_MAX: usize = 256;

/// A write takes no more blocks after this time. Its commit then costs the target about 1%, and
/// cursors and counts still move often.
pub(super) const WRITE_TIME: Duration = Duration::from_secs(2);

/// How long a write waits for a block that the source has not delivered yet.
const BLOCK_WAIT: Duration = Duration::from_millis(100);

/// The same for a block that is known to be in the buffer.
const BUFFERED_BLOCK_WAIT: Duration = Duration::from_secs(5);

/// A smaller window means that the target is very slow, is unmeasured, or has just refused blocks.
const PRELOAD_WINDOW_MIN: usize = 4;

/// The number of blocks that a write may take.
pub(super) struct BlockWindow {
    blocks: usize,
    /// Restarts at 1 after a refusal and then doubles, so that bad rows waste little work.
    ceiling: usize,
}

impl Default for BlockWindow {
    /// The first write measures the target with one block.
    fn default() -> Self {
        Self {
            blocks: 1,
            ceiling: WINDOW_MAX,
        }
    }
}

impl BlockWindow {
    /// Adapts to a successful write. Blocks queue up on the connection, so the time limit alone
    /// would not keep the writes to a slow target short.
    pub(super) fn record(&mut self, blocks: usize, elapsed: Duration) {
        let time_max = 2 * WRITE_TIME;
        let loadable = blocks as f64 * time_max.div_duration_f64(elapsed);

        self.ceiling = (2 * self.ceiling).min(WINDOW_MAX);
        self.blocks = (loadable as usize).clamp(1, self.ceiling);
    }

    /// Returns the number of blocks that a preload may take.
    pub(super) fn preload_blocks_max(&self) -> usize {
        if self.blocks < PRELOAD_WINDOW_MIN {
            0
        } else {
            self.ceiling
        }
    }

    pub(super) fn reset(&mut self) {
        self.blocks = 1;
        self.ceiling = 1;
    }
}

/// The blocks of one write. Only the first stays in memory.
pub(super) struct BufferedBlockStream<'a> {
    delivery: &'a SinkDelivery,
    batcher: &'a mut SinkBatcher,
    blocks_max: usize,
    ends_at: Option<Instant>,
    /// The sequence number at which the write ends, at the latest.
    end_seq: Option<u64>,
    block_wait: Duration,
    /// The number of blocks that the sink has received, and the boundary after them.
    pub(super) blocks: usize,
    pub(super) boundary: ProgressMark,
    /// Whether a read has not finished, which may have dropped a block.
    pub(super) is_interrupted: bool,
    pub(super) failure: Option<StopReason>,
}

impl<'a> BufferedBlockStream<'a> {
    pub(super) fn new(
        delivery: &'a SinkDelivery,
        batcher: &'a mut SinkBatcher,
        window: &BlockWindow,
        end_seq: Option<u64>,
    ) -> Self {
        Self {
            delivery,
            boundary: batcher.boundary().clone(),
            batcher,
            blocks_max: window.blocks,
            ends_at: Some(Instant::now() + WRITE_TIME),
            end_seq,
            block_wait: BLOCK_WAIT,
            blocks: 0,
            is_interrupted: false,
            failure: None,
        }
    }

    /// Has the write take exactly the blocks that the sink has preloaded.
    pub(super) fn cover(&mut self, run: &LoadedRun) {
        self.blocks_max = run.extent.blocks;
        self.ends_at = None;
        self.block_wait = BUFFERED_BLOCK_WAIT;
    }

    /// Adds a block to the write, and returns it as the sink receives it.
    pub(super) fn add(&mut self, block: SinkRecord) -> Batch {
        self.blocks += 1;
        self.boundary.next = block.seq + block.message.row_count() as u64;
        if let Some(position) = &block.message.position {
            source_position::merge(&mut self.boundary.position, position);
        }
        self.delivery.progress.record_sent(self.boundary.next);

        let context = &self.delivery.target.context;
        let mut batch = PendingBatch::new(vec![block], self.boundary.clone())
            .take_as_sink_batch(&context.stream, context.epoch);
        self.delivery.positions.fill_partitions(&mut batch.token);
        batch
    }
}

#[async_trait]
impl BlockStream for BufferedBlockStream<'_> {
    async fn next_batch(&mut self) -> Option<Batch> {
        let now = Instant::now();
        let seq = self.boundary.next;
        let is_full = self.blocks >= self.blocks_max
            || self.ends_at.is_some_and(|time| now >= time)
            || self.end_seq == Some(seq);
        if is_full || self.is_interrupted || needs_rows(self.delivery, seq) {
            return None;
        }

        self.is_interrupted = true;
        match self.batcher.take_block(seq, now + self.block_wait).await {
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

    const FAST: Duration = Duration::from_millis(1);

    #[test]
    fn window_follows_the_speed_of_the_target() {
        let mut window = BlockWindow::default();
        window.record(1, FAST);
        assert_eq!(window.blocks, WINDOW_MAX);

        window.record(10, 4 * WRITE_TIME);
        assert_eq!(window.blocks, 5);

        window.record(1, 4 * WRITE_TIME);
        assert_eq!(window.blocks, 1);
    }

    #[test]
    fn window_only_doubles_after_a_refusal() {
        let mut window = BlockWindow::default();
        window.reset();
        for expected in [1, 2, 4, 8] {
            assert_eq!(window.blocks, expected);
            window.record(window.blocks, FAST);
        }
    }
}
