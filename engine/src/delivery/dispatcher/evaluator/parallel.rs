//! Evaluates consecutive chunks on several cores, and returns their results in log order.
//!
//! Nothing is stored or sent until a chunk's turn has come, so the outcome is that of evaluating
//! the chunks one after another.

use std::{collections::VecDeque, sync::Arc};

use tokio::sync::mpsc;

use super::{
    EvaluatedChunk, EvaluatorContext, FailedMessage, GraphEvaluator, GraphVersion, RouteGaps,
};
use crate::{
    buffer::BufferEntry,
    graph::SinkSet,
    primitives::{compute::ComputePool, stop::StopReason, tasks::TaskGroup},
};

/// Maximum number of chunks that one workflow evaluates at a time (I9).
const CHUNKS_MAX: usize = 4;

/// A shorter chunk means that there is no backlog, or that its messages need much memory.
const ENTRIES_MIN: usize = 64;

/// The result for some or all entries of a chunk.
pub(crate) struct EvaluatedPart {
    pub(super) chunk: EvaluatedChunk,
    pub(super) failures: Vec<FailedMessage>,
    pub(super) gaps: RouteGaps,
    /// The sinks that still await this part.
    pub(crate) sinks: SinkSet,
    is_last: bool,
}

impl EvaluatedPart {
    /// Leaves out sinks that evaluate these entries on their own, and so find their failures too.
    fn exclude(&mut self, sinks: SinkSet) {
        if sinks.is_empty() {
            return;
        }
        self.sinks = self.sinks.without(sinks);
        self.failures.retain_mut(|failed| {
            failed.failure.sinks = failed.failure.sinks.without(sinks);
            !failed.failure.sinks.is_empty()
        });
    }
}

struct RunningChunk {
    parts: mpsc::Receiver<Result<EvaluatedPart, StopReason>>,
    detached: SinkSet,
}

/// The chunks that are being evaluated, oldest first.
pub(crate) struct ParallelEvaluator {
    cx: EvaluatorContext,
    running: VecDeque<RunningChunk>,
    tasks: TaskGroup,
}

impl Drop for ParallelEvaluator {
    fn drop(&mut self) {
        self.tasks.cancel();
    }
}

impl ParallelEvaluator {
    pub(crate) fn new(cx: EvaluatorContext) -> Self {
        Self {
            cx,
            running: VecDeque::new(),
            tasks: TaskGroup::new(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.running.len() >= self.cx.compute.processors().min(CHUNKS_MAX)
    }

    /// Starts evaluating a chunk, or returns it if it has to wait for the earlier ones.
    pub(crate) fn try_start(
        &mut self,
        entries: Vec<BufferEntry>,
        sinks: SinkSet,
    ) -> Result<(), Vec<BufferEntry>> {
        let Some(version) = self.independent_version(&entries, sinks) else {
            return Err(entries);
        };
        let end = entries.last().map_or(0, |entry| entry.seq + 1);
        let mut graph = Box::new(GraphEvaluator::new(self.cx.clone()));
        graph
            .counters
            .reserve(&version.graph, &version.counters, sinks, end);

        let (sender, parts) = mpsc::channel(1);
        let pool = self.cx.compute.clone();
        let cancelled = self.tasks.cancelled().clone();
        self.tasks.spawn("evaluation", async move {
            let evaluation = evaluate_parts(graph, entries, sinks, &pool, &sender);
            if let Some(Err(reason)) = cancelled.run_until_cancelled(evaluation).await {
                // This fails only if the dispatcher has stopped.
                drop(sender.send(Err(reason)).await);
            }
        });
        self.running.push_back(RunningChunk {
            parts,
            detached: SinkSet::default(),
        });
        Ok(())
    }

    /// Returns the graph version of a chunk that can be evaluated alongside others.
    fn independent_version(
        &self,
        entries: &[BufferEntry],
        sinks: SinkSet,
    ) -> Option<&Arc<GraphVersion>> {
        let first = entries.first()?.seq;
        let version = self.cx.versions.for_seq(first)?;
        let last_version = self.cx.versions.for_seq(entries.last()?.seq)?;
        // I13: after a crash, the next one must be attributable to a single message.
        let crash_watch = self.cx.crash_watch.as_ref();
        let is_watched = crash_watch.is_some_and(|watch| watch.covers(first));

        let is_independent = entries.len() >= ENTRIES_MIN
            && !self.is_full()
            && !is_watched
            && sinks == SinkSet::all(self.cx.sinks.len())
            && self.cx.taps.count() == 0
            && Arc::ptr_eq(version, last_version)
            && version.graph.computes()
            && !version.graph.has_ordered_effects()
            && !self.cx.rerouting.may_concern(entries);
        is_independent.then_some(version)
    }

    /// Returns the next result, or `None` if no chunk is being evaluated.
    ///
    /// # Cancel safety
    /// No result is lost if the future is dropped.
    pub(crate) async fn next(&mut self) -> Result<Option<EvaluatedPart>, StopReason> {
        let Some(oldest) = self.running.front_mut() else {
            return Ok(None);
        };
        let mut part = oldest.parts.recv().await.ok_or_else(|| {
            StopReason::failed("an evaluation task died. See stderr for details")
        })??;

        part.exclude(oldest.detached);
        if part.is_last {
            self.running.pop_front();
        }
        Ok(Some(part))
    }

    /// Withholds the running chunks from sinks that now read the buffer on their own.
    pub(crate) fn detach(&mut self, sinks: SinkSet) {
        for chunk in &mut self.running {
            chunk.detached = chunk.detached.union(sinks);
        }
    }
}

/// Evaluates a chunk, in several parts if the steps produce a lot of output.
async fn evaluate_parts(
    mut graph: Box<GraphEvaluator>,
    mut entries: Vec<BufferEntry>,
    sinks: SinkSet,
    pool: &ComputePool,
    parts: &mpsc::Sender<Result<EvaluatedPart, StopReason>>,
) -> Result<(), StopReason> {
    // A workflow with a backlog queues for the processors like any other busy one.
    let mut is_busy = true;
    while !entries.is_empty() {
        // I9: a part is evaluated only once the one before it has been taken.
        let permit = parts.reserve().await.map_err(|_| StopReason::Cancelled)?;
        let evaluation = async move {
            let evaluated = graph.evaluate(entries, sinks).await;
            (graph, evaluated)
        };
        let (returned, evaluated) = pool.run(Box::pin(evaluation), &mut is_busy).await?;
        let (mut chunk, failures) = evaluated?;

        graph = returned;
        entries = std::mem::take(&mut chunk.rest);
        let gaps = std::mem::replace(&mut graph.gaps, RouteGaps::new(chunk.records.len()));
        permit.send(Ok(EvaluatedPart {
            chunk,
            failures,
            gaps,
            sinks,
            is_last: entries.is_empty(),
        }));
    }
    Ok(())
}
