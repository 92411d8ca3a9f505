//! The shared pass: reads the buffer once, evaluates the graph once, and feeds every sink that keeps up.
//!
//! A sink whose queue is full *leaves* the pass (`on_slow_sink: lag`): it keeps what was evaluated for it,
//! reads on from the buffer by itself, evaluates only its own path, and joins again when it has reached
//! the point up to which the pass has claimed messages. With `block` the pass waits for it instead.

mod ahead;
mod evaluator;
mod failures;
mod feed;
mod lanes;
mod preparation;
mod reauthenticating;
mod together;
mod versions;

use std::time::Duration;

use hermod_sdk::{Position, Record};
use tokio::sync::{mpsc, watch};

use crate::{
    buffer::{ChunkLimit, Entry, Found, Hole},
    compute::SLICE as TURN,
    document::OnSlowSink,
    graph::SinkSet,
    status::Board,
    stop::Stop,
};
pub(crate) use ahead::Ahead;
pub(crate) use evaluator::{Evaluator, EvaluatorContext};
pub(crate) use feed::Feed;
pub(crate) use lanes::Lanes;
pub(crate) use together::{Together, Transactions};
pub(crate) use versions::{Version, Versions};

/// Most messages and bytes that are evaluated at a time.
pub(crate) const CHUNK: ChunkLimit = ChunkLimit {
    messages: 4096,
    bytes: 1 << 20,
};

/// Evaluated chunks that wait for a sink at most (I9), each of at most [`CHUNK`].
pub(crate) const QUEUE: usize = 4;

/// How long the pass waits for a sink that is alone in it: longer than a disk takes to sync, and short beside an outage.
const PATIENCE: Duration = Duration::from_millis(250);

/// What a sink has to write next.
#[derive(Debug, Default)]
pub(crate) struct Work {
    /// Messages on this sink's path, in log order.
    pub(crate) records: Vec<Record>,
    /// Number after the last message that this work stands for, filtered ones included.
    pub(crate) next: u64,
    /// Source position after it, where one is known.
    pub(crate) position: Option<Position>,
    /// What belongs together among the messages that it stands for.
    pub(crate) together: Together,
    /// Messages before `next` that are lost to damage; there are no records then.
    pub(crate) lost: Option<Hole>,
}

impl Work {
    /// Stands for messages that are lost: a sink's cursor passes them only with a dead letter (I3).
    fn lost(hole: Hole) -> Self {
        Self {
            next: hole.to,
            together: Together::ended(hole.to),
            lost: Some(hole),
            ..Self::default()
        }
    }
}

/// The task that runs the pass.
pub(crate) struct Pass {
    pub(crate) reader: Ahead,
    pub(crate) evaluator: Evaluator,
    pub(crate) lanes: std::sync::Arc<Lanes>,
    pub(crate) queues: Vec<(mpsc::Sender<Work>, OnSlowSink)>,
    pub(crate) board: Board,
}

impl Pass {
    /// Runs until everything below `end` is handed on, once `end` is known.
    pub(crate) async fn run(mut self, mut end: watch::Receiver<Option<u64>>) -> Result<(), Stop> {
        loop {
            let next = self.lanes.claimed();
            if end.borrow_and_update().is_some_and(|end| next >= end) {
                return Ok(());
            }
            let found = tokio::select! {
                found = self.reader.next() => found?,
                changed = end.changed() => match changed {
                    Ok(()) => continue,
                    Err(_) => return Ok(()),
                },
            };
            match found {
                Found::Entries(mut entries) => {
                    while !entries.is_empty() {
                        let rest = entries.split_off(self.evaluator.together(&entries));
                        let next = entries.last().map_or(next, |last| last.seq + 1);
                        let only = self.lanes.claim(next);
                        self.evaluate(entries, only).await?;
                        entries = rest;
                    }
                }
                Found::Lost(hole) => {
                    let only = self.lanes.claim(hole.to);
                    let work = (0..self.queues.len()).map(|_| Work::lost(hole.clone()));
                    self.hand_on(work.collect(), only).await;
                }
            }
        }
    }

    /// Evaluates claimed entries and hands them on, in several parts where the steps make much of them.
    async fn evaluate(&mut self, mut entries: Vec<Entry>, mut only: SinkSet) -> Result<(), Stop> {
        while !entries.is_empty() {
            let mut chunk = self.evaluator.evaluate(entries, only).await?;
            entries = std::mem::take(&mut chunk.rest);
            // A sink that leaves reads the rest by itself.
            only = only.without(self.hand_on(chunk.into_work(), only).await);
        }
        Ok(())
    }

    /// Returns the sinks that have left the pass over it.
    async fn hand_on(&mut self, work: Vec<Work>, only: SinkSet) -> SinkSet {
        let mut left = SinkSet::default();
        for (sink, work) in work.into_iter().enumerate() {
            let Some((queue, on_slow)) = self.queues.get(sink) else {
                continue;
            };
            if !only.contains(sink) {
                continue;
            }
            match on_slow {
                // A closed queue means that its delivery has stopped; the pipeline ends then.
                OnSlowSink::Block => drop(queue.send(work).await),
                OnSlowSink::Lag => {
                    if let Some(work) = offer(queue, work, only.is_only(sink)).await {
                        self.board.lag(sink, true);
                        self.lanes.leave(sink, work);
                        left.insert(sink);
                    }
                }
            }
        }
        left
    }
}

/// Gives work to a sink, and returns it if the sink has no room for it.
///
/// A sink that is alone in the pass holds nobody back, and would only have to read and evaluate everything again if it
/// left: it is given a moment. A queue that is closed means that its delivery has stopped; the pipeline ends then.
async fn offer(queue: &mpsc::Sender<Work>, work: Work, is_alone: bool) -> Option<Work> {
    match queue.try_send(work) {
        Err(mpsc::error::TrySendError::Full(work)) if is_alone => {
            match queue.send_timeout(work, PATIENCE).await {
                Err(mpsc::error::SendTimeoutError::Timeout(work)) => Some(work),
                _ => None,
            }
        }
        Err(mpsc::error::TrySendError::Full(work)) => Some(work),
        _ => None,
    }
}
