//! A sink's end of the dispatcher: its queue, and its own buffer reader while it lags.

use std::sync::Arc;

use tokio::{
    sync::mpsc::{self, error::TryRecvError},
    time::Instant,
};

use super::{CHUNK_LIMIT, ChunkEvaluator, DispatcherMembership, SinkWork, chunk_size::ChunkSizer};
use crate::{
    buffer::{BlockFilter, BufferRead, BufferReader, WorkflowBuffer},
    graph::SinkSet,
    observe::status::WorkflowStatusReporter,
    primitives::stop::StopReason,
};

pub(crate) struct SinkFeed {
    sink: usize,
    queue: mpsc::Receiver<SinkWork>,
    membership: Arc<DispatcherMembership>,
    evaluator: ChunkEvaluator,
    buffer: WorkflowBuffer,
    status: WorkflowStatusReporter,
    // The sink's own reader and next sequence number while it is detached.
    catch_up_reader: Option<(BufferReader, u64)>,
    // The sink has read up to here on its own, so queued work up to this point is stale.
    caught_up_to: u64,
    // Work that was taken, and is the next again.
    returned: Option<SinkWork>,
    sizer: ChunkSizer,
    block_filter: Option<BlockFilter>,
}

impl SinkFeed {
    pub(crate) fn new(
        sink: usize,
        queue: mpsc::Receiver<SinkWork>,
        membership: Arc<DispatcherMembership>,
        evaluator: ChunkEvaluator,
        buffer: WorkflowBuffer,
        status: WorkflowStatusReporter,
    ) -> Self {
        Self {
            sink,
            queue,
            membership,
            evaluator,
            buffer,
            status,
            catch_up_reader: None,
            caught_up_to: 0,
            returned: None,
            sizer: ChunkSizer::default(),
            block_filter: None,
        }
    }

    /// Lets the sink read blocks whole while it lags, up to the dispatcher's claimed offset.
    pub(crate) fn with_blocks(mut self, block_filter: Option<BlockFilter>) -> Self {
        if let Some(keeps) = block_filter {
            let membership = self.membership.clone();
            self.block_filter = Some(Arc::new(move |last| {
                last < membership.claimed() && keeps(last)
            }));
        }
        self
    }

    fn reader(&self, from: u64) -> BufferReader {
        self.buffer.backlog_reader(from, self.block_filter.clone())
    }

    /// Starts detached from the dispatcher, at the sink's own cursor.
    pub(crate) fn start_detached(&mut self, cursor: u64) {
        self.status.set_lagging(self.sink, true);
        self.catch_up_reader = Some((self.reader(cursor), cursor));
    }

    /// Rewinds to `cursor`, so that everything from there on is delivered again.
    pub(crate) fn restart(&mut self, cursor: u64) {
        self.returned = None;
        self.membership.mark_lagging(self.sink);
        self.start_detached(cursor);
        self.try_reattach(cursor);
    }

    /// I9: frees what the sink's own reader has read ahead.
    pub(crate) fn release_reader(&mut self) {
        if let Some((_, next)) = self.catch_up_reader {
            self.catch_up_reader = Some((self.reader(next), next));
        }
    }

    /// Makes the rest of the latest unit of work the next one.
    pub(crate) fn put_back(&mut self, work: SinkWork) {
        self.returned = Some(work);
    }

    /// Waits for the next unit of work. Returns `None` once the dispatcher has completed and all
    /// work is consumed.
    ///
    /// Not cancel-safe: a caller that drops the future must stop permanently.
    pub(crate) async fn next(&mut self) -> Result<Option<SinkWork>, StopReason> {
        if let Some(work) = self.next_until(None).await? {
            return Ok(Some(work));
        }
        while let Some(work) = self.queue.recv().await {
            if work.next > self.caught_up_to {
                return Ok(Some(work));
            }
        }
        if !self.membership.is_complete() {
            // The workflow is being aborted, which must not look like the end of its input.
            return std::future::pending().await;
        }
        Ok(self.try_next())
    }

    /// Returns more work if any arrives before `deadline`. A lagging sink always has work available.
    pub(crate) async fn next_until(
        &mut self,
        deadline: Option<Instant>,
    ) -> Result<Option<SinkWork>, StopReason> {
        if let Some(work) = self.returned.take() {
            return Ok(Some(work));
        }
        if self.catch_up_reader.is_some() {
            return self.catch_up().await.map(Some);
        }
        if let Some(work) = self.try_next() {
            return Ok(Some(work));
        }
        let Some(deadline) = deadline else {
            return Ok(None);
        };
        // Receiving is cancel-safe, so a timeout loses nothing.
        while let Ok(Some(work)) = tokio::time::timeout_at(deadline, self.queue.recv()).await {
            if work.next > self.caught_up_to {
                return Ok(Some(work));
            }
        }
        Ok(None)
    }

    /// Returns whether the dispatcher has stopped and all work is consumed.
    pub(crate) fn is_finished(&self) -> bool {
        self.returned.is_none()
            && self.catch_up_reader.is_none()
            && self.queue.is_closed()
            && self.queue.is_empty()
    }

    /// Returns available work without waiting: first from the queue, then the work that overflowed
    /// it.
    fn try_next(&mut self) -> Option<SinkWork> {
        match self.queue.try_recv() {
            Ok(work) if work.next <= self.caught_up_to => self.try_next(),
            Ok(work) => Some(work),
            Err(TryRecvError::Empty | TryRecvError::Disconnected) => {
                let work = self.membership.take_overflow(self.sink)?;
                // I4: the dispatcher may have held this work while the sink restarted and passed it.
                let is_stale = work.next <= self.caught_up_to;
                let next = work.next.max(self.caught_up_to);
                self.catch_up_reader = Some((self.reader(next), next));
                self.try_reattach(next);
                Some(if is_stale {
                    SinkWork {
                        next,
                        ..SinkWork::default()
                    }
                } else {
                    work
                })
            }
        }
    }

    async fn catch_up(&mut self) -> Result<SinkWork, StopReason> {
        let this_sink = SinkSet::of(self.sink);
        let Some((reader, next)) = &mut self.catch_up_reader else {
            return Err(StopReason::Cancelled);
        };
        // Never read past the dispatcher's claimed offset, or the sink could never rejoin.
        let claimed = self.membership.claimed();
        let lag = claimed.saturating_sub(*next) as usize;
        reader.stop_before(claimed);
        let messages = lag.clamp(1, CHUNK_LIMIT.messages);
        let read = self.sizer.read(reader, messages).await?;

        let work = match read {
            BufferRead::Entries(mut entries) => {
                let rest = entries.split_off(self.evaluator.chunk_len(&entries));
                let chunk = self.evaluator.evaluate(entries, this_sink).await?;
                if let Some(first) = chunk.rest.first().or(rest.first()) {
                    *reader = self
                        .buffer
                        .backlog_reader(first.seq, self.block_filter.clone());
                }
                // There is one item per sink of the workflow, including this one.
                let mut work = chunk.into_work();
                work.swap_remove(self.sink)
            }
            BufferRead::Lost(lost) => SinkWork::lost(lost),
        };
        *next = work.next;
        self.try_reattach(work.next);
        Ok(work)
    }

    fn try_reattach(&mut self, next: u64) {
        if self.membership.try_attach(self.sink, next) {
            self.catch_up_reader = None;
            self.caught_up_to = next;
            self.status.set_lagging(self.sink, false);
        }
    }
}
