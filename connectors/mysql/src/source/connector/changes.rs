//! The source that streams the binlog and snapshots existing rows.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{
    ConnectorError, ErrorKind, GapRemedy, Position, ReadLimit, ReadOutcome, Source, SourceBatch,
    SourceCommand, SourceContext, SourceReport, TableNotice,
};
use sha2::{Digest as _, Sha256};
use tokio::{
    sync::{
        Semaphore,
        mpsc::{Receiver, UnboundedSender, channel, unbounded_channel},
        watch,
    },
    task::JoinSet,
    time::timeout,
};

use super::phases::{self, OwedSnapshots};
use crate::client::MysqlSession;
use crate::source::{
    catalog::{self, MysqlCatalogTable},
    codec::value::charset::MysqlCharsets,
    config::{MysqlCdcConfig, MysqlSnapshot},
    coverage::Coverage,
    output::{BinlogOutput, BinlogOutputItem, BinlogOutputResult, BinlogResumePoint},
    position::{
        MysqlCdcPosition, MysqlSnapshotProgress, MysqlSnapshotRequest,
        pages::{self, PositionPager},
        timestamp_after,
    },
    setup,
    snapshot::repair::{MAX_QUEUED_REPAIRS, RepairRequest},
    stream::{
        replica,
        task::{BinlogTask, BinlogTaskCommand},
    },
    unverified::UnverifiedTables,
};

/// Number of batches, of up to about 1 MiB each, that may be queued for the reader.
const CHANNEL_CAPACITY: usize = 4;
/// Number of notices that may be waiting for the next status poll.
const NOTICE_CAPACITY: usize = 4096;
/// How long to wait for the task to stop.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct MysqlChangeSource {
    receiver: Receiver<BinlogOutputResult>,
    ready: PositionedMessages<BinlogResumePoint>,
    /// Position of the last message read.
    last_position: Arc<MysqlCdcPosition>,
    /// Progress past that position: completed row events, and messages of the next event.
    progress: (u64, u64),
    config: MysqlCdcConfig,
    commands: UnboundedSender<BinlogTaskCommand>,
    /// Limits the number of queued repair commands.
    repair_permits: Arc<Semaphore>,
    notices: Receiver<TableNotice>,
    pager: PositionPager,
    position_every_message: bool,
    /// Whether the first read returns the position that follows a gap.
    owes_position: bool,
    report: watch::Receiver<SourceReport>,
    owed: OwedSnapshots,
    coverage: Coverage,
    /// Aborted when the source is dropped.
    tasks: JoinSet<()>,
}

impl MysqlChangeSource {
    pub(super) async fn open(
        config: MysqlCdcConfig,
        position: Option<Position>,
        cx: &SourceContext,
        unverified: UnverifiedTables,
        remedy: Option<GapRemedy>,
    ) -> Result<Self, ConnectorError> {
        let stored = position.as_ref().map(pages::decode).transpose()?;
        let (mut session, mut scope) = setup::connect(&config).await?;
        let server_warning = setup::require_settings(&mut session).await?;
        let charsets = MysqlCharsets::load(&mut session).await?;

        let mut tables = catalog::list_tables(&mut session, &scope, &charsets).await?;
        let mut coverage =
            Coverage::apply(&mut session, &mut scope, &tables, stored.as_ref()).await?;
        coverage.require_any_of(&tables)?;
        coverage.warnings.extend(server_warning);
        for warning in coverage.describe() {
            tracing::warn!("{warning}");
        }
        tables.retain(|table| scope.contains(&table.database, &table.name));

        let opened = timestamp_after(stored.as_ref().map_or(0, |stored| stored.copies));
        let mut start = start_position(
            &mut session,
            stored,
            (config.snapshot, remedy),
            &tables,
            opened,
        )
        .await?;
        replace_lost_lists(&mut start, &tables, config.snapshot);
        // These identify only the message that carried the position.
        (start.announces, start.repair) = (String::new(), 0);
        let is_automatic = config.snapshot.is_automatic();
        setup::queue_new_tables(&mut session, &scope, &charsets, &mut start, is_automatic).await?;
        let (notice_sender, notices) = channel(NOTICE_CAPACITY);
        let (sender, receiver) = channel(CHANNEL_CAPACITY);
        let (report_sender, report) = watch::channel(phases::first_report(&tables));
        let output = BinlogOutput::new(sender, cx.generation);
        let task = BinlogTask {
            connect_options: config.connect_options()?,
            config: config.clone(),
            scope,
            charsets,
            position: start.clone(),
            server_id: config.server_id.unwrap_or_else(|| default_server_id(cx)),
            is_mariadb: session.is_mariadb(),
            connections: usize::from(config.snapshot_connections),
            opened_ms: opened,
            report: report_sender,
            notices: notice_sender,
            unverified,
            rows_copied: Vec::new(),
            warning: None,
        };
        let mut tasks = JoinSet::new();
        let (commands, requests) = unbounded_channel();
        tasks.spawn(task.run(output, requests));
        Ok(Self {
            receiver,
            ready: PositionedMessages::default(),
            progress: (start.events, start.rows),
            last_position: Arc::new(start),
            config,
            commands,
            repair_permits: Arc::new(Semaphore::new(MAX_QUEUED_REPAIRS)),
            notices,
            pager: PositionPager::new(cx.generation, position.as_ref()),
            position_every_message: false,
            owes_position: remedy.is_some(),
            report,
            owed: OwedSnapshots::default(),
            coverage,
            tasks,
        })
    }

    fn position(&mut self) -> Position {
        let position = MysqlCdcPosition {
            events: self.progress.0,
            rows: self.progress.1,
            ..MysqlCdcPosition::clone(&self.last_position)
        };
        self.pager.encode(position)
    }

    fn idle_batch(&mut self) -> ReadOutcome {
        ReadOutcome::Batch(SourceBatch {
            messages: Vec::new(),
            position: self.position(),
        })
    }

    fn send(&self, command: BinlogTaskCommand) -> Result<(), ConnectorError> {
        let stopped = |_| ConnectorError::new(ErrorKind::Unavailable, "the CDC task has stopped");
        self.commands.send(command).map_err(stopped)
    }

    fn set_position(&mut self, position: Arc<MysqlCdcPosition>) {
        self.progress = (position.events, position.rows);
        self.owed.advance(&position);
        self.last_position = position;
    }
}

#[async_trait]
impl Source for MysqlChangeSource {
    /// # Cancel safety
    /// Received messages stay in `ready` until they are returned, with no await point in between.
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        if std::mem::take(&mut self.owes_position) {
            return Ok(self.idle_batch());
        }
        if self.ready.is_empty() {
            let item = self.receiver.recv().await;
            let item = item.ok_or_else(|| {
                ConnectorError::new(ErrorKind::Unavailable, "the CDC task has stopped")
            })??;
            match item {
                BinlogOutputItem::Messages(received) => self.ready = received,
                BinlogOutputItem::Position(next_position) => {
                    self.set_position(next_position);
                    return Ok(self.idle_batch());
                }
            }
        }
        let (mut messages, resume_points) = self.ready.take(limit);
        for (message, resume_point) in messages.iter_mut().zip(resume_points) {
            match resume_point {
                BinlogResumePoint::Position(next_position) => self.set_position(next_position),
                BinlogResumePoint::InSnapshot { rows, after } => {
                    if let Some(snapshot) = &mut Arc::make_mut(&mut self.last_position).copy {
                        snapshot.rows = rows;
                        snapshot.after = after;
                    }
                }
                BinlogResumePoint::InTransaction {
                    transaction_start: from,
                    events,
                    rows,
                } => {
                    if let Some(from) = from {
                        self.last_position = from;
                    }
                    self.progress = (events, rows);
                }
            }
            let needs_encoding = message
                .position
                .as_ref()
                .map_or(self.position_every_message, |position| {
                    position.is_partitioned() || !self.pager.store.is_idle()
                });
            if needs_encoding {
                message.position = Some(self.position());
                self.pager.store.confirm();
            }
        }
        let last = messages.last().and_then(|message| message.position.clone());
        let position = last.unwrap_or_else(|| self.position());
        Ok(ReadOutcome::Batch(SourceBatch { messages, position }))
    }

    fn mark_each(&mut self, enabled: bool) {
        self.position_every_message = enabled;
    }

    /// Does nothing: the server's binlog retention does not depend on what has been read.
    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.receiver.close();
        // Discard queued batches so that the sender does not block.
        while self.receiver.try_recv().is_ok() {}
        self.tasks.abort_all();
        if timeout(SHUTDOWN_TIMEOUT, self.tasks.shutdown())
            .await
            .is_err()
        {
            tracing::debug!("CDC task did not stop in time");
        }
        Ok(())
    }

    fn report(&self) -> SourceReport {
        let mut report = self.report.borrow().clone();
        self.owed.hold_back(&mut report.tables, &self.last_position);
        report.tables.extend(self.coverage.reports());
        report.tables.sort_by(|a, b| a.name.cmp(&b.name));

        let mut warnings = self.coverage.describe();
        warnings.extend(report.warning.take());
        report.warning = (!warnings.is_empty()).then(|| warnings.join("; "));
        report
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        std::iter::from_fn(|| self.notices.try_recv().ok()).collect()
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        match command {
            SourceCommand::Snapshot { tables, .. } => {
                let requests = setup::snapshot_requests(&self.config, &tables).await?;
                for request in &requests {
                    self.owed.request(request.table_name(), &self.last_position);
                }
                self.send(BinlogTaskCommand::Snapshot(requests))
            }
            SourceCommand::Repair { table, keys, .. } => {
                let table = setup::repair_target(&self.config, &table, &keys).await?;
                if keys.is_empty() {
                    return Ok(());
                }
                // Waiting would block the reads that the queued repairs need to finish.
                let permit = Arc::clone(&self.repair_permits).try_acquire_owned();
                let permit = permit.map_err(|_| {
                    let message =
                        format!("{MAX_QUEUED_REPAIRS} repairs are already queued. Retry later");
                    ConnectorError::new(ErrorKind::Throttled, message)
                })?;
                self.send(BinlogTaskCommand::Repair(RepairRequest {
                    table,
                    keys,
                    deletes_missing: true,
                    permit: Some(permit),
                }))
            }
            other => {
                let message = format!(
                    "this source does not support the `{}` command",
                    other.name()
                );
                Err(ConnectorError::new(ErrorKind::Invalid, message))
            }
        }
    }
}

/// I12: without the pages of a position, any table may have been waiting for a snapshot.
fn replace_lost_lists(
    start: &mut MysqlCdcPosition,
    tables: &[MysqlCatalogTable],
    snapshot: MysqlSnapshot,
) {
    const REASON: &str = "the stored position lacks its list of pending tables";
    if start.pages.take().is_none() {
        return;
    }

    tracing::warn!("{REASON}, so all tables need a new snapshot");
    if snapshot.is_automatic() {
        start.again = replace_all(tables);
    } else {
        start.diverged = tables
            .iter()
            .map(|table| (table.table_name(), REASON.to_owned()))
            .collect();
    }
}

fn replace_all(tables: &[MysqlCatalogTable]) -> Vec<MysqlSnapshotRequest> {
    tables
        .iter()
        .map(|table| MysqlSnapshotRequest::following(table.table_name(), true))
        .collect()
}

async fn start_position(
    session: &mut MysqlSession,
    stored: Option<MysqlCdcPosition>,
    (snapshot, remedy): (MysqlSnapshot, Option<GapRemedy>),
    tables: &[MysqlCatalogTable],
    opened: u64,
) -> Result<MysqlCdcPosition, ConnectorError> {
    match (stored, remedy) {
        (Some(stored), _) if stored.once.is_some() => {
            position_after_copy(session, snapshot, tables).await
        }
        (Some(stored), None) => Ok(stored),
        (None, None) => first_position(session, snapshot, opened).await,
        (stored, Some(remedy)) => {
            let replaced = if remedy == GapRemedy::Snapshot {
                tables
            } else {
                &[]
            };
            Ok(stored
                .unwrap_or_default()
                .after_gap(replica::latest_position(session).await?, replaced))
        }
    }
}

/// Returns the position of a source's first run. `opened` becomes the ID of its snapshot.
async fn first_position(
    session: &mut MysqlSession,
    snapshot: MysqlSnapshot,
    opened: u64,
) -> Result<MysqlCdcPosition, ConnectorError> {
    if snapshot == MysqlSnapshot::Log {
        return Ok(replica::earliest_position(session).await?);
    }
    let mut start = replica::latest_position(session).await?;
    if snapshot.is_automatic() {
        start.copies = opened;
        start.copy = Some(MysqlSnapshotProgress {
            began: format!("{}:{}:{opened}", start.file, start.at),
            ..MysqlSnapshotProgress::default()
        });
    }
    Ok(start)
}

/// Returns the position that follows `snapshot: only`. I12: the changes since that copy are unknown,
/// so its rows are replaced.
async fn position_after_copy(
    session: &mut MysqlSession,
    snapshot: MysqlSnapshot,
    tables: &[MysqlCatalogTable],
) -> Result<MysqlCdcPosition, ConnectorError> {
    let mut start = first_position(session, snapshot, 0).await?;
    if start.copy.take().is_some() {
        start.again = replace_all(tables);
    }
    Ok(start)
}

/// Derives the replica server ID. Two replicas with the same ID would keep disconnecting each
/// other.
fn default_server_id(cx: &SourceContext) -> u32 {
    let hash = Sha256::digest(format!("{}/{}", cx.workflow, cx.source).as_bytes());
    // Set the high bit, since manually assigned server IDs tend to be small.
    u32::from_le_bytes([hash[0], hash[1], hash[2], hash[3]]) | 1 << 31
}
