//! The input of a sink writer.

use tokio::time::Instant;

use super::{
    dispatcher::{SinkFeed, SinkWork},
    lanes::LaneReceiver,
};
use crate::primitives::stop::StopReason;

/// A sink's whole feed, or one of its lanes.
pub(super) enum WriterInput {
    Whole(Box<SinkFeed>),
    Lane(LaneReceiver),
}

impl From<SinkFeed> for WriterInput {
    fn from(feed: SinkFeed) -> Self {
        Self::Whole(Box::new(feed))
    }
}

impl From<LaneReceiver> for WriterInput {
    fn from(lane: LaneReceiver) -> Self {
        Self::Lane(lane)
    }
}

impl WriterInput {
    /// Waits for the next work item. Returns `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<SinkWork>, StopReason> {
        match self {
            Self::Whole(feed) => feed.next().await,
            Self::Lane(lane) => Ok(lane.next().await),
        }
    }

    /// Returns the next work item if one arrives before `deadline`.
    pub(super) async fn next_until(
        &mut self,
        deadline: Option<Instant>,
    ) -> Result<Option<SinkWork>, StopReason> {
        match self {
            Self::Whole(feed) => feed.next_until(deadline).await,
            Self::Lane(lane) => Ok(lane.next_until(deadline).await),
        }
    }

    /// Returns whether the input has ended and is fully consumed.
    pub(super) fn is_finished(&self) -> bool {
        match self {
            Self::Whole(feed) => feed.is_finished(),
            Self::Lane(lane) => lane.is_finished(),
        }
    }

    /// Rewinds to `cursor`. Lanes never rewind: only a sink that confirms later or loads blocks
    /// needs to, and it has a single writer.
    pub(super) fn restart(&mut self, cursor: u64) {
        if let Self::Whole(feed) = self {
            feed.restart(cursor);
        }
    }
}
