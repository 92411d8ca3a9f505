//! The input of a sink writer.

use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};

use super::dispatcher::{SinkFeed, SinkWork};
use crate::primitives::stop::StopReason;

/// A sink's feed, or the queue into which another task reads it.
pub(super) enum WriterInput {
    Whole(Box<SinkFeed>),
    ReadAhead(mpsc::Receiver<SinkWork>),
}

impl From<SinkFeed> for WriterInput {
    fn from(feed: SinkFeed) -> Self {
        Self::Whole(Box::new(feed))
    }
}

impl WriterInput {
    /// Waits for the next work item. Returns `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<SinkWork>, StopReason> {
        match self {
            Self::Whole(feed) => feed.next().await,
            Self::ReadAhead(queue) => Ok(queue.recv().await),
        }
    }

    /// Returns the next work item if one arrives before `deadline`.
    pub(super) async fn next_until(
        &mut self,
        deadline: Option<Instant>,
    ) -> Result<Option<SinkWork>, StopReason> {
        match self {
            Self::Whole(feed) => feed.next_until(deadline).await,
            Self::ReadAhead(queue) => Ok(match deadline {
                None => queue.try_recv().ok(),
                Some(deadline) => timeout_at(deadline, queue.recv()).await.ok().flatten(),
            }),
        }
    }

    /// Returns whether the input has ended and is fully consumed.
    pub(super) fn is_finished(&self) -> bool {
        match self {
            Self::Whole(feed) => feed.is_finished(),
            Self::ReadAhead(queue) => queue.is_closed() && queue.is_empty(),
        }
    }

    /// Rewinds to `cursor`. A queue never rewinds: only a sink that confirms later or loads blocks
    /// needs to, and it reads its own feed.
    pub(super) fn restart(&mut self, cursor: u64) {
        if let Self::Whole(feed) = self {
            feed.restart(cursor);
        }
    }
}
