//! Reads a sink's feed in one task while another writes.
//!
//! A lagging sink decodes the buffer on its own. If its writes need a core too, as those of a
//! stateful operator do, taking turns would halve its rate just when it has to catch up.

use std::sync::Arc;

use tokio::sync::mpsc;

use super::{
    SinkDelivery,
    dispatcher::{SINK_QUEUE_CAPACITY, SinkFeed, SinkWork},
    input::WriterInput,
    sequential::SequentialWriter,
};
use crate::primitives::stop::StopReason;

/// Forwards a whole feed to one writer.
pub(crate) struct FeedReadAhead {
    pub(super) delivery: Arc<SinkDelivery>,
    queue: mpsc::Sender<SinkWork>,
}

impl FeedReadAhead {
    /// Separates reading from writing. The writer cannot rewind, so the sink must
    /// confirm each write at once.
    pub(crate) fn new(delivery: Arc<SinkDelivery>) -> (Self, ReadAheadWriter) {
        let (queue, receiver) = mpsc::channel(SINK_QUEUE_CAPACITY);
        let writer = ReadAheadWriter {
            delivery: delivery.clone(),
            queue: receiver,
        };
        (Self { delivery, queue }, writer)
    }

    /// Runs until the feed ends or the writer stops.
    pub(super) async fn run(self, mut feed: SinkFeed) -> Result<(), StopReason> {
        // The writer starts when it receives this empty item.
        let mut next = Some(SinkWork::default());
        while let Some(work) = next
            && self.queue.send(work).await.is_ok()
        {
            next = feed.next().await?;
        }
        Ok(())
    }
}

/// Writes what a [`FeedReadAhead`] forwards.
pub(crate) struct ReadAheadWriter {
    delivery: Arc<SinkDelivery>,
    queue: mpsc::Receiver<SinkWork>,
}

impl ReadAheadWriter {
    /// Writes until the feed ends, then flushes and closes the sink.
    pub(crate) async fn run(mut self) -> Result<(), StopReason> {
        if self.queue.recv().await.is_none() {
            return Ok(());
        }
        let Some(sink) = self.delivery.open().await? else {
            return Ok(());
        };
        SequentialWriter::new(&self.delivery)
            .run(sink, WriterInput::ReadAhead(self.queue), None)
            .await
    }
}
