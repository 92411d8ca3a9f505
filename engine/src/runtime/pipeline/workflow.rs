//! A handle to a running workflow.

mod delivered;
mod sinks;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_sdk::{ConnectorError, SourceCommand, SourceReport, Text};
use tokio::time::Instant;

use super::{
    PipelineShared,
    outcome::{DrainOutcome, WorkflowOutcome},
};
use crate::{
    buffer::{
        RingBuffer, WorkflowBuffer, migration::MigrationError, progress::DeliveryProgress,
        remote::record::RemoteBufferRecord, table_store::TableStore,
    },
    dead_letter::{
        DeadLetter, DeadLetterError, DeadLetterQueue, DeadLetterState, NewerRowPolicy,
        coordinator::ReplayCoordinator, ensure_sinks_exist,
    },
    graph::stateful_kind,
    ingest::{idempotency::IdempotencyStatus, ingress::Ingress},
    observe::{
        counters::GraphCounts,
        fault::WorkflowFaults,
        operators::OperatorStatus,
        run_series::RunSeries,
        status::{SinkStatus, SourceStatus, WorkflowRunState, WorkflowRunStatus},
        tap::{LiveTap, TapError},
    },
    plan::{ExecutionPlan, WorkflowPlan},
    primitives::limits::EngineLimits,
    storage::{held, keys},
};

/// A handle to a running workflow.
#[derive(Clone)]
pub struct Workflow {
    shared: Arc<PipelineShared>,
}

impl Workflow {
    pub(crate) fn new(shared: Arc<PipelineShared>) -> Self {
        Self { shared }
    }

    pub(crate) fn replay_coordinator(&self) -> &ReplayCoordinator {
        &self.shared.replay_coordinator
    }

    pub(super) fn table_store(&self) -> &TableStore {
        &self.shared.tables
    }

    pub(crate) fn progress(&self) -> &DeliveryProgress {
        &self.shared.progress
    }

    /// Returns whether a replay would follow newer messages with the same key, because previous
    /// owners are still delivering those.
    pub fn replay_must_wait(&self) -> bool {
        self.passes_on_dead_letters() && self.replay_coordinator().is_deferred()
    }

    /// Returns the workflow's state.
    pub fn state(&self) -> WorkflowRunState {
        self.shared.status.state()
    }

    /// Returns the next message and dead-letter sequence numbers as of the start of this run.
    pub(crate) fn start_seqs(&self) -> (u64, u64) {
        self.shared.start_seqs
    }

    pub(crate) fn limits(&self) -> EngineLimits {
        self.shared.limits
    }

    pub(crate) fn series(&self) -> &RunSeries {
        &self.shared.series
    }

    /// Returns the number of messages read, and delivered to each sink, without table events.
    pub(crate) fn record_counts(&self) -> (u64, Vec<u64>) {
        self.shared.status.record_counts()
    }

    /// Returns the sequence number of the next message.
    pub(crate) fn next_seq(&self) -> u64 {
        self.shared.buffer.bounds().1
    }

    /// Returns the name of the buffer's stream.
    pub(crate) fn stream(&self) -> &Text {
        self.shared.buffer.stream()
    }

    /// Returns whether the sequence numbers of the run with `epoch` refer to this run's buffer.
    pub(crate) fn has_buffer_of(&self, epoch: u64) -> bool {
        let first = keys::first_epoch_of(self.stream()).unwrap_or(self.epoch());
        (first..=self.epoch()).contains(&epoch)
    }

    /// Returns when this run and its counters started, in milliseconds since the Unix epoch.
    pub fn started_ms(&self) -> i64 {
        self.shared.started_ms
    }

    /// Returns the number of active live taps.
    pub(crate) fn taps(&self) -> usize {
        self.shared.taps.count()
    }

    /// Returns the workflow ID.
    pub fn id(&self) -> &Text {
        &self.shared.plan.id
    }

    /// Returns the running plan.
    pub fn plan(&self) -> &WorkflowPlan {
        &self.shared.public_plan
    }

    pub(crate) fn execution_plan(&self) -> &ExecutionPlan {
        &self.shared.plan
    }

    /// Returns the buffer's scope in the log: the workflow ID, unless an orphaned buffer is being
    /// drained.
    pub fn scope(&self) -> &Text {
        &self.shared.scope
    }

    /// Describes the workflow's remote buffer, if it has one. What it holds is known only once the
    /// workflow has ended.
    pub fn remote_buffer(&self) -> Option<RemoteBufferRecord> {
        let sink = self.shared.plan.options.buffer_location.remote_sink()?;
        let mut record = RemoteBufferRecord::in_use(self.shared.buffer.stream(), sink);
        let status = self.status();
        if matches!(
            status.state,
            WorkflowRunState::Stopped | WorkflowRunState::Completed | WorkflowRunState::Failed
        ) {
            record.messages = Some(status.buffered + self.held_messages().iter().sum::<u64>());
            record.dead_letters = status.dead_letters.unwrap_or(0);
        }
        Some(record)
    }

    /// Returns the workflow's current status.
    pub fn status(&self) -> WorkflowRunStatus {
        let PipelineShared {
            plan,
            buffer,
            progress,
            status: reporter,
            dead_letters,
            epoch,
            ingresses,
            ..
        } = &*self.shared;
        for ingress in ingresses {
            ingress.refresh_backpressure();
        }

        // A message moves from the buffer to the dead letters and back. Read in this order, it is
        // counted at least once, so that a status never says wrongly that nothing is pending.
        let (_, earlier_next) = buffer.bounds();
        let marks: Vec<(u64, u64)> = (0..plan.sinks.len())
            .map(|index| {
                let cursor = progress.mark_of(index).next;
                let mut backlog = progress.backlog(index, earlier_next);
                if plan.sinks[index].factory.queue().is_some() {
                    backlog = backlog.min(progress.unsettled(index, earlier_next));
                }
                (cursor, backlog)
            })
            .collect();
        let dead_letters = dead_letters.as_ref().map(DeadLetterQueue::count);
        let (_, next) = buffer.bounds();

        let sink_status = |(index, (cursor, backlog)): (usize, &(u64, u64))| {
            let mut status = SinkStatus {
                id: plan.sinks[index].id.clone(),
                kind: plan.sinks[index].kind,
                next: *cursor,
                backlog: backlog + next.saturating_sub(earlier_next.max(*cursor)),
                ..SinkStatus::default()
            };
            reporter.fill_sink_status(index, &mut status);
            status
        };
        let sinks: Vec<SinkStatus> = marks.iter().enumerate().map(sink_status).collect();
        WorkflowRunStatus {
            id: plan.id.clone(),
            name: plan.name.clone(),
            state: reporter.state(),
            reason: reporter.reason(),
            epoch: *epoch,
            buffered: sinks.iter().map(|sink| sink.backlog).max().unwrap_or(next),
            next,
            source: SourceStatus {
                id: plan.source.id.clone(),
                kind: plan.source.kind,
                newest_ms: buffer.newest_ms(),
                trouble: reporter.source_error(),
            },
            sinks,
            dead_letters,
        }
    }

    /// Returns the number of messages delivered to each sink in this run, in status order. A sink's
    /// `next` differs, because it also advances past dead letters and messages not routed to the
    /// sink.
    pub fn delivered(&self) -> Vec<u64> {
        self.shared.status.delivered()
    }

    /// Returns the [kind](hermod_sdk::ConnectorError::kind_name) of the source's ongoing error, if
    /// it has one and the kind is known.
    pub fn source_error_kind(&self) -> Option<&'static str> {
        self.faults().source?.latest.kind_name()
    }

    /// Returns the ongoing errors of the workflow and its connectors, with their causes.
    pub fn faults(&self) -> WorkflowFaults {
        self.shared.status.faults()
    }

    /// Returns the source's failures in this run, whether or not it has opened again since. No
    /// release promises this.
    #[doc(hidden)]
    pub fn source_failures(&self) -> Option<crate::observe::status::OngoingError> {
        self.shared.status.source_failures()
    }

    /// Returns the [kind](hermod_sdk::ConnectorError::kind_name) of each sink's ongoing error, in
    /// status order. It is `None` if the sink has no error or the kind is unknown.
    pub fn sink_error_kinds(&self) -> Vec<Option<&'static str>> {
        let faults = self.faults().sinks.into_iter();
        faults.map(|fault| fault?.latest.kind_name()).collect()
    }

    /// Returns the epoch of this run. Each run has its own.
    pub fn epoch(&self) -> u64 {
        self.shared.epoch
    }

    /// Returns the step and edge counters for this run.
    pub fn counts(&self) -> GraphCounts {
        let mut counts = self.shared.versions.counts();
        let Some(current) = self.shared.versions.current() else {
            return counts;
        };
        for (step, count) in current.graph.steps().iter().zip(&mut counts.nodes) {
            if let Some(sink) = step.sink {
                (count.errors, count.last_error) = self.shared.status.errors(sink);
            }
        }
        counts
    }

    /// Opens a live tap on an edge, optionally limited to messages whose ID, key or payload
    /// contains a string.
    ///
    /// The workflow never waits for a tap: messages that the tap cannot keep up with are only
    /// counted.
    ///
    /// # Errors
    /// See [`TapError`].
    pub fn tap(&self, edge: &str, contains: Option<&str>) -> Result<LiveTap, TapError> {
        let PipelineShared {
            versions,
            taps,
            stopped,
            ..
        } = &*self.shared;
        if stopped.is_cancelled() {
            return Err(TapError::Ended);
        }
        let current = versions.current();
        let edge_exists =
            current.is_some_and(|current| current.graph.edges().iter().any(|id| **id == *edge));
        if !edge_exists {
            return Err(TapError::NoEdge);
        }
        taps.open(edge, contains)
    }

    /// Returns the source's latest report. Its tables are in [`Self::tables`] instead.
    pub fn source_report(&self) -> SourceReport {
        self.shared.source_mailbox.report()
    }

    pub(crate) fn source_mailbox(&self) -> &crate::ingest::source_mailbox::SourceMailbox {
        &self.shared.source_mailbox
    }

    /// Sends a command to the source and returns once the source has started on it.
    ///
    /// # Errors
    /// Fails if the source rejects the command or is not running.
    pub async fn command_source(&self, command: SourceCommand) -> Result<(), ConnectorError> {
        self.shared.source_mailbox.send_command(command).await
    }

    /// Returns the ingress of the first push source, if there is one.
    pub fn ingress(&self) -> Option<Ingress> {
        self.shared.ingresses.first().cloned()
    }

    /// Returns the state of the workflow's idempotency keys. Returns `None` if it has no push
    /// source, has a ring buffer, or has idempotent ingestion disabled.
    pub fn idempotency(&self) -> Option<IdempotencyStatus> {
        Some(self.shared.idempotency()?.status())
    }

    /// Stores idempotency keys that a former owner [hands over](crate::Engine::hand_over_keys).
    ///
    /// # Errors
    /// Fails if the workflow keeps no keys, or cannot store them now.
    pub async fn adopt_keys(&self, record: &Bytes) -> Result<(), MigrationError> {
        let no_keys = || MigrationError::Source("its owner keeps no idempotency keys".to_owned());
        let store = self.shared.idempotency().ok_or_else(no_keys)?;
        let adopted = store.adopt(record).await;
        adopted.map_err(|error| MigrationError::Source(error.to_string()))
    }

    /// Returns whether the next owner needs this run's open dead letters to keep each key's order.
    /// With a dead-letter sink, it imports them from there.
    pub fn passes_on_dead_letters(&self) -> bool {
        let plan = &self.shared.plan;
        plan.options.prioritizes_dead_letters && plan.options.dead_letter_sink.is_none()
    }

    /// Returns the status of each stateful step, in status order. It is `None` for all other sinks,
    /// and until the step has loaded its state.
    pub fn operators(&self) -> Vec<Option<OperatorStatus>> {
        (0..self.shared.plan.sinks.len())
            .map(|index| self.shared.operator_statuses.get(index))
            .collect()
    }

    /// Returns the number of messages, open windows or unmatched rows that each stateful step holds,
    /// in status order. It is zero for all other sinks.
    pub fn held_messages(&self) -> Vec<u64> {
        let sinks = self.shared.plan.sinks.iter();
        let held = sinks.map(|sink| match &self.shared.buffer {
            WorkflowBuffer::File(file) if stateful_kind(sink.kind).is_some() => {
                held::by_step(file.log(), self.scope(), &sink.id)
            }
            _ => 0,
        });
        held.collect()
    }

    /// Returns the IDs of the sinks that are not stateful steps.
    pub fn connector_sinks(&self) -> Vec<Text> {
        let sinks = self.shared.plan.sinks.iter();
        let connectors = sinks.filter(|sink| stateful_kind(sink.kind).is_none());
        connectors.map(|sink| sink.id.clone()).collect()
    }

    /// Returns one ingress for each push source.
    pub fn ingresses(&self) -> &[Ingress] {
        &self.shared.ingresses
    }

    /// Waits until the workflow has ended.
    pub async fn ended(&self) -> WorkflowOutcome {
        self.shared.stopped.cancelled().await;
        match self.shared.status.state() {
            WorkflowRunState::Completed => WorkflowOutcome::Completed,
            WorkflowRunState::Failed => WorkflowOutcome::Failed {
                error: self.shared.status.reason().unwrap_or_default(),
            },
            _ => WorkflowOutcome::Stopped,
        }
    }

    /// Stops the workflow gracefully: stops ingest, delivers what the sinks accept within
    /// `deadline`, then stores cursors, acknowledges the source and closes connections.
    pub async fn drain(&self, deadline: Duration) -> DrainOutcome {
        self.shared
            .drain
            .send_replace(Some(Instant::now() + deadline));
        self.shared.stopped.cancelled().await;
        DrainOutcome {
            undelivered: self.status().buffered,
        }
    }

    /// Stops the workflow immediately. No acknowledged message is lost, but some may be delivered
    /// twice.
    pub fn abort(&self) {
        self.shared.abort.cancel();
    }

    /// Returns the workflow's dead-letter queue, if the engine has a log.
    pub fn dead_letters(&self) -> Option<DeadLetterQueue> {
        self.shared.dead_letters.clone()
    }

    /// Replays dead letters into the workflow as new messages and returns their count.
    ///
    /// With a file buffer, the message is appended and the dead letter is marked as replayed in one
    /// atomic write. With a ring, it is marked only after the sinks have settled the message, so a
    /// crash in between replays it again.
    ///
    /// # Errors
    /// Returns [`DeadLetterError`], in which case nothing is replayed.
    pub async fn replay(&self, seqs: &[u64]) -> Result<u64, DeadLetterError> {
        let overrides: Vec<_> = seqs.iter().map(|seq| (*seq, None)).collect();
        self.replay_with_payloads(&overrides).await
    }

    /// Like [`Self::replay`], but replays one dead letter with a new payload.
    ///
    /// # Errors
    /// See [`Self::replay`].
    pub async fn replay_as(&self, seq: u64, payload: Bytes) -> Result<u64, DeadLetterError> {
        self.replay_with_payloads(&[(seq, Some(payload))]).await
    }

    /// Like [`Self::replay`], but replaces each payload for which a new one is given.
    ///
    /// # Errors
    /// See [`Self::replay`].
    pub async fn replay_with_payloads(
        &self,
        overrides: &[(u64, Option<Bytes>)],
    ) -> Result<u64, DeadLetterError> {
        self.replay_with_policy(overrides, NewerRowPolicy::Keep)
            .await
    }

    /// Like [`Self::replay_with_payloads`], but says what happens to newer rows.
    ///
    /// # Errors
    /// See [`Self::replay`].
    pub async fn replay_with_policy(
        &self,
        overrides: &[(u64, Option<Bytes>)],
        policy: NewerRowPolicy,
    ) -> Result<u64, DeadLetterError> {
        let PipelineShared {
            dead_letters,
            buffer,
            plan,
            ..
        } = &*self.shared;
        let Some(dead_letters) = dead_letters else {
            return Err(DeadLetterError::NeedsRunning {
                workflow: plan.id.to_string(),
            });
        };
        let _guard = dead_letters.lock_updates().await;
        let replayable = dead_letters.replayable_with_payloads(overrides, policy)?;
        ensure_sinks_exist(&replayable, |id| {
            plan.sinks.iter().any(|sink| *sink.id == *id)
        })?;
        match buffer {
            WorkflowBuffer::File(_) => {
                let replay_buffer = dead_letters.active_buffer()?;
                dead_letters
                    .replay_into(&replay_buffer, &replayable)
                    .await?;
            }
            WorkflowBuffer::Ring(ring) => {
                for dead_letter in &replayable {
                    self.replay_through_ring(ring, dead_letters, dead_letter)
                        .await?;
                }
            }
        }
        Ok(replayable.len() as u64)
    }

    /// Pushes a dead letter into a ring and marks it as replayed once every sink has settled it.
    async fn replay_through_ring(
        &self,
        ring: &RingBuffer,
        dead_letters: &DeadLetterQueue,
        dead_letter: &DeadLetter,
    ) -> Result<(), DeadLetterError> {
        let (message, replay) = dead_letter.to_replay();
        let next = ring.push(vec![message], Some(&replay)).await;
        dead_letters.key_queues().on_replayed(dead_letter, next - 1);
        tokio::select! {
            () = self.shared.progress.wait_until_passed(next) => {}
            () = self.shared.stopped.cancelled() => {
                let workflow = self.shared.plan.id.to_string();
                return Err(DeadLetterError::NeedsRunning { workflow });
            }
        }
        let dead_letter = std::slice::from_ref(dead_letter);
        Ok(dead_letters
            .mark(dead_letter, DeadLetterState::Replayed)
            .await?)
    }
}
