//! The background task that streams the binlog and snapshots existing rows.
//!
//! It owns its connections, which keeps them alive while the source's reader is busy.

mod repairs;
mod report;
mod schemas;
mod snapshots;

use std::time::{Duration, Instant};

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, SourceReport, TableNotice};
use tokio::{
    sync::{
        mpsc::{Sender, UnboundedReceiver},
        watch,
    },
    time::sleep_until,
};

use super::{
    decoder::{BinlogDecoder, DecoderSettings},
    replica,
};
use crate::{
    client::{MysqlSession, ReceivedEvent},
    config::MysqlConnectOptions,
    error::MysqlSessionError,
    source::{
        catalog::{self, TableName, scope::MysqlTableFilter},
        codec::{
            binlog::event::{kind, kind_of},
            value::charset::MysqlCharsets,
        },
        config::{MysqlCdcConfig, MysqlSnapshot},
        output::BinlogOutput,
        position::{
            MysqlCdcPosition, MysqlSnapshotProgress, MysqlSnapshotRequest, timestamp_after,
        },
        snapshot::{
            ChunkedSnapshot,
            keyless::BinlogTaskExit,
            repair::{ActiveRepair, RepairRequest},
            xa,
        },
        unverified::UnverifiedTables,
    },
};
use repairs::wait_for_repair;
use snapshots::wait_for_chunk;

/// Maximum time to wait for an event: three heartbeat intervals.
const STREAM_TIMEOUT: Duration = Duration::from_secs(3 * replica::HEARTBEAT_SECONDS);
/// Interval for reporting the position while captured tables have no changes.
const POSITION_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum number of events processed before checking for other work.
const MAX_EVENT_BURST: usize = 4096;

/// A user's command.
pub(crate) enum BinlogTaskCommand {
    Snapshot(Vec<MysqlSnapshotRequest>),
    Repair(RepairRequest),
}

pub(crate) struct BinlogTask {
    /// The connection options as resolved when the source was opened. Later connections resolve
    /// secrets again from `config`.
    pub(crate) connect_options: MysqlConnectOptions,
    pub(crate) config: MysqlCdcConfig,
    pub(crate) scope: MysqlTableFilter,
    pub(crate) charsets: MysqlCharsets,
    pub(crate) position: MysqlCdcPosition,
    /// Server ID used to register as a replica.
    pub(crate) server_id: u32,
    pub(crate) is_mariadb: bool,
    pub(crate) connections: usize,
    /// When the source was opened.
    pub(crate) opened_ms: u64,
    pub(crate) report: watch::Sender<SourceReport>,
    pub(crate) notices: Sender<TableNotice>,
    pub(crate) unverified: UnverifiedTables,
    /// The row counts of the tables that were snapshotted before the stream started.
    pub(crate) rows_copied: Vec<(TableName, u64)>,
    /// An initial warning to show to the user.
    pub(crate) warning: Option<String>,
}

/// State that the task keeps alongside the binlog stream.
pub(crate) struct BinlogTaskState {
    snapshot: Option<ChunkedSnapshot>,
    repair: Option<ActiveRepair>,
    /// ID of the most recent repair.
    last_repair: u64,
    /// Session for catalog queries.
    catalog_session: Option<MysqlSession>,
    /// No queued snapshot starts before this time.
    next_snapshot_at: Instant,
    /// When to report a position that no message has carried.
    next_position_at: Instant,
    next_report_at: Instant,
    /// Whether something may have happened since the last report.
    is_report_stale: bool,
    started_ms: i64,
    total_rows: u64,
    total_tables: u64,
}

impl BinlogTaskState {
    fn new(snapshot: Option<ChunkedSnapshot>) -> Self {
        let now = Instant::now();
        Self {
            total_rows: snapshot.as_ref().map_or(0, ChunkedSnapshot::rows_left),
            total_tables: snapshot.as_ref().map_or(0, ChunkedSnapshot::tables_left),
            snapshot,
            repair: None,
            last_repair: 0,
            catalog_session: None,
            next_snapshot_at: now,
            next_position_at: now + POSITION_INTERVAL,
            next_report_at: now,
            is_report_stale: true,
            started_ms: timestamp_after(0) as i64,
        }
    }

    fn is_snapshot_due(&self, decoder: &BinlogDecoder) -> bool {
        decoder.has_queued_snapshot() && self.next_snapshot_at <= Instant::now()
    }

    /// Returns whether there may be something to do before the next event. Rows that were read can
    /// be emitted only between two transactions, so no such point may be skipped.
    fn has_other_work(&self, decoder: &BinlogDecoder) -> bool {
        self.snapshot.is_some()
            || decoder.output.is_full()
            || self.is_snapshot_due(decoder)
            || !decoder.repairs.is_empty()
            || decoder.has_reached_reading()
            // The next row may depend on the catalog: on excluded or generated columns.
            || decoder.has_seen_ddl
    }

    /// Returns when there is work to do even if no event arrives.
    fn next_deadline(&self, decoder: &BinlogDecoder) -> Option<Instant> {
        let is_idle = !decoder.in_transaction();
        let has_snapshot = is_idle && decoder.has_queued_snapshot() && self.snapshot.is_none();
        let has_position = is_idle && !decoder.is_position_reported();
        let deadlines = [
            has_snapshot.then_some(self.next_snapshot_at),
            has_position.then_some(self.next_position_at),
            self.is_report_stale.then_some(self.next_report_at),
        ];
        deadlines.into_iter().flatten().min()
    }
}

impl BinlogTask {
    /// Runs until an error occurs or the receiver is dropped.
    pub(crate) async fn run(
        mut self,
        mut output: BinlogOutput,
        mut commands: UnboundedReceiver<BinlogTaskCommand>,
    ) {
        // Only once, because a session that keeps logging statements would restart the snapshot
        // forever.
        let mut may_recover = self.config.snapshot == MysqlSnapshot::WhenNeeded;
        loop {
            let result = match self.start_stream(&mut output).await {
                Ok(stream) => {
                    let mut decoder = self.decoder(output);
                    let result = self
                        .stream_events(stream, &mut decoder, &mut commands)
                        .await;
                    self.position = decoder.position();
                    output = decoder.output;
                    result
                }
                Err(exit) => Err(exit),
            };
            let Err(BinlogTaskExit::Failed(error)) = result else {
                return;
            };
            if !error.is_gap() || !std::mem::take(&mut may_recover) {
                return output.fail(error).await;
            }
            output.discard_incomplete();
            if let Err(error) = self.skip_gap(&error).await {
                return output.fail(error).await;
            }
        }
    }

    /// Snapshots the tables that must be read first, and requests the binlog.
    async fn start_stream(
        &mut self,
        output: &mut BinlogOutput,
    ) -> Result<MysqlSession, BinlogTaskExit> {
        // A table that was being read in a single pass is still first in the queue.
        let must_restart =
            |progress: &mut MysqlSnapshotProgress| progress.only.is_some() && !progress.keyless;
        self.position.copy.take_if(must_restart);
        if let Some(progress) = &mut self.position.copy {
            progress.opened = self.opened_ms;
        }
        if self
            .position
            .copy
            .as_ref()
            .is_some_and(|progress| !progress.keyless)
        {
            self.snapshot_keyless_tables(output).await?;
        }
        // The snapshot may have taken a long time, so resolve secrets again.
        self.connect_options = self.config.connect_options()?;
        Ok(
            replica::start_stream(&self.connect_options, &mut self.position, self.server_id)
                .await?,
        )
    }

    fn decoder(&mut self, output: BinlogOutput) -> BinlogDecoder {
        let settings = DecoderSettings {
            policy: self.config.on_schema_change,
            is_mariadb: self.is_mariadb,
            snapshots_automatically: self.config.snapshot.is_automatic(),
            copies_definitions: !self.config.copy.is_empty(),
            size_limit: self.config.size_limit,
        };
        let (scope, charsets) = (self.scope.clone(), self.charsets.clone());
        let position = self.position.clone();
        let mut decoder = BinlogDecoder::new(output, scope, charsets, position, settings);
        decoder.unverified = self.unverified.clone();
        decoder.warning = self.warning.take();
        for (table, rows) in self.rows_copied.drain(..) {
            decoder.schemas.entry(&table).rows_copied = rows;
        }
        decoder
    }

    /// Moves to the end of the binlog, and queues snapshots that replace all tables.
    async fn skip_gap(&mut self, gap: &ConnectorError) -> Result<(), ConnectorError> {
        let warning =
            format!("{gap}; snapshotting all tables again, as `snapshot` is `when_needed`");
        tracing::warn!("{warning}");
        self.warning = Some(warning);
        let mut session = self.connect().await?;
        let latest = replica::latest_position(&mut session).await?;
        let tables = catalog::list_tables(&mut session, &self.scope, &self.charsets).await?;
        self.position = std::mem::take(&mut self.position).after_gap(latest, &tables);
        Ok(())
    }

    async fn connect(&self) -> Result<MysqlSession, ConnectorError> {
        Ok(MysqlSession::connect(&self.config.connect_options()?).await?)
    }

    /// Restores the state that the position does not hold.
    async fn resume(&self, decoder: &mut BinlogDecoder) -> Result<BinlogTaskState, ConnectorError> {
        self.read_schemas(decoder).await?;
        decoder.resume_repairs();
        if self.is_mariadb && !self.position.prepared.is_empty() {
            let in_doubt =
                xa::find_in_doubt(&self.connect_options, &self.position.prepared).await?;
            decoder.set_in_doubt(in_doubt);
        }
        let snapshot = match self.position.copy.clone() {
            Some(progress) => Some(self.resume_snapshot(progress, decoder).await?),
            None => None,
        };
        Ok(BinlogTaskState::new(snapshot))
    }

    async fn stream_events(
        &self,
        mut stream: MysqlSession,
        decoder: &mut BinlogDecoder,
        commands: &mut UnboundedReceiver<BinlogTaskCommand>,
    ) -> Result<(), BinlogTaskExit> {
        let mut state = self.resume(decoder).await?;
        loop {
            if !decoder.in_transaction() {
                self.between_transactions(&mut state, decoder).await?;
            }
            self.update_report(&mut state, decoder);
            // Report a position even if uncaptured tables keep the stream busy.
            if !stream.has_event()
                || decoder.output.is_full()
                || decoder.has_unsaved_request
                || state.next_position_at <= Instant::now()
            {
                self.send(&mut state, decoder).await?;
            }
            let is_reading = state
                .snapshot
                .as_ref()
                .is_some_and(ChunkedSnapshot::is_reading);
            let deadline = state.next_deadline(decoder);
            tokio::select! {
                event = stream.next_event(STREAM_TIMEOUT) => {
                    let event = self.complete_event(event, &mut stream, decoder).await?;
                    self.handle_event(event, &mut state, decoder).await?;
                    for _ in 0..MAX_EVENT_BURST {
                        if !stream.has_event() || state.has_other_work(decoder) {
                            break;
                        }
                        let event = stream.next_event(STREAM_TIMEOUT).await;
                        let event = self.complete_event(event, &mut stream, decoder).await?;
                        self.handle_event(event, &mut state, decoder).await?;
                    }
                }
                is_unchanged = wait_for_chunk(&mut state.snapshot), if is_reading => if !is_unchanged? {
                    self.reload_snapshot(&mut state, decoder).await?;
                },
                result = wait_for_repair(&mut state.repair) => result?,
                () = sleep_until(deadline.unwrap_or_else(Instant::now).into()), if deadline.is_some() => {}
                Some(command) = commands.recv() => match command {
                    BinlogTaskCommand::Snapshot(requests) => {
                        for request in requests {
                            decoder.request_snapshot(request);
                        }
                    }
                    BinlogTaskCommand::Repair(request) => decoder.repairs.push_back(request),
                },
            }
        }
    }

    /// Emits schemas, snapshot rows and repaired rows, in that order.
    async fn between_transactions(
        &self,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        loop {
            self.announce_schemas(state, decoder).await?;
            if decoder.windows.take_invalidated() {
                self.reload_snapshot(state, decoder).await?;
            }
            self.advance_snapshot(state, decoder).await?;
            // The end of a table's snapshot may require another announcement.
            if decoder.undescribed_tables().is_empty() {
                break;
            }
        }
        self.advance_repair(state, decoder);
        Ok(())
    }

    /// Returns the event that has begun to arrive.
    #[inline]
    async fn complete_event(
        &self,
        start: Result<Option<ReceivedEvent>, MysqlSessionError>,
        stream: &mut MysqlSession,
        decoder: &mut BinlogDecoder,
    ) -> Result<Bytes, ConnectorError> {
        let event = match start {
            Ok(Some(ReceivedEvent::Whole(event))) => Ok(event),
            Ok(Some(ReceivedEvent::Long)) => {
                let packet = stream.long_packet(STREAM_TIMEOUT);
                Box::pin(decoder.read_long_event(packet)).await
            }
            Ok(None) => {
                let message = format!(
                    "`{}` closed the binlog stream because it is shutting down",
                    self.connect_options
                );
                return Err(ConnectorError::new(ErrorKind::Unavailable, message));
            }
            Err(error) => Err(error),
        };
        event.map_err(|error| replica::classify_stream_error(error, &decoder.position()))
    }

    #[inline]
    async fn handle_event(
        &self,
        event: Bytes,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        if self.is_mariadb
            && let Some(table) = decoder.uncached_table(&event)
        {
            let session = self.catalog_session(state).await?;
            let columns = catalog::binary_backed_columns(session, &table.0, &table.1).await?;
            decoder.set_catalog_types(table, columns);
        }
        if decoder.are_cascading_keys_stale
            && matches!(
                kind_of(&event),
                Some(kind::TABLE_MAP | kind::TRANSACTION_PAYLOAD)
            )
        {
            self.reload_cascading_keys(state, decoder).await?;
        }
        decoder.decode(event)?;
        while decoder.decode_compressed()? {
            if decoder.output.is_full() {
                self.send(state, decoder).await?;
            }
        }
        let ddl_statements = decoder.windows.take_ddl_statements();
        let affects_snapshot = |text: &String| {
            state
                .snapshot
                .as_ref()
                .is_some_and(|snapshot| snapshot.mentions_pending_table(text))
        };
        if decoder.windows.take_invalidated() || ddl_statements.iter().any(affects_snapshot) {
            self.wait_for_ddl(state, decoder).await?;
            self.reload_snapshot(state, decoder).await?;
        }
        Ok(())
    }

    async fn send(
        &self,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        // A table is shown as pending no later than its truncate arrives.
        if !decoder.notices.is_empty() {
            self.publish_report(state, decoder);
        }
        let (in_transaction, now) = (decoder.in_transaction(), Instant::now());
        let is_due = state.next_position_at <= now;
        if is_due {
            state.next_position_at = now + POSITION_INTERVAL;
        }
        // The binlog may stay idle for a long time, and a request must be persisted regardless.
        // The server purges old files, so the position also moves while captured tables are idle.
        if decoder.has_unsaved_request && !decoder.is_partly_emitted()
            || is_due && !in_transaction && !decoder.is_position_reported()
        {
            decoder.has_unsaved_request = false;
            let position = decoder.position();
            decoder.output.send(false).await?;
            decoder.output.send_position(position).await?;
        } else if !decoder.output.is_empty() {
            decoder.output.send(in_transaction).await?;
        }
        Ok(())
    }
}
