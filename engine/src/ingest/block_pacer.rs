//! Reads a snapshot's blocks about as fast as they are loaded.
//!
//! A source is several times faster than a target. Reading far ahead fills the disk with a second
//! copy of the database, and competes with the load for whatever hardware they share.

use std::{sync::Arc, time::Duration};

use hermod_sdk::Message;
use tokio::time::{Instant, sleep_until};

use crate::{
    buffer::{WorkflowBuffer, progress::DeliveryProgress},
    plan::SinkPlan,
};

/// The backlog, in blocks, that is read without delay. It excludes blocks that a sink is writing.
const BACKLOG_MIN: u64 = 8;

/// Beyond this backlog, the sinks are down or very slow. The snapshot is then read at full speed,
/// so that the source can release it.
const BACKLOG_MAX: u64 = 160;

/// What each further block in the backlog adds to the delay per block.
const DELAY_STEP: Duration = Duration::from_millis(1);

/// Delays the read that follows blocks, in proportion to the backlog.
pub(crate) struct BlockPacer {
    progress: Arc<DeliveryProgress>,
    is_enabled: bool,
    next_read: Option<Instant>,
}

impl BlockPacer {
    pub(crate) fn new(progress: Arc<DeliveryProgress>, sinks: &[SinkPlan]) -> Self {
        Self {
            progress,
            is_enabled: !sinks.iter().any(accumulates_rows),
            next_read: None,
        }
    }

    /// Schedules the read after the one that returned these messages.
    pub(super) fn record(&mut self, messages: &[Message], buffer: &WorkflowBuffer) {
        if !self.is_enabled {
            return;
        }

        let mut delay = Duration::ZERO;
        for block in messages.iter().filter_map(Message::block) {
            let backlog_blocks = self.backlog_rows(buffer) / u64::from(block.rows).max(1);
            delay += delay_at(backlog_blocks);
        }
        self.next_read = (!delay.is_zero()).then(|| Instant::now() + delay);
    }

    /// Waits until the next read is due.
    ///
    /// # Cancel safety
    /// The next call waits for the same instant.
    pub(super) async fn wait(&self) {
        if let Some(next_read) = self.next_read {
            sleep_until(next_read).await;
        }
    }

    /// I13: the fastest sink sets the pace, so that a slow one holds up no other.
    fn backlog_rows(&self, buffer: &WorkflowBuffer) -> u64 {
        buffer.bounds().1.saturating_sub(self.progress.furthest())
    }
}

/// Returns whether a sink leaves a backlog however fast it is, because it collects rows before it
/// writes or confirms them. Slower reading would only keep it waiting.
fn accumulates_rows(sink: &SinkPlan) -> bool {
    sink.factory.terms().confirms_later.is_some() || sink.delivery.batch.wait_ms > 0
}

fn delay_at(backlog_blocks: u64) -> Duration {
    if backlog_blocks > BACKLOG_MAX {
        return Duration::ZERO;
    }
    DELAY_STEP * backlog_blocks.saturating_sub(BACKLOG_MIN) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_is_not_delayed_for_a_sink_that_keeps_up_or_is_down() {
        assert_eq!(delay_at(BACKLOG_MIN), Duration::ZERO);
        assert!(delay_at(BACKLOG_MIN + 1) < delay_at(BACKLOG_MAX));
        assert_eq!(delay_at(BACKLOG_MAX + 1), Duration::ZERO);
    }
}
