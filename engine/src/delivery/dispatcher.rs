//! The dispatcher reads the buffer once, evaluates the graph once, and feeds every sink that keeps
//! up.
//!
//! With `on_slow_sink: lag`, a sink whose queue is full *detaches*: it keeps the work already
//! evaluated for it, reads the buffer on its own, evaluates only its own path, and rejoins once it
//! has caught up with the dispatcher's claimed offset. With `block`, the dispatcher waits for the
//! sink instead.

mod chunk_size;
mod evaluator;
mod failures;
mod feed;
mod membership;
mod prefetch;
mod preparation;
mod reauthenticating;
mod rerouting;
mod transactions;
mod versions;

use std::time::Duration;

use hermod_sdk::{Position, SinkRecord};
use tokio::sync::{mpsc, watch};

use crate::{
    buffer::{BufferEntry, BufferRead, ChunkLimit, LostRange},
    graph::SinkSet,
    observe::status::WorkflowStatusReporter,
    plan::OnSlowSink,
    primitives::{compute::SLICE as TURN, stop::StopReason},
};

use evaluator::EvaluatedPart;
pub(crate) use evaluator::{ChunkEvaluator, EvaluatorContext, ParallelEvaluator};
pub(crate) use feed::SinkFeed;
pub(crate) use membership::DispatcherMembership;
pub(crate) use prefetch::ChunkPrefetcher;
pub(crate) use rerouting::{BacklogUpdate, Rerouting};
pub(crate) use transactions::{TransactionBoundaries, TransactionalSources};
pub(crate) use versions::{GraphVersion, GraphVersions};

/// Maximum number of messages and bytes to evaluate at a time.
pub(crate) const CHUNK_LIMIT: ChunkLimit = ChunkLimit {
    messages: 4096,
    bytes: 1 << 20,
};

/// Maximum number of evaluated chunks queued per sink (I9), each bounded by [`CHUNK_LIMIT`].
pub(crate) const SINK_QUEUE_CAPACITY: usize = 4;

/// How long the dispatcher waits for its only attached sink: longer than an fsync, but short
/// compared with an outage. I13: a lagging sink that catches up meanwhile waits too.
const LAST_ATTACHED_SINK_WAIT: Duration = Duration::from_millis(250);

/// The same for a workflow with one sink, where waiting delays no delivery. A sink that detaches
/// from a backlog reads it a second time, between its writes, so one slow commit must not detach it.
const ONLY_SINK_WAIT: Duration = Duration::from_secs(1);

/// The next unit of work for a sink.
#[derive(Debug, Default)]
pub(crate) struct SinkWork {
    /// Messages routed to this sink, in log order.
    pub(crate) records: Vec<SinkRecord>,
    /// Sequence number after the last message that this work covers, including filtered messages.
    pub(crate) next: u64,
    /// Source position after this work, if known.
    pub(crate) position: Option<Position>,
    /// Transaction boundaries among the covered messages.
    pub(crate) boundaries: TransactionBoundaries,
    /// Messages before `next` that were lost to corruption. If set, there are no records.
    pub(crate) lost: Option<LostRange>,
}

impl SinkWork {
    /// Creates the work for lost messages. A sink's cursor passes them only after a dead letter is
    /// written (I3).
    fn lost(lost_range: LostRange) -> Self {
        Self {
            next: lost_range.to,
            boundaries: TransactionBoundaries::ended(lost_range.to),
            lost: Some(lost_range),
            ..Self::default()
        }
    }
}

/// The dispatcher task.
pub(crate) struct Dispatcher {
    pub(crate) reader: ChunkPrefetcher,
    pub(crate) evaluator: ChunkEvaluator,
    pub(crate) parallel: ParallelEvaluator,
    pub(crate) membership: std::sync::Arc<DispatcherMembership>,
    pub(crate) queues: Vec<(mpsc::Sender<SinkWork>, OnSlowSink)>,
    pub(crate) status: WorkflowStatusReporter,
}

impl Dispatcher {
    /// Runs until `end` is set and everything below it has been dispatched.
    pub(crate) async fn run(
        mut self,
        mut end: watch::Receiver<Option<u64>>,
    ) -> Result<(), StopReason> {
        loop {
            let next = self.membership.claimed();
            if end.borrow_and_update().is_some_and(|end| next >= end) {
                return self.complete().await;
            }
            let read = tokio::select! {
                read = self.reader.next(), if !self.parallel.is_full() => read?,
                part = self.parallel.next(), if !self.parallel.is_empty() => {
                    if let Some(part) = part? {
                        self.dispatch_part(part).await?;
                    }
                    continue;
                }
                changed = end.changed() => match changed {
                    Ok(()) => continue,
                    Err(_) => return self.complete().await,
                },
            };
            match read {
                BufferRead::Entries(mut entries) => {
                    while !entries.is_empty() {
                        let rest = entries.split_off(self.evaluator.chunk_len(&entries));
                        let next = entries.last().map_or(next, |last| last.seq + 1);
                        let sinks = self.membership.claim(next);
                        if let Err(entries) = self.parallel.try_start(entries, sinks) {
                            let detached = self.drain_parallel().await?;
                            self.evaluate(entries, sinks.without(detached)).await?;
                        }
                        entries = rest;
                    }
                }
                BufferRead::Lost(lost_range) => {
                    self.drain_parallel().await?;
                    let sinks = self.membership.claim(lost_range.to);
                    let work = (0..self.queues.len()).map(|_| SinkWork::lost(lost_range.clone()));
                    self.dispatch(work.collect(), sinks).await;
                }
            }
        }
    }

    /// Dispatches the remaining chunks, after which the sinks may flush and close.
    async fn complete(&mut self) -> Result<(), StopReason> {
        self.drain_parallel().await?;
        self.membership.mark_complete();
        Ok(())
    }

    /// Evaluates and dispatches claimed entries, in several chunks if the steps produce a lot of
    /// output.
    async fn evaluate(
        &mut self,
        mut entries: Vec<BufferEntry>,
        mut sinks: SinkSet,
    ) -> Result<(), StopReason> {
        while !entries.is_empty() {
            let mut chunk = self.evaluator.evaluate(entries, sinks).await?;
            entries = std::mem::take(&mut chunk.rest);
            // A sink that detaches reads the rest on its own.
            sinks = sinks.without(self.dispatch(chunk.into_work(), sinks).await);
        }
        Ok(())
    }

    /// Dispatches all chunks that are being evaluated in parallel. Returns the sinks that detached.
    async fn drain_parallel(&mut self) -> Result<SinkSet, StopReason> {
        let mut detached = SinkSet::default();
        while let Some(part) = self.parallel.next().await? {
            detached = detached.union(self.dispatch_part(part).await?);
        }
        Ok(detached)
    }

    async fn dispatch_part(&mut self, part: EvaluatedPart) -> Result<SinkSet, StopReason> {
        let sinks = part.sinks;
        let chunk = self.evaluator.complete(part).await?;
        let detached = self.dispatch(chunk.into_work(), sinks).await;
        self.parallel.detach(detached);
        Ok(detached)
    }

    /// Sends each sink its work, and returns the sinks that detached as a result.
    async fn dispatch(&mut self, work: Vec<SinkWork>, sinks: SinkSet) -> SinkSet {
        let mut detached = SinkSet::default();
        for (sink, (work, (queue, on_slow))) in work.into_iter().zip(&self.queues).enumerate() {
            if !sinks.contains(sink) {
                continue;
            }
            match on_slow {
                // A closed queue means that the sink's writer has stopped, which ends the pipeline.
                OnSlowSink::Block => drop(queue.send(work).await),
                OnSlowSink::Lag => {
                    if let Some(work) = offer(queue, work, self.grace_period(sink, sinks)).await {
                        self.status.set_lagging(sink, true);
                        self.membership.detach(sink, work);
                        detached.insert(sink);
                    }
                }
            }
        }
        detached
    }

    /// Returns how long to wait for room in a sink's queue, if no other sink is attached.
    fn grace_period(&self, sink: usize, attached: SinkSet) -> Option<Duration> {
        if self.queues.len() == 1 {
            return Some(ONLY_SINK_WAIT);
        }
        attached.is_only(sink).then_some(LAST_ATTACHED_SINK_WAIT)
    }
}

/// Queues work for a sink, or returns it if the queue is still full after the grace period.
///
/// A closed queue means that the sink's writer has stopped, which ends the pipeline.
async fn offer(
    queue: &mpsc::Sender<SinkWork>,
    work: SinkWork,
    grace_period: Option<Duration>,
) -> Option<SinkWork> {
    let Err(mpsc::error::TrySendError::Full(work)) = queue.try_send(work) else {
        return None;
    };
    let Some(grace_period) = grace_period else {
        return Some(work);
    };
    match queue.send_timeout(work, grace_period).await {
        Err(mpsc::error::SendTimeoutError::Timeout(work)) => Some(work),
        _ => None,
    }
}
