//! Parallel writers for one sink. Each lane owns a subset of the keys and writes them in log order
//! (I4).
//!
//! The sink's feed is partitioned across the lanes. A stalled lane blocks only itself until the
//! others get too far ahead.

use std::sync::Arc;

use hermod_sdk::{SinkRecord, Text};
use tokio::{
    sync::{Semaphore, mpsc},
    time::Instant,
};

use super::{
    SinkDelivery,
    batcher::SinkBatcher,
    dispatcher::{SinkFeed, SinkWork},
    lane_progress::LaneProgress,
    read_ahead::FeedReadAhead,
    unconfirmed::UnconfirmedWrites,
};
use crate::{
    buffer::progress::ProgressMark,
    graph::STOP_REASON,
    plan::{LaneKey, LanePlan, LaneRoute},
    primitives::stop::StopReason,
};

/// No limit in effect: `LaneProgress::wait_for_capacity` bounds the total across all lanes (I9).
const LANE_CAPACITY: usize = Semaphore::MAX_PERMITS;

/// Where a writer records its progress.
#[derive(Clone)]
pub(super) enum WriterCursor {
    /// The writer handles all of the sink's messages.
    Whole,
    /// The writer handles one lane.
    Lane(Arc<LaneProgress>),
}

/// The receiving end of a lane.
pub(super) struct LaneReceiver {
    queue: mpsc::Receiver<SinkWork>,
}

impl LaneReceiver {
    /// Creates a lane that yields the given work and then ends.
    #[cfg(test)]
    pub(super) fn from_work(work: impl IntoIterator<Item = SinkWork>) -> Self {
        let (sender, queue) = mpsc::channel(LANE_CAPACITY);
        for work in work {
            sender.try_send(work).expect("the lane is open");
        }
        Self { queue }
    }

    pub(super) async fn next(&mut self) -> Option<SinkWork> {
        self.queue.recv().await
    }

    pub(super) async fn next_until(&mut self, deadline: Option<Instant>) -> Option<SinkWork> {
        match deadline {
            None => self.queue.try_recv().ok(),
            Some(deadline) => tokio::time::timeout_at(deadline, self.queue.recv())
                .await
                .ok()?,
        }
    }

    pub(super) fn is_finished(&self) -> bool {
        self.queue.is_closed() && self.queue.is_empty()
    }
}

/// The consumer of a sink's feed.
pub(crate) enum FeedConsumer {
    /// A single writer.
    Single(Box<SinkDelivery>),
    /// One writer per lane.
    Lanes(Box<LaneRouter>),
    /// A single writer in a task of its own.
    ReadAhead(Box<FeedReadAhead>),
}

impl FeedConsumer {
    /// Runs until the feed ends.
    pub(crate) async fn run(self, feed: SinkFeed) -> Result<(), StopReason> {
        let delivery = match &self {
            Self::Single(delivery) => &**delivery,
            Self::Lanes(router) => &router.delivery,
            Self::ReadAhead(reader) => &reader.delivery,
        };
        tokio::select! {
            biased;
            // I4: the backlogs of previous owners go first.
            () = delivery.progress.wait_until_unblocked() => {}
            () = delivery.shutdown.wait_until_drained() => return Ok(()),
        }
        match self {
            Self::Single(delivery) => delivery.run(feed).await,
            Self::Lanes(router) => router.run(feed).await,
            Self::ReadAhead(reader) => reader.run(feed).await,
        }
    }
}

/// Writes one lane.
pub(crate) struct LaneWriter {
    delivery: SinkDelivery,
    lane: LaneReceiver,
}

/// Partitions a sink's messages across its lanes.
pub(crate) struct LaneRouter {
    delivery: SinkDelivery,
    key: LaneKey,
    source: Text,
    tracker: Arc<LaneProgress>,
    lanes: Vec<mpsc::Sender<SinkWork>>,
}

impl SinkDelivery {
    /// Splits the delivery into lanes, starting at `cursor`.
    pub(crate) fn into_lanes(self, plan: LanePlan, cursor: u64) -> (LaneRouter, Vec<LaneWriter>) {
        let progress = self.progress.clone();
        let tracker = LaneProgress::new(self.index, progress, plan.count, cursor, &self.plan.batch);
        let tracker = Arc::new(tracker);
        let (mut lanes, mut writers) = (Vec::new(), Vec::new());
        for lane in 0..plan.count {
            let (sender, queue) = mpsc::channel(LANE_CAPACITY);
            let delivery = Self {
                lane,
                cursor: WriterCursor::Lane(tracker.clone()),
                tables: self.tables.for_lane(),
                ..self.clone()
            };
            lanes.push(sender);
            writers.push(LaneWriter::new(delivery, queue));
        }
        let router = LaneRouter {
            source: self.source.clone(),
            delivery: self,
            key: plan.key,
            tracker,
            lanes,
        };
        (router, writers)
    }

    /// Returns the sink ID.
    pub(crate) fn id(&self) -> &Text {
        &self.id
    }

    /// Advances the cursor past messages that are written or durably dead-lettered (I3).
    pub(super) fn advance(&self, mark: ProgressMark) {
        match &self.cursor {
            WriterCursor::Whole => self.progress.advance(self.index, mark),
            WriterCursor::Lane(tracker) => tracker.finish(self.lane, mark.next),
        }
    }
}

impl LaneWriter {
    pub(super) fn new(delivery: SinkDelivery, queue: mpsc::Receiver<SinkWork>) -> Self {
        Self {
            delivery,
            lane: LaneReceiver { queue },
        }
    }

    /// Writes until the lane ends, then flushes and closes the sink.
    pub(crate) async fn run(self) -> Result<(), StopReason> {
        let Self { delivery, mut lane } = self;
        // The first work item is empty; it only signals that the sink is reachable.
        if lane.next().await.is_none() {
            return Ok(());
        }
        let capabilities = delivery.target.factory.terms();
        let partial = delivery.target.factory.spec().partial;
        let mut batcher = SinkBatcher::new(lane, &delivery.plan, partial, capabilities);
        let mut unconfirmed = UnconfirmedWrites::new(None, delivery.backoff());
        let Some(mut sink) = delivery.open().await? else {
            return Ok(());
        };
        let is_written = delivery
            .write_all(&mut *sink, &mut batcher, &mut unconfirmed)
            .await?;
        if is_written && delivery.finish(&mut *sink, &mut unconfirmed).await? {
            return Ok(());
        }
        // Only a sink with deferred confirmation can lose accepted messages, and such a sink has a
        // single writer.
        let reason = format!("sink `{}` lost messages that it had confirmed", delivery.id);
        Err(StopReason::failed(reason))
    }
}

impl LaneRouter {
    /// Routes messages until the feed ends.
    pub(crate) async fn run(self, mut feed: SinkFeed) -> Result<(), StopReason> {
        for lane in &self.lanes {
            // A closed lane means that its writer has stopped, which stops the pipeline.
            drop(lane.try_send(SinkWork::default()));
        }
        while let Some(work) = feed.next().await? {
            self.tracker.wait_for_capacity().await;
            self.route(work).await?;
        }
        Ok(())
    }

    async fn route(&self, work: SinkWork) -> Result<(), StopReason> {
        if let Some(lost) = &work.lost {
            // I4: a lost range keeps its place in the order.
            self.tracker.wait_until_idle().await;
            self.delivery.record_lost(lost).await?;
            self.tracker.mark_dispatched(work.next);
            return Ok(());
        }
        let count = self.lanes.len();
        let mut parts: Vec<Vec<SinkRecord>> = vec![Vec::new(); count];
        let mut in_barrier = false;
        for mut record in work.records {
            let message = &record.message;
            let route = match message.metadata.get(STOP_REASON) {
                Some(_) => LaneRoute::Barrier,
                None => self.key.route(&self.source, message, count),
            };
            if in_barrier || route == LaneRoute::Barrier {
                // A barrier waits for all lanes to drain, and later messages wait for the barrier.
                if in_barrier != (route == LaneRoute::Barrier) {
                    self.dispatch(&mut parts, record.seq);
                    self.tracker.wait_until_idle().await;
                }
                in_barrier = route == LaneRoute::Barrier;
            }
            if let Some(position) = record.message.position.take() {
                self.tracker.record_position(record.seq + 1, position);
            }
            let lane = match route {
                LaneRoute::Lane(lane) => lane,
                LaneRoute::Barrier => 0,
            };
            parts[lane].push(record);
        }
        if let Some(position) = work.position {
            self.tracker.record_position(work.next, position);
        }
        self.dispatch(&mut parts, work.next);
        if in_barrier {
            self.tracker.wait_until_idle().await;
        }
        Ok(())
    }

    /// Sends each lane its records. After this, everything below `end` has been dispatched.
    fn dispatch(&self, parts: &mut [Vec<SinkRecord>], end: u64) {
        // I3: register the records in every lane before any lane can finish its share.
        for (lane, records) in parts.iter().enumerate() {
            self.tracker.register(lane, records);
        }
        self.tracker.mark_dispatched(end);
        for (lane, records) in self.lanes.iter().zip(parts) {
            let Some(last) = records.last() else { continue };
            let work = SinkWork {
                next: last.seq + 1,
                records: std::mem::take(records),
                ..SinkWork::default()
            };
            drop(lane.try_send(work));
        }
    }
}
