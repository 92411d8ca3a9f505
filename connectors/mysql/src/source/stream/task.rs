//! The background task that streams the binlog and snapshots existing rows.
//!
//! It owns its connections, which keeps them alive while the source's reader is busy.

mod snapshots;

use std::time::{Duration, Instant};

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, SnapshotProgress, SourceGauge, SourceReport};
use tokio::{
    sync::{mpsc::UnboundedReceiver, watch},
    time::sleep_until,
};

use super::{decoder::BinlogDecoder, replica};
use crate::{
    client::MysqlSession,
    config::MysqlConnectOptions,
    error::MysqlSessionError,
    source::{
        catalog::{self, scope::MysqlTableFilter},
        codec::value::charset::MysqlCharsets,
        config::MysqlCdcConfig,
        output::BinlogOutput,
        position::{
            MysqlCdcPosition, MysqlSnapshotProgress, MysqlSnapshotRequest, timestamp_after,
        },
        snapshot::{ChunkedSnapshot, keyless::BinlogTaskExit, xa},
    },
};
use snapshots::wait_for_chunk;

/// Maximum time to wait for an event: three heartbeat intervals.
const STREAM_TIMEOUT: Duration = Duration::from_secs(3 * replica::HEARTBEAT_SECONDS);
/// Interval for reporting the position while captured tables have no changes.
const POSITION_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum number of events processed before checking for other work.
const MAX_EVENT_BURST: usize = 4096;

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
    /// Whether to snapshot tables that appear later.
    pub(crate) snapshots_new_tables: bool,
    pub(crate) report: watch::Sender<SourceReport>,
    /// An initial warning to show to the user.
    pub(crate) warning: Option<String>,
}

/// State that the task keeps alongside the binlog stream.
pub(crate) struct BinlogTaskState {
    snapshot: Option<ChunkedSnapshot>,
    /// Session for catalog queries.
    catalog_session: Option<MysqlSession>,
    /// User requests to re-snapshot tables.
    commands: UnboundedReceiver<MysqlSnapshotRequest>,
    /// No queued snapshot starts before this time.
    next_snapshot_at: Instant,
    last_position: ReportedBinlogPosition,
    last_report_at: Option<Instant>,
    started_ms: i64,
    total_rows: u64,
    total_tables: u64,
}

impl BinlogTaskState {
    fn is_snapshot_due(&self, decoder: &BinlogDecoder) -> bool {
        decoder.has_queued_snapshot() && self.next_snapshot_at <= Instant::now()
    }
}

/// The last reported position.
struct ReportedBinlogPosition {
    reported_at: Instant,
    file: String,
    offset: u64,
}

impl ReportedBinlogPosition {
    fn now(position: &MysqlCdcPosition) -> Self {
        Self {
            reported_at: Instant::now(),
            file: position.file.clone(),
            offset: position.at,
        }
    }

    /// Compares the file as well, since two files can end at the same offset.
    fn matches(&self, position: &MysqlCdcPosition) -> bool {
        self.offset == position.at && self.file == position.file
    }
}

impl BinlogTask {
    /// Runs until an error occurs or the receiver is dropped.
    pub(crate) async fn run(
        mut self,
        mut output: BinlogOutput,
        commands: UnboundedReceiver<MysqlSnapshotRequest>,
    ) {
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
            match self.snapshot_keyless_tables(&mut output).await {
                Ok(()) => {}
                Err(BinlogTaskExit::Closed) => return,
                Err(BinlogTaskExit::Failed(error)) => return output.fail(error).await,
            }
        }
        // The snapshot may have taken a long time, so resolve secrets again.
        match self.config.connect_options() {
            Ok(options) => self.connect_options = options,
            Err(error) => return output.fail(error).await,
        }
        let stream =
            match replica::start_stream(&self.connect_options, &mut self.position, self.server_id)
                .await
            {
                Ok(stream) => stream,
                Err(error) => return output.fail(error).await,
            };
        let (scope, charsets) = (self.scope.clone(), self.charsets.clone());
        let mut decoder = BinlogDecoder::new(
            output,
            scope,
            charsets,
            self.position.clone(),
            self.is_mariadb,
        );
        decoder.snapshots_new_tables = self.snapshots_new_tables;
        decoder.warning = self.warning.take();
        if self.is_mariadb && !self.position.prepared.is_empty() {
            match xa::find_in_doubt(&self.connect_options, &self.position.prepared).await {
                Ok(in_doubt) => decoder.set_in_doubt(in_doubt),
                Err(failure) => return decoder.output.fail(failure.into()).await,
            }
        }
        if let Err(BinlogTaskExit::Failed(error)) =
            self.stream_events(stream, &mut decoder, commands).await
        {
            decoder.output.fail(error).await;
        }
    }

    async fn connect(&self) -> Result<MysqlSession, ConnectorError> {
        Ok(MysqlSession::connect(&self.config.connect_options()?).await?)
    }

    async fn stream_events(
        &self,
        mut stream: MysqlSession,
        decoder: &mut BinlogDecoder,
        commands: UnboundedReceiver<MysqlSnapshotRequest>,
    ) -> Result<(), BinlogTaskExit> {
        let mut state = BinlogTaskState {
            snapshot: match self.position.copy.clone() {
                Some(progress) => Some(self.resume_snapshot(progress, decoder).await?),
                None => None,
            },
            catalog_session: None,
            commands,
            next_snapshot_at: Instant::now(),
            last_position: ReportedBinlogPosition::now(&self.position),
            last_report_at: None,
            started_ms: timestamp_after(0) as i64,
            total_rows: 0,
            total_tables: 0,
        };
        if let Some(snapshot) = &state.snapshot {
            (state.total_rows, state.total_tables) = (snapshot.rows_left(), snapshot.tables_left());
        }
        loop {
            if !decoder.in_transaction() {
                self.advance_snapshot(&mut state, decoder).await?;
            }
            let is_reading = state
                .snapshot
                .as_ref()
                .is_some_and(ChunkedSnapshot::is_reading);
            tokio::select! {
                event = stream.next_event(STREAM_TIMEOUT) => {
                    self.handle_event(event, &mut state, decoder).await?;
                    // With a snapshot in progress, check after every event whether a chunk can be
                    // emitted.
                    let max_events = if state.snapshot.is_none() { MAX_EVENT_BURST } else { 0 };
                    for _ in 0..max_events {
                        if !stream.has_event() || decoder.output.is_full() || state.is_snapshot_due(decoder) {
                            break;
                        }
                        let event = stream.next_event(STREAM_TIMEOUT).await;
                        self.handle_event(event, &mut state, decoder).await?;
                    }
                }
                is_unchanged = wait_for_chunk(&mut state.snapshot), if is_reading => if !is_unchanged? {
                    self.reload_snapshot(&mut state, decoder).await?;
                },
                () = sleep_until(state.next_snapshot_at.into()), if !decoder.in_transaction() && decoder.has_queued_snapshot() && state.snapshot.is_none() => {}
                Some(request) = state.commands.recv() => decoder.request_snapshot(request),
            }
            // Report a position even if uncaptured tables keep the stream busy.
            let is_due = state.last_position.reported_at.elapsed() > POSITION_INTERVAL;
            if !stream.has_event()
                || decoder.output.is_full()
                || is_due
                || decoder.has_unsaved_request
            {
                self.send(&mut state, decoder).await?;
            }
            self.update_report(&mut state, decoder);
        }
    }

    #[inline]
    async fn handle_event(
        &self,
        event: Result<Option<Bytes>, MysqlSessionError>,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        let event =
            event.map_err(|error| replica::classify_stream_error(error, &decoder.position()))?;
        let event = event.ok_or_else(|| {
            let message = format!(
                "`{}` closed the binlog stream because it is shutting down",
                self.connect_options
            );
            ConnectorError::new(ErrorKind::Unavailable, message)
        })?;
        if self.is_mariadb
            && let Some(table) = decoder.uncached_table(&event)
        {
            let mut session = match state.catalog_session.take() {
                Some(session) => session,
                None => self.connect().await?,
            };
            // The server may have closed the idle connection.
            let mut columns =
                catalog::binary_backed_columns(&mut session, &table.0, &table.1).await;
            if columns.is_err() {
                session = self.connect().await?;
                columns = catalog::binary_backed_columns(&mut session, &table.0, &table.1).await;
            }
            state.catalog_session = Some(session);
            decoder.set_catalog_types(table, columns?);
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
            self.reload_snapshot(state, decoder).await?;
        }
        Ok(())
    }

    async fn send(
        &self,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        let in_transaction = decoder.in_transaction();
        if decoder.has_unsaved_request && !decoder.is_partly_emitted() {
            // The binlog may stay idle for a long time, and the request must be persisted
            // regardless.
            decoder.has_unsaved_request = false;
            let position = decoder.position();
            state.last_position = ReportedBinlogPosition::now(&position);
            decoder.output.send(false).await?;
            decoder.output.send_position(position).await?;
        } else if !decoder.output.is_empty() {
            decoder.output.send(in_transaction).await?;
            state.last_position = ReportedBinlogPosition::now(decoder.position_mut());
        } else if !in_transaction
            && state.last_position.reported_at.elapsed() > POSITION_INTERVAL
            && !state.last_position.matches(decoder.position_mut())
        {
            // The server purges old files, so keep the position moving even when the captured
            // tables are idle.
            let position = decoder.position();
            state.last_position = ReportedBinlogPosition::now(&position);
            decoder.output.send_position(position).await?;
        }
        Ok(())
    }

    /// Updates the status report, at most once per second.
    fn update_report(&self, state: &mut BinlogTaskState, decoder: &BinlogDecoder) {
        if state
            .last_report_at
            .is_some_and(|reported_at| reported_at.elapsed() < Duration::from_secs(1))
        {
            return;
        }
        state.last_report_at = Some(Instant::now());
        let mut report = SourceReport::default();
        report.phase = "streaming changes".into();
        report.warning.clone_from(&decoder.warning);
        let lag = (timestamp_after(0) / 1000) as i64 - i64::from(decoder.last_event_seconds);
        if decoder.last_event_seconds > 0 {
            report.gauges.push(SourceGauge::new(
                "last_change_age_seconds",
                lag.max(0) as f64,
            ));
        }
        if let Some(snapshot) = &state.snapshot {
            report.phase = "snapshotting and streaming changes".into();
            let mut progress = SnapshotProgress::default();
            progress.rows_done = snapshot.progress().rows;
            progress.rows = state.total_rows.max(progress.rows_done);
            progress.tables = state.total_tables;
            progress.tables_done = state.total_tables.saturating_sub(snapshot.tables_left());
            progress.began_ms = state.started_ms;
            report.snapshot = Some(progress);
        }
        self.report.send_replace(report);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_offset_in_next_file_is_different_position() {
        let position = |file: &str| MysqlCdcPosition {
            file: file.into(),
            at: 344,
            ..MysqlCdcPosition::default()
        };
        let reported = ReportedBinlogPosition::now(&position("binlog.000001"));
        assert!(
            reported.matches(&position("binlog.000001"))
                && !reported.matches(&position("binlog.000002"))
        );
    }
}
