//! Persists sink cursors and trims the messages that all sinks have passed.

mod handover;

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use hermod_sdk::{ErrorCause, Position, Text};
use hermod_wal::{Batch, Seq, StreamId};
use tokio::sync::{Mutex, watch};

use super::{
    WorkflowBuffer,
    intents::SinkIntents,
    outcomes::LedgerUpdate,
    ownership::PositionReplica,
    progress::{DeliveryProgress, ProgressSnapshot},
    retention::BufferRetention,
    table_store::TableStore,
};
use crate::{
    observe::{fault::Fault, status::WorkflowStatusReporter},
    plan::{AcknowledgmentLevel, ExecutionPlan},
    primitives::stop::StopReason,
    storage::{
        cursor::StoredCursor,
        keys,
        log::{DataLog, LogError},
        source_position,
    },
};

pub(crate) use handover::HandoverTerms;

/// Cursor updates within this interval are written together.
const COALESCE_INTERVAL: Duration = Duration::from_millis(25);

/// Interval between checks for retained messages that have expired.
const RETENTION_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a ring's last position waits for the store, which must first have the commits that it covers.
const LAST_POSITION_TIMEOUT: Duration = Duration::from_secs(5);

/// Persists sink cursors and the source position as delivery progresses.
pub(crate) struct Checkpointer {
    log: Option<DataLog>,
    workflow: Text,
    status: WorkflowStatusReporter,
    /// Without it, a handover holds all keys.
    handover: Option<HandoverTerms>,
    scope: Text,
    level: AcknowledgmentLevel,
    epoch: u64,
    sinks: Arc<[Text]>,
    /// The most bytes in a register of settled ranges.
    settled_bytes: usize,
    buffer: WorkflowBuffer,
    /// Retention policy for delivered messages.
    retention: Option<Arc<BufferRetention>>,
    /// Register for the source position, if the buffer does not store it with the data.
    position_key: Option<String>,
    progress: Arc<DeliveryProgress>,
    tables: Arc<TableStore>,
    intents: SinkIntents,
    replica: Option<Arc<dyn PositionReplica>>,
    /// Whether positions are acknowledged to the source only at savepoints.
    awaits_savepoints: bool,
    /// Source position at the start of this run.
    start_position: Option<Position>,
    /// Latest position that satisfies the workflow's acknowledgment level on this node.
    local_point: watch::Sender<Option<ResumePoint>>,
    /// Latest position replicated to the metadata store.
    replicated_point: Mutex<Option<ResumePoint>>,
    /// Position that is safe to acknowledge to a re-readable source.
    pub(crate) safe_position: watch::Sender<Option<Position>>,
    last_checkpoint: Mutex<LastCheckpoint>,
}

/// The run that a [`Checkpointer`] records.
pub(crate) struct CheckpointSetup<'a> {
    pub(crate) log: Option<DataLog>,
    pub(crate) plan: &'a ExecutionPlan,
    pub(crate) status: WorkflowStatusReporter,
    pub(crate) handover: Option<HandoverTerms>,
    pub(crate) scope: Text,
    pub(crate) epoch: u64,
    pub(crate) settled_bytes: usize,
    pub(crate) buffer: WorkflowBuffer,
    /// Register for the source position, if the buffer does not store it with the data.
    pub(crate) position_key: Option<String>,
    pub(crate) progress: &'a Arc<DeliveryProgress>,
    pub(crate) tables: Arc<TableStore>,
    pub(crate) intents: SinkIntents,
    pub(crate) replica: Option<Arc<dyn PositionReplica>>,
    /// Whether the workflow creates savepoints when it has a replica.
    pub(crate) supports_savepoints: bool,
    /// Source position at the start of this run.
    pub(crate) start_position: Option<Position>,
}

/// The point from which another node resumes after a takeover.
#[derive(Clone, Debug, PartialEq)]
struct ResumePoint {
    position: Position,
    /// Operator state at this position, encoded as in a savepoint.
    operator_state: Option<Bytes>,
}

/// The most recently written checkpoint.
#[derive(Default)]
struct LastCheckpoint {
    cursors: Vec<u64>,
    trims: HashMap<StreamId, u64>,
    parked_keys: Vec<Option<BTreeSet<u64>>>,
    position: Option<Position>,
    /// First sequence number retained in the buffer.
    first_retained: u64,
    /// Changes to the outcome ledger since then.
    outcomes: LedgerUpdate,
}

impl Checkpointer {
    pub(crate) fn new(setup: CheckpointSetup<'_>) -> Self {
        let CheckpointSetup {
            log,
            plan,
            status,
            handover,
            scope,
            epoch,
            settled_bytes,
            buffer,
            position_key,
            progress,
            tables,
            intents,
            replica,
            supports_savepoints,
            start_position,
        } = setup;
        progress.set_blocked(replica.is_some());
        let awaits_savepoints = replica.is_some() && supports_savepoints;
        Self {
            log,
            workflow: plan.id.clone(),
            status,
            handover,
            scope,
            level: plan.acknowledge,
            epoch,
            settled_bytes,
            sinks: plan.sinks.iter().map(|sink| sink.id.clone()).collect(),
            retention: BufferRetention::new(plan, &buffer).map(Arc::new),
            buffer,
            position_key,
            progress: progress.clone(),
            tables,
            intents,
            replica,
            awaits_savepoints,
            start_position,
            local_point: watch::Sender::new(None),
            replicated_point: Mutex::default(),
            safe_position: watch::Sender::new(None),
            last_checkpoint: Mutex::default(),
        }
    }

    /// Writes a checkpoint whenever a cursor advances, until canceled.
    pub(crate) async fn run(&self) -> Result<(), StopReason> {
        let mut is_reported = false;
        loop {
            tokio::select! {
                () = self.progress.wait_for_move() => tokio::time::sleep(COALESCE_INTERVAL).await,
                () = tokio::time::sleep(RETENTION_CHECK_INTERVAL), if self.retention.is_some() => {}
            }
            match self.write().await {
                Ok(()) => {
                    if std::mem::take(&mut is_reported) {
                        self.status.set_passing_reason(None);
                    }
                }
                Err(StopReason::Full { error }) => {
                    // I8: a stale cursor loses no data; it is written once disk space is available.
                    tracing::warn!(workflow = %self.workflow, %error, "cannot store sink cursors; retrying");
                    let text = format!("cannot store sink cursors: {error}");
                    let fault = Fault::new(ErrorCause::NoSpace, text);
                    self.status.set_passing_reason(Some(fault));
                    is_reported = true;

                    tokio::time::sleep(Duration::from_secs(1)).await;
                    self.progress.notify_moved();
                }
                Err(reason) => return Err(reason),
            }
        }
    }

    /// Writes any changes and waits until they are durable.
    pub(crate) async fn write(&self) -> Result<(), StopReason> {
        self.write_with(None).await
    }

    /// Like [`Self::write`], for a run that must end even if the store is away.
    pub(crate) async fn write_last(&self) -> Result<(), StopReason> {
        if self.position_key.is_some() {
            let save = self.tables.save_commits_for_position();
            let Ok(saved) = tokio::time::timeout(LAST_POSITION_TIMEOUT, save).await else {
                tracing::warn!(
                    workflow = %self.workflow,
                    "cannot store the source's last position in time, so the next run reads some messages again"
                );
                return Ok(());
            };
            saved?;
        }
        self.write().await
    }

    /// Like [`Self::write`], and appends a record to a stream in the same atomic write.
    pub(crate) async fn write_with(
        &self,
        record: Option<(StreamId, &[u8])>,
    ) -> Result<(), StopReason> {
        let mut last_checkpoint = self.last_checkpoint.lock().await;
        // The low mark comes first, so that the source is never acknowledged past a stored cursor.
        let low_mark = self.progress.low();
        if self.position_key.is_some() && low_mark.position != last_checkpoint.position {
            self.tables.save_commits_for_position().await?;
        }
        let snapshot = self.changes_since(&last_checkpoint);
        let lowest_cursor = snapshot.cursors.iter().copied().min().unwrap_or(0);
        let first_retained = match &self.retention {
            Some(retention) => {
                retention
                    .first_retained(lowest_cursor, self.progress.first_lost())
                    .await
            }
            None => lowest_cursor,
        };
        if let Some(log) = &self.log {
            self.check_epoch(log)?;

            let changed = match &self.buffer {
                WorkflowBuffer::File(file) => {
                    self.progress.outcomes().collect_changes(
                        log.log(),
                        &self.scope,
                        file.name(),
                        &snapshot.cursors,
                        first_retained,
                        &mut last_checkpoint.outcomes,
                    );
                    snapshot.cursors != last_checkpoint.cursors
                        || !snapshot.trims.is_empty()
                        || !snapshot.registers.is_empty()
                        || !last_checkpoint.outcomes.is_empty()
                        || first_retained != last_checkpoint.first_retained
                }
                WorkflowBuffer::Ring(_) => {
                    self.position_key.is_some() && low_mark.position != last_checkpoint.position
                }
            };
            if changed || record.is_some() {
                let written = log.append(|| {
                    let mut batch =
                        self.build_batch(&snapshot, first_retained, &last_checkpoint, &low_mark);
                    if let Some((stream, record)) = record {
                        batch.append(stream, record);
                    }
                    batch
                });
                written.await.map_err(write_failure)?;
            }
        }
        // I2: a position is acknowledged to the source only after our copy is durable.
        if self.level == AcknowledgmentLevel::Delivered
            && low_mark.position.is_some()
            && !self.awaits_savepoints
        {
            self.record_position(low_mark.position.as_ref());
        }
        last_checkpoint.cursors = snapshot.cursors;
        last_checkpoint.parked_keys = snapshot.parked_keys;
        last_checkpoint.trims.extend(snapshot.trims);
        last_checkpoint.position = low_mark.position;
        last_checkpoint.first_retained = first_retained;
        last_checkpoint.outcomes.mark_written();
        self.intents.trim(&last_checkpoint.cursors).await;
        Ok(())
    }

    /// Returns up to where `keep` lets finished messages go, if all below `end` were finished.
    pub(super) async fn end_of_unretained(&self, end: u64) -> u64 {
        match &self.retention {
            Some(retention) => {
                retention
                    .first_retained_at(end, self.progress.first_lost())
                    .await
            }
            None => end,
        }
    }

    /// Records a position that arrived without messages, after all sequence numbers below `next`.
    pub(crate) fn record_idle_position(&self, next: u64, position: &Position) {
        self.progress.record_position(next, position);
    }

    /// Records that a position satisfies the workflow's acknowledgment level on this node.
    pub(crate) fn record_position(&self, position: Option<&Position>) {
        if self.replica.is_some() {
            let point = position.map(|position| ResumePoint {
                position: position.clone(),
                operator_state: None,
            });
            send_if_changed(&self.local_point, point);
        } else {
            send_if_changed(&self.safe_position, position.cloned());
        }
    }

    /// Like [`Self::record_position`], but also records the operator state at that position.
    pub(crate) fn record_position_with_state(&self, position: Position, operator_state: Bytes) {
        let point = ResumePoint {
            position,
            operator_state: Some(operator_state),
        };
        send_if_changed(&self.local_point, Some(point));
    }

    /// Returns whether positions are acknowledged to the source only at savepoints.
    pub(crate) fn awaits_savepoints(&self) -> bool {
        self.awaits_savepoints
    }

    /// Returns whether a position must be replicated off this node before it is acknowledged to the
    /// source.
    pub(crate) fn is_replicated(&self) -> bool {
        self.replica.is_some()
    }

    /// Returns whether an earlier run has read the source to its end.
    pub(crate) fn has_source_ended(&self) -> bool {
        self.replica
            .as_ref()
            .is_some_and(|replica| replica.has_source_ended())
    }

    /// Coordinates with the metadata store until canceled: lets the sinks start once previous
    /// owners have finished (I4), and replicates positions for the next owner.
    pub(crate) async fn replicate(&self) -> Result<(), StopReason> {
        let unblock = async {
            if let Some(replica) = &self.replica {
                self.wait_for_previous_owners(&**replica).await;
            }
            Ok(())
        };
        tokio::try_join!(biased; self.replicate_positions(), unblock).map(drop)
    }

    /// Replicates positions as they advance.
    async fn replicate_positions(&self) -> Result<(), StopReason> {
        let mut local_point = self.local_point.subscribe();
        // The sender lives as long as `self`.
        while local_point.changed().await.is_ok() {
            let point = local_point.borrow_and_update().clone();
            self.replicate_one(point).await?;
        }
        Ok(())
    }

    /// Replicates the latest position unless the store already has it.
    pub(crate) async fn replicate_last(&self) -> Result<(), StopReason> {
        let point = self.local_point.borrow().clone();
        if point == *self.replicated_point.lock().await {
            return Ok(());
        }
        self.replicate_one(point).await
    }

    async fn replicate_one(&self, point: Option<ResumePoint>) -> Result<(), StopReason> {
        let (Some(replica), Some(point)) = (&self.replica, point) else {
            return Ok(());
        };
        self.tables.save_commits_for_position().await?;

        // Source partitions that have produced nothing in this run keep their starting position.
        let mut merged = self.start_position.clone();
        source_position::merge(&mut merged, &point.position);
        let merged = merged.as_ref().unwrap_or(&point.position);
        let result = match &point.operator_state {
            Some(operator_state) => replica.keep_with(merged, operator_state).await,
            None => replica.keep(merged).await,
        };
        result.map_err(|error| StopReason::failed(error.to_string()))?;
        // I2: after a takeover, the source is never ahead of the store.
        self.safe_position
            .send_replace(Some(point.position.clone()));
        *self.replicated_point.lock().await = Some(point);
        Ok(())
    }

    /// Returns the cursors, with the registers and trims that the log lacks.
    fn changes_since(&self, last: &LastCheckpoint) -> ProgressSnapshot {
        let mut snapshot = self
            .progress
            .snapshot(&self.scope, &self.sinks, |settled, cursor| {
                settled.encode(self.buffer.stream(), self.epoch, cursor, self.settled_bytes)
            });

        snapshot
            .trims
            .retain(|stream, first| last.trims.get(stream) != Some(first));
        if let WorkflowBuffer::File(file) = &self.buffer {
            snapshot
                .registers
                .retain(|(name, value)| file.log().register(name).as_deref() != value.as_deref());
        }
        snapshot
    }

    fn build_batch(
        &self,
        snapshot: &ProgressSnapshot,
        first_retained: u64,
        last_checkpoint: &LastCheckpoint,
        low_mark: &super::progress::ProgressMark,
    ) -> Batch {
        let mut batch = Batch::new();
        match &self.buffer {
            WorkflowBuffer::File(file) => {
                for (index, (sink, next)) in self.sinks.iter().zip(&snapshot.cursors).enumerate() {
                    if last_checkpoint.cursors.get(index) != Some(next) {
                        let stream = file.name().clone();
                        let cursor = StoredCursor {
                            next: *next,
                            epoch: self.epoch,
                            stream,
                        };
                        batch.set(&keys::cursor(&self.scope, sink), &cursor.to_bytes());
                    }
                }
                for (stream, first) in &snapshot.trims {
                    batch.trim(*stream, Seq(*first));
                }
                for (name, value) in &snapshot.registers {
                    if let Some(value) = value {
                        batch.set(name, value);
                    } else {
                        batch.unset(name);
                    }
                }
                last_checkpoint.outcomes.add_to(&mut batch);
                batch.trim(file.stream_id(), Seq(first_retained));
            }
            WorkflowBuffer::Ring(_) => {
                if let (Some(key), Some(position)) = (&self.position_key, &low_mark.position) {
                    source_position::put(&mut batch, key, position);
                }
            }
        }
        // I8: cursors may use the reserved disk space.
        batch.reserved();
        batch
    }

    /// I5: cursors are written only under the latest epoch.
    pub(crate) fn check_epoch(&self, log: &DataLog) -> Result<(), StopReason> {
        let latest = crate::storage::epoch::latest(log.log(), &self.scope);
        if latest == self.epoch {
            return Ok(());
        }
        let epoch = self.epoch;
        Err(StopReason::failed(format!(
            "fenced by a newer owner with epoch {latest}; this node has epoch {epoch}"
        )))
    }
}

/// Tells a full log, which may have space again later, from one that has failed.
pub(crate) fn write_failure(error: LogError) -> StopReason {
    match error {
        full @ LogError::Full(_) => StopReason::Full {
            error: full.to_string(),
        },
        failed @ LogError::Failed(_) => StopReason::failed(failed.to_string()),
    }
}

fn send_if_changed<T: PartialEq>(sender: &watch::Sender<Option<T>>, value: Option<T>) {
    sender.send_if_modified(|current| {
        let is_changed = *current != value;
        if is_changed {
            *current = value;
        }
        is_changed
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_round_trip() {
        let cursor = StoredCursor {
            next: 7,
            epoch: 9,
            stream: "buf/w/1".into(),
        };
        assert_eq!(
            StoredCursor::from_bytes(&cursor.to_bytes().into()),
            Some(cursor)
        );
        assert_eq!(
            StoredCursor::from_bytes(&Bytes::from_static(b"short")),
            None
        );
    }
}
