//! The source that takes a snapshot and then streams changes.

mod startup;

use std::{collections::VecDeque, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{
    ConnectorError, ErrorKind, Message, Position, ReadLimit, ReadOutcome, Source, SourceBatch,
    SourceCommand, SourceGauge, SourceReport, TableEvent, TableNotice, Text,
};
use tokio::{
    sync::{
        mpsc::{Sender, UnboundedSender},
        watch,
    },
    task::JoinSet,
    time::timeout,
};

use crate::source::{
    PostgresCdcPosition,
    catalog::{PgCatalog, tables},
    client::connect::PgCdcEndpoint,
    error::tables_changed,
    output::PgCdcBatchResult,
    position::{
        PgCdcOffset,
        pages::PositionPager,
        pending::{self, PendingSnapshotTables},
    },
    progress::ReplicationProgress,
    publication::{
        self,
        guard::{GuardStatus, LISTED_TABLES_MAX},
    },
    queue::ByteQueueReceiver,
    schema::status::TableStatuses,
    scope::CaptureScope,
    snapshot::{blocks, repair::RowRepair},
    stream::slot_monitor::RetainedWal,
};

/// Timeout for a graceful shutdown of the replication stream.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a command waits for the check of the server's history. Another node waits 5 s for its answer.
const HISTORY_WAIT: Duration = Duration::from_secs(3);

/// Captures changes from PostgreSQL tables through logical replication.
pub(crate) struct PgChangeSource {
    batches: ByteQueueReceiver<PgCdcBatchResult>,
    ready: PositionedMessages<PgCdcOffset>,
    base: Arc<PostgresCdcPosition>,
    progress: Arc<ReplicationProgress>,
    /// The offset after the last read.
    offset: PgCdcOffset,
    statuses: Arc<TableStatuses>,
    scope: Arc<CaptureScope>,
    repairs: Sender<RowRepair>,
    commands: UnboundedSender<PendingSnapshotTables>,
    /// Snapshot requests received during the initial snapshot. The decoder handles them only
    /// afterward, so they are added to positions here.
    deferred_snapshots: PendingSnapshotTables,
    /// Number of snapshot requests so far, and the tables of those that no position reflects yet.
    requests: u64,
    requested: PendingSnapshotTables,
    /// The error that is blocking incremental snapshots, if any.
    snapshot_error: watch::Receiver<Option<String>>,
    generation: u64,
    pub(super) pager: PositionPager,
    position_per_message: bool,
    allows_blocks: bool,
    endpoint: PgCdcEndpoint,
    publication: String,
    /// Tables that were added to the publication later, until a position that includes them is
    /// stored.
    unconfirmed: Option<UnconfirmedTables>,
    retained: watch::Receiver<RetainedWal>,
    /// Describes which configured tables are not captured, and why.
    warning: Option<String>,
    guard: watch::Sender<GuardStatus>,
    /// Both task sets are aborted when the source is dropped.
    tasks: JoinSet<()>,
    monitors: JoinSet<()>,
}

/// Tables that were added to the publication and are not yet recorded in a stored position.
struct UnconfirmedTables {
    tables: Vec<u32>,
    /// The first offset whose position includes them.
    included_from: Option<PgCdcOffset>,
}

impl UnconfirmedTables {
    /// Returns whether a position includes all the tables. The first position emitted after they
    /// are queued does; later ones omit the tables that have completed.
    fn is_included_in(&self, cdc_position: &PostgresCdcPosition) -> bool {
        let pending = pending::decode(&cdc_position.waiting);
        let mut tables = self.tables.iter();
        tables.all(|table| {
            pending.contains_key(table)
                || cdc_position.again.iter().any(|state| state.table == *table)
        })
    }

    /// Returns whether a stored position accounts for the tables. An older position may have the
    /// same offset.
    fn is_confirmed_by(&self, cdc_position: &PostgresCdcPosition) -> bool {
        let included_from = self.included_from;
        included_from.is_some_and(|included_from| {
            cdc_position.offset() > included_from || self.is_included_in(cdc_position)
        })
    }
}

/// The result of one read.
pub(crate) enum PgCdcReadResult {
    /// Messages, and the position after them.
    Messages(Vec<Message>, PostgresCdcPosition),
    /// An idle position, without messages.
    Idle(PostgresCdcPosition),
}

impl PgChangeSource {
    /// Returns the WAL retained for the slot, as of the last check.
    fn retained(&self) -> RetainedWal {
        *self.retained.borrow()
    }

    /// Waits for messages or an idle position.
    ///
    /// # Cancel safety
    /// Dropping the future loses no data.
    pub(crate) async fn next_batch(
        &mut self,
        limit: ReadLimit,
    ) -> Result<PgCdcReadResult, ConnectorError> {
        if self.ready.is_empty() {
            let mut guard = self.guard.subscribe();
            let must_reopen = async { guard.wait_for(|status| status.must_reopen).await.is_ok() };
            let batch = tokio::select! {
                biased;
                true = must_reopen => return Err(tables_changed()),
                Some(Err(error)) = self.monitors.join_next() => {
                    let message = "the task that monitors the slot or the publication has failed";
                    return Err(ConnectorError::new(ErrorKind::Internal, message).with_source(error));
                }
                batch = self.batches.recv() => batch,
            };
            let batch = batch.ok_or_else(|| {
                ConnectorError::new(ErrorKind::Unavailable, "the CDC task has stopped")
            })??;
            self.base = batch.base;
            if batch.accepted_requests == self.requests {
                self.requested.clear();
            }
            if let Some(unconfirmed) = &mut self.unconfirmed
                && unconfirmed.included_from.is_none()
                && unconfirmed.is_included_in(&self.base)
            {
                unconfirmed.included_from = Some(batch.end);
            }
            if self.base.copy.is_none() {
                self.deferred_snapshots.clear();
            } else if !self.deferred_snapshots.is_empty() {
                self.base = Arc::new(self.base.with_pending(&self.deferred_snapshots));
            }
            if batch.messages.is_empty() {
                self.offset = batch.end;
                return Ok(PgCdcReadResult::Idle(self.base.with_offset(batch.end)));
            }
            self.ready = batch.messages;
        }
        let (mut messages, offsets) = self.take_ready(limit)?;
        self.update_positions(&mut messages, &offsets);
        let end = offsets.back().copied();
        let end = end.unwrap_or_else(|| self.base.offset());
        self.offset = end;
        Ok(PgCdcReadResult::Messages(
            messages,
            self.base.with_offset(end),
        ))
    }

    /// Encodes the positions that the stream's task could not know.
    fn update_positions(&mut self, messages: &mut [Message], offsets: &VecDeque<PgCdcOffset>) {
        let is_outdated = !self.deferred_snapshots.is_empty()
            || !self.pager.store.is_idle()
            || messages
                .iter()
                .flat_map(|message| &message.position)
                .any(Position::is_partitioned);
        if self.position_per_message || is_outdated {
            for (message, after) in messages.iter_mut().zip(offsets) {
                let has_position = message.position.is_some();
                // It may share its offset with the previous message, and would count as committed.
                let is_schema_change = matches!(
                    message.table_event(),
                    Some(
                        TableEvent::SchemaChange { .. }
                            | TableEvent::SnapshotEnd
                            | TableEvent::Truncate {
                                before_snapshot: true,
                                ..
                            }
                    )
                );
                if self.position_per_message && !has_position && !is_schema_change
                    || has_position && is_outdated
                {
                    message.position = Some(self.pager.encode(self.base.with_offset(*after)));
                    self.pager.store.confirm();
                }
            }
        }
    }

    /// Removes the next messages, each with the offset after it.
    fn take_ready(
        &mut self,
        limit: ReadLimit,
    ) -> Result<(Vec<Message>, VecDeque<PgCdcOffset>), ConnectorError> {
        if self.base.copy.is_none() || (self.allows_blocks && !self.position_per_message) {
            return Ok(self.ready.take(limit));
        }
        blocks::expand(&mut self.ready)?;
        Ok(self.ready.take(blocks::limit_rows(limit)))
    }

    /// I1: everything before the position has reached the workflow's acknowledgment level, so the
    /// server may discard it.
    pub(crate) fn confirm(&self, cdc_position: &PostgresCdcPosition) {
        // During the initial snapshot, this is the LSN at which streaming starts.
        self.progress.advance_durable(cdc_position.lsn);
        self.progress.changed.notify_one();
    }

    /// Requests incremental snapshots of tables. Flagged tables are truncated in the target first,
    /// so that deleted rows do not remain there.
    pub(crate) fn request_snapshot(
        &mut self,
        tables: PendingSnapshotTables,
    ) -> Result<(), ConnectorError> {
        let cdc_position = self.base.with_pending(&tables);
        if cdc_position.copy.is_some() {
            pending::add(&mut self.deferred_snapshots, &tables);
            self.base = Arc::new(cdc_position);
        }
        self.requests += 1;
        pending::add(&mut self.requested, &tables);
        let task_stopped =
            |_| ConnectorError::new(ErrorKind::Unavailable, "the CDC task has stopped");
        self.commands.send(tables).map_err(task_stopped)
    }

    pub(crate) async fn shut_down(&mut self) {
        self.progress.stop();
        self.batches.close();
        // Discard queued batches to unblock their sender.
        while self.batches.try_recv().is_ok() {}
        if timeout(SHUTDOWN_TIMEOUT, self.tasks.join_next())
            .await
            .is_err()
        {
            tracing::debug!("replication stream did not shut down in time; aborting it");
        }
        self.tasks.shutdown().await;
        self.monitors.shutdown().await;
    }
}

#[async_trait]
impl Source for PgChangeSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let (messages, cdc_position) = match self.next_batch(limit).await? {
            PgCdcReadResult::Messages(messages, cdc_position) => (messages, cdc_position),
            PgCdcReadResult::Idle(cdc_position) => (Vec::new(), cdc_position),
        };
        let last = messages.last().and_then(|message| message.position.clone());
        let position = last.unwrap_or_else(|| self.pager.encode(cdc_position));
        Ok(ReadOutcome::Batch(SourceBatch { messages, position }))
    }

    fn mark_each(&mut self, enabled: bool) {
        self.position_per_message = enabled;
    }

    fn allow_blocks(&mut self, is_allowed: bool) {
        self.allows_blocks = is_allowed;
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        if position.generation() == self.generation {
            let cdc_position = position.decode()?;
            self.confirm(&cdc_position);
            let unconfirmed = self.unconfirmed.as_ref();
            if unconfirmed.is_some_and(|unconfirmed| unconfirmed.is_confirmed_by(&cdc_position)) {
                let mut catalog = PgCatalog::new(self.endpoint.clone(), Text::new());
                let slot = &self.base.slot.slot;
                publication::confirm_backfills(&mut catalog, &self.publication, slot).await?;
                // Until this succeeds, every acknowledgment retries it.
                self.unconfirmed = None;
            }
        }
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.shut_down().await;
        Ok(())
    }

    fn report(&self) -> SourceReport {
        let retained = self.retained();
        let mut report = SourceReport::default();
        report.snapshot.clone_from(&self.progress.snapshot.borrow());
        report.phase = if report.snapshot.is_some() {
            "snapshotting"
        } else {
            "streaming changes"
        }
        .into();
        report
            .gauges
            .push(SourceGauge::new("retained_bytes", retained.bytes as f64));
        if let Some(remaining_bytes) = retained.remaining_bytes {
            report
                .gauges
                .push(SourceGauge::new("left_bytes", remaining_bytes as f64));
        }
        let (guard_status, snapshot_error) = (self.guard.borrow(), self.snapshot_error.borrow());
        let slot_warning = self.progress.slot_warning.borrow();
        let source_warnings = slot_warning
            .iter()
            .chain(&self.warning)
            .chain(&*snapshot_error)
            .map(String::as_str);
        report.tables = self
            .statuses
            .reports(&self.base.with_pending(&self.requested), self.offset);
        let diverged = report.tables.iter().filter_map(|table| {
            let reason = table.diverged.as_ref()?;
            Some(format!("table `{}` has diverged: {reason}", table.name))
        });
        let warnings = source_warnings
            .chain(guard_status.warnings())
            .map(str::to_owned);
        // The others may end with statements to run, which must not continue with prose.
        let warnings: Vec<_> = diverged.take(LISTED_TABLES_MAX).chain(warnings).collect();
        report.warning = (!warnings.is_empty()).then(|| warnings.join("; "));
        report
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        self.statuses.take_notices()
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        // A command that was accepted just before a gap is found would be lost.
        let mut doubt = self.progress.is_history_in_doubt.subscribe();
        if timeout(HISTORY_WAIT, doubt.wait_for(|is_in_doubt| !is_in_doubt))
            .await
            .is_err()
        {
            let message = "the source has yet to confirm that its server has not gone back in time. Try again";
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }

        let mut catalog =
            PgCatalog::new(self.endpoint.clone(), Text::new()).with_scope(&self.scope);
        let publication = &*self.publication;
        match command {
            SourceCommand::Snapshot { tables, .. } => {
                let tables = tables::resolve_captured(&mut catalog, publication, &tables).await?;
                // Truncate first, so that rows deleted at the source do not remain in the target.
                self.request_snapshot(tables.iter().map(|table| (table.id, true)).collect())
            }
            SourceCommand::Repair { table, keys, .. } => {
                let names = [table];
                for table in tables::resolve_captured(&mut catalog, publication, &names).await? {
                    let projection =
                        tables::load_projection(&mut catalog, &table, Some(publication)).await?;
                    let repair = RowRepair::new(&mut catalog, projection.table, &keys).await?;
                    self.repairs.try_send(repair).map_err(|_| {
                        let message = "too many repairs are waiting. Try again later";
                        ConnectorError::new(ErrorKind::Unavailable, message)
                    })?;
                }
                Ok(())
            }
            other => {
                let message = format!(
                    "this source does not support the command `{}`",
                    other.name()
                );
                Err(ConnectorError::new(ErrorKind::Invalid, message))
            }
        }
    }
}
