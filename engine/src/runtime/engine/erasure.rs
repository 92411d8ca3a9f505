//! Trims what has become obsolete from an engine's logs, so that their files can be erased (I15).
//!
//! It works from the stored data, and so reaches workflows that are stopped, have failed, run on
//! another node or were deleted.

mod stopped_state;

use std::{
    collections::{HashMap, HashSet},
    error::Error,
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use hermod_sdk::Text;
use hermod_wal::{Batch, Log, LogStreamInfo, Seq};
use serde_json::{Map, Value};
use tokio::{
    task::{JoinError, spawn_blocking},
    time::{Instant, sleep, timeout_at},
};

use super::{Engine, dead_letter_compaction::workflows_with_dead_letters};
use crate::{
    buffer::{
        orphaned::{self, BufferBacklog},
        retention,
    },
    dead_letter::{DeadLetterError, DeadLetterQueue},
    primitives::clock,
    runtime::{cluster_log::ClusterLog, pipeline::PipelineShared},
    state::StateReadError,
    storage::{
        kept, keys,
        log::{DataLog, LogError},
    },
    validation::retention::period_ms_of,
};
use stopped_state::RewrittenState;

/// Interval between checks of whether the running operators have rewritten their state.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Looks up saved workflows, whose `keep` may have been edited since they last ran.
#[async_trait]
pub trait WorkflowDefinitions: Send + Sync {
    /// Returns a workflow's document, or `None` if there is no workflow with that ID.
    async fn find(
        &self,
        workflow: &str,
    ) -> Result<Option<Map<String, Value>>, Box<dyn Error + Send + Sync>>;
}

/// Trims expired retained messages, closed dead letters and operators' former state, however little
/// space that frees. The work is done in *rounds*, each of which may take several attempts.
pub struct ErasureTrimmer {
    engine: Engine,
    definitions: Option<Arc<dyn WorkflowDefinitions>>,
    round_ms: i64,
    previous_round_ms: i64,
    /// The dead-letter queues that this round has finished, by workflow and whether they are replicated.
    swept: HashSet<(String, bool)>,
    /// The state of stopped operators, by the name of its stream.
    rewritten: HashMap<String, RewrittenState>,
}

/// Why something obsolete is still in a log.
#[derive(Debug, thiserror::Error)]
enum TrimError {
    #[error("cannot read the workflow's `keep`: {0}")]
    Definition(Box<dyn Error + Send + Sync>),
    #[error("the workflow's data is being moved to the cluster buffer")]
    Exporting,
    #[error("a run of the workflow has changed the state of an operator meanwhile")]
    Started,
    #[error("a member of the cluster is too old for the removal of closed dead letters")]
    OlderMember,
    #[error("the removal of closed dead letters is unfinished, or waits for a replay or for space")]
    DeadLettersBusy,
    #[error("cannot remove closed dead letters: {0}")]
    DeadLetters(#[from] DeadLetterError),
    #[error("there is too little space to write an operator's state anew")]
    NoSpace,
    #[error("cannot read an operator's state: {0}")]
    State(#[from] StateReadError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Task(#[from] JoinError),
}

/// The node's own log, or a replicated one that it may write to.
struct WritableLog {
    log: DataLog,
    cluster: Option<ClusterLog>,
}

impl WritableLog {
    /// A workflow that is still being imported is incomplete.
    fn holds(&self, workflow: &str) -> bool {
        self.cluster
            .as_ref()
            .is_none_or(|cluster| cluster.holds(workflow))
    }
}

impl ErasureTrimmer {
    /// Without `definitions`, each workflow has the `keep` of its last run.
    pub fn new(engine: Engine, definitions: Option<Arc<dyn WorkflowDefinitions>>) -> Self {
        Self {
            engine,
            definitions,
            round_ms: 0,
            previous_round_ms: 0,
            swept: HashSet::new(),
            rewritten: HashMap::new(),
        }
    }

    /// Begins a round, and returns its time in milliseconds since the Unix epoch. Must be called
    /// within a Tokio runtime.
    pub fn begin_round(&mut self) -> i64 {
        self.previous_round_ms = std::mem::replace(&mut self.round_ms, clock::now_ms());
        self.swept.clear();
        self.engine.inner.resources.rewrites.request(self.round_ms);
        self.engine.start_dead_letter_compaction();
        self.round_ms
    }

    /// Works on the round, and returns the time up to which everything obsolete is trimmed. That is
    /// the round's own once it is complete, and `None` after a failure, which is logged.
    ///
    /// Large dead-letter queues and running operators are awaited until `deadline`. They continue in
    /// the background.
    pub async fn trim(&mut self, deadline: Instant) -> Option<i64> {
        let mut is_complete = true;
        // I13: one workflow does not keep the others from being erased.
        let mut report = |workflow: &str, result: Result<(), TrimError>| {
            if let Err(error) = result {
                tracing::warn!(workflow, %error, "erasure is incomplete; will retry");
                is_complete = false;
            }
        };

        let mut running_states = Vec::new();
        let mut stopped_states = HashSet::new();
        for log in self.writable_logs() {
            for buffer in orphaned::backlogs(log.log.log()) {
                if log.holds(&buffer.workflow) {
                    report(&buffer.workflow, self.trim_retained(&log, &buffer).await);
                }
            }
            for workflow in workflows_with_dead_letters(log.log.log()) {
                if log.holds(&workflow) {
                    report(&workflow, self.sweep(&log, &workflow, deadline).await);
                }
            }
            for (scope, stream) in state_streams(&log) {
                if is_in_use(&self.engine.running(), log.log.log(), &scope) {
                    running_states.push(stream.name);
                } else {
                    report(&scope, self.rewrite_stopped(&log, &stream).await);
                    stopped_states.insert(stream.name);
                }
            }
        }

        self.rewritten
            .retain(|stream, _| stopped_states.contains(stream));
        let rewritten_ms = self.wait_for_operators(&running_states, deadline).await;
        is_complete.then_some(rewritten_ms)
    }

    fn writable_logs(&self) -> Vec<WritableLog> {
        let own = self
            .engine
            .log()
            .map(|log| WritableLog { log, cluster: None });
        let replicated = self
            .engine
            .cluster_logs()
            .into_iter()
            .map(|cluster| WritableLog {
                log: cluster.log.clone(),
                cluster: Some(cluster),
            });
        own.into_iter().chain(replicated).collect()
    }

    /// Trims the delivered messages that `keep` no longer retains.
    async fn trim_retained(
        &self,
        log: &WritableLog,
        buffer: &BufferBacklog,
    ) -> Result<(), TrimError> {
        let wal = log.log.log().clone();
        let Some(stream) = wal.find_stream(&buffer.stream) else {
            return Ok(());
        };
        let first = wal.bounds(stream).map_or(u64::MAX, |bounds| bounds.first.0);
        let mut passed = kept::streams(&wal, &buffer.stream);
        passed.retain(|kept| kept.first < kept.next);
        if buffer.cursor >= first
            && !passed.is_empty()
            && !is_in_use(&self.engine.running(), &wal, &buffer.scope)
        {
            self.ensure_not_exporting(&buffer.workflow)?;
            // A run that starts meanwhile knows of these streams, so they are only emptied.
            let trim = |batch: &mut Batch| passed.iter().for_each(|it| batch.trim(it.id, it.next));
            log.log.write_reserved(trim).await?;
        }

        // I3: this ends before the first message that any sink still needs.
        let delivered = first..buffer.cursor;
        if delivered.is_empty() {
            return Ok(());
        }
        let Some(period_ms) = self.retention_period_ms(&wal, buffer).await? else {
            return Ok(());
        };

        let first_retained =
            spawn_blocking(move || retention::first_unexpired(&wal, stream, delivered, period_ms))
                .await?;
        if first_retained > first {
            self.ensure_not_exporting(&buffer.workflow)?;
            log.log
                .write_reserved(|batch| {
                    // I17: a sink that has gone back in time may have moved its cursor back meanwhile.
                    let cursor = orphaned::backlog(log.log.log(), &buffer.scope)
                        .filter(|current| current.stream == buffer.stream)
                        .map_or(0, |current| current.cursor);
                    batch.trim(stream, Seq(first_retained.min(cursor)));
                })
                .await?;
        }
        Ok(())
    }

    /// Returns how long a buffer retains delivered messages, or `None` if that is unknown, because
    /// only an earlier release has run the workflow.
    async fn retention_period_ms(
        &self,
        log: &Log,
        buffer: &BufferBacklog,
    ) -> Result<Option<u64>, TrimError> {
        let stored = retention::stored_period_ms(log, &buffer.scope);
        if !buffer.is_orphaned() && is_in_use(&self.engine.running(), log, &buffer.scope) {
            return Ok(stored.or(Some(0)));
        }
        let Some(definitions) = &self.definitions else {
            return Ok(stored);
        };

        let found = definitions.find(&buffer.workflow).await;
        if let Some(document) = found.map_err(TrimError::Definition)? {
            return Ok(period_ms_of(&document).or(stored));
        }
        // I6: only a tombstone proves that a workflow was deleted.
        let tombstones = self.engine.inner.applied_tombstones.lock().await;
        let is_deleted = tombstones.contains_key(buffer.workflow.as_str());
        Ok(stored.or(is_deleted.then_some(0)))
    }

    fn dead_letters(&self, log: &WritableLog, workflow: &str) -> Option<DeadLetterQueue> {
        match &log.cluster {
            Some(cluster) => cluster.dead_letters(workflow),
            None => self.engine.local_dead_letters(workflow),
        }
    }

    /// Removes a workflow's closed dead letters.
    async fn sweep(
        &mut self,
        log: &WritableLog,
        workflow: &str,
        deadline: Instant,
    ) -> Result<(), TrimError> {
        let key = (workflow.to_owned(), log.cluster.is_some());
        let queue = self.dead_letters(log, workflow);
        let Some(queue) = queue.filter(|_| !self.swept.contains(&key)) else {
            return Ok(());
        };

        let queue = queue.for_erasure();
        while queue.stores_closed() && queue.needs_compaction() {
            if !self.engine.may_compact_dead_letters() {
                return Err(TrimError::OlderMember);
            }
            // Steps bypass backpressure, so let the log reclaim what they have trimmed.
            let may_continue = queue.compact_step().await?
                && Instant::now() < deadline
                && timeout_at(deadline, queue.wait_for_log_capacity())
                    .await
                    .is_ok();
            if !may_continue && queue.stores_closed() {
                return Err(TrimError::DeadLettersBusy);
            }
        }
        self.swept.insert(key);
        Ok(())
    }

    /// Returns the time of the latest request that all of these state streams have met.
    async fn wait_for_operators(&self, streams: &[String], deadline: Instant) -> i64 {
        let rewrites = &self.engine.inner.resources.rewrites;
        rewrites.retain(streams);
        let oldest = || {
            streams
                .iter()
                .map(|stream| (rewrites.finished_ms(stream), stream))
                .min()
                .filter(|(finished_ms, _)| *finished_ms < self.round_ms)
        };
        while oldest().is_some() && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }

        let Some((finished_ms, stream)) = oldest() else {
            return self.round_ms;
        };
        if finished_ms < self.previous_round_ms {
            tracing::warn!(
                stream,
                "erasure is waiting for an operator to write its state anew, which it does while it runs and has free space"
            );
        }
        finished_ms
    }

    /// A change would make the migration start over, and a long one might then never finish.
    fn ensure_not_exporting(&self, workflow: &str) -> Result<(), TrimError> {
        if self.engine.is_exporting(workflow) {
            return Err(TrimError::Exporting);
        }
        Ok(())
    }
}

/// Returns the streams that have operator state, each with its scope.
fn state_streams(log: &WritableLog) -> Vec<(String, LogStreamInfo)> {
    let streams = log.log.log().streams().into_iter();
    streams
        .filter(|stream| stream.first < stream.next)
        .filter_map(|stream| {
            let (scope, _) = keys::operator_of(&stream.name)?;
            Some((scope.to_owned(), stream))
        })
        .filter(|(scope, _)| log.holds(scope))
        .collect()
}

/// Returns whether a scope's data in this log belongs to a run that has not ended.
fn is_in_use(running: &HashMap<Text, Arc<PipelineShared>>, log: &Log, scope: &str) -> bool {
    running.get(scope).is_some_and(|run| {
        !run.stopped.is_cancelled()
            && orphaned::stream_of(log, scope)
                .is_some_and(|(name, _)| **run.buffer.stream() == *name)
    })
}
