//! Lets a sink load the blocks of several tables at once, although it commits them in log order.
//!
//! A [scout](reading::BlockScout) finds the runs of blocks that lie ahead in the buffer. The sink loads
//! each into a transaction of its own, and commits that when the ordinary write of the run arrives.
//! The cursor and the sink's offset thus move as they do without preloads (I3, I4), and any preload
//! can be dropped at any time.

mod reading;

use std::{collections::VecDeque, time::Duration};

use hermod_sdk::{Sink, SinkRecord, internal::PreloadedBlocks};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep_until},
};

use self::reading::{BlockScout, PreloadStream, RunExtent};
use super::{
    SinkDelivery,
    block_stream::{BlockWindow, WINDOW_MAX, WRITE_TIME},
};

/// The intended duration of a preload. It is long enough for most tables to get their key afterward.
const PRELOAD_TIME: Duration = Duration::from_secs(7);

/// The pause after a sink has refused a preload, usually because all its connections were busy.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// The preloads of one open sink. I9: the sink limits their number.
pub(super) struct BlockPreloads {
    /// In log order.
    running: VecDeque<RunningPreload>,
    scout: Option<BlockScout>,
    /// The number of blocks that the target loads in [`PRELOAD_TIME`].
    blocks_max: usize,
}

struct RunningPreload {
    first_seq: u64,
    task: JoinSet<Option<LoadedRun>>,
}

/// Consecutive blocks that the sink only has to commit.
pub(super) struct LoadedRun {
    pub(super) extent: RunExtent,
    pub(super) elapsed: Duration,
    _blocks: PreloadedBlocks,
}

impl Default for BlockPreloads {
    fn default() -> Self {
        Self {
            running: VecDeque::new(),
            scout: None,
            blocks_max: WINDOW_MAX,
        }
    }
}

impl BlockPreloads {
    /// Returns where the next preload begins.
    pub(super) fn next_seq(&self) -> Option<u64> {
        self.running.front().map(|preload| preload.first_seq)
    }

    /// Rolls back all preloads.
    pub(super) async fn cancel(&mut self) {
        self.scout = None;
        while let Some(mut preload) = self.running.pop_back() {
            preload.task.shutdown().await;
        }
    }

    /// Waits for the preload that begins with `first`, and starts later ones meanwhile. Returns `None`
    /// if the write has to load the blocks itself.
    pub(super) async fn load(
        &mut self,
        delivery: &SinkDelivery,
        sink: &mut dyn Sink,
        first: &SinkRecord,
        window: &mut BlockWindow,
    ) -> Option<LoadedRun> {
        let blocks_max = self.blocks_max.min(window.preload_blocks_max());
        if self.next_seq().is_none_or(|seq| seq < first.seq) {
            self.cancel().await;
            self.start(delivery, sink, first.clone(), blocks_max).await;
        }
        // A preload that ends early leaves a gap before the next.
        let mut due = self
            .running
            .pop_front_if(|preload| preload.first_seq == first.seq)?;

        let mut retry_at = None;
        let loaded = loop {
            tokio::select! {
                biased;
                loaded = due.task.join_next() => break loaded.and_then(Result::ok).flatten(),
                Some(block) = self.next_run(retry_at) => {
                    let has_started = self.start(delivery, sink, block, blocks_max).await;
                    retry_at = (!has_started).then(|| Instant::now() + RETRY_INTERVAL);
                }
            }
        };

        let Some(run) = loaded else {
            self.cancel().await;
            window.reset();
            return None;
        };
        self.adapt_to(&run);
        Some(run)
    }

    async fn next_run(&mut self, not_before: Option<Instant>) -> Option<SinkRecord> {
        if let Some(time) = not_before {
            sleep_until(time).await;
        }
        self.scout.as_mut()?.next_run().await
    }

    /// Returns whether the sink has begun to load the run that starts with `first`.
    async fn start(
        &mut self,
        delivery: &SinkDelivery,
        sink: &mut dyn Sink,
        first: SinkRecord,
        blocks_max: usize,
    ) -> bool {
        if blocks_max == 0 {
            return false;
        }

        let (stream, extent) = PreloadStream::after(&first, delivery, blocks_max);
        let batch = stream.batch_of(first.clone());
        let preload = match sink.preload_blocks(&batch, Box::new(stream)).await {
            Ok(Some(preload)) => preload,
            Ok(None) => return false,
            // If the cause lasts, the write of these blocks reports it.
            Err(error) => {
                tracing::debug!(sink = %delivery.id, error = %error.report(), "cannot preload blocks");
                self.scout = None;
                return false;
            }
        };

        let mut task = JoinSet::new();
        task.spawn(async move {
            let started = Instant::now();
            let blocks = preload.await?;
            Some(LoadedRun {
                extent: *extent.borrow(),
                elapsed: started.elapsed(),
                _blocks: blocks,
            })
        });
        self.running.push_back(RunningPreload {
            first_seq: first.seq,
            task,
        });
        self.scout = Some(BlockScout::after(
            first,
            delivery,
            blocks_max,
            self.scout.take(),
        ));
        true
    }

    fn adapt_to(&mut self, run: &LoadedRun) {
        // A small table says little about the target's speed.
        if run.extent.blocks >= self.blocks_max || run.elapsed >= WRITE_TIME {
            let loadable = run.extent.blocks as f64 * PRELOAD_TIME.div_duration_f64(run.elapsed);
            self.blocks_max = (loadable as usize).clamp(1, WINDOW_MAX);
        }
    }
}
